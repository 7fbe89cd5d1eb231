//! State machine of an injection. It stores the journal, injects the fault, reverts it and verifies the result (S5 to S9, L2, L3).
//!
//! Like [`crate::decide`], [`decide`] does no I/O. The journal in the status has all data that is needed to revert the fault, even if
//! the spec is invalid.
//!
//! This folder may use the time, but nothing of a run.

mod canary;
mod completion;
mod conditions;
mod messages;
mod pending;
mod recovery_time;
mod reverting;

#[cfg(test)]
mod tests;

use chrono::{DateTime, TimeDelta, Utc};

use super::Decision;
use crate::time::clock_skew;
use soak_api::{
    FailureInjection, FailureInjectionStatus, Reason,
    names::{FINALIZER, event},
    spec::fault::{Fault, FaultLifetime},
    status::injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
    text,
};
use soak_plan::{
    ObjectEvent, ObjectEventType, PlanError,
    injection::{InjectionPlan, SystemState},
    protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations},
};

/// Time that the injection of a fault can take. After it, the fault is reverted.
const INJECT_TIMEOUT: TimeDelta = TimeDelta::seconds(60);
/// Time within which a fault usually becomes active. An injection fails if it is aborted later and its fault is still not active.
pub(crate) const USUAL_INJECT_TIME: TimeDelta = TimeDelta::seconds(10);

/// Interval in which the condition in `spec.effect` is evaluated.
const EFFECT_CHECK_INTERVAL: TimeDelta = TimeDelta::milliseconds(500);
/// Time after which a revert that still fails is reported.
const REVERT_FAILURE_TIME: TimeDelta = TimeDelta::minutes(1);
/// Interval at which a deleted injection checks whether its run has recorded the remaining fault.
const RUN_CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(5);

/// Next status of an injection and the effects to perform.
pub type InjectionDecision = Decision<FailureInjectionStatus, InjectionEffect>;

/// Decides what an injection does next. With the returned status and the same observations, the status stays the same.
pub fn decide(
    plan: Result<&InjectionPlan, &PlanError>,
    injection: &FailureInjection,
    observations: &InjectionObservations,
    now: DateTime<Utc>,
) -> InjectionDecision {
    let mut machine = InjectionMachine {
        plan,
        injection,
        observations,
        now,
        status: injection.status.clone().unwrap_or_default(),
        effects: Vec::new(),
        wake_at: None,
    };
    machine.advance();
    InjectionDecision { status: machine.status, effects: machine.effects, wake_at: machine.wake_at }
}

/// Inputs and results of one decision.
struct InjectionMachine<'a> {
    plan: Result<&'a InjectionPlan, &'a PlanError>,
    injection: &'a FailureInjection,
    observations: &'a InjectionObservations,
    now: DateTime<Utc>,
    status: FailureInjectionStatus,
    effects: Vec<InjectionEffect>,
    wake_at: Option<DateTime<Utc>>,
}

impl InjectionMachine<'_> {
    fn advance(&mut self) {
        let has_finalizer = self.injection.metadata.finalizers.iter().flatten().any(|it| it == FINALIZER);
        let has_no_journal = self.status.journal.is_empty();
        if self.status.phase.is_final() || (self.is_deleting() && has_no_journal) {
            return self.advance_finished(has_finalizer);
        }
        if !has_finalizer && has_no_journal {
            return self.effects.push(InjectionEffect::AddFinalizer);
        }
        self.status.queued_at.get_or_insert(self.now);
        self.correct_times();
        self.status.effect_observed_at = self.status.effect_observed_at.or(self.observations.effect_observed_at);
        loop {
            let before = self.status.phase;
            match before {
                InjectionPhase::Pending => self.advance_pending(),
                InjectionPhase::Injecting => self.advance_injecting(),
                InjectionPhase::Injected => self.advance_injected(),
                InjectionPhase::Reverting => self.advance_reverting(),
                InjectionPhase::Recovering => self.advance_recovering(),
                InjectionPhase::Recovered | InjectionPhase::Failed | InjectionPhase::Skipped => {}
            }
            if self.status.phase == before {
                break;
            }
            // The next phase requests the effects that are still needed.
            self.effects.retain(|effect| matches!(effect, InjectionEffect::EmitEvent(_)));
        }
        if self.status.phase.is_final() {
            self.status.finished_at.get_or_insert(self.now);
            self.advance_finished(has_finalizer);
        } else if !has_finalizer && !self.is_deleting() {
            // A client has removed the finalizer, for example with `kubectl replace`.
            self.effects.push(InjectionEffect::AddFinalizer);
        }
        conditions::update(self);
    }

    /// Corrects times that were written by an operator whose clock was ahead. The duration of the fault does not change.
    fn correct_times(&mut self) {
        let status = &mut self.status;
        let past = [&mut status.queued_at, &mut status.revert_started_at, &mut status.reverted_at];
        for at in past.into_iter().flatten() {
            clock_skew::limit(at, self.now);
        }
        let moved = |at: &mut Option<DateTime<Utc>>| at.as_mut().map(|at| clock_skew::limit(at, self.now));
        let (journaled, injected) = (moved(&mut status.journaled_at), moved(&mut status.injected_at));
        if let (Some(deadline), Some(ahead)) = (&mut status.deadline, injected.or(journaled)) {
            *deadline -= ahead;
        }
    }

    /// Removes the finalizer of a finished injection and deletes the injection after its TTL.
    fn advance_finished(&mut self, has_finalizer: bool) {
        if has_finalizer && self.observations.is_awaited && self.status.reason == Reason::LeftBehind {
            // If the injection disappeared now, its run would assume that the fault was reverted.
            self.has_reached(self.now + RUN_CHECK_INTERVAL);
        } else if has_finalizer {
            self.effects.push(InjectionEffect::RemoveFinalizer);
        }
        if let (Some(ttl), Some(finished)) = (self.injection.spec.ttl_after_finished, self.status.finished_at)
            && !self.is_deleting()
            && self.status.reason != Reason::LeftBehind
            && self.has_reached(finished + ttl.as_chrono())
        {
            self.effects.push(InjectionEffect::Delete);
        }
    }

    /// Returns whether a fault that was due at `due_at` should have become active by the time `at`. Downtime of the operator doesn't count.
    fn is_overdue(&self, due_at: Option<DateTime<Utc>>, at: DateTime<Utc>) -> bool {
        due_at.max(self.observations.resumed_at()).is_some_and(|since| since + USUAL_INJECT_TIME <= at)
    }

    /// Injects the fault into all targets of the journal.
    fn advance_injecting(&mut self) {
        let is_unchanged = self.status.journal.iter().all(|entry| entry.state == EntryState::Planned);
        if self.observations.yield_reason.is_some() && is_unchanged {
            self.status.journal.clear();
            (self.status.journaled_at, self.status.deadline) = (None, None);
            self.status.phase = InjectionPhase::Pending;
            return;
        }
        let mut failure = None;
        let mut terminating = None;
        let mut pending = Vec::new();
        for (index, entry) in self.status.journal.iter_mut().enumerate() {
            if entry.state != EntryState::Planned {
                continue;
            }
            let mut observation = self.observations.entries.get(&index);
            if let (Some(EntryObservation::Created { uid, state }), RevertAction::Created(created)) =
                (observation, &mut entry.revert)
            {
                created.object.uid.clone_from(uid);
                observation = Some(state);
            }
            match observation {
                Some(EntryObservation::Injected { message, .. }) if entry.is_canary => canary::finish(entry, message),
                Some(EntryObservation::Injected { at, message }) => {
                    entry.state = EntryState::Injected;
                    entry.injected_at = Some(*at);
                    entry.message = text::cut(message, text::MESSAGE);
                }
                Some(EntryObservation::NotInjected { reason, message }) => {
                    entry.state = EntryState::NotInjected;
                    entry.message = text::cut(message, text::MESSAGE);
                    failure = failure.or(Some((reason.clone(), message.clone())));
                }
                Some(EntryObservation::Failed { reason, message }) => {
                    entry.message = text::cut(message, text::MESSAGE);
                    failure = failure.or(Some((reason.clone(), message.clone())));
                }
                observation => {
                    if let Some(
                        EntryObservation::Retrying { message } | EntryObservation::Terminating { message, .. },
                    ) = observation
                    {
                        entry.message = text::cut(message, text::MESSAGE);
                    }
                    if let Some(EntryObservation::Terminating { until, .. }) = observation {
                        terminating = terminating.max(Some(*until));
                    }
                    pending.push(index);
                }
            }
        }
        let mut pending = canary::next_entries(&self.status.journal, pending);
        if let Some(limit) = self.limit_of_turn() {
            pending.truncate(1);
            terminating = terminating.map(|until| until.min(limit));
        }
        if let Some((reason, message)) = failure {
            return self.start_reverting(reason, Some(&message));
        }
        if let Some(entry) = self.find_stuck_entry().filter(|_| self.is_aborted()) {
            return self.start_reverting(Reason::Aborted, Some(&describe_missed_target(entry)));
        }
        if self.revert_if_interrupted() {
            return;
        }
        // The deadline includes the time to inject, which grows by the grace period of the targets.
        let duration = self.plan.map_or(TimeDelta::zero(), |plan| plan.duration.as_chrono());
        let extended = terminating.map(|until| until + INJECT_TIMEOUT + duration);
        self.status.deadline = self.status.deadline.max(extended);
        let latest = match (self.plan, self.status.deadline) {
            (Ok(_), Some(deadline)) => deadline - duration,
            _ => self.status.journaled_at.unwrap_or(self.now) + INJECT_TIMEOUT,
        };
        if !pending.is_empty() && self.has_reached(latest) {
            let message =
                pending.first().and_then(|index| self.status.journal.get(*index)).map_or_else(String::new, |entry| {
                    format!(
                        "Failed to inject the fault into {} within one minute: {}",
                        entry.target.title(),
                        if entry.message.is_empty() { "the request has not finished" } else { &entry.message }
                    )
                });
            return self.start_reverting(Reason::InjectionTimeout, Some(&message));
        }
        if !pending.is_empty() {
            // A replacement can be ready before the target has terminated.
            if terminating.is_some() {
                self.check_effect();
            }
            self.effects.extend(pending.into_iter().map(InjectionEffect::Inject));
            return;
        }
        let injected = self.status.journal.iter().filter_map(|entry| entry.injected_at).max().unwrap_or(self.now);
        self.status.injected_at = Some(injected);
        // If the spec is invalid, the deadline does not change.
        if let Ok(plan) = self.plan {
            self.status.deadline = Some(injected + plan.duration.as_chrono());
        }
        self.judge_outages(&(self.status.journaled_at.unwrap_or(injected)..injected));
        self.status.phase = InjectionPhase::Injected;
        let message = format!("Injected {} into {}", self.status.fault, self.status.target_summary);
        self.emit_event(ObjectEventType::Normal, event::INJECTED, message);
    }

    /// Returns the time until which the next pod can wait for its turn, if the fault replaces one pod at a time.
    fn limit_of_turn(&self) -> Option<DateTime<Utc>> {
        let plan = self.plan.ok().filter(|plan| matches!(&plan.fault, Fault::PodKill(kill) if kill.one_by_one))?;
        let previous = self.status.journal.iter().filter_map(|entry| entry.injected_at).max();
        Some(previous.or(self.status.journaled_at)? + plan.recovery.as_ref()?.timeout.as_chrono())
    }

    /// Returns the journal entry of a target whose fault is overdue. Ignores deletions of pods, because they can last for a grace period.
    fn find_stuck_entry(&self) -> Option<&JournalEntry> {
        let is_stuck = |entry: &&JournalEntry| {
            let deletes_pod = deletes(&entry.revert) && entry.target.kind == "Pod";
            entry.state == EntryState::Planned && !entry.message.is_empty() && !deletes_pod
        };
        let is_late = self.status.journaled_at.is_some_and(|at| at + USUAL_INJECT_TIME <= self.now);
        // These faults become active on all targets at once, unless a request fails.
        let is_partial = self
            .status
            .journal
            .iter()
            .any(|entry| entry.injected_at.is_some() && (is_immediate(&entry.revert) || deletes(&entry.revert)));
        self.status.journal.iter().find(is_stuck).filter(|_| is_late || is_partial)
    }

    /// The fault exists until its deadline, or until a user, another client or the target ends it.
    fn advance_injected(&mut self) {
        // The result of an aborted injection must not depend on the time of its latest check.
        let is_urgent = self.is_deleting() || self.observations.kill_switch.is_some();
        if self.is_aborted() && !is_urgent && self.is_ended_by_revert() && !self.observations.has_checked_fault {
            return self.check_fault();
        }
        for (index, entry) in self.status.journal.iter_mut().enumerate() {
            let has_failed = matches!(self.observations.entries.get(&index), Some(EntryObservation::Retrying { .. }));
            entry.needs_check = has_failed && self.observations.has_checked_fault;
        }
        for observation in self.observations.entries.values() {
            if let EntryObservation::Failed { reason, message } = observation {
                return self.start_reverting(reason, Some(message));
            }
        }
        if let Some((by_client, message)) = self.find_end() {
            let ends_by_itself =
                self.plan.is_ok_and(|plan| matches!(plan.fault.lifetime(), FaultLifetime::UntilDone(_)));
            if by_client || !ends_by_itself {
                self.report_early_end(&message);
            }
            if by_client {
                return self.start_reverting(Reason::TargetModified, None);
            }
        }
        if self.revert_if_interrupted() {
            return;
        }
        let deadline = self.status.deadline.unwrap_or(self.now);
        if let Some(timeout) = self.pending_effect().map(|effect| effect.timeout)
            && self.plan.is_ok_and(|plan| plan.duration.is_zero())
            && !self.has_reached(deadline + timeout.as_chrono())
        {
            self.check_effect();
            // `recovery.timeout` can expire before a late effect appears.
            let recovery = self.plan.ok().and_then(|plan| plan.recovery.as_ref());
            if recovery.is_some_and(|recovery| self.has_reached(deadline + recovery.timeout.as_chrono())) {
                self.effects.push(InjectionEffect::CheckRecovery);
            }
            return;
        }
        let is_due = self.has_reached(deadline);
        if !is_due {
            self.check_effect();
        }
        if self.find_end().is_none() {
            if !is_due || self.needs_last_check() {
                return self.check_fault();
            }
            if self.may_have_missed_effect() {
                return self.check_effect();
            }
        }
        self.status.phase = InjectionPhase::Reverting;
        self.status.revert_started_at = Some(self.now);
    }

    fn check_fault(&mut self) {
        let entries = self.revertible_entries();
        self.effects.extend(entries.into_iter().map(InjectionEffect::CheckFault));
    }

    /// Returns the indexes of the journal entries that have something to revert.
    fn revertible_entries(&self) -> Vec<usize> {
        let entries = self.status.journal.iter().enumerate();
        entries.filter(|(_, entry)| entry.revert != RevertAction::Nothing).map(|(index, _)| index).collect()
    }

    /// Returns whether another client has ended the fault, and how it ended. Returns `None` if the fault continues: no client has ended
    /// any part of it, and it still exists on a target.
    fn find_end(&self) -> Option<(bool, String)> {
        let end = |index: &usize| match self.observations.entries.get(index) {
            Some(EntryObservation::Ended { by_client, message }) => Some((*by_client, message.clone())),
            _ => None,
        };
        let entries = self.revertible_entries();
        let (by_client, message) = entries.iter().filter_map(end).max_by_key(|(by_client, _)| *by_client)?;
        (by_client || entries.iter().all(|index| end(index).is_some())).then_some((by_client, message))
    }

    /// Returns whether the operator was down, or could not watch its cluster, after the deadline.
    fn was_interrupted_after_deadline(&self) -> bool {
        self.observations.interrupted_at() > self.status.deadline
    }

    /// Returns whether a fault that still exists may have had its effect while the operator was down. The revert then waits for one more
    /// evaluation.
    fn may_have_missed_effect(&self) -> bool {
        let InjectionObservations { has_checked_fault, has_checked_effect, .. } = *self.observations;
        self.was_interrupted_after_deadline()
            && has_checked_fault
            && !has_checked_effect
            && self.pending_effect().is_some()
    }

    /// Returns whether another client may have ended the fault since the latest check. After the revert has started, the targets no
    /// longer show which client restored them.
    fn needs_last_check(&self) -> bool {
        self.is_ended_by_revert() && !self.observations.has_checked_fault
    }

    /// Returns whether the fault lasts until it is reverted.
    fn is_ended_by_revert(&self) -> bool {
        !self.status.journal.is_empty() && self.status.journal.iter().all(|entry| entry.revert.lasts())
    }

    /// Returns whether the fault ended when it was injected, but the injection then waited for the effect.
    fn has_waited_for_effect(&self) -> bool {
        self.plan.is_ok_and(|plan| plan.duration.is_zero() && plan.effect.is_some())
    }

    /// Returns the effect in the spec, unless the fault already had it.
    fn pending_effect(&self) -> Option<&SystemState> {
        self.plan.ok()?.effect.as_ref().filter(|_| self.status.effect_observed_at.is_none())
    }

    /// Requests an evaluation of the pending effect, and schedules the next one.
    fn check_effect(&mut self) {
        if self.pending_effect().is_some() {
            self.effects.push(InjectionEffect::CheckEffect);
            self.has_reached(self.now + EFFECT_CHECK_INTERVAL);
        }
    }

    fn is_aborted(&self) -> bool {
        self.observations.is_aborted(self.injection)
    }

    fn is_deleting(&self) -> bool {
        self.injection.metadata.deletion_timestamp.is_some()
    }

    /// Returns whether `at` has passed. Otherwise, schedules a decision for that time.
    fn has_reached(&mut self, at: DateTime<Utc>) -> bool {
        let reached = at <= self.now;
        if !reached {
            self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
        }
        reached
    }

    fn set_message(&mut self, reason: impl Into<Reason>, message: &str) {
        self.status.reason = reason.into();
        self.status.message = text::cut(message, 1_024);
    }

    fn emit_event(&mut self, type_: ObjectEventType, reason: &str, message: String) {
        self.effects.push(InjectionEffect::EmitEvent(ObjectEvent { type_, reason: reason.into(), message }));
    }
}

fn describe_missed_target(entry: &JournalEntry) -> String {
    format!("The fault was not injected before the abort: {}", completion::describe_entry(entry))
}

/// Returns whether a single request injects or reverts a fault.
const fn is_immediate(revert: &RevertAction) -> bool {
    matches!(revert, RevertAction::Fields { .. } | RevertAction::Toxic(_))
}

/// Returns whether a fault deletes its target.
const fn deletes(revert: &RevertAction) -> bool {
    matches!(revert, RevertAction::Nothing | RevertAction::Restore { .. })
}
