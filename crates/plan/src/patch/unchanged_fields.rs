//! Fields that already have the value that a fault sets. The fault claims these fields, but doesn't write them.
//!
//! Another injection may have set the value. Without the claim, that injection could revert its fault while this fault is active, and the
//! object would no longer match the spec of this fault. The journal contains these fields with equal values before and after the fault.

use serde_json::Value;

use super::fields::{SERVER_MANAGED_FIELDS, escape, have_same_names, segments};
use soak_api::status::injection::FieldChange;

/// Fields that a patch can repeat, but not change.
const IDENTITY_FIELDS: [&str; 4] = ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];

/// Returns whether a fault claims a field without changing it.
pub fn is_unchanged(field: &FieldChange) -> bool {
    field.before == field.after
}

/// Returns the fields at or below the `touched` paths that are equal in two states of an object. Missing fields are included.
///
/// The paths have the format of [`differences`](super::fields::differences).
pub fn unchanged_fields(before: &Value, after: &Value, touched: &[String]) -> Vec<FieldChange> {
    let mut found = Vec::new();
    let relative_paths: Vec<Vec<&str>> =
        touched.iter().filter(|path| !path.is_empty()).map(|path| segments(path).collect()).collect();
    collect_unchanged(Some(before), Some(after), String::new(), &relative_paths, &mut found);
    found.retain(|field| {
        !SERVER_MANAGED_FIELDS.iter().chain(&IDENTITY_FIELDS).any(|ignored| field.path.starts_with(ignored))
    });
    found
}

/// Collects the unchanged fields at `path`. `relative_paths` are the touched paths, relative to `path`. An empty one stands for the whole
/// value.
fn collect_unchanged(
    before: Option<&Value>,
    after: Option<&Value>,
    path: String,
    relative_paths: &[Vec<&str>],
    found: &mut Vec<FieldChange>,
) {
    let whole = relative_paths.iter().any(Vec::is_empty);
    let inside = |names: &[&str]| -> Vec<Vec<&str>> {
        let here = relative_paths.iter().filter(|rest| rest.first().is_some_and(|first| names.contains(first)));
        here.map(|rest| rest[1..].to_vec()).chain(whole.then(Vec::new)).collect()
    };
    match (before, after) {
        (None, None) => found.extend(relative_paths.iter().map(|rest| {
            let path = rest.iter().fold(path.clone(), |path, segment| format!("{path}/{segment}"));
            FieldChange::new(path, None, None)
        })),
        (Some(old), Some(new)) if old == new && whole => found.push(unchanged_field(path, old)),
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            let absent =
                relative_paths.iter().filter_map(|rest| rest.first()).map(|name| super::fields::unescape(name));
            let mut names: Vec<String> = if whole { old.keys().cloned().collect() } else { Vec::new() };
            names.extend(absent);
            names.sort();
            names.dedup();
            for name in names {
                let segment = escape(&name);
                let relative_paths = inside(&[&segment]);
                collect_unchanged(old.get(&name), new.get(&name), format!("{path}/{segment}"), &relative_paths, found);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) if have_same_names(old, new) => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                let segment = format!("name={}", escape(old["name"].as_str().unwrap_or_default()));
                let relative_paths = inside(&[&segment, &index.to_string()]);
                if !relative_paths.is_empty() {
                    collect_unchanged(Some(old), Some(new), format!("{path}/{segment}"), &relative_paths, found);
                }
            }
        }
        // Other lists are compared as a whole.
        (Some(old), Some(new)) if old == new => found.push(unchanged_field(path, old)),
        _ => {}
    }
}

fn unchanged_field(path: String, value: &Value) -> FieldChange {
    FieldChange::new(path, Some(value.clone()), Some(value.clone()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::injection::{ActiveInjection, claims, find_conflict};
    use crate::patch::fields::{
        inject_operations, is_no_op, journal_fields, json_patch_paths, merge_patch_paths, revert_operations,
    };
    use soak_api::status::injection::{JournalEntry, ObjectRef, RevertAction};

    fn paths(before: &Value, after: &Value, touched: &[String]) -> Vec<String> {
        unchanged_fields(before, after, touched).into_iter().map(|field| field.path).collect()
    }

    fn journal(before: &Value, after: &Value, patch: &Value) -> Vec<JournalEntry> {
        let revert = RevertAction::Fields {
            subresource: String::new(),
            managers: Vec::new(),
            fields: journal_fields(before, after, &merge_patch_paths(patch)),
        };
        let target = ObjectRef { uid: "u".into(), ..ObjectRef::default() };
        vec![JournalEntry { target, revert, ..JournalEntry::default() }]
    }

    #[test]
    fn patch_waits_for_field_that_it_would_not_change() {
        let good = json!({"data": {"mode": "good", "size": "1"}});
        let first = json!({"data": {"mode": "bad", "size": "1"}});
        let claimed = journal(&good, &first, &json!({"data": {"mode": "bad"}}));
        let active = [ActiveInjection { namespace: "n".into(), name: "first".into(), claims: claims(&claimed) }];
        let second = json!({"data": {"mode": "bad", "size": "2"}});
        let needed = claims(&journal(&first, &second, &second));
        assert_eq!(find_conflict(&needed, &active, "n").as_deref(), Some("injection first already affects /data/mode"));
        // An injection without common fields doesn't have to wait.
        let other = journal(&first, &json!({"data": {"mode": "bad", "size": "2"}}), &json!({"data": {"size": "2"}}));
        assert!(find_conflict(&claims(&other), &active, "n").is_none());
    }

    #[test]
    fn unchanged_field_is_never_written() {
        let (before, after) = (json!({"data": {"a": "1", "b": "1"}}), json!({"data": {"a": "1", "b": "2"}}));
        let fields = journal_fields(&before, &after, &merge_patch_paths(&after));
        assert_eq!(fields.len(), 2);
        assert!(!is_no_op(&fields));
        assert_eq!(inject_operations(&fields, &before), [json!({"op": "replace", "path": "/data/b", "value": "2"})]);
        assert_eq!(revert_operations(&fields, &after), [json!({"op": "replace", "path": "/data/b", "value": "1"})]);
        assert_eq!(revert_operations(&fields, &before), [] as [Value; 0]);
    }

    #[test]
    fn unchanged_fields_have_same_paths_for_all_patch_types() {
        let containers = json!([{"name": "app", "image": "app:1"}, {"name": "side", "image": "side:1"}]);
        let pod =
            json!({"kind": "Pod", "metadata": {"name": "p"}, "spec": {"args": ["a", "b"], "containers": containers}});
        for (patch, expected) in [
            (
                json!([{"op": "replace", "path": "/spec/containers/1/image", "value": "side:1"}]),
                "/spec/containers/name=side/image",
            ),
            (json!([{"op": "replace", "path": "/spec/args/0", "value": "a"}]), "/spec/args"),
            (json!([{"op": "remove", "path": "/spec/hostNetwork"}]), "/spec/hostNetwork"),
        ] {
            assert_eq!(paths(&pod, &pod, &json_patch_paths(&patch)), [expected], "{patch}");
        }
        let merge = json!({"kind": "Pod", "metadata": {"name": "p", "labels": {"x/y": null}}, "spec": {"containers": containers}});
        assert_eq!(paths(&pod, &pod, &merge_patch_paths(&merge)), ["/metadata/labels/x~1y", "/spec/containers"]);
        let mut after = pod.clone();
        after["spec"]["containers"][0]["image"] = json!("app:2");
        let both = ["/spec/containers/name=app/name", "/spec/containers/name=side"];
        assert_eq!(paths(&pod, &after, &merge_patch_paths(&merge))[1..], both);
        assert!(paths(&pod, &pod, &merge_patch_paths(&json!({}))).is_empty());
    }
}
