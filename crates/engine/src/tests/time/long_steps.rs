//! Default timeouts don't end steps that are meant to be long.

use crate::tests::{
    world::{merge, parse},
    *,
};

fn fault(fields: Value) -> Value {
    merge(json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "flags"}, "patch": {"patch": {}}}), fields)
}

#[test]
fn background_load_and_long_fault_outlast_default_timeout() {
    let load = json!({"name": "load", "background": true, "pod": {"image": "load"}});
    let outage = json!({"name": "outage", "inject": {"template": fault(json!({"duration": "45m"}))}});
    let entry = json!({"name": "degraded", "phase": "work", "template": fault(json!({"duration": "45m"}))});
    let mut world = World::new(merge(spec_with_steps(json!([load, outage])), json!({"injections": [entry]})));
    let start = world.now;
    for _ in 0..45 {
        while world.reconcile() {
            for (key, _) in live_attempts(&world.status()) {
                let running = StepObservation::Running { since: Some(start), message: String::new() };
                world.step_observations.insert(key, running);
            }
        }
        world.now += TimeDelta::minutes(1);
    }
    let status = world.status();
    let steps = &status.current_section.as_ref().unwrap().phases[0].steps;
    assert!(steps.len() == 3 && steps.iter().all(|step| step.state == StepState::Active), "{steps:#?}");
}

#[test]
fn other_steps_keep_their_timeouts() {
    let pod = || json!({"image": "load"});
    let wait =
        json!({"objectRef": {"apiVersion": "v1", "kind": "Pod", "name": "web"}, "successCondition": "ready(object)"});
    for (step, expected) in [
        (json!({"pod": pod()}), "30m"),
        (json!({"pod": pod(), "background": true, "timeout": "1m"}), "1m"),
        (json!({"wait": wait, "background": true}), "30m"),
        (json!({"inject": {"template": fault(json!({"duration": "1m"}))}}), "30m"),
        (json!({"inject": {"template": fault(json!({"duration": "1h", "startingDeadline": "1h"}))}}), "2h15m"),
        (json!({"inject": {"template": fault(json!({"duration": "${cycle.number}h"}))}}), "24h30m"),
    ] {
        let plan = parse(spec_with_steps(json!([merge(json!({"name": "s"}), step)]))).unwrap();
        assert_eq!(plan.phases[0].steps[0].timeout.to_string(), expected);
    }
}
