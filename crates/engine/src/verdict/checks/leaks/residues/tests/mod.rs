//! Judgments of simulated runs whose seven faults alternate, as those of a handwritten run do.

mod simulation;

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{Context, run::phase, tests::world::World};
use soak_analysis::load::{Point, Tally};
use soak_api::{
    RunState,
    checkpoint::{
        Alerts, CheckResult, Inspection, LoadStatus, MonitorStatus, Outcome, Reading, Resource, ResourceSeries,
        Runtime, SectionKind, SectionStatus, StepState, StepStatus, Track,
    },
};
use soak_plan::{
    Observations, Plan,
    monitor::{ContainerReadings, MonitorObservation, Readings},
};

const FAULTS: [&str; 7] =
    ["stall", "reset", "dead-connections", "burst", "abort", "connect-and-close", "unknown-paths"];

/// Steps of the faults in each cycle, and the readings of each pod.
#[derive(Clone, Default)]
struct Soak {
    cycles: Vec<Vec<StepStatus>>,
    pods: Vec<Vec<Reading>>,
    runtime: Runtime,
    requests_per_second: u64,
    memory_limit: Option<f64>,
}

/// Run that has been given a part of a soak.
struct Replay<'a> {
    world: &'a World,
    plan: Plan,
    status: RunState,
    containers: Vec<ContainerReadings>,
    now: DateTime<Utc>,
}

/// Returns a run with the faults and a monitor that has some fields.
fn world(fields: &Value) -> World {
    let faults = ["Stall", "Reset", "Dead"].map(|it| json!({"network": {"outgoing": true, "connections": it}}));
    let clients = ["Burst", "Abort", "ConnectAndClose", "UnknownPaths"].map(|it| json!({"clients": {"behavior": it}}));
    let step = |(name, template)| json!({"name": name, "inject": {"template": template}});
    let steps: Vec<Value> = FAULTS.into_iter().zip(faults.into_iter().chain(clients)).map(step).collect();
    World::new(
        json!({"phases": [{"name": "faults", "steps": steps}], "monitors": [{"name": "pods", "podLeaks": fields}]}),
    )
}

fn searching() -> World {
    world(&json!({"residues": {}}))
}

impl Soak {
    fn judge(&self, world: &World) -> CheckResult {
        self.replay(world).conclude()
    }

    /// Shows the run the start of the first fault, the end of each cycle, and the end of the soak.
    fn replay<'a>(&self, world: &'a World) -> Replay<'a> {
        let mut load = LoadStatus::default();
        let tally = Tally { requests: self.requests_per_second, ..Tally::default() };
        load.timeline.add(&Point { from: 0, until: 1_000, tally, dropped: 0 });
        let monitors = vec![MonitorStatus { name: "pods".into(), ..MonitorStatus::default() }];
        let status = RunState {
            loads: vec![load],
            alerts: Some(Alerts { monitors, ..Alerts::default() }),
            ..RunState::default()
        };
        let container = |number: usize| {
            let (id, usual_pods) = (format!("shop-{number}"), 2);
            let inspection =
                Inspection { pod: id.clone(), id, runtime: self.runtime, usual_pods, ..Inspection::default() };
            ContainerReadings { inspection: inspection.into(), ..ContainerReadings::default() }
        };
        let containers = (0..self.pods.len()).map(container).collect();
        let mut replay = Replay { world, plan: world.plan().clone(), status, containers, now: DateTime::UNIX_EPOCH };
        let first = StepStatus { state: StepState::Active, ..self.cycles[0][0].clone() };
        replay.advance(self, first.started_at.unwrap(), vec![first]);
        for steps in &self.cycles {
            replay.advance(self, steps.iter().filter_map(|step| step.finished_at).max().unwrap(), steps.clone());
        }
        let end = self.pods.iter().flatten().map(|reading| reading.at).max().unwrap();
        replay.advance(self, DateTime::from_timestamp_millis(end).unwrap(), Vec::new());
        replay
    }
}

impl Replay<'_> {
    fn advance(&mut self, soak: &Soak, until: DateTime<Utc>, steps: Vec<StepStatus>) {
        let period = self.now.timestamp_millis() + 1..=until.timestamp_millis();
        for (container, all) in self.containers.iter_mut().zip(&soak.pods) {
            let (inspection, readings) =
                (Arc::make_mut(&mut container.inspection), Arc::make_mut(&mut container.readings));
            all.iter().filter(|reading| period.contains(&reading.at)).for_each(|it| add(it, inspection, readings));
            if let Some(memory) = inspection.all_series.iter_mut().find(|it| it.resource == Resource::Memory) {
                memory.limit = soak.memory_limit;
            }
        }
        self.now = until;
        let mut phase = phase::new(&self.plan.phases[0], until);
        phase.steps = steps;
        self.status.current_section = Some(SectionStatus {
            section: SectionKind::Cycle,
            cycle: 1,
            started_at: DateTime::UNIX_EPOCH,
            deadline: until + TimeDelta::days(1),
            phases: vec![phase],
            outcome: Some(Outcome::Succeeded),
            failure: None,
            finished_at: None,
            loads: None,
            cpu: std::collections::BTreeMap::new(),
        });
        let observations = self.observations();
        super::advance(&self.plan, &mut self.status, &Context::new(&self.world.run, &observations, until));
    }

    fn observations(&self) -> Observations {
        let mut observation = MonitorObservation::new(&self.plan.monitors[0], self.now);
        observation.inspections.latest = self.containers.iter().map(|it| it.inspection.clone()).collect();
        observation.inspections.readings.clone_from(&self.containers);
        Observations { monitors: [("pods".into(), observation)].into(), ..Observations::default() }
    }

    fn conclude(&self) -> CheckResult {
        super::super::evaluate(&self.plan, &self.status, &self.observations(), self.now).remove(0)
    }
}

/// Adds a reading as an inspector and its reader would.
fn add(reading: &Reading, inspection: &mut Inspection, readings: &mut Readings) {
    let (resource, all) = (reading.resource.clone(), &mut inspection.all_series);
    let series = match all.iter().position(|series| series.resource == resource) {
        Some(index) => &mut all[index],
        None => all.push_mut(ResourceSeries {
            resource,
            total: Track::new(5_000),
            limit: None,
            sites: Vec::new(),
            gap: None,
            has_had_peer: false,
        }),
    };
    series.total.record(reading.at, reading.total);
    readings.add(reading.clone());
}

#[track_caller]
fn expect(result: &CheckResult, outcome: Outcome, parts: &[&str]) {
    let status = &result.status;
    assert!(status.outcome == outcome && parts.iter().all(|part| status.message.contains(part)), "{status:?}");
}
