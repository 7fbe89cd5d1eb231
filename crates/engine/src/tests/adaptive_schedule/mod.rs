//! Error rates of the search for residues. The engine runs the phases that `kubectl soak test` plans, and so decides which faults to repeat.
//!
//! `docs/development/error-rates.md` has the results of the long campaign. This folder may use the simulated cluster and the generator.

mod program;

use std::sync::{Arc, LazyLock};

use fastrand::Rng;
use k8s_openapi::api::apps::v1::Deployment;

use super::{world::RATE, *};
use program::{FAULTS, Occurrence, Program, RESOURCES, Trait};
use soak_analysis::load::Tick;
use soak_api::{
    RunState,
    checkpoint::{Inspection, Reading, ResourceSeries, Track},
    findings::{ExperimentKind, FindingKind},
    spec::test::{TestOptions, WorkloadKind},
};
use soak_generator::{Setting, Soak, Workload};
use soak_plan::{
    StepKey,
    monitor::{ContainerReadings, MonitorObservation},
};

/// Seconds between two readings, and between two decisions while the run sleeps.
const INTERVAL: i64 = 5;
const SLEEP_INTERVAL: i64 = 30;
const PODS: u32 = 2;
/// Requests per second of the load of a test.
const TEST_RATE: u64 = 100;
/// First seed of the published rates. Rules may be tuned only on lower ones.
const MEASURED_SEEDS: u64 = 1_000_000;

/// Test of a service with two pods, until their restart and without the crash. Only the monitor for leaks remains.
static TEST: LazyLock<World> = LazyLock::new(|| {
    let labels = json!({"app": "shop"});
    let pod = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop"}]}});
    let deployment =
        json!({"metadata": {}, "spec": {"replicas": PODS, "selector": {"matchLabels": labels}, "template": pod}});
    let deployment: Deployment = serde_json::from_value(deployment).unwrap();
    let mut workload = Workload::new(WorkloadKind::Deployment, "shop", "ns", deployment.into());
    let service = json!({"metadata": {"name": "shop"}, "spec": {"selector": labels, "ports": [{"port": 80}]}});
    workload.services.push(serde_json::from_value(service).unwrap());
    let options = TestOptions { paths: vec!["/".into()], ignore: vec!["cpu".into()], ..TestOptions::default() };
    let mut spec = Soak::new(&workload, &options, &Setting::default()).unwrap().spec;
    spec.phases.truncate(spec.phases.iter().position(|phase| phase.name == "restart").unwrap());
    spec.phases.retain(|phase| phase.name != "crash");
    spec.monitors.retain(|monitor| monitor.pod_leaks.is_some());
    let mut world = World::new(json!({"loads": spec.loads, "phases": spec.phases, "monitors": spec.monitors}));
    world.edit_tick = raise_rate;
    world
});

fn raise_rate(tick: &mut Tick) {
    let (own, factor) = (tick.requests.remove("home").unwrap(), TEST_RATE / RATE);
    let all = tick.requests.entry("request".into()).or_default();
    (0..factor).for_each(|_| all.merge(&own));
    (tick.totals, tick.started) = ([TEST_RATE * tick.number, 0].into(), TEST_RATE);
}

/// Test of a modeled program.
struct Simulation {
    world: World,
    program: Program,
    rng: Rng,
    containers: Vec<ContainerReadings>,
    read_until: i64,
    occurrences: Vec<Occurrence>,
    latest: Option<StepKey>,
}

impl Simulation {
    fn run(program: Program, rng: Rng) -> RunState {
        let container = |number| {
            let series = |(resource, _)| ResourceSeries {
                resource,
                total: Track::new(5_000),
                limit: None,
                sites: Vec::new(),
                gap: None,
                has_had_peer: false,
            };
            let id = format!("shop-{number}");
            let inspection = Inspection {
                pod: id.clone(),
                id,
                usual_pods: PODS,
                all_series: RESOURCES.map(series).into(),
                ..Inspection::default()
            };
            ContainerReadings { inspection: inspection.into(), ..ContainerReadings::default() }
        };
        let (world, containers) = (TEST.clone(), (0..PODS).map(container).collect());
        let read_until = world.now.timestamp() - INTERVAL;
        let mut this = Self { world, program, rng, containers, read_until, occurrences: Vec::new(), latest: None };
        let deadline = this.world.now + HOUR * 2;
        while this.world.now < deadline {
            this.read();
            this.inject();
            while this.world.reconcile() {
                this.inject();
            }
            if let Some(status) = this.world.run.status.take_if(|status| status.phase.is_final()) {
                return status;
            }
            this.world.now += TimeDelta::seconds(this.seconds_to_skip());
        }
        panic!("the run has not finished: {}", this.world.status().message);
    }

    fn seconds_to_skip(&self) -> i64 {
        let section = self.world.run.status.as_ref().and_then(|status| status.current_section.as_ref());
        let steps = section
            .into_iter()
            .flat_map(|it| it.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step))));
        let mut active = steps.filter(|(_, step)| step.state == StepState::Active);
        let end = active.find_map(|(phase, step)| {
            let plan = self.world.plan().step(SectionKind::Cycle, &phase.name, &step.name)?;
            Some(step.started_at? + plan.action.pause().filter(|_| plan.until.is_none())?.as_chrono())
        });
        end.map_or(INTERVAL, |end| (end - self.world.now).num_seconds().clamp(1, SLEEP_INTERVAL))
    }

    /// Adds the readings until now, and shows them to the monitor.
    fn read(&mut self) {
        let now = self.world.now;
        while self.read_until + INTERVAL <= now.timestamp() {
            self.read_until += INTERVAL;
            for (number, ContainerReadings { inspection, readings, .. }) in self.containers.iter_mut().enumerate() {
                let own: Vec<Occurrence> =
                    self.occurrences.iter().filter(|it| number > 0 || !it.spares_oldest).copied().collect();
                for (series, (resource, floor)) in Arc::make_mut(inspection).all_series.iter_mut().zip(RESOURCES) {
                    let noise = self.program.noise * floor * (self.rng.f64() + self.rng.f64() - 1.0);
                    let level = self.program.level(&resource, &own, self.read_until);
                    let (at, total) = (1_000 * self.read_until, (20.0 * floor + level + noise).round());
                    series.total.record(at, total);
                    Arc::make_mut(readings).add(Reading { resource, at, total, changes: Vec::new() });
                }
            }
        }
        let plan = self.world.plan().monitors[0].clone();
        let observation =
            self.world.monitors.entry(plan.name.clone()).or_insert_with(|| MonitorObservation::new(&plan, now));
        observation.update(now, Ok(Vec::new()), true);
        observation.read_at = Some(now);
        observation.inspections.latest = self.containers.iter().map(|it| it.inspection.clone()).collect();
        observation.inspections.readings.clone_from(&self.containers);
    }

    /// Reports the state of the latest injection.
    fn inject(&mut self) {
        let Some((key, _)) = self.world.started_steps.last().cloned() else { return };
        let plan = self.world.plan().step(key.section, &key.phase, &key.step).unwrap();
        let (is_outage, spares_oldest) = (plan.experiment_kind() == Some(ExperimentKind::Outage), plan.spares_pods());
        let fault =
            FAULTS.into_iter().find(|name| *name == key.step).unwrap_or(if is_outage { "reset" } else { "burst" });
        if self.latest.replace(key.clone()).as_ref() != Some(&key) {
            self.occurrences.push(Occurrence { fault, second: self.world.now.timestamp() + 1, spares_oldest });
        }
        let since = chrono::DateTime::from_timestamp(self.occurrences.last().unwrap().second - 1, 0).unwrap();
        let (seconds, clients) = match fault {
            "burst" => (5, Some(100)),
            "abort" | "connect-and-close" => (10, Some(300)),
            "unknown-paths" => (10, Some(500)),
            "dead-connections" => (10, None),
            _ if is_outage => (30, None),
            _ => (15, None),
        };
        let outputs = match clients {
            Some(clients) => json!({"clients": PODS * clients}),
            None if spares_oldest => json!({"peers": "db:5432", "dependency1Port": "5432", "targetPods": "shop-1"}),
            None => json!({"peers": "db:5432"}),
        };
        self.world.report_fault(key, since..since + TimeDelta::seconds(seconds), outputs);
    }
}

/// Returns the number of runs, and the results of those that have one. Each family of programs has its own seeds.
fn simulate<T>(runs: u32, family: u64, run: impl Fn(Rng) -> Option<T>) -> (usize, Vec<T>) {
    let seeds = (0..u64::from(sample(runs).cases)).map(|number| MEASURED_SEEDS + 10_000 * family + number);
    (seeds.clone().count(), seeds.filter_map(|seed| run(Rng::with_seed(seed))).collect())
}

/// Prints how many healthy programs don't succeed, and asserts that at most a share of them fails.
fn measure_false_alarms(hard: Trait, max_percent: usize) {
    let (runs, verdicts) = simulate(4, hard as u64, |mut rng| {
        let status = Simulation::run(Program::healthy(hard, &mut rng), rng);
        (status.phase != RunPhase::Succeeded).then_some((status.phase, status.message))
    });
    let failed = verdicts.iter().filter(|(phase, _)| *phase == RunPhase::Failed).count();
    println!("{hard:?}: {failed} of {runs} healthy tests failed, and {} were inconclusive", verdicts.len() - failed);
    assert!(100 * verdicts.len() <= max_percent * runs, "{verdicts:#?}");
}

/// Prints how many residues of a size are found with their fault, and asserts a share.
fn measure_detections(floors: u8, min_percent: usize) {
    let (runs, found) = simulate(6, 10 + u64::from(floors), |mut rng| {
        let mut program = Program::healthy(Trait::None, &mut rng);
        let id = format!("residue/{}/", program.add_residue(floors.into(), &mut rng));
        let status = Simulation::run(program, rng);
        status.findings.iter().any(|it| it.kind == FindingKind::Residue && it.id.starts_with(&id)).then_some(())
    });
    println!("{} of {runs} residues of {floors} floors were found", found.len());
    assert!(100 * found.len() >= min_percent * runs);
}

#[test]
fn pools_and_timeouts_succeed() {
    measure_false_alarms(Trait::None, 1);
}

#[test]
fn most_slow_pools_succeed() {
    measure_false_alarms(Trait::SlowPool, 30);
}

#[test]
fn most_caches_succeed() {
    measure_false_alarms(Trait::Cache, 3);
}

#[test]
fn timeout_below_wait_succeeds() {
    measure_false_alarms(Trait::TimeoutBelow, 0);
}

#[test]
fn timeout_just_above_wait_succeeds() {
    measure_false_alarms(Trait::TimeoutAbove, 1);
}

#[test]
fn faults_that_borrow_same_resource_succeed() {
    measure_false_alarms(Trait::SharedResource, 1);
}

#[test]
fn most_large_residues_among_pools_and_timeouts_are_found() {
    measure_detections(10, 75);
}

#[test]
fn half_of_small_residues_among_pools_and_timeouts_are_found() {
    measure_detections(3, 50);
}
