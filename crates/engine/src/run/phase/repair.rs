//! Careful repair after a missing recovery, which is also a control experiment.
//!
//! If a pause of the load is enough, the overload had sustained itself. Otherwise, the pods are replaced. If the new ones have the same
//! symptom, the cause is outside of the pods. In all other cases, the pods are to blame.

use chrono::{DateTime, TimeDelta, Utc};

use super::adaptive::has_restart;
use crate::{Context, loads::health::Symptom};
use soak_api::{
    Reason, RunState,
    checkpoint::{AfterRepair, Outcome, PhaseStatus, StepState, StepStatus},
    findings::Diagnosis,
};
use soak_plan::run::{LoadRecovery, PhasePlan, RepairRole};

/// Time before the end of a step that shows whether the node is full.
const RECENT: TimeDelta = TimeDelta::minutes(1);

/// Returns the position of each fault that has a careful repair. Its pause, its trial and its replacement follow it.
fn find_faults(plan: &PhasePlan) -> impl Iterator<Item = usize> {
    let pauses = plan.steps.iter().enumerate().filter(|(_, step)| step.repair == Some(RepairRole::Pause));
    pauses.filter_map(|(index, _)| index.checked_sub(1))
}

/// Returns the positions of the steps of careful repairs that must not start.
pub(super) fn find_skipped(plan: &PhasePlan, phase: &PhaseStatus) -> Vec<usize> {
    let mut skipped = Vec::new();
    for index in find_faults(plan) {
        let Some([fault, pause, _, _]) = phase.steps.get(index..index + 4) else { continue };
        let is_open = fault.experiment().diagnosis == Some(Diagnosis::Open);
        // The end of dead connections cures any client, and on a full node a pause frees the CPU of a starved dependency.
        let is_dead = plan.steps[index].load_recovery.as_ref().is_some_and(LoadRecovery::lasts_until_recovery);
        // A pause of the load says nothing about a queue worker either.
        let is_of_worker =
            fault.experiment().recovery.symptom_kinds.last().is_some_and(|kind| kind == Symptom::NO_WORK);
        let has_load = plan.steps[index].load_recovery.as_ref().is_some_and(|recovery| recovery.load.is_some());
        let pause_proves_nothing = is_dead || is_of_worker || !has_load || fault.experiment().recovery.is_node_full;
        skipped.extend((!is_open || pause_proves_nothing).then_some(index + 1));
        skipped.extend((pause.state != StepState::Succeeded).then_some(index + 2));
        skipped.extend((!is_open).then_some(index + 3));
    }
    skipped
}

/// Opens the diagnosis of each fault that has just failed, and concludes those whose repair has ended.
pub(crate) fn diagnose(plan: &PhasePlan, phase: &mut PhaseStatus, status: &mut RunState, context: &Context<'_>) {
    for index in find_faults(plan) {
        let Some([fault, pause, trial, replacement]) = phase.steps.get_mut(index..index + 4) else { continue };
        if fault.state != StepState::Failed || fault.reason != Reason::NotRecovered {
            continue;
        }
        match fault.experiment().diagnosis {
            None if pause.state == StepState::Waiting => open(fault, status, context),
            Some(Diagnosis::Open) if trial.experiment().recovery.is_cured => {
                // A container that has restarted is a new pod in all but its name.
                let has_new_pod = [&*fault, pause, trial].into_iter().any(|step| has_restart(step, status));
                fault.experiment_mut().diagnosis = (!has_new_pod).then_some(Diagnosis::Overload);
            }
            Some(Diagnosis::Open) if replacement.state == StepState::Succeeded => {
                fault.experiment_mut().diagnosis = None;
            }
            Some(Diagnosis::Open) if replacement.state == StepState::Failed => {
                conclude_failure(fault, replacement, status.after_repair.get_or_insert_default(), context);
            }
            _ => {}
        }
    }
}

fn open(fault: &mut StepStatus, status: &RunState, context: &Context<'_>) {
    // New pods have already been just as slow.
    if status.after_repair.is_some_and(|it| it.excuses_full_node) && fault.experiment().recovery.is_node_busy {
        return;
    }
    fault.experiment_mut().diagnosis = Some(Diagnosis::Open);
    fault.experiment_mut().recovery.is_node_full = was_node_full(fault.finished_at, context);
}

/// Judges a replacement that has failed. It has symptoms only if its new pods became ready.
fn conclude_failure(
    fault: &mut StepStatus,
    replacement: &mut StepStatus,
    after: &mut AfterRepair,
    context: &Context<'_>,
) {
    let (before, after_repair) = (&fault.experiment().recovery, &replacement.experiment().recovery);
    let symptom = before.symptom_kinds.last().filter(|kind| after_repair.symptom_kinds.contains(kind));
    let is_delay = symptom.is_some_and(|kind| kind == Symptom::DELAY);
    if symptom.is_none() || after_repair.symptom.is_none() {
        fault.experiment_mut().diagnosis = None;
        replacement.experiment_mut().diagnosis = Some(Diagnosis::Unrepaired);
        after.ends_run = true;
        return;
    }
    fault.experiment_mut().diagnosis = Some(Diagnosis::Outside);
    replacement.experiment_mut().diagnosis = Some(Diagnosis::Control);
    let is_node_full = fault.experiment().recovery.is_node_full || was_node_full(replacement.finished_at, context);
    if is_node_full {
        fault.experiment_mut().recovery.is_node_busy = true;
        fault.outputs.extend(fault.experiment().outputs());
        after.excuses_full_node = true;
    }
    // Only a delay on a full node stays excused, so any other symptom would be blamed on the next fault.
    after.ends_run |= !(is_node_full && is_delay);
}

/// Returns whether the latest cycle has left a system that a repair couldn't help. Its requests then say nothing new.
pub(crate) fn has_left_system_broken(status: &RunState) -> bool {
    let phase = status.current_section.as_ref().and_then(|section| section.phases.last());
    status.after_repair.is_some() && phase.is_none_or(|phase| phase.outcome == Some(Outcome::Failed))
}

fn was_node_full(until: Option<DateTime<Utc>>, context: &Context<'_>) -> bool {
    let until = until.unwrap_or(context.now);
    context.overloads.is_node_full([until - RECENT, until].map(|at| at.timestamp_millis()).into())
}
