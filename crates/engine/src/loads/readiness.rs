//! Decides when a load is ready, and when it has failed.
//!
//! A wrong URL or script must not cost a night. So a load is ready only when its first requests have succeeded, and fails if they don't.

use chrono::{DateTime, TimeDelta};

use super::{Decision, ticks::RECENT};
use soak_analysis::load::{SCRIPT, Tick, cause};
use soak_api::{
    Reason,
    checkpoint::{Cause, Failure},
    format, text,
};
use soak_api::{
    advice,
    advice::{Author, TestOption},
    status::test_plan::TestPlan,
};
use soak_plan::WorkerState;

/// Time after which a load fails if only failed requests have ended, in milliseconds.
const FAILING_TIME: i64 = 5_000;
/// Time after which a load is ready if no request has ended, in milliseconds. It is longer than the default timeout of a request.
const SILENT_TIME: i64 = 15_000;
/// Time that the workers have for their last responses after the duration, even if the step has a shorter timeout.
const DRAIN_TIME: TimeDelta = TimeDelta::minutes(1);
/// Minimum number of requests for `stopAtFailureRate`.
const MIN_REQUESTS: u64 = 10;
/// Maximum number of failing requests that a message names.
const MAX_NAMED: usize = 6;

impl Decision<'_, '_> {
    /// Records which requests have succeeded, until the load has worked.
    pub(super) fn note_first_requests(&mut self, tick: &Tick) {
        if self.load.has_worked {
            return;
        }
        // The iterations of a k6 script for Redis or Kafka have no requests.
        let has_only_exceptions = self.plan.spec.k6.is_some() && tick.requests.keys().all(|name| name == SCRIPT);
        if has_only_exceptions && tick.started > tick.total().failures {
            self.load.first_requests.insert(String::new(), true);
        }
        for (name, tally) in &tick.requests {
            // A script can contain requests that are meant to fail, so any success counts for it.
            let is_planned = self.checks_each_name() && self.load.totals.requests.contains_key(name);
            let name = if is_planned { name.clone() } else { String::new() };
            // A release can fix an operation, so any status shows that the load reaches the old version.
            let has_reached = self.release.is_some() && tally.causes.keys().any(|cause| is_status(cause));
            *self.load.first_requests.entry(name).or_default() |= tally.successes() > 0 || has_reached;
        }
    }

    /// Returns whether a request with each name must succeed at the start.
    fn checks_each_name(&self) -> bool {
        self.plan.spec.script().is_none() && self.release.is_none()
    }

    /// Updates the readiness of a load that is requested, and enforces its limits.
    pub(super) fn check_progress(&mut self) {
        self.check_first_requests();
        if !self.activation.is_ready {
            self.check_start();
        }
        let recent =
            self.load.recent.total().filter(|it| it.tally.requests >= MIN_REQUESTS && it.until - it.from >= RECENT / 2);
        if let Some((rate, limit)) = recent.and_then(|it| it.tally.failure_rate()).zip(self.plan.stop_at_failure_rate)
            && rate >= limit
            && rate > 0.0
            && self.activation.is_ready
        {
            let (rate, error) = (format::value(rate, "%"), self.describe_error());
            self.activation.failure.get_or_insert(Failure {
                reason: Reason::LoadFailed,
                message: format!("{rate} of the recent requests failed, which reaches stopAtFailureRate{error}"),
                cause: Cause::FailedRequests { load: self.plan.name.clone() }.into(),
                ..Failure::default()
            });
        }
        let origin = self.activation.origin.and_then(DateTime::from_timestamp_millis);
        let needed = self.plan.duration.map_or(TimeDelta::zero(), |duration| duration.as_chrono() + DRAIN_TIME);
        let has_workers = self.activation.slots.iter().any(|slot| !slot.is_done);
        if self.activation.step.is_some()
            && origin.is_some_and(|origin| {
                has_workers && self.is_overdue(origin + self.step.timeout.as_chrono().max(needed))
            })
        {
            let message = format!("had not finished after {}", self.step.timeout);
            self.activation.failure.get_or_insert(Failure { reason: Reason::Timeout, message, ..Failure::default() });
        }
    }

    fn check_first_requests(&mut self) {
        if self.load.has_worked {
            return;
        }
        let Some(origin) = self.activation.origin else { return };
        let slots = &self.activation.slots;
        let elapsed = slots.iter().filter_map(|slot| slot.reported_until).max().map_or(0, |until| until - origin);
        let is_done = slots.iter().all(|slot| slot.is_done);
        let expected = match self.plan.spec.built_in() {
            Some(common) if self.checks_each_name() => common.requests.len(),
            _ => 1,
        };
        let first = &self.load.first_requests;
        let failing: Vec<&str> =
            first.iter().filter(|(_, has_succeeded)| !**has_succeeded).map(|(name, _)| &**name).collect();
        // A request that never ends shows only at its timeout, and one verdict should name all that fail.
        let is_complete = first.len() >= expected || elapsed >= SILENT_TIME;
        match failing[..] {
            // The failures can be the effect of the fault.
            _ if !self.faults.is_empty() => {}
            [] if is_complete => {}
            [_, ..] if is_complete && elapsed >= FAILING_TIME || is_done => {
                let message =
                    describe_failing(&failing, failing.len() < first.len(), TestPlan::author(self.context.test_plan()));
                let hint = self.plan.spec.connection_hint.as_ref().filter(|_| !self.has_got_response());
                let hint = hint.map_or_default(|hint| format!("; {hint}"));
                return self.fail(&format!("{message}{}{hint}", self.describe_error()));
            }
            _ => return,
        }
        self.load.has_worked = true;
        self.load.first_requests.clear();
    }

    fn has_got_response(&self) -> bool {
        let totals = [self.load.totals.total(), self.added.total()];
        totals.iter().any(|it| it.successes() > 0 || it.causes.keys().any(|cause| is_status(cause)))
    }

    fn check_start(&mut self) {
        let slots = self.activation.slots.iter().filter(|slot| !slot.is_done);
        let has_reported = |slot: &&soak_api::checkpoint::Slot| {
            slot.worker.as_ref().is_some_and(|worker| worker.last_tick > 0 && worker.stop_requested_at.is_none())
        };
        let missing = slots.clone().filter(|slot| !has_reported(slot)).count();
        let is_warm = slots.clone().all(|slot| slot.reported_until >= self.activation.warm_until);
        self.activation.is_ready = missing == 0 && self.load.has_worked && is_warm;
        if !self.activation.is_ready && self.activation.message.is_empty() {
            self.activation.message = match missing {
                0 if self.load.has_worked => "warming up".into(),
                0 => "waiting for the first successful requests".into(),
                _ => "waiting for the workers to start".into(),
            };
        }
        if missing > 0 && self.is_overdue(self.activation.requested_at + self.step.pending_timeout.as_chrono()) {
            let observed = &self.context.observations.workers;
            let reason = self.activation.workers().find_map(|it| match &observed.get(&it.number)?.state {
                WorkerState::Pending(failure) | WorkerState::Unreadable(failure) => Some(failure.reason.clone()),
                _ => None,
            });
            let (all, limit, cause) = (self.plan.workers, self.step.pending_timeout, &self.activation.message);
            let message = text::cut(
                &format!("{missing} of {all} workers had not reported after {limit}; {cause}"),
                text::MESSAGE,
            );
            let reason = reason.unwrap_or(Reason::Timeout);
            self.activation.failure.get_or_insert(Failure { reason, message, transient: true, ..Failure::default() });
        }
    }

    /// Returns the latest error as the end of a message.
    pub(super) fn describe_error(&self) -> String {
        let error = self.added.last_error.as_ref().or(self.load.totals.last_error.as_ref());
        error.map_or_else(String::new, |error| format!(": {error}"))
    }
}

fn is_status(name: &str) -> bool {
    cause::to_status(name).or_else(|| cause::to_grpc_code(name)).is_some()
}

/// Names the requests that have never succeeded. If others have, the load can do without them.
fn describe_failing(names: &[&str], have_others_succeeded: bool, author: Author) -> String {
    let listed = &names[..names.len().min(MAX_NAMED)];
    let others = if names.len() > MAX_NAMED { format!(" and {} more", names.len() - MAX_NAMED) } else { String::new() };
    let subject = match listed {
        [""] => String::new(),
        [name] => format!(" with the name {name}"),
        _ => format!(" with the names {}{others}", listed.join(", ")),
    };
    let fix = if have_others_succeeded {
        advice![
            " (to go without, remove them from the load, as ",
            TestOption::Exclude.list(listed),
            " does for ",
            TestOption::Openapi,
            ")"
        ]
        .word(author)
    } else {
        String::new()
    };
    format!("none of the first requests{subject} succeeded{fix}")
}
