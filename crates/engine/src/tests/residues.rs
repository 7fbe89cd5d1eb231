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
#[expect(clippy::struct_excessive_bools, reason = "they are independent traits of a service")]
struct Shop {
    world: World,
    readings: Readings,
    track: Track,
    /// Times at which the fault `abort` has taken 300 sockets, and the time for which the pod keeps them.
    aborts: Vec<DateTime<Utc>>,
    keeps_for: TimeDelta,
    /// Number of sockets that each further `burst` leaves, and their sum so far.
    burst_rises: std::vec::IntoIter<f64>,
    after_bursts: f64,
    /// Whether the load fails from the fault `stall` until the pod is replaced.
    hangs: bool,
    /// Whether a stall closes the sockets that the aborts have left.
    is_cleared_by_stall: bool,
    has_peers: bool,
    /// Whether the inspector has seen a connection to another host.
    has_had_peer: bool,
    /// Starts of the faults so far.
    starts: Vec<DateTime<Utc>>,
    latest: Option<StepKey>,
}

fn fault(name: &str, fields: Value) -> Value {
    let template = json!({"target": {"selector": {"matchLabels": {"app": "shop"}}}, "recovery": {"load": "shop"}});
    json!({"name": name, "inject": {"template": world::merge(template, fields)}})
}

fn network(name: &str, connections: &str) -> Value {
    fault(name, json!({"network": {"outgoing": true, "connections": connections}}))
}

fn abort() -> Value {
    fault("abort", json!({"clients": {"behavior": "Abort", "load": "shop"}}))
}

impl Shop {
    /// Returns a run with the order and the adaptive faults of `init`.
    fn adaptive(keeps_for: TimeDelta, cycles: u32) -> Self {
        let sleep = |name: &str, when: &str, duration: &str| json!({"name": name, "when": when, "steps": [{"name": name, "sleep": {"duration": duration}}]});
        let adaptive = |name: &str, steps: Value| json!({"name": name, "faultPolicy": "Adaptive", "steps": steps});
        let mut shop = Self::new(keeps_for, false);
        let phases = [
            sleep("serve", "cycle.number == 1", "1m"),
            adaptive("clients", json!([abort()])),
            sleep("rest", "cycle.number == 1", "140s"),
            adaptive("faults", json!([network("stall", "Stall"), network("reset", "Reset")])),
            sleep("calm", "monitors.pods.suspects > 0", "110s"),
            sleep("end", "true", "10s"),
        ];
        shop.world.edit(json!({"cycles": cycles, "phases": phases}));
        shop
    }

    fn new(keeps_for: TimeDelta, hangs: bool) -> Self {
        let repair = json!({"replacePodsOf": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}});
        let world = World::new(json!({
            "cycles": 3,
            "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "phases": [
                {"name": "serve", "when": "cycle.number == 1", "steps": [{"name": "serve", "sleep": {"duration": "1m"}}]},
                {"name": "faults", "onNotRecovered": repair, "steps": [network("stall", "Stall"), abort()]},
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
        let (aborts, starts) = (Vec::new(), Vec::new());
        Self {
            world,
            readings,
            track,
            aborts,
            keeps_for,
            burst_rises: Vec::new().into_iter(),
            after_bursts: 0.0,
            hangs,
            is_cleared_by_stall: false,
            has_peers: true,
            has_had_peer: false,
            starts,
            latest: None,
        }
    }

    fn sample(&mut self) {
        let now = self.world.now;
        if now.timestamp() % 5 == 0 {
            let kept = self.aborts.iter().filter(|at| now < **at + self.keeps_for);
            let (at, total) = (now.timestamp_millis(), kept.fold(20.0 + self.after_bursts, |sum, _| sum + 300.0));
            self.readings.add(Reading { resource: Resource::Sockets, at, total, changes: Vec::new() });
            self.track.record(at, total);
        }
        let series = ResourceSeries {
            resource: Resource::Sockets,
            total: self.track.clone(),
            limit: None,
            sites: Vec::new(),
            gap: None,
            has_had_peer: self.has_had_peer,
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
            observation.has_subjects = Some(true);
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
                "burst" => self.after_bursts += self.burst_rises.next().unwrap_or(0.0),
                "stall" if self.is_cleared_by_stall => self.aborts.clear(),
                "stall/pause" | "stall/resume" => {}
                "stall" if self.hangs => self.world.downtime = Some(now..now + DAY),
                _ => self.world.downtime = self.world.downtime.take().map(|time| time.start..time.end.min(now)),
            }
        }
        let since = self.starts[self.starts.len() - 1];
        let mut outputs = json!({});
        if key.step == "burst" {
            outputs["clients"] = 100.into();
        }
        if self.has_peers {
            outputs["peers"] = "db:5432".into();
        }
        self.world.report_fault(key, since..since + TimeDelta::seconds(3), outputs);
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
    assert_eq!(status.omissions(), ["a lost node"]);
}

#[test]
fn run_replaces_hanging_pods_and_still_finds_residue() {
    let mut shop = Shop::new(DAY, true);
    let status = shop.run(|_| ());
    assert_eq!(shop.faults(), "stall stall/resume stall/replace abort abort abort");
    assert_eq!((status.phase, status.cycles.failed, status.cycles.succeeded), (RunPhase::Failed, 1, 2));
    for finding in ["the service didn't recover from a stall of db:5432", "clients that abort leave 300 sockets"] {
        assert!(status.message.contains(finding), "{}", status.message);
    }
    assert!(!status.message.contains("no cycle has tested"), "{}", status.message);
}

#[test]
fn adaptive_fault_that_leaves_nothing_occurs_once_and_needs_no_calm_end() {
    let mut shop = Shop::adaptive(TimeDelta::zero(), 1);
    let started_at = shop.world.now;
    let status = shop.run(|_| ());
    assert_eq!((status.phase, &*shop.faults()), (RunPhase::Succeeded, "abort stall reset"), "{}", status.message);
    assert!(shop.world.now - started_at < TimeDelta::seconds(290));
}

#[test]
fn adaptive_fault_is_repeated_at_once_and_later_fault_hides_no_residue_also_across_crashes() {
    for (is_cleared_by_stall, crashes) in [(false, false), (true, false), (true, true)] {
        let (mut shop, mut is_early) = (Shop { is_cleared_by_stall, ..Shop::adaptive(DAY, 2) }, false);
        let status = shop.run(|world| {
            is_early |= world.status().cycles.completed == 0 && !world.status().findings.is_empty();
            if crashes && world.now.timestamp() % 37 == 0 {
                world.crash();
                world.restarted_at = Some(world.now);
            }
        });
        let mut faults: Vec<_> = shop.world.started_steps.iter().map(|(key, _)| key.clone()).collect();
        faults.dedup();
        let faults: Vec<&str> = faults.iter().map(|key| key.step.as_str()).collect();
        assert_eq!(faults.join(" "), "abort abort abort abort stall reset stall reset");
        assert_eq!(
            (status.phase, &*status.findings[0].id, is_early),
            (RunPhase::Failed, "residue/abort/sockets", true)
        );
    }
}

#[test]
fn sockets_of_repeated_fault_that_timeout_releases_succeed() {
    for seconds in [30, 90, 120] {
        let status = Shop::adaptive(TimeDelta::seconds(seconds), 1).run(|_| ());
        assert_eq!(status.phase, RunPhase::Succeeded, "{seconds}: {}", status.message);
    }
}

#[test]
fn burst_is_repeated_until_pool_is_full_or_has_more_than_its_clients_need() {
    let cases = [
        (vec![43.0, 13.0, 11.0, 17.0, 11.0, 11.0, 12.0, 15.0, 12.0, 12.0, 13.0, 3.0], 12, RunPhase::Succeeded),
        (vec![25.0; 4], 5, RunPhase::Succeeded),
        (vec![10.0; 30], 22, RunPhase::Failed),
        (vec![25.0; 30], 10, RunPhase::Failed),
        (vec![100.0; 30], 4, RunPhase::Failed),
    ];
    for (rises, bursts, phase) in cases {
        let mut shop = Shop { burst_rises: rises.clone().into_iter(), ..Shop::adaptive(DAY, 1) };
        let mut phases = serde_json::to_value(&shop.world.run.spec.phases).unwrap();
        phases[1]["steps"] = json!([fault("burst", json!({"clients": {"behavior": "Burst", "load": "shop"}}))]);
        shop.world.edit(json!({"phases": phases}));
        let status = shop.run(|_| ());
        let result = (shop.faults().matches("burst").count(), status.phase);
        assert_eq!(result, (bursts, phase), "{rises:?}: {}", status.message);
    }
}

#[test]
fn residue_of_last_fault_gets_calm_time() {
    let mut shop = Shop::adaptive(DAY, 1);
    let mut phases = serde_json::to_value(&shop.world.run.spec.phases).unwrap();
    phases.as_array_mut().unwrap().drain(2..4);
    phases[1]["name"] = "faults".into();
    shop.world.edit(json!({"phases": phases}));
    let mut was_calm = false;
    let status = shop.run(|world| was_calm |= world.status().live_steps().iter().any(|key| key.step == "calm"));
    assert_eq!((&*status.findings[0].id, was_calm), ("residue/abort/sockets", true));
}

#[test]
fn faults_of_network_are_skipped_after_first_one_has_found_no_peers() {
    let mut shop = Shop { has_peers: false, ..Shop::adaptive(TimeDelta::zero(), 2) };
    let status = shop.run(|_| ());
    assert_eq!((status.phase, &*shop.faults()), (RunPhase::Succeeded, "abort stall abort"), "{}", status.message);
    assert!(status.findings.iter().any(|gap| gap.id == "not-tested/peers"), "{:?}", status.findings);
}

#[test]
fn fault_that_misses_rare_calls_is_repeated_a_few_times() {
    let mut shop = Shop { has_peers: false, has_had_peer: true, ..Shop::adaptive(TimeDelta::zero(), 2) };
    let status = shop.run(|_| ());
    assert_eq!(
        (status.phase, &*shop.faults()),
        (RunPhase::Succeeded, "abort stall stall stall stall abort"),
        "{}",
        status.message
    );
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
    let phases = json!([{"name": "work", "faultPolicy": "Adaptive", "steps": [pod("a")]}]);
    let error = world::parse(json!({"phases": phases})).unwrap_err().to_string();
    assert!(error.starts_with("spec.phases[0].faultPolicy: Adaptive requires an inject step"), "{error}");
    let monitors = json!([{"name": "logs", "podLogs": {"patterns": ["a"], "outside": {"phases": ["wrok"]}}}]);
    let error =
        world::parse(world::merge(spec_with_steps(json!([pod("a")])), json!({"monitors": monitors}))).unwrap_err();
    assert!(error.to_string().contains("podLogs.outside.phase: phase wrok does not exist"), "{error}");
}
