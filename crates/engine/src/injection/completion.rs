//! Early and regular ends of an injection.

use chrono::{DateTime, TimeDelta, Utc};

use super::{InjectionMachine, ObjectEventType};
use soak_api::{
    FailureInjectionStatus, Reason,
    names::event,
    spec::fault::Fault,
    status::injection::{EntryState, FaultFigures, InjectionPhase, JournalEntry, Shortfall},
    text,
};
use soak_plan::protocol::{
    injection::{EntryObservation, InjectionEffect, RecoveryState},
    observations::CATCH_UP_TIME,
};

/// Time within which the operator usually notices a change of a fault or of the health of the system.
pub(super) const MAX_CHECK_GAP: TimeDelta = TimeDelta::seconds(5);

/// Additional time to wait after `recovery.timeout` if the operator can't read or confirm the health of the system.
const UNKNOWN_HEALTH_TIMEOUT: TimeDelta = TimeDelta::minutes(5);

/// Returns the message of a journal entry with the name of its target.
pub(super) fn describe_entry(entry: &JournalEntry) -> String {
    let title = entry.target.title();
    if entry.message.contains(&title) { entry.message.clone() } else { format!("{title}: {}", entry.message) }
}

/// Returns the message of the first unfinished journal entry that has one.
pub(super) fn latest_message(status: &FailureInjectionStatus) -> String {
    let unfinished = status.journal.iter().filter(|entry| !entry.state.is_final() && !entry.message.is_empty());
    unfinished.map(describe_entry).next().unwrap_or_default()
}

impl InjectionMachine<'_> {
    /// Reverts the fault if the injection was deleted or aborted, or if the kill switch is on. Returns whether that is the case.
    pub(super) fn revert_if_interrupted(&mut self) -> bool {
        let reason = if self.is_deleting() {
            Reason::Deleted
        } else if self.is_aborted() {
            Reason::Aborted
        } else if self.observations.kill_switch.is_some() {
            Reason::Halted
        } else {
            return false;
        };
        self.start_reverting(reason, None);
        true
    }

    /// Starts to revert the fault. With a `failure`, the injection fails after that.
    pub(super) fn start_reverting(&mut self, reason: impl Into<Reason>, failure: Option<&str>) {
        self.status.termination_reason = reason.into();
        if let Some(failure) = failure {
            self.report_failure(failure);
        }
        self.status.revert_started_at = Some(self.now);
        self.status.phase = InjectionPhase::Reverting;
    }

    /// Stores the failure message and emits an event. The injection phase becomes `Failed` when the revert finishes.
    pub(super) fn report_failure(&mut self, failure: &str) {
        self.status.failure_message = text::cut(failure, 1_024);
        let message = format!("{}: {failure}", self.status.termination_reason);
        self.emit_event(ObjectEventType::Warning, event::INJECTION_FAILED, message);
    }

    /// Reports a fault that has ended early while the operator could not check it.
    pub(super) fn report_late_check(&mut self) {
        for (index, observation) in &self.observations.entries {
            let (EntryObservation::Checked(end), Some(entry)) = (observation, self.status.journal.get_mut(*index))
            else {
                continue;
            };
            entry.needs_check = false;
            let has_own_reason = ![Reason::None, Reason::Aborted].contains(&self.status.termination_reason);
            let decisive_end = if has_own_reason { None } else { end.as_deref() };
            match decisive_end {
                Some(EntryObservation::Failed { reason, message }) => self.start_reverting(reason, Some(message)),
                Some(EntryObservation::Ended { by_client: true, message }) => {
                    self.start_reverting(Reason::TargetModified, None);
                    self.report_early_end(message);
                }
                _ => {}
            }
        }
    }

    /// Waits until the system is healthy after the fault was reverted.
    pub(super) fn advance_recovering(&mut self) {
        if self.is_deleting() || self.is_aborted() {
            return self.finish(
                InjectionPhase::Recovered,
                if self.is_deleting() { Reason::Deleted } else { Reason::Aborted },
                "The fault was reverted; the operator did not wait for the recovery",
            );
        }
        let timeout = self.plan.ok().and_then(|plan| plan.recovery.as_ref()).map(|recovery| recovery.timeout);
        let Some(timeout) = timeout else { return self.finish_reverted(None) };
        let ended_at = if self.has_waited_for_effect() { self.status.injected_at } else { self.status.reverted_at };
        let deadline = ended_at.unwrap_or(self.now) + timeout.as_chrono();
        if let RecoveryState::Healthy { at, unhealthy_at } = self.observations.recovery {
            self.judge_outages(&(unhealthy_at.max(self.status.reverted_at).unwrap_or(at)..at));
        }
        let detail = match &self.observations.recovery {
            RecoveryState::Healthy { at, unhealthy_at } if unhealthy_at.is_none_or(|at| at < deadline) => {
                return self.finish_reverted(Some(*at));
            }
            RecoveryState::Unreadable { message } if self.now >= deadline + UNKNOWN_HEALTH_TIMEOUT => {
                let message = format!("The fault has ended, but the operator could not check the recovery: {message}");
                return self.finish(InjectionPhase::Failed, Reason::ClusterUnreachable, &message);
            }
            RecoveryState::Unhealthy { message }
            | RecoveryState::Unconfirmed { message }
            | RecoveryState::Unreadable { message } => message.clone(),
            RecoveryState::Healthy { .. } => "the system recovered too late, or its cluster did not respond".into(),
            // The latest message remains until the next check.
            _ if self.status.reason == Reason::Recovering => self.status.message.clone(),
            RecoveryState::Unknown => String::new(),
        };
        // The system may have recovered while the operator could not check it.
        let latest = self.observations.interrupted_at().map_or(deadline, |at| deadline.max(at + CATCH_UP_TIME));
        // After a late effect, the checks need a few seconds to confirm that the system stays healthy.
        let checks_started_at = if self.has_waited_for_effect() { self.status.reverted_at } else { None };
        let latest = checks_started_at.map_or(latest, |at| latest.max(at + MAX_CHECK_GAP));
        let is_known = match self.observations.recovery {
            RecoveryState::Healthy { .. } | RecoveryState::Unhealthy { .. } => true,
            RecoveryState::Unconfirmed { .. } => self.now >= deadline + UNKNOWN_HEALTH_TIMEOUT,
            RecoveryState::Unknown | RecoveryState::Unreadable { .. } => false,
        };
        if self.has_reached(latest) && is_known {
            let cause = if detail.is_empty() { String::new() } else { format!(": {detail}") };
            let message = format!(
                "The fault has ended, but the system was not healthy within {timeout}{cause}{}",
                self.describe_unknown_recovery_time()
            );
            return self.finish(InjectionPhase::Failed, Reason::NotRecovered, &message);
        }
        self.set_message(Reason::Recovering, &detail);
        self.effects.push(InjectionEffect::CheckRecovery);
    }

    /// Ends an injection whose fault was reverted. `healthy_at` is `None` if the operator didn't wait for the recovery.
    pub(super) fn finish_reverted(&mut self, healthy_at: Option<DateTime<Utc>>) {
        if !self.status.failure_message.is_empty() {
            let (reason, failure) = (self.status.termination_reason.clone(), self.status.failure_message.clone());
            return self.finish(InjectionPhase::Failed, reason, &failure);
        }
        let unknown_time = self.describe_unknown_recovery_time();
        let is_measured = unknown_time.is_empty() && self.pending_effect().is_none();
        if is_measured && let Some((injected, at)) = self.status.injected_at.zip(healthy_at) {
            let seconds = (at - injected).as_seconds_f64().max(0.0);
            self.status.time_to_recover_seconds = Some((seconds * 1_000.0).round() / 1_000.0);
            self.status.time_to_recover = format!("{seconds:.1}s");
        }
        self.status.recovered_at = healthy_at;
        let has_recovery = self.plan.is_ok_and(|plan| plan.recovery.is_some());
        let ended_early = format!("The fault ended {}", self.describe_early_end());
        self.status.shortfall = self.find_shortfall();
        let is_void = self.status.shortfall.is_some_and(Shortfall::voids_fault);
        let fell_short = self.status.describe_shortfall().map(|clause| format!("The fault has ended, but {clause}"));
        let (reason, message) = match &self.status.termination_reason {
            Reason::None if self.pending_effect().is_some() => (
                Reason::NoEffect,
                "The fault has ended, but the operator never found the condition in spec.effect true",
            ),
            Reason::None if let Some(message) = &fell_short => {
                (if is_void { Reason::NoEffect } else { Reason::Recovered }, message.as_str())
            }
            Reason::None if has_recovery => (Reason::Recovered, "The fault has ended and the system is healthy"),
            Reason::None => (Reason::Recovered, "The fault has ended"),
            Reason::Aborted => (Reason::Aborted, "The injection was aborted"),
            Reason::Deleted => (Reason::Deleted, "The injection was deleted"),
            Reason::Halted => (Reason::Halted, "The kill switch ended the injection"),
            Reason::TargetModified => (Reason::TargetModified, ended_early.as_str()),
            reason => (reason.clone(), "The injection ended early"),
        };
        let reverted = match &self.status.termination_reason {
            reason if reason.is_empty() || !self.has_reverted() => "",
            Reason::TargetModified => ", and the operator reverted what remained",
            _ => " and the fault was reverted",
        };
        let unrestored = self.describe_unrestored();
        let peers = self.status.figures().describe_peers().map_or_default(|it| format!("; affected peers: {it}"));
        let message = format!("{message}{reverted}{unrestored}{unknown_time}{}{peers}", self.describe_kills());
        self.finish(InjectionPhase::Recovered, reason, &message);
    }

    /// Returns how a reverted fault has done less than its spec says.
    fn find_shortfall(&self) -> Option<Shortfall> {
        let is_lost = |entry: &JournalEntry| {
            entry.state == EntryState::TargetDeleted
                && entry.injected_at.is_some()
                && entry.revert.network_arguments().is_some()
        };
        if self.status.figures().replaced_peer.is_some() {
            return Some(Shortfall::PeerReplaced);
        }
        let has_sent_dose = self.plan.is_ok_and(|plan| matches!(plan.fault, Fault::Clients(_)))
            && self.status.termination_reason.is_empty();
        let FaultFigures { clients, responses, proxy, .. } = self.status.figures();
        if has_sent_dose && clients.unwrap_or(0) == 0 {
            return Some(Shortfall::NoClient);
        }
        if has_sent_dose && proxy.is_some() && responses.unwrap_or(0) <= clients.unwrap_or(0) / 2 {
            return Some(Shortfall::Proxied);
        }
        if self.status.saw_no_packet() {
            let is_allowed = self.plan.is_ok_and(|plan| matches!(&plan.fault, Fault::Network(it) if it.allow_no_peers));
            return Some(if is_allowed { Shortfall::NoPeer } else { Shortfall::NoPacket });
        }
        self.status.journal.iter().any(is_lost).then_some(Shortfall::TargetLost)
    }

    /// Sets the final phase of the injection.
    pub(super) fn finish(&mut self, phase: InjectionPhase, reason: impl Into<Reason>, message: &str) {
        self.status.phase = phase;
        self.set_message(reason, message);
        if phase == InjectionPhase::Failed && self.status.failure_message.is_empty() {
            self.status.failure_message = text::cut(message, 1_024);
            self.emit_event(
                ObjectEventType::Warning,
                event::INJECTION_FAILED,
                format!("{}: {message}", self.status.reason),
            );
        }
    }
}
