//! Timeouts of phases and sections: whether one applies yet, and which step has caused it.

use chrono::{DateTime, Utc};

use super::{OBSERVATION_TIMEOUT, OUTAGE_NOTE};
use crate::{Context, SectionContext, attempt_key, run::step, time::delays};
use soak_api::{
    Reason,
    checkpoint::{Failure, PhaseStatus, StepState, StepStatus},
};
use soak_plan::{StepKey, StepObservation, run::PhasePlan};

pub(super) fn check_timeout(
    plan: &PhasePlan,
    phase: &PhaseStatus,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) -> Option<Failure> {
    // Deadlines do not apply to a suspended run. They are extended when it resumes.
    if let Some(deadline) = phase.deadline.filter(|_| !section.suspended)
        && context.has_reached(deadline)
        && !may_have_finished(plan, phase, deadline, &section.key, context)
    {
        let limit = plan.timeout.map_or_else(String::new, |timeout| timeout.to_string());
        let message = format!("phase {} did not finish within {limit}", phase.name);
        return Some(timeout_failure(&message, Some(phase), context));
    }
    None
}

/// Returns whether all steps of a phase have finished before a deadline that has passed. While the operator doesn't know this after a
/// restart or an outage, it assumes that they have.
pub(crate) fn may_have_finished(
    plan: &PhasePlan,
    phase: &PhaseStatus,
    deadline: DateTime<Utc>,
    section: &StepKey,
    context: &mut Context<'_>,
) -> bool {
    if delays::delays_timeout(phase, deadline, context)
        || phase.steps.iter().any(|step| step.state.is_live() && step::delays_timeout(step, deadline, context))
    {
        return true;
    }
    let has_finished = |step: &StepStatus| {
        if step.state.is_final() {
            return step.finished_at.is_none_or(|finished| finished <= deadline);
        }
        let observation = context.observations.steps.get(&attempt_key(plan, step, section));
        matches!(observation, Some(StepObservation::Finished(it)) if it.finished_at.is_some_and(|at| at <= deadline))
    };
    phase.steps.iter().all(has_finished) || is_searching_steps(plan, phase, section, context)
}

/// Returns whether the operator still searches for the result of a step after a restart or an outage of the API server.
pub(super) fn is_searching_steps(
    plan: &PhasePlan,
    phase: &PhaseStatus,
    section: &StepKey,
    context: &Context<'_>,
) -> bool {
    let is_outdated = context.observations.since.is_some() && context.outdated_until().is_some();
    is_outdated && observed_steps(plan, phase).any(|step| step.state == StepState::Active)
        || is_searching_after_restart(plan, phase, section, context)
}

/// Returns whether the operator has not yet found a step that started before its restart.
pub(super) fn is_searching_after_restart(
    plan: &PhasePlan,
    phase: &PhaseStatus,
    section: &StepKey,
    context: &Context<'_>,
) -> bool {
    let Some(since) = context.observations.since else { return false };
    observed_steps(plan, phase).any(|step| {
        step.started_at.is_some_and(|started| started < since)
            && context.observations.steps.get(&attempt_key(plan, step, section)) == Some(&StepObservation::Searching)
    })
}

/// Returns the steps that need observations. The engine executes the others itself.
fn observed_steps<'a>(plan: &'a PhasePlan, phase: &'a PhaseStatus) -> impl Iterator<Item = &'a StepStatus> {
    plan.steps.iter().zip(&phase.steps).filter(|(plan, _)| !plan.action.is_internal()).map(|(_, step)| step)
}

/// Returns the failure of a phase or section that timed out. The message names an unfinished step. If only unreachable clusters hold up
/// the phase, the system under test is not the cause.
pub(crate) fn timeout_failure(message: &str, phase: Option<&PhaseStatus>, context: &Context<'_>) -> Failure {
    let blocker = phase.and_then(|phase| find_blocker(phase, context));
    let (cause, is_outage) = blocker.map_or_else(Default::default, |it| (format!("; {}", it.message), it.is_outage));
    // Right after a restart, the status still has steps that have finished long ago.
    let restarted_at = context.resumed_at().filter(|since| phase.is_some_and(|it| it.started_at < *since));
    let was_down = restarted_at.is_some_and(|at| context.now < at + OBSERVATION_TIMEOUT) && !is_outage;
    let cause = if was_down { "" } else { &cause };
    let had_outage = was_down || !is_outage && phase.is_some_and(|it| it.had_outage);
    let note = if had_outage { OUTAGE_NOTE } else { "" };
    Failure {
        reason: if is_outage { Reason::ClusterUnreachable } else { Reason::Timeout },
        message: soak_api::text::cut(&format!("{message}{note}{cause}"), soak_api::text::MESSAGE),
        transient: is_outage,
        ..Failure::default()
    }
}

/// Reason why a phase has not finished.
struct Blocker {
    message: String,
    /// Whether the phase waits only for unreachable clusters.
    is_outage: bool,
}

fn find_blocker(phase: &PhaseStatus, context: &Context<'_>) -> Option<Blocker> {
    let is_waiting = |step: &StepStatus| step.blocked_at.is_some() || step.retry_at.is_some();
    let describe = |step: &StepStatus, outage: Option<String>| {
        let state = match step.state {
            StepState::Stopping => "stopping",
            _ if is_waiting(step) => "waiting",
            _ => "running",
        };
        let detail = outage.as_ref().unwrap_or(&step.message);
        let detail = if detail.is_empty() { String::new() } else { format!(" ({detail})") };
        Blocker { message: format!("step {} was still {state}{detail}", step.name), is_outage: outage.is_some() }
    };
    let unfinished =
        phase.steps.iter().filter(|step| step.state.is_live() || is_waiting(step) && !step.state.is_final());
    // After a background step is ready, the phase waits for that step only while stopping it.
    let (ready, awaited): (Vec<_>, Vec<_>) = unfinished.partition(|step| step.ready && step.state == StepState::Active);
    let awaited = awaited.into_iter().map(|step| {
        find_late_result(step, context).unwrap_or_else(|| {
            let delay = phase.delayed_at.map(|_| "the operator could not start it".to_owned());
            describe(step, step::describe_unreachable_cluster(step, context).or(delay))
        })
    });
    let blocker = awaited
        .min_by_key(|blocker| blocker.is_outage)
        .or_else(|| phase.steps.iter().find_map(|it| find_late_result(it, context)));
    // A phase can't end until the operator can read the state of the phase's background steps.
    let ready = ready.into_iter().map(|step| describe(step, step::describe_unreachable_cluster(step, context)));
    blocker.or_else(|| ready.min_by_key(|blocker| !blocker.is_outage)).or_else(|| {
        // The phase waits for its retry.
        let failure = phase.failure.as_ref()?;
        Some(Blocker { message: failure.message.clone(), is_outage: failure.reason == Reason::ClusterUnreachable })
    })
}

/// Returns a blocker if a step has just finished, and an outage of its cluster may have delayed its result.
fn find_late_result(step: &StepStatus, context: &Context<'_>) -> Option<Blocker> {
    let name = step.cluster.as_deref()?;
    let outage = context.observations.clusters.get(name)?.outages.latest()?;
    // The timeout of a cycle is checked before the status has the result.
    let mut observations = context.observations.steps.iter().filter(|(key, _)| key.step == step.name);
    let is_late =
        observations.any(|(_, it)| matches!(it, StepObservation::Finished(result) if result.finished_at.is_none()));
    let message = format!("step {} finished after an outage of cluster {name}", step.name);
    (is_late && step.started_at? < outage.end).then_some(Blocker { message, is_outage: true })
}
