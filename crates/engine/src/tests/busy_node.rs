//! Runs on a node without a free processor, and the reasons of restarts. Each excuse is tested from both sides.

use std::{ops::Range, sync::Arc};

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_api::{
    RunState,
    checkpoint::{CpuSample, Inspection},
    findings::{FindingKind, Restart, RestartCause},
};
use soak_plan::monitor::{ContainerReadings, MonitorObservation, Readings, SubjectEvaluation};

/// Seconds of five in which a pod on a node with two cores has run, waited and been throttled, and in which the node was used.
#[derive(Clone, Copy, Debug)]
struct Cpu {
    used: f64,
    waited: f64,
    throttled: f64,
    node_used: f64,
}

const CALM: Cpu = Cpu { used: 0.5, waited: 0.0, throttled: 0.0, node_used: 2.0 };
const STARVED: Cpu = Cpu { used: 0.2, waited: 4.6, throttled: 0.0, node_used: 10.0 };
/// Pods whose symptoms the node doesn't explain.
const GUILTY: [(&str, Cpu); 5] = [
    ("hangs", Cpu { used: 0.001, waited: 0.02, ..STARVED }),
    ("is at its limit", Cpu { throttled: 4.0, ..STARVED }),
    ("fills the node itself", Cpu { used: 6.0, waited: 9.0, ..STARVED }),
    ("has a node with free time", Cpu { node_used: 6.0, ..STARVED }),
    ("has no figure of its node", Cpu { node_used: 0.0, ..STARVED }),
];

struct Shop {
    world: World,
    started_at: DateTime<Utc>,
    readings: Readings,
    /// Samples of the pod in some seconds of the run. It is calm in the others.
    busy: (Range<i64>, Cpu),
    /// Second of a sample in which its limit has stopped the pod.
    throttled_at: Option<i64>,
    /// Second at which the container ends, and the reason.
    restart: Option<(i64, RestartCause)>,
}

fn serve() -> Value {
    json!({"name": "serve", "sleep": {"duration": "150s"}})
}

fn fault(name: &str, fields: Value) -> Value {
    let template = json!({"target": {"selector": {"matchLabels": {"app": "shop"}}}, "recovery": {"load": "shop"}});
    json!({"name": name, "inject": {"template": world::merge(template, fields)}})
}

impl Shop {
    fn new(steps: &[Value], busy: Range<i64>, cpu: Cpu) -> Self {
        Self::with(json!({"phases": [{"name": "work", "steps": steps}]}), busy, cpu)
    }

    fn with(fields: Value, busy: Range<i64>, cpu: Cpu) -> Self {
        let spec = json!({
            "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "monitors": [{"name": "pods", "podLeaks": {}}, {"name": "health", "podHealth": {"policy": "FailCycle"}}],
            "criteria": {"checks": [{"name": "latency", "metric": "loads.shop.latency", "statistic": "P99", "max": "1s"}]},
        });
        let world = World::new(world::merge(spec, fields));
        Self {
            started_at: world.now,
            world,
            readings: Readings::default(),
            busy: (busy, cpu),
            throttled_at: None,
            restart: None,
        }
    }

    /// Returns a run whose requests take three seconds for a minute.
    fn slow(steps: &[Value], busy: Range<i64>, cpu: Cpu) -> Self {
        let mut shop = Self::new(steps, busy, cpu);
        shop.world.latency = |tick, _| if (40..100).contains(&tick) { 3_000 } else { 2 };
        shop
    }

    fn observe(&mut self, second: i64) {
        let (now, until) = (self.world.now, self.world.now.timestamp_millis());
        if second % 5 == 0 {
            let Cpu { used, waited, throttled, node_used } =
                if self.busy.0.contains(&second) { self.busy.1 } else { CALM };
            let throttled = if self.throttled_at == Some(second) { 4.0 } else { throttled };
            let node_idle = if node_used > 0.0 { 10.0 - node_used } else { 0.0 };
            let time = CpuSample { from: until - 5_000, until, seconds: 5.0, ..CpuSample::default() };
            self.readings.add_cpu(CpuSample { used, waited, throttled, node_used, node_idle, ..time });
        }
        for monitor in self.world.plan().monitors.clone() {
            let new = || MonitorObservation::new(&monitor, now);
            let observation = self.world.monitors.entry(monitor.name.clone()).or_insert_with(new);
            let mut subjects = Vec::new();
            if monitor.finds_leaks() {
                let inspection = Inspection { pod: "shop-0".into(), ..Inspection::default() }.into();
                let readings = Arc::new(self.readings.clone());
                observation.inspections.serving_pods = 1;
                observation.inspections.readings = vec![ContainerReadings { inspection, readings, have_ended: false }];
            } else if let Some((end, cause)) = self.restart.filter(|(end, _)| (*end..end + 30).contains(&second)) {
                let at = self.started_at + TimeDelta::seconds(end);
                let restart = Restart { pod: "shop-0".into(), at, seen_at: at, cause, ..Restart::default() };
                observation.restarts = vec![restart];
                let matched_rules = vec![(0, "restarted".into())];
                subjects.push(SubjectEvaluation { name: "shop-0".into(), matched_rules, ..Default::default() });
            }
            observation.update(now, Ok(subjects), true);
            observation.read_at = Some(now);
        }
    }

    /// Lets the fault `stall` last from second 30 to 33, and the fault `stress` until second 110.
    fn inject(&mut self, second: i64) {
        let Some((key, _)) = self.world.started_steps.last().cloned() else { return };
        let Range { start, end } = if key.step == "stress" { 0..110 } else { 30..33 };
        let since = self.started_at + TimeDelta::seconds(start);
        let outputs =
            json!({"injectedAt": since, "activeSeconds": end - start, "peers": "db:5432", "unreadyTargets": 0});
        let observation = if second < end {
            StepObservation::Running { since: (second >= start).then_some(since), message: String::new() }
        } else {
            let outputs = serde_json::from_value(outputs).unwrap();
            StepObservation::Finished(StepResult { outputs, ..StepResult::default() })
        };
        self.world.step_observations.insert(key, observation);
    }

    fn run_until(&mut self, is_done: impl Fn(&RunState) -> bool) -> RunState {
        for _ in 0..1_000 {
            let second = (self.world.now - self.started_at).num_seconds();
            self.observe(second);
            self.inject(second);
            while self.world.reconcile() {
                self.inject(second);
            }
            self.world.now += TimeDelta::seconds(1);
            if is_done(&self.world.status()) {
                return self.world.status();
            }
        }
        panic!("the run has not got there: {}", self.world.status().message);
    }

    /// Returns the verdict, and the kind of the first finding or gap.
    fn judge(mut self) -> (RunPhase, FindingKind) {
        let status = self.run_until(|status| status.phase.is_final());
        (status.phase, status.findings[0].kind)
    }
}

const EXCUSED: (RunPhase, FindingKind) = (RunPhase::Inconclusive, FindingKind::BusyNode);

#[test]
fn slow_requests_are_excused_only_if_other_programs_starve_the_pod() {
    assert_eq!(Shop::slow(&[serve()], 35..105, STARVED).judge(), EXCUSED);
    for (name, cpu) in GUILTY {
        assert_eq!(
            Shop::slow(&[serve()], 35..105, cpu).judge(),
            (RunPhase::Failed, FindingKind::CheckFailed),
            "{name}"
        );
    }
}

#[test]
fn overload_at_another_time_or_by_the_run_itself_excuses_nothing() {
    let mut own_load = Shop::slow(&[serve()], 35..105, STARVED);
    own_load.world.edit_tick = |tick| tick.cpu = 1_500;
    let stress = fault("stress", json!({"stress": {"scope": "Node", "cpuWorkers": 2}, "duration": "110s"}));
    let check = |name: &str, shop: Shop| assert_eq!(shop.judge().0, RunPhase::Failed, "{name}");
    check("later", Shop::slow(&[serve()], 105..150, STARVED));
    check("briefly", Shop::slow(&[serve()], 40..60, STARVED));
    check("workers", own_load);
    check("limit", Shop { throttled_at: Some(60), ..Shop::slow(&[serve()], 35..105, STARVED) });
    check("stress", Shop::slow(&[stress, serve()], 35..105, STARVED));
}

#[test]
fn missing_recovery_is_excused_only_if_other_programs_starve_the_pod() {
    let after_stall = |cpu| {
        let stall = fault("stall", json!({"network": {"outgoing": true, "connections": "Stall"}}));
        let mut shop = Shop::new(&[stall], 30..1_000, cpu);
        shop.world.latency = |tick, _| if tick >= 30 { 3_000 } else { 2 };
        shop.judge()
    };
    assert_eq!(after_stall(STARVED), EXCUSED);
    for (name, cpu) in GUILTY {
        assert_eq!(after_stall(cpu), (RunPhase::Failed, FindingKind::NoRecovery), "{name}");
    }
}

#[test]
fn only_kill_by_probe_is_excused() {
    for (cause, cpu, expected) in [
        (RestartCause::LivenessProbe, STARVED, EXCUSED),
        (RestartCause::LivenessProbe, GUILTY[0].1, (RunPhase::Failed, FindingKind::KilledByProbe)),
        (RestartCause::Exit, STARVED, (RunPhase::Failed, FindingKind::Crash)),
        (RestartCause::MemoryLimit, STARVED, (RunPhase::Failed, FindingKind::OutOfMemory)),
    ] {
        let shop = Shop { restart: Some((90, cause)), ..Shop::new(&[serve()], 35..105, cpu) };
        assert_eq!(shop.judge(), expected, "{cause:?}");
    }
}

#[test]
fn adaptive_fault_that_has_killed_pod_is_not_repeated() {
    let stall = fault("stall", json!({"network": {"outgoing": true, "connections": "Stall"}}));
    let phases = json!([{"name": "work", "faultPolicy": "Adaptive", "steps": [stall, serve()]}]);
    let restart = Some((31, RestartCause::LivenessProbe));
    let mut shop = Shop { restart, ..Shop::with(json!({"cycles": 2, "phases": phases}), 0..0, CALM) };
    let status = shop.run_until(|status| status.phase.is_final());
    assert_eq!((status.phase, status.cycles.completed, shop.world.started_steps.len()), (RunPhase::Failed, 2, 1));
}

#[test]
fn excused_kill_between_cycles_prevents_success() {
    let health = json!({"name": "health", "podHealth": {"policy": "FailRun"}});
    let fields = json!({
        "setup": [serve()],
        "phases": [{"name": "work", "steps": [serve()]}],
        "monitors": [{"name": "pods", "podLeaks": {}}, health],
    });
    let shop = Shop { restart: Some((90, RestartCause::LivenessProbe)), ..Shop::with(fields, 35..105, STARVED) };
    assert_eq!(shop.judge(), EXCUSED);
}

#[test]
fn finding_names_peers_as_soon_as_its_fault_has_ended() {
    let stall = fault("stall", json!({"network": {"outgoing": true, "connections": "Stall"}}));
    let mut shop =
        Shop { restart: Some((31, RestartCause::LivenessProbe)), ..Shop::new(&[stall, serve()], 0..0, CALM) };
    let status = shop.run_until(|status| status.findings.iter().any(|it| it.message.ends_with("a stall of db:5432")));
    assert!(shop.world.now - shop.started_at < TimeDelta::seconds(55) && status.cycles.completed == 0);
}

#[test]
fn finding_appears_before_end_of_cycle_and_survives_crash_and_abort() {
    let mut shop = Shop { restart: Some((20, RestartCause::LivenessProbe)), ..Shop::new(&[serve()], 0..0, CALM) };
    let status = shop.run_until(|status| !status.findings.is_empty());
    assert!(shop.world.now - shop.started_at < TimeDelta::seconds(30) && status.cycles.completed == 0);
    shop.world.crash();
    shop.world.run.spec.abort = true;
    let status = shop.run_until(|status| status.phase.is_final());
    assert_eq!((status.phase, &*status.findings[0].id), (RunPhase::Aborted, "killed-by-probe/liveness"));
    assert!(status.message.contains("until then, the liveness probe killed pod shop-0"), "{}", status.message);
}

#[test]
fn stop_on_finding_fails_run_in_middle_of_cycle_and_spares_healthy_one() {
    let fields = json!({"phases": [{"name": "work", "steps": [serve()]}], "failurePolicy": {"stopOnFinding": true}});
    let mut shop = Shop { restart: Some((20, RestartCause::Panic)), ..Shop::with(fields.clone(), 0..0, CALM) };
    let status = shop.run_until(|status| status.phase.is_final());
    assert!(shop.world.now - shop.started_at < TimeDelta::seconds(40));
    let ids: Vec<&str> = status.findings.iter().map(|finding| &*finding.id).collect();
    assert_eq!((status.phase, status.lacks_verdict(), ids), (RunPhase::Failed, false, vec!["crash/panic"]));
    let healthy = Shop::with(fields, 0..0, CALM).run_until(|status| status.phase.is_final());
    assert_eq!(healthy.cycles.succeeded, 1);
}

#[test]
fn slow_test_proves_nothing_only_if_other_programs_fill_its_node() {
    let phase = |cpu| {
        let mut shop = Shop::slow(&[serve()], 30..110, cpu);
        let plan = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}}).to_string();
        shop.world.run.metadata.annotations = Some([(soak_api::names::label::TEST_PLAN.into(), plan)].into());
        shop.run_until(|status| status.phase.is_final()).phase
    };
    // A pod that waits for a starved dependency looks like one that hangs.
    let [(_, waits), others @ ..] = GUILTY;
    assert_eq!(phase(waits), RunPhase::Inconclusive);
    for (name, cpu) in others {
        assert_eq!(phase(cpu), RunPhase::Failed, "{name}");
    }
}
