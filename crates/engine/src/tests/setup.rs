//! Tests of what users do in a setup: install several objects, and return outputs for the rest of the run.

use super::{world::parse, *};

fn assertion(name: &str, expression: &str) -> Value {
    json!({"name": name, "assert": {"conditions": [{"expression": expression}]}})
}

#[test]
fn cycles_and_cleanup_read_outputs_of_setup() {
    let reads = assertion("reads", "steps.before.outputs.answer == 42 && steps.before.state == 'Succeeded'");
    let phases = json!([{"name": "work", "steps": [reads]}]);
    let mut world = World::new(json!({"cycles": 2, "setup": [pod("before")], "phases": phases, "cleanup": [reads]}));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.cleanup_failure), (RunPhase::Succeeded, None), "{}", status.message);
}

#[test]
fn step_of_cycle_hides_step_of_setup_once_it_has_started() {
    let steps = json!([
        assertion("earlier", "steps.say.state == 'Succeeded'"),
        {"name": "say", "continueOnFailure": true, "pod": {"image": "x"}},
        assertion("later", "steps.say.state == 'Failed'"),
    ]);
    let spec = json!({"setup": [pod("say")], "phases": [{"name": "work", "steps": steps}]});
    let status = World::new(spec).behavior("say", &[SUCCEEDS, FAILS]).run_for(HOUR);
    assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
}

#[test]
fn cleanup_can_skip_step_whose_setup_has_failed() {
    let restore = json!({"name": "restore", "when": "has(steps.second.outputs.answer)", "pod": {"image": "x"}});
    let spec = json!({"setup": [pod("first"), pod("second")], "cleanup": [restore]});
    let mut world = World::new(spec).behavior("first", &[FAILS]);
    let status = world.run_for(HOUR);
    assert_eq!((status.reason.as_str(), status.cleanup_failure), ("SetupFailed", None));
    assert_eq!(world.created_pods.len(), 1);
}

#[test]
fn objects_of_list_are_applied_in_order_and_deleted() {
    let object = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    let install = |items: Value| json!({"name": "install", "apply": {"manifest": {"apiVersion": "v1", "kind": "List", "items": items}}});
    let mut world = World::new(json!({"setup": [install(json!([object("one"), object("two")]))]}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    let started: Vec<&str> = world.started_steps.iter().map(|(key, _)| key.step.as_str()).collect();
    assert_eq!(started, ["install/1", "install/2", "say"]);
    assert!(["one", "two"].iter().all(|name| world.requested_deletions.iter().any(|it| it == name)));

    for (step, expected) in [
        (install(json!([])), "spec.setup[0].apply.manifest.items: a List must have at least one object"),
        (install(json!([object("one"), object("${typo}")])), "spec.setup[0].apply.manifest.items[1].metadata.name"),
        (json!({"name": "all", "parallel": [install(json!([object("one")]))]}), "put it into a separate step"),
    ] {
        let error = parse(json!({"setup": [step]})).map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
