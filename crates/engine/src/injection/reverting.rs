//! Revert of a fault, and the verification of each target.

use chrono::TimeDelta;

use super::{InjectionMachine, USUAL_INJECT_TIME, describe_missed_target};
use soak_api::{
    Reason,
    spec::fault::Fault,
    status::injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
    text,
};
use soak_plan::protocol::injection::{EntryObservation, InjectionEffect};

/// Time that a deleted injection waits for a Toxiproxy that does not respond. Toxics exist only in the memory of that server.
const TOXIPROXY_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Time after which a field that another client has removed counts as changed by that client. Clients can replace a map or a list item in two
/// steps, and create it again with the value of the fault.
const REMOVAL_CONFIRMATION_TIME: TimeDelta = TimeDelta::seconds(5);

/// Time that the operator tries to revert a fault on a cluster after its credentials changed to another cluster.
const REPLACED_CLUSTER_TIMEOUT: TimeDelta = TimeDelta::minutes(15);

/// Time that a deleted injection waits for the rollback of a Deployment. A run waits two minutes for the deletion of its injections.
const ROLLBACK_TIMEOUT: TimeDelta = TimeDelta::seconds(90);

/// Returns whether the result of a revert shows that the fault was active.
fn proves_injection(revert: &RevertAction, result: EntryState) -> bool {
    match revert {
        // A created object may never have become active. If a fault has nothing to revert, its observation already contains the time at
        // which it was injected.
        RevertAction::Created(_) | RevertAction::Nothing => false,
        RevertAction::Restore { .. } => matches!(result, EntryState::Reverted | EntryState::Superseded),
        RevertAction::Fields { .. }
        | RevertAction::Helper(_)
        | RevertAction::Fill(_)
        | RevertAction::Network(_)
        | RevertAction::Toxic(_) => result == EntryState::Reverted,
    }
}

impl InjectionMachine<'_> {
    /// Reverts the fault on all targets. An entry is final only after the operator has verified the state of its target.
    pub(super) fn advance_reverting(&mut self) {
        self.report_blocked_deletion();
        self.report_late_check();
        let now = self.now;
        let gives_up =
            self.is_deleting() && self.status.revert_started_at.is_some_and(|since| since + TOXIPROXY_TIMEOUT <= now);
        let is_expired = self.status.revert_started_at.is_some_and(|since| now >= since + REPLACED_CLUSTER_TIMEOUT);
        let is_confirmed = self.status.revert_started_at.is_some_and(|since| now >= since + REMOVAL_CONFIRMATION_TIME);
        let awaits_rollback = self.awaits_rollback();
        let (mut pending, mut rolling_back) = (Vec::new(), Vec::new());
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
                (_, Some(EntryObservation::RollingBack { .. })) if awaits_rollback => {
                    entry.reverted_at.get_or_insert(now);
                    rolling_back.push(index);
                    continue;
                }
                (_, Some(EntryObservation::Reverted { message } | EntryObservation::RollingBack { message })) => {
                    (EntryState::Reverted, message.as_str())
                }
                (_, Some(EntryObservation::HelperExited { at, has_lost_target, figures })) => {
                    entry.figures = figures.as_deref().cloned();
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
        }
        pending.append(&mut rolling_back);
        if pending.is_empty() {
            self.end_revert();
        }
        self.effects.extend(pending.into_iter().map(InjectionEffect::Revert));
    }

    /// Returns whether the revert still waits for a rollback. Only a deleted injection does, because the wait would delay a recovery.
    fn awaits_rollback(&mut self) -> bool {
        let is_rolling_back =
            self.observations.entries.values().any(|it| matches!(it, EntryObservation::RollingBack { .. }));
        let since = self.status.revert_started_at.unwrap_or(self.now);
        is_rolling_back && self.is_deleting() && !self.has_reached(since + ROLLBACK_TIMEOUT)
    }

    /// Continues after all entries of the journal have become final.
    fn end_revert(&mut self) {
        let now = self.now;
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

    /// Fails an aborted injection if its fault was overdue and the revert shows that the fault never became active.
    fn report_missed_fault(&mut self) {
        let status = &self.status;
        let is_missed = |entry: &&JournalEntry| {
            entry.injected_at.is_none() && entry.state != EntryState::TargetDeleted && !entry.is_canary
        };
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
}
