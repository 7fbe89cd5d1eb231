//! State machine of an injection. It stores the journal, injects the fault, reverts it and verifies the result (S5 to S9, L2, L3).
//!
//! Like [`crate::decide`], [`decide`] does no I/O. The journal in the status has all data that is needed to revert the fault, even if
//! the spec is invalid.

mod completion;
mod conditions;

#[cfg(test)]
mod tests;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use super::Decision;
use crate::time::clock_skew;
use soak_api::{
    FailureInjection, FailureInjectionStatus, Reason,
    checkpoint::StepState,
    names::{FINALIZER, event},
    spec::{failureinjection::NoTargetPolicy, fault::Fault},
    status::injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
    text,
};
use soak_plan::{
    ObjectEvent, ObjectEventType, PlanError,
    injection::{InjectionPlan, SystemState},
    patch::fields,
    protocol::{
        injection::{EntryObservation, InjectionEffect, InjectionObservations, TargetSearch},
        observations::CATCH_UP_TIME,
    },
};

/// Time that the injection of a fault can take. After it, the fault is reverted.
const INJECT_TIMEOUT: TimeDelta = TimeDelta::seconds(60);
/// Time within which a fault usually becomes active. An injection fails if it is aborted later and its fault is still not active.
pub(crate) const USUAL_INJECT_TIME: TimeDelta = TimeDelta::seconds(10);
/// Time that a deleted injection waits for a Toxiproxy that does not respond. Toxics exist only in the memory of that server.
const TOXIPROXY_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Time after which a field that another client has removed counts as changed by that client. Clients can replace a map or a list item in two
/// steps, and create it again with the value of the fault.
const REMOVAL_CONFIRMATION_TIME: TimeDelta = TimeDelta::seconds(5);
/// Interval in which the condition in `spec.effect` is evaluated.
const EFFECT_CHECK_INTERVAL: TimeDelta = TimeDelta::milliseconds(500);
/// Time after which a revert that still fails is reported.
const REVERT_FAILURE_TIME: TimeDelta = TimeDelta::minutes(1);
/// Time that the operator tries to revert a fault on a cluster after its credentials changed to another cluster.
const REPLACED_CLUSTER_TIMEOUT: TimeDelta = TimeDelta::minutes(15);
/// Interval in which a pending injection checks whether its step has become active.
const STEP_CHECK_INTERVAL: TimeDelta = TimeDelta::milliseconds(500);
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

    /// Searches for targets after the start time, and stores the journal.
    fn advance_pending(&mut self) {
        let plan = match self.plan {
            Ok(plan) => plan,
            Err(error) => return self.finish(InjectionPhase::Failed, Reason::InvalidSpec, &error.to_string()),
        };
        self.status.fault = plan.title();
        if self.is_aborted() {
            return self.abort_pending();
        }
        let queued = self.status.queued_at.unwrap_or(self.now);
        let created = self.created_at().unwrap_or(queued);
        // The starting deadline also applies to the time in which the operator was down.
        let start = self.injection.spec.start_at.map_or(queued, |at| at.max(created));
        if !self.has_reached(start) {
            return self.set_message(
                Reason::Scheduled,
                &format!("The injection starts at {}", conditions::format_time(start)),
            );
        }
        let latest = start + plan.starting_deadline.as_chrono();
        if self.has_reached(latest) {
            let cause =
                if self.status.message.is_empty() { String::new() } else { format!(": {}", self.status.message) };
            let message = format!("The injection did not start within {}{cause}", plan.starting_deadline);
            return self.finish(InjectionPhase::Failed, Reason::StartingDeadlineExceeded, &message);
        }
        if let Some(cause) = &self.observations.kill_switch {
            return self.set_message(Reason::Halted, cause);
        }
        if self.waits_for_step() {
            return;
        }
        if let Some(cause) = &self.observations.yield_reason {
            self.set_message(Reason::Conflict, cause);
            return self.effects.push(InjectionEffect::FindTargets);
        }
        match &self.observations.search {
            None => self.effects.push(InjectionEffect::FindTargets),
            Some(TargetSearch::Targets { journal, matched_targets, warning }) => {
                self.status.matched_targets = *matched_targets;
                self.status.preview = journal.iter().map(|entry| entry.target.clone()).collect();
                self.status.target_summary = summarize_targets(&self.status.preview);
                if let Some(entry) = journal.iter().find(|entry| would_change_nothing(entry)) {
                    let hint = explain_unchanged_target(&plan.fault);
                    let message = format!("The fault would not change {}{hint}", entry.target.title());
                    return self.finish(InjectionPhase::Failed, Reason::NoChange, &message);
                }
                if let Some(warning) = warning {
                    self.emit_event(ObjectEventType::Warning, event::MANAGED_BY_GITOPS, warning.clone());
                }
                if self.injection.spec.dry_run {
                    let message = "The API server accepted the fault in a dry run; no target was changed";
                    return self.finish(InjectionPhase::Skipped, Reason::DryRunSucceeded, message);
                }
                self.status.journal.clone_from(journal);
                self.status.cluster.clone_from(&self.observations.cluster_id);
                self.status.journaled_at = Some(self.now);
                self.status.deadline = Some(self.now + INJECT_TIMEOUT + plan.duration.as_chrono());
                self.status.phase = InjectionPhase::Injecting;
            }
            Some(TargetSearch::NoMatch { message }) => match plan.on_no_target {
                NoTargetPolicy::Fail => self.finish(InjectionPhase::Failed, Reason::NoMatchingTarget, message),
                NoTargetPolicy::Skip => self.finish(InjectionPhase::Skipped, Reason::NoMatchingTarget, message),
                NoTargetPolicy::Wait => {
                    self.set_message(Reason::NoMatchingTarget, message);
                    self.effects.push(InjectionEffect::FindTargets);
                }
            },
            Some(TargetSearch::NotYet { reason, message }) => {
                self.set_waiting_message(reason, message);
                self.effects.push(InjectionEffect::FindTargets);
            }
            Some(TargetSearch::Rejected { reason, message }) => self.finish(InjectionPhase::Failed, reason, message),
        }
    }

    /// Returns whether a run controls the injection, but the step attempt that created it is not active.
    ///
    /// A paused leader or a delayed request can create the injection after the run has given up that attempt and started the next one.
    fn waits_for_step(&mut self) -> bool {
        let owner = self.injection.metadata.owner_references.iter().flatten().next();
        let Some(run) = owner.filter(|_| self.observations.step != Some(StepState::Active)) else { return false };
        // After a restart or an outage, the operator may not have read the run yet.
        if self.observations.interrupted_at().is_none_or(|at| at + CATCH_UP_TIME <= self.now) {
            let message = format!(
                "Run {} has no active step for this injection; to inject the fault without the run, remove metadata.ownerReferences",
                run.name
            );
            self.set_waiting_message(&Reason::StepNotActive, &message);
        }
        !self.has_reached(self.now + STEP_CHECK_INTERVAL)
    }

    /// Records why the injection waits. Keeps a reason such as `PermissionDenied` during the brief wait after the operator restarts.
    fn set_waiting_message(&mut self, reason: &Reason, message: &str) {
        if is_blocking(reason) || !self.is_blocked() {
            self.set_message(reason, message);
        }
    }

    /// Ends an injection that was aborted before it started. If it was due, keeps the reason why it could not start.
    fn abort_pending(&mut self) {
        let mut message = "The injection was aborted before it started".to_owned();
        // If the API server hangs, the search for targets has no result yet.
        let due_at = self.created_at().or(self.status.queued_at).max(self.injection.spec.start_at);
        if self.is_overdue(due_at, self.now) && !self.is_blocked() {
            self.set_message(Reason::ServerUnavailable, "the API server did not respond in time");
        }
        if self.is_blocked() {
            self.status.failure_message = text::cut(&format!("{}: {}", self.status.reason, self.status.message), 1_024);
            message = format!("{message}; it was waiting because of {}", self.status.failure_message);
        }
        self.finish(InjectionPhase::Skipped, Reason::Aborted, &message);
    }

    fn created_at(&self) -> Option<DateTime<Utc>> {
        DateTime::from_timestamp(self.injection.metadata.creation_timestamp.as_ref()?.0.as_second(), 0)
    }

    /// Returns whether a fault that was due at `due_at` should have become active by the time `at`. Downtime of the operator doesn't count.
    fn is_overdue(&self, due_at: Option<DateTime<Utc>>, at: DateTime<Utc>) -> bool {
        due_at.max(self.observations.resumed_at()).is_some_and(|since| since + USUAL_INJECT_TIME <= at)
    }

    /// Fails an aborted injection if its fault was overdue and the revert shows that the fault never became active.
    fn report_missed_fault(&mut self) {
        let status = &self.status;
        let is_missed = |entry: &&JournalEntry| entry.injected_at.is_none() && entry.state != EntryState::TargetDeleted;
        if status.termination_reason == Reason::Aborted
            && status.failure_message.is_empty()
            && !(self.is_drain() && status.injected_at.is_some())
            && self.is_overdue(status.journaled_at, status.revert_started_at.unwrap_or(self.now))
            && let Some(entry) = status.journal.iter().find(is_missed)
        {
            self.report_failure(&describe_missed_target(entry));
        }
    }

    /// Returns whether the fault is a node fault. A drain evicts the pods of the node one after the other.
    fn is_drain(&self) -> bool {
        self.plan.is_ok_and(|plan| matches!(plan.fault, Fault::Node(_)))
    }

    /// Returns whether a pending injection is due, but can't start.
    fn is_blocked(&self) -> bool {
        is_blocking(&self.status.reason) && !self.status.message.is_empty()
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

    /// Fails an aborted injection if its deletions or evictions were blocked, for example by a disruption budget. A drain that has
    /// recently evicted a pod is not blocked.
    fn report_blocked_deletion(&mut self) {
        if self.status.termination_reason != Reason::Aborted || !self.status.failure_message.is_empty() {
            return;
        }
        let recently = self.status.revert_started_at.unwrap_or(self.now) - USUAL_INJECT_TIME;
        let mut blocked = None;
        for (index, entry) in
            self.status.journal.iter().enumerate().filter(|(_, it)| it.revert == RevertAction::Nothing)
        {
            match self.observations.entries.get(&index).filter(|_| entry.state == EntryState::Planned) {
                Some(EntryObservation::NotInjected { .. }) if !entry.message.is_empty() => blocked = Some(entry),
                _ if !self.is_drain() => {}
                // The pod was still terminating.
                Some(EntryObservation::Injected { .. }) => return,
                _ if entry.injected_at > Some(recently) => return,
                _ => {}
            }
        }
        if let Some(entry) = blocked {
            self.report_failure(&describe_missed_target(entry));
        }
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
            self.report_early_end(&message);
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

    /// Reverts the fault on all targets. An entry is final only after the operator has verified the state of its target.
    fn advance_reverting(&mut self) {
        self.report_blocked_deletion();
        self.report_late_check();
        let now = self.now;
        let gives_up =
            self.is_deleting() && self.status.revert_started_at.is_some_and(|since| since + TOXIPROXY_TIMEOUT <= now);
        let is_expired = self.status.revert_started_at.is_some_and(|since| now >= since + REPLACED_CLUSTER_TIMEOUT);
        let is_confirmed = self.status.revert_started_at.is_some_and(|since| now >= since + REMOVAL_CONFIRMATION_TIME);
        let mut pending = Vec::new();
        let mut is_refused = false;
        for (index, entry) in self.status.journal.iter_mut().enumerate().filter(|(_, entry)| !entry.state.is_final()) {
            let (state, message) = match (&entry.revert, self.observations.entries.get(&index)) {
                // The API server may have accepted the request although its result was lost.
                (RevertAction::Nothing, None) if entry.state == EntryState::Planned => {
                    pending.push(index);
                    continue;
                }
                (RevertAction::Nothing, Some(EntryObservation::Injected { at, .. })) => {
                    // The API server reports whole seconds, and its clock can be wrong.
                    entry.injected_at = entry.injected_at.or(self.status.journaled_at.max(Some(now.min(*at))));
                    (EntryState::Reverted, "")
                }
                (_, Some(EntryObservation::NotInjected { message, .. })) => (EntryState::NotInjected, message.as_str()),
                (RevertAction::Nothing, _) => (EntryState::Reverted, ""),
                (_, Some(EntryObservation::Reverted { message })) => (EntryState::Reverted, message.as_str()),
                (_, Some(EntryObservation::HelperExited { at, has_lost_target })) => {
                    // The clock of the node can be wrong.
                    entry.reverted_at = entry.injected_at.map(|start| start.max(*at).min(now));
                    if *has_lost_target {
                        (EntryState::TargetDeleted, "the processes no longer exist")
                    } else {
                        (EntryState::Reverted, "")
                    }
                }
                (_, Some(EntryObservation::TargetModified { message })) => (EntryState::Superseded, message.as_str()),
                (_, Some(EntryObservation::TargetDeleted { message })) => (EntryState::TargetDeleted, message.as_str()),
                (RevertAction::Toxic(_), Some(EntryObservation::Retrying { message })) if gives_up => {
                    (EntryState::TargetDeleted, message.as_str())
                }
                (_, Some(EntryObservation::Ended { message, .. })) if is_confirmed => {
                    (EntryState::Superseded, message.as_str())
                }
                (_, Some(EntryObservation::Irreversible { message })) => (EntryState::LeftBehind, message.as_str()),
                (_, Some(EntryObservation::ClusterChanged { message })) if is_expired => {
                    (EntryState::LeftBehind, message.as_str())
                }
                (_, observation) => {
                    is_refused |= matches!(observation, Some(EntryObservation::Refused { .. }));
                    if let Some(
                        EntryObservation::Retrying { message }
                        | EntryObservation::Ended { message, .. }
                        | EntryObservation::Refused { message }
                        | EntryObservation::ClusterChanged { message },
                    ) = observation
                    {
                        entry.message = text::cut(message, text::MESSAGE);
                    }
                    pending.push(index);
                    continue;
                }
            };
            if entry.state == EntryState::Planned && proves_injection(&entry.revert, state) {
                // The exact start of the fault was never stored.
                entry.injected_at = self.status.journaled_at;
            }
            entry.state = state;
            entry.reverted_at.get_or_insert(now);
            entry.message = text::cut(message, text::MESSAGE);
        }
        if !pending.is_empty() {
            self.report_failing_revert(is_refused);
            self.effects.extend(pending.into_iter().map(InjectionEffect::Revert));
            return;
        }
        if let Some(entry) = self.status.journal.iter().find(|entry| entry.state == EntryState::LeftBehind) {
            let message = format!("The fault remains on {}: {}", entry.target.title(), entry.message);
            return self.finish(InjectionPhase::Failed, Reason::LeftBehind, &message);
        }
        self.status.reverted_at = Some(now);
        // An injection that ended early can have affected some of its targets.
        let affected = self.status.journal.iter().filter_map(|entry| entry.injected_at).max();
        self.status.injected_at = self.status.injected_at.or(affected);
        self.report_missed_fault();
        // If a target has disappeared or was changed, the fault can have ended at any time.
        let is_intact = self.status.journal.iter().all(|entry| entry.state == EntryState::Reverted);
        let due_at = if is_intact { self.status.deadline } else { self.status.injected_at };
        self.judge_outages(&(due_at.unwrap_or(now).min(now)..now));
        self.report_revert();
        // If the check after an interruption got no response, the revert that follows it shows whether the fault had ended.
        if self.observations.has_checked_fault
            && self.was_interrupted_after_deadline()
            && self.status.termination_reason.is_empty()
            && self.status.journal.iter().all(|entry| entry.state == EntryState::Superseded)
        {
            self.status.termination_reason = Reason::TargetModified;
        }
        let ended_early = !self.status.termination_reason.is_empty();
        match self.plan {
            _ if ended_early => self.finish_reverted(None),
            Ok(plan) if plan.recovery.is_some() => self.status.phase = InjectionPhase::Recovering,
            _ => self.finish_reverted(Some(now)),
        }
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

/// Returns whether the reason of a pending injection is a problem, rather than a normal wait.
fn is_blocking(reason: &Reason) -> bool {
    ![Reason::Pending, Reason::Scheduled, Reason::StepNotActive].contains(reason)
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

/// Returns whether the result of a revert shows that the fault was active.
fn proves_injection(revert: &RevertAction, result: EntryState) -> bool {
    match revert {
        // A created object may never have become active. If a fault has nothing to revert, its observation already contains the time at
        // which it was injected.
        RevertAction::Created(_) | RevertAction::Nothing => false,
        RevertAction::Restore { .. } => matches!(result, EntryState::Reverted | EntryState::Superseded),
        RevertAction::Fields { .. } | RevertAction::Helper(_) | RevertAction::Toxic(_) => {
            result == EntryState::Reverted
        }
    }
}

fn would_change_nothing(entry: &JournalEntry) -> bool {
    matches!(&entry.revert, RevertAction::Fields { fields, .. } if fields::is_no_op(fields))
}

/// Returns a hint if a patch contains an empty object. It can be the remainder of a patch that removes fields.
fn explain_unchanged_target(fault: &Fault) -> &'static str {
    fn has_empty_object(value: &Value) -> bool {
        value.as_object().is_some_and(|fields| fields.is_empty() || fields.values().any(has_empty_object))
    }
    match fault {
        Fault::Patch(patch) if has_empty_object(&patch.patch) => {
            "; `kubectl apply` drops null values from a patch, so remove fields with the type JSON or use `--server-side`"
        }
        _ => "",
    }
}

/// Describes the targets in one line.
fn summarize_targets(targets: &[soak_api::status::injection::ObjectRef]) -> String {
    match targets {
        [] => String::new(),
        [one] => text::cut(&one.title(), text::MESSAGE),
        [first, rest @ ..] => text::cut(&format!("{} and {} more", first.title(), rest.len()), text::MESSAGE),
    }
}
