//! Fields of the type `google.protobuf.Any`. JSON shows their content, whose type the descriptors of the method need not contain.

use std::collections::BTreeSet;

use prost::Message;
use prost_reflect::{DynamicMessage, ReflectMessage, Value, prost_types::Any};

/// Maximum depth of `Any` in `Any`. Each level is decoded separately, so the recursion limit of the decoder doesn't apply.
const MAX_DEPTH: usize = 8;

/// Adds the full names of the types that a JSON value names in `@type`.
pub(super) fn collect_named_types(json: &serde_json::Value, names: &mut BTreeSet<String>) {
    match json {
        serde_json::Value::Object(object) => {
            names.extend(object.get("@type").and_then(|url| url.as_str()).map(|url| type_name(url).into()));
            object.values().for_each(|value| collect_named_types(value, names));
        }
        serde_json::Value::Array(values) => values.iter().for_each(|value| collect_named_types(value, names)),
        _ => {}
    }
}

/// Replaces each `Any` of an unknown type by a string with its type URL, so that the rest has a JSON form. Returns the unknown types.
pub(super) fn hide_unknown(message: &mut DynamicMessage) -> Result<BTreeSet<String>, String> {
    let mut unknown = BTreeSet::new();
    hide_in_message(message, &mut unknown, 0)?;
    Ok(unknown)
}

fn hide_in_message(message: &mut DynamicMessage, unknown: &mut BTreeSet<String>, depth: usize) -> Result<(), String> {
    let descriptor = message.descriptor();
    if descriptor.full_name() != "google.protobuf.Any" {
        message.fields_mut().try_for_each(|(_, value)| hide_in_value(value, unknown, depth))?;
        return message.extensions_mut().try_for_each(|(_, value)| hide_in_value(value, unknown, depth));
    }
    if depth == MAX_DEPTH {
        return Err(format!("Any is nested more than {MAX_DEPTH} times"));
    }
    let mut any: Any = message.transcode_to().map_err(|error| error.to_string())?;
    let name = type_name(&any.type_url);
    if let Some(content) = descriptor.parent_pool().get_message_by_name(name) {
        let mut content = DynamicMessage::decode(content, any.value.as_slice()).map_err(|error| error.to_string())?;
        hide_in_message(&mut content, unknown, depth + 1)?;
        any.value = content.encode_to_vec();
    } else {
        if !name.is_empty() {
            unknown.insert(name.into());
        }
        let value = any.type_url.encode_to_vec();
        any = Any { type_url: "type.googleapis.com/google.protobuf.StringValue".into(), value };
    }
    message.clear();
    message.transcode_from(&any).map_err(|error| error.to_string())
}

fn hide_in_value(value: &mut Value, unknown: &mut BTreeSet<String>, depth: usize) -> Result<(), String> {
    match value {
        Value::Message(message) => hide_in_message(message, unknown, depth),
        Value::List(values) => values.iter_mut().try_for_each(|value| hide_in_value(value, unknown, depth)),
        Value::Map(values) => values.values_mut().try_for_each(|value| hide_in_value(value, unknown, depth)),
        _ => Ok(()),
    }
}

fn type_name(url: &str) -> &str {
    url.rsplit_once('/').map_or(url, |(_, name)| name)
}
