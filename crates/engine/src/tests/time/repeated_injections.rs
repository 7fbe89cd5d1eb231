//! Entries of `injections` with an `interval`.

use std::collections::BTreeMap;

use crate::tests::{
    world::{merge, parse},
    *,
};
use soak_api::checkpoint::{OutputValue, StepStatus};

fn spec(duration: &str, fields: Value) -> Value {
    let entry = json!({"name": "kill", "phase": "work", "initialDelay": "5s", "interval": "10s", "template": {}});
    let steps = json!([{"name": "load", "sleep": {"duration": duration}}]);
    merge(spec_with_steps(steps), json!({"injections": [merge(entry, fields)]}))
}

/// Result of a phase with a repeated injection.
struct Observed {
    /// Second in which each injection started.
    starts: Vec<i64>,
    step: StepStatus,
    max_tracked_objects: usize,
    max_status_bytes: usize,
}

/// Runs the first phase. `recovery` returns the seconds that the system needs after each attempt, and further outputs.
fn run_phase(world: &mut World, recovery: impl Fn(u32) -> (i64, Value)) -> Observed {
    let (start, mut started_at) = (world.now, BTreeMap::new());
    let (mut max_tracked_objects, mut max_status_bytes) = (0, 0);
    loop {
        let status = world.status();
        for (key, state) in live_attempts(&status).into_iter().filter(|(key, _)| key.step == "kill") {
            let since = *started_at.entry(key.attempt).or_insert(world.now);
            let (seconds, mut outputs) = recovery(key.attempt);
            outputs["injectedAt"] = json!(since);
            let result =
                |outputs| StepResult { outputs: serde_json::from_value(outputs).unwrap(), ..StepResult::default() };
            let observation = if world.now >= since + TimeDelta::seconds(seconds) {
                StepObservation::Finished(result(merge(outputs, json!({"timeToRecoverSeconds": seconds}))))
            } else if state == StepState::Stopping {
                StepObservation::Finished(result(outputs))
            } else {
                StepObservation::Running { since: Some(since), message: String::new() }
            };
            world.step_observations.insert(key, observation);
        }
        max_tracked_objects = max_tracked_objects.max(status.tracked_objects.len());
        max_status_bytes = max_status_bytes.max(json!(status.current_section).to_string().len());
        if status.current_section.is_some_and(|section| section.phases[0].outcome.is_some()) {
            let starts = started_at.into_values().map(|at| (at - start).num_seconds()).collect();
            return Observed { starts, step: world.step("kill"), max_tracked_objects, max_status_bytes };
        }
        if !world.reconcile() {
            world.now += TimeDelta::seconds(1);
        }
    }
}

fn output(observed: &Observed, name: &str) -> Value {
    json!(observed.step.outputs.get(name))
}

#[test]
fn fault_repeats_until_phase_ends_and_slowest_recovery_counts() {
    let mut world = World::new(spec("1m", json!({})));
    let start = world.now;
    let observed = run_phase(&mut world, |attempt| (if attempt == 2 { 14 } else { 2 }, json!({})));
    assert_eq!(observed.starts, [5, 15, 29, 39, 49, 59], "a slow recovery delays the next fault");
    assert_eq!((output(&observed, "injections"), output(&observed, "timeToRecoverSeconds")), (json!(6), json!(14.0)));
    assert_eq!(observed.step.fault().unwrap().injected_at, start + TimeDelta::seconds(5));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.history.periods[0].faults), (RunPhase::Succeeded, 6), "{}", status.message);
}

#[test]
fn status_and_objects_stay_bounded() {
    let mut world = World::new(spec("5m", json!({"interval": "1s"})));
    let observed = run_phase(&mut world, |_| (1, json!({})));
    assert_eq!(observed.step.outputs["injections"], OutputValue::Integer(295));
    assert!(observed.max_tracked_objects <= 2 && observed.max_status_bytes < 2_000, "{}", observed.max_status_bytes);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.deleted_objects.len(), 295);
}

#[test]
fn missing_effect_counts_unless_phase_ended_first() {
    for (without_effect, verdict) in [(1, RunPhase::Inconclusive), (3, RunPhase::Succeeded)] {
        let mut world = World::new(spec("26s", json!({})));
        run_phase(&mut world, |attempt| (3, json!({"hadEffect": attempt != without_effect})));
        assert_eq!(world.run_for(HOUR).phase, verdict);
    }
}

#[test]
fn recovery_that_outlasts_phase_is_not_hidden() {
    let observed =
        run_phase(&mut World::new(spec("1m", json!({}))), |attempt| ([2, 999][attempt as usize - 1], json!({})));
    assert_eq!(output(&observed, "timeToRecoverSeconds"), json!(45.0));
}

#[test]
fn fault_is_not_repeated_in_other_cycles_or_while_suspended() {
    let observed = run_phase(&mut World::new(spec("1m", json!({"cycleInterval": 2}))), |_| (1, json!({})));
    assert_eq!((observed.starts.len(), observed.step.state), (0, StepState::Skipped));

    let mut world = World::new(spec("1m", json!({})));
    world.advance_seconds(6);
    world.edit(json!({"suspend": true}));
    world.advance_seconds(30);
    assert_eq!(world.started_steps.len(), 1);
    world.edit(json!({"suspend": false}));
    world.advance_seconds(1);
    assert_eq!(world.started_steps.len(), 2, "missed repetitions are not made up for");
}

#[test]
fn short_interval_is_rejected() {
    let error = parse(spec("1m", json!({"interval": "0s"}))).map(drop).unwrap_err().to_string();
    assert!(error.starts_with("spec.injections[0].interval: must be at least 1s"), "{error}");
}
