//! The clock for all decisions about runs, injections and schedules.
//!
//! A system clock that is wrong for some seconds must neither stop a run nor prolong a fault. So time is measured with the monotonic
//! clock, from the system time at the start of the process. A step of the system clock counts once it has lasted.
//!
//! The clock also detects pauses of the process or its machine.

use std::{
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use chrono::{DateTime, TimeDelta, Utc};
use soak_api::outages::Outages;

/// Time that a step of the system clock must last before it counts.
const CONFIRMATION: Duration = Duration::from_mins(1);
/// Maximum difference between the clocks that doesn't count as a step. NTP adjusts the rate of both clocks alike.
const TOLERANCE: TimeDelta = TimeDelta::seconds(1);
/// Time without a read of the clock above which the process counts as paused.
const MIN_PAUSE: TimeDelta = TimeDelta::seconds(5);
/// Interval at which [`detect_pauses`] reads the clock.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

fn lock() -> MutexGuard<'static, Clock> {
    static CLOCK: LazyLock<Mutex<Clock>> = LazyLock::new(|| Mutex::new(Clock::new(Utc::now(), Instant::now())));
    CLOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the current time.
pub fn now() -> DateTime<Utc> {
    lock().read(Utc::now(), Instant::now())
}

/// Reads the clock regularly, so that a long time between two reads shows a pause. Never returns.
pub async fn detect_pauses() {
    let started_at = now();
    lock().read_at = Some(started_at);
    loop {
        tokio::time::sleep(TICK_INTERVAL).await;
        now();
    }
}

/// Returns the pauses of the process. A forward step of the system clock also counts as a pause.
pub fn pauses() -> Outages {
    let mut clock = lock();
    clock.read(Utc::now(), Instant::now());
    clock.pauses.clone()
}

/// Returns whether the process was paused after `at`. A duration or a timeout that started at `at` then says nothing about a server.
pub fn was_paused_since(at: DateTime<Utc>) -> bool {
    pauses().ended_at() > Some(at)
}

/// Returns the time from now until `at`, which is a millisecond if `at` has passed.
pub fn until(at: DateTime<Utc>) -> Duration {
    (at - now()).to_std().unwrap_or(Duration::from_millis(1))
}

struct Clock {
    /// The time at `since`.
    origin: DateTime<Utc>,
    since: Instant,
    /// Unconfirmed step of the system clock, and the time at which it was detected.
    step: Option<(TimeDelta, Instant)>,
    /// Result of the latest read. `None` until [`detect_pauses`] runs.
    read_at: Option<DateTime<Utc>>,
    pauses: Outages,
}

impl Clock {
    const fn new(system: DateTime<Utc>, at: Instant) -> Self {
        Self { origin: system, since: at, step: None, read_at: None, pauses: Outages::new() }
    }

    /// Returns the time at `at`, when the system clock shows `system`.
    fn read(&mut self, system: DateTime<Utc>, at: Instant) -> DateTime<Utc> {
        let time = self.convert(system, at);
        if let Some(previous) = self.read_at {
            self.read_at = Some(time);
            self.pauses.remove_future(time);
            if time - previous > MIN_PAUSE {
                self.pauses.add(previous..time);
            }
        }
        time
    }

    /// Converts `at` to a date. If a change of the system clock persists, uses the new system time.
    fn convert(&mut self, system: DateTime<Utc>, at: Instant) -> DateTime<Utc> {
        let time = self.origin + TimeDelta::from_std(at - self.since).unwrap_or(TimeDelta::MAX);
        let difference = system - time;
        if difference.abs() <= TOLERANCE {
            self.step = None;
            return time;
        }
        match self.step {
            Some((step, first)) if (difference - step).abs() <= TOLERANCE => {
                if at - first < CONFIRMATION {
                    return time;
                }
                tracing::warn!(seconds = difference.as_seconds_f64(), "system clock changed");
                (self.origin, self.since, self.step) = (system, at, None);
                system
            }
            _ => {
                self.step = Some((difference, at));
                time
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_system_clock_counts_only_if_it_lasts() {
        let (start, began) = (DateTime::from_timestamp(1_800_000_000, 0).unwrap(), Instant::now());
        let mut clock = Clock::new(start, began);
        let mut read = |seconds: i64, error: i64| {
            let at = began + Duration::from_secs(seconds.unsigned_abs());
            (clock.read(start + TimeDelta::seconds(seconds + error), at) - start).num_seconds()
        };
        for error in [3_600, -600] {
            for second in 0..12 {
                assert_eq!(read(second, error), second);
            }
            assert_eq!(read(12, 0), 12, "the system clock is correct again");
        }
        for second in 20..80 {
            assert_eq!(read(second, -600), second);
        }
        assert_eq!(read(80, -600), -520, "the change has lasted for a minute");
        assert_eq!(read(81, -600), -519);
        assert_eq!(read(82, 0), -518);
    }

    #[test]
    fn long_time_between_reads_is_pause() {
        let (start, began) = (DateTime::UNIX_EPOCH, Instant::now());
        let mut clock = Clock { read_at: Some(start), ..Clock::new(start, began) };
        for (seconds, expected) in [(4, None), (8, None), (14, Some(14)), (15, Some(14))] {
            let elapsed = Duration::from_secs(seconds);
            clock.read(start + elapsed, began + elapsed);
            assert_eq!(clock.pauses.ended_at().map(|at| at.timestamp()), expected);
        }
    }
}
