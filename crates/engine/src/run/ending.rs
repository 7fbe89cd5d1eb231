//! End of a run: its cause, the summary and the final phase.

use chrono::TimeDelta;

use super::{excluded_time, section};
use crate::{
    Context, loads, monitor, terminate, terminate_for,
    verdict::{self, checks},
};
use soak_api::{
    Reason, RunState,
    checkpoint::{Cause, RunPhase, Termination},
    findings::Finding,
    text,
};
use soak_plan::{Effect, ObjectEventType, Plan, RecordObservation};

/// Minimum number of cycles after which a run ends early if all of them failed with the same infrastructure error.
const MIN_FAILING_CYCLES: u32 = 3;

/// Minimum time over which these cycles must have failed.
const MIN_FAILING_TIME: TimeDelta = TimeDelta::minutes(5);

/// Ends the run if it was deleted or aborted, or if its spec has changed.
pub(super) fn check_interruption(digest: &str, status: &mut RunState, context: &mut Context<'_>) {
    if context.is_deleting() {
        terminate(status, Reason::Deleted, "the run was deleted before it finished", context);
    } else if context.run.spec.abort {
        terminate(status, Reason::Aborted, "spec.abort was set", context);
    } else if status.spec_digest != digest
        || context.observations.spec_changed
        || status.rerun_token != context.run.spec.rerun_token
    {
        let (reason, message) = if status.rerun_token == context.run.spec.rerun_token {
            (
                Reason::SpecChanged,
                "the spec was changed while the run was active; to start a new run attempt with the new spec, change spec.rerunToken",
            )
        } else {
            (
                Reason::Aborted,
                "spec.rerunToken was changed while the run was active; a new run attempt starts with the current spec",
            )
        };
        terminate(status, reason, message, context);
    }
}

/// Returns the finding that must end an active run, because of `stopOnFinding`.
pub(super) fn find_stopping<'a>(plan: &Plan, status: &'a RunState) -> Option<&'a Finding> {
    if !plan.failure_policy.stop_on_finding || status.termination.is_some() {
        return None;
    }
    status.findings.iter().find(|finding| !finding.kind.is_gap())
}

pub(super) fn check_findings(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    if let Some(Finding { message, source, .. }) = find_stopping(plan, status).cloned() {
        let message = format!("{message}; the run has stopped at this finding");
        terminate_for(source, status, Reason::FailurePolicyExceeded, &message, context);
    }
}

/// Ends the run after its last cycle, after its duration, when the failure policy is exceeded or when its verdict is settled.
pub(super) fn check_completion(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    if let Some(alerts) = &status.alerts
        && let Some(message) = alerts.failure.clone()
    {
        return terminate_for(alerts.failure_cause.clone(), status, Reason::AlertFiring, &message, context);
    }
    let counts = &status.cycles;
    let policy = &plan.failure_policy;
    if (policy.stop_on_failure && counts.failed > 0) || policy.max_failures.is_some_and(|max| counts.failed > max) {
        let (failed, all, last) = (counts.failed, counts.completed, verdict::describe_last_failure(status));
        let message = format!("{failed} of {all} cycles failed, which exceeds the failure policy{last}");
        return terminate_for(verdict::last_cause(status), status, Reason::FailurePolicyExceeded, &message, context);
    }
    if policy.max_consecutive_failures.is_some_and(|max| counts.consecutive_failures > max) {
        let (failed, last) = (counts.consecutive_failures, verdict::describe_last_failure(status));
        let message = format!("{failed} consecutive cycles failed, which exceeds the failure policy{last}");
        return terminate_for(verdict::last_cause(status), status, Reason::FailurePolicyExceeded, &message, context);
    }
    // The time after the last cycle does not count, because a user may repair the environment while the run is suspended.
    let last_end = status
        .recent_cycles
        .last()
        .map(|cycle| cycle.started_at + TimeDelta::milliseconds(cycle.duration_milliseconds));
    let is_hopeless = |since| {
        counts.completed >= MIN_FAILING_CYCLES && last_end.is_some_and(|last_end| last_end - since >= MIN_FAILING_TIME)
    };
    if policy.max_consecutive_failures.is_none() && status.failing_since.is_some_and(is_hopeless) {
        let message = format!(
            "all {} cycles failed with the same infrastructure error{}; set failurePolicy.maxConsecutiveFailures to continue anyway",
            counts.completed,
            verdict::describe_last_failure(status)
        );
        return terminate_for(verdict::last_cause(status), status, Reason::InfrastructureError, &message, context);
    }
    let is_complete = plan.cycles.is_some_and(|cycles| counts.completed >= cycles)
        || status.after_repair.is_some_and(|it| it.ends_run);
    let is_expired = !is_complete
        && plan.duration.is_some_and(|duration| {
            let started = status.started_at.unwrap_or(context.now);
            context.has_reached(started + duration.as_chrono() + excluded_time(status, context))
        });
    let result = if is_complete || is_expired {
        let is_delayed = checks::leaks::calm_end::delays_verdict(plan, status, context)
            || !status.loads.iter().any(|load| load.is_over) && monitor::lifecycle::delays_verdict(context);
        if is_delayed || !loads::finish(status) {
            return;
        }
        checks::update_results(plan, status, context);
        Some(verdict::evaluate(plan, status, context))
    } else {
        verdict::evaluate_early(plan, status, context)
    };
    if let Some(verdict::Conclusion { reason, message, cause, from_spec }) = result {
        let incidents = status.incidents.get_or_insert_default();
        (incidents.are_criteria_evaluated, incidents.from_spec) = (true, from_spec);
        terminate_for(cause, status, reason, &message, context);
    }
}

/// Finishes the run after its summary is stored.
pub(super) fn store_summary_and_finish(status: &mut RunState, context: &mut Context<'_>) {
    if status.started_at.is_some() && !context.is_deleting() && !status.records.pending_upload.is_empty() {
        if !is_summary_overdue(status, context) {
            return;
        }
        let error = context.observations.uploads.failure.clone().unwrap_or_default();
        let message = format!(
            "{} records could not be uploaded to the object store for one hour: {error}",
            status.records.pending_upload.len()
        );
        status.termination = Some(Termination {
            reason: Reason::InfrastructureError,
            message: text::cut(&message, 1_024),
            cause: Cause::Other,
            at: context.now,
        });
    } else if status.started_at.is_some() {
        match context.observations.summary.clone() {
            RecordObservation::Stored { digest } => status.records.summary = Some(digest),
            RecordObservation::Failing { message } if context.is_deleting() || is_summary_overdue(status, context) => {
                // A run without a stored summary must not succeed. While its namespace is being deleted, the API server rejects the
                // summary, so the deletion must not wait for it.
                let (reason, error) = if context.is_deleting() {
                    (Reason::Deleted, "the run was deleted before its summary could be stored")
                } else {
                    (Reason::InfrastructureError, "the summary could not be stored for one hour")
                };
                status.termination = Some(Termination {
                    reason,
                    message: text::cut(&format!("{error}: {message}"), 1_024),
                    cause: Cause::Other,
                    at: context.now,
                });
            }
            _ => return context.request(Effect::StoreSummary),
        }
    }
    finish(verdict::final_phase(status), status, context);
}

fn is_summary_overdue(status: &RunState, context: &mut Context<'_>) -> bool {
    let since = status.termination.as_ref().map_or(context.now, |termination| termination.at);
    context.has_reached(since + section::RECORD_TIMEOUT)
}

pub(super) fn finish(phase: RunPhase, status: &mut RunState, context: &mut Context<'_>) {
    if status.phase.is_final() {
        return;
    }
    let phase = super::planning::spare_service(phase, status);
    status.phase = phase;
    status.finished_at = Some(context.now);
    status.current_section = None;
    (status.suspended_at, status.hold) = (None, None);
    monitor::resolve_all(status, context);
    status.loads.iter_mut().for_each(|load| load.activation = None);
    let (reason, message) = verdict::final_message(status);
    let type_ = if phase == RunPhase::Succeeded { ObjectEventType::Normal } else { ObjectEventType::Warning };
    context.emit_event(type_, &reason, message);
}
