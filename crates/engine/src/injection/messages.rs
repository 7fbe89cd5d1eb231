//! Events and messages about the end of a fault.

use super::{
    InjectionMachine, ObjectEventType, REVERT_FAILURE_TIME,
    completion::{MAX_CHECK_GAP, describe_entry, latest_message},
};
use crate::set_condition;
use soak_api::{
    ConditionStatus, Reason,
    names::{condition_type, event},
    status::{
        condition,
        injection::{EntryState, JournalEntry, RevertAction},
    },
};

impl InjectionMachine<'_> {
    pub(super) fn report_early_end(&mut self, cause: &str) {
        let message = format!("Fault ended {}: {cause}", self.describe_early_end());
        self.emit_event(ObjectEventType::Warning, event::FAULT_ENDED, message);
    }

    /// Reports a revert that the API server has refused, or that fails for some time. The operator continues to try.
    pub(super) fn report_failing_revert(&mut self, is_refused: bool) {
        let since = self.status.revert_started_at.unwrap_or(self.now);
        let stalled = condition::find(&self.status.conditions, condition_type::STALLED);
        let was_failing = stalled.is_some_and(|condition| condition.status == ConditionStatus::True);
        let message = latest_message(&self.status);
        if message.is_empty() || !(was_failing || is_refused || self.has_reached(since + REVERT_FAILURE_TIME)) {
            return;
        }
        if !was_failing {
            let message = format!("Failed to revert the fault: {message}");
            self.emit_event(ObjectEventType::Warning, event::REVERT_FAILED, message);
        }
        let generation = self.injection.metadata.generation.unwrap_or(0);
        set_condition(
            &mut self.status.conditions,
            condition_type::STALLED,
            ConditionStatus::True,
            &Reason::RevertFailed,
            &message,
            generation,
            self.now,
        );
    }

    /// Reports which targets the operator has reverted. It has reverted nothing if another client has ended the fault.
    pub(super) fn report_revert(&mut self) {
        let (fault, unrestored) = (&self.status.fault, self.describe_unrestored());
        if self.has_reverted() {
            let has_remark = |entry: &&JournalEntry| {
                matches!(entry.revert, RevertAction::Fields { .. })
                    && entry.state == EntryState::Reverted
                    && !entry.message.is_empty()
            };
            let remark = self.status.journal.iter().find(has_remark).map(|entry| format!("; {}", entry.message));
            let message =
                format!("Reverted {fault} on {}{unrestored}{}", self.status.target_summary, remark.unwrap_or_default());
            self.emit_event(ObjectEventType::Normal, event::REVERTED, message);
        } else if !self.has_ended_by_client()
            && self.status.journal.iter().any(|entry| entry.state == EntryState::Superseded)
        {
            let message = format!("Fault had already ended{unrestored}");
            self.emit_event(ObjectEventType::Warning, event::FAULT_ENDED, message);
        }
    }

    /// Returns whether the operator has reverted the fault on a target. A killed pod or a deleted target has nothing to revert.
    pub(super) fn has_reverted(&self) -> bool {
        let is_reverted = |entry: &JournalEntry| match &entry.revert {
            revert if !revert.lasts() => false,
            // Restored fields have another state if another client had already restored them.
            RevertAction::Fields { .. } => true,
            // Another client can have ended the fault on only one of its targets.
            _ => !self.has_ended_by_client() || self.status.journal.iter().filter(|it| !it.is_canary).count() > 1,
        };
        let was_injected = |entry: &&JournalEntry| entry.state == EntryState::Reverted && entry.injected_at.is_some();
        self.status.journal.iter().filter(was_injected).any(is_reverted)
    }

    /// Returns whether another client had ended the fault, or a part of it, before the operator started to revert it.
    fn has_ended_by_client(&self) -> bool {
        self.status.termination_reason == Reason::TargetModified && self.status.failure_message.is_empty()
    }

    /// Returns a phrase that says when a fault ended early, such as `before its deadline`.
    pub(super) fn describe_early_end(&self) -> &'static str {
        let is_late = self.status.deadline.is_some_and(|at| self.status.revert_started_at > Some(at + MAX_CHECK_GAP));
        if is_late || self.was_interrupted_after_deadline() {
            "while the operator could not check it, possibly before its deadline"
        } else {
            "before its deadline"
        }
    }

    /// Returns the end of a message about the processes that the kernel has killed for lack of memory.
    pub(super) fn describe_kills(&self) -> &'static str {
        let figures = self.status.figures();
        match (figures.target_kills > Some(0), figures.stressor_kills > Some(0)) {
            (true, true) => "; the kernel killed the target and the stressor for lack of memory",
            (true, false) => "; the kernel killed the target for lack of memory",
            (false, true) => "; the kernel killed the stressor for lack of memory, but not the target",
            (false, false) => "",
        }
    }

    /// Returns the end of a message about a target that the operator has not restored.
    pub(super) fn describe_unrestored(&self) -> String {
        let is_unrestored =
            |entry: &&JournalEntry| matches!(entry.state, EntryState::Superseded | EntryState::TargetDeleted);
        let entry = self.status.journal.iter().find(is_unrestored);
        entry.map_or_else(String::new, |entry| format!("; {}", describe_entry(entry)))
    }
}
