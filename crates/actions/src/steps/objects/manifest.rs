//! Merges manifests, and converts values that expressions turned into numbers back to strings.

use serde_json::{Map, Value};

/// Returns the value as an object. Replaces any other value with an empty object.
pub(crate) fn as_object(value: &mut Value) -> &mut Map<String, Value> {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    match value {
        Value::Object(map) => map,
        _ => unreachable!("not an object"),
    }
}

/// Converts a value other than null to a string. An expression such as `"${cycle.number}"` returns a number, even where Kubernetes requires a
/// string.
pub(crate) fn coerce_to_string(value: &mut Value) {
    if !matches!(value, Value::String(_) | Value::Null) {
        *value = Value::String(value.to_string());
    }
}

/// Converts each item of a list or an object with [`coerce_to_string`].
pub(crate) fn coerce_all_to_strings(value: Option<&mut Value>) {
    match value {
        None => {}
        Some(value) => match value {
            Value::Array(items) => items.iter_mut().for_each(coerce_to_string),
            Value::Object(fields) => fields.values_mut().for_each(coerce_to_string),
            _ => {}
        },
    }
}

/// Applies [`coerce_to_string`] to each field of `rendered` that is a string in `template`.
pub(crate) fn restore_strings(template: &Value, rendered: &mut Value) {
    match (template, rendered) {
        (Value::String(_), rendered) => coerce_to_string(rendered),
        (_, Value::Array(items)) => {
            items.iter_mut().enumerate().for_each(|(at, it)| restore_strings(&template[at], it));
        }
        (_, Value::Object(fields)) => fields.iter_mut().for_each(|(name, it)| restore_strings(&template[name], it)),
        _ => {}
    }
}

/// Converts the fields that require strings in a manifest or in a merge patch.
pub(crate) fn coerce_manifest(kind: &str, manifest: &mut Value) {
    for template in ["", "/spec/template"] {
        for field in ["labels", "annotations"] {
            coerce_all_to_strings(manifest.pointer_mut(&format!("{template}/metadata/{field}")));
        }
    }
    match kind {
        "ConfigMap" => coerce_all_to_strings(manifest.get_mut("data")),
        "Secret" => coerce_all_to_strings(manifest.get_mut("stringData")),
        _ => {}
    }
}

/// Returns the field that identifies the items of a list, as in a strategic merge patch of a pod. Other lists are replaced.
fn merge_key(list: &str) -> Option<&'static str> {
    match list {
        "containers" | "initContainers" | "volumes" | "env" | "imagePullSecrets" => Some("name"),
        "volumeMounts" => Some("mountPath"),
        "ports" => Some("containerPort"),
        "hostAliases" => Some("ip"),
        _ => None,
    }
}

/// Merges `patch` into `base`: recursively for objects, and by name for lists of named items. Null removes a field.
pub(crate) fn merge(base: &mut Value, patch: Value) {
    match (base, patch) {
        (Value::Object(base), Value::Object(patch)) => {
            for (field, value) in patch {
                if value.is_null() {
                    base.remove(&field);
                    continue;
                }
                let Some(old) = base.get_mut(&field) else {
                    base.insert(field, value);
                    continue;
                };
                match (merge_key(&field), old, value) {
                    (Some(key), Value::Array(old), Value::Array(new)) => merge_list(old, new, key),
                    (_, old, value) => merge(old, value),
                }
            }
        }
        (base, patch) => *base = patch,
    }
}

fn merge_list(base: &mut Vec<Value>, patch: Vec<Value>, key: &str) {
    for member in patch {
        match base.iter_mut().find(|old| old.get(key).is_some() && old.get(key) == member.get(key)) {
            Some(old) => merge(old, member),
            None => base.push(member),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn merge_combines_named_items_and_replaces_other_lists() {
        let mut base = json!({"env": [{"name": "A", "value": "1"}], "args": ["x"], "securityContext": {"runAsUser": 1, "runAsGroup": 1}});
        merge(
            &mut base,
            json!({"env": [{"name": "A", "value": "2"}, {"name": "B"}], "args": ["y", "z"], "securityContext": {"runAsUser": null}}),
        );
        assert_eq!(
            base,
            json!({"env": [{"name": "A", "value": "2"}, {"name": "B"}], "args": ["y", "z"], "securityContext": {"runAsGroup": 1}})
        );
    }

    #[test]
    fn numbers_become_strings_in_fields_that_require_strings() {
        let mut manifest = json!({"metadata": {"labels": {"cycle": 3}}, "data": {"n": 1, "on": true, "gone": null}, "immutable": true});
        coerce_manifest("ConfigMap", &mut manifest);
        assert_eq!(
            manifest,
            json!({"metadata": {"labels": {"cycle": "3"}}, "data": {"n": "1", "on": "true", "gone": null}, "immutable": true})
        );
        let mut patch = json!({"spec": {"replicas": 3, "template": {"metadata": {"annotations": {"cycle": 3}}}}});
        coerce_manifest("StatefulSet", &mut patch);
        assert_eq!(patch, json!({"spec": {"replicas": 3, "template": {"metadata": {"annotations": {"cycle": "3"}}}}}));
    }

    #[test]
    fn maps_and_lists_become_json_strings() {
        let mut values = json!([{"a": 1}, [2]]);
        coerce_all_to_strings(Some(&mut values));
        assert_eq!(values, json!([r#"{"a":1}"#, "[2]"]));
    }
}
