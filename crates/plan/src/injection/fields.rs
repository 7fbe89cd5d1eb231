//! Fields that a fault changes. They are determined by comparing two states of an object, and changed and restored by JSON patches.
//!
//! A path is a JSON pointer (RFC 6901) in which the name of a list item can replace its index, as in
//! `/spec/template/spec/containers/name=app/image`. Indexes can change before the fault is reverted.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
};

use serde_json::{Value, json};

pub use super::unchanged_fields::is_unchanged;

use super::unchanged_fields::unchanged_fields;
use soak_api::failureinjection::FieldChange;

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
pub(super) const SERVER_MANAGED_FIELDS: [&str; 6] = [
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
/// Maximum number of values in a list that the revert merges with the changes of another client. The merge takes quadratic time.
const MAX_MERGED_VALUES: usize = 2_000;
/// Maximum length of all values that a revert tests, in bytes.
const MAX_GUARD_BYTES: usize = 256 << 10;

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

/// Removes the node ports that the API server has chosen for a Service. A dry run returns placeholders, which a real request must not contain.
fn without_placeholder_ports<'a>(patch: &Value, before: &Value, after: &'a Value) -> Cow<'a, Value> {
    if after["kind"] != "Service" {
        return Cow::Borrowed(after);
    }
    let (mut known, mut after) = (BTreeSet::new(), after.clone());
    collect_values(patch, "", &mut known);
    collect_values(&before["spec"]["ports"], "", &mut known);
    // A JSON patch has the number in its field `value`.
    let is_known = |port: &Value| ["nodePort", "value"].iter().any(|name| known.contains(&(name, port.to_string())));
    let ports = after.pointer_mut("/spec/ports").and_then(Value::as_array_mut).into_iter().flatten();
    for port in ports.filter_map(Value::as_object_mut) {
        port.retain(|name, value| name != "nodePort" || is_known(value));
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

/// Maps with independent entries, which several faults can change at the same time.
const SHARED_MAPS: [&str; 6] = ["metadata", "annotations", "labels", "nodeSelector", "data", "binaryData"];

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

pub(super) fn have_same_names(old: &[Value], new: &[Value]) -> bool {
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
    resolve_path(path, object).and_then(|pointer| object.pointer(&pointer))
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
    has_remaining_item(before, after, earlier, now) || has_remaining_value(before, after, reverted)
}

/// Returns whether a fault remains in a reverted list of unnamed items: a value that only the fault has set still exists, or the items that
/// the fault has removed are still missing. This doesn't depend on how the revert has matched the items.
fn has_remaining_value(before: &Value, after: &Value, reverted: &Value) -> bool {
    let [before, after, reverted] = [before, after, reverted].map(|it| it.as_array().map_or(&[][..], Vec::as_slice));
    // An option has the value of the fault, which is reverted, or a value of another client.
    if group_options(before, after, reverted).is_some() {
        return false;
    }
    let ambiguous = find_ambiguous_items(before, after, reverted);
    if !ambiguous.is_empty() {
        return ambiguous.iter().any(|(index, at)| at.is_none() && reverted.contains(&after[*index]));
    }
    let has_key_of_fault = |key: &&str| {
        let has = |items: &[Value], new: &Value| items.iter().any(|item| item[key] == new[key]);
        after.iter().any(|new| !new[key].is_null() && !has(before, new) && has(reverted, new))
    };
    let is_restored =
        before.len() == after.len() && subtract(before, reverted).is_empty() && !ITEM_KEYS.iter().any(has_key_of_fault);
    if is_restored || (has_unique_keys(before, "name") && has_unique_keys(after, "name")) {
        return false;
    }
    let [old, new, kept] = [before, after, reverted].map(|items| {
        let mut found = BTreeSet::new();
        for (index, item) in items.iter().enumerate() {
            // Other clients can use the same option with another value.
            if !is_option(item) || items.get(index + 1).is_none_or(is_option) || item.to_string().contains('=') {
                collect_values(item, "", &mut found);
            }
        }
        found
    });
    let is_missing =
        |(_, item): &(usize, &Value)| !reverted.iter().any(|it| includes(it, item) || is_same_option(it, item));
    let removed = subtract(before, after);
    // If the list contains no item of `after`, another client has replaced the whole list.
    let has_gap = subtract(after, before).is_empty()
        && !removed.is_empty()
        && removed.iter().all(is_missing)
        && after.iter().any(|item| reverted.contains(item));
    has_gap || new.difference(&old).any(|value| kept.contains(value))
}

/// Collects all strings, numbers and booleans of a value, each with the name of its field.
fn collect_values<'a>(value: &'a Value, name: &'a str, found: &mut BTreeSet<(&'a str, String)>) {
    match value {
        Value::Object(fields) => fields.iter().for_each(|(name, field)| collect_values(field, name, found)),
        Value::Array(items) => items.iter().for_each(|item| collect_values(item, name, found)),
        value => _ = found.insert((name, value.to_string())),
    }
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

/// Returns whether a value that the fault has changed as a whole still contains a list item with the fault.
fn has_remaining_item(before: &Value, after: &Value, earlier: &Value, now: &Value) -> bool {
    fn items(list: &Value) -> impl Iterator<Item = &Value> {
        list.as_array().into_iter().flatten().filter(|item| item["name"].is_string())
    }
    fn content(item: &Value) -> impl Iterator<Item = (&String, &Value)> {
        item.as_object().into_iter().flatten().filter(|(name, _)| *name != "name")
    }
    fn find<'a>(list: &'a Value, item: &Value) -> Option<&'a Value> {
        items(list).find(|other| other["name"] == item["name"])
    }
    if let Value::Object(fields) = after {
        return fields.iter().any(|(name, after)| has_remaining_item(&before[name], after, &earlier[name], &now[name]));
    }
    let unknown: Vec<_> = items(now).filter(|item| find(before, item).or(find(after, item)).is_none()).collect();
    let removed: Vec<_> = items(before).filter(|item| find(after, item).is_none()).collect();
    items(after).any(|new| match (find(before, new), find(now, new)) {
        (Some(old), Some(item)) => has_remaining_item(old, new, find(earlier, new).unwrap_or(item), item),
        (None, Some(item)) => content(new).any(|(name, value)| item[name] == *value),
        // Each item takes a merge, so the limit applies to all of them together.
        (Some(old), None) if unknown.len() * (count_values(old) + count_values(new)) > MAX_MERGED_VALUES => {
            old != new && unknown.iter().any(|item| content(item).eq(content(new)))
        }
        (Some(old), None) => unknown.iter().any(|item| has_fault(Some(old), Some(new), Some(item))),
        (None, None) if find(earlier, new).is_some() => false,
        (None, None) => {
            let has_content = |item: &Value| content(new).all(|(name, value)| includes(&item[name], value));
            // If the name was the whole fault, a new name ends it.
            let is_name_only = content(new).next().is_none() || removed.iter().copied().any(has_content);
            !is_name_only && unknown.iter().copied().any(has_content)
        }
    })
}

fn has_fault(before: Option<&Value>, after: Option<&Value>, now: Option<&Value>) -> bool {
    revert_value(before, after, now, &mut false).as_ref() != now
}

/// Objects other than [`SHARED_MAPS`] whose fields are independent. In contrast, the fields of a probe depend on each other.
const SETTINGS: [&str; 4] = ["resources", "limits", "requests", "securityContext"];

fn revert_change(change: &FieldChange, now: Option<&Value>, overwritten: &mut bool) -> Option<Value> {
    let name = segments(&change.path).last().unwrap_or_default();
    revert_field(name, change.before.as_ref(), change.after.as_ref(), now, overwritten)
}

/// Like [`revert_value`], but if the fault has removed a map and another client has created it again, adds the old entries to it.
fn revert_field(
    name: &str,
    before: Option<&Value>,
    after: Option<&Value>,
    now: Option<&Value>,
    overwritten: &mut bool,
) -> Option<Value> {
    let is_map = (SHARED_MAPS.contains(&name) || SETTINGS.contains(&name))
        && [before, now].into_iter().all(|value| value.is_some_and(Value::is_object));
    revert_value(before, after.or(is_map.then_some(&json!({}))), now, overwritten)
}

/// Returns the value of a field after the fault is reverted. This is a three-way merge: the difference from `after` to `before` is applied
/// to the value `now`. If another client has replaced a value of the fault, keeps that value and sets `overwritten`.
fn revert_value(
    before: Option<&Value>,
    after: Option<&Value>,
    now: Option<&Value>,
    overwritten: &mut bool,
) -> Option<Value> {
    if before == after || now == before {
        return now.cloned();
    }
    if now == after {
        return before.cloned();
    }
    match (before, after, now) {
        (Some(Value::Object(before)), Some(Value::Object(after)), Some(Value::Object(now))) => {
            let names: BTreeSet<&String> = before.keys().chain(after.keys()).chain(now.keys()).collect();
            let revert = |name: &String| {
                Some((name.clone(), revert_field(name, before.get(name), after.get(name), now.get(name), overwritten)?))
            };
            Some(Value::Object(names.into_iter().filter_map(revert).collect()))
        }
        (None, Some(Value::Object(_)), Some(Value::Object(_))) => {
            let empty = json!({});
            revert_value(Some(&empty), after, now, overwritten).filter(|rest| *rest != empty)
        }
        (None, Some(Value::Array(after)), Some(Value::Array(now))) => {
            Some(revert_items(&[], after, now, overwritten).into())
        }
        (Some(Value::Array(before)), None, Some(Value::Array(now))) => {
            Some(revert_items(before, &[], now, overwritten).into())
        }
        (Some(Value::Array(before)), Some(Value::Array(after)), Some(Value::Array(now))) => {
            Some(revert_items(before, after, now, overwritten).into())
        }
        _ => {
            *overwritten = true;
            now.cloned()
        }
    }
}

/// Fields that identify the items of lists in Kubernetes objects.
const ITEM_KEYS: [&str; 10] =
    ["name", "mountPath", "devicePath", "containerPort", "port", "host", "path", "ip", "topologyKey", "key"];

/// Reverts a fault in a list that another client has changed as well. The client may have moved items. They are identified by a key, or by
/// their values if no key is unique.
fn revert_items(before: &[Value], after: &[Value], now: &[Value], overwritten: &mut bool) -> Vec<Value> {
    if [before, after, now].into_iter().any(|items| items.iter().map(count_values).sum::<usize>() > MAX_MERGED_VALUES) {
        *overwritten = true;
        return now.to_vec();
    }
    let is_key = |key: &&str| [before, after, now].into_iter().all(|items| has_unique_keys(items, key));
    match ITEM_KEYS.into_iter().find(is_key) {
        Some(key) => revert_keyed_items(key, before, after, now, overwritten),
        None => revert_values(before, after, now, overwritten),
    }
}

fn count_values(value: &Value) -> usize {
    1 + match value {
        Value::Object(fields) => fields.values().map(count_values).sum(),
        Value::Array(items) => items.iter().map(count_values).sum(),
        _ => 0,
    }
}

fn revert_keyed_items<'a>(
    key: &str,
    before: &'a [Value],
    after: &'a [Value],
    now: &'a [Value],
    overwritten: &mut bool,
) -> Vec<Value> {
    let find = |items: &'a [Value], item: &Value| items.iter().find(|it| it[key] == item[key]);
    // The fault can have changed the key of an item, such as the host of a rule.
    let is_changed_key = |(old, new): &(&Value, &Value)| {
        let mut others = old.as_object().into_iter().flatten().filter(|(name, _)| *name != key);
        let is_similar = key != "name" && others.any(|(name, value)| new[name] == *value);
        is_similar && find(after, old).or(find(before, new)).is_none() && find(now, old).xor(find(now, new)).is_some()
    };
    let changed_keys: Vec<_> = before.iter().zip(after).filter(is_changed_key).collect();
    let find_changed =
        |item: &Value| changed_keys.iter().find(|(old, new)| old[key] == item[key] || new[key] == item[key]);
    let mut items = Vec::new();
    for item in now {
        let (old, new) = find_changed(item)
            .map_or_else(|| (find(before, item), find(after, item)), |(old, new)| (Some(*old), Some(*new)));
        match (old, new) {
            // Other clients can add fields to all items, such as environment variables to all containers.
            (None, Some(new)) if includes(item, new) => {}
            (None, Some(_)) => {
                *overwritten = true;
                items.push(item.clone());
            }
            _ => items.extend(revert_value(old, new, Some(item), overwritten)),
        }
    }
    for (index, old) in
        before.iter().enumerate().filter(|(_, old)| find(now, old).is_none() && find_changed(old).is_none())
    {
        match find(after, old) {
            None => {
                let at = former_position(&items, before, index, |item, other| item[key] == other[key]);
                items.insert(at, before[index].clone());
            }
            // The client has removed an item that the fault had changed.
            Some(new) => *overwritten |= new != old,
        }
    }
    items
}

/// Reverts a fault in a list whose items have no key, such as the arguments of a container.
fn revert_values(before: &[Value], after: &[Value], now: &[Value], overwritten: &mut bool) -> Vec<Value> {
    if let Some([before, after, now]) = group_options(before, after, now) {
        let arguments = |item: &Value| serde_json::from_str::<Vec<Value>>(item["arguments"].as_str()?).ok();
        return revert_keyed_items("name", &before, &after, &now, overwritten)
            .iter()
            .filter_map(arguments)
            .flatten()
            .collect();
    }
    let ambiguous = find_ambiguous_items(before, after, now);
    if !ambiguous.is_empty() {
        let mut items = now.to_vec();
        for (index, at) in ambiguous {
            match at {
                Some(at) if now[at] == after[index] || now[at] == before[index] => items[at] = before[index].clone(),
                _ => *overwritten = true,
            }
        }
        return items;
    }
    let count = |items: &[Value], item: &Value| items.iter().filter(|it| *it == item).count();
    let (added, removed) = (subtract(after, before), subtract(before, after));
    let mut items = now.to_vec();
    if added.is_empty() && removed.is_empty() {
        // The fault has changed only the order.
        if let Some(rest) = now.strip_prefix(after) {
            return [before, rest].concat();
        }
        *overwritten |= !now.starts_with(before);
        return items;
    }
    let is_added = |items: &[Value], new: &Value| count(items, new) > count(before, new);
    let is_missing = |items: &[Value], old: &Value| count(items, old) < count(before, old);
    let position = |items: &[Value], index: usize, new: &Value| {
        if items.get(index) == Some(new) { Some(index) } else { items.iter().rposition(|item| item == new) }
    };
    let remove_added = |mut items: Vec<Value>| {
        for (index, new) in added.iter().rev() {
            while is_added(&items, new)
                && let Some(index) = position(&items, *index, new)
            {
                items.remove(index);
            }
        }
        items
    };
    let is_in_place = is_edited_in_place(before, after, now);
    if before.len() == after.len() {
        // The fault has changed items, so each one is restored where it is now.
        for ((index, new), (_, old)) in added.iter().zip(removed) {
            if is_added(&items, new)
                && let Some(index) = position(&items, *index, new)
            {
                items[index] = old.clone();
            } else if new.is_object()
                && is_missing(&items, old)
                && let Some(at) = (items.iter().position(|item| item != old && includes(item, new)))
                    .or_else(|| is_in_place.then_some(*index))
            {
                // The client has changed other fields of the item.
                items[at] = revert_value(Some(old), Some(new), Some(&items[at]), overwritten).unwrap_or_default();
            } else {
                let is_extended = old.is_object() && items.iter().any(|item| includes(item, old));
                *overwritten |= !is_extended && is_missing(&items, old);
            }
        }
        return remove_added(items);
    }
    // If the client has edited a copy of a removed item, the next revert would restore that copy as well.
    let has_edited_copy = removed.iter().any(|(_, old)| count(now, old) < count(after, old));
    if added.is_empty() && is_in_place && !has_edited_copy {
        // Each remaining item of `before` gets the value that it has now.
        let mut edits = after.iter().zip(now).peekable();
        let restored = before.iter().map(|old| edits.next_if(|(kept, _)| *kept == old).map_or(old, |(_, new)| new));
        let restored = restored.cloned().collect();
        if edits.peek().is_none() {
            return restored;
        }
    }
    let mut remaining = after.iter();
    let has_all = if added.is_empty() {
        // The client can have removed further items.
        let is_part = !now.is_empty() && now.iter().all(|item| remaining.any(|it| it == item));
        is_part || after.iter().all(|item| now.contains(item))
    } else {
        removed.is_empty() || added.iter().all(|(_, new)| is_added(now, new))
    };
    if !has_all {
        // The client has replaced the list, unless it is reverted already.
        let is_reverted =
            !added.iter().any(|(_, new)| is_added(now, new)) && !removed.iter().any(|(_, old)| is_missing(now, old));
        *overwritten |= !is_reverted;
        return items;
    }
    items = remove_added(items);
    for (index, old) in removed {
        let missing = count(before, old).saturating_sub(count(&items, old));
        if missing > 0 {
            let at = former_position(&items, before, index, |item, other| item == other);
            items.splice(at..at, std::iter::repeat_n(old.clone(), missing));
        }
    }
    items
}

/// Converts three versions of the arguments of a program to lists of named items: one for each option with its value, and one for each
/// other argument. Returns `None` unless the fault has changed options, and nothing else.
fn group_options(before: &[Value], after: &[Value], now: &[Value]) -> Option<[Vec<Value>; 3]> {
    let has_value = |option: &Value| {
        let is_flag_in = |list: &[Value]| {
            list.iter().position(|it| it == option).is_some_and(|at| list.get(at + 1).is_none_or(is_option))
        };
        is_option(option) && !option.to_string().contains('=') && !is_flag_in(before) && !is_flag_in(after)
    };
    let lists = [before, after, now]
        .map(|list| list.chunk_by(|first, next| !is_option(next) && has_value(first)).collect::<Vec<_>>());
    let [old, new] = [&lists[0], &lists[1]].map(|list| list.iter().filter(|group| !is_option(&group[0])));
    if !old.eq(new) || lists[0].len() == lists[1].len() && lists[0].iter().all(|group| lists[1].contains(group)) {
        return None;
    }
    let name =
        |argument: &Value| argument.to_string().split('=').next().unwrap_or_default().trim_matches('"').to_owned();
    let mut repeated = BTreeSet::new();
    for list in &lists {
        let mut seen = BTreeSet::new();
        repeated.extend(list.iter().map(|group| name(&group[0])).filter(|name| !seen.insert(name.clone())));
    }
    Some(lists.map(|list| {
        let mut counts = BTreeMap::<String, usize>::new();
        let to_item = |group: &[Value]| {
            // The value identifies an option that is repeated, such as `--set a=1`.
            let key = match group {
                [option, value] if repeated.contains(&name(option)) => format!("{option} {}", name(value)),
                [option] if is_option(option) && !repeated.contains(&name(option)) => name(option),
                [option, _] => name(option),
                _ => json!(group).to_string(),
            };
            let count = counts.entry(key.clone()).or_default();
            *count += 1;
            json!({"name": format!("{key} {count}"), "arguments": json!(group).to_string()})
        };
        list.into_iter().map(to_item).collect()
    }))
}

/// Finds the items of a fault that has replaced items by values that the list already had. Values can't identify these items, so their
/// neighbors do. Returns each index in `after` with the index in `now`, if that is certain. The result is empty for other faults.
fn find_ambiguous_items(before: &[Value], after: &[Value], now: &[Value]) -> Vec<(usize, Option<usize>)> {
    let changed = (0..after.len()).filter(|index| before.get(*index) != after.get(*index));
    let is_ambiguous = |index: usize| !after[index].is_object() && before.contains(&after[index]);
    if before.len() != after.len() || !changed.clone().any(is_ambiguous) {
        return Vec::new();
    }
    let has_not_moved = |((old, new), item): ((&Value, &Value), &Value)| {
        item == old || item == new || !before.contains(item) && !after.contains(item)
    };
    let is_in_place = now.len() == after.len() && before.iter().zip(after).zip(now).all(has_not_moved);
    let find = |part: &[Value]| now.windows(part.len()).position(|window| window == part);
    let start = find(before).or_else(|| find(after)).or(is_in_place.then_some(0));
    changed.map(|index| (index, start.map(|start| start + index))).collect()
}

fn is_option(argument: &Value) -> bool {
    argument.as_str().is_some_and(|it| it.starts_with('-'))
}

/// Returns whether a client has changed items of a list without adding, removing or moving any.
fn is_edited_in_place(before: &[Value], after: &[Value], now: &[Value]) -> bool {
    let pairs = || after.iter().zip(now);
    let has_same_field = |old: &Value, new: &Value| {
        old.as_object()
            .into_iter()
            .flatten()
            .any(|(name, field)| new[name] == *field || is_similar_list(field, &new[name]))
    };
    after.len() == now.len()
        && pairs().all(|(old, new)| old == new || !(before.contains(new) || after.contains(new)))
        && pairs().any(|(old, new)| old == new || is_same_option(old, new) || has_same_field(old, new))
}

fn is_similar_list(old: &Value, new: &Value) -> bool {
    old.as_array().zip(new.as_array()).is_some_and(|(old, new)| is_edited_in_place(&[], old, new))
}

/// Returns whether two arguments set the same option, as `--level=info` and `--level=debug` do.
fn is_same_option(one: &Value, other: &Value) -> bool {
    let [one, other] = [one, other].map(|argument| Some(argument.as_str()?.split_once('=')?.0));
    one.is_some() && one == other
}

/// Returns where to insert an item of `before` again: next to its former neighbors that still exist.
fn former_position(items: &[Value], before: &[Value], index: usize, is_same: impl Fn(&Value, &Value) -> bool) -> usize {
    let position = |neighbor: &Value| items.iter().position(|item| is_same(item, neighbor));
    let previous = before[..index].iter().rev().find_map(position).map(|at| at + 1);
    previous.or_else(|| before[index + 1..].iter().find_map(position)).unwrap_or_else(|| index.min(items.len()))
}

/// Returns the items of a list that another list doesn't contain as often, with their indexes.
fn subtract<'a>(items: &'a [Value], others: &[Value]) -> Vec<(usize, &'a Value)> {
    let mut others: Vec<&Value> = others.iter().collect();
    let is_new = |(_, item): &(usize, &Value)| match others.iter().position(|other| other == item) {
        Some(index) => {
            others.swap_remove(index);
            false
        }
        None => true,
    };
    items.iter().enumerate().filter(is_new).collect()
}

/// Returns whether a value contains everything that is in `part`. Objects and lists can contain more.
fn includes(value: &Value, part: &Value) -> bool {
    match (value, part) {
        (Value::Object(value), Value::Object(part)) => {
            part.iter().all(|(name, part)| value.get(name).is_some_and(|value| includes(value, part)))
        }
        (Value::Array(value), Value::Array(part)) => {
            part.iter().all(|part| value.iter().any(|value| includes(value, part)))
        }
        (value, part) => value == part,
    }
}

/// Returns whether all items have the field `key`, with different values.
fn has_unique_keys(items: &[Value], key: &str) -> bool {
    let key = |item: &Value| item.get(key).filter(|it| it.is_string() || it.is_number()).map(Value::to_string);
    let keys: BTreeSet<String> = items.iter().filter_map(key).collect();
    keys.len() == items.len()
}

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

fn build_operations<'a>(wanted: impl Iterator<Item = (&'a str, Option<&'a Value>)>, object: &Value) -> Vec<Value> {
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
fn resolve_path(path: &str, object: &Value) -> Option<String> {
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

pub(super) fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').skip(1)
}

fn split_pointer(pointer: &str) -> Option<(&str, &str)> {
    pointer.rsplit_once('/')
}

pub(super) fn escape(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

pub(super) fn unescape(name: &str) -> String {
    name.replace("~1", "/").replace("~0", "~")
}

#[cfg(test)]
#[path = "fields_tests.rs"]
mod tests;
