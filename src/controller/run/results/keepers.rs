//! Starts the keepers of evidence for each cycle, and tells them about failures.

use parking_lot::Mutex;

use super::evidence::locate;
use crate::controller::run::context::run_identity;
use soak_actions::evidence::{Keeper, Kept};
use soak_api::{
    RunState, SoakRun,
    checkpoint::{SectionKind, SectionStatus, StepState},
};
use soak_net::cluster::connections::RunClusters;
use soak_plan::Plan;

/// Maximum number of times in a section that failures cause the pods to be read.
const MAX_READS: usize = 4;

/// Keepers of one run. Those of the last cycle remain during the cleanup, because the summary needs them.
#[derive(Default)]
pub struct Keepers(Mutex<Option<Box<Section>>>);

struct Section {
    attempt: u32,
    cycle: u32,
    /// Keeper of each selection, unless its place is unknown.
    keepers: Vec<Option<Keeper>>,
    failures: u64,
    /// Indexes of the phases in which the pods were read.
    read_in: Vec<usize>,
}

impl Keepers {
    /// Follows a decision. The first failure in a phase causes the pods to be read.
    pub fn update(&self, plan: &Plan, run: &SoakRun, status: &RunState, clusters: &RunClusters) {
        let mut known = self.0.lock();
        if plan.evidence.is_empty() || status.phase.is_final() {
            *known = None;
            return;
        }
        let Some(current) = status.current_section.as_ref().filter(|it| it.section != SectionKind::Cleanup) else {
            return;
        };
        if known.as_ref().is_none_or(|it| it.attempt != status.attempt || it.cycle != current.cycle) {
            let start = |(_, selection): &(String, _)| {
                let place = locate(plan, run, status, clusters, selection).ok()?;
                Some(Keeper::start(place.selection, place.cluster, run_identity(run).account(), current.started_at))
            };
            *known = Some(Box::new(Section {
                attempt: status.attempt,
                cycle: current.cycle,
                keepers: plan.evidence.iter().map(start).collect(),
                failures: count_alerts(status),
                read_in: Vec::new(),
            }));
        }
        let Some(section) = known.as_mut() else { return };
        let failures = count_failures(status, current);
        let phase = current.phases.len();
        if failures > section.failures && section.read_in.len() < MAX_READS && !section.read_in.contains(&phase) {
            section.read_in.push(phase);
            section.keepers.iter().flatten().for_each(Keeper::report_failure);
        }
        section.failures = failures;
    }

    /// Returns the evidence of the selection with an index.
    pub fn kept(&self, index: usize) -> Kept {
        let known = self.0.lock();
        known.as_ref().and_then(|it| it.keepers.get(index)?.as_ref()).map_or_default(Keeper::kept)
    }
}

fn count_alerts(status: &RunState) -> u64 {
    status.monitors().iter().map(|monitor| u64::from(monitor.fired)).sum()
}

/// Returns a number that grows with each failed step attempt, failed request and alert.
fn count_failures(status: &RunState, section: &SectionStatus) -> u64 {
    let steps = section.phases.iter().flat_map(|phase| &phase.steps);
    let attempts = steps.map(|step| u64::from(step.failed_attempts) + u64::from(step.state == StepState::Failed));
    let requests = status.loads.iter().flat_map(|load| load.section.requests.values()).map(|tally| tally.failures);
    attempts.chain(requests).sum::<u64>() + count_alerts(status)
}
