//! Cases in which the time to recover is unknown.

use chrono::TimeDelta;

use super::{InjectionMachine, completion::MAX_CHECK_GAP};
use crate::time::outages;
use soak_api::{
    outages::Period,
    status::injection::{EntryState, JournalEntry, RevertAction},
};
use soak_plan::protocol::injection::RecoveryState;

/// Time after the deadline within which the operator reverts a fault, unless its requests fail (L2).
const MAX_REVERT_DELAY: TimeDelta = TimeDelta::seconds(10);

impl InjectionMachine<'_> {
    /// Returns the end of a message about a time to recover that would include a second fault or an interruption of the operator.
    pub(super) fn describe_unknown_recovery_time(&self) -> String {
        let cause = match &self.observations.overlapping_injection {
            Some(other) => format!("{other} affected the same target"),
            None if self.status.had_outage => "the operator was down or its requests failed".into(),
            None if self.has_restored_late() => "the operator could not restore the object in time".into(),
            None if self.has_recovered_before_effect() => {
                "the system was already healthy when the effect appeared".into()
            }
            None if self.has_noticed_lost_target_late() => "the operator noticed the end of the fault too late".into(),
            None => return String::new(),
        };
        format!("; the time to recover is unknown, because {cause}")
    }

    /// Records whether outages make the time to recover unknown. They count in the periods in which the operator had to act: while it injected
    /// the fault, while it reverted the fault, and since it last saw the system unhealthy.
    pub(super) fn judge_outages(&mut self, period: &Period) {
        let (observations, status) = (self.observations, &mut self.status);
        let log = observations.outages.clone().and(&observations.failed_requests);
        // The time to recover lasts at least until the end of the fault.
        let end = status.reverted_at.or(status.deadline).map_or(period.end, |end| end.max(period.end));
        let duration = end - status.journaled_at.unwrap_or(period.start);
        status.had_outage |= outages::hides(log, observations.since, period, duration);
    }

    /// Returns whether a finalizer or a slow controller has delayed the restore of a deleted object.
    fn has_restored_late(&self) -> bool {
        let latest = self.status.deadline.map(|deadline| deadline + MAX_REVERT_DELAY);
        let is_late = |entry: &JournalEntry| latest.is_some() && entry.reverted_at > latest;
        self.status.journal.iter().any(|entry| matches!(entry.revert, RevertAction::Restore { .. }) && is_late(entry))
    }

    /// Returns whether the system had already recovered when the operator learned that a helper had lost its target.
    fn has_noticed_lost_target_late(&self) -> bool {
        let RecoveryState::Healthy { at, unhealthy_at: None } = self.observations.recovery else { return false };
        self.status.journal.iter().max_by_key(|entry| entry.reverted_at).is_some_and(|entry| {
            entry.state == EntryState::TargetDeleted && entry.reverted_at.is_some_and(|end| end + MAX_CHECK_GAP < at)
        })
    }

    /// Returns whether the system became healthy at an unknown time while the injection waited for the effect.
    fn has_recovered_before_effect(&self) -> bool {
        let times = self.status.injected_at.zip(self.status.effect_observed_at);
        self.has_waited_for_effect()
            && times.is_some_and(|(injected_at, effect_at)| injected_at + MAX_CHECK_GAP < effect_at)
            && matches!(self.observations.recovery, RecoveryState::Healthy { unhealthy_at: None, .. })
    }
}
