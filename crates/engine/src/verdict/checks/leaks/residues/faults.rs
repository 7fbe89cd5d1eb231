//! Notes each fault that has ended.

use chrono::{DateTime, Utc};

use crate::faults;
use soak_api::{
    Reason,
    checkpoint::{EndedFault, OutputValue, Residues, SectionStatus, StepState, StepStatus, Waits},
    findings::ExperimentKind,
    spec::step::InjectStep,
};
use soak_plan::{Plan, monitor::ContainerReadings, run::StepPlan};

/// Maximum number of faults that wait for the reading of a resource.
const MAX_FAULTS: usize = 24;
/// Maximum number of pods whose waits are kept.
const MAX_WAITS: usize = 2;

/// Step of a fault that has started.
pub(super) struct FaultStep<'a> {
    phase: &'a str,
    plan: &'a StepPlan,
    status: &'a StepStatus,
    started_at: DateTime<Utc>,
}

pub(super) fn find_steps<'a>(plan: &'a Plan, section: &'a SectionStatus) -> Vec<FaultStep<'a>> {
    let steps = section.phases.iter().flat_map(|phase| phase.steps.iter().map(|step| (phase.name.as_str(), step)));
    let faults = steps.filter_map(|(phase, status)| {
        let started_at = status.started_at?;
        let plan = plan.step(section.section, phase, &status.name).filter(|it| it.action.injection().is_some())?;
        Some(FaultStep { phase, plan, status, started_at })
    });
    faults.collect()
}

/// Returns whether a plan has an adaptive fault of the network, as that of a test has.
pub(super) fn has_adaptive_break(plan: &Plan) -> bool {
    plan.phases.iter().flat_map(|phase| &phase.steps).any(|step| step.is_adaptive && breaks_connections(step))
}

fn breaks_connections(step: &StepPlan) -> bool {
    step.experiment_kind().is_some_and(ExperimentKind::is_of_network)
}

/// Returns the start of the oldest fault that has not ended.
pub(super) fn active_since(steps: &[FaultStep<'_>]) -> Option<DateTime<Utc>> {
    steps.iter().filter(|step| !step.status.state.is_final()).map(|step| step.started_at).min()
}

/// Adds the faults that have ended since the last call, and keeps the waits at the first missing recovery of a section.
pub(super) fn note(
    residues: &mut Residues,
    steps: &[FaultStep<'_>],
    containers: &[ContainerReadings],
    section_started_at: DateTime<Utc>,
) {
    // At the end of its phase, a repeated injection stands for all of its faults.
    let is_single = |step: &&FaultStep<'_>| !step.status.outputs.contains_key(InjectStep::INJECTIONS);
    let ended = steps
        .iter()
        .filter(|step| !step.plan.is_unseen && step.status.state.is_final() && step.status.fault().is_some());
    let mut ended: Vec<_> = ended.filter(is_single).filter_map(|step| Some((step.status.finished_at?, step))).collect();
    ended.sort_by_key(|(finished_at, _)| *finished_at);
    for (finished_at, step) in ended {
        let name = format!("{}/{}", step.phase, step.status.name);
        let is_known = |known: &EndedFault| {
            known.finished_at > finished_at || known.finished_at == finished_at && known.step == name
        };
        if residues.faults.iter().any(is_known) {
            continue;
        }
        let fault = step.describe(containers);
        if step.status.reason == Reason::NotRecovered && residues.waits.iter().all(|it| it.at < section_started_at) {
            residues.waits = find_waits(containers, &fault);
        }
        let number = residues.faults.last().map_or(1, |last| last.number + 1);
        let until = step.status.outputs.get(InjectStep::RECOVERED_AT).and_then(OutputValue::as_time);
        residues.faults.push(EndedFault {
            number,
            step: name,
            until: until.unwrap_or(finished_at),
            finished_at,
            ..fault
        });
        residues.faults.drain(..residues.faults.len().saturating_sub(MAX_FAULTS));
    }
}

impl FaultStep<'_> {
    /// Returns whether it breaks connections, also those of the oldest pod.
    pub(super) fn breaks_all_connections(&self) -> bool {
        breaks_connections(self.plan) && !self.plan.spares_pods()
    }

    #[expect(clippy::cast_precision_loss, reason = "a fault has few targets")]
    fn describe(&self, containers: &[ContainerReadings]) -> EndedFault {
        let outputs = &self.status.outputs;
        let targets = faults::target_pods(outputs);
        let inspected = containers.iter().map(|container| &container.inspection.pod);
        let pods = inspected.filter(|pod| faults::is_target(&targets, pod)).cloned().collect();
        let running = containers.iter().filter(|container| !container.have_ended).count();
        let shares = if targets.is_empty() { running } else { targets.len() }.max(1);
        let kind = self.plan.experiment_kind();
        let verb = if kind.is_some_and(faults::has_plural_title) { "leave" } else { "leaves" };
        EndedFault {
            title: format!("{} {verb}", faults::title(&self.status.name, self.status.experiment())),
            from: self.started_at,
            is_complete: self.status.state == StepState::Succeeded
                && !faults::had_no_effect(self.status)
                && self.status.experiment().uncertainty.is_none(),
            pods,
            clients: outputs.get(InjectStep::CLIENTS).and_then(OutputValue::as_number).map(|all| all / shares as f64),
            is_burst: kind == Some(ExperimentKind::Burst),
            is_adaptive: self.plan.is_adaptive,
            spares_pods: self.plan.spares_pods(),
            ..EndedFault::default()
        }
    }
}

/// Returns the waits of the pods with the largest groups.
fn find_waits(containers: &[ContainerReadings], fault: &EndedFault) -> Vec<Waits> {
    let affected = containers.iter().filter(|it| !it.have_ended && fault.affects(&it.inspection.pod));
    let mut all: Vec<&Waits> = affected.filter_map(|container| container.readings.waits.as_ref()).collect();
    let size = |waits: &Waits| waits.stacks.iter().chain(&waits.connections).map(|it| it.count).fold(0.0, f64::max);
    all.sort_by(|one, other| size(other).total_cmp(&size(one)));
    all.into_iter().take(MAX_WAITS).cloned().collect()
}
