//! Attempts of a step, from the start that the status records to the observed result.

mod recovery;
mod residues;
mod result;
mod retry;
mod sleep;
mod stopping;
mod trial;

use std::borrow::Cow;

use chrono::{DateTime, TimeDelta, Utc};

use super::objects;
use crate::{Context, backoff, time::outages::is_outdated};
use result::{check_assertions, finish_attempt};
use retry::{count_failure, record_lost_attempt, retry_or_fail};
use soak_api::{
    Reason,
    checkpoint::{Failure, MAX_TRACKED_OBJECTS, OutputValue, StepState, StepStatus, TrackedObject},
    findings::ExperimentResult,
    spec::step::{Awaits, InjectStep, Runner, StartBehavior},
    text,
};
use soak_expr::{ExprError, Scope};
use soak_plan::{
    Effect, StepKey, StepObservation, StepResult, explain_missing_output,
    run::{StepPlan, classify::is_outage, names::attempt_name},
};
use stopping::{check_timeout, continue_stopping, finish_stopping, finish_unstarted};

pub(crate) use retry::{failure_from_status, is_condition_met, record_failed_attempt, will_be_retried};

pub(crate) use result::output_bytes;

pub(crate) use stopping::{cancel_retry, delays_timeout, stop};

/// Maximum number of consecutive lost attempts. The step fails when more attempts are lost.
const MAX_LOST_ATTEMPTS: u32 = 10;
/// Time by which the end of a container and a time of the operator must differ to have a certain order. The kubelet reports whole seconds,
/// and its clock can differ by two seconds.
const NODE_CLOCK_TOLERANCE: TimeDelta = TimeDelta::seconds(3);

/// Minimum and maximum delay before a step whose object was rejected starts again.
pub(crate) const REJECTION_DELAY: (TimeDelta, TimeDelta) = (TimeDelta::seconds(1), TimeDelta::minutes(1));

/// Time that a step of a deleted run waits for the credentials of its cluster. They are usually deleted as well, for example with the
/// namespace.
const DELETED_CREDENTIALS_TIMEOUT: TimeDelta = TimeDelta::seconds(15);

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

/// Returns the status of a step that has not started.
pub(crate) fn new(plan: &StepPlan) -> StepStatus {
    let experiment = plan
        .experiment_kind()
        .map(|kind| Box::new(ExperimentResult { kind: Some(kind), ..ExperimentResult::default() }));
    StepStatus { name: plan.path.clone(), experiment, ..StepStatus::default() }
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
    if let Some(experiment) = &mut step.experiment {
        **experiment =
            ExperimentResult { kind: experiment.kind, before: experiment.before, ..ExperimentResult::default() };
    }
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

/// Updates a live step from its observation.
pub(crate) fn observe(input: &StepInput<'_>, step: &mut StepStatus, context: &mut Context<'_>) {
    if !step.state.is_live() {
        return;
    }
    let plan = input.plan;
    let key = StepKey { attempt: step.attempt, ..input.key.clone() };
    if let Some(duration) = plan.action.pause() {
        return sleep::observe(input, step, duration, context);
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
    if let Some(load) = plan.trial_load.as_ref().filter(|_| step.state == StepState::Active) {
        if let Some(result) = trial::judge(load, step, observation, context) {
            return finish_attempt(input, step, result, context);
        }
        if matches!(observation, StepObservation::Finished(_)) {
            return context.request(Effect::ObserveStep(key));
        }
    }
    match observation {
        StepObservation::Finished(result) => return complete(input, step, result, key, context),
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
            recovery::watch_active_fault(input, step, is_unready && !plan.background, context);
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

/// Finishes an attempt whose action has ended, unless it still waits for a load or for samples.
fn complete(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    result: &StepResult,
    key: StepKey,
    context: &mut Context<'_>,
) {
    let Some(completed) = recovery::complete(input, step, result.clone(), context) else {
        context.request(Effect::ObserveStep(key));
        return check_timeout(input, step, false, context);
    };
    let Some(completed) = residues::complete(input, step, completed, context) else {
        return context.request(Effect::ObserveStep(key));
    };
    finish_attempt(input, step, completed, context);
    if let Some((reason, message)) = result.skipped.as_deref()
        && step.state == StepState::Succeeded
    {
        set_message(step, reason, message);
        step.state = StepState::Skipped;
    }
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

/// Skips a step that has not started.
pub(crate) fn skip(step: &mut StepStatus) {
    step.state = StepState::Skipped;
    step.retry_at = None;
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

/// Returns whether a step is stopping because of a failure, such as a timeout, that the status already shows.
pub(crate) fn is_stopping_after_failure(step: &StepStatus) -> bool {
    step.state == StepState::Stopping && step.transient.is_some()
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

/// Describes the error of an expression.
pub(crate) fn explain(error: &ExprError, scope: &Scope) -> String {
    explain_missing_output(error, scope).unwrap_or_else(|| error.to_string())
}
