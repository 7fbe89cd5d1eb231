//! Failed reconciles of one object, and the delays and outages that follow from them.

use std::time::{Duration, Instant};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use parking_lot::Mutex;

use super::backoff::{self, Backoff};
use soak_api::outages::Outages;
use soak_limits::clock;

/// Time without a successful write after which the operator's view is outdated. A server whose storage is full still answers other requests.
const MAX_WRITE_DELAY: Duration = Duration::from_secs(5);
/// Delays after conflicts.
const CONFLICT_BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(3) };

/// Consecutive errors and conflicts of the reconciles of one object.
#[derive(Debug, Default)]
pub(in crate::controller) struct ReconcileFailures(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    errors: u32,
    conflicts: u32,
    /// End of the backoff after an error, and the version of the object when the backoff started.
    backoff: Option<(Instant, Option<String>)>,
    /// Time at which the operator started trying to write the status.
    writing_since: Option<Instant>,
    outages: Outages,
}

impl ReconcileFailures {
    /// Ends the backoff, because a request succeeded or a server responds again.
    pub(in crate::controller) fn clear(&self) {
        let outages = self.outages();
        *self.0.lock() = Counts { outages, ..Counts::default() };
    }

    /// Returns whether a reconcile has failed since the last success.
    pub(in crate::controller) fn has_errors(&self) -> bool {
        self.0.lock().errors > 0
    }

    /// Records an attempt to write the status. Call [`clear`](Self::clear) after its success.
    pub(in crate::controller) fn start_write(&self, at: Instant) {
        self.0.lock().writing_since.get_or_insert(at);
    }

    /// Returns the periods in which the writes of the object failed.
    pub(in crate::controller) fn outages(&self) -> Outages {
        let counts = self.0.lock();
        let mut outages = counts.outages.clone();
        if let Some(delay) = counts.writing_since.map(|since| since.elapsed()).filter(|it| *it >= MAX_WRITE_DELAY) {
            let now = clock::now();
            if counts.errors > 0 { outages.add(now - delay..now) } else { outages.add_slow_answer(now - delay..now) }
        }
        outages
    }

    pub(super) fn record_error(&self, metadata: &ObjectMeta, backoff: Backoff) -> Duration {
        let mut counts = self.0.lock();
        counts.errors = counts.errors.saturating_add(1);
        let pause = backoff::with_jitter(backoff.after(counts.errors));
        counts.backoff = Some((Instant::now() + pause, metadata.resource_version.clone()));
        pause
    }

    pub(super) fn record_conflict(&self) -> Duration {
        let mut counts = self.0.lock();
        counts.conflicts = counts.conflicts.saturating_add(1);
        backoff::with_jitter(CONFLICT_BACKOFF.after(counts.conflicts))
    }

    /// Returns the remaining backoff after an error. Only a change of the object ends the backoff early. Tasks don't,
    /// because those of the failed reconcile request the next one within milliseconds.
    pub(super) fn remaining_backoff(&self, metadata: &ObjectMeta) -> Option<Duration> {
        let counts = self.0.lock();
        let (until, version) = counts.backoff.as_ref()?;
        let rest = until.saturating_duration_since(Instant::now());
        (!rest.is_zero() && *version == metadata.resource_version).then_some(rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_backs_off_after_error_until_change_or_success() {
        let metadata = |version: &str| ObjectMeta { resource_version: Some(version.into()), ..ObjectMeta::default() };
        let backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };
        let (old, new, failures) = (metadata("12"), metadata("13"), ReconcileFailures::default());
        assert_eq!(failures.remaining_backoff(&old), None);
        let pause = failures.record_error(&old, backoff);
        assert!(failures.remaining_backoff(&old).is_some_and(|rest| rest <= pause), "tasks don't end the backoff");
        assert_eq!(failures.remaining_backoff(&new), None, "a change ends the backoff");
        assert!(failures.record_error(&old, backoff) > pause.mul_f64(1.5), "the delay grows");
        failures.clear();
        assert_eq!(failures.remaining_backoff(&old), None);
    }

    #[test]
    fn status_write_is_outage_only_if_it_fails_for_seconds() {
        for (delay, has_failed) in [(Duration::ZERO, true), (MAX_WRITE_DELAY, false), (MAX_WRITE_DELAY, true)] {
            let failures = ReconcileFailures::default();
            failures.start_write(Instant::now().checked_sub(delay).unwrap());
            if has_failed {
                failures.record_error(&ObjectMeta::default(), CONFLICT_BACKOFF);
            }
            failures.start_write(Instant::now());
            failures.clear();
            let (outages, last_minute) = (failures.outages(), clock::now() - Duration::from_mins(1)..clock::now());
            assert_eq!(outages.ended_at().is_some(), !delay.is_zero());
            assert_eq!(outages.within(&last_minute).is_zero(), delay.is_zero() || !has_failed);
        }
    }
}
