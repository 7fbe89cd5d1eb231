//! Faults with `faultPolicy: Adaptive`, whose results decide how often they occur.

use std::collections::BTreeSet;

use serde_json::Value;

use super::repair;
use crate::{Context, faults, verdict::checks::leaks::residues};
use soak_api::{
    RunState,
    checkpoint::{Outcome, PhaseStatus, Resource, SectionStatus, StepState, StepStatus},
    findings::ExperimentKind,
};
use soak_plan::{
    Plan,
    run::{PhasePlan, RepairRole, StepPlan},
};

/// A residue needs three rises. The fourth occurrence makes up for a first one in which pools fill.
const MAX_OCCURRENCES: i64 = 4;
/// With that many bursts of 100 clients, the smallest residue exceeds a pool.
const MAX_BURSTS: i64 = 22;

/// Changes to the order of the steps of a phase. The numbers are positions in the phase.
#[derive(Default)]
pub(crate) struct Changes {
    /// Faults, and steps of their repairs, that must not start.
    pub(super) skipped: BTreeSet<usize>,
    /// Fault that has just ended, and that must occur again.
    pub(super) repeated: Option<usize>,
}

impl Changes {
    pub(crate) fn find(plan: &PhasePlan, phase: &PhaseStatus, status: &RunState, context: &Context<'_>) -> Self {
        let mut changes = Self { skipped: repair::find_skipped(plan, phase).into_iter().collect(), repeated: None };
        let latest = phase.steps.iter().rposition(|step| step.state != StepState::Waiting || step.attempt > 0);
        for (index, (step_plan, step)) in plan.steps.iter().zip(&phase.steps).enumerate() {
            if !step_plan.is_adaptive && step_plan.repair != Some(RepairRole::Fault) {
                continue;
            }
            let name = format!("{}/{}", plan.name, step_plan.path);
            if latest == Some(index) && has_missed_calls(step_plan, step, phase, context) {
                changes.repeated = Some(index);
                break;
            }
            let has_finding =
                || status.findings.iter().any(|it| !it.kind.is_gap() && it.during.as_ref() == Some(&name));
            if status.settled_faults.contains(&name)
                || step_plan.is_adaptive && (has_finding() || lacks_peers(step_plan, plan, phase))
            {
                changes.skipped.insert(index);
            } else if step_plan.is_adaptive
                && latest == Some(index)
                && step.state == StepState::Succeeded
                && !status.tested_faults.contains_key(&name)
                && step.earlier_faults() + 1 < max_occurrences(&name, status)
                && !has_restart(step, status)
                && residues::has_left_something(step_plan, &name, step, status, context)
            {
                changes.repeated = Some(index);
            }
        }
        changes
    }
}

fn max_occurrences(name: &str, status: &RunState) -> i64 {
    if residues::may_fill_pool(name, status) { MAX_BURSTS } else { MAX_OCCURRENCES }
}

/// Notes the faults of a finished cycle that later cycles skip.
pub(crate) fn settle(plan: &Plan, cycle: &SectionStatus, status: &mut RunState) {
    for phase in &cycle.phases {
        let Some(phase_plan) = plan.phases.iter().find(|it| it.name == phase.name) else { continue };
        for (step_plan, step) in phase_plan.steps.iter().zip(&phase.steps).filter(|(plan, _)| plan.is_adaptive) {
            let has_killed = cycle.outcome == Some(Outcome::Failed) && has_restart(step, status);
            if has_killed || lacks_peers(step_plan, phase_plan, phase) {
                status.settled_faults.insert(format!("{}/{}", phase.name, step.name));
            }
        }
    }
}

/// Returns whether a container has ended during a step, and the node is not the cause.
pub(super) fn has_restart(step: &StepStatus, status: &RunState) -> bool {
    let Some((from, until)) = step.started_at.zip(step.finished_at) else { return false };
    let mut restarts = status.monitors().iter().flat_map(|monitor| &monitor.restarts);
    restarts.any(|restart| (from..=until).contains(&restart.at) && !restart.is_node_busy)
}

/// Returns whether a fault has found nothing to act on, although the pods have called another server before. A cache can hide that for a minute.
fn has_missed_calls(plan: &StepPlan, step: &StepStatus, phase: &PhaseStatus, context: &Context<'_>) -> bool {
    let monitors = plan.residue_monitors.iter().filter_map(|monitor| context.observations.monitors.get(monitor));
    let containers = monitors.flat_map(|observation| &observation.inspections.readings);
    let mut sockets = containers.filter_map(|container| container.inspection.series(&Resource::Sockets));
    plan.is_adaptive
        && plan.experiment_kind().is_some_and(ExperimentKind::cuts_dependency_off)
        && step.earlier_faults() + 1 < MAX_OCCURRENCES
        && step.repetitions.iter().flat_map(|it| &it.experiment).all(|earlier| earlier.effect.peers.is_none())
        && phase.steps.iter().all(|other| other.experiment().effect.peers.is_none())
        && has_found_no_peer(step)
        && sockets.any(|series| series.has_had_peer)
}

fn has_found_no_peer(step: &StepStatus) -> bool {
    let effect = &step.experiment().effect;
    step.state == StepState::Succeeded
        && effect.shortfall.is_some()
        && effect.peers.is_none()
        && !faults::had_no_effect(step)
}

/// Returns whether a fault has found no connection, or another one that disturbs the same ones.
fn lacks_peers(fault: &StepPlan, plan: &PhasePlan, phase: &PhaseStatus) -> bool {
    let Some(own) = find_connections(fault) else { return false };
    plan.steps.iter().zip(&phase.steps).any(|(other, step)| {
        // Dead connections need open ones, and the other faults also act on new ones.
        let sees_all = other.experiment_kind().is_some_and(|kind| !kind.lasts_until_recovery());
        has_found_no_peer(step)
            && (other.path == fault.path || sees_all && find_connections(other).as_ref() == Some(&own))
    })
}

/// Returns the fields that select the connections of a fault, if it has `network.connections`.
fn find_connections(step: &StepPlan) -> Option<(Option<&str>, &Value, Value)> {
    let template = step.action.injection()?;
    let mut network = template.get("network")?.clone();
    network.as_object_mut()?.remove("connections")?;
    Some((step.action.cluster(), &template["target"], network))
}
