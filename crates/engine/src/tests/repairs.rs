//! Careful repairs: which steps run after a missing recovery, and whom the verdict then blames.

use std::{collections::BTreeMap, sync::Arc};

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_analysis::load::{Tally, cause};
use soak_api::{
    RunState,
    checkpoint::{CpuSample, Inspection},
};
use soak_plan::{
    StepKey,
    monitor::{ContainerReadings, MonitorObservation, Readings},
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Health {
    Normal,
    Slow,
    Failing,
}

/// System that a fault makes ill.
#[derive(Clone, Copy)]
struct Case {
    connections: &'static str,
    after_fault: Health,
    after_pause: Health,
    /// Health of the new pods, or `None` if the replacement fails.
    after_replacement: Option<Health>,
    is_node_full: bool,
    crashes: bool,
}

const BROKEN_POOL: Case = Case {
    connections: "Stall",
    after_fault: Health::Slow,
    after_pause: Health::Slow,
    after_replacement: Some(Health::Normal),
    is_node_full: false,
    crashes: false,
};
const SLOW_DEPENDENCY: Case = Case { after_replacement: Some(Health::Slow), ..BROKEN_POOL };

thread_local! {
    /// Changes of the health, by their times in milliseconds. The world takes only a function for its ticks.
    static HEALTH: std::cell::RefCell<BTreeMap<i64, Health>> = const { std::cell::RefCell::new(BTreeMap::new()) };
}

struct Shop {
    case: Case,
    world: World,
    readings: Readings,
    /// Steps that have started, in their order.
    steps: Vec<(StepKey, DateTime<Utc>)>,
    /// Whether the status had a finding while the repair was active.
    had_early_finding: bool,
    /// Step during which the checkpoint becomes that of a release without pauses and trials.
    upgrade_during: Option<&'static str>,
}

impl Shop {
    fn new(case: Case) -> Self {
        let fault = |name: &str, connections: &str| {
            let network = json!({"outgoing": true, "connections": connections});
            let template = json!({"target": {"selector": {}}, "network": network, "recovery": {"load": "shop"}});
            json!({"name": name, "inject": {"template": template}})
        };
        let sleep = |name: &str| json!({"name": name, "steps": [{"name": name, "sleep": {"duration": "30s"}}]});
        let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"});
        let repair = json!({"replacePodsOf": workload, "strategy": "AllAtOnce"});
        let latency = json!({
            "name": "latency", "metric": "loads.shop.latency", "statistic": "P99", "max": "1s", "outside": {"phase": "faults"},
        });
        let mut world = World::new(json!({
            "cycles": 2,
            "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "phases": [
                sleep("serve"),
                {"name": "faults", "onNotRecovered": repair, "steps": [fault("first", case.connections), fault("second", "Reset")]},
            ],
            "monitors": [{"name": "pods", "podLeaks": {}}],
            "criteria": {"checks": [latency]},
        }));
        HEALTH.with_borrow_mut(BTreeMap::clear);
        world.edit_tick = |tick| {
            let health = HEALTH.with_borrow(|all| all.range(..=tick.from).next_back().map(|(_, health)| *health));
            let (milliseconds, failure) = match health {
                Some(Health::Slow) => (3_000, None),
                Some(Health::Failing) => (2, Some(cause::status(500))),
                Some(Health::Normal) | None => return,
            };
            let mut tally = Tally::default();
            (0..RATE).for_each(|_| tally.record(std::time::Duration::from_millis(milliseconds), failure.as_deref()));
            tick.requests.insert("home".into(), tally);
        };
        Self {
            case,
            world,
            readings: Readings::default(),
            steps: Vec::new(),
            had_early_finding: false,
            upgrade_during: None,
        }
    }

    /// Adds a sample in which the pod has never waited for a CPU.
    fn sample(&mut self) {
        let (now, until) = (self.world.now, self.world.now.timestamp_millis());
        if now.timestamp() % 5 == 0 {
            let node_used = if self.case.is_node_full { 10.0 } else { 2.0 };
            let time = CpuSample { from: until - 5_000, until, seconds: 5.0, ..CpuSample::default() };
            self.readings.add_cpu(CpuSample { used: 0.5, node_used, node_idle: 10.0 - node_used, ..time });
        }
        let monitor = self.world.plan().monitors[0].clone();
        let new = || MonitorObservation::new(&monitor, now);
        let observation = self.world.monitors.entry(monitor.name.clone()).or_insert_with(new);
        let inspection = Inspection { pod: "shop-0".into(), ..Inspection::default() }.into();
        let readings = Arc::new(self.readings.clone());
        observation.inspections.readings = vec![ContainerReadings { inspection, readings, have_ended: false }];
        observation.update(now, Ok(Vec::new()), true);
        observation.read_at = Some(now);
    }

    fn act(&mut self) {
        let (now, status) = (self.world.now, self.world.status());
        for key in status.live_steps().into_iter().filter(|key| key.step != "serve") {
            if self.steps.iter().all(|(known, _)| *known != key) {
                let health = match key.step.as_str() {
                    "first" => Some(self.case.after_fault),
                    "first/pause" => Some(self.case.after_pause),
                    "first/replace" => self.case.after_replacement,
                    _ => None,
                };
                // A slow request must not seem to have started before the fault.
                let at = now.timestamp_millis() + 4_000;
                HEALTH.with_borrow_mut(|all| all.extend(health.map(|health| (at, health))));
                self.steps.push((key.clone(), now));
            }
            self.had_early_finding |= key.step.starts_with("first/") && !status.findings.is_empty();
            let since = self.steps.iter().find(|(known, _)| *known == key).unwrap().1;
            let seconds = if key.step == "first" && self.case.connections == "Dead" { 100 } else { 5 };
            let outputs = json!({"injectedAt": since, "activeSeconds": seconds, "timeToRecoverSeconds": seconds, "peers": "db:5432"});
            let observation = match key.step.as_str() {
                "first/pause" => continue,
                "first/resume" => StepObservation::Finished(StepResult::succeeded()),
                _ if now < since + TimeDelta::seconds(seconds) => {
                    StepObservation::Running { since: Some(since), message: String::new() }
                }
                "first/replace" if self.case.after_replacement.is_none() => {
                    StepObservation::Finished(StepResult::failed("InjectionFailed", "the budget blocks the eviction"))
                }
                _ => StepObservation::Finished(StepResult {
                    outputs: serde_json::from_value(outputs).unwrap(),
                    ..StepResult::default()
                }),
            };
            self.world.step_observations.insert(key, observation);
        }
    }

    fn run(&mut self) -> RunState {
        for _ in 0..1_000 {
            self.sample();
            self.act();
            while self.world.reconcile() {
                self.act();
            }
            let live = self.world.status().live_steps();
            if self.upgrade_during.take_if(|step| live.iter().any(|key| key.step == *step)).is_some() {
                let section = self.world.run.status.as_mut().unwrap().current_section.as_mut().unwrap();
                let steps = &mut section.phases[1].steps;
                steps.retain(|step| !step.name.ends_with("/pause") && !step.name.ends_with("/resume"));
                steps[0].experiment_mut().diagnosis = None;
                self.world.crash();
                self.world.restarted_at = Some(self.world.now);
            }
            self.world.now += TimeDelta::seconds(1);
            if self.world.status().phase.is_final() {
                return self.world.status();
            }
            if self.case.crashes && self.world.now.timestamp() % 37 == 0 {
                self.world.crash();
                self.world.restarted_at = Some(self.world.now);
            }
        }
        panic!("the run has not finished: {}", self.world.status().message);
    }
}

/// Checks the steps, the verdict and its first finding, also with crashes. Returns the status.
#[track_caller]
fn expect(case: Case, steps: &str, phase: RunPhase, id: &str) -> RunState {
    let [_, status] = [true, false].map(|crashes| {
        let mut shop = Shop::new(Case { crashes, ..case });
        let status = shop.run();
        let mut names: Vec<&str> = shop.steps.iter().map(|(key, _)| key.step.as_str()).collect();
        if crashes {
            names.dedup();
        }
        let mut wanted: Vec<&str> = steps.split(' ').collect();
        if crashes {
            wanted.dedup();
        }
        assert_eq!((names, status.phase, &*status.findings[0].id), (wanted, phase, id), "{:#?}", status.findings);
        assert!(!shop.had_early_finding, "a finding must not be shown before the repair has decided");
        status
    });
    status
}

#[test]
fn pods_are_blamed_if_only_new_ones_serve() {
    let steps = "first first/pause first/resume first/replace second second";
    let status = expect(BROKEN_POOL, steps, RunPhase::Failed, "no-recovery/first");
    assert!(status.findings[0].fix.contains("deadline"), "{:?}", status.findings[0]);
}

#[test]
fn overload_that_pause_ends_gets_advice_about_retries_and_keeps_its_pods() {
    let case = Case { after_pause: Health::Normal, ..SLOW_DEPENDENCY };
    let status = expect(case, "first first/pause first/resume second second", RunPhase::Failed, "no-recovery/first");
    assert!(status.findings[0].fix.contains("retries"), "{:?}", status.findings[0]);
}

#[test]
fn load_does_not_pause_after_dead_connections_or_on_full_node() {
    let cured = Case { after_pause: Health::Normal, ..BROKEN_POOL };
    for case in [Case { connections: "Dead", ..cured }, Case { is_node_full: true, ..cured }] {
        let status = expect(case, "first first/replace second second", RunPhase::Failed, "no-recovery/first");
        assert!(!status.findings[0].fix.contains("retries"), "{:?}", status.findings[0]);
    }
}

#[test]
fn same_symptom_of_new_pods_is_gap_and_ends_run() {
    let steps = "first first/pause first/resume first/replace";
    let status = expect(SLOW_DEPENDENCY, steps, RunPhase::Inconclusive, "incomplete/outside-cause");
    assert!(status.findings.iter().all(|it| it.kind.is_gap()), "{:#?}", status.findings);
}

#[test]
fn other_symptom_of_new_pods_or_failed_replacement_keeps_error_and_ends_run() {
    for after_replacement in [Some(Health::Slow), None] {
        let case =
            Case { after_fault: Health::Failing, after_pause: Health::Failing, after_replacement, ..BROKEN_POOL };
        let status =
            expect(case, "first first/pause first/resume first/replace", RunPhase::Failed, "no-recovery/first");
        assert_eq!(status.findings[1].id, "incomplete/repair");
    }
}

#[test]
fn after_gap_on_full_node_only_slowness_is_excused() {
    let case = Case { is_node_full: true, ..SLOW_DEPENDENCY };
    let status = expect(case, "first first/replace second", RunPhase::Inconclusive, "busy-node/cpu");
    assert!(status.findings.iter().all(|it| it.kind.is_gap()), "{:#?}", status.findings);

    let mut shop = Shop::new(case);
    let later = shop.world.now + TimeDelta::seconds(290);
    HEALTH.with_borrow_mut(|all| all.insert(later.timestamp_millis(), Health::Failing));
    let status = shop.run();
    assert!(shop.steps.iter().any(|(key, _)| key.step == "second/replace"), "{:#?}", status.findings);
}

#[test]
fn checkpoint_without_pause_and_trial_continues_before_during_and_after_repair() {
    for step in ["first", "first/replace", "second"] {
        let mut shop = Shop { upgrade_during: Some(step), ..Shop::new(BROKEN_POOL) };
        let status = shop.run();
        let names: Vec<&str> = shop.steps.iter().map(|(key, _)| key.step.as_str()).collect();
        assert_eq!(names.join(" "), "first first/pause first/resume first/replace second second", "{step}");
        assert_eq!((shop.upgrade_during, status.phase), (None, RunPhase::Failed), "{step}");
        assert_eq!(status.findings[0].id, "no-recovery/first", "{step}");
    }
}

#[test]
fn replacement_takes_one_pod_at_a_time_despite_strategy() {
    let shop = Shop::new(BROKEN_POOL);
    let replacement = shop.world.plan().phases[1].steps[3].action.injection().unwrap();
    assert_eq!(replacement["podKill"], json!({"oneByOne": true}));
}
