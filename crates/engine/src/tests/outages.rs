//! Faults with `recovery.examine`: what the run measures while they last, and the verdict that follows.

use std::{cell::Cell, sync::Arc};

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_analysis::load::{Tally, cause};
use soak_api::{
    RunState,
    checkpoint::{Inspection, Reading, Resource},
    findings::{Finding, RequestEffect},
};
use soak_plan::monitor::{ContainerReadings, MonitorObservation, Readings};

/// Duration of an outage in seconds.
const OUTAGE: i64 = 30;

#[derive(Clone, Copy, PartialEq)]
enum Requests {
    Succeed,
    Fail,
    /// The driver gives up after 8 seconds.
    FailLate,
    TimeOut,
    /// Two requests time out after 10 seconds.
    FewTimeOut,
}

#[derive(Clone, Copy)]
struct Service {
    connections: &'static str,
    requests: Requests,
    /// Second of the fault from which no pod is ready.
    unready_after: Option<i64>,
    /// Number of seconds for which the memory grows by 1 MiB each.
    grows_for: i64,
    fails_on_warnings: bool,
    /// Duration of the outage in seconds.
    seconds: i64,
}

const TOLERANT: Service = Service {
    connections: "Reset",
    requests: Requests::Succeed,
    unready_after: None,
    grows_for: 0,
    fails_on_warnings: false,
    seconds: OUTAGE,
};

thread_local! {
    /// The service, and the start of its fault. The world takes only a function for its ticks.
    static FAULT: Cell<Option<(Service, DateTime<Utc>)>> = const { Cell::new(None) };
}

fn edit_tick(tick: &mut soak_analysis::load::Tick) {
    let Some((service, start)) = FAULT.get() else { return };
    let second = (tick.from - start.timestamp_millis()).div_euclid(1_000);
    let (failures, cause) = match service.requests {
        _ if !(0..service.seconds).contains(&second) => return,
        _ if service.unready_after.is_some_and(|after| second >= after) => (RATE, cause::CONNECTION_REFUSED),
        Requests::Fail | Requests::FailLate => (RATE, "HTTP503"),
        Requests::TimeOut => (RATE, cause::TIMEOUT),
        Requests::FewTimeOut if second == 10 => (2, cause::TIMEOUT),
        Requests::FewTimeOut | Requests::Succeed => return,
    };
    let mut tally = Tally::default();
    let duration = std::time::Duration::from_millis(if service.requests == Requests::FailLate { 8_000 } else { 2 });
    (0..RATE).for_each(|index| tally.record(duration, (index < failures).then_some(cause)));
    tick.requests.insert("home".into(), tally);
}

impl Service {
    fn world(self) -> World {
        let network = json!({"outgoing": true, "connections": self.connections, "countTraffic": true});
        let template =
            json!({"target": {"selector": {}}, "network": network, "recovery": {"load": "shop", "examine": true}});
        let errors = json!({"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%", "outside": {"phase": "faults"}});
        let mut world = World::new(json!({
            "cycles": 1,
            "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "phases": [
                {"name": "serve", "steps": [{"name": "serve", "sleep": {"duration": "30s"}}]},
                {"name": "faults", "steps": [{"name": "fault", "inject": {"template": template}}]},
            ],
            "monitors": [{"name": "pods", "podLeaks": {}}],
            "criteria": {"checks": [errors], "failOnWarnings": self.fails_on_warnings},
        }));
        FAULT.set(None);
        world.edit_tick = edit_tick;
        world
    }

    fn sample(self, world: &mut World, readings: &mut Readings) {
        let now = world.now;
        if now.timestamp() % 5 == 0 {
            let seconds = FAULT.get().map_or(0, |(_, start)| (now - start).num_seconds().min(self.grows_for));
            let total = f64::from(i32::try_from(20 + seconds).unwrap()) * 1_048_576.0;
            readings.add(Reading {
                resource: Resource::Memory,
                at: now.timestamp_millis(),
                total,
                changes: Vec::new(),
            });
        }
        let monitor = world.plan().monitors[0].clone();
        let observation = world.monitors.entry("pods".into()).or_insert_with(|| MonitorObservation::new(&monitor, now));
        let inspection = Inspection { pod: "shop-0".into(), ..Inspection::default() }.into();
        let readings = Arc::new(readings.clone());
        observation.inspections.readings = vec![ContainerReadings { inspection, readings, have_ended: false }];
        observation.update(now, Ok(Vec::new()), true);
        observation.read_at = Some(now);
    }

    /// Reports the state of the injection, and notes its duration once it has ended.
    fn inject(self, world: &mut World, ended_after: &mut Option<i64>) {
        let Some(key) = world.status().live_steps().into_iter().find(|key| key.step == "fault") else { return };
        let start = FAULT.get().map_or(world.now, |(_, start)| start);
        FAULT.set(Some((self, start)));
        let seconds = (world.now - start).num_seconds();
        let is_stopped = world.step("fault").state == StepState::Stopping;
        if is_stopped || self.connections == "Reset" && seconds >= self.seconds {
            ended_after.get_or_insert(seconds);
        }
        let (since, message) = (Some(start), String::new());
        let observation = match *ended_after {
            Some(seconds) => {
                let dependencies = json!([{"name": "cache:6379", "connections": 1, "isUsed": true}]).to_string();
                let outputs = json!({
                    "injectedAt": start, "activeSeconds": seconds, "peers": "cache:6379", "targetPods": "shop-0", "dependencies": dependencies,
                });
                StepObservation::Finished(StepResult {
                    outputs: serde_json::from_value(outputs).unwrap(),
                    ..StepResult::default()
                })
            }
            None if self.unready_after.is_some_and(|after| seconds >= after) => {
                StepObservation::NotReady { since, message }
            }
            None => StepObservation::Running { since, message },
        };
        world.step_observations.insert(key, observation);
    }

    /// Returns the final status, and the duration of the fault in seconds.
    fn run(self) -> (RunState, i64) {
        let (mut world, mut readings, mut ended_after) = (self.world(), Readings::default(), None);
        for _ in 0..400 {
            self.sample(&mut world, &mut readings);
            self.inject(&mut world, &mut ended_after);
            while world.reconcile() {
                self.inject(&mut world, &mut ended_after);
            }
            world.now += TimeDelta::seconds(1);
            if world.status().phase.is_final() {
                return (world.status(), ended_after.unwrap());
            }
        }
        panic!("the run has not finished: {}", world.status().message);
    }

    /// Returns whether the run has failed, the effect on the requests, and the IDs of the errors and of the warnings.
    fn judge(self) -> (bool, RequestEffect, String, String) {
        let (status, _) = self.run();
        let ids = |all: &[Finding]| {
            all.iter().filter(|it| !it.kind.is_gap()).map(|it| it.id.as_str()).collect::<Vec<_>>().join(" ")
        };
        let result = &status.incidents.as_ref().unwrap().faults[0];
        assert_eq!(result.shortfall, None);
        let requests = result.outage.as_ref().unwrap().requests;
        (status.phase == RunPhase::Failed, requests, ids(&status.findings), ids(&status.warnings))
    }
}

#[test]
fn tolerated_outage_is_result_and_no_gap() {
    assert_eq!(TOLERANT.judge(), (false, RequestEffect::Succeed, String::new(), String::new()));
}

#[test]
fn unready_pods_fail_run_only_if_their_requests_succeeded() {
    let removed = Service { unready_after: Some(14), ..TOLERANT };
    assert_eq!(removed.judge(), (true, RequestEffect::Succeed, "removed-by-probe/cache:6379".into(), String::new()));
    let (has_failed, requests, errors, _) = Service { requests: Requests::Fail, ..removed }.judge();
    let has_latency = matches!(requests, RequestEffect::Fail { seconds, .. } if (0.001..0.003).contains(&seconds));
    assert!(!has_failed && errors.is_empty() && has_latency, "{requests:?}");
}

#[test]
fn long_outage_still_knows_requests_before_pods_got_unready() {
    let removed = Service { unready_after: Some(14), seconds: 300, ..TOLERANT };
    assert_eq!(removed.judge().2, "removed-by-probe/cache:6379");
}

#[test]
fn growth_until_end_of_outage_is_warning_unless_requests_wait() {
    let (growing, id) = (Service { grows_for: OUTAGE, ..TOLERANT }, "growing-queue/cache:6379");
    assert_eq!(growing.judge(), (false, RequestEffect::Succeed, String::new(), id.into()));
    let strict = Service { fails_on_warnings: true, ..growing };
    assert_eq!(strict.judge(), (true, RequestEffect::Succeed, id.into(), String::new()));
    assert_eq!(Service { grows_for: 18, ..strict }.judge(), TOLERANT.judge());
    let waiting = Service { requests: Requests::TimeOut, ..strict };
    assert_eq!(waiting.judge(), (false, RequestEffect::Hang, String::new(), String::new()));
    let warning = |requests| Service { requests, ..growing }.judge().3;
    assert_eq!([warning(Requests::Fail), warning(Requests::FailLate)], [id, ""]);
}

#[test]
fn connections_stay_dead_beyond_usual_timeouts_only_if_request_has_hung() {
    let dead = Service { connections: "Dead", ..TOLERANT };
    let (_, seconds) = dead.run();
    assert!((13..20).contains(&seconds), "{seconds}");
    let (status, seconds) = Service { requests: Requests::FewTimeOut, ..dead }.run();
    assert!((75..82).contains(&seconds) && status.phase != RunPhase::Failed, "{seconds}: {}", status.message);
}
