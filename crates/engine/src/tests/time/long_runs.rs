//! Runs of days and weeks with a load, monitors, checks and faults, in which all timeouts and limits have their defaults.

use crate::tests::{
    world::{RATE, merge},
    *,
};
use soak_api::{RunState, checkpoint::OutputValue};
use soak_expr::Scope;
use soak_plan::monitor::{MonitorObservation, Subject, evaluate};

const MINUTE: TimeDelta = TimeDelta::minutes(1);
const CRASH_INTERVAL: TimeDelta = TimeDelta::minutes(7 * 60 + 13);
const MEBIBYTE: f64 = 1_048_576.0;

/// Returns a spec in which each cycle injects a fault, waits for this time, and measures an output.
fn spec(pause: &str, fields: Value) -> Value {
    let steps = json!([
        background("client"),
        {"name": "fault", "inject": {"template": {"target": {"name": "shop-0"}, "podKill": {}}}},
        {"name": "pause", "sleep": {"duration": pause}},
        pod("verify"),
    ]);
    let all = json!({
        "cycles": null,
        "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
        "monitors": [{"name": "usage", "interval": "1m", "podUsage": {}}],
        "criteria": {"checks": [
            {"name": "latency", "metric": "loads.shop.latency", "statistic": "P99", "max": "1s"},
            {"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0.1%"},
            {"name": "recovery", "metric": "steps.fault.outputs.timeToRecoverSeconds", "statistic": "Max", "max": "30s"},
            {"name": "leak", "metric": "monitors.usage.memory", "statistic": "GrowthPerHour", "max": "1Mi"},
        ]},
    });
    merge(merge(spec_with_steps(steps), all), fields)
}

/// Executes a run with an operator that crashes every few hours, and checks that nothing is lost. `memory` gets the hours since the start.
fn simulate(spec: Value, memory: impl Fn(f64) -> f64) -> (RunState, TimeDelta) {
    let mut world = World::new(spec).behavior("client", &[Behavior::Runs]);
    let (start, monitor) = (world.now, world.plan().monitors[0].clone());
    let (mut next_sample, mut next_crash) = (start, start + CRASH_INTERVAL);
    while !world.status().phase.is_final() {
        if world.now >= next_crash {
            world.crash();
            (world.restarted_at, next_crash) = (Some(world.now), world.now + CRASH_INTERVAL);
            // The simulation searches these lists for each step.
            world.started_steps.clear();
            world.created_pods.clear();
            assert!(json!(world.run.status).to_string().len() < 32 << 10);
        }
        if world.now >= next_sample {
            let (now, bytes) = (world.now, memory((world.now - start).as_seconds_f64() / 3_600.0));
            let pod = Subject { name: "shop-0".into(), sample: None, value: json!({"uid": "a", "memory": bytes}) };
            let observation =
                world.monitors.entry("usage".into()).or_insert_with(|| MonitorObservation::new(&monitor, now));
            observation.update(now, evaluate(&monitor, &Scope::new(), vec![pod]), true);
            next_sample = now + MINUTE;
        }
        let decision = loop {
            let decision = world.next_decision();
            if !world.perform_decision(decision.clone(), usize::MAX) {
                break decision;
            }
            report_faults(&mut world);
        };
        // The operator would count the requests every 5 seconds. During the pause, the simulation saves time and counts once a minute.
        let is_pausing = world.step_observations.is_empty() && world.status().current_step.ends_with("pause");
        let next_event = world.next_event_time(&decision).filter(|_| !is_pausing);
        world.now = next_event.map_or(next_sample, |at| at.min(next_sample));
    }
    let status = world.status();
    assert_eq!(world.records.len(), status.cycles.completed as usize);
    assert_eq!(status.cycles.succeeded, status.cycles.completed, "{}", status.message);
    assert_eq!((status.loads[0].totals.total().requests, world.workers.len()), (world.sent_requests(), 1));
    (status, world.now - start)
}

/// Adds the outputs of an injection to the results of the step `fault`.
fn report_faults(world: &mut World) {
    for (_, observation) in world.step_observations.iter_mut().filter(|(key, _)| key.step == "fault") {
        if let StepObservation::Finished(result) = observation {
            result.outputs.entry("injectedAt".into()).or_insert_with(|| OutputValue::Text(world.now.to_rfc3339()));
            result.outputs.insert("timeToRecoverSeconds".into(), OutputValue::Number(2.0));
        }
    }
    let live = live_attempts(&world.status());
    world.step_observations.retain(|key, _| live.iter().any(|(it, _)| it == key));
}

/// Memory of a pod whose garbage collector runs every few minutes.
fn healthy(hours: f64) -> f64 {
    (200.0 + 20.0 * (hours * 7.0).fract()) * MEBIBYTE
}

#[track_caller]
fn expect_success(spec: Value, duration: TimeDelta) -> RunState {
    let (status, elapsed) = simulate(spec, healthy);
    assert_eq!(status.phase, RunPhase::Succeeded, "after {elapsed}: {}", status.message);
    assert!(elapsed >= duration && elapsed < duration + HOUR * 2, "{elapsed}");
    status
}

#[test]
fn rare_cycles_of_three_days_lose_nothing() {
    assert!(expect_success(spec("10m", json!({"duration": "72h"})), HOUR * 72).cycles.completed > 380);
}

#[test]
fn rare_single_cycle_can_take_three_days() {
    expect_success(spec("72h", json!({"cycles": 1})), HOUR * 72);
}

#[test]
fn leak_that_starts_on_third_day_fails_run() {
    let leaking = |hours: f64| healthy(hours) + (hours - 60.0).max(0.0) * 10.0 * MEBIBYTE;
    let (status, _) = simulate(spec("1h", json!({"duration": "72h"})), leaking);
    assert!(status.phase == RunPhase::Failed && status.message.contains("leak"), "{}", status.message);
}

#[test]
#[ignore = "takes minutes; `cargo xtask test --all` runs it"]
fn cycles_of_thirty_days_lose_nothing() {
    assert!(expect_success(spec("1h", json!({"duration": "30d"})), HOUR * 720).cycles.completed > 700);
}

#[test]
fn default_timeout_of_cycle_covers_stated_times() {
    let fault = json!({"target": {"name": "db-0"}, "process": {"signal": "SIGSTOP"}, "duration": "2d"});
    let phases = json!([
        {"name": "steps", "steps": [merge(pod("test"), json!({"timeout": "72h"})), {"name": "fault", "inject": {"template": fault}}]},
        {"name": "whole", "timeout": "1d", "steps": [pod("test")]},
    ]);
    assert_eq!(
        world::parse(json!({"phases": phases})).unwrap().section_timeout(SectionKind::Cycle).as_chrono(),
        TimeDelta::days(1 + 3 + 2 + 1)
    );
}
