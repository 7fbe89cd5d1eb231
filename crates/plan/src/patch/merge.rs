//! Three-way merge that removes a fault from a value, and keeps the changes that other clients have made since the injection.
//!
//! `before` is the value before the fault, `after` the value with the fault, and `now` the current value.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// Maximum number of values in a list that the revert merges with the changes of another client. The merge takes quadratic time.
pub(crate) const MAX_MERGED_VALUES: usize = 2_000;

/// Maps with independent entries, which several faults can change at the same time.
pub(crate) const SHARED_MAPS: [&str; 6] = ["metadata", "annotations", "labels", "nodeSelector", "data", "binaryData"];

/// Objects other than [`SHARED_MAPS`] whose fields are independent. In contrast, the fields of a probe depend on each other.
const SETTINGS: [&str; 4] = ["resources", "limits", "requests", "securityContext"];

/// Like [`revert_value`], but if the fault has removed a map and another client has created it again, adds the old entries to it.
pub(crate) fn revert_field(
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
pub(crate) fn revert_value(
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
                // If a fault removes the node port of a Service, the API server allocates another one.
                if name == "nodePort"
                    && !after.contains_key(name)
                    && let Some(port) = before.get(name)
                {
                    return Some((name.clone(), port.clone()));
                }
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
pub(crate) fn revert_items(before: &[Value], after: &[Value], now: &[Value], overwritten: &mut bool) -> Vec<Value> {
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

pub(crate) fn count_values(value: &Value) -> usize {
    1 + match value {
        Value::Object(fields) => fields.values().map(count_values).sum(),
        Value::Array(items) => items.iter().map(count_values).sum(),
        _ => 0,
    }
}

pub(crate) fn revert_keyed_items<'a>(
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
pub(crate) fn revert_values(before: &[Value], after: &[Value], now: &[Value], overwritten: &mut bool) -> Vec<Value> {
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
    // A flag that precedes another argument looks like an option with a value, until a client separates them.
    let is_separated =
        |group: &&[Value]| !is_option(&group[0]) && before.contains(&group[0]) != after.contains(&group[0]);
    if lists[2].iter().any(is_separated) {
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
        // The options after `--` belong to another program.
        let mut separators = 0;
        let to_item = |group: &[Value]| {
            separators += usize::from(group[0] == "--");
            // The value identifies an option that is repeated, such as `--set a=1`.
            let key = match group {
                [option, value] if repeated.contains(&name(option)) => format!("{option} {}", name(value)),
                [option] if is_option(option) && !repeated.contains(&name(option)) => name(option),
                [option, _] => name(option),
                _ => json!(group).to_string(),
            };
            let key = format!("{separators} {key}");
            let count = counts.entry(key.clone()).or_default();
            *count += 1;
            json!({"name": format!("{key} {count}"), "arguments": json!(group).to_string()})
        };
        list.into_iter().map(to_item).collect()
    }))
}

/// Returns the index in `after` and the index in `now` of each item that the fault has replaced. The second index is `None` if it is
/// uncertain. The result is empty unless the fault has set a value that the list already contained. Such a value is ambiguous, so the
/// function locates the items by their neighbors.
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
pub(crate) fn has_unique_keys(items: &[Value], key: &str) -> bool {
    let key = |item: &Value| item.get(key).filter(|it| it.is_string() || it.is_number()).map(Value::to_string);
    let keys: BTreeSet<String> = items.iter().filter_map(key).collect();
    keys.len() == items.len()
}

/// Returns whether a fault remains in a reverted list of unnamed items: a value that only the fault has set still exists, or the items that
/// the fault has removed are still missing. This doesn't depend on how the revert has matched the items.
pub(crate) fn has_remaining_value(before: &Value, after: &Value, reverted: &Value) -> bool {
    let [before, after, reverted] = [before, after, reverted].map(|it| it.as_array().map_or(&[][..], Vec::as_slice));
    // No fault remains in options: the revert has restored each option, unless another client has changed it.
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
    // Many taints and tolerations have the same value in `effect`, so that field doesn't identify an item that the fault added.
    let is_evidence = |(name, _): &&(&str, String)| *name != "effect" || !removed.is_empty();
    has_gap || new.difference(&old).filter(is_evidence).any(|value| kept.contains(value))
}

/// Returns whether the fault only added list items and the revert removed those items unchanged. If so, any similar item, such as a taint
/// with the same value, belongs to another client.
pub(crate) fn has_removed_added_items(before: &Value, after: &Value, unreverted: &Value, reverted: &Value) -> bool {
    let [before, after, unreverted, reverted] =
        [before, after, unreverted, reverted].map(|it| it.as_array().map_or(&[][..], Vec::as_slice));
    let is_removed = |(_, item): (usize, &Value)| unreverted.contains(item) && !reverted.contains(item);
    before.len() < after.len()
        && subtract(before, after).is_empty()
        && subtract(after, before).into_iter().all(is_removed)
}

/// Collects all strings, numbers and booleans of a value, each with the name of its field.
pub(crate) fn collect_values<'a>(value: &'a Value, name: &'a str, found: &mut BTreeSet<(&'a str, String)>) {
    match value {
        Value::Object(fields) => fields.iter().for_each(|(name, field)| collect_values(field, name, found)),
        Value::Array(items) => items.iter().for_each(|item| collect_values(item, name, found)),
        value => _ = found.insert((name, value.to_string())),
    }
}

/// Returns whether a value that the fault has changed as a whole still contains a list item with the fault.
pub(crate) fn has_remaining_item(before: &Value, after: &Value, earlier: &Value, now: &Value) -> bool {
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

pub(crate) fn has_fault(before: Option<&Value>, after: Option<&Value>, now: Option<&Value>) -> bool {
    revert_value(before, after, now, &mut false).as_ref() != now
}
