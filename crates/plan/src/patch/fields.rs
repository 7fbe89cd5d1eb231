//! Fields that a fault changes. They are determined by comparing two states of an object, and changed and restored by JSON patches.
//!
//! A path is a JSON pointer (RFC 6901) in which the name of a list item can replace its index, as in
//! `/spec/template/spec/containers/name=app/image`. Indexes can change before the fault is reverted.

mod operations;

use std::{borrow::Cow, collections::BTreeSet, num::NonZeroUsize};

use serde_json::Value;

pub use super::unchanged_fields::is_unchanged;

use super::{
    merge::{
        MAX_MERGED_VALUES, SHARED_MAPS, collect_values, count_values, has_fault, has_remaining_item,
        has_remaining_value, has_removed_added_items, has_unique_keys, revert_field, revert_value,
    },
    unchanged_fields::unchanged_fields,
};
use operations::{build_operations, resolve_path, split_pointer};
use soak_api::status::injection::FieldChange;

pub use operations::guard_operations;

pub(crate) use operations::{escape, segments, unescape};

/// Origin of the current value of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldState {
    /// The field has the value from before the fault.
    Before,
    /// The field has the value that the fault sets.
    After,
    /// Another client has changed the field.
    Other,
}

/// Fields that the API server manages.
pub(crate) const SERVER_MANAGED_FIELDS: [&str; 6] = [
    "/metadata/managedFields",
    "/metadata/resourceVersion",
    "/metadata/generation",
    "/metadata/uid",
    "/metadata/creationTimestamp",
    "/metadata/selfLink",
];

/// Returns the fields that differ between two states of an object, if they are above or below one of the `touched` paths.
///
/// Lists are compared item by item if all items have unique names and the names haven't changed. Other lists are compared as a whole.
pub fn differences(before: &Value, after: &Value, touched: &[String]) -> Vec<FieldChange> {
    let mut found = Vec::new();
    compare(before, after, String::new(), &mut found);
    found.retain(|change| {
        !SERVER_MANAGED_FIELDS.iter().any(|ignored| change.path.starts_with(ignored))
            && touched.iter().any(|touched| is_related(&change.path, touched))
    });
    found.into_iter().flat_map(|change| split_removed_map(change, touched)).collect()
}

/// Splits the removal of a map into one change per entry if the patch removed only entries. The API server drops a map together with its last
/// entry, but other clients can create the map again with other entries.
fn split_removed_map(change: FieldChange, touched: &[String]) -> Vec<FieldChange> {
    let depth = segments(&change.path).count();
    let is_removed_as_whole =
        || touched.iter().any(|path| segments(path).count() <= depth && is_related(path, &change.path));
    match (&change.before, &change.after) {
        (Some(Value::Object(entries)), None) if !entries.is_empty() && !is_removed_as_whole() => entries
            .iter()
            .map(|(name, value)| (format!("{}/{}", change.path, escape(name)), value))
            .flat_map(|(path, value)| split_removed_map(FieldChange::new(path, Some(value.clone()), None), touched))
            .collect(),
        _ => vec![change],
    }
}

/// Maximum number of fields that a patch can set in one object.
const MAX_PATCHED_FIELDS: usize = 256;
/// Maximum number of fields of one object in a journal. A patch that replaces a map changes all fields in it.
const MAX_JOURNAL_FIELDS: usize = 512;
/// Maximum number of segments of a patched path.
const MAX_SEGMENTS: usize = 32;
/// Maximum number of fields of the patched object.
const MAX_FIELDS: usize = 20_000;
/// Maximum total length of the paths of these fields in bytes.
const MAX_PATH_BYTES: usize = 4 << 20;
/// Maximum length of one of these paths in bytes. Each patched field below it has a copy.
const MAX_PATH: usize = 4_096;

/// Returns the fields for the journal of a patch fault, from the states of the object before and after the patch.
///
/// # Errors
///
/// Returns an error if there are too many fields. A tenant or a server could otherwise choose a document whose paths take gigabytes.
pub fn patched_fields(
    patch: &Value,
    is_json_patch: bool,
    before: &Value,
    after: &Value,
) -> Result<Vec<FieldChange>, String> {
    for value in [patch, before, after] {
        let (fields, path_bytes) = count_fields(value, 0);
        if fields > MAX_FIELDS || path_bytes > MAX_PATH_BYTES {
            return Err("the object has too many fields, or too long names, for a patch fault".to_owned());
        }
    }
    let touched = if is_json_patch { json_patch_paths(patch) } else { merge_patch_paths(patch) };
    if touched.len() > MAX_PATCHED_FIELDS {
        return Err(format!("a patch fault can set at most {MAX_PATCHED_FIELDS} fields, but sets {}", touched.len()));
    }
    let check_depth = |path: &String| match segments(path).count() {
        ..=MAX_SEGMENTS => Ok(()),
        _ => Err(format!("the paths of a patch fault must have at most {MAX_SEGMENTS} segments")),
    };
    touched.iter().try_for_each(check_depth)?;
    check_side_effects(&touched, before, after)?;
    let fields = journal_fields(before, &without_placeholder_ports(patch, before, after), &touched);
    fields.iter().try_for_each(|field| check_depth(&field.path))?;
    if fields.len() > MAX_JOURNAL_FIELDS {
        return Err(format!(
            "a patch fault can affect at most {MAX_JOURNAL_FIELDS} fields, but affects {}",
            fields.len()
        ));
    }
    Ok(fields)
}

/// Returns an error if Kubernetes reacts to a patch in a way that the operator can't revert.
fn check_side_effects(touched: &[String], before: &Value, after: &Value) -> Result<(), &'static str> {
    const OWNERS: &str = "/metadata/ownerReferences";
    let values = |object: &Value, list: &str, field: &str| -> BTreeSet<String> {
        let items = object.pointer(list).and_then(Value::as_array).into_iter().flatten();
        items.filter_map(|item| item.get(field)).map(Value::to_string).collect()
    };
    let adds = |list, field| !values(after, list, field).is_subset(&values(before, list, field));
    if touched.iter().any(|path| is_related(path, OWNERS)) && (adds(OWNERS, "uid") || adds(OWNERS, "name")) {
        return Err(
            "a patch fault must not add an owner reference, because Kubernetes deletes objects whose owners don't exist",
        );
    }
    let omits_node_ports = |service: &Value| service["spec"]["allocateLoadBalancerNodePorts"] == false;
    if omits_node_ports(before) && !omits_node_ports(after) && adds("/spec/ports", "nodePort") {
        return Err(
            "a patch fault must not enable node ports for a load balancer, because the ports would remain after the revert",
        );
    }
    Ok(())
}

/// Removes the node ports that the API server has chosen for a Service. A dry run returns placeholders, which a real request must not contain.
fn without_placeholder_ports<'a>(patch: &Value, before: &Value, after: &'a Value) -> Cow<'a, Value> {
    if after["kind"] != "Service" {
        return Cow::Borrowed(after);
    }
    let (mut known, mut after) = (BTreeSet::new(), after.clone());
    collect_values(patch, "", &mut known);
    collect_values(&before["spec"]["ports"], "", &mut known);
    // A JSON patch has the number in its field `value`.
    let is_known = |port: &Value| {
        ["nodePort", "healthCheckNodePort", "value"].iter().any(|name| known.contains(&(name, port.to_string())))
    };
    let ports = after.pointer_mut("/spec/ports").and_then(Value::as_array_mut).into_iter().flatten();
    for port in ports.filter_map(Value::as_object_mut) {
        port.retain(|name, value| name != "nodePort" || is_known(value));
    }
    let health_port = &after["spec"]["healthCheckNodePort"];
    if *health_port != before["spec"]["healthCheckNodePort"]
        && !is_known(health_port)
        && let Some(spec) = after["spec"].as_object_mut()
    {
        spec.remove("healthCheckNodePort");
    }
    Cow::Owned(after)
}

/// Returns the number of fields without further fields in a value, and the total length of the paths of all fields.
fn count_fields(value: &Value, path_bytes: usize) -> (usize, usize) {
    let add = |(fields, bytes): (usize, usize), (name_bytes, value): (usize, &Value)| {
        let (more_fields, more_bytes) = count_fields(value, path_bytes + name_bytes + 1);
        (fields + more_fields, bytes.saturating_add(more_bytes))
    };
    match value {
        _ if path_bytes > MAX_PATH => (1, usize::MAX),
        Value::Object(fields) if !fields.is_empty() => {
            fields.iter().map(|(name, value)| (name.len(), value)).fold((0, path_bytes), add)
        }
        Value::Array(items) if !items.is_empty() => {
            items.iter().map(|item| (item["name"].as_str().map_or(0, str::len), item)).fold((0, path_bytes), add)
        }
        _ => (1, path_bytes),
    }
}

/// Returns the fields for the journal of a fault: those that it changes, and those that it only claims.
pub fn journal_fields(before: &Value, after: &Value, touched: &[String]) -> Vec<FieldChange> {
    let mut fields = differences(before, after, &[touched, &dependent_paths(before, after, touched)].concat());
    // Each field takes a search of its list. Without the number, a similar item counts as a renamed one.
    for field in fields.iter_mut().take(MAX_PATCHED_FIELDS) {
        field.similar_items = NonZeroUsize::new(count_items_with_fault(field, before));
    }
    fields.extend(unchanged_fields(before, after, touched));
    fields
}

/// Fields, each with another field of the same object that the API server sets or removes with it.
const DEPENDENT_FIELDS: [(&str, &str); 5] = [
    ("externalTrafficPolicy", "healthCheckNodePort"),
    ("serviceAccountName", "serviceAccount"),
    ("serviceAccount", "serviceAccountName"),
    ("type", "rollingUpdate"),
    ("sessionAffinity", "sessionAffinityConfig"),
];

/// Returns the paths that the API server changes together with the `touched` ones. A revert must restore them too.
fn dependent_paths(before: &Value, after: &Value, touched: &[String]) -> Vec<String> {
    let dependent = |path: &String| {
        let (parent, name) = split_pointer(path)?;
        DEPENDENT_FIELDS.iter().find(|(field, _)| *field == name).map(|(_, other)| format!("{parent}/{other}"))
    };
    // A Service loses its address or its node ports if its type changes to an earlier one of this list.
    let rank = |service: &Value| {
        ["ExternalName", "ClusterIP", "NodePort", "LoadBalancer"].iter().position(|it| service["spec"]["type"] == *it)
    };
    let is_same_version = before["metadata"]["resourceVersion"] == after["metadata"]["resourceVersion"];
    let loses_fields = before["kind"] == "Service" && rank(after) < rank(before) && is_same_version;
    touched.iter().filter_map(dependent).chain(loses_fields.then(|| "/spec".into())).collect()
}

/// Returns whether a fault changes none of these fields.
pub fn is_no_op(fields: &[FieldChange]) -> bool {
    fields.iter().all(is_unchanged)
}

fn compare(before: &Value, after: &Value, path: String, found: &mut Vec<FieldChange>) {
    match (before, after) {
        (before, after) if before == after => {}
        (Value::Object(old), Value::Object(new)) => {
            for (name, old) in old {
                let path = format!("{path}/{}", escape(name));
                match new.get(name) {
                    Some(new) => compare(old, new, path, found),
                    None => found.push(FieldChange::new(path, Some(old.clone()), None)),
                }
            }
            for (name, new) in new.iter().filter(|(name, _)| !old.contains_key(*name)) {
                collect_added(new, format!("{path}/{}", escape(name)), found);
            }
        }
        (Value::Array(old), Value::Array(new)) if have_same_names(old, new) => {
            for (old, new) in old.iter().zip(new) {
                let name = old["name"].as_str().unwrap_or_default();
                compare(old, new, format!("{path}/name={}", escape(name)), found);
            }
        }
        (before, after) => {
            found.push(FieldChange::new(path, Some(before.clone()), Some(after.clone())));
        }
    }
}

/// Adds a new field. An object such as a probe is one change, because it is invalid or still has an effect without its fields.
fn collect_added(value: &Value, path: String, found: &mut Vec<FieldChange>) {
    let is_shared = split_pointer(&path).is_some_and(|(_, name)| SHARED_MAPS.contains(&name));
    match value {
        Value::Object(fields) if is_shared && !fields.is_empty() => {
            for (name, field) in fields {
                collect_added(field, format!("{path}/{}", escape(name)), found);
            }
        }
        value => found.push(FieldChange::new(path, None, Some(value.clone()))),
    }
}

pub(crate) fn have_same_names(old: &[Value], new: &[Value]) -> bool {
    // Volume mounts of the same volume have the same name, so the name doesn't identify them.
    old.len() == new.len()
        && has_unique_keys(old, "name")
        && old.iter().zip(new).all(|(old, new)| old["name"].is_string() && old["name"] == new["name"])
}

/// Returns whether one path is equal to or below the other. The name and the index of a list item are treated as equal.
fn is_related(a: &str, b: &str) -> bool {
    segments(a).zip(segments(b)).all(|(a, b)| a == b || is_item(a) && is_item(b))
}

fn is_item(segment: &str) -> bool {
    segment == "-" || segment.starts_with("name=") || segment.parse::<usize>().is_ok()
}

/// Returns the paths that a merge patch sets. Lists are set as a whole.
pub fn merge_patch_paths(patch: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    collect_paths(patch, String::new(), &mut paths);
    paths
}

fn collect_paths(value: &Value, path: String, paths: &mut Vec<String>) {
    match value {
        // These directives of a strategic merge patch also remove fields that the patch doesn't name.
        Value::Object(fields) if fields.contains_key("$patch") || fields.contains_key("$retainKeys") => {
            paths.push(path);
        }
        Value::Object(fields) if !fields.is_empty() => {
            for (name, field) in fields {
                collect_paths(field, format!("{path}/{}", escape(name)), paths);
            }
        }
        _ => paths.push(path),
    }
}

/// Returns the paths that a JSON patch changes.
pub fn json_patch_paths(patch: &Value) -> Vec<String> {
    let operations = patch.as_array().into_iter().flatten().filter(|operation| operation["op"] != "test");
    operations
        .flat_map(|operation| ["path", "from"].map(|field| operation[field].as_str().map(str::to_owned)))
        .flatten()
        .collect()
}

/// Returns the value of a field, or `None` if the object has no such field.
fn value_at<'a>(path: &str, object: &'a Value) -> Option<&'a Value> {
    resolve_path(path, object).and_then(|pointer| object.pointer(&pointer)).filter(|value| !value.is_null())
}

/// Returns the state of a field in an object.
pub fn field_state(change: &FieldChange, object: &Value) -> FieldState {
    let current = value_at(&change.path, object);
    if current == change.after.as_ref() {
        FieldState::After
    } else if current == change.before.as_ref() {
        FieldState::Before
    } else {
        FieldState::Other
    }
}

/// Returns whether an object has the original value of a field. Lists and maps can have additional entries.
pub fn contains_original(change: &FieldChange, object: &Value) -> bool {
    fn contains(whole: &Value, part: &Value) -> bool {
        match (whole, part) {
            (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(name, it)| contains(&whole[name], it)),
            (Value::Array(all), Value::Array(items)) => {
                let mut rest = all.iter();
                items.iter().all(|item| rest.any(|it| contains(it, item)))
            }
            _ => whole == part,
        }
    }
    change.before.as_ref().is_none_or(|before| value_at(&change.path, object).is_some_and(|it| contains(it, before)))
}

/// Returns the operations that inject the fault into an object with the original values.
pub fn inject_operations(changes: &[FieldChange], object: &Value) -> Vec<Value> {
    let effective = changes.iter().filter(|change| !is_unchanged(change));
    build_operations(effective.map(|change| (change.path.as_str(), change.after.as_ref())), object)
}

/// Returns the operations that remove all remains of the fault from an object. Changes by other clients are kept, even in a list or an
/// object that the fault changed as a whole. The result is empty if nothing of the fault remains.
pub fn revert_operations(changes: &[FieldChange], object: &Value) -> Vec<Value> {
    let (mut reverted, mut pointers) = (Vec::new(), Vec::<String>::new());
    for change @ FieldChange { path, .. } in changes {
        // Fields never overlap, unless a hostile server has changed the shape of the object. Each would then keep a copy of one value.
        let pointer = resolve_path(path, object).map(|pointer| pointer + "/");
        if pointer.iter().any(|new| pointers.iter().any(|old| new.starts_with(old) || old.starts_with(new))) {
            continue;
        }
        let now = value_at(path, object);
        let value = revert_change(change, now, &mut false);
        if value.as_ref() != now {
            reverted.push((path.as_str(), value));
            pointers.extend(pointer);
        }
    }
    build_operations(reverted.iter().map(|(path, value)| (*path, value.as_ref())), object)
}

/// Returns whether another client has replaced a value of the fault, so that [`revert_operations`] keeps it.
pub fn is_overwritten(change @ FieldChange { path, before, after, .. }: &FieldChange, object: &Value) -> bool {
    // The client may have removed the list item with the field.
    let mut overwritten = before != after && resolve_path(path, object).is_none();
    revert_change(change, value_at(path, object), &mut overwritten);
    overwritten
}

/// Returns a changed field that no longer contains any part of the fault.
pub fn find_ended_field<'a>(changes: &'a [FieldChange], object: &Value) -> Option<&'a FieldChange> {
    let has_ended = |change: &&FieldChange| {
        let now = value_at(&change.path, object);
        revert_change(change, now, &mut false).as_ref() == now && !is_left_behind(change, object, object)
    };
    let mut effective = changes.iter().filter(|change| !is_unchanged(change));
    let is_complete_end = effective.clone().all(|change| has_ended(&change));
    effective.find(|change| is_complete_end || !is_set_by_cluster(change, object) && has_ended(change))
}

/// Returns whether a field can lose the value of the fault without any action of a user. Controllers add their annotations again, and the API
/// server chooses the addresses and ports of a Service.
fn is_set_by_cluster(FieldChange { path, after, .. }: &FieldChange, object: &Value) -> bool {
    const OF_SERVICE: [&str; 4] = ["/spec/ports", "/spec/clusterIP", "/spec/ipFamil", "/spec/healthCheckNodePort"];
    after.is_none() && path.starts_with("/metadata/annotations")
        || object["kind"] == "Service" && OF_SERVICE.iter().any(|prefix| path.starts_with(prefix))
}

/// Returns whether another client has removed a field that the fault has set. The client may be replacing the map or the list item with the
/// field, and can create it again with the value of the fault.
pub fn is_removed(change: &FieldChange, object: &Value) -> bool {
    !is_unchanged(change) && change.after.is_some() && value_at(&change.path, object).is_none()
}

/// Returns whether a fault has replaced fields by an alternative, such as `valueFrom` by `value`, and another client has then changed that
/// alternative. Nothing of the fault remains, but the old fields may no longer be valid.
pub fn has_changed_alternative(changes: &[FieldChange], object: &Value) -> bool {
    let parent = |change: &'_ FieldChange| split_pointer(&change.path).map(|(parent, _)| parent.to_owned());
    let is_changed = |it: &&FieldChange| it.before.is_none() && field_state(it, object) != FieldState::After;
    let parents: BTreeSet<_> = changes.iter().filter(is_changed).map(parent).collect();
    changes.iter().all(|change @ FieldChange { path, before, after, .. }| {
        !has_fault(before.as_ref(), after.as_ref(), value_at(path, object))
            || after.is_none() && parents.contains(&parent(change))
    })
}

/// Returns whether all remains of a fault are in objects that it has added and another client has changed.
pub fn is_adopted(changes: &[FieldChange], object: &Value) -> bool {
    changes.iter().all(|change @ FieldChange { path, before, after, .. }| {
        let is_added = before.is_none() && after.as_ref().is_some_and(Value::is_object);
        let now = value_at(path, object);
        !has_fault(before.as_ref(), after.as_ref(), now) || is_added && field_state(change, object) == FieldState::Other
    })
}

/// Returns whether a fault remains after [`revert_operations`], because another client has renamed a list item with the fault, or changed
/// a list so that the operator can't find the fault in it.
///
/// The client could also have replaced the item by another one with the same value. The operator must not change such an item (S7).
/// `unreverted` is the object before the revert. An item that still has its name in that object does not count as renamed.
pub fn is_left_behind(change: &FieldChange, unreverted: &Value, object: &Value) -> bool {
    if resolve_path(&change.path, object).is_none() {
        return count_items_with_fault(change, object) > change.similar_items.map_or(0, NonZeroUsize::get);
    }
    let (before, after, now) = (change.before.as_ref(), change.after.as_ref(), value_at(&change.path, object));
    let reverted = revert_value(before, after, now, &mut false);
    let [before, after, now, reverted] = [before, after, now, reverted.as_ref()].map(|it| it.unwrap_or(&Value::Null));
    if [before, after, now].into_iter().any(|value| count_values(value) > MAX_MERGED_VALUES) {
        return reverted != before;
    }
    let earlier = value_at(&change.path, unreverted).unwrap_or(&Value::Null);
    has_remaining_item(before, after, earlier, now)
        || has_remaining_value(before, after, reverted) && !has_removed_added_items(before, after, earlier, reverted)
}

/// Returns the number of fields with the value of the fault whose paths differ from that of `change` only in the names of items.
fn count_items_with_fault(change: &FieldChange, object: &Value) -> usize {
    let mut values = vec![Some(object)];
    for segment in segments(&change.path) {
        values = if segment.starts_with("name=") {
            values.into_iter().filter_map(|list| list?.as_array()).flatten().map(Some).collect()
        } else {
            let name = unescape(segment);
            values.into_iter().map(|parent| parent?.get(&name)).collect()
        };
    }
    let (before, after) = (change.before.as_ref(), change.after.as_ref());
    // Each item takes a merge, so the limit applies to all of them together.
    let is_large = values.len() * before.into_iter().chain(after).map(count_values).sum::<usize>() > MAX_MERGED_VALUES;
    values
        .into_iter()
        .filter(|now| if is_large { *now == after && after != before } else { has_fault(before, after, *now) })
        .count()
}

fn revert_change(change: &FieldChange, now: Option<&Value>, overwritten: &mut bool) -> Option<Value> {
    let name = segments(&change.path).last().unwrap_or_default();
    revert_field(name, change.before.as_ref(), change.after.as_ref(), now, overwritten)
}

#[cfg(test)]
mod tests;
