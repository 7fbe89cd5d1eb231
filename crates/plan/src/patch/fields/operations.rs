//! JSON patches that set fields, and the pointers with which they find them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use soak_api::status::injection::FieldChange;

/// Returns the `test` operations of a JSON patch that fail if another client changes a field that `operations` of [`revert_operations`]
/// change. Returns `None` if a field is absent, because a patch can't test that, or if the values are too long.
pub fn guard_operations(changes: &[FieldChange], operations: &[Value], object: &Value) -> Option<Vec<Value>> {
    let mut bytes = 0;
    let test = |path: Option<&str>| {
        // A hostile server can make all operations refer to one long value.
        let value = object.pointer(path?)?;
        bytes += value.to_string().len();
        (bytes <= MAX_GUARD_BYTES).then(|| json!({"op": "test", "path": path, "value": value}))
    };
    let items: BTreeSet<_> = changes.iter().flat_map(|change| item_name_pointers(&change.path, object)).collect();
    let fields = operations.iter().map(|operation| (operation["op"] != "add").then(|| operation["path"].as_str())?);
    items.iter().map(|path| Some(path.as_str())).chain(fields).map(test).collect()
}

/// Returns pointers to the names of all list items on a path.
fn item_name_pointers(path: &str, object: &Value) -> Vec<String> {
    let mut prefix = String::new();
    let mut names = Vec::new();
    for segment in segments(path) {
        prefix = format!("{prefix}/{segment}");
        if segment.starts_with("name=")
            && let Some(pointer) = resolve_path(&prefix, object)
            // A key of a map can look like the name of an item.
            && !pointer.ends_with(segment)
        {
            names.push(format!("{pointer}/name"));
        }
    }
    names
}

pub(super) fn build_operations<'a>(
    wanted: impl Iterator<Item = (&'a str, Option<&'a Value>)>,
    object: &Value,
) -> Vec<Value> {
    // Each operation is applied to a copy, so that later operations find the parents that earlier ones created.
    let mut copy = object.clone();
    let mut operations = Vec::new();
    for (path, value) in wanted {
        match value {
            Some(value) => set_field(path, value, &mut copy, &mut operations),
            None => remove_field(path, &mut copy, &mut operations),
        }
    }
    operations
}

/// Adds one operation, which also creates the missing parents of the field. An operation for each parent would repeat a long path.
fn set_field(path: &str, value: &Value, copy: &mut Value, operations: &mut Vec<Value>) {
    // Another client may have removed the list item with the field, or the whole list.
    let Some(pointer) = resolve_path(path, copy) else { return };
    if let Some(field) = copy.pointer_mut(&pointer) {
        *field = value.clone();
        return operations.push(json!({"op": "replace", "path": pointer, "value": value}));
    }
    let (mut missing, mut nested) = (pointer.as_str(), value.clone());
    while let Some((parent, name)) = split_pointer(missing) {
        match copy.pointer_mut(parent) {
            None => (missing, nested) = (parent, Value::from_iter([(unescape(name), nested)])),
            Some(Value::Object(fields)) => {
                operations.push(json!({"op": "add", "path": missing, "value": nested}));
                fields.insert(unescape(name), nested);
                return;
            }
            // The API server refuses this operation, so the user learns that the parent is no longer a map.
            Some(_) => return operations.push(json!({"op": "add", "path": pointer, "value": value})),
        }
    }
}

fn remove_field(path: &str, copy: &mut Value, operations: &mut Vec<Value>) {
    let Some(pointer) = resolve_path(path, copy).filter(|pointer| copy.pointer(pointer).is_some()) else { return };
    let mut removed = pointer.as_str();
    // Kubernetes doesn't keep these maps if they are empty, so they are removed with their last entry.
    while let Some((parent, _)) = split_pointer(removed)
        && ["annotations", "labels", "nodeSelector"].contains(&parent.rsplit('/').next().unwrap_or_default())
        && copy.pointer(parent).and_then(Value::as_object).is_some_and(|fields| fields.len() == 1)
    {
        removed = parent;
    }
    operations.push(json!({"op": "remove", "path": removed}));
    if let Some((parent, name)) = split_pointer(removed)
        && let Some(Value::Object(fields)) = copy.pointer_mut(parent)
    {
        fields.remove(&unescape(name));
    }
}

/// Returns the JSON pointer for a path, with indexes in place of the names of items. Returns `None` if an item doesn't exist.
pub(super) fn resolve_path(path: &str, object: &Value) -> Option<String> {
    let mut pointer = String::new();
    for segment in segments(path) {
        let here = object.pointer(&pointer);
        let segment = match (here, segment.strip_prefix("name=")) {
            (Some(Value::Array(items)), Some(name)) => {
                let name = unescape(name);
                items.iter().position(|item| item["name"] == *name)?.to_string()
            }
            // Another client has removed the list.
            (None, Some(_)) => return None,
            _ => segment.to_owned(),
        };
        pointer = format!("{pointer}/{segment}");
    }
    Some(pointer)
}

pub(crate) fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').skip(1)
}

pub(super) fn split_pointer(pointer: &str) -> Option<(&str, &str)> {
    pointer.rsplit_once('/')
}

pub(crate) fn escape(name: &str) -> String {
    jsonptr::Token::new(name).encoded().to_owned()
}

pub(crate) fn unescape(name: &str) -> String {
    jsonptr::Token::from_encoded(name).map_or_else(|_| name.to_owned(), |token| token.decoded().into_owned())
}

/// Maximum length of all values that a revert tests, in bytes.
const MAX_GUARD_BYTES: usize = 256 << 10;
