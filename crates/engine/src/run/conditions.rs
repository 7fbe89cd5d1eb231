//! Fields of a run's status that are derived from other fields: conditions, reason, message, progress and current step.

use chrono::{DateTime, TimeDelta, Utc};

use super::{hold, objects, records};
use crate::{Context, loads, monitor, set_condition, signals, verdict};
use soak_api::{
    ConditionStatus, Reason, RunState,
    checkpoint::{ClusterStatus, RunPhase, SectionKind, SectionStatus, StepState},
    names::condition_type,
    text,
};
use soak_plan::{Observations, Plan, RecordObservation};

/// Time without progress after which a run is stalled. Most outages are shorter, and GitOps tools report a stalled object as failed.
const STALLED_AFTER: TimeDelta = TimeDelta::minutes(1);

/// Updates all derived fields. Each decision ends with this function.
pub(crate) fn update(plan: Option<&Plan>, status: &mut RunState, context: &mut Context<'_>) {
    status.observed_generation = context.run.metadata.generation.unwrap_or(0);
    status.progress = progress(plan, status);
    status.current_step = status.current_section.as_ref().map_or_default(position);
    (status.reason, status.message) = reason_and_message(plan, status, context);
    let (reason, message) = (status.reason.clone(), status.message.clone());
    let mut new = run_conditions(status).map(|(type_, value)| (type_, value, reason.clone(), message.clone())).to_vec();
    let blocked = blocked_since(plan, status, context).filter(|(since, _)| context.has_reached(*since + STALLED_AFTER));
    if let (Some((_, reason)), Some(stalled)) = (&blocked, new.iter_mut().find(|it| it.0 == condition_type::STALLED)) {
        (stalled.1, stalled.2) = (ConditionStatus::True, reason.clone());
    }
    new.extend(status.alerts.as_ref().map(monitor::condition));
    new.extend(plan.and_then(|plan| records::condition(plan, status, context)));
    for (type_, value, reason, message) in new {
        let generation = status.observed_generation;
        set_condition(&mut status.conditions, type_, value, &reason, &message, generation, context.now);
    }
}

/// Reports that only a newer version of the operator can continue the run. Nothing else changes.
pub(crate) fn require_upgrade(status: &mut RunState, context: &Context<'_>) {
    let (type_, reason) = (condition_type::STALLED, Reason::CheckpointNewer);
    let message = "A newer version of the operator has started this run; upgrade the operator to continue it";
    let generation = context.run.metadata.generation.unwrap_or(0);
    set_condition(&mut status.conditions, type_, ConditionStatus::True, &reason, message, generation, context.now);
}

fn run_conditions(status: &RunState) -> [(&'static str, ConditionStatus); 4] {
    let to_status = |value: bool| if value { ConditionStatus::True } else { ConditionStatus::False };
    let finished = status.phase.is_final();
    let is_successful = status.phase == RunPhase::Succeeded;
    let succeeded = if finished { to_status(is_successful) } else { ConditionStatus::Unknown };
    let needs_user = !finished && !status.validated && is_blocked(status);
    let stalled = (finished && !is_successful && status.phase != RunPhase::Aborted) || needs_user;
    [
        (condition_type::SUCCEEDED, succeeded),
        (condition_type::COMPLETED, to_status(finished)),
        (condition_type::RECONCILING, to_status(!finished && status.started_at.is_none())),
        (condition_type::STALLED, to_status(stalled)),
    ]
}

/// Returns whether a run that is not validated yet waits for a change by a user.
fn is_blocked(status: &RunState) -> bool {
    ![Reason::Validating, Reason::Suspended].contains(&status.reason)
}

/// Returns the time since which a started run makes no progress, and the reason, if a user may have to act.
fn blocked_since(plan: Option<&Plan>, status: &RunState, context: &Context<'_>) -> Option<(DateTime<Utc>, Reason)> {
    if status.phase.is_final() || status.suspended_at.is_some() {
        return None;
    }
    let is_failing = |record: &RecordObservation| matches!(record, RecordObservation::Failing { .. });
    let Some(section) = &status.current_section else {
        let ended_at = status.termination.as_ref().filter(|_| is_failing(&context.observations.summary))?.at;
        return Some((ended_at, Reason::InfrastructureError));
    };
    if section.outcome.is_some() {
        let is_current = context.observations.record_section == (section.section, section.cycle);
        let is_blocked = (is_current && is_failing(&context.observations.record))
            || plan.is_some_and(|plan| records::is_paused(plan, status));
        return section.finished_at.filter(|_| is_blocked).map(|at| (at, Reason::InfrastructureError));
    }
    let steps = &section.phases.last()?.steps;
    let waiting = steps.iter().filter(|step| !step.state.is_final());
    let waiting = waiting.filter_map(|step| Some((step.blocked_at?, step.reason.clone()))).min();
    waiting.or_else(|| {
        let cluster = unreachable_cluster(plan, status, section)?.1;
        Some((cluster.last_transition_time?, Reason::ClusterUnreachable))
    })
}

fn reason_and_message(plan: Option<&Plan>, status: &RunState, context: &Context<'_>) -> (Reason, String) {
    if status.phase.is_final() {
        return verdict::final_message(status);
    }
    if let Some(termination) = &status.termination {
        let summary = match &context.observations.summary {
            RecordObservation::Failing { message } => format!(". Failed to store the summary; retrying: {message}"),
            _ => describe_record_failure(status, context.observations)
                .or_else(|| objects::describe_slow_deletion(status, context))
                .or_else(|| describe_active_step(plan, status, status.current_section.as_ref()?))
                .or_else(|| describe_pending_upload(status, context.observations))
                .map_or_else(String::new, |cause| format!(". {cause}")),
        };
        return (termination.reason.clone(), text::cut(&format!("Finishing: {}{summary}", termination.message), 1_024));
    }
    if let Some(message) = hold::describe(status, context.run) {
        return (Reason::HeldOnFailure, message);
    }
    if status.suspended_at.is_some() {
        return (Reason::Suspended, "No new steps start until spec.suspend is unset".into());
    }
    match status.phase {
        RunPhase::Pending | RunPhase::Validating => match &context.observations.validation {
            Some(soak_plan::Validation::NotYet { reason, message }) => (reason.clone(), text::cut(message, 1_024)),
            _ if status.validated => match objects::earlier_pod(status, context) {
                Some(pod) => (
                    Reason::WaitingForPods,
                    format!("Waiting for pod {} of the previous run attempt to terminate", pod.name),
                ),
                None => (Reason::WaitingForMutex, describe_mutex_wait(status)),
            },
            // A test acquires its mutex before it is planned and validated.
            _ if status.mutex.as_ref().is_some_and(|mutex| mutex.holder.is_some()) => {
                (Reason::WaitingForMutex, describe_mutex_wait(status))
            }
            _ => (Reason::Validating, "Validating the spec with a server-side dry run".into()),
        },
        _ => {
            let deletion = objects::describe_slow_deletion(status, context);
            let activity = deletion.unwrap_or_else(|| describe_activity(plan, status, context.observations));
            let obstacle = signals::describe_worst(status).map(|signal| format!("The run can't succeed: {signal}"));
            let obstacle = obstacle.or_else(|| status.monitors().iter().find_map(|monitor| monitor.obstacle.clone()));
            let parts: Vec<String> = [activity].into_iter().chain(obstacle).filter(|it| !it.is_empty()).collect();
            (Reason::Running, text::cut(&parts.join(". "), 1_024))
        }
    }
}

/// Describes the current activity of a run, or the result of its latest cycle.
fn describe_activity(plan: Option<&Plan>, status: &RunState, observations: &Observations) -> String {
    if let Some(section) = &status.current_section {
        if section.outcome.is_some() && plan.is_some_and(|plan| records::is_paused(plan, status)) {
            return "Paused: the maximum number of records is pending upload to the object store".into();
        }
        if section.outcome.is_some() {
            return describe_record_failure(status, observations).unwrap_or_else(|| "Storing the record".into());
        }
        if let Some(step) = describe_active_step(plan, status, section) {
            return step;
        }
        if let Some((phase, failure)) = section.phases.last().and_then(|it| Some((it, it.failure.as_ref()?))) {
            let message =
                format!("Attempt {} of phase {} did not succeed: {}", phase.attempt, phase.name, failure.message);
            return text::cut(&message, 1_024);
        }
    }
    if let Some(until) = verdict::checks::leaks::calm_end::awaited_until(status) {
        return format!("Waiting until {} UTC whether the pods release what the faults have left", until.format("%T"));
    }
    if let Some(message) = loads::describe_activity(status) {
        return message;
    }
    status
        .recent_cycles
        .last()
        .filter(|last| !last.reason.is_empty())
        .map_or_else(String::new, |last| format!("Cycle {}: {}", last.number, last.reason))
}

/// Describes why the record of a finished section is not stored yet.
fn describe_record_failure(status: &RunState, observations: &Observations) -> Option<String> {
    let section = status.current_section.as_ref().filter(|section| section.outcome.is_some())?;
    match &observations.record {
        RecordObservation::Failing { message } if observations.record_section == (section.section, section.cycle) => {
            Some(text::cut(&format!("Failed to store the record; retrying: {message}"), 1_024))
        }
        _ => None,
    }
}

fn describe_pending_upload(status: &RunState, observations: &Observations) -> Option<String> {
    let error = observations.uploads.failure.as_ref().filter(|_| !status.records.pending_upload.is_empty())?;
    Some(format!("Failed to upload the records to the object store; retrying: {error}"))
}

/// Describes the first step of a section that is running or waiting and has a message.
fn describe_active_step(plan: Option<&Plan>, status: &RunState, section: &SectionStatus) -> Option<String> {
    describe_unreachable_step(plan, status, section).or_else(|| {
        let mut steps = section.phases.last()?.steps.iter();
        let step = steps.find(|step| !step.message.is_empty() && !step.state.is_final())?;
        let state = match step.state {
            _ if step.blocked_at.is_some() || step.reason == Reason::ServerUnavailable => "is waiting",
            StepState::Waiting => "is waiting for a retry",
            _ => "is active",
        };
        Some(format!("Step {} {state}: {}", step.name, step.message))
    })
}

/// Describes a running step whose cluster does not respond. The last observation of the step may be outdated.
fn describe_unreachable_step(plan: Option<&Plan>, status: &RunState, section: &SectionStatus) -> Option<String> {
    let (step, cluster) = unreachable_cluster(plan, status, section)?;
    let cause = if cluster.message.is_empty() { cluster.reason.as_str() } else { &cluster.message };
    Some(format!("Step {step} can't be observed, because cluster {} is unreachable: {cause}", cluster.name))
}

/// Returns the first running step whose cluster does not respond, and the cluster.
fn unreachable_cluster<'a>(
    plan: Option<&Plan>,
    status: &'a RunState,
    section: &'a SectionStatus,
) -> Option<(&'a str, &'a ClusterStatus)> {
    let phase = section.phases.last()?;
    phase.steps.iter().filter(|step| step.state.is_live()).find_map(|step| {
        let name = step.cluster.as_deref()?;
        let cluster = status.clusters.iter().find(|cluster| cluster.name == name && !cluster.reachable)?;
        let step_plan = plan?.step(section.section, &phase.name, &step.name)?;
        (!step_plan.action.runs_on_operator_cluster()).then_some((step.name.as_str(), cluster))
    })
}

/// Describes why a validated run has not started.
fn describe_mutex_wait(status: &RunState) -> String {
    let Some(mutex) = &status.mutex else { return String::new() };
    let names = mutex.names();
    mutex.holder.as_ref().map_or_else(
        || format!("Acquiring mutex {}", names.join(" and ")),
        |holder| format!("Waiting for run {holder}, which holds mutex {}", names.join(" or ")),
    )
}

fn progress(plan: Option<&Plan>, status: &RunState) -> String {
    match plan.and_then(|plan| plan.cycles) {
        Some(cycles) => format!("{}/{cycles}", status.cycles.completed),
        None => status.cycles.completed.to_string(),
    }
}

fn position(section: &SectionStatus) -> String {
    let Some(phase) = section.phases.last() else { return String::new() };
    let step =
        phase.steps.iter().rfind(|step| step.state.is_live() || (step.state == StepState::Waiting && step.attempt > 0));
    let path = step.map_or_else(|| phase.name.clone(), |step| format!("{}/{}", phase.name, step.name));
    match section.section {
        SectionKind::Cycle => format!("{} {path}", section.cycle),
        SectionKind::Setup | SectionKind::Cleanup => path,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const AT: &str = "2026-11-24T00:00:00Z";

    fn stalled(phase: RunPhase, reason: &str, validated: bool) -> ConditionStatus {
        let status = RunState { phase, reason: reason.into(), validated, ..RunState::default() };
        let [.., (name, stalled)] = run_conditions(&status);
        assert_eq!(name, condition_type::STALLED);
        stalled
    }

    #[test]
    fn blocked_or_failed_run_is_stalled() {
        let missing = "PermissionDenied";
        assert_eq!(stalled(RunPhase::Validating, missing, false), ConditionStatus::True);
        assert_eq!(stalled(RunPhase::Validating, missing, true), ConditionStatus::False);
        assert_eq!(stalled(RunPhase::Validating, "Validating", false), ConditionStatus::False);
        assert_eq!(stalled(RunPhase::Validating, "Suspended", false), ConditionStatus::False);
        assert_eq!(stalled(RunPhase::Failed, missing, false), ConditionStatus::True);
        assert_eq!(stalled(RunPhase::Aborted, missing, false), ConditionStatus::False);
        assert_eq!(stalled(RunPhase::Succeeded, "CriteriaMet", true), ConditionStatus::False);
    }

    #[test]
    fn message_explains_state_of_step() {
        let activity_of = |step: serde_json::Value| {
            let section = json!({
                "section": "Cycle", "cycle": 1, "startedAt": AT, "deadline": AT,
                "phases": [{"name": "p", "attempt": 1, "firstStartedAt": AT, "startedAt": AT, "steps": [step]}],
            });
            let current = serde_json::from_value(section).unwrap();
            describe_activity(
                None,
                &RunState { current_section: Some(current), ..RunState::default() },
                &Observations::default(),
            )
        };
        let step = |state: &str, blocked: Option<&str>| {
            activity_of(json!({"name": "load", "state": state, "message": "no node", "blockedAt": blocked}))
        };
        assert_eq!(step("Waiting", None), "Step load is waiting for a retry: no node");
        assert_eq!(step("Waiting", Some(AT)), "Step load is waiting: no node");
        assert_eq!(step("Active", None), "Step load is active: no node");
        assert_eq!(step("Failed", None), "");
    }

    #[test]
    fn message_says_why_record_is_not_stored() {
        let section = json!({
            "section": "Cycle", "cycle": 3, "startedAt": AT, "deadline": AT, "phases": [], "outcome": "Succeeded", "finishedAt": AT,
        });
        let status =
            RunState { current_section: Some(serde_json::from_value(section).unwrap()), ..RunState::default() };
        let record = RecordObservation::Failing { message: "exceeded quota: raise the quota of ConfigMaps".into() };
        let message = |cycle: u32| {
            describe_activity(
                None,
                &status,
                &Observations {
                    record_section: (SectionKind::Cycle, cycle),
                    record: record.clone(),
                    ..Observations::default()
                },
            )
        };
        assert!(message(3).ends_with("exceeded quota: raise the quota of ConfigMaps"), "{}", message(3));
        assert_eq!(message(2), "Storing the record", "the failure is about another record");
    }
}
