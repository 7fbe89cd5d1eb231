//! Tests of steps with `forEach`.

use super::{
    world::{merge, parse},
    *,
};
use soak_plan::run::{StepItem, StepPlan};

/// Returns a pod step that runs for each item.
fn restart(for_each: Value) -> Value {
    let mut step = json!({"name": "restart", "retry": {"limit": 1}, "pod": {"image": "x", "args": ["${item}"]}});
    step["forEach"] = for_each;
    step
}

/// Returns the names and attempts of the steps whose pods were created, in order.
fn created(world: &World) -> Vec<(&str, u32)> {
    world.created_pods.iter().map(|key| (key.step.as_str(), key.attempt)).collect()
}

#[test]
fn step_runs_for_each_item_in_order() {
    let steps = json!([restart(json!({"items": ["web", "api"]})), pod("last")]);
    let mut world = World::new(spec_with_steps(steps)).behavior("restart/web", &[FAILS, SUCCEEDS]);
    let status = world.run_for(HOUR);
    assert_eq!(status.phase, RunPhase::Succeeded, "{status:#?}");
    assert_eq!(created(&world), [("restart/web", 1), ("restart/web", 2), ("restart/api", 1), ("last", 1)]);
    let metrics: Vec<&str> = status.metrics.iter().map(|metric| metric.name.as_str()).collect();
    assert!(
        metrics.contains(&"steps.restart/web.outputs.answer") && metrics.contains(&"steps.restart/api.outputs.answer")
    );
}

#[test]
fn failed_item_ends_phase() {
    let steps = json!([restart(json!({"items": ["web", "api"]})), pod("last")]);
    let mut world = World::new(spec_with_steps(steps)).behavior("restart/web", &[FAILS]);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert_eq!(created(&world), [("restart/web", 1), ("restart/web", 2)]);
    world.check_failure("NonZeroExit: work: step restart/web: ");
}

#[test]
fn crash_does_not_repeat_finished_items() {
    for actions in 0..12 {
        let mut world = World::new(spec_with_steps(json!([restart(json!({"items": ["a", "b", "c"]}))])));
        for _ in 0..actions {
            if !world.reconcile() {
                world.advance_time();
            }
        }
        world.reconcile_until_crash(1);
        world.crash();
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
        let finished = |name: &str| world.created_pods.iter().filter(|key| key.step == name).count();
        assert_eq!(["a", "b", "c"].map(|item| finished(&format!("restart/{item}"))), [1; 3], "after {actions} actions");
    }
}

#[test]
fn expressions_of_step_read_item() {
    let check = json!({"name": "check", "forEach": {"items": ["a", "b", "c"]}, "when": "item != 'b'", "assert": {
        "conditions": [{"expression": "item != 'c'", "message": "item is ${item}"}],
    }});
    let mut world = World::new(spec_with_steps(json!([check])));
    world.run_for(HOUR);
    world.check_failure("AssertionFailed: work: step check/c: item is c");
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "map-${item}"}});
    let apply = json!({"name": "map", "forEach": {"items": ["a", "b"]}, "apply": {"manifest": map}});
    let mut world = World::new(spec_with_steps(json!([apply])));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.requested_deletions, ["map-a", "map-b"]);
}

fn item_of(step: &StepPlan) -> String {
    let Some(StepItem::Value(item)) = &step.item else { panic!("{:?}", step.item) };
    item.as_str().unwrap().to_owned()
}

#[test]
fn step_runs_for_each_object_of_earlier_list() {
    let list = |limit: u32| json!({"name": "pods", "list": {"apiVersion": "v1", "kind": "Pod", "limit": limit}});
    let check = json!({"name": "check", "forEach": {"step": "pods"}, "assert": {"conditions": [
        {"expression": "item == 'a' || item == 'b'"},
    ]}});
    // The simulated list finds the objects a and b.
    let mut world = World::new(spec_with_steps(json!([list(3), restart(json!({"step": "pods"})), check, pod("last")])));
    let status = world.run_for(HOUR);
    assert_eq!(status.phase, RunPhase::Succeeded, "{status:#?}");
    assert_eq!(created(&world), [("restart/1", 1), ("restart/2", 1), ("last", 1)]);
    assert_eq!(
        parse(spec_with_steps(json!([list(64), restart(json!({"step": "pods"}))]))).unwrap().phases[0].steps.len(),
        65
    );
}

#[test]
fn items_come_from_list_or_parameter() {
    let names = |for_each: Value| {
        let mut spec = spec_with_steps(json!([restart(for_each)]));
        spec["parameters"] = json!([
            {"name": "services", "value": "web, api"}, {"name": "none", "value": ""}, {"name": "url", "value": "http://a"},
        ]);
        let plan = parse(spec).unwrap();
        let steps = plan.phases[0].steps.iter();
        steps.map(|step| (step.path.clone(), item_of(step))).collect::<Vec<_>>()
    };
    let expected = |items: &[(&str, &str)]| {
        items.iter().map(|(name, item)| ((*name).into(), (*item).into())).collect::<Vec<(String, String)>>()
    };
    assert_eq!(names(json!({"parameter": "services"})), expected(&[("restart/web", "web"), ("restart/api", "api")]));
    assert_eq!(names(json!({"parameter": "none"})), []);
    // An item that can't be a name has a number instead.
    let items = json!({"items": ["${params.url}", "b"]});
    assert_eq!(names(items), expected(&[("restart/1", "http://a"), ("restart/2", "b")]));
    assert_eq!(names(json!({"items": ["a", "a"]})), expected(&[("restart/1", "a"), ("restart/2", "a")]));
}

#[test]
fn cycle_without_items_is_inconclusive_if_nothing_else_runs() {
    let step = restart(json!({"parameter": "none"}));
    for (steps, phase) in [(json!([step]), RunPhase::Inconclusive), (json!([step, pod("say")]), RunPhase::Succeeded)] {
        let mut spec = spec_with_steps(steps);
        spec["parameters"] = json!([{"name": "none", "value": ""}]);
        assert_eq!(World::new(spec).run_for(HOUR).phase, phase);
    }
}

#[test]
fn cycle_is_inconclusive_if_only_list_of_for_each_runs() {
    let list = json!({"name": "pods", "list": {"apiVersion": "v1", "kind": "Pod"}});
    let skipped = merge(restart(json!({"step": "pods"})), json!({"when": "item == 'c'"}));
    for (steps, phase) in [(json!([list, skipped]), RunPhase::Inconclusive), (json!([list]), RunPhase::Succeeded)] {
        assert_eq!(World::new(spec_with_steps(steps)).run_for(HOUR).phase, phase);
    }
}

#[test]
fn invalid_list_error_names_field() {
    let many: Vec<String> = (0..65).map(|item| item.to_string()).collect();
    let large = json!({"name": "s", "forEach": {"items": ["a", "b", "c"]}, "apply": {"manifest": {"items": vec![json!({"a": 0}); 5_000]}}});
    let in_group = json!({"name": "s", "forEach": {"items": ["a"]}, "parallel": [pod("b")]});
    let step = |for_each: Value| spec_with_steps(json!([restart(for_each)]));
    for (spec, path, problem) in [
        (step(json!({})), "", "exactly one of items, parameter and step is required"),
        (step(json!({"items": ["a"], "parameter": "p"})), "", "exactly one of items, parameter and step is required"),
        (step(json!({"parameter": "p"})), ".parameter", "p: no such parameter in spec.parameters"),
        (step(json!({"items": ["${params.p}"]})), ".items[0]", "params.p: no such parameter (available: none)"),
        (step(json!({"step": "pods"})), ".step", "pods: no such list step runs before this one"),
        (step(json!({"items": many})), "", "must have at most 64 items, but has 65"),
        (spec_with_steps(json!([in_group])), "", "a parallel group can't have this field"),
        (spec_with_steps(json!([large])), "", "bytes of memory"),
    ] {
        let error = parse(spec).unwrap_err();
        assert_eq!(error.path, format!("spec.phases[0].steps[0].forEach{path}"), "{error}");
        assert!(error.problem.contains(problem), "{error}");
    }
    let steps = |source: &str| {
        spec_with_steps(json!([restart(json!({"items": ["web"]})), {"name": "s", "pod": {"image": source}}]))
    };
    assert!(parse(steps("${steps['restart/web'].outputs.x}")).is_ok());
    let error = parse(steps("${steps['restart/api'].outputs.x}")).unwrap_err().to_string();
    assert!(error.contains("no such step runs before this one (available: restart/web)"), "{error}");
    let error = parse(steps("${item}")).unwrap_err().to_string();
    assert!(error.contains("unknown variable `item`"), "{error}");
}

#[test]
fn later_step_with_name_of_list_does_not_hide_its_items() {
    let list = json!({"name": "pods", "list": {"apiVersion": "v1", "kind": "Pod", "limit": 2}});
    let phases =
        json!([{"name": "a", "steps": [list]}, {"name": "b", "steps": [restart(json!({"step": "pods"})), list]}]);
    let mut world = World::new(json!({"phases": phases}));
    world.run_for(HOUR);
    assert_eq!(created(&world), [("restart/1", 1), ("restart/2", 1)]);
    let hidden = json!([{"name": "a", "steps": [list]}, {"name": "b", "steps": [pod("pods"), restart(json!({"step": "pods"}))]}]);
    assert!(parse(json!({"phases": hidden})).unwrap_err().problem.contains("several earlier steps"));
}
