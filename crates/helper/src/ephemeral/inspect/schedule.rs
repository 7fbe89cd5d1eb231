//! Times at which an inspector does more than count. All times are ages of the inspector, and this file reads no clock.

use std::time::Duration;

use super::protocol::MAX_SERIES_INTERVAL;
use soak_api::checkpoint::Inspection;

/// Number of series in the time for which the inspector has run. Later ones are rarer, because a longer run has wider time intervals.
const SERIES_PER_AGE: u32 = 20;
/// Factor by which the time until the next forced collection exceeds the last one. Pauses then stay below the 99th percentile.
const REST_FACTOR: u32 = 100;
/// Number of collections that a judgment needs. They have the minimum rest, so a run of five minutes has enough for pauses of half a second.
const FIRST_COLLECTIONS: u32 = 12;
/// Factor by which the time until the next search for sites exceeds the processor time of the last one. It grows with the number of sockets.
const SITES_REST_FACTOR: u32 = 200;
/// Time in which the operator starts to read the log. It must learn of a signal before that is sent.
const FIRST_COLLECTION_AGE: Duration = Duration::from_millis(2_500);

/// Time between two lines with the places at which the program waits. A load has 90 seconds to recover.
const WAITS_INTERVAL: Duration = Duration::from_secs(15);

/// Shortest time between the starts of two CPU profiles.
const PROFILE_INTERVAL: Duration = Duration::from_secs(15);

/// Next time of each task.
pub(super) struct Schedule {
    /// Time between two samples.
    interval: Duration,
    /// Whether each sample has the sites and the heap, as far as their cost allows.
    is_dense: bool,
    print_at: Duration,
    waits_at: Duration,
    sites_at: Duration,
    profile_at: Duration,
    collection_at: Duration,
    collections: u32,
}

impl Schedule {
    pub(super) fn new(interval: Duration, is_dense: bool) -> Self {
        Self {
            interval,
            is_dense,
            waits_at: Duration::ZERO,
            print_at: Duration::ZERO,
            sites_at: Duration::ZERO,
            profile_at: PROFILE_INTERVAL,
            collection_at: FIRST_COLLECTION_AGE.max(interval / 2),
            collections: 0,
        }
    }

    pub(super) fn is_print_due(&self, age: Duration) -> bool {
        age >= self.print_at
    }

    pub(super) fn are_sites_due(&self, age: Duration) -> bool {
        (self.is_dense || self.is_print_due(age)) && age >= self.sites_at
    }

    /// Returns whether the places at which the program waits are due, and schedules the next ones.
    pub(super) fn take_waits(&mut self, age: Duration) -> bool {
        let is_due = age >= self.waits_at && (self.is_dense || self.is_print_due(age));
        if is_due {
            self.waits_at = age + WAITS_INTERVAL.saturating_sub(self.interval / 2);
        }
        is_due
    }

    pub(super) fn is_collection_due(&self, age: Duration) -> bool {
        age >= self.collection_at
    }

    pub(super) fn is_profile_due(&self, age: Duration) -> bool {
        age >= self.profile_at
    }

    /// Records a CPU profile, for whose start and end the program may have paused.
    pub(super) fn record_profile(&mut self, age: Duration, pause: Duration) {
        let rest = (age / SERIES_PER_AGE).clamp(PROFILE_INTERVAL, MAX_SERIES_INTERVAL);
        self.profile_at = age + rest.max(REST_FACTOR * pause).saturating_sub(self.interval / 2);
    }

    pub(super) fn record_print(&mut self, age: Duration) {
        self.print_at = age + self.period(age);
    }

    pub(super) fn record_sites(&mut self, age: Duration, processor_time: Duration) {
        self.sites_at = age + (SITES_REST_FACTOR * processor_time).min(MAX_SERIES_INTERVAL);
    }

    /// Records a collection for which the program may have paused. No limit shortens the minimum rest.
    pub(super) fn record_collection(&mut self, age: Duration, pause: Duration) {
        self.collections = self.collections.saturating_add(1);
        let period = if self.is_dense { self.interval / 2 } else { self.period(age) };
        let mut rest = period.max(Inspection::MIN_REST_FACTOR * pause);
        if self.collections >= FIRST_COLLECTIONS && !self.is_dense {
            rest = rest.max((REST_FACTOR * pause).min(MAX_SERIES_INTERVAL));
        }
        self.collection_at = age + rest;
    }

    /// Returns the time between two series. It ends between two samples, so that microseconds don't decide which one follows.
    fn period(&self, age: Duration) -> Duration {
        let period = (age / SERIES_PER_AGE).max(2 * self.interval).min(MAX_SERIES_INTERVAL);
        period.saturating_sub(self.interval / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the ages at which an inspector collects, in seconds.
    fn collections(is_dense: bool, pause: Duration, until: u64) -> Vec<u64> {
        let interval = 5;
        let mut schedule = Schedule::new(Duration::from_secs(interval), is_dense);
        let mut found = Vec::new();
        for age in (0..until / interval).map(|tick| Duration::from_secs(tick * interval)) {
            if schedule.is_collection_due(age) {
                schedule.record_collection(age, pause);
                found.push(age.as_secs());
            }
        }
        found
    }

    #[test]
    fn program_is_paused_for_at_most_thirtieth_of_time() {
        for pause in [20, 400, 13_000, 59_000].map(Duration::from_millis) {
            for is_dense in [false, true] {
                let ages = collections(is_dense, pause, 86_400);
                let shortest = ages.windows(2).map(|pair| pair[1] - pair[0]).min().unwrap();
                assert!(Duration::from_secs(shortest) >= 30 * pause, "{pause:?}: {shortest}");
            }
        }
    }

    #[test]
    fn search_for_residues_collects_in_each_interval_at_any_age() {
        let ages = collections(true, Duration::from_millis(100), 86_400);
        assert!(ages.windows(2).all(|pair| pair[1] - pair[0] == 5));
    }

    #[test]
    fn five_minutes_have_enough_collections_of_half_second() {
        assert!(collections(false, Duration::from_millis(500), 255).len() >= 12);
    }
}
