//! Division of the duration of a soak into calm times and cycles of faults.
//!
//! The first cycle is a whole soak: a calm start, the faults of clients, more calm time, and the faults of the network. Those come last,
//! because a broken connection frees what has leaked on it. Further cycles repeat the faults as long as the duration has time left.
//!
//! A long duration mostly goes to the calm start, in which slow leaks show. The outages of single dependencies follow the first cycle.

use crate::{experiments::Experiment, faults::Faults};
use soak_api::{Duration, findings::Dependency};

/// Estimated duration of the restart and the killed pod, in seconds.
pub(crate) const DISRUPTION_SECONDS: u64 = 45;
/// Time for which the pods serve the load before the first fault, and before the first one of the network, in seconds.
const START_SECONDS: u64 = 130;
const UNBROKEN_SECONDS: u64 = 330;
/// Time after the faults of the network in which requests may still meet a connection that they have broken, in seconds.
pub(crate) const RECONNECT_SECONDS: u64 = 10;
/// Calm time after the last fault, in seconds. It covers the default `calmTime` of a search for residues.
const CALM_SECONDS: u64 = 110;
/// Pause of the load after that, in seconds.
pub(crate) const PAUSE_SECONDS: u64 = 20;
/// Estimated duration of a rollout, and the time in which its pods then fill their caches and compile their code, in seconds.
const ROLLOUT_SECONDS: u64 = 20;
pub(crate) const WARM_UP_SECONDS: u64 = 45;
/// Number of cycles without `--duration`.
const CYCLES: u64 = 4;
/// Maximum number of cycles. More would outnumber the records that a run keeps.
const MAX_CYCLES: u64 = 45;
/// Number of network faults that a soak gives one pod. The operator allows 48.
const MAX_NETWORK_FAULTS: u64 = 45;
/// Number of times that the first cycle can repeat a fault.
const REPETITIONS: u64 = 3;

/// Number of dependencies that fail alone in a short soak, and the duration in seconds from which a soak is long.
pub(crate) const FEW_OUTAGES: u64 = 3;
const LONG_SECONDS: u64 = 3_600;
/// Duration of the outage of a dependency without recent traffic. Many caches keep their entries for a minute.
pub(crate) const IDLE_OUTAGE_SECONDS: u64 = 70;
/// Duration up to which an outage continues while the memory grows.
pub(crate) const MAX_OUTAGE_SECONDS: u64 = 100;
/// Time that a short stall needs with its recovery, in seconds.
const SHORT_STALL_SECONDS: u64 = 15;
/// Time that an outage needs for its start and for the recovery, in seconds.
const OUTAGE_OVERHEAD: u64 = 12;

/// Calm times in which the pods only serve the load. The shortest ones give the leak check enough samples.
struct Periods {
    count: u64,
    usual_seconds: u64,
    min_seconds: u64,
    /// Time before each period.
    preparation_seconds: u64,
}

const ONE_VERSION: Periods = Periods { count: 1, usual_seconds: 255, min_seconds: 75, preparation_seconds: 0 };
/// Old version, new version, and the old one again.
const RELEASE: Periods =
    Periods { count: 3, usual_seconds: 130, min_seconds: 55, preparation_seconds: ROLLOUT_SECONDS + WARM_UP_SECONDS };

/// Times of a soak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timetable {
    pub(crate) cycles: u64,
    /// Length of the calm time at the start, or of each period of a release.
    pub(crate) serve_seconds: u64,
    /// Calm time between the first faults of clients and those of the network.
    pub(crate) rest_seconds: u64,
    pub(crate) calm_end: CalmEnd,
    pub(crate) outages: Outages,
    /// Expected duration for a healthy service.
    pub(crate) total_seconds: u64,
}

/// Outages of single dependencies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outages {
    /// Maximum number of dependencies that get one.
    pub(crate) count: u64,
    /// Duration of each.
    pub(crate) seconds: u64,
}

impl Outages {
    /// Returns the time that all of them take.
    pub(crate) const fn total_seconds(self) -> u64 {
        if self.count == 0 { 0 } else { self.count * (self.seconds + OUTAGE_OVERHEAD) + RECONNECT_SECONDS }
    }
}

/// Calm time after the last fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CalmEnd {
    pub(crate) seconds: u64,
    /// Whether it is skipped unless a fault has left something. The duration doesn't include it then.
    pub(crate) is_optional: bool,
}

/// Times in seconds that the parts of a soak need, whatever its duration.
struct Needs {
    periods: Periods,
    /// Faults of clients and of the network, once each.
    clients: u64,
    network: u64,
    /// One cycle of faults.
    cycle: u64,
    /// Rollouts, the pause of the load, the restart and the killed pod.
    fixed: u64,
    /// Calm time that has priority over a second cycle.
    calm: u64,
}

impl Needs {
    fn new(faults: &Faults, is_release: bool) -> Self {
        let periods = if is_release { RELEASE } else { ONE_VERSION };
        let sum = |faults: Vec<&Experiment>| faults.iter().map(|fault| fault.seconds).sum::<u64>();
        let (clients, network) = (sum(faults.clients()), sum(faults.network()));
        let cycle = clients + network + if network == 0 { 0 } else { RECONNECT_SECONDS };
        let pause = if cycle == 0 { 0 } else { PAUSE_SECONDS };
        let disruption = if is_release && !faults.replaces_pods() { 0 } else { DISRUPTION_SECONDS };
        let fixed = periods.count * periods.preparation_seconds
            + pause
            + disruption
            + faults.short_stalls * SHORT_STALL_SECONDS;
        let calm = if is_release { periods.count * periods.usual_seconds } else { UNBROKEN_SECONDS - clients };
        Self { periods, clients, network, cycle, fixed, calm }
    }

    /// Returns the duration with periods of some length, some cycles, and a calm end after the faults.
    const fn duration_with(&self, period: u64, cycles: u64) -> u64 {
        let calm_end = if self.cycle == 0 { 0 } else { CALM_SECONDS };
        self.periods.count * period + cycles * (self.clients + self.network) + calm_end + self.fixed
    }

    /// Returns the default of a release, and of a test without repeated faults.
    const fn usual(&self) -> u64 {
        self.duration_with(self.periods.usual_seconds, CYCLES)
    }

    /// Returns the default with repeated faults, which has one cycle.
    const fn short(&self) -> u64 {
        (self.calm + self.cycle + self.fixed).next_multiple_of(60)
    }

    /// Returns the shortest duration. A few faults also fit into less time than that of a test, at the cost of the calm times.
    fn minimum(&self) -> u64 {
        self.short().min(self.duration_with(self.periods.min_seconds, REPETITIONS).next_multiple_of(60))
    }

    /// Returns the number of cycles: up to the usual one as they fit, and more in half of the time beyond the usual duration.
    fn count_cycles(&self, total: u64, limit: u64) -> u64 {
        let Some(fitting) = (total - self.fixed).saturating_sub(self.calm).checked_div(self.cycle) else { return 1 };
        let more = total.saturating_sub(self.usual()) / 2 / self.cycle;
        fitting.clamp(1, limit.min(CYCLES + more))
    }
}

impl Timetable {
    /// Divides the duration of a soak.
    ///
    /// # Errors
    ///
    /// Returns the minimum if the duration is too short.
    pub(crate) fn new(duration: Option<Duration>, faults: &Faults, is_release: bool) -> Result<Self, Duration> {
        let needs = Needs::new(faults, is_release);
        let default = if !is_release && needs.cycle > 0 { needs.short() } else { needs.usual() };
        let total_seconds = duration.map_or(default, |duration| duration.as_std().as_secs());
        if total_seconds < needs.minimum() {
            return Err(Duration::from_secs(needs.minimum()));
        }
        let cycles = needs.count_cycles(total_seconds, max_cycles(faults, 0));
        let mut calm = total_seconds - needs.fixed - cycles * needs.cycle;

        // The end gets a third of the calm time beyond what is needed, if that is enough for timeouts to release something.
        let share = calm.saturating_sub(needs.calm) / 3;
        let mut calm_end = CalmEnd { seconds: CALM_SECONDS, is_optional: true };
        if needs.cycle > 0 && share >= CALM_SECONDS {
            calm_end = CalmEnd { seconds: share, is_optional: false };
            calm -= share;
        }

        // The rest lies between the faults of clients and those of the network, and all other calm time comes first.
        let has_rest = !is_release && needs.clients > 0 && needs.network > 0;
        let rest_seconds = if has_rest { calm.min(needs.calm).saturating_sub(START_SECONDS) } else { 0 };
        let serve_seconds = (calm - rest_seconds) / needs.periods.count;
        Ok(Self { cycles, serve_seconds, rest_seconds, calm_end, outages: Outages::default(), total_seconds })
    }

    /// Returns the shortest duration in seconds.
    pub(crate) fn minimum(faults: &Faults, is_release: bool) -> u64 {
        Needs::new(faults, is_release).minimum()
    }

    /// Returns the shortest duration above this one that has room for an outage of some seconds.
    pub(crate) fn minimum_with_outage(&self, seconds: u64, faults: &Faults, is_release: bool) -> Duration {
        let has_room = |duration: &Duration| {
            Self::new(Some(*duration), faults, is_release).is_ok_and(|mut times| {
                times.fit_outages(seconds, faults, is_release);
                times.outages.count > 0
            })
        };
        let mut durations =
            (self.total_seconds / 60 + 1..LONG_SECONDS / 60).map(|minutes| Duration::from_secs(60 * minutes));
        durations.find(has_room).unwrap_or(Duration::from_secs(LONG_SECONDS))
    }

    /// Makes the default duration longer by a few outages of some seconds.
    pub(crate) const fn append_outages(&mut self, seconds: u64) {
        self.outages = Outages { count: FEW_OUTAGES, seconds };
        self.total_seconds += self.outages.total_seconds();
    }

    /// Adds the outages that fit into the duration. Their time comes from the calm end and from later cycles, because a leak needs all the
    /// time before the first fault of the network.
    pub(crate) fn fit_outages(&mut self, seconds: u64, faults: &Faults, is_release: bool) {
        let needs = Needs::new(faults, is_release);
        let spare = self.calm_end.seconds - CALM_SECONDS;
        let room = (spare + (self.cycles - 1) * needs.cycle).saturating_sub(RECONNECT_SECONDS);
        let wanted = if self.total_seconds >= LONG_SECONDS { Dependency::MAX_RANK } else { FEW_OUTAGES };
        self.outages = Outages { count: wanted.min(room / (seconds + OUTAGE_OVERHEAD)), seconds };
        let needed = self.outages.total_seconds();
        let dropped = needed.saturating_sub(spare).div_ceil(needs.cycle);
        let cycles = (self.cycles - dropped).min(max_cycles(faults, self.outages.count));
        let freed = (self.cycles - cycles) * needs.cycle;
        self.cycles = cycles;
        self.calm_end.seconds -= needed.saturating_sub(freed);
        self.serve_seconds += freed.saturating_sub(needed) / needs.periods.count;
    }

    /// Adds the faults that follow the last cycle. They take their time from the calm start, as far as a leak doesn't need it.
    pub(crate) fn add_late_faults(&mut self, faults: &Faults) {
        let seconds: u64 = faults.late().map(|fault| fault.seconds).sum();
        let taken = seconds.min(self.serve_seconds.saturating_sub(UNBROKEN_SECONDS));
        self.serve_seconds -= taken;
        self.total_seconds += seconds - taken;
    }

    /// Returns the calm time before the first fault of the network.
    pub(crate) const fn unbroken_seconds(&self) -> u64 {
        self.serve_seconds + self.rest_seconds
    }
}

fn max_cycles(faults: &Faults, outages: u64) -> u64 {
    // A dependency can also hang after its outage, and be down around a crash.
    (MAX_NETWORK_FAULTS - 2 * outages - u64::from(faults.crash.is_some()) - faults.short_stalls)
        .checked_div(faults.network().len() as u64)
        .map_or(MAX_CYCLES, |times| times - REPETITIONS)
}
