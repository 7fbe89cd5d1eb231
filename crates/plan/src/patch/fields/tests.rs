//! Faults in fields are found, injected and reverted, while changes by other clients are kept.

use proptest::prelude::*;

use super::{
    super::merge::{revert_items, revert_keyed_items, revert_values},
    *,
};
use serde_json::json;

fn deployment() -> Value {
    json!({
        "metadata": {"name": "web", "resourceVersion": "1"},
        "spec": {"replicas": 3, "args": ["a", "b"], "template": {"spec": {"containers": [
            {"name": "app", "image": "app:1", "limits": {"cpu": "1"}}, {"name": "side", "image": "side:1"},
        ]}}},
    })
}

fn apply(operations: &[Value], object: &mut Value) {
    let patch: json_patch::Patch = serde_json::from_value(json!(operations)).unwrap();
    json_patch::patch(object, &patch).unwrap();
}

fn is_left_behind(change: &FieldChange, object: &Value) -> bool {
    super::is_left_behind(change, object, object)
}

fn all_paths() -> Vec<String> {
    vec![String::new()]
}

#[test]
fn differences_contain_only_patched_fields() {
    let mut after = deployment();
    after["metadata"]["resourceVersion"] = json!("2");
    after["metadata"]["annotations"] = json!({"by-a-controller": "x"});
    after["spec"]["template"]["spec"]["containers"][0]["image"] = json!("app:2");
    let patch = json!({"spec": {"template": {"spec": {"containers": []}}}});
    let changes = differences(&deployment(), &after, &merge_patch_paths(&patch));
    assert_eq!(
        changes,
        [FieldChange::new(
            "/spec/template/spec/containers/name=app/image".into(),
            Some(json!("app:1")),
            Some(json!("app:2"))
        )]
    );
    let operations = json!([{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "app:2"}]);
    assert_eq!(differences(&deployment(), &after, &json_patch_paths(&operations)), changes);
    // A numeric key is not the index of a list item.
    let port = merge_patch_paths(&json!({"metadata": {"annotations": {"8080": null}}}));
    assert_eq!(differences(&deployment(), &after, &port), []);
    let mut after = deployment();
    after["spec"]["strategy"] = json!({});
    let changes = differences(&deployment(), &after, &merge_patch_paths(&json!({"spec": {"strategy": {}}})));
    assert_eq!(changes.iter().map(|change| change.path.as_str()).collect::<Vec<_>>(), ["/spec/strategy"]);
}

#[test]
fn field_of_named_item_is_found_in_longer_list() {
    let change = FieldChange::new(
        "/spec/template/spec/containers/name=side/image".into(),
        Some(json!("side:1")),
        Some(json!("none")),
    );
    let mut now = deployment();
    let containers = now["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
    containers[1]["image"] = json!("none");
    containers.insert(0, json!({"name": "new", "image": "new:1"}));
    assert_eq!(field_state(&change, &now), FieldState::After);
    assert_eq!(field_state(&change, &deployment()), FieldState::Before);
    let mut theirs = deployment();
    theirs["spec"]["template"]["spec"]["containers"][1]["image"] = json!("side:2");
    assert_eq!(field_state(&change, &theirs), FieldState::Other);
    apply(&revert_operations(std::slice::from_ref(&change), &now), &mut now);
    assert_eq!(now["spec"]["template"]["spec"]["containers"][2]["image"], "side:1");
    assert_eq!(now["spec"]["template"]["spec"]["containers"][0]["image"], "new:1");
}

#[test]
fn revert_keeps_changes_of_other_clients() {
    let mut after = deployment();
    after["spec"]["replicas"] = json!(0);
    after["spec"]["paused"] = json!(true);
    let changes = differences(&deployment(), &after, &all_paths());
    let mut now = after;
    now["spec"]["replicas"] = json!(7);
    apply(&revert_operations(&changes, &now), &mut now);
    assert_eq!((&now["spec"]["replicas"], now["spec"].get("paused")), (&json!(7), None));
}

#[test]
fn revert_removes_annotations_map_only_if_empty() {
    let mut after = deployment();
    after["metadata"]["annotations"] = json!({"ours": "1", "ours/too": "1"});
    let changes = differences(&deployment(), &after, &all_paths());
    let mut alone = deployment();
    apply(&inject_operations(&changes, &alone), &mut alone);
    assert_eq!(alone, after);
    let mut shared = alone.clone();
    shared["metadata"]["annotations"]["theirs"] = json!("2");
    apply(&revert_operations(&changes, &alone), &mut alone);
    assert_eq!(alone, deployment());
    apply(&revert_operations(&changes, &shared), &mut shared);
    assert_eq!(shared["metadata"]["annotations"], json!({"theirs": "2"}));
}

#[test]
fn added_item_is_removed_from_list_changed_by_other_client() {
    let containers =
        |items: Value| if items.is_null() { json!({"spec": {}}) } else { json!({"spec": {"containers": items}}) };
    let (app, side) = (json!({"name": "app", "image": "app:1"}), json!({"name": "chaos", "image": "chaos:1"}));
    let newer = json!({"name": "app", "image": "app:2"});
    let other = json!({"name": "other", "image": "other:1"});
    let with_env = |item: &Value| {
        let mut item = item.clone();
        item["env"] = json!([{"name": "Z", "value": "1"}]);
        item
    };
    let broken = json!({"name": "app", "image": "none", "stdin": true});
    let replaced = json!({"name": "chaos", "image": "chaos:2"});
    for (before, after, now, expected, overwritten) in [
        (json!([app]), json!([side, app]), json!([side, newer]), json!([newer]), false),
        (json!([app]), json!([side, app]), json!([app, other, side]), json!([app, other]), false),
        // The fault created the list.
        (json!(null), json!([side]), json!([side, other]), json!([other]), false),
        // The fault also changes an item, or removes one.
        (json!([app]), json!([broken, side]), json!([broken, side, other]), json!([app, other]), false),
        (json!([app, other]), json!([other]), json!([other, side]), json!([app, other, side]), false),
        // The fault removes the last item, and the API server drops the empty list.
        (json!([app]), json!(null), json!([side]), json!([app, side]), false),
        (json!([app]), json!(null), json!([newer]), json!([newer]), true),
        // Items without names.
        (json!(["a"]), json!(["a", "x"]), json!(["b", "a", "x"]), json!(["b", "a"]), false),
        (json!(["a", "b"]), json!(["a", "x"]), json!(["a", "x", "c"]), json!(["a", "b", "c"]), false),
        (json!(["a", "b"]), json!(["x", "b"]), json!(["x", "c"]), json!(["a", "c"]), false),
        (json!(["a", "b"]), json!(["x", "y"]), json!(["x", "c"]), json!(["a", "c"]), true),
        (json!(["a", "b"]), json!(["b"]), json!(["b", "c"]), json!(["a", "b", "c"]), false),
        (json!(["a", "b"]), json!(["b"]), json!(["c"]), json!(["c"]), true),
        (json!(["a"]), json!(null), json!(["b"]), json!(["a", "b"]), false),
        // Another client adds a field to all items.
        (json!([app]), json!([side, app]), json!([with_env(&side), with_env(&app)]), json!([with_env(&app)]), false),
        // A value of the fault that another client replaced belongs to that client.
        (json!([app]), json!([app, side]), json!([app, replaced]), json!([app, replaced]), true),
    ] {
        let changes = differences(&containers(before), &containers(after), &all_paths());
        let mut now = containers(now);
        assert_eq!(changes.iter().any(|change| is_overwritten(change, &now)), overwritten, "{now}");
        apply(&revert_operations(&changes, &now), &mut now);
        assert_eq!(now, containers(expected));
        assert_eq!(revert_operations(&changes, &now), [] as [Value; 0], "{now}");
    }
}

#[test]
fn changed_item_is_reverted_after_other_client_moved_it() {
    let spec = |items: &Value| json!({"spec": {"items": items}});
    for (before, after, now, expected) in [
        // Arguments have no names.
        (json!(["a", "b"]), json!(["a", "x"]), json!(["x", "a"]), json!(["b", "a"])),
        (json!(["a", "b"]), json!(["a", "x"]), json!(["c", "a", "x"]), json!(["c", "a", "b"])),
        (json!(["serve"]), json!(["sleep", "9"]), json!(["-v", "sleep", "9"]), json!(["serve", "-v"])),
        (json!(["a", "b"]), json!(["a", "a"]), json!(["a", "a", "c"]), json!(["a", "b", "c"])),
        // Ports are identified by their numbers.
        (
            json!([{"port": 1, "protocol": "TCP"}, {"port": 2}]),
            json!([{"port": 1, "protocol": "UDP"}, {"port": 2}]),
            json!([{"port": 2}, {"port": 1, "protocol": "UDP", "nodePort": 7}]),
            json!([{"port": 2}, {"port": 1, "protocol": "TCP", "nodePort": 7}]),
        ),
        // Volume mounts can have the same name.
        (
            json!([{"name": "v", "mountPath": "/a", "subPath": "a"}, {"name": "v", "mountPath": "/b", "subPath": "b"}]),
            json!([{"name": "v", "mountPath": "/a", "subPath": "a"}, {"name": "v", "mountPath": "/b", "subPath": "x"}]),
            json!([{"name": "v", "mountPath": "/b", "subPath": "x"}, {"name": "v", "mountPath": "/a", "subPath": "a"}]),
            json!([{"name": "v", "mountPath": "/b", "subPath": "b"}, {"name": "v", "mountPath": "/a", "subPath": "a"}]),
        ),
        // No field is unique, and the client has added another one.
        (
            json!([{"key": "a", "value": 1}, {"key": "a", "value": 2}]),
            json!([{"key": "a", "value": 1}, {"key": "a", "value": 3}]),
            json!([{"key": "a", "value": 3, "effect": "e"}, {"key": "a", "value": 1}]),
            json!([{"key": "a", "value": 2, "effect": "e"}, {"key": "a", "value": 1}]),
        ),
    ] {
        let changes = differences(&spec(&before), &spec(&after), &all_paths());
        let mut object = spec(&before);
        apply(&inject_operations(&changes, &object), &mut object);
        assert_eq!(object, spec(&after));
        let mut now = spec(&now);
        apply(&revert_operations(&changes, &now), &mut now);
        assert_eq!(now, spec(&expected));
        assert_eq!(revert_operations(&changes, &now), [] as [Value; 0], "{now}");
        assert!(!changes.iter().any(|change| is_overwritten(change, &now)), "{now}");
    }
}

/// The API server would reject the remains of the path, and the operator would try to revert the fault forever.
#[test]
fn field_of_list_that_other_client_removed_is_not_created() {
    let spec = |env: Value| json!({"spec": {"containers": [{"name": "app", "env": env}]}});
    let (before, after) = (spec(json!([{"name": "A", "value": "1"}])), spec(json!([{"name": "A"}])));
    let changes = differences(&before, &after, &all_paths());
    let without_env = json!({"spec": {"containers": [{"name": "app"}]}});
    for now in [without_env, json!({"spec": {}}), spec(json!([]))] {
        assert_eq!(revert_operations(&changes, &now), [] as [Value; 0], "{now}");
        assert!(is_overwritten(&changes[0], &now), "{now}");
    }
}

#[test]
fn field_counts_as_removed_only_if_fault_had_set_it() {
    let change = |before: Value, after: Value| {
        let value = |value: Value| Some(value).filter(|value| !value.is_null());
        FieldChange::new("/data/mode".into(), value(before), value(after))
    };
    let changed = change(json!("good"), json!("bad"));
    assert!(is_removed(&changed, &json!({"data": {}})) && is_removed(&changed, &json!({})));
    assert!(!is_removed(&changed, &json!({"data": {"mode": "theirs"}})));
    assert!(!is_removed(&change(json!("good"), json!(null)), &json!({})));
}

#[test]
fn removed_entries_are_restored_in_map_of_other_client() {
    // The API server drops a map together with its last entry.
    let after = json!({"spec": {"containers": [{"name": "app"}]}});
    let mut before = after.clone();
    before["metadata"] = json!({"labels": {"a": "1"}});
    before["spec"]["containers"][0]["resources"] = json!({"limits": {"cpu": "1"}});
    let operations = ["/metadata/labels/a", "/spec/containers/0/resources/limits/cpu"]
        .map(|path| json!({"op": "remove", "path": path}));
    let changes = differences(&before, &after, &json_patch_paths(&json!(operations)));
    let mut now = after.clone();
    now["metadata"] = json!({"labels": {"c": "3"}});
    assert!(changes.iter().all(|change| field_state(change, &now) == FieldState::After));
    apply(&revert_operations(&changes, &now), &mut now);
    assert_eq!(now["metadata"]["labels"], json!({"a": "1", "c": "3"}));
    assert_eq!(now["spec"], before["spec"]);

    // An object that the patch removes as a whole belongs to the client that replaces it.
    let probe = |probe: Value| json!({"spec": {"probe": probe}});
    let touched = merge_patch_paths(&probe(json!(null)));
    let changes = differences(&probe(json!({"exec": {"a": 1}})), &json!({"spec": {}}), &touched);
    let now = probe(json!({"grpc": {"b": 1}}));
    assert_eq!(revert_operations(&changes, &now), [] as [Value; 0]);
    assert!(is_overwritten(&changes[0], &now));
}

fn is_accepted(tests: &[Value], object: &Value) -> bool {
    let patch: json_patch::Patch = serde_json::from_value(json!(tests)).unwrap();
    json_patch::patch(&mut object.clone(), &patch).is_ok()
}

#[test]
fn guard_operations_fail_after_change_to_reverted_field() {
    let mut after = deployment();
    after["spec"]["replicas"] = json!(0);
    after["spec"]["template"]["spec"]["containers"][1]["image"] = json!("none");
    after["metadata"]["annotations"] = json!({"ours": "1"});
    let changes = differences(&deployment(), &after, &all_paths());
    let tests = guard_operations(&changes, &revert_operations(&changes, &after), &after).unwrap();
    let are_met = |change: &dyn Fn(&mut Value)| {
        let mut now = after.clone();
        change(&mut now);
        is_accepted(&tests, &now)
    };
    assert!(are_met(&|now| {
        now["metadata"]["resourceVersion"] = json!("3");
        now["status"] = json!({"replicas": 2});
    }));
    assert!(!are_met(&|now| now["spec"]["replicas"] = json!(7)));
    assert!(
        !are_met(&|now| now["metadata"]["annotations"]["theirs"] = json!("2")),
        "the map contains an annotation of another client"
    );
    let renamed = |now: &mut Value| now["spec"]["template"]["spec"]["containers"][1]["name"] = json!("new");
    assert!(!are_met(&renamed), "the index belongs to another item");
}

#[test]
fn absent_field_has_no_guard_operations() {
    let mut after = deployment();
    after["spec"].as_object_mut().unwrap().remove("replicas");
    let changes = differences(&deployment(), &after, &all_paths());
    assert_eq!(guard_operations(&changes, &revert_operations(&changes, &after), &after), None);
}

fn json_value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::from),
        (0i64..4).prop_map(Value::from),
        "[a-c]".prop_map(Value::from)
    ];
    leaf.prop_recursive(3, 24, 4, |inner| {
        prop_oneof![
            proptest::collection::btree_map("[a-d/~]", inner.clone(), 0..4)
                .prop_map(|fields| Value::Object(fields.into_iter().collect())),
            proptest::collection::vec(inner, 0..3).prop_map(Value::from),
        ]
    })
}

#[test]
fn reverted_list_is_not_changed_again() {
    let list = |length: u32, number: u32| (0..length).map(|at| json!(number / 3_u32.pow(at) % 3)).collect();
    let lists: Vec<Vec<Value>> =
        (0..4).flat_map(|length| (0..3_u32.pow(length)).map(move |it| list(length, it))).collect();
    for (before, after) in lists.iter().flat_map(|before| lists.iter().map(move |after| (before, after))) {
        for now in &lists {
            let reverted = revert_items(before, after, now, &mut false);
            let again = revert_items(before, after, &reverted, &mut false);
            assert_eq!(again, reverted, "{}", json!([before, after, now]));
        }
    }
}

proptest! {
    #[test]
    fn revert_restores_object_after_injection(before in json_value(), after in json_value()) {
        // The top level of an object is a map, and the paths of faults are below it.
        let (before, after) = (json!({"spec": {"x": before}}), json!({"spec": {"x": after}}));
        let changes = differences(&before, &after, &all_paths());
        let mut object = before.clone();
        apply(&inject_operations(&changes, &object), &mut object);
        prop_assert_eq!(&object, &after);
        prop_assert!(changes.iter().all(|change| field_state(change, &object) == FieldState::After));
        apply(&revert_operations(&changes, &object), &mut object);
        prop_assert!(changes.iter().all(|change| field_state(change, &object) != FieldState::After || change.before == change.after));
    }
}

/// Each path contains the names of all parents, so a document of a few megabytes can have paths of several gigabytes.
#[test]
fn patch_with_too_many_fields_or_too_long_paths_is_rejected() {
    let keys = |count: usize| (0..count).map(|key| (format!("a{key}"), json!(0))).collect::<serde_json::Map<_, _>>();
    let patched = |patch: Value, after: Value| patched_fields(&patch, false, &json!({}), &after);
    let data = |count: usize| json!({"data": keys(count)});
    assert_eq!(patched(data(MAX_PATCHED_FIELDS), data(MAX_PATCHED_FIELDS)).unwrap().len(), MAX_PATCHED_FIELDS);
    assert!(patched(data(MAX_PATCHED_FIELDS + 1), json!({})).is_err(), "fields of the patch");
    assert!(patched(json!({"a": 1}), data(MAX_FIELDS + 1)).is_err(), "fields of the object");
    let mut long = serde_json::Map::new();
    long.insert("a".repeat(1 << 20), keys(5).into());
    assert!(patched(json!({"a": 1}), long.into()).is_err(), "length of the paths");
}

/// The API server of a tenant chooses the paths in the journal, and can then remove or replace their parents.
#[test]
fn revert_has_one_operation_for_each_field() {
    let object = |depth: usize, fields: Value| json!({"spec": (0..depth).fold(fields, |inner, _| json!({"a": inner}))});
    let changes = |depth: usize| {
        patched_fields(&json!({"spec": 0}), false, &object(depth, json!({"x": 1, "y": 2})), &object(depth, json!({})))
    };
    assert!(changes(MAX_SEGMENTS).is_err());
    let changes = changes(20).unwrap();
    assert_eq!(revert_operations(&changes, &json!({"spec": 0})).len(), 2);
    let mut now = json!({});
    let operations = revert_operations(&changes, &now);
    apply(&operations, &mut now);
    assert_eq!((operations.len(), now), (2, object(20, json!({"x": 1, "y": 2}))));
}

#[test]
fn replaced_items_are_restored_although_other_items_have_same_value() {
    let items = |text: &str| text.split(' ').map(Value::from).collect::<Vec<_>>();
    for (before, after, now, expected) in [
        (
            "-a true -l x -r 3 -c false",
            "-a false -l x -r 0 -c false",
            "-a false -l y -r 0 -c false",
            "-a true -l y -r 3 -c false",
        ),
        (
            "-r true -l x -w false",
            "-r false -l x -w true",
            "-v -r false -l true -w true",
            "-v -r true -l true -w false",
        ),
        ("-r=1 -l x -w 0", "-r=0 -l x -w 1", "-w 1 -l 1 -r=0", "-w 0 -l 1 -r=1"),
        ("-t true -l x -d false", "-t false -l x -d true -f", "-t false -l y -d true -f", "-t true -l y -d false"),
        ("-v good", "-v bad", "-v -l=x bad", "-v -l=x good"),
        ("-- run -t 5", "-- run -t 0", "-t 0 -- run -t 0", "-t 0 -- run -t 5"),
        ("-r 3 -l x", "-r 0 -l x -d 3", "-r 0 -l y -d 3", "-r 3 -l y"),
        ("run -w 1 -l x", "run -d 1 -w 1 -l x -f", "run -d 1 -w 1 -l y -f file", "run -w 1 -l y file"),
        ("-s a=1 -s b=1", "-s a=2 -s b=1 -s c=1", "-s a=2 -s b=2 -s c=1", "-s a=1 -s b=2"),
        ("yes x no", "no x yes", "no y yes", "yes y no"),
        ("1 2", "1 1", "0 1 1", "0 1 2"),
    ] {
        let field = FieldChange::new("/args".into(), Some(items(before).into()), Some(items(after).into()));
        let (fields, mut object) = ([field], json!({"args": items(now)}));
        assert_eq!(find_ended_field(&fields, &object), None, "{now}");
        apply(&revert_operations(&fields, &object), &mut object);
        assert_eq!(object["args"], json!(items(expected)), "{now}");
        assert!(revert_operations(&fields, &object).is_empty() && !is_left_behind(&fields[0], &object), "{now}");
        assert!(!is_overwritten(&fields[0], &object), "{now}");
    }
    let field = FieldChange::new("/args".into(), Some(items("yes x no").into()), Some(items("no x yes").into()));
    let moved = json!({"args": items("no x y yes")});
    assert!(is_left_behind(&field, &moved) && revert_operations(&[field], &moved).is_empty());
}

#[test]
fn removed_item_returns_next_to_its_former_neighbors() {
    let items = |text: &str| text.split(' ').map(Value::from).collect::<Vec<_>>();
    let named = |text: &str| text.split(' ').map(|name| json!({"name": name})).collect::<Vec<_>>();
    for (before, after, now, expected) in [
        ("one two three", "one two", "zero one two", "zero one two three"),
        ("one two three", "one three", "three", "two three"),
        ("one two three", "two three", "three two", "three one two"),
    ] {
        let mut overwritten = false;
        let reverted = revert_values(&items(before), &items(after), &items(now), &mut overwritten);
        assert_eq!(reverted, items(expected), "{now}");
        let reverted = revert_keyed_items("name", &named(before), &named(after), &named(now), &mut overwritten);
        assert_eq!(reverted, named(expected), "{now}");
    }
}

#[test]
fn fault_in_renamed_item_is_left_behind() {
    let object = |text: &str| {
        let item = |(name, value)| json!({"name": name, "value": value});
        let env: Vec<_> = text.split(' ').filter_map(|it| it.split_once('=')).map(item).collect();
        json!({"containers": [{"name": "app", "env": env}]})
    };
    for (before, after, now, remains) in [
        ("a=good", "a=bad", "x=bad", true),
        ("a=good", "a=bad", "x=theirs", false),
        ("a=good", "a=bad", "a=good x=bad", false),
        // Another item has always had the value.
        ("a=good b=bad", "a=bad b=bad", "b=bad", false),
        ("a=good b=bad", "a=bad b=bad", "b=bad x=bad", true),
        // The fault adds an item.
        ("a=good", "a=good b=bad", "a=good x=bad", true),
        ("a=good", "a=good b=bad", "a=good x=theirs", false),
        ("a=good", "a=bad b=new", "x=bad", true),
        // The fault changes only the name.
        ("a=good", "b=good", "x=good", false),
    ] {
        let changes = journal_fields(&object(before), &object(after), &all_paths());
        let is_found = |object: &Value| changes.iter().any(|change| is_left_behind(change, object));
        assert_eq!(is_found(&object(now)), remains, "{before}, {after}, {now}");
        for (env, remains) in [(before, false), (after, true)] {
            let mut now = object(env);
            now["containers"][0]["name"] = json!("web");
            assert_eq!(is_found(&now), remains, "{before}, {after}, {now}");
        }
    }
}

#[test]
fn added_object_keeps_only_fields_of_other_client() {
    let after = json!({"resources": {"limits": {"cpu": "1m"}, "requests": {"cpu": "1m"}}});
    let changes = differences(&json!({}), &after, &all_paths());
    let mut shared = after.clone();
    shared["resources"]["limits"]["memory"] = json!("1Gi");
    for (mut now, expected) in [(after, json!({})), (shared, json!({"resources": {"limits": {"memory": "1Gi"}}}))] {
        apply(&revert_operations(&changes, &now), &mut now);
        assert_eq!(now, expected);
    }
}

#[test]
fn similar_taint_of_other_client_is_not_left_behind() {
    let taint = |key: &str, value: &str| json!({"key": key, "value": value, "effect": "NoSchedule"});
    let node = |taints: &[&Value]| json!({"spec": {"taints": taints}});
    let (own, same_effect, same_value) = (taint("soak", "on"), taint("theirs", "x"), taint("theirs", "on"));
    let change = FieldChange { path: "/spec/taints".into(), after: Some(json!([own])), ..FieldChange::default() };
    assert!(!super::is_left_behind(&change, &node(&[&own, &same_value]), &node(&[&same_value])));
    assert!(!is_left_behind(&change, &node(&[&same_effect])));
    assert!(is_left_behind(&change, &node(&[&same_value])), "another client may have renamed the taint");
}

#[test]
fn added_item_is_left_behind_unless_other_client_replaced_all_values() {
    let object = |image: &str, policy: &str| json!({"containers": [{"name": "a", "image": image, "policy": policy}]});
    let changes = differences(&json!({}), &object("bad", "Always"), &all_paths());
    assert!(is_left_behind(&changes[0], &object("bad", "Never")));
    assert!(!is_left_behind(&changes[0], &object("theirs", "Never")));
}

#[test]
fn directive_of_strategic_patch_affects_its_whole_object() {
    for patch in [json!({"$patch": "replace", "a": 1}), json!({"$retainKeys": ["a"], "a": 1})] {
        assert_eq!(merge_patch_paths(&json!({"selector": patch})), ["/selector"]);
    }
}

#[test]
fn fault_in_list_without_keys_is_reverted_or_left_behind() {
    let arguments = |text: &str| text.split(' ').collect::<Value>();
    let rules = |text: &str| {
        let rule = |(verb, resource)| json!({"apiGroups": [""], "resources": [resource], "verbs": [verb]});
        text.split(' ').filter_map(|it| it.split_once(':')).map(rule).collect::<Value>()
    };
    let ingress = |text: &str| {
        let (port, protocol) = text.split_once('/').unwrap();
        json!([{"ports": [{"port": port, "protocol": protocol}]}])
    };
    let check = |list: &dyn Fn(&str) -> Value, [before, after, now]: [&str; 3], expected: Option<&str>| {
        let object = |text| json!({"items": list(text)});
        let (changes, mut found) = (journal_fields(&object(before), &object(after), &all_paths()), object(now));
        apply(&revert_operations(&changes, &found), &mut found);
        assert_eq!(revert_operations(&changes, &found), [] as [Value; 0], "{now}");
        assert_eq!(is_left_behind(&changes[0], &found), expected.is_none(), "{now}: {found}");
        assert!(expected.is_none_or(|expected| found == object(expected)), "{now}: {found}");
    };
    // The client changes another item than the fault.
    check(&arguments, ["--log=info --db=a", "--log=info", "--log=debug"], Some("--log=debug --db=a"));
    check(&arguments, ["--log info --db a", "--log info", "--log debug"], Some("--log debug --db a"));
    check(&arguments, ["--log info --db a", "--log info", "--log debug -v"], Some("--log debug --db a -v"));
    check(&arguments, ["-a 1 -b 2", "-a 1 -c 2", "-b 7 -a 1 -c 2"], Some("-b 7 -a 1"));
    check(&arguments, ["-a 1", "-a 1 -d=5", "-a 1 -d=9"], Some("-a 1 -d=9"));
    check(&rules, ["get:pods get:jobs", "get:pods", "list:pods"], Some("list:pods get:jobs"));
    // The client sets the removed option itself.
    check(&arguments, ["-a 1 -b 1", "-a 1", "-a 1 -b 2"], Some("-a 1 -b 2"));
    check(&arguments, ["-v --db=a", "-v", "-v --db=b"], Some("-v --db=b"));
    // The client adds an option or a rule with the same value.
    check(&arguments, ["-w 4", "-w 1", "-w 1 -r 1"], Some("-w 4 -r 1"));
    check(&arguments, ["-t true", "-t false", "-d false -t false"], Some("-d false -t true"));
    check(&arguments, ["-p 8", "-p 8 -s a", "-p 8 -v -s a -s b"], Some("-p 8 -v -s b"));
    check(&arguments, ["-p 8 -r 3", "-p 8", "-p 8 -w 3"], Some("-p 8 -r 3 -w 3"));
    check(&rules, ["get:pods", "delete:pods", "delete:pods delete:jobs"], Some("get:pods delete:jobs"));
    // The client changes another field of the item.
    check(&rules, ["get:pods", "get:jobs", "list:jobs"], Some("list:pods"));
    check(&rules, ["get:pods", "get:pods get:secrets", "get:pods list:secrets"], None);
    check(&rules, ["get:pods", "get:pods get:secrets", "get:pods get:jobs"], Some("get:pods get:jobs"));
    check(&ingress, ["80/TCP", "81/TCP", "81/UDP"], Some("80/UDP"));
    check(&arguments, ["serve", "sleep 9", "sleep 10"], None);
}

/// The API server of a tenant can return lists that would take an hour to merge.
#[test]
fn fault_in_very_long_list_of_other_client_is_left_behind() {
    let object = |length: usize| json!({"items": (0..length).collect::<Value>()});
    let changes = differences(&object(1), &object(2), &all_paths());
    assert_eq!(revert_operations(&changes, &object(MAX_MERGED_VALUES)).len(), 1);
    assert_eq!(revert_operations(&changes, &object(MAX_MERGED_VALUES + 1)), [] as [Value; 0]);
    assert!(is_left_behind(&changes[0], &object(MAX_MERGED_VALUES + 1)));
}

#[test]
fn new_port_of_service_gets_its_node_port_from_api_server() {
    let web = json!({"name": "web", "port": 80, "nodePort": 30_080});
    let service = |ports: Value| json!({"kind": "Service", "spec": {"type": "NodePort", "ports": ports}});
    let with_port = |node_port: u32| service(json!([web, {"name": "new", "port": 81, "nodePort": node_port}]));
    let patch = json!([{"op": "add", "path": "/spec/ports/-", "value": {"name": "new", "port": 81}}]);
    let mut object = service(json!([web]));
    let changes = patched_fields(&patch, true, &object, &with_port(1)).unwrap();
    apply(&inject_operations(&changes, &object), &mut object);
    assert_eq!(object["spec"]["ports"], json!([web, {"name": "new", "port": 81}]));
    let mut object = with_port(30_081);
    apply(&revert_operations(&changes, &object), &mut object);
    assert_eq!(object, service(json!([web])));
}

#[test]
fn revert_of_changed_item_key_keeps_client_changes() {
    let rules = |host: &str, paths: Value| json!({"rules": [{"host": host, "http": {"paths": paths}}]});
    let path = |path: &str, backend: &str| json!({"path": path, "backend": backend});
    let old = json!([path("/", "shop")]);
    let changes = differences(&rules("shop", old.clone()), &rules("broken", old), &all_paths());
    for paths in [json!([path("/", "v2")]), json!([path("/", "shop"), path("/api", "api")])] {
        let mut object = rules("broken", paths.clone());
        apply(&revert_operations(&changes, &object), &mut object);
        assert_eq!(object, rules("shop", paths));
        assert!(revert_operations(&changes, &object).is_empty() && !is_left_behind(&changes[0], &object));
    }
}

#[test]
fn replaced_item_that_client_has_edited_is_left_behind() {
    let rules = |host: &str, backend: &str| json!({"rules": [{"host": host, "backend": backend}]});
    let changes = differences(&rules("shop", "shop"), &rules("broken", "none"), &all_paths());
    let mut object = rules("broken", "v2");
    apply(&revert_operations(&changes, &object), &mut object);
    assert!(is_left_behind(&changes[0], &object), "{object}");
}

#[test]
fn other_item_with_value_of_reverted_item_is_not_left_behind() {
    let env = |names: &[&str]| json!({"env": names.iter().map(|name| json!({"name": name, "value": "1"})).collect::<Value>()});
    let changes = differences(&env(&["A"]), &env(&["A", "BAD"]), &all_paths());
    let unreverted = env(&["A", "BAD", "GOOD"]);
    let mut object = unreverted.clone();
    apply(&revert_operations(&changes, &object), &mut object);
    assert_eq!(object, env(&["A", "GOOD"]));
    assert!(!super::is_left_behind(&changes[0], &unreverted, &object));
}

#[test]
fn client_can_change_alternative_that_fault_has_chosen() {
    let changes =
        differences(&json!({"env": {"valueFrom": "secret"}}), &json!({"env": {"value": "bad"}}), &all_paths());
    assert!(has_changed_alternative(&changes, &json!({"env": {"value": "new"}})));
    assert!(!has_changed_alternative(&changes, &json!({"env": {"value": "bad"}})));
}

#[test]
fn entries_of_removed_map_return_after_client_has_created_it_again() {
    for name in ["labels", "limits", "securityContext"] {
        let object = |map: Value| json!({"spec": {name: map}});
        let patch = json!([{"op": "remove", "path": format!("/spec/{name}")}]);
        let changes = patched_fields(&patch, true, &object(json!({"a": 1, "b": 1})), &json!({"spec": {}})).unwrap();
        let mut now = object(json!({"b": 2, "z": 2}));
        assert_eq!(find_ended_field(&changes, &now), None);
        apply(&revert_operations(&changes, &now), &mut now);
        assert_eq!(now, object(json!({"a": 1, "b": 2, "z": 2})));
        assert_eq!(revert_operations(&changes, &now), [] as [Value; 0]);
    }
}

#[test]
fn field_that_client_has_reverted_is_found_while_others_have_fault() {
    let object = |a: &str, b: &str| json!({"data": {"a": a, "b": b}});
    let changes = differences(&object("good", "good"), &object("bad", "bad"), &all_paths());
    for (b, expected) in [("bad", None), ("good", Some("/data/b")), ("theirs", Some("/data/b"))] {
        assert_eq!(find_ended_field(&changes, &object("bad", b)).map(|field| field.path.as_str()), expected);
    }
}

#[test]
fn annotation_that_controller_adds_again_does_not_end_fault() {
    let object = |annotations: Value| json!({"metadata": {"annotations": annotations}});
    let changes = differences(&object(json!({"revision": "1"})), &object(json!({"chaos": "yes"})), &all_paths());
    assert_eq!(find_ended_field(&changes, &object(json!({"revision": "1", "chaos": "yes"}))), None);
    assert!(find_ended_field(&changes, &object(json!({"revision": "1"}))).is_some());
}

#[test]
fn list_that_server_returns_as_null_is_reverted() {
    let (full, empty) = (json!({"rules": [{"verbs": ["get"]}]}), json!({"rules": null}));
    for (before, after, reverted) in [(&full, &empty, &full), (&empty, &full, &json!({}))] {
        let stored = json!(differences(before, after, &all_paths()));
        let fields: Vec<FieldChange> = serde_json::from_value(stored).unwrap();
        let mut object = after.clone();
        assert!(find_ended_field(&fields, &object).is_none());
        apply(&revert_operations(&fields, &object), &mut object);
        assert_eq!(object, *reverted);
        assert_eq!(field_state(&fields[0], before), FieldState::Before);
    }
}

#[test]
fn patch_with_irreversible_side_effect_is_rejected() {
    let owned = |owners: Value| json!({"metadata": {"ownerReferences": owners}});
    let service =
        |allocates: bool, port: Value| json!({"spec": {"allocateLoadBalancerNodePorts": allocates, "ports": [port]}});
    for (before, after) in [
        (owned(json!([])), owned(json!([{"name": "missing", "uid": "1"}]))),
        (service(false, json!({"port": 80})), service(true, json!({"port": 80, "nodePort": 1}))),
    ] {
        assert!(patched_fields(&after, false, &before, &after).unwrap_err().contains("must not"), "{after}");
        assert!(patched_fields(&before, false, &after, &before).is_ok(), "{before}");
    }
}
