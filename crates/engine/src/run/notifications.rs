//! Notifications about a run. Both the rules for new ones and their limits are here.
//!
//! [`update`] compares the status before and after a decision. A new notification stays in the status until the controller has sent it,
//! so that a crash can only repeat it. A finished run is not written again (S2), so its finalizer shows that notifications are pending.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use crate::{Context, monitor, verdict};
use soak_api::{
    Reason, RunState,
    checkpoint::{
        Notification, NotificationKind, NotificationState, Outcome, RecordRef, RunPhase, SectionKind, TrackedObject,
    },
    names::event,
    spec::{monitor::Severity, notifications::ReceiverType},
    text,
};
use soak_plan::{Effect, object_key};

/// Maximum number of notifications per hour. The verdict doesn't count.
const MAX_PER_HOUR: usize = 10;
/// Time that the operator tries to send a notification.
const RETRY_TIMEOUT: TimeDelta = TimeDelta::hours(1);
/// Time between two repetitions of the active alerts.
const REPEAT_INTERVAL: TimeDelta = TimeDelta::minutes(1);
/// Maximum number of alerts that are repeated.
const MAX_REPEATED: usize = 8;
/// Maximum length of a message in bytes.
const MAX_MESSAGE: usize = 512;

/// Adds the notifications about a decision to the status, and requests the next one.
pub(crate) fn update(status: &mut RunState, context: &mut Context<'_>) {
    let run = context.run;
    if run.spec.notifications.is_none() || run.spec.dry_run || status.attempt == 0 {
        return;
    }
    let initial = RunState::default();
    let before = run.status.as_ref().filter(|before| before.attempt == status.attempt).unwrap_or(&initial);
    if before.phase.is_final() {
        return repeat_alerts(status, context);
    }
    let new = find_new(before, status, context);
    let is_final = status.phase.is_final();
    let state = &mut status.notifications;
    state.pending.retain(|notification| !is_settled(notification, context));
    for notification in new {
        add(notification, status.attempt, state);
        if run.spec.notifications.as_ref().is_some_and(|spec| spec.type_ == ReceiverType::Alertmanager) {
            update_alerts(state, context);
        }
        // Otherwise, the next notification would replace this one even below the limit.
        release(false, state, context);
    }
    release(is_final, state, context);
    // The next run attempt replaces this status immediately.
    let is_replaced = status.rerun_token != context.run.spec.rerun_token;
    if is_final && (is_replaced || is_interrupted(context)) {
        // The next decision doesn't wait for the receiver, so each notification has only one attempt.
        for notification in &status.notifications.pending {
            context.request(Effect::Notify(notification.clone()));
        }
    }
    are_sent(status, context);
    repeat_alerts(status, context);
}

/// Updates the active alerts from the notification that was added last.
fn update_alerts(state: &mut NotificationState, context: &Context<'_>) {
    let Some(new) = state.pending.last() else { return };
    let ends_failures = matches!(new.kind, NotificationKind::Recovered | NotificationKind::RunFinished);
    state.alerts.retain(|old| {
        let is_replaced = (old.kind, &old.subject, old.severity) == (new.kind, &new.subject, new.severity);
        !is_replaced && old.alert_end().map_or(!ends_failures, |end| context.now < end)
    });
    if new.alert_end().is_none_or(|end| context.now < end) {
        state.alerts.push(new.clone());
    }
    if state.alerts.len() > MAX_REPEATED {
        // The alert about failing cycles would end without its repetitions.
        let first = state.alerts.iter().enumerate().min_by_key(|(_, it)| (it.alert_end().is_none(), it.alert_end()));
        state.alerts.remove(first.map_or(0, |(index, _)| index));
    }
}

/// Requests the repetition of the alerts that were sent and have not ended.
fn repeat_alerts(status: &RunState, context: &mut Context<'_>) {
    if is_interrupted(context) {
        return;
    }
    let state = &status.notifications;
    // A finished run keeps its pending notifications, although they were sent.
    let is_waiting =
        |alert: &Notification| !status.phase.is_final() && state.pending.iter().any(|it| it.id == alert.id);
    let is_active = |alert: &&Notification| alert.alert_end().is_none_or(|end| context.now < end) && !is_waiting(alert);
    let active: Vec<Notification> = state.alerts.iter().filter(is_active).cloned().collect();
    let Some(first) = active.first() else { return };
    let last_sent_at = context.observations.alerts_repeated_at.map_or(first.at, |at| at.max(first.at));
    if context.has_reached(last_sent_at + REPEAT_INTERVAL) {
        context.request(Effect::RepeatAlerts(active));
    }
}

/// Returns whether the run was deleted or aborted. The uninstallation of the operator aborts all runs, and neither must wait for the
/// receiver.
fn is_interrupted(context: &Context<'_>) -> bool {
    context.is_deleting() || context.run.spec.abort
}

/// Returns whether a finished run needs its finalizer no longer for its notifications. Otherwise, requests the oldest one.
pub(crate) fn are_finished(status: &RunState, context: &mut Context<'_>) -> bool {
    is_interrupted(context) || are_sent(status, context)
}

/// Returns whether no notification waits for the receiver. Otherwise, requests the oldest one.
fn are_sent(status: &RunState, context: &mut Context<'_>) -> bool {
    let next = status.notifications.pending.iter().find(|notification| !is_settled(notification, context));
    if let Some(next) = next.filter(|next| next.released_at.is_some()) {
        context.request(Effect::Notify(next.clone()));
    }
    next.is_none()
}

/// Returns whether the receiver has accepted or rejected a notification, or has not responded for too long.
fn is_settled(notification: &Notification, context: &mut Context<'_>) -> bool {
    let Some(released_at) = notification.released_at else { return false };
    // The time in which the operator was down doesn't count.
    let since = context.observations.since.map_or(released_at, |since| since.max(released_at));
    context.observations.settled_notifications.contains(&notification.id)
        || context.has_reached(since.min(context.now) + RETRY_TIMEOUT)
}

/// Adds a notification. It replaces an earlier one of the same kind that still waits because of the limit.
fn add(mut notification: Notification, attempt: u32, state: &mut NotificationState) {
    let is_held = |other: &Notification| other.released_at.is_none() && other.kind == notification.kind;
    if let Some(index) = state.pending.iter().position(is_held) {
        notification.omitted = state.pending.remove(index).omitted + 1;
    }
    state.count += 1;
    notification.id = format!("{attempt}-{}", state.count);
    state.pending.push(notification);
}

/// Releases notifications as far as the limit allows. The verdict is sent immediately, together with those that still wait.
fn release(is_final: bool, state: &mut NotificationState, context: &mut Context<'_>) {
    for notification in state.pending.iter_mut().filter(|notification| notification.released_at.is_none()) {
        if !is_final {
            state.counted_at.retain(|at| *at + TimeDelta::hours(1) > context.now && *at <= context.now);
            if let Some(first) = state.counted_at.first().filter(|_| state.counted_at.len() >= MAX_PER_HOUR) {
                return context.wake(*first + TimeDelta::hours(1));
            }
            state.counted_at.push(context.now);
        }
        notification.released_at = Some(context.now);
    }
}

/// Returns the notifications about the changes between two statuses of a run attempt.
fn find_new(before: &RunState, status: &RunState, context: &Context<'_>) -> Vec<Notification> {
    let new = |kind, severity, reason, message: &str| Notification {
        id: String::new(),
        kind,
        at: context.now,
        severity,
        reason,
        message: text::cut(message, MAX_MESSAGE),
        subject: String::new(),
        record: status.current_section.as_ref().map(|it| RecordRef { section: it.section, cycle: it.cycle }),
        omitted: 0,
        released_at: None,
    };
    let mut found = Vec::new();
    let firing = status.alerts.iter().flat_map(|alerts| &alerts.items).filter(|alert| alert.fired_at.is_some());
    for alert in firing {
        let mut known = before.alerts.iter().flat_map(|alerts| &alerts.items);
        let key = |alert: &soak_api::checkpoint::Alert| {
            (alert.fired_at, alert.monitor.clone(), alert.alert.clone(), alert.subject.clone())
        };
        if known.all(|known| key(known) != key(alert)) {
            let message = monitor::describe_alert(alert);
            let subject = format!("{}/{}", alert.monitor, alert.alert);
            found.push(Notification {
                subject,
                ..new(NotificationKind::AlertFiring, alert.severity, Reason::AlertFiring, &message)
            });
        }
    }
    let known_faults = remaining_faults(before);
    let abandoned = abandoned_injections(before, status, context);
    for (subject, message) in remaining_faults(status).into_iter().chain(abandoned) {
        if !known_faults.contains_key(&subject) {
            let kind = NotificationKind::FaultNotReverted;
            found.push(Notification { subject, ..new(kind, Severity::Critical, Reason::LeftBehind, &message) });
        }
    }
    let cycle = status.recent_cycles.last().filter(|_| status.cycles.completed > before.cycles.completed);
    if let Some(cycle) = cycle {
        let record = Some(RecordRef { section: SectionKind::Cycle, cycle: cycle.number });
        let failures = before.cycles.consecutive_failures;
        if cycle.outcome == Outcome::Failed && failures == 0 {
            let reason = cycle.failure.as_ref().map_or_default(|it| it.reason.clone());
            let message = match status.findings.first().filter(|it| status.test_plan.is_some() && !it.kind.is_gap()) {
                Some(finding) => format!("The test has found an error: {}", finding.message),
                None => format!("Cycle {} failed: {}", cycle.number, cycle.reason),
            };
            let kind = NotificationKind::CycleFailed;
            found.push(Notification { record, ..new(kind, Severity::Warning, reason, &message) });
        } else if cycle.outcome == Outcome::Succeeded && failures > 0 {
            let failed = if failures == 1 { "one failed cycle".into() } else { format!("{failures} failed cycles") };
            let message = format!("Cycle {} succeeded after {failed}", cycle.number);
            let kind = NotificationKind::Recovered;
            found.push(Notification { record, ..new(kind, Severity::Info, event::CYCLE_SUCCEEDED.into(), &message) });
        }
    }
    if status.phase.is_final() {
        let (reason, message) = verdict::final_message(status);
        let severity = match status.phase {
            RunPhase::Succeeded => Severity::Info,
            RunPhase::Failed => Severity::Critical,
            _ => Severity::Warning,
        };
        let note = if status.lacks_verdict() { " (no verdict)" } else { "" };
        let summary = soak_api::records::SummaryRecord::from_status(soak_api::records::RunRef::default(), status);
        let untested = soak_findings::find_missing_parts(&summary, &[]).map(|gap| format!("; {}", gap.message));
        let message =
            format!("Run finished as {}{note}: {message}{}", status.phase.as_str(), untested.unwrap_or_default());
        let record = failed_section(&reason, status);
        found.push(Notification { record, ..new(NotificationKind::RunFinished, severity, reason, &message) });
    }
    found
}

/// Returns the section whose failure explains the verdict with this reason.
fn failed_section(reason: &Reason, status: &RunState) -> Option<RecordRef> {
    match reason {
        _ if status.phase == RunPhase::Succeeded => None,
        Reason::SetupFailed => Some(RecordRef { section: SectionKind::Setup, cycle: 0 }),
        Reason::CleanupFailed => Some(RecordRef { section: SectionKind::Cleanup, cycle: 0 }),
        _ => {
            let last = status.recent_cycles.iter().rfind(|cycle| cycle.outcome == Outcome::Failed)?;
            Some(RecordRef { section: SectionKind::Cycle, cycle: last.number })
        }
    }
}

/// Returns messages about the faults that remain after their steps, by the name of the step.
fn remaining_faults(status: &RunState) -> BTreeMap<String, String> {
    let phases = status.current_section.iter().flat_map(|section| &section.phases);
    let steps = phases.flat_map(|phase| phase.steps.iter().map(move |step| (&phase.name, step)));
    let remaining = steps.filter(|(_, step)| step.reason == Reason::LeftBehind);
    remaining.map(|(phase, step)| (format!("{phase}/{}", step.name), step.message.clone())).collect()
}

/// Returns messages about injections that could not be deleted in time, because their faults are not reverted.
fn abandoned_injections(before: &RunState, status: &RunState, context: &Context<'_>) -> BTreeMap<String, String> {
    let observations = context.observations;
    let removed = before.tracked_objects.iter().filter(|object| {
        let is_same_deletion = |other: &TrackedObject| {
            object_key(other) == object_key(object) && other.deletion_requested_at == object.deletion_requested_at
        };
        object.is_injection()
            && object.deletion_requested_at.is_some()
            && !observations.deleted_objects.contains(&object_key(object))
            && !status.tracked_objects.iter().any(is_same_deletion)
    });
    let describe = |object: &TrackedObject| {
        let cause = observations.pending_deletions.get(&object_key(object));
        let cause = cause.map_or_else(String::new, |cause| format!(": {cause}"));
        let name = format!("{}/{}", object.namespace, object.name);
        let message = format!("The fault of FailureInjection {name} was not reverted in time{cause}");
        (name, message)
    };
    removed.map(describe).collect()
}
