//! Steps that wait until a load has recovered.

use super::{
    world::{RATE, parse},
    *,
};
use soak_api::{Reason, checkpoint::StepStatus};

fn spec(template: &Value) -> Value {
    let load = json!({"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}});
    let steps = json!([
        {"name": "calm", "sleep": {"duration": "20s"}},
        {"name": "fault", "inject": {"template": template}},
        {"name": "rest", "sleep": {"duration": "10m"}},
    ]);
    let check = json!({"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "100%"});
    json!({"cycles": 1, "loads": [load], "phases": [{"name": "work", "steps": steps}], "criteria": {"checks": [check]}})
}

/// Returns a world whose fault has just started, and whose requests then fail for some seconds.
fn start(connections: &str, failing_seconds: i64) -> World {
    let template = json!({"network": {"outgoing": true, "connections": connections}, "recovery": {"load": "shop"}});
    start_with(&template, failing_seconds)
}

fn start_with(template: &Value, failing_seconds: i64) -> World {
    let mut world = World::new(spec(template));
    while world.started_steps.is_empty() {
        if !world.reconcile() {
            world.advance_time();
        }
    }
    world.downtime = Some(world.now..world.now + TimeDelta::seconds(failing_seconds));
    let running = soak_plan::StepObservation::Running { since: Some(world.now), message: String::new() };
    world.step_observations.insert(world.started_steps[0].0.clone(), running);
    world
}

/// Ends the injection.
fn revert(world: &mut World, unready: i64) {
    let injected_at = world.downtime.as_ref().unwrap().start;
    let outputs = json!({
        "injectedAt": injected_at, "revertedAt": world.now, "activeSeconds": (world.now - injected_at).num_seconds(),
        "peers": "db:5432", "unreadyTargets": unready,
    });
    let key = world.started_steps[0].0.clone();
    let failure = world.step("fault").stop_requested_at.and_then(|_| StepResult::failed(Reason::Aborted, "").failure);
    world.finish_step(
        key,
        StepResult { outputs: serde_json::from_value(outputs).unwrap(), failure, ..StepResult::default() },
    );
}

fn seconds(step: &StepStatus) -> f64 {
    step.outputs["loadRecoverySeconds"].as_number().unwrap()
}

#[test]
fn step_waits_until_load_has_recovered_also_across_crash() {
    for crashes in [false, true] {
        let mut world = start("Stall", 40);
        world.advance_seconds(15);
        revert(&mut world, 0);
        world.advance_seconds(20);
        assert_eq!(world.step("fault").state, StepState::Active);
        if crashes {
            world.crash();
            world.now += TimeDelta::minutes(3);
            world.restarted_at = Some(world.now);
            revert_again(&mut world);
        }
        world.advance_seconds(30);
        let step = world.step("fault");
        assert!(step.state == StepState::Succeeded && (24.0..=27.0).contains(&seconds(&step)), "{step:?}");
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    }
}

/// Shows the injection of 15 seconds to a new operator.
fn revert_again(world: &mut World) {
    let now = world.now;
    world.now = world.downtime.as_ref().unwrap().start + TimeDelta::seconds(15);
    revert(world, 0);
    world.now = now;
}

#[test]
fn load_or_pod_that_does_not_recover_fails_run() {
    for (failing_seconds, unready, expected) in [
        (3_600, 0, "after 90 s, all requests still fail (ConnectionRefused), while its pods are ready"),
        (15, 1, "after 90 s, requests succeed, and 1 pod is not ready"),
    ] {
        let mut world = start("Stall", failing_seconds);
        world.advance_seconds(15);
        revert(&mut world, unready);
        let status = world.run_for(HOUR);
        let expected = format!("the service didn't recover from a stall of db:5432: {expected}");
        assert!(status.phase == RunPhase::Failed && status.message.contains(&expected), "{}", status.message);
    }
}

#[test]
fn dead_connections_end_with_recovery_and_their_reset_cures_nothing() {
    let mut world = start("Dead", 12);
    world.advance_seconds(30);
    assert_eq!([world.step("fault").state, world.step("rest").state], [StepState::Stopping, StepState::Waiting]);
    revert(&mut world, 0);
    world.settle();
    assert!((11.0..=14.0).contains(&seconds(&world.step("fault"))));

    let mut world = start("Dead", 110);
    world.advance_seconds(130);
    revert(&mut world, 0);
    let status = world.run_for(HOUR);
    assert!(
        status.phase == RunPhase::Failed && status.message.contains("dead connections to db:5432"),
        "{}",
        status.message
    );
}

#[test]
fn spared_pod_does_not_hide_target_that_fails_once_it_is_ready_again() {
    let target = json!({"selector": {}, "order": "Oldest", "skip": 1});
    let network = json!({"outgoing": true, "connections": "Stall"});
    for (failing_seconds, expected) in [(0, RunPhase::Succeeded), (3_600, RunPhase::Failed)] {
        let mut world = start_with(&json!({"target": target, "network": network, "recovery": {"load": "shop"}}), 10);
        world.advance_seconds(15);
        let fault = world.downtime.clone();
        revert(&mut world, 1);
        world.advance_seconds(30);
        world.downtime = fault;
        revert_again(&mut world);
        // The Service needs a moment to send requests to the ready pod.
        let routed_at = world.now + TimeDelta::seconds(2);
        world.downtime = Some(routed_at..routed_at + TimeDelta::seconds(failing_seconds));
        assert_eq!(world.run_for(HOUR).phase, expected);
    }
}

#[test]
fn verdict_says_that_load_never_noticed_network_fault() {
    let mut world = start("Reset", 0);
    world.advance_seconds(15);
    revert(&mut world, 0);
    let status = world.run_for(HOUR);
    assert!(
        status.phase == RunPhase::Succeeded && status.message.contains("load shop never noticed it"),
        "{}",
        status.message
    );
}

#[test]
fn unknown_load_is_rejected() {
    for (template, field) in [
        (json!({"podKill": {}, "recovery": {"load": "shap"}}), "recovery.load"),
        (json!({"clients": {"behavior": "Abort", "load": "shap"}}), "clients.load"),
    ] {
        let error = parse(spec(&template)).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("inject.template.{field}: the run has no load shap (available: shop)")),
            "{error}"
        );
    }
}
