//! Attempts of a step, from the start that the status records to the observed result.

use std::{borrow::Cow, collections::BTreeMap};

use chrono::{DateTime, TimeDelta, Utc};

use super::{clusters, objects, phase::explain};
use crate::{Context, backoff, injection::USUAL_INJECT_TIME};
use soak_api::{
    Reason,
    checkpoint::{
        Failure, MAX_OUTPUT_BYTES, MAX_TRACKED_OBJECTS, OutputValue, PreviousAttempt, StepState, StepStatus,
        TrackedObject,
    },
    spec::step::{Awaits, Behavior, InjectStep, Runner, StartBehavior, StopBehavior},
    text,
};
use soak_expr::Scope;
use soak_plan::{
    Effect, StepKey, StepObservation, StepResult,
    protocol::observations::CATCH_UP_TIME,
    run::{AssertionPlan, StepPlan, classify::is_outage, names::attempt_name},
};

/// Maximum number of consecutive lost attempts. The step fails when more attempts are lost.
const MAX_LOST_ATTEMPTS: u32 = 10;
/// Maximum number of previous attempts in the status.
const MAX_PREVIOUS_ATTEMPTS: usize = 5;
/// Maximum size of all outputs of a section as JSON. The status holds them until the section's record is stored.
const MAX_SECTION_OUTPUT_BYTES: usize = 128 * 1_024;
/// Time that an attempt has to stop. After it, the step fails.
const STOP_TIMEOUT: TimeDelta = TimeDelta::minutes(5);
/// Maximum time by which an outdated watch delays a timeout.
const LIST_TIMEOUT: TimeDelta = TimeDelta::minutes(1);
/// Time by which the end of a container and a time of the operator must differ to have a certain order. The kubelet reports whole seconds,
/// and its clock can differ by two seconds.
const NODE_CLOCK_TOLERANCE: TimeDelta = TimeDelta::seconds(3);
/// Time within which a pod usually starts. A pod's start time doesn't reveal that the node's clock is behind by less than this.
const POD_START_TIME: TimeDelta = TimeDelta::seconds(5);

/// Minimum and maximum delay before a step whose object was rejected starts again.
pub(crate) const REJECTION_DELAY: (TimeDelta, TimeDelta) = (TimeDelta::seconds(1), TimeDelta::minutes(1));

/// Time that a step of a deleted run waits for the credentials of its cluster. They are usually deleted as well, for example with the
/// namespace.
const DELETED_CREDENTIALS_TIMEOUT: TimeDelta = TimeDelta::seconds(15);

/// Exit codes of a process that was stopped by SIGINT, SIGKILL or SIGTERM.
const STOPPED_EXIT_CODES: [i32; 3] = [130, 137, 143];

/// Data on which the attempts of a step depend.
pub(crate) struct StepInput<'a> {
    pub plan: &'a StepPlan,
    /// Key of the step. The attempt is zero.
    pub key: StepKey,
    /// Variables of expressions.
    pub scope: Cow<'a, Scope>,
    /// Failure for which the phase is being stopped.
    pub cause: Option<&'a Failure>,
}

/// Starts the next attempt: records it in the status and requests the effect that performs it.
pub(crate) fn start(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    cluster: Option<String>,
    tracked: &mut Vec<TrackedObject>,
    context: &mut Context<'_>,
) {
    let StepInput { plan, key, scope, .. } = input;
    if let Some(at) = step.retry_at
        && !context.has_reached(at)
    {
        return;
    }
    if step.blocked_at.is_some_and(|since| context.now >= since + plan.pending_timeout.as_chrono())
        && step.reason != Reason::ClusterUnreachable
    {
        let message = format!("was not accepted within {}: {}", plan.pending_timeout, step.message);
        step.message = text::cut(&message, text::MESSAGE);
        step.transient = Some(true);
        return retry_or_fail(input, step, context);
    }
    if let Some(unreachable) = cluster.as_deref().and_then(|cluster| context.observations.unreachable_cluster(cluster))
    {
        let problem = format!("cluster {} is unreachable: {}", cluster.unwrap_or_default(), unreachable.message);
        let has_no_credentials = [Reason::SecretNotFound, Reason::PermissionDenied].contains(&unreachable.reason);
        return wait_for_cluster(input, step, &problem, context.is_deleting() && has_no_credentials, context);
    }
    // A later swap of the roles does not move a running step to another cluster.
    step.cluster = cluster;
    let cluster = step.cluster.as_ref().and_then(|cluster| context.observations.clusters.get(cluster));
    step.cluster_id = cluster.map_or_else(String::new, |cluster| cluster.cluster_id.clone());
    if step.reason == Reason::ClusterUnreachable {
        step.blocked_at = None;
    }
    reset_for_next_attempt(step, context.now);
    let key = StepKey { attempt: step.attempt, ..key.clone() };
    step.state = StepState::Active;
    // The status keeps the error of a rejected or failed request until the API server accepts the object.
    if step.blocked_at.is_none() && !(step.lost_attempts > 0 && has_failed_request(step)) {
        step.reason = Reason::None;
        step.message.clear();
    }
    let object_cluster = step.cluster.as_deref().filter(|_| !plan.action.runs_on_operator_cluster());
    match objects::tracked_object(plan, &key, object_cluster, scope, context) {
        Ok(object) => {
            if object.is_some_and(|object| !objects::track(object, tracked)) {
                let message = format!(
                    "the run already tracks {MAX_TRACKED_OBJECTS} objects; delete objects earlier with deleteAfter"
                );
                return fail(step, Reason::TooManyObjects, &message, context.now);
            }
        }
        Err(message) => return fail(step, Reason::InvalidExpression, &message, context.now),
    }
    if plan.load.is_some() {
        // The load starts its workers when it sees the active step.
    } else if plan.action.is_internal() {
        step.running_at = Some(context.now);
        step.ready = plan.background;
    } else {
        context.request(Effect::StartStep(key));
    }
}

/// Counts a new attempt, and removes the results of the previous one.
fn reset_for_next_attempt(step: &mut StepStatus, started_at: DateTime<Utc>) {
    step.attempt += 1;
    step.started_at = Some(started_at);
    (step.has_started, step.ready) = (false, false);
    (step.running_at, step.stop_requested_at, step.finished_at, step.retry_at) = (None, None, None, None);
    (step.transient, step.class, step.pod, step.node, step.exit_code) = (None, None, None, None, None);
    step.outputs.clear();
    step.failed_pods = None;
}

/// Keeps a step waiting while its cluster is unreachable. The attempt fails after the timeout of the step. If the credentials were deleted with the
/// run, the step fails sooner and is not retried.
fn wait_for_cluster(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    problem: &str,
    were_credentials_deleted: bool,
    context: &mut Context<'_>,
) {
    let since = *step.blocked_at.get_or_insert(context.now);
    step.reason = Reason::ClusterUnreachable;
    step.message = text::cut(problem, text::MESSAGE);
    let timeout = input.plan.cluster_timeout().as_chrono();
    let timeout = if were_credentials_deleted { timeout.min(DELETED_CREDENTIALS_TIMEOUT) } else { timeout };
    if !context.has_reached(since + timeout) {
        return;
    }
    reset_for_next_attempt(step, since);
    (step.finished_at, step.transient) = (Some(context.now), Some(true));
    if were_credentials_deleted {
        count_failure(input.plan, step, context);
        step.state = StepState::Failed;
    } else {
        retry_or_fail(input, step, context);
    }
}

/// Returns why the operator can't reach the cluster on which a step runs or waits. The last status of the step can then be outdated.
pub(crate) fn describe_unreachable_cluster(step: &StepStatus, context: &Context<'_>) -> Option<String> {
    if step.state == StepState::Waiting {
        return is_outage(&step.reason).then(|| step.message.clone());
    }
    describe_lost_cluster(step, context).or_else(|| has_failed_request(step).then(|| step.message.clone())).or_else(
        || {
            is_outdated(step, context)
                .then(|| format!("the operator could not read the object{}", describe_last_status(step)))
        },
    )
}

/// Returns whether the last request to start a step has failed. The message of the step then has the error.
fn has_failed_request(step: &StepStatus) -> bool {
    step.reason == Reason::ServerUnavailable
}

/// Returns whether the cluster of a step was replaced before the step could start. A new attempt uses the new cluster.
fn needs_new_cluster(step: &StepStatus, context: &Context<'_>) -> bool {
    let observations = context.observations;
    let is_replaced = |name| {
        observations.unreachable_cluster(name).is_none() && !observations.refers_to_cluster(name, &step.cluster_id)
    };
    step.state == StepState::Active && step.running_at.is_none() && step.cluster.as_deref().is_some_and(is_replaced)
}

/// Returns why the cluster on which a step has started is no longer available.
pub(crate) fn describe_lost_cluster(step: &StepStatus, context: &Context<'_>) -> Option<String> {
    let name = step.cluster.as_deref()?;
    let cluster = context.observations.clusters.get(name)?;
    if !cluster.reachable {
        return Some(format!("cluster {name} is unreachable: {}", cluster.message));
    }
    let has_changed = !context.observations.refers_to_cluster(name, &step.cluster_id);
    has_changed.then(|| format!("the name {name} now refers to another cluster"))
}

/// Returns the message of a step, formatted as a suffix for another message.
fn describe_last_status(step: &StepStatus) -> String {
    if step.message.is_empty() { String::new() } else { format!("; last status: {}", step.message) }
}

/// Returns whether the operator doesn't know the current state of a running step.
pub(crate) fn is_outdated(step: &StepStatus, context: &Context<'_>) -> bool {
    context.observations.outdated_steps.iter().any(|key| key.step == step.name && key.attempt == step.attempt)
}

/// Returns whether a timeout must wait, because the operator doesn't know yet which state a step had at the `deadline`.
pub(crate) fn delays_timeout(step: &StepStatus, deadline: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    step.cluster.as_deref().is_some_and(|cluster| clusters::may_be_behind(cluster, deadline, context))
        || is_outdated(step, context)
            && describe_lost_cluster(step, context).is_none()
            && !context.has_reached(context.resumed_at().map_or(deadline, |at| at.max(deadline)) + LIST_TIMEOUT)
}

/// Updates a live step from its observation.
pub(crate) fn observe(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    if !step.state.is_live() {
        return;
    }
    let plan = input.plan;
    let key = StepKey { attempt: step.attempt, ..input.key.clone() };
    if let Some(pause) = plan.action.pause() {
        step.ready |= plan.background;
        let started = step.started_at.unwrap_or(context.now);
        if step.state == StepState::Stopping || context.has_reached(started + pause.as_chrono()) {
            finish_attempt(input, step, StepResult::succeeded(), context);
        }
        return;
    }
    if plan.load.is_some() {
        return observe_load(input, step, &key, context);
    }
    if !plan.assertions.is_empty() {
        return finish_attempt(input, step, check_assertions(&plan.assertions, &input.scope), context);
    }
    let unknown = StepObservation::Unknown;
    let observation = context.observations.steps.get(&key).unwrap_or(&unknown);
    let is_unready = matches!(observation, StepObservation::NotReady { .. });
    match observation {
        StepObservation::Finished(result) => {
            finish_attempt(input, step, result.clone(), context);
            if let Some((reason, message)) = result.skipped.as_deref()
                && step.state == StepState::Succeeded
            {
                set_message(step, reason, message);
                step.state = StepState::Skipped;
            }
            return;
        }
        StepObservation::ResultUnknown if plan.action.behavior().start == StartBehavior::AtMostOnce => {
            return fail_with_unknown_result(input, step, context);
        }
        // Another operator may already be waiting for this attempt's pod, so the number of the attempt is not used again.
        StepObservation::NotStarted
            if step.state == StepState::Active && plan.action.behavior().start == StartBehavior::StartsWorkload =>
        {
            step.state = StepState::Waiting;
            return;
        }
        StepObservation::Rejected { reason, message } if step.state == StepState::Active => {
            return wait_for_acceptance(plan, step, reason, message, context);
        }
        _ if plan.action.behavior().start == StartBehavior::ReadOnly && needs_new_cluster(step, context) => {
            return handle_absent(input, step, context);
        }
        StepObservation::RequestFailed { message } => {
            set_message(step, Reason::ServerUnavailable, message);
            return handle_absent(input, step, context);
        }
        StepObservation::Absent
        | StepObservation::NotStarted
        | StepObservation::ResultUnknown
        | StepObservation::Rejected { .. } => return handle_absent(input, step, context),
        StepObservation::Searching => {
            if step.state == StepState::Stopping {
                context.request(Effect::StopStep(key.clone()));
            }
            return context.request(Effect::ObserveStep(key));
        }
        StepObservation::Running { since, message } | StepObservation::NotReady { since, message } => {
            // A running `apply` step has not changed its object yet.
            let is_ready = !is_unready && plan.action.behavior().awaits != Awaits::Precondition;
            step.ready |= plan.background && is_ready && step.state == StepState::Active;
            // Without a time, the step may only be waiting for the API server.
            step.has_started |= since.is_some();
            // A step whose fault can't be reverted gets no result, but its record must show the fault.
            if let Some(injected_at) = plan.action.injection().and(*since) {
                step.outputs.insert(InjectStep::INJECTED_AT.into(), OutputValue::Text(injected_at.to_rfc3339()));
            }
            // The clock of the node can be wrong, but nothing ran before the attempt started.
            let earliest = step.started_at.map_or(context.now, |started| started.min(context.now));
            let since = since.unwrap_or(context.now).clamp(earliest, context.now);
            if step.has_started || !is_outdated(step, context) {
                step.running_at.get_or_insert(since);
            }
            step.blocked_at = None;
            if plan.action.behavior().runner == Runner::Pod && step.pod.is_none() {
                let metadata = &context.run.metadata;
                let [name, uid] = [&metadata.name, &metadata.uid].map(|it| it.as_deref().unwrap_or_default());
                step.pod = Some(attempt_name(name, uid, &key));
            }
            set_message(step, Reason::None, message);
        }
        StepObservation::Pending { reason, message } => set_message(step, reason, message),
        StepObservation::Unknown => {}
    }
    context.request(Effect::ObserveStep(key.clone()));
    if step.state == StepState::Stopping {
        return continue_stopping(step, key, context);
    }
    let awaits_readiness = is_unready && plan.background && !step.ready;
    check_timeout(input, step, awaits_readiness, context);
}

/// Updates a `load` step. Its load enforces the timeouts, because a suspension pauses them.
fn observe_load(input: &StepInput<'_>, step: &mut StepStatus, key: &StepKey, context: &mut Context<'_>) {
    match context.loads.steps.get(key).cloned() {
        Some(StepObservation::Finished(result)) => finish_attempt(input, step, result, context),
        Some(StepObservation::Pending { reason, message }) => set_message(step, reason, &message),
        Some(StepObservation::Running { message, .. }) => {
            step.running_at.get_or_insert(context.now);
            step.ready |= input.plan.background;
            set_message(step, Reason::None, &message);
        }
        _ => {}
    }
}

/// Keeps a step waiting while the API server rejects its object, for example because of a quota. [`start`] limits the wait.
fn wait_for_acceptance(plan: &StepPlan, step: &mut StepStatus, reason: &Reason, message: &str, context: &Context<'_>) {
    let since = *step.blocked_at.get_or_insert(step.started_at.unwrap_or(context.now));
    step.reason = reason.into();
    step.message = text::cut(message, text::MESSAGE);
    // Another operator may already have given up this attempt, so its number is not used again.
    step.state = StepState::Waiting;
    // The delay doubles, because it equals the time that the step has waited so far.
    let delay = (context.now - since).clamp(REJECTION_DELAY.0, REJECTION_DELAY.1);
    // If an object with the same name exists, the minimum delay is enough, because the attempt has already waited for the deletion.
    let delay = if *reason == Reason::AlreadyExists { REJECTION_DELAY.0 } else { delay };
    step.retry_at = Some((context.now + delay).min(since + plan.pending_timeout.as_chrono()));
}

/// Returns the result of an `assert` step. Its message names all conditions that are false.
fn check_assertions(assertions: &[AssertionPlan], scope: &Scope) -> StepResult {
    let mut failures = Vec::new();
    for AssertionPlan { condition, message } in assertions {
        match condition.evaluate(scope) {
            Ok(true) => {}
            Ok(false) => {
                let message = message.as_ref().map_or_else(
                    || format!("`{}` is false", condition.source()),
                    |message| message.render(scope).unwrap_or_else(|error| explain(&error, scope)),
                );
                // Each message can have a megabyte, and many runs can check their assertions at the same time.
                failures.push(text::cut(&message, text::MESSAGE));
            }
            Err(error) => return StepResult::failed(Reason::InvalidExpression, explain(&error, scope)),
        }
    }
    if failures.is_empty() {
        return StepResult::succeeded();
    }
    StepResult::failed(Reason::AssertionFailed, failures.join("; "))
}

/// Skips a step that has not started.
pub(crate) fn skip(step: &mut StepStatus) {
    step.state = StepState::Skipped;
    step.retry_at = None;
}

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
fn finish_unstarted(input: &StepInput<'_>, step: &mut StepStatus, context: &Context<'_>) {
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
fn finish_stopping(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    if is_stopping_after_failure(step) {
        retry_or_fail(input, step, context);
    } else {
        finish_stopped(input, step, context);
    }
}

/// Finishes a step that was stopped because its phase has finished or failed.
fn finish_stopped(input: &StepInput<'_>, step: &mut StepStatus, context: &Context<'_>) {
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

fn continue_stopping(step: &mut StepStatus, key: StepKey, context: &mut Context<'_>) {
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
fn check_timeout(input: &StepInput<'_>, step: &mut StepStatus, awaits_readiness: bool, context: &mut Context<'_>) {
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

/// Fails an attempt whose result was lost and that must not be repeated. Only `retry` starts another attempt (S14).
fn fail_with_unknown_result(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    step.reason = Reason::ResultUnknown;
    step.message =
        "the result is lost, because the operator restarted, was paused, lost the connection or got a server error; the request may have succeeded, \
         so only `retry` repeats it"
            .into();
    step.transient = Some(false);
    retry_or_fail(input, step, context);
}

/// Handles a live attempt of which nothing exists in the cluster, because the operator crashed before it started the attempt, or the
/// pod was lost.
fn handle_absent(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    let is_stopping = step.state == StepState::Stopping;
    let has_other_cause = is_stopping_after_failure(step) || is_stopping && input.cause.is_some();
    // Only the exit code shows whether a pod has succeeded.
    if step.running_at.is_some() && input.plan.action.behavior().runner == Runner::Pod && !has_other_cause {
        step.reason = Reason::PodDeleted;
        step.message = "deleted by another client while the operator was not running".into();
        step.transient = Some(true);
        return retry_or_fail(input, step, context);
    }
    if is_stopping && !has_other_cause && !step.has_started && input.plan.action.injection().is_some() {
        record_lost_attempt(step, context.now);
        return finish_unstarted(input, step, context);
    }
    if is_stopping {
        return finish_stopping(input, step, context);
    }
    if input.plan.action.behavior().start != StartBehavior::StartsWorkload && !needs_new_cluster(step, context) {
        let unreachable = step.cluster.as_deref().and_then(|cluster| context.observations.unreachable_cluster(cluster));
        let is_unreachable = unreachable.is_some();
        if let Some(unreachable) = unreachable {
            set_message(step, Reason::ClusterUnreachable, &unreachable.message);
        }
        let was_interrupted = context.resumed_at().zip(step.started_at).is_some_and(|(resumed, at)| at < resumed);
        if was_interrupted && input.plan.action.behavior().runner == Runner::Server {
            // The time without an operator must not count as the response time of the server.
            step.started_at = Some(context.now);
        }
        check_timeout(input, step, false, context);
        // The same attempt starts again when its cluster is reachable.
        if step.state == StepState::Active && !is_unreachable {
            context.request(Effect::StartStep(StepKey { attempt: step.attempt, ..input.key.clone() }));
        }
        return;
    }
    // The workload has run, so only `retry` repeats it.
    if step.has_started {
        step.reason = Reason::Deleted;
        step.message = "deleted while the operator could not watch it, so its result is unknown".into();
        step.transient = Some(false);
        return retry_or_fail(input, step, context);
    }
    record_lost_attempt(step, context.now);
    if step.lost_attempts > MAX_LOST_ATTEMPTS {
        let cause = if has_failed_request(step) {
            &step.message
        } else {
            "check the operator's log for errors of the API server"
        };
        let message = format!("more than {MAX_LOST_ATTEMPTS} consecutive attempts were lost; {cause}");
        return fail(step, Reason::InfrastructureError, &message, context.now);
    }
    step.state = StepState::Waiting;
    step.retry_at =
        (step.lost_attempts > 1).then(|| context.now + backoff(TimeDelta::seconds(1), step.lost_attempts - 1));
}

/// Ends an attempt with its observed result.
fn finish_attempt(input: &StepInput<'_>, step: &mut StepStatus, result: StepResult, context: &mut Context<'_>) {
    let StepResult { failure, outputs, exit_code, running_at, finished_at, pod, node, failed_pods, skipped: _ } =
        result;
    step.failed_pods = failed_pods;
    for failure in step.failed_pods.iter_mut().flat_map(|pods| &mut pods.failures) {
        failure.message = text::cut(&failure.message, text::MESSAGE);
    }
    step.running_at = step.running_at.or(running_at);
    step.finished_at = Some(
        finished_at
            .unwrap_or(context.now)
            .clamp(step.started_at.unwrap_or(context.now), context.now.max(step.started_at.unwrap_or(context.now))),
    );
    step.exit_code = exit_code;
    step.pod = pod.or(step.pod.take());
    step.node = node;
    let unusable = store_outputs(step, outputs, context).err();
    if is_stopping_after_failure(step) {
        // The operator can receive the result late, for example because the cluster was unreachable.
        let has_finished_in_time = running_at.zip(finished_at).is_some_and(|(from, to)| {
            // The deadline that stops a pod turns its result into a timeout, even if the container has already exited.
            let has_exited = exit_code.is_some_and(|code| input.plan.accepts(code)) && precedes_stop(step, from, to);
            (failure.is_none() || has_exited) && !exceeds_timeout(input.plan, to - from)
        });
        if !has_finished_in_time {
            return retry_or_fail(input, step, context);
        }
        (step.transient, step.class) = (None, None);
    }
    let stopping = step.state == StepState::Stopping;
    // Users must learn of a remaining fault, even if another failure came first.
    if stopping && input.cause.is_some() && failure.as_ref().is_some_and(|it| it.reason != Reason::LeftBehind) {
        return finish_stopped(input, step, context);
    }
    let failure = match failure {
        Some(failure) if stopping && is_caused_by_stop(input.plan, &failure, step) => {
            find_earlier_crash(input.plan, step, running_at.zip(finished_at))
        }
        failure => failure,
    };
    let failure = failure.or(unusable);
    // Both times come from the clock of the node.
    let duration = running_at.zip(finished_at).filter(|_| !stopping).map(|(from, to)| to - from);
    let failure = failure.or_else(|| duration.and_then(|duration| check_overrun(input.plan, duration)));
    let Some(failure) = failure else { return succeed(step, context.now) };
    step.reason = failure.reason.clone();
    step.message = text::cut(&failure.message, text::MESSAGE);
    step.transient = Some(failure.transient);
    if stopping {
        // The other steps of the phase have finished, so the background step has no reason to run again.
        count_failure(input.plan, step, context);
        step.state = StepState::Failed;
    } else {
        retry_or_fail(input, step, context);
    }
}

/// Returns whether a container that ran between these times of its node had terminated before the operator stopped the step.
fn precedes_stop(step: &StepStatus, from: DateTime<Utc>, to: DateTime<Utc>) -> bool {
    let is_clock_behind = step.started_at.is_some_and(|started| from + NODE_CLOCK_TOLERANCE <= started);
    !is_clock_behind && step.stop_requested_at.is_some_and(|stopped| to + NODE_CLOCK_TOLERANCE <= stopped)
}

/// Returns the failure of a container that was killed long before the operator stopped its step. A stop causes the same exit code.
fn find_earlier_crash(
    plan: &StepPlan,
    step: &StepStatus,
    times: Option<(DateTime<Utc>, DateTime<Utc>)>,
) -> Option<Failure> {
    let (code, (from, to)) = step.exit_code.filter(|code| !plan.accepts(*code)).zip(times)?;
    precedes_stop(step, from, to + POD_START_TIME).then(|| Failure {
        reason: Reason::NonZeroExit,
        message: format!("exited with code {code} before the operator stopped it"),
        ..Failure::default()
    })
}

/// Returns the failure of a pod or Job that ran longer than its timeout, but ended before the operator stopped it.
fn check_overrun(plan: &StepPlan, duration: TimeDelta) -> Option<Failure> {
    let is_late = plan.action.behavior().runner.has_node_clock() && exceeds_timeout(plan, duration);
    is_late.then(|| Failure {
        reason: Reason::Timeout,
        message: format!("ran for {} s, longer than its timeout of {}", duration.num_seconds(), plan.timeout),
        ..Failure::default()
    })
}

fn exceeds_timeout(plan: &StepPlan, duration: TimeDelta) -> bool {
    // The kubelet reports whole seconds.
    duration > plan.timeout.as_chrono() + TimeDelta::seconds(1)
}

/// Returns whether the failure of a stopped step is only the result of stopping it.
fn is_caused_by_stop(plan: &StepPlan, failure: &Failure, step: &StepStatus) -> bool {
    let runner = plan.action.behavior().runner;
    match step.exit_code {
        // Without an exit code, the result of a pod that has run is lost.
        None if runner == Runner::Pod && step.running_at.is_some() => failure.reason == Reason::Timeout,
        // Jobs are stopped by their deadline as well, and can have failed before.
        None if runner == Runner::Pods => failure.reason == Reason::Timeout,
        // A stopped injection ends as aborted. The step fails if the fault was never injected, if another client ended the
        // fault, or if the fault remains.
        None => ![Reason::InjectionFailed, Reason::TargetModified, Reason::NotRecovered, Reason::LeftBehind]
            .contains(&failure.reason),
        // Pods are stopped by their deadline, so the pod reports a timeout.
        Some(code) if plan.accepts(code) => failure.reason == Reason::Timeout,
        // Other reasons mean that the pod was evicted, deleted or out of memory.
        Some(code) => {
            STOPPED_EXIT_CODES.contains(&code) && [Reason::Timeout, Reason::NonZeroExit].contains(&failure.reason)
        }
    }
}

/// Stores the outputs of a step.
///
/// # Errors
///
/// Returns the failure of the step if its outputs are too large for the status.
fn store_outputs(
    step: &mut StepStatus,
    outputs: BTreeMap<String, OutputValue>,
    context: &mut Context<'_>,
) -> Result<(), Failure> {
    let number = |value| match value {
        OutputValue::Number(value) if !value.is_finite() => OutputValue::Text(value.to_string()),
        other => other,
    };
    step.outputs = outputs.into_iter().map(|(name, value)| (name, number(value))).collect();
    let bytes = output_bytes(step);
    let total = context.output_bytes + bytes;
    let message = if bytes > MAX_OUTPUT_BYTES {
        format!("the outputs have {bytes} bytes as JSON; a step can return at most {MAX_OUTPUT_BYTES}")
    } else if total > MAX_SECTION_OUTPUT_BYTES {
        format!(
            "the outputs of all steps have {total} bytes as JSON; a cycle, setup or cleanup can have at most {MAX_SECTION_OUTPUT_BYTES}"
        )
    } else {
        context.output_bytes = total;
        return Ok(());
    };
    step.outputs.clear();
    Err(Failure { reason: Reason::InvalidOutput, message, ..Failure::default() })
}

/// Returns the size of the outputs of a step as JSON.
pub(crate) fn output_bytes(step: &StepStatus) -> usize {
    if step.outputs.is_empty() { 0 } else { serde_json::to_string(&step.outputs).map_or(0, |text| text.len()) }
}

/// Returns whether a step is stopping because of a failure, such as a timeout, that the status already shows.
pub(crate) fn is_stopping_after_failure(step: &StepStatus) -> bool {
    step.state == StepState::Stopping && step.transient.is_some()
}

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

fn count_failure(plan: &StepPlan, step: &mut StepStatus, context: &Context<'_>) {
    step.failed_attempts += 1;
    step.lost_attempts = 0;
    step.blocked_at = None;
    step.finished_at = step.finished_at.or(Some(context.now));
    classify(plan, step);
}

/// Ends an attempt as failed and schedules the next one if `retry` allows it.
fn retry_or_fail(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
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
        injection: None,
    }
}

/// Sets the class of a step's failure.
fn classify(plan: &StepPlan, step: &mut StepStatus) {
    let mut failure = failure_from_status(step);
    plan.rules.classify(&mut failure);
    step.class = failure.class;
    step.transient = Some(failure.transient);
}

pub(crate) fn fail(step: &mut StepStatus, reason: impl Into<Reason>, message: &str, now: DateTime<Utc>) {
    step.state = StepState::Failed;
    step.reason = reason.into();
    step.message = text::cut(message, text::MESSAGE);
    step.transient = Some(false);
    step.finished_at = Some(now);
}

fn succeed(step: &mut StepStatus, now: DateTime<Utc>) {
    step.state = StepState::Succeeded;
    step.reason = Reason::None;
    step.message.clear();
    (step.transient, step.class) = (None, None);
    step.lost_attempts = 0;
    step.finished_at = step.finished_at.or(Some(now));
}

fn set_message(step: &mut StepStatus, reason: impl Into<Reason>, message: &str) {
    // Later observations must not replace the failure of a step that is stopping.
    if step.transient.is_none() {
        step.reason = reason.into();
        step.message = text::cut(message, text::MESSAGE);
    }
}

/// Adds the last attempt of a failed step to the previous attempts, before the status is reset for the next one.
pub(crate) fn record_failed_attempt(step: &mut StepStatus, now: DateTime<Utc>) {
    let Failure { reason, message, transient, .. } = failure_from_status(step);
    record_attempt(step, reason, &message, transient, step.finished_at.unwrap_or(now));
}

fn record_lost_attempt(step: &mut StepStatus, now: DateTime<Utc>) {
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
