//! Execution of a phase: groups of steps in order, with the timeout and retries of the phase.

pub(crate) mod adaptive;
pub(crate) mod repair;
mod repetition;
mod timeout;

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    objects,
    step::{self, StepInput},
};
use crate::{Context, SectionContext, attempt_key, evidence, faults, monitor, roles, time::outages};
use soak_api::{
    Reason,
    checkpoint::{Cause, Failure, Outcome, PhaseStatus, StepState, StepStatus, TrackedObject},
    spec::step::{Runner, StopBehavior},
};
use soak_expr::Scope;
use soak_plan::{
    StepKey, StepObservation,
    run::{PhasePlan, RepairRole, StepGroup, StepPlan, classify::is_interruption},
};
use timeout::{check_timeout, is_searching_after_restart, is_searching_steps};

pub(crate) use timeout::{may_have_finished, timeout_failure};

/// Maximum time that the end of a phase waits for the state of a background step.
const OBSERVATION_TIMEOUT: TimeDelta = TimeDelta::seconds(15);

/// Text to add to a timeout message if an outage may have caused the timeout.
const OUTAGE_NOTE: &str = "; the operator was down or its requests failed for a part of this time";

impl SectionContext<'_> {
    fn step_input<'a>(&'a self, phase: &PhasePlan, plan: &'a StepPlan, cause: Option<&'a Failure>) -> StepInput<'a> {
        let key = StepKey { phase: phase.name.clone(), step: plan.path.clone(), ..self.key.clone() };
        StepInput { plan, key, scope: plan.scope(self.scope), cause }
    }
}

/// Returns the status of a phase that starts at `at`.
pub(crate) fn new(plan: &PhasePlan, at: DateTime<Utc>) -> PhaseStatus {
    PhaseStatus {
        name: plan.name.clone(),
        attempt: 1,
        first_started_at: at,
        started_at: at,
        deadline: plan.timeout.map(|timeout| at + timeout.as_chrono()),
        finished_at: None,
        outcome: None,
        failure: None,
        was_suspended: false,
        had_outage: false,
        delayed_at: None,
        must_stop: false,
        steps: plan.steps.iter().map(step::new).collect(),
    }
}

/// Resets a failed phase for its next attempt, which starts at `at`. The attempt numbers of steps continue, so that pod names are unique.
pub(crate) fn start_retry(plan: &PhasePlan, phase: &mut PhaseStatus, at: DateTime<Utc>) {
    let failed_at = phase.finished_at.unwrap_or(at);
    phase.attempt += 1;
    phase.started_at = at;
    phase.deadline = plan.timeout.map(|timeout| at + timeout.as_chrono());
    let mut failure = phase.failure.take();
    if phase.steps.iter().any(|status| status.state == StepState::Failed) {
        failure = None;
    }
    (phase.finished_at, phase.outcome, phase.delayed_at) = (None, None, None);
    for (step_plan, status) in plan.steps.iter().zip(&mut phase.steps) {
        match (status.state, &failure) {
            (StepState::Failed, _) => step::record_failed_attempt(status, failed_at),
            // No step has failed, so the timeout of the phase would not be visible in the record.
            (StepState::Stopped, Some(failure)) => {
                (status.reason, status.message) = (failure.reason.clone(), failure.message.clone());
                step::record_failed_attempt(status, failed_at);
            }
            _ => {}
        }
        let previous_attempts = std::mem::take(&mut status.previous_attempts);
        *status = StepStatus { attempt: status.attempt, previous_attempts, ..step::new(step_plan) };
    }
}

/// Advances a phase until it waits for an observation or a time.
pub(crate) fn advance(
    plan: &PhasePlan,
    phase: &mut PhaseStatus,
    tracked: &mut Vec<TrackedObject>,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) {
    let before = section.evaluates_expressions.then(|| phase.steps.clone());
    observe_steps(plan, phase, tracked, section, context);
    if before.is_some_and(|before| before != phase.steps) {
        // The next expressions can read the results of these steps, which `scope` doesn't have yet.
        return;
    }
    if phase.failure.is_none() {
        // A step can have failed while the operator was down, before the section had to stop.
        phase.must_stop =
            section.stop_reason.is_some() && is_searching_after_restart(plan, phase, &section.key, context);
        if phase.must_stop {
            return;
        }
        phase.failure = find_failure(plan, phase, section, context);
        plan.rules.classify_unclassified(phase.failure.as_mut());
    }
    if phase.failure.is_some() {
        for (step_plan, status) in plan.steps.iter().zip(&mut phase.steps) {
            step::stop(&section.step_input(plan, step_plan, phase.failure.as_ref()), status, context);
        }
        if phase.steps.iter().all(|status| status.state.is_final()) {
            let interrupted = phase.failure.as_ref().is_some_and(is_interruption);
            let outcome = if interrupted { Outcome::Inconclusive } else { Outcome::Failed };
            finish(plan, phase, outcome, context);
        }
        return;
    }
    if !is_phase_wanted(plan, phase, section, context) {
        return;
    }
    // These steps or their phase have `continueOnFailure`. Any other late retry has already failed the phase.
    for index in find_late_retries(plan, &phase.steps) {
        step::cancel_retry(&section.step_input(plan, &plan.steps[index], None), &mut phase.steps[index], context);
    }
    let is_searching = is_searching_steps(plan, phase, &section.key, context);
    let mut complete = true;
    for group in &plan.groups {
        // A fault that starts after the last step tests nothing. After an outage, the steps may have finished unnoticed.
        let may_start = if group.independent { !complete && !is_searching } else { complete };
        if !may_start {
            continue;
        }
        let mut has_result = false;
        for index in group.steps.clone() {
            let (step_plan, status) = (&plan.steps[index], &mut phase.steps[index]);
            if group.independent {
                repetition::restart_if_due(
                    &section.step_input(plan, step_plan, None),
                    status,
                    tracked,
                    section,
                    context,
                );
            }
            if section.changes.repeated == Some(index) {
                repetition::restart(&section.step_input(plan, step_plan, None), status, tracked, context);
            }
            let was_final = status.state.is_final();
            if section.changes.skipped.contains(&index) && status.state == StepState::Waiting {
                step::skip(status);
            }
            let could_start =
                status.state == StepState::Waiting && is_due(step_plan, status, phase.started_at, section, context);
            let starts = could_start && !section.suspended;
            phase.was_suspended |= could_start && !starts && status.retry_at.is_none_or(|at| context.has_reached(at));
            let conditions = if starts { count_conditions(step_plan, status, context.now) } else { 0 };
            let due_at = status.due_at.take().unwrap_or(context.now);
            if conditions > 0 && monitor::delays_conditions(section, &step_plan.conditions(), due_at, context) {
                status.due_at = Some(due_at);
                continue;
            }
            if conditions > 0 && context.loads.delays(step_plan.conditions(), due_at) {
                status.due_at = Some(due_at);
                continue;
            }
            if !context.may_evaluate(conditions) {
                return;
            }
            if conditions > 0
                && let Some((reason, problem)) = monitor::find_failure(section, &step_plan.conditions(), context)
            {
                step::fail(status, reason, &problem, context.now);
            } else if starts
                && is_wanted(step_plan, status, &step_plan.scope(section.scope), context)
                && evidence::parts::may_start(&plan.name, step_plan, status, context)
            {
                let input = section.step_input(plan, step_plan, None);
                step::start(&input, status, roles::step_cluster(step_plan, section.roles), tracked, context);
                // A step can finish when it starts, such as a sleep of zero seconds.
                step::observe(&input, status, context);
            }
            has_result |= !was_final && status.state.is_final();
        }
        if has_result && section.evaluates_expressions {
            // The next group can read the results of these steps as well.
            return;
        }
        complete &= is_complete(group, plan, &phase.steps);
    }
    if complete {
        stop_background_steps(plan, phase, section, context);
    }
}

/// Updates the live steps from their observations.
fn observe_steps(
    plan: &PhasePlan,
    phase: &mut PhaseStatus,
    tracked: &mut [TrackedObject],
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) {
    for (step_plan, status) in plan.steps.iter().zip(&mut phase.steps).filter(|(_, status)| status.state.is_live()) {
        let input = section.step_input(plan, step_plan, phase.failure.as_ref());
        step::observe(&input, status, context);
        if status.state == StepState::Succeeded {
            objects::mark_deleted(&input, status, tracked, context);
        }
    }
    if phase.failure.is_none() {
        phase.steps.iter_mut().for_each(evidence::parts::excuse_unstarted);
    }
}

/// Stops the background steps of a phase after its other steps have finished. Then finishes the phase.
fn stop_background_steps(
    plan: &PhasePlan,
    phase: &mut PhaseStatus,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) {
    if is_searching_steps(plan, phase, &section.key, context) || awaits_observation(plan, phase, &section.key, context)
    {
        return;
    }
    for (step_plan, status) in plan.steps.iter().zip(&mut phase.steps) {
        let input = section.step_input(plan, step_plan, None);
        step::stop(&input, status, context);
        step::observe(&input, status, context);
    }
    if phase.steps.iter().all(|status| status.state.is_final()) {
        phase.failure = plan.find_failed_step(&phase.steps).map(|step| failure_of_step(step, phase));
        let outcome = if phase.failure.is_some() { Outcome::Failed } else { Outcome::Succeeded };
        finish(plan, phase, outcome, context);
    }
}

/// Returns whether the steps of a phase can run. Before the first step, `when` can delay, skip or fail the phase.
fn is_phase_wanted(
    plan: &PhasePlan,
    phase: &mut PhaseStatus,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) -> bool {
    let has_started = phase.steps.iter().any(|step| step.state != StepState::Waiting || step.attempt > 0);
    if has_started || section.suspended {
        return true;
    }
    let Some(when) = &plan.when else { return true };
    if monitor::delays_conditions(section, &std::iter::once(when), phase.started_at, context) {
        return false;
    }
    let result = match monitor::find_failure(section, &std::iter::once(when), context) {
        Some(failure) => Err(failure),
        None => when
            .evaluate(section.scope)
            .map_err(|error| (Reason::InvalidExpression, step::explain(&error, section.scope))),
    };
    match result {
        Ok(true) => return true,
        Ok(false) => {
            phase.steps.iter_mut().for_each(step::skip);
            finish(plan, phase, Outcome::Succeeded, context);
        }
        Err((reason, problem)) => {
            phase.failure = Some(Failure { reason, message: format!("when: {problem}"), ..Failure::default() });
            plan.rules.classify_unclassified(phase.failure.as_mut());
        }
    }
    false
}

/// Returns whether the state of a background step is unknown or outdated. The step may have finished, or another client may have deleted its
/// object. After the request to stop the step, neither would be visible.
fn awaits_observation(plan: &PhasePlan, phase: &PhaseStatus, section: &StepKey, context: &mut Context<'_>) -> bool {
    let Some(finished_at) = phase.steps.iter().filter_map(|step| step.finished_at).max() else { return false };
    let mut active = plan.steps.iter().zip(&phase.steps).filter(|(_, step)| step.state == StepState::Active);
    active.any(|(step_plan, step)| {
        let (key, behavior) = (attempt_key(plan, step, section), step_plan.action.behavior());
        let is_unknown = !step_plan.action.is_internal()
            && step.running_at.is_some()
            && matches!(
                context.observations.steps.get(&key),
                Some(StepObservation::Unknown | StepObservation::Searching)
            );
        // A stopped pod or injection still reports its result. For other steps, their timeout limits the wait.
        if behavior.runner != Runner::Pod && behavior.stop != StopBehavior::Revert {
            let awaits_cluster = step.cluster.as_deref().is_some_and(|name| {
                step::describe_unreachable_cluster(step, context).is_some()
                    || outages::may_be_behind(name, finished_at, context)
            });
            if is_unknown || awaits_cluster || outages::is_outdated(step, context) {
                return true;
            }
        }
        is_unknown && !context.has_reached(finished_at + OBSERVATION_TIMEOUT)
    })
}

/// Returns the number of conditions that a step evaluates if it starts now. A step that waits for its retry evaluates none.
fn count_conditions(step_plan: &StepPlan, status: &StepStatus, now: DateTime<Utc>) -> usize {
    if status.retry_at.is_some_and(|at| at > now) {
        return 0;
    }
    let is_wanted = status.started_at.is_some() || status.blocked_at.is_some();
    let when = if is_wanted { 0 } else { step_plan.when.len() };
    when + 2 * step_plan.assertions.len()
}

/// Returns whether a step can start. Skips an injection that is not due in this cycle.
fn is_due(
    step_plan: &StepPlan,
    status: &mut StepStatus,
    started: DateTime<Utc>,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) -> bool {
    let Some(timing) = &step_plan.timing else { return true };
    if !timing.is_due(soak_plan::seed(context.run), section.key.cycle, &step_plan.path) {
        step::skip(status);
        return false;
    }
    context.has_reached(started + timing.initial_delay.as_chrono())
}

/// Returns whether the `when` conditions of a step are true. Otherwise, the step is skipped. They are not evaluated again for a retry.
fn is_wanted(step_plan: &StepPlan, status: &mut StepStatus, scope: &Scope, context: &Context<'_>) -> bool {
    // The cleanup and phases with `finally` also run after the deletion of the run, but must not cause further faults (S10).
    if context.is_deleting() && step_plan.action.injection().is_some() {
        step::skip(status);
        return false;
    }
    if status.started_at.is_some() || status.blocked_at.is_some() {
        return true;
    }
    for when in &step_plan.when {
        match when.evaluate(scope) {
            Ok(true) => {}
            Ok(false) => {
                step::skip(status);
                return false;
            }
            Err(error) => {
                let message = format!("when: {}", step::explain(&error, scope));
                step::fail(status, Reason::InvalidExpression, &message, context.now);
                return false;
            }
        }
    }
    true
}

fn find_failure(
    plan: &PhasePlan,
    phase: &PhaseStatus,
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) -> Option<Failure> {
    let interruption = section.stop_reason.cloned().or_else(|| check_timeout(plan, phase, section, context));
    if plan.continue_on_failure {
        return interruption;
    }
    // The first failure decides, even if its parallel group has not finished.
    let failed = if interruption.is_some() {
        let has_failed = |(plan, step): &(&StepPlan, &StepStatus)| {
            let is_failing = step::is_stopping_after_failure(step) && !step::will_be_retried(plan, step, section.scope);
            (step.state == StepState::Failed || is_failing) && !plan.continue_on_failure
        };
        let failed = plan.steps.iter().zip(&phase.steps).filter(has_failed).map(|(_, step)| step);
        failed.min_by_key(|step| step.failed_at())
    } else {
        plan.find_failed_step(&phase.steps)
    };
    failed
        .map(|step| failure_of_step(step, phase))
        .or(interruption)
        .or_else(|| failure_of_late_retry(plan, &phase.steps))
}

/// Returns the indexes of the background steps whose retry was not ready before the later steps finished.
fn find_late_retries(plan: &PhasePlan, steps: &[StepStatus]) -> Vec<usize> {
    let last = plan.groups.iter().rfind(|group| !group.background && !group.independent);
    let Some(last) = last.filter(|last| is_complete(last, plan, steps)) else { return Vec::new() };
    let is_retrying = |index: &usize| {
        let (plan, step) = (&plan.steps[*index], &steps[*index]);
        let is_down = step.state == StepState::Waiting || step.state == StepState::Active && !step.ready;
        plan.background && plan.timing.is_none() && step.failed_attempts > 0 && is_down
    };
    (0..last.steps.start).filter(is_retrying).collect()
}

/// Returns the failure of a late retry that the phase doesn't tolerate.
fn failure_of_late_retry(plan: &PhasePlan, steps: &[StepStatus]) -> Option<Failure> {
    let index = find_late_retries(plan, steps).into_iter().find(|index| !plan.steps[*index].continue_on_failure)?;
    let step = &steps[index];
    let failed = step.previous_attempts.iter().rfind(|attempt| attempt.reason != Reason::AttemptLost)?;
    let message =
        format!("step {}: {}; the other steps finished before its retry was ready", step.name, failed.message);
    let mut failure = Failure {
        reason: failed.reason.clone(),
        message: soak_api::text::cut(&message, soak_api::text::MESSAGE),
        cause: Cause::Step { phase: plan.name.clone(), step: step.name.clone() }.into(),
        transient: failed.transient,
        exit_code: failed.exit_code,
        ..Failure::default()
    };
    plan.rules.classify(&mut failure);
    Some(failure)
}

/// Returns the first failure after which a phase with `onNotRecovered` has continued, with the name of the phase in its message.
pub(crate) fn find_repaired_failure(plans: &[PhasePlan], phases: &[PhaseStatus]) -> Option<Failure> {
    phases.iter().find_map(|phase| {
        let plan = plans.iter().find(|plan| plan.name == phase.name)?;
        let mut steps = plan.steps.iter().zip(&phase.steps);
        let (_, step) =
            steps.find(|(plan, step)| plan.repair == Some(RepairRole::Fault) && step.state == StepState::Failed)?;
        let failure = failure_of_step(step, phase);
        Some(Failure {
            message: format!("{}: {}", phase.name, failure.message),
            injection: Some(step.name.clone()),
            ..failure
        })
    })
}

/// Returns the failure of a step with the name of the step in its message.
fn failure_of_step(status: &StepStatus, phase: &PhaseStatus) -> Failure {
    let note = if phase.had_outage && status.reason == Reason::Timeout { OUTAGE_NOTE } else { "" };
    let failure = step::failure_from_status(status);
    Failure {
        message: soak_api::text::cut(
            &format!("step {}: {}{note}", status.name, failure.message),
            soak_api::text::MESSAGE,
        ),
        cause: Cause::Step { phase: phase.name.clone(), step: status.name.clone() }.into(),
        ..failure
    }
}

fn is_complete(group: &StepGroup, plan: &PhasePlan, steps: &[StepStatus]) -> bool {
    group.steps.clone().all(|index| match steps[index].state {
        StepState::Succeeded | StepState::Skipped | StepState::Stopped => true,
        // The step has ended its fault itself, and its result is still open.
        StepState::Stopping if !group.background && plan.steps[index].load_recovery.is_some() => false,
        // A step that is stopping after a timeout will fail or be retried.
        StepState::Stopping => !step::is_stopping_after_failure(&steps[index]),
        StepState::Failed => plan.continue_on_failure || plan.steps[index].continue_on_failure,
        StepState::Active => group.background && steps[index].ready,
        StepState::Waiting => false,
    })
}

fn finish(plan: &PhasePlan, phase: &mut PhaseStatus, outcome: Outcome, context: &Context<'_>) {
    for (step_plan, step) in plan.steps.iter().zip(&mut phase.steps) {
        if step.earlier_faults() > 0 || step_plan.timing.is_some_and(|timing| timing.interval.is_some()) {
            repetition::combine(step, context.now);
        }
        step.tolerated = step.state == StepState::Failed && step_plan.tolerates_failure();
    }
    faults::report_missed_steps(plan, phase);
    phase.outcome = Some(outcome);
    phase.finished_at = Some(context.now);
}
