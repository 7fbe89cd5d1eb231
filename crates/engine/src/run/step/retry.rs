//! Failed and lost attempts of a step, and whether another one follows.

use chrono::{DateTime, TimeDelta, Utc};

use super::{StepInput, has_failed_request};
use crate::{Context, backoff};
use soak_api::{
    Reason,
    checkpoint::{Failure, PreviousAttempt, StepState, StepStatus},
};
use soak_expr::Scope;
use soak_plan::run::StepPlan;

/// Maximum number of previous attempts in the status.
const MAX_PREVIOUS_ATTEMPTS: usize = 5;

/// Returns whether `retry` repeats an attempt that is stopping after a failure.
pub(crate) fn will_be_retried(plan: &StepPlan, step: &StepStatus, section: &Scope) -> bool {
    let mut failure = failure_from_status(step);
    plan.rules.classify(&mut failure);
    retry_delay(plan, step.failed_attempts + 1, &failure, &plan.scope(section)).is_some()
}

/// Returns the delay before the next attempt, or `None` if `retry` doesn't allow one.
fn retry_delay(plan: &StepPlan, failed_attempts: u32, failure: &Failure, scope: &Scope) -> Option<TimeDelta> {
    // The reason `Unfinished` means that the phase has ended, so no retry can start.
    let retry = plan.retry.as_ref().filter(|_| failure.reason != Reason::Unfinished)?;
    let is_allowed = failed_attempts <= retry.limit && is_condition_met(retry.when.as_ref(), failure, scope);
    is_allowed.then(|| backoff(retry.backoff.as_chrono(), failed_attempts))
}

pub(super) fn count_failure(plan: &StepPlan, step: &mut StepStatus, context: &Context<'_>) {
    step.failed_attempts += 1;
    step.lost_attempts = 0;
    step.blocked_at = None;
    step.finished_at = step.finished_at.or(Some(context.now));
    classify(plan, step);
}

/// Ends an attempt as failed and schedules the next one if `retry` allows it.
pub(super) fn retry_or_fail(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    let StepInput { plan, scope, .. } = input;
    count_failure(plan, step, context);
    let Some(delay) = retry_delay(plan, step.failed_attempts, &failure_from_status(step), scope) else {
        step.state = StepState::Failed;
        return;
    };
    record_failed_attempt(step, context.now);
    step.state = StepState::Waiting;
    step.retry_at = Some(context.now + delay);
}

/// Returns whether the condition of a retry rule is true. A condition that can't be evaluated is false.
pub(crate) fn is_condition_met(when: Option<&soak_expr::Condition>, failure: &Failure, scope: &Scope) -> bool {
    when.is_none_or(|when| {
        let mut scope = scope.clone();
        scope.set("failure", serde_json::to_value(failure).unwrap_or_default());
        when.evaluate(&scope).unwrap_or(false)
    })
}

/// Returns the failure that the status of a step describes.
pub(crate) fn failure_from_status(step: &StepStatus) -> Failure {
    Failure {
        reason: step.reason.clone(),
        message: step.message.clone(),
        transient: step.transient.unwrap_or(false),
        exit_code: step.exit_code,
        class: step.class,
        ..Failure::default()
    }
}

/// Sets the class of a step's failure.
pub(super) fn classify(plan: &StepPlan, step: &mut StepStatus) {
    let mut failure = failure_from_status(step);
    plan.rules.classify(&mut failure);
    step.class = failure.class;
    step.transient = Some(failure.transient);
}

/// Adds the last attempt of a failed step to the previous attempts, before the status is reset for the next one.
pub(crate) fn record_failed_attempt(step: &mut StepStatus, now: DateTime<Utc>) {
    let Failure { reason, message, transient, .. } = failure_from_status(step);
    record_attempt(step, reason, &message, transient, step.finished_at.unwrap_or(now));
}

pub(super) fn record_lost_attempt(step: &mut StepStatus, now: DateTime<Utc>) {
    let message = if has_failed_request(step) {
        step.message.clone()
    } else {
        "the attempt was recorded, but never started".into()
    };
    record_attempt(step, Reason::AttemptLost, &message, true, now);
    step.lost_attempts += 1;
}

fn record_attempt(step: &mut StepStatus, reason: impl Into<Reason>, message: &str, transient: bool, at: DateTime<Utc>) {
    if step.previous_attempts.len() >= MAX_PREVIOUS_ATTEMPTS {
        step.previous_attempts.remove(0);
    }
    step.previous_attempts.push(PreviousAttempt {
        attempt: step.attempt,
        reason: reason.into(),
        message: message.into(),
        transient,
        started_at: step.started_at.unwrap_or(at),
        finished_at: at,
        pod: step.pod.clone(),
        exit_code: step.exit_code,
    });
}
