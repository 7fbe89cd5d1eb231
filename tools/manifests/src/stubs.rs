//! Stubs for the fields and values of format 1. The API server drops fields that a schema lacks, also from the objects that it has stored.

use serde_json::{Value, json};

use super::RULES;
use soak_api::stored::{Conversion, Field, Rule, Segment, Shape, segments, table};

/// Adds the names of format 1 to a CRD.
pub(super) fn add(crd: &mut Value) {
    let kind = crd["spec"]["names"]["kind"].as_str().unwrap_or_default().to_owned();
    let version = &mut crd["spec"]["versions"][0];
    for (part, shape) in [("spec", table::spec(&kind)), ("status", table::status(&kind))] {
        if let Some(shape) = shape {
            apply(shape, &mut version["schema"]["openAPIV3Schema"]["properties"][part]);
        }
    }
    for field in table::status(&kind).into_iter().flat_map(Shape::fields) {
        // Finished objects keep their status, so columns read both names.
        let (parent, old) = field.split();
        for parent in parent.split('|').map(|it| format!(".status.{it}").trim_end_matches('.').to_owned()) {
            let columns = version["additionalPrinterColumns"].as_array_mut().into_iter().flatten();
            for column in columns.filter(|it| it["jsonPath"] == format!("{parent}.{}", field.new)) {
                column["jsonPath"] = format!("{parent}['{old}','{}']", field.new).into();
            }
        }
    }
}

fn apply(shape: &Shape, schema: &mut Value) {
    for rule in shape.rules {
        match rule {
            Rule::Field(field) if !shape.is_spec => {
                each(segments(field.split().0), schema, &|parent| add_to_status(field, parent));
            }
            Rule::Field(field) => each(segments(field.split().0), schema, &|parent| add_to_spec(field, parent)),
            Rule::Values(path, names) => each(segments(path), schema, &|field| {
                if let Some(values) = field.get_mut("enum").and_then(Value::as_array_mut) {
                    values.extend(names.iter().map(|(old, _)| json!(old)));
                }
            }),
            Rule::Contains(path, shape) => each(segments(path), schema, &|inner| apply(shape, inner)),
            Rule::Checkpointed(path) => {
                let (parent, names) = path.rsplit_once('.').unwrap_or(("", path));
                each(segments(parent), schema, &|parent| {
                    names.split('|').for_each(|name| parent["properties"][name] = stored_field());
                });
            }
            Rule::Expressions(_) | Rule::Strings(_) | Rule::Template(..) | Rule::Defaults { .. } => {}
        }
    }
}

/// Calls a function for the schema of each value at a path, unless the API server accepts any content there.
fn each(mut path: impl Iterator<Item = Segment> + Clone, schema: &mut Value, call: &dyn Fn(&mut Value)) {
    if schema.get("x-kubernetes-preserve-unknown-fields").is_some() {
        return;
    }
    let Some(segment) = path.next() else { return call(schema) };
    for name in segment.names() {
        let items = if segment.is_list { "/items" } else { "" };
        if let Some(inner) = schema.pointer_mut(&format!("/properties/{name}{items}")) {
            each(path.clone(), inner, call);
        }
    }
}

fn stored_field() -> Value {
    json!({"description": "Removed.", "x-kubernetes-preserve-unknown-fields": true})
}

fn add_to_status(field: &Field, parent: &mut Value) {
    parent["properties"][field.split().1] = stored_field();
    require_either(field, parent);
}

/// Adds an old field without limits. It has a type, because the rules of its object can't see a field without one.
fn add_to_spec(field: &Field, parent: &mut Value) {
    let (old, new) = (field.split().1, field.new);
    let type_ = match field.conversion {
        Conversion::Same | Conversion::Token => parent["properties"][new]["type"].as_str(),
        Conversion::Labels => Some("object"),
        Conversion::Selector | Conversion::Dropped => Some("string"),
        Conversion::Megabytes => Some("integer"),
        Conversion::Seed => {
            let schema = &mut parent["properties"][new];
            schema.as_object_mut().into_iter().for_each(|it| it.retain(|name, _| name != "type" && name != "format"));
            (schema["x-kubernetes-int-or-string"], schema["maxLength"]) = (true.into(), 128.into());
            return;
        }
        // The map accepts the entry.
        Conversion::Lifted(_) => return,
    };
    let description = if new.is_empty() { "Removed.".into() } else { format!("Removed: use {new}.") };
    let mut schema = json!({"description": description, "x-kubernetes-preserve-unknown-fields": true});
    if let Some(type_) = type_ {
        schema["type"] = type_.into();
    }
    if type_ == Some("array") {
        let items = &parent["properties"][new]["items"]["type"];
        schema["items"] = json!({"type": items, "x-kubernetes-preserve-unknown-fields": true});
    }
    parent["properties"][old] = schema;
    require_either(field, parent);
    for rule in parent.get_mut(RULES).and_then(Value::as_array_mut).into_iter().flatten() {
        rule["rule"] = accept_old_name(rule["rule"].as_str().unwrap_or_default(), old, new).into();
    }
}

/// Returns a CEL rule that counts the old field as the new one. The operator checks rules that read the value of the field.
fn accept_old_name(rule: &str, old: &str, new: &str) -> String {
    let (field, has_new) = (format!("self.{new}"), format!("has(self.{new})"));
    let rest = rule.replace(&has_new, "");
    let reads_value = rest.split(&field).skip(1).any(|after| !after.starts_with(char::is_alphanumeric));
    if reads_value {
        format!("has(self.{old}) || ({rule})")
    } else {
        rule.replace(&has_new, &format!("({has_new} || has(self.{old}))"))
    }
}

/// Lets the old field take the place of a required new one.
fn require_either(field: &Field, parent: &mut Value) {
    let Some(required) = parent.get_mut("required").and_then(Value::as_array_mut) else { return };
    let Some(at) = required.iter().position(|it| it == field.new) else { return };
    required.remove(at);
    let is_empty = required.is_empty();
    let either = json!([{"required": [field.new]}, {"required": [field.split().1]}]);
    if parent.get("anyOf").is_none() {
        parent["anyOf"] = either;
    } else {
        let earlier = parent.get("allOf").and_then(Value::as_array).cloned().unwrap_or_default();
        parent["allOf"] = earlier.into_iter().chain([json!({"anyOf": either})]).collect();
    }
    parent.as_object_mut().filter(|_| is_empty).and_then(|it| it.remove("required"));
}
