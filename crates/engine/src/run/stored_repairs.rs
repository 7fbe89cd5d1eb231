//! Adds the pause and the trial to the repairs in a checkpoint of version 0.5 or earlier, which can have only the replacement.
//!
//! The engine pairs the steps of a phase with those of its plan by their position, so this must precede each other decision.

use soak_api::{
    Reason, RunState,
    checkpoint::{PhaseStatus, StepState, StepStatus},
    findings::Diagnosis,
};
use soak_plan::{
    Plan,
    run::{PhasePlan, RepairRole},
};

/// Adds the missing steps to the phases of the current section.
pub(super) fn complete(plan: &Plan, status: &mut RunState) {
    let Some(section) = &mut status.current_section else { return };
    for phase in &mut section.phases {
        if let Some(plan) = plan.section(section.section).iter().find(|plan| plan.name == phase.name) {
            complete_phase(plan, phase);
        }
    }
}

fn complete_phase(plan: &PhasePlan, phase: &mut PhaseStatus) {
    for (index, steps) in plan.steps.windows(4).enumerate() {
        let [_, pause, trial, replacement] = steps else { continue };
        let Some([fault, next]) = phase.steps.get_mut(index..index + 2) else { return };
        if pause.repair != Some(RepairRole::Pause) || next.name != replacement.path {
            continue;
        }
        let is_ahead = next.state == StepState::Waiting && (next.attempt == 0 || !fault.state.is_final());
        if !is_ahead && !next.state.is_final() && fault.reason == Reason::NotRecovered {
            // The replacement has begun, and its result decides whether the pods are to blame.
            fault.experiment_mut().diagnosis = Some(Diagnosis::Open);
        }
        let state = if is_ahead { StepState::Waiting } else { StepState::Skipped };
        for (offset, step) in [(1, pause), (2, trial)] {
            phase.steps.insert(index + offset, StepStatus { name: step.path.clone(), state, ..StepStatus::default() });
        }
    }
}
