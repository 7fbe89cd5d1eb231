//! Result of a step attempt: its outputs, and whether it has succeeded.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    NODE_CLOCK_TOLERANCE, StepInput, is_stopping_after_failure,
    retry::{count_failure, retry_or_fail},
    stopping::finish_stopped,
    succeed,
};
use crate::{Context, run::step::explain};
use soak_api::{
    Reason,
    checkpoint::{Failure, MAX_OUTPUT_BYTES, OutputValue, StepState, StepStatus},
    spec::step::Runner,
    text,
};
use soak_expr::Scope;
use soak_plan::{
    StepResult,
    run::{AssertionPlan, StepPlan},
};

/// Maximum size of all outputs of a section as JSON. The status holds them until the section's record is stored.
const MAX_SECTION_OUTPUT_BYTES: usize = 128 * 1_024;

/// Time within which a pod usually starts. A pod's start time doesn't reveal that the node's clock is behind by less than this.
const POD_START_TIME: TimeDelta = TimeDelta::seconds(5);

/// Exit codes of a process that was stopped by SIGINT, SIGKILL or SIGTERM.
const STOPPED_EXIT_CODES: [i32; 3] = [130, 137, 143];

/// Returns the result of an `assert` step. Its message names all conditions that are false.
pub(super) fn check_assertions(assertions: &[AssertionPlan], scope: &Scope) -> StepResult {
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

/// Ends an attempt with its observed result.
pub(super) fn finish_attempt(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    result: StepResult,
    context: &mut Context<'_>,
) {
    let StepResult {
        failure,
        mut outputs,
        experiment,
        has_unread_outputs,
        mentions,
        exit_code,
        running_at,
        finished_at,
        pod,
        node,
        failed_pods,
        skipped: _,
    } = result;
    if let Some(mut experiment) = experiment {
        (experiment.kind, experiment.before) = (input.plan.experiment_kind(), step.experiment().before);
        outputs.extend(experiment.outputs());
        step.experiment = Some(experiment);
    }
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
    let is_unread =
        |name: &String| !outputs.contains_key(name) && mentions.as_ref().is_some_and(|it| it.contains(name));
    step.has_unread_outputs = has_unread_outputs || input.plan.checked_outputs.iter().any(is_unread);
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
        // fault, or if the fault remains. A stopped load fails if its script does.
        None => ![
            Reason::LoadFailed,
            Reason::InjectionFailed,
            Reason::TargetModified,
            Reason::NotRecovered,
            Reason::LeftBehind,
        ]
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
