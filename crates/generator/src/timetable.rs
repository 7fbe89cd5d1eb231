//! Division of the duration of a test.
//!
//! A broken connection frees what has leaked on it, so a test has two halves. In the first one, no fault breaks a connection of the oldest
//! pod, and its leaks are decided. That half consists of rounds, each with its faults and a rest. The second half has all that needs
//! the oldest pod too: the outages, the idle time, the crashes and the replacement of the pods.

use crate::{experiments::Experiment, faults::Faults};
use soak_api::{Duration, findings::Dependency};

/// Estimated duration of the restart and the killed pod, and that of each further restart, in seconds.
pub(crate) const DISRUPTION_SECONDS: u64 = 45;
const RESTART_SECONDS: u64 = 20;
/// Time before the first fault, in seconds. The usual connections need 90 of them, and the normal state of a load needs 60.
const START_SECONDS: u64 = 100;
const MIN_START_SECONDS: u64 = 60;
/// Default of the first half, in seconds.
const UNBROKEN_SECONDS: u64 = 330;
/// Time after the faults of the network in which requests may still meet a connection that they have broken, in seconds.
pub(crate) const RECONNECT_SECONDS: u64 = 10;
/// Pause of the load, in seconds. It covers two samples after the workers have stopped.
pub(crate) const PAUSE_SECONDS: u64 = 15;
/// Estimated duration of a rollout, and the time in which its pods then fill their caches and compile their code, in seconds.
const ROLLOUT_SECONDS: u64 = 20;
pub(crate) const WARM_UP_SECONDS: u64 = 45;

/// Shortest round of several, in seconds.
const ROUND_SECONDS: u64 = 480;
/// Maximum number of rounds. The load of a long test needs three of its stages for each.
const MAX_ROUNDS: u64 = 10;
/// Number of network faults that a test gives one pod through ephemeral containers. The operator allows 48.
const MAX_NETWORK_FAULTS: u64 = 45;
/// Number of times that the first round can repeat a fault.
const REPETITIONS: u64 = 3;
/// Time that a fault of the network needs for its start and for the recovery, in seconds.
const OVERHEAD: u64 = 15;

/// Duration from which a test is long, in seconds.
const LONG_SECONDS: u64 = 3_600;
/// Number of dependencies that fail alone in a short test.
const FEW_OUTAGES: u64 = 3;
/// Maximum duration of an outage in a long test, in seconds.
pub(crate) const LONG_OUTAGE_SECONDS: u64 = 600;
/// Time after which the NAT gateways of AWS forget a connection, in seconds.
pub(crate) const NAT_SECONDS: u64 = 350;
/// Limits of the idle time, and the time for the requests after it, in seconds.
const MIN_IDLE_SECONDS: u64 = NAT_SECONDS + 20;
const MAX_IDLE_SECONDS: u64 = 1_200;
const IDLE_OVERHEAD: u64 = 30;
/// Number of times that a long test restarts the pods.
const LONG_RESTARTS: u64 = 3;

/// Calm times of a test without rounds. The shortest ones give the leak check enough samples.
struct Periods {
    count: u64,
    usual_seconds: u64,
    min_seconds: u64,
    /// Time before each period.
    preparation_seconds: u64,
}

const WITHOUT_FAULTS: Periods = Periods { count: 1, usual_seconds: 255, min_seconds: 75, preparation_seconds: 0 };
/// Old version, new version, and the old one again.
const RELEASE: Periods =
    Periods { count: 3, usual_seconds: 130, min_seconds: 55, preparation_seconds: ROLLOUT_SECONDS + WARM_UP_SECONDS };

/// Times of a test, in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Timetable {
    pub(crate) is_long: bool,
    /// Number of rounds in the first half.
    pub(crate) cycles: u64,
    /// Calm time at the start, or each period of a release.
    pub(crate) serve_seconds: u64,
    /// Length of the first half.
    pub(crate) unbroken_seconds: u64,
    pub(crate) outages: Outages,
    /// Time without requests in which connections die.
    pub(crate) idle_seconds: u64,
    pub(crate) restarts: u64,
    /// Expected duration for a healthy service. That of a short test assumes one dependency.
    pub(crate) total_seconds: u64,
}

/// Outages of single dependencies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outages {
    /// Maximum number of dependencies that get one.
    pub(crate) count: u64,
    /// Duration of one in a short test. In a long test, the time that all of them share.
    pub(crate) seconds: u64,
}

impl Outages {
    /// Returns the time that the plan reserves for them.
    pub(crate) const fn total_seconds(self) -> u64 {
        if self.count == 0 { 0 } else { self.seconds + OVERHEAD }
    }
}

/// Returns whether a test of a duration has the parts that need hours. A release compares its versions instead.
pub(crate) fn is_long(duration: Option<Duration>, is_release: bool) -> bool {
    !is_release && duration.is_some_and(|duration| duration.as_std().as_secs() >= LONG_SECONDS)
}

fn sum(faults: impl IntoIterator<Item = &'static Experiment>) -> u64 {
    faults.into_iter().map(|fault| fault.seconds).sum()
}

/// Returns the time of the faults of one round.
fn seconds_of_round(faults: &Faults) -> u64 {
    sum(faults.clients()) + if faults.spares_pod { sum(faults.network()) + RECONNECT_SECONDS } else { 0 }
}

/// Returns the time of the repeated faults of the network, if they must wait for the second half.
pub(crate) fn seconds_of_late_network(faults: &Faults) -> u64 {
    if faults.spares_pod { 0 } else { sum(faults.network()) }
}

impl Timetable {
    /// Divides the duration of a test.
    ///
    /// # Errors
    ///
    /// Returns the minimum if the duration is too short.
    pub(crate) fn new(duration: Option<Duration>, faults: &Faults, is_release: bool) -> Result<Self, Duration> {
        let minimum = Self::minimum(faults, is_release);
        let wanted = duration.map(|duration| duration.as_std().as_secs());
        if wanted.is_some_and(|seconds| seconds < minimum) {
            return Err(Duration::from_secs(minimum));
        }
        let mut times = Self::plan_second_half(faults, wanted.filter(|_| is_long(duration, is_release)));
        let fixed = times.fixed_seconds(faults, is_release);
        if let Some(periods) = find_periods(faults, is_release) {
            let usual = fixed + periods.count * periods.usual_seconds;
            times.total_seconds = wanted.unwrap_or(usual).max(fixed + periods.count * periods.min_seconds);
            times.serve_seconds = (times.total_seconds - fixed) / periods.count;
            times.unbroken_seconds = times.serve_seconds;
            return Ok(times);
        }
        times.total_seconds = wanted.unwrap_or(fixed + UNBROKEN_SECONDS);
        times.unbroken_seconds = times.total_seconds - fixed;
        times.serve_seconds = times.unbroken_seconds;
        if seconds_of_round(faults) > 0 {
            times.serve_seconds = START_SECONDS.min(times.unbroken_seconds - seconds_of_round(faults));
            times.cycles = count_rounds(times.unbroken_seconds).min(times.max_rounds(faults));
        }
        Ok(times)
    }

    /// Returns the shortest duration in seconds.
    pub(crate) fn minimum(faults: &Faults, is_release: bool) -> u64 {
        let fixed = Self::plan_second_half(faults, None).fixed_seconds(faults, is_release);
        let seconds = match find_periods(faults, is_release) {
            // The late faults make such a test longer if it has no room for them.
            Some(periods) => periods.count * periods.min_seconds + fixed - sum(faults.late()),
            None if faults.has_direct_load => MIN_START_SECONDS + seconds_of_round(faults) + fixed,
            None => START_SECONDS + seconds_of_round(faults) + fixed,
        };
        seconds.next_multiple_of(60)
    }

    /// Returns the parts of the second half. The outages and the idle time take at most half of a `long` duration.
    fn plan_second_half(faults: &Faults, long: Option<u64>) -> Self {
        let idle_seconds = (long.unwrap_or(0) / 5).clamp(MIN_IDLE_SECONDS, MAX_IDLE_SECONDS);
        let idle_seconds = faults.idle.map_or(0, |_| idle_seconds);
        let outages = match long {
            _ if faults.outage.is_none() => Outages::default(),
            None => Outages { count: FEW_OUTAGES, seconds: faults.outage_seconds },
            Some(total) => {
                let count = Dependency::MAX_RANK;
                let room = total / 2 - idle_seconds - count * OVERHEAD;
                Outages { count, seconds: room.min(count * LONG_OUTAGE_SECONDS) }
            }
        };
        let restarts = if long.is_some() { LONG_RESTARTS } else { 1 };
        Self { is_long: long.is_some(), cycles: 1, outages, idle_seconds, restarts, ..Self::default() }
    }

    /// Returns the time of all that follows the first half. In a release, that of all but its periods.
    fn fixed_seconds(&self, faults: &Faults, is_release: bool) -> u64 {
        let mut seconds = self.seconds_until_end_of_idle_time(faults) + sum(faults.late());
        if is_release {
            seconds += RELEASE.count * RELEASE.preparation_seconds + seconds_of_round(faults);
        }
        if !faults.repeated.is_empty() {
            seconds += PAUSE_SECONDS + faults.refill().map_or(RECONNECT_SECONDS, |burst| burst.seconds);
        }
        // Without other faults, that time is a margin for the start.
        if faults.replaces_pods() || !is_release && faults.repeated.is_empty() {
            seconds += DISRUPTION_SECONDS;
        }
        seconds + faults.restart.map_or(0, |_| (self.restarts - 1) * RESTART_SECONDS)
    }

    /// Returns the time from the end of the first half until the end of the outages and the idle time.
    pub(crate) fn seconds_until_end_of_idle_time(&self, faults: &Faults) -> u64 {
        let stalls: u64 = faults.write_stalls.iter().map(|time| time.as_std().as_secs() + OVERHEAD).sum();
        let idle = faults.idle.map_or(0, |_| self.idle_seconds + IDLE_OVERHEAD);
        seconds_of_late_network(faults) + sum(faults.late_stall) + stalls + self.outages.total_seconds() + idle
    }

    /// Returns the number of rounds for whose network faults a pod has room.
    fn max_rounds(&self, faults: &Faults) -> u64 {
        if !faults.spares_pod || !faults.uses_containers {
            return MAX_ROUNDS;
        }
        // A dependency can also hang after its outage.
        let single = 2 * self.outages.count
            + faults.write_stalls.len() as u64
            + [faults.late_stall, faults.idle, faults.crash].iter().flatten().count() as u64;
        (MAX_NETWORK_FAULTS - single) / faults.network().len() as u64 - REPETITIONS
    }

    /// Returns the length of each round.
    pub(crate) const fn round_seconds(&self) -> u64 {
        self.unbroken_seconds / self.cycles
    }

    /// Returns whether the first half has a calm time after its faults.
    pub(crate) const fn has_rest(&self) -> bool {
        self.serve_seconds < self.unbroken_seconds
    }

    /// Returns the number of times that the load of a long test falls and rises again. It does so in each rest.
    pub(crate) fn waves(&self) -> u64 {
        if self.has_rest() { self.cycles } else { count_rounds(self.unbroken_seconds) }
    }
}

fn count_rounds(seconds: u64) -> u64 {
    (seconds / ROUND_SECONDS).clamp(1, MAX_ROUNDS)
}

fn find_periods(faults: &Faults, is_release: bool) -> Option<Periods> {
    if is_release { Some(RELEASE) } else { faults.repeated.is_empty().then_some(WITHOUT_FAULTS) }
}
