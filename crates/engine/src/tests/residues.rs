//! Runs whose faults wait for the samples of inspectors, and that continue after a load has not recovered.

use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_api::{
    RunState,
    checkpoint::{Inspection, Reading, Resource, ResourceSeries, Track},
};
use soak_plan::{
    StepKey,
    monitor::{ContainerReadings, MonitorObservation, Readings},
};

/// Run with a pod whose sockets are sampled every five seconds. Each fault takes three seconds.
struct Shop {
    world: World,
    readings: Readings,
    track: Track,
    /// Times at which the fault `abort` has taken 300 sockets, and the time for which the pod keeps them.
    aborts: Vec<DateTime<Utc>>,
    keeps_for: TimeDelta,
    /// Whether the load fails from the fault `stall` until the pod is replaced.
    hangs: bool,
    /// Starts of the faults so far.
    starts: Vec<DateTime<Utc>>,
    latest: Option<StepKey>,
}

impl Shop {
    fn new(keeps_for: TimeDelta, hangs: bool) -> Self {
        let fault = |name: &str, fields: Value| {
            let template =
                json!({"target": {"selector": {"matchLabels": {"app": "shop"}}}, "recovery": {"load": "shop"}});
            json!({"name": name, "inject": {"template": world::merge(template, fields)}})
        };
        let stall = fault("stall", json!({"network": {"outgoing": true, "connections": "Stall"}}));
        let abort = fault("abort", json!({"clients": {"behavior": "Abort", "load": "shop"}}));
        let repair = json!({"replacePodsOf": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}});
        let world = World::new(json!({
            "cycles": 3,
            "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "phases": [
                {"name": "serve", "when": "cycle.number == 1", "steps": [{"name": "serve", "sleep": {"duration": "1m"}}]},
                {"name": "faults", "onNotRecovered": repair, "steps": [stall, abort]},
            ],
            "monitors": [
                {"name": "pods", "podLeaks": {"residues": {}}},
                {"name": "logs", "podLogs": {"patterns": ["panic"], "outside": {"phase": "faults"}}},
            ],
            "criteria": {
                "checks": [{"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%", "outside": {"phase": "faults"}}],
                "notTested": ["a lost node"],
            },
        }));
        let (readings, track) = (Readings::default(), Track::new(5_000));
        Self { world, readings, track, aborts: Vec::new(), keeps_for, hangs, starts: Vec::new(), latest: None }
    }

    fn sample(&mut self) {
        let now = self.world.now;
        if now.timestamp() % 5 == 0 {
            let kept = self.aborts.iter().filter(|at| now < **at + self.keeps_for);
            let (at, total) = (now.timestamp_millis(), kept.fold(20.0, |sum, _| sum + 300.0));
            self.readings.add(Reading { resource: Resource::Sockets, at, total, changes: Vec::new() });
            self.track.record(at, total);
        }
        let series = ResourceSeries {
            resource: Resource::Sockets,
            total: self.track.clone(),
            limit: None,
            sites: Vec::new(),
            gap: None,
        };
        let inspection = Arc::new(Inspection {
            id: "a".into(),
            pod: "shop-0".into(),
            all_series: vec![series],
            ..Inspection::default()
        });
        for monitor in self.world.plan().monitors.clone() {
            let observation = self
                .world
                .monitors
                .entry(monitor.name.clone())
                .or_insert_with(|| MonitorObservation::new(&monitor, now));
            observation.update(now, Ok(Vec::new()), true);
            observation.read_at = Some(now);
            if monitor.finds_leaks() {
                let readings = Arc::new(self.readings.clone());
                observation.inspections.readings =
                    vec![ContainerReadings { inspection: inspection.clone(), readings, have_ended: false }];
                observation.inspections.latest = vec![inspection.clone()];
            }
        }
    }

    fn inject(&mut self) {
        let now = self.world.now;
        let Some((key, _)) = self.world.started_steps.last().cloned() else { return };
        if self.latest.replace(key.clone()).as_ref() != Some(&key) {
            self.starts.push(now);
            match key.step.as_str() {
                "abort" => self.aborts.push(now),
                "stall" if self.hangs => self.world.downtime = Some(now..now + DAY),
                _ => self.world.downtime = self.world.downtime.take().map(|time| time.start..time.end.min(now)),
            }
        }
        let since = self.starts[self.starts.len() - 1];
        let outputs = json!({"injectedAt": since, "activeSeconds": 3, "peers": "db:5432", "unreadyTargets": 0});
        let observation = if now < since + TimeDelta::seconds(3) {
            StepObservation::Running { since: Some(since), message: String::new() }
        } else {
            StepObservation::Finished(StepResult {
                outputs: serde_json::from_value(outputs).unwrap(),
                ..StepResult::default()
            })
        };
        self.world.step_observations.insert(key, observation);
    }

    /// Runs to the end, and calls a function after each second.
    fn run(&mut self, mut each_second: impl FnMut(&mut World)) -> RunState {
        for _ in 0..1_000 {
            self.sample();
            self.inject();
            while self.world.reconcile() {
                self.inject();
            }
            self.inject();
            self.world.now += TimeDelta::seconds(1);
            let status = self.world.status();
            if status.phase.is_final() {
                return status;
            }
            each_second(&mut self.world);
        }
        panic!("the run has not finished: {}", self.world.status().message);
    }

    fn faults(&self) -> String {
        self.world.started_steps.iter().map(|(key, _)| key.step.as_str()).collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn verdict_waits_for_calm_time_and_residue_is_metric_also_across_crashes() {
    for crashes in [false, true] {
        let mut shop = Shop::new(DAY, false);
        let mut has_waited = false;
        let status = shop.run(|world| {
            has_waited |= world.status().message.contains("whether the pods release");
            if crashes && world.now.timestamp() % 37 == 0 {
                world.crash();
                world.restarted_at = Some(world.now);
            }
        });
        assert!(has_waited && status.finished_at >= Some(shop.aborts[2] + TimeDelta::seconds(100)));
        assert_eq!(status.phase, RunPhase::Failed);
        assert!(
            status.message.starts_with("check pods/leaks failed: clients that abort leave 300 sockets"),
            "{}",
            status.message
        );
        assert_eq!(
            ["abort", "stall"].map(|step| status.last_outputs[&format!("{step}.leftSockets")].to_string()),
            ["300", "0"]
        );
    }
}

#[test]
fn sockets_that_timeout_releases_after_last_cycle_succeed() {
    let status = Shop::new(TimeDelta::seconds(90), false).run(|_| ());
    assert!(
        status.phase == RunPhase::Succeeded && status.message.contains("not tested: a lost node"),
        "{}",
        status.message
    );
    assert_eq!(status.untested(), ["a lost node"]);
}

#[test]
fn run_replaces_hanging_pods_and_still_finds_residue() {
    let mut shop = Shop::new(DAY, true);
    let status = shop.run(|_| ());
    assert_eq!(shop.faults(), "stall stall/replace abort abort abort");
    assert_eq!((status.phase, status.cycles.failed, status.cycles.succeeded), (RunPhase::Failed, 1, 2));
    for finding in ["load shop doesn't recover from a stall of db:5432", "clients that abort leave 300 sockets"] {
        assert!(status.message.contains(finding), "{}", status.message);
    }
    assert!(!status.message.contains("no cycle has tested"), "{}", status.message);
}

#[test]
fn log_is_ignored_only_in_named_phase() {
    let mut shop = Shop::new(TimeDelta::zero(), false);
    let status = shop.run(|_| ());
    let times = crate::monitor::ignored_times(shop.world.plan(), &status).remove("logs").unwrap();
    let is_ignored = |at: DateTime<Utc>| times.iter().any(|time| time.from <= at && at <= time.until);
    assert!(shop.starts.iter().all(|at| is_ignored(*at)));
    assert!(
        !is_ignored(shop.starts[0] - TimeDelta::seconds(5)) && !is_ignored(shop.world.now + TimeDelta::seconds(11))
    );
}

#[test]
fn fields_that_could_have_no_effect_are_rejected() {
    let repair = json!({"replacePodsOf": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}});
    let phases = json!([{"name": "work", "onNotRecovered": repair, "steps": [pod("a")]}]);
    let error = world::parse(json!({"phases": phases})).unwrap_err().to_string();
    assert!(error.starts_with("spec.phases[0].onNotRecovered: requires an inject step"), "{error}");
    let monitors = json!([{"name": "logs", "podLogs": {"patterns": ["a"], "outside": {"phases": ["wrok"]}}}]);
    let error =
        world::parse(world::merge(spec_with_steps(json!([pod("a")])), json!({"monitors": monitors}))).unwrap_err();
    assert!(error.to_string().contains("podLogs.outside.phase: phase wrok does not exist"), "{error}");
}
