//! Start of an injection: the wait for its time, the search for targets, and the journal.

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use super::{INJECT_TIMEOUT, InjectionMachine, conditions};
use soak_api::{
    Reason,
    checkpoint::StepState,
    names::event,
    spec::{failureinjection::NoTargetPolicy, fault::Fault},
    status::injection::{InjectionPhase, JournalEntry, RevertAction},
    text,
};
use soak_plan::{
    ObjectEventType,
    patch::fields,
    protocol::{
        injection::{InjectionEffect, TargetSearch},
        observations::CATCH_UP_TIME,
    },
};

/// Interval in which a pending injection checks whether its step has become active.
pub(super) const STEP_CHECK_INTERVAL: TimeDelta = TimeDelta::milliseconds(500);

/// Returns whether the reason of a pending injection is a problem, rather than a normal wait.
fn is_blocking(reason: &Reason) -> bool {
    ![Reason::Pending, Reason::Scheduled, Reason::StepNotActive].contains(reason)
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

impl InjectionMachine<'_> {
    /// Searches for targets after the start time, and stores the journal.
    pub(super) fn advance_pending(&mut self) {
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
        if let Some(index) = plan.forbidden_times.iter().position(|time| time.contains(self.now)) {
            let message = format!("The injection was due in spec.forbiddenTimes[{index}], so no fault was injected");
            return self.finish(InjectionPhase::Skipped, Reason::ForbiddenTime, &message);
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
                let faults = journal.iter().filter(|entry| !entry.is_canary);
                self.status.preview = faults.map(|entry| entry.target.clone()).collect();
                self.status.target_summary = summarize_targets(&self.status.preview);
                if let Some(entry) = journal.iter().find(|entry| would_change_nothing(entry)) {
                    let hint = explain_unchanged_target(&plan.fault);
                    let message = format!("The fault would not change {}{hint}", entry.target.title());
                    return self.finish(InjectionPhase::Failed, Reason::NoChange, &message);
                }
                if let Some(warning) = warning {
                    self.emit_event(ObjectEventType::Warning, event::MANAGED_BY_GITOPS, warning.clone());
                }
                if let Some(entry) = journal.iter().find(|entry| !entry.warning.is_empty()) {
                    self.emit_event(ObjectEventType::Warning, event::PERMISSION_MISSING, entry.warning.clone());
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

    /// Returns whether a pending injection is due, but can't start.
    fn is_blocked(&self) -> bool {
        is_blocking(&self.status.reason) && !self.status.message.is_empty()
    }
}
