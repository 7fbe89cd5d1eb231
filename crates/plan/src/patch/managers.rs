//! Field managers of a patched object. A patch takes its fields from their managers, and the revert returns them.
//! Otherwise, a server-side apply would conflict with the operator, or could no longer remove these fields.

use serde_json::{Map, Value, json};

use soak_api::names::RUN_FIELD_MANAGER;

/// Maximum number of managers that are read from an object. The API server of a tenant can return thousands.
const MAX_MANAGERS: usize = 32;

/// Returns the managers of an object, each with the fields that it loses through a patch.
pub fn find_lost_fields(before: &Value, after: &Value) -> Vec<Value> {
    let lost = |entry: &Value| without(entry, find(after, entry).map(|(_, kept)| kept));
    entries(before).filter(|entry| !is_own(entry)).filter_map(lost).collect()
}

/// Returns the operations of a JSON patch that return the result of [`find_lost_fields`], and end the ownership of the operator.
pub fn restore_operations(lost: &[Value], object: &Value) -> Vec<Value> {
    let guarded = |index: usize, entry: &Value, operation: Value| {
        let test =
            |field: &str| json!({"op": "test", "path": format!("{}/{field}", path(index)), "value": entry[field]});
        [test("manager"), test("operation"), operation]
    };
    let mut operations = Vec::new();
    for entry in lost.iter().filter(|_| entries(object).next().is_some()) {
        // A client that has changed a field during the fault remains its only manager.
        let Some(entry) = without(entry, entries(object).filter(|other| !is_own(other))) else { continue };
        let Some((index, current)) = find(object, &entry) else {
            operations.push(json!({"op": "add", "path": path("-"), "value": entry}));
            continue;
        };
        let mut fields = current["fieldsV1"].clone();
        add(&mut fields, &entry["fieldsV1"]);
        if fields != current["fieldsV1"] {
            let replace = json!({"op": "replace", "path": format!("{}/fieldsV1", path(index)), "value": fields});
            operations.extend(guarded(index, current, replace));
        }
    }
    // Each removal changes the index of the entries behind it.
    for (index, entry) in entries(object).enumerate().filter(|(_, entry)| is_own(entry)).rev() {
        operations.extend(guarded(index, entry, json!({"op": "remove", "path": path(index)})));
    }
    operations
}

/// Returns whether an entry of `managedFields` comes from a fault, a revert or a step.
pub fn is_own(entry: &Value) -> bool {
    entry["manager"] == RUN_FIELD_MANAGER && entry["operation"] == "Update"
}

/// Returns an entry without the fields of other entries, or `None` if no field remains.
fn without<'a>(entry: &Value, others: impl IntoIterator<Item = &'a Value>) -> Option<Value> {
    let mut entry = entry.clone();
    let fields = entry.get_mut("fieldsV1")?;
    for other in others {
        *fields = subtract(fields, Some(&other["fieldsV1"]))?;
    }
    Some(entry)
}

fn path(index: impl std::fmt::Display) -> String {
    format!("/metadata/managedFields/{index}")
}

fn entries(object: &Value) -> std::slice::Iter<'_, Value> {
    object["metadata"]["managedFields"]
        .as_array()
        .and_then(|all| all.chunks(MAX_MANAGERS).next())
        .unwrap_or_default()
        .iter()
}

/// Returns the entry of an object that has the same manager as `entry`, and its index.
fn find<'a>(object: &'a Value, entry: &Value) -> Option<(usize, &'a Value)> {
    let is_same = |other: &Value| ["manager", "operation", "subresource"].iter().all(|it| other[it] == entry[it]);
    entries(object).enumerate().find(|(_, other)| is_same(other))
}

/// Returns the part of a set of fields that `kept` doesn't contain, or `None` if that part is empty.
fn subtract(fields: &Value, kept: Option<&Value>) -> Option<Value> {
    let Some(kept) = kept else { return fields.is_object().then(|| fields.clone()) };
    let lost = |(name, below): (&String, &Value)| Some((name.clone(), subtract(below, kept.get(name))?));
    let lost: Map<_, _> = fields.as_object()?.iter().filter_map(lost).collect();
    (!lost.is_empty()).then(|| lost.into())
}

/// Adds one set of fields to another.
fn add(fields: &mut Value, more: &Value) {
    let (Some(fields), Some(more)) = (fields.as_object_mut(), more.as_object()) else { return };
    for (name, below) in more {
        add(fields.entry(name).or_insert_with(|| json!({})), below);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(managers: &[(&str, &str, Value)]) -> Value {
        let entry = |(manager, operation, data): &(&str, &str, Value)| json!({"manager": manager, "operation": operation, "fieldsV1": {"f:data": data}});
        json!({"metadata": {"managedFields": managers.iter().map(entry).collect::<Vec<_>>()}})
    }

    #[test]
    fn revert_returns_fields_to_their_managers() {
        let before = object(&[("helm", "Apply", json!({"f:a": {}, "f:b": {}})), ("flux", "Apply", json!({"f:c": {}}))]);
        let mut patched = object(&[
            (RUN_FIELD_MANAGER, "Update", json!({"f:b": {}, "f:c": {}})),
            ("helm", "Apply", json!({"f:a": {}})),
        ]);
        let lost = find_lost_fields(&before, &patched);
        let patch: json_patch::Patch = serde_json::from_value(json!(restore_operations(&lost, &patched))).unwrap();
        json_patch::patch(&mut patched, &patch).unwrap();
        assert_eq!(patched, before);
        assert!(restore_operations(&lost, &patched).is_empty());
    }

    #[test]
    fn field_stays_with_client_that_changed_it_during_fault() {
        let lost = find_lost_fields(&object(&[("helm", "Apply", json!({"f:a": {}}))]), &object(&[]));
        assert_eq!(lost.len(), 1);
        assert!(restore_operations(&lost, &object(&[("flux", "Apply", json!({"f:a": {}}))])).is_empty());
    }
}
