//! Stops of step attempts, at the end of their phase or after their timeout.

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    NODE_CLOCK_TOLERANCE, StepInput, describe_last_status, describe_lost_cluster, describe_unreachable_cluster, fail,
    is_stopping_after_failure,
    retry::{classify, count_failure, retry_or_fail},
    set_message, skip, succeed,
};
use crate::{
    Context,
    injection::USUAL_INJECT_TIME,
    time::outages::{self, is_outdated},
};
use soak_api::{
    Reason,
    checkpoint::{StepState, StepStatus},
    spec::step::{Behavior, Runner, StartBehavior, StopBehavior},
    text,
};
use soak_plan::{Effect, StepKey, protocol::observations::CATCH_UP_TIME};

/// Time that an attempt has to stop. After it, the step fails.
const STOP_TIMEOUT: TimeDelta = TimeDelta::minutes(5);

/// Maximum time by which an outdated watch delays a timeout.
const LIST_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Stops a step because its phase has finished or failed.
///
/// A step that has not started is skipped. A step that runs nothing in a cluster finishes immediately.
pub(crate) fn stop(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    match step.state {
        // The step waits for its next attempt.
        StepState::Waiting if input.cause.is_some() && step.started_at.is_some() => {
            finish_stopped(input, step, context);
        }
        StepState::Waiting => finish_unstarted(input, step, context),
        StepState::Active => {
            step.state = StepState::Stopping;
            step.stop_requested_at = Some(context.now);
            if input.plan.load.is_some() {
                // The load stops its workers when it sees this state.
            } else if input.plan.action.behavior().start == StartBehavior::StartsWorkload {
                context.request(Effect::StopStep(StepKey { attempt: step.attempt, ..input.key.clone() }));
            } else {
                finish_stopping(input, step, context);
            }
        }
        _ => {}
    }
}

/// Skips a step whose phase ends before the step has started. Fails the step instead if failed requests or an unreachable cluster
/// prevented its injection, because the phase has not tested the fault.
pub(super) fn finish_unstarted(input: &StepInput<'_>, step: &mut StepStatus, context: &Context<'_>) {
    skip(step);
    // A restart of the operator or a single failed request must not fail the phase.
    let mut lost = step.previous_attempts.iter().filter(|attempt| {
        attempt.reason == Reason::AttemptLost && Some(attempt.started_at) > context.observations.since
    });
    let failing_since = lost.next().filter(|_| step.lost_attempts > 1 && lost.next().is_some()).map(|it| it.started_at);
    let awaits_monitor_since =
        step.due_at.map(|at| context.resumed_at().map_or(at, |resumed| at.max(resumed + CATCH_UP_TIME)));
    let is_blocked = step
        .blocked_at
        .or(failing_since)
        .or(awaits_monitor_since)
        .is_some_and(|since| since + USUAL_INJECT_TIME <= context.now);
    if is_blocked && input.cause.is_none() && input.plan.action.injection().is_some() {
        let message = format!("the fault was not injected before the phase ended{}", describe_last_status(step));
        fail(step, Reason::InjectionFailed, &message, context.now);
        count_failure(input.plan, step, context);
    }
}

/// Fails a background step whose retry was not ready before the other steps of its phase finished.
pub(crate) fn cancel_retry(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    let message = "the other steps of the phase finished before this background step was ready again";
    if step.state == StepState::Active {
        set_message(step, Reason::Unfinished, message);
        step.transient = Some(false);
        return stop(input, step, context);
    }
    fail(step, Reason::Unfinished, message, context.now);
    step.retry_at = None;
    classify(input.plan, step);
}

/// Ends the attempt of a stopping step that runs nothing in a cluster.
pub(super) fn finish_stopping(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    if is_stopping_after_failure(step) {
        retry_or_fail(input, step, context);
    } else {
        finish_stopped(input, step, context);
    }
}

/// Finishes a step that was stopped because its phase has finished or failed.
pub(super) fn finish_stopped(input: &StepInput<'_>, step: &mut StepStatus, context: &Context<'_>) {
    let plan = input.plan;
    if let Some(cause) = input.cause {
        step.state = StepState::Stopped;
        step.reason = Reason::Stopped;
        step.message = text::cut(&format!("{}: {}", cause.reason, cause.message), text::MESSAGE);
        (step.transient, step.class, step.retry_at) = (None, None, None);
        step.finished_at = step.finished_at.or(Some(context.now));
        return;
    }
    // Background pods and objects run until they are stopped. A step that waits for a condition has failed if it was stopped.
    if plan.action.behavior().stop != StopBehavior::Abandon {
        return succeed(step, context.now);
    }
    let detail = describe_last_status(step);
    let message = format!("the other steps of the phase finished before this background step{detail}");
    fail(step, Reason::Unfinished, &message, context.now);
    classify(plan, step);
}

pub(super) fn continue_stopping(step: &mut StepStatus, key: StepKey, context: &mut Context<'_>) {
    context.request(Effect::StopStep(key));
    let since = step.stop_requested_at.unwrap_or(context.now);
    if context.has_reached(since + STOP_TIMEOUT) {
        let cause = describe_lost_cluster(step, context)
            .or_else(|| is_stopping_after_failure(step).then(|| step.message.clone()));
        let cause = cause.map_or_else(String::new, |cause| format!("; {cause}"));
        fail(step, Reason::StopTimeout, &format!("the step did not stop within five minutes{cause}"), context.now);
    }
}

/// Stops an attempt that has exceeded its timeout. `awaits_readiness` is whether the next step waits for a background step.
pub(super) fn check_timeout(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    awaits_readiness: bool,
    context: &mut Context<'_>,
) {
    if let Some(until) = context.outdated_until() {
        return context.wake(until);
    }
    let plan = input.plan;
    let Behavior { runner, stop: stop_behavior, .. } = plan.action.behavior();
    let started = step.started_at.unwrap_or(context.now);
    let (limit, from, problem) = match (runner, step.running_at) {
        _ if awaits_readiness => (plan.pending_timeout, step.blocked_at.unwrap_or(started), "was not ready"),
        (Runner::Pod, None) => (plan.pending_timeout, step.blocked_at.unwrap_or(started), "was not running"),
        (Runner::Pod, Some(running)) => (plan.timeout, running, "had not finished"),
        (_, _) => (plan.timeout, started, "had not finished"),
    };
    let has_node_clock = runner == Runner::Pod && step.running_at.is_some() && !awaits_readiness;
    let tolerance = if has_node_clock { NODE_CLOCK_TOLERANCE } else { TimeDelta::zero() };
    let deadline = from + limit.as_chrono() + tolerance;
    if !context.has_reached(deadline) || delays_timeout(step, deadline, context) {
        return;
    }
    let unreachable = describe_unreachable_cluster(step, context);
    let detail = unreachable.as_ref().map_or_else(|| describe_last_status(step), |problem| format!("; {problem}"));
    let message = format!("{problem} after {limit}{detail}");
    // An HTTP server that doesn't respond in time is a failure of the system, not of its environment.
    let is_pending = step.running_at.is_none() && runner != Runner::Server;
    step.transient = Some(is_pending || unreachable.is_some());
    if unreachable.is_some() {
        step.reason = Reason::ClusterUnreachable;
    } else if step.running_at.is_some() || step.reason.is_empty() {
        // The reason why a step is pending says more than `Timeout`.
        step.reason = Reason::Timeout;
    }
    step.message = text::cut(&message, text::MESSAGE);
    if stop_behavior == StopBehavior::Delete {
        return retry_or_fail(input, step, context);
    }
    stop(&StepInput { plan, key: input.key.clone(), scope: input.scope.clone(), cause: None }, step, context);
}

/// Returns whether a timeout must wait, because the operator doesn't know yet which state a step had at the `deadline`.
pub(crate) fn delays_timeout(step: &StepStatus, deadline: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    step.cluster.as_deref().is_some_and(|cluster| outages::may_be_behind(cluster, deadline, context))
        || is_outdated(step, context)
            && describe_lost_cluster(step, context).is_none()
            && !context.has_reached(context.resumed_at().map_or(deadline, |at| at.max(deadline)) + LIST_TIMEOUT)
}
