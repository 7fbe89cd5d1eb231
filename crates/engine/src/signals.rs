//! Failures that follow a failed signal of an inspector. The operator may have caused them, so they fail nothing, and the run can't succeed.

use chrono::{DateTime, TimeDelta, Utc};

use crate::Context;
use soak_api::{
    Reason, RunState,
    checkpoint::{Alert, Cause, Failure, Outcome, SectionKind, SectionStatus, SentSignal, SignalOutcome, StepState},
    text,
};
use soak_api::{advice::Author, status::test_plan::TestPlan};
use soak_plan::{ObjectEventType, Plan};

/// Time for which results wait for the effect of a signal. An inspector waits half as long.
const MAX_PENDING_TIME: TimeDelta = TimeDelta::seconds(32);
/// Time for which an alert can outlast its cause. `podHealth` reports a restart for a minute.
const ALERT_DELAY: TimeDelta = TimeDelta::seconds(70);

/// Stores the signals whose effect is known.
pub(crate) fn store(status: &mut RunState, context: &mut Context<'_>) {
    let Some(alerts) = &mut status.alerts else { return };
    for signal in context.observations.signals.iter().filter(|it| it.outcome != SignalOutcome::Pending) {
        let is_same = |it: &&mut SentSignal| it.inspection == signal.inspection && it.sent_at == signal.sent_at;
        if let Some(stored) = alerts.signals.iter_mut().find(is_same) {
            stored.outcome = signal.outcome;
        } else {
            alerts.signals.push(signal.clone());
            context.emit_event(
                ObjectEventType::Warning,
                Reason::DisturbedByInspector.as_str(),
                describe(signal, TestPlan::author(context.test_plan())),
            );
        }
    }
}

/// Returns whether results must wait, because a signal may be about to end a container.
pub(crate) fn are_pending(context: &mut Context<'_>) -> bool {
    let pending = context.observations.signals.iter().filter(|it| it.outcome == SignalOutcome::Pending);
    let recent = pending.filter(|it| (context.now - it.sent_at).abs() < MAX_PENDING_TIME);
    recent.map(|it| it.sent_at).max().is_some_and(|at| !context.has_reached(at + MAX_PENDING_TIME))
}

/// Returns a signal that can have caused a failure between two times.
pub(crate) fn find(signals: &[SentSignal], from: DateTime<Utc>, until: DateTime<Utc>) -> Option<&SentSignal> {
    signals.iter().find(|signal| from <= *signal.period().end() && until >= *signal.period().start())
}

/// Returns a signal with whose effect an alert has started and ended.
pub(crate) fn find_for_alert<'a>(
    plan: &Plan,
    signals: &'a [SentSignal],
    alert: &Alert,
    now: DateTime<Utc>,
) -> Option<&'a SentSignal> {
    let monitor = plan.monitors.iter().find(|monitor| monitor.name == alert.monitor)?;
    let is_about_pod = monitor.source.selects_pods() && !alert.subject.is_empty();
    let ended_at = alert.clear_since.or(alert.resolved_at).unwrap_or(now);
    let kept = monitor.rules.iter().find(|rule| rule.name == alert.alert)?.keep_firing_for.as_chrono();
    signals.iter().find(|signal| {
        let period = signal.period();
        period.contains(&alert.since)
            && ended_at <= *period.end() + ALERT_DELAY + kept
            && (!is_about_pod || alert.subject == signal.pod)
    })
}

/// Returns the signal that can have failed the first failed phase of a section. A failed cleanup always counts, because something remains.
pub(crate) fn find_for_section<'a>(signals: &'a [SentSignal], section: &SectionStatus) -> Option<&'a SentSignal> {
    if section.section == SectionKind::Cleanup {
        return None;
    }
    let phase = section.phases.iter().find(|phase| phase.outcome == Some(Outcome::Failed))?;
    let failed = phase.steps.iter().filter(|step| step.state == StepState::Failed && !step.tolerated);
    let first = failed.min_by_key(|step| step.finished_at)?;
    let finished_at = first.finished_at.or(phase.finished_at)?;
    find(signals, first.started_at.unwrap_or(finished_at), finished_at)
}

/// Returns the failure that makes a section inconclusive, instead of the one with `message`.
pub(crate) fn excuse(signal: &SentSignal, message: &str) -> Failure {
    let message = text::cut(&format!("after {} to pod {}: {message}", signal.name, signal.pod), text::MESSAGE);
    Failure { reason: Reason::DisturbedByInspector, message, cause: Cause::Signal.into(), ..Failure::default() }
}

/// Says what has happened after a signal, and how to avoid it.
pub(crate) fn describe(signal: &SentSignal, author: Author) -> String {
    let SentSignal { name, pod, .. } = signal;
    let effect = if signal.has_exited() { "exited on" } else { "did not respond to" };
    let option = soak_findings::without_signals(author).word(author);
    format!(
        "pod {pod} {effect} the {name} with which the inspector measures the heap, so its image got no more signals; set {option}"
    )
}

/// Describes the worst signal of a run.
pub(crate) fn describe_worst(status: &RunState) -> Option<String> {
    status
        .signals()
        .iter()
        .min_by_key(|signal| !signal.has_exited())
        .map(|signal| describe(signal, TestPlan::author(status.test_plan.as_deref())))
}
