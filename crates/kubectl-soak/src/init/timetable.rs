//! Division of the duration of a soak into calm times and cycles of faults.
//!
//! The first cycle is a whole soak: a calm start, the faults of clients, more calm time, and the faults of the network. Those come last,
//! because a broken connection frees what has leaked on it. Further cycles repeat the faults as long as the duration has time left.

use super::{
    Shape,
    faults::{Fault, Faults},
};
use soak_api::Duration;

/// Estimated duration of the restart and the killed pod, in seconds.
const DISRUPTION_SECONDS: u64 = 45;
/// Time for which the pods serve the load before the first fault, and before the first one of the network, in seconds.
const START_SECONDS: u64 = 130;
const UNBROKEN_SECONDS: u64 = 330;
/// Time after the faults of the network in which requests may still meet a connection that they have broken, in seconds.
pub(super) const RECONNECT_SECONDS: u64 = 10;
/// Calm time after the last fault, in seconds. It covers the default `calmTime` of a search for residues.
const CALM_SECONDS: u64 = 110;
/// Pause of the load after that, in seconds.
pub(super) const PAUSE_SECONDS: u64 = 20;
/// Estimated duration of a rollout, and the time in which its pods then fill their caches and compile their code, in seconds.
const ROLLOUT_SECONDS: u64 = 20;
pub(super) const WARM_UP_SECONDS: u64 = 45;
/// Number of cycles without `--duration`.
const CYCLES: u64 = 4;
/// Maximum number of cycles. More would outnumber the records that a run keeps.
const MAX_CYCLES: u64 = 45;
/// Number of network faults that a soak gives one pod. The operator allows 48.
const MAX_NETWORK_FAULTS: u64 = 45;
/// Number of times that the first cycle can repeat a fault.
const REPETITIONS: u64 = 3;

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
pub(super) struct Timetable {
    pub(super) cycles: u64,
    /// Length of the calm time at the start, or of each period of a release.
    pub(super) serve_seconds: u64,
    /// Calm time between the first faults of clients and those of the network.
    pub(super) rest_seconds: u64,
    pub(super) calm_end: CalmEnd,
    /// Expected duration for a healthy service.
    pub(super) total_seconds: u64,
}

/// Calm time after the last fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CalmEnd {
    pub(super) seconds: u64,
    /// Whether it is skipped unless a fault has left something. The duration doesn't include it then.
    pub(super) is_optional: bool,
}

impl Timetable {
    /// Divides the duration of a soak.
    ///
    /// # Errors
    ///
    /// Returns the minimum if the duration is too short.
    pub(super) fn new(shape: &Shape, faults: &Faults) -> Result<Self, Duration> {
        let is_release = shape.new_image.is_some();
        let periods = if is_release { RELEASE } else { ONE_VERSION };
        let seconds = |faults: Vec<Fault>| faults.into_iter().map(Fault::seconds).sum::<u64>();
        let (clients, network) = (seconds(faults.clients()), seconds(faults.network()));
        let cycle = clients + network + if network == 0 { 0 } else { RECONNECT_SECONDS };
        let (calm, pause) = if cycle == 0 { (0, 0) } else { (CALM_SECONDS, PAUSE_SECONDS) };
        let disruption = if is_release && !faults.replaces_pods() { 0 } else { DISRUPTION_SECONDS };
        let fixed = periods.count * periods.preparation_seconds + pause + disruption;
        let length = |serve, cycles| periods.count * serve + cycles * (clients + network) + calm + fixed;
        let usual = length(periods.usual_seconds, CYCLES);
        let wanted_calm = if is_release { periods.count * periods.usual_seconds } else { UNBROKEN_SECONDS - clients };
        let short = (wanted_calm + cycle + fixed).next_multiple_of(60);
        let default = if shape.is_short() && cycle > 0 { short } else { usual };
        let total = shape.duration.map_or(default, |duration| duration.as_std().as_secs());
        // A few faults also fit into less time, at the cost of the calm times.
        let minimum = short.min(length(periods.min_seconds, REPETITIONS).next_multiple_of(60));
        if total < minimum {
            return Err(Duration::from_secs(minimum));
        }
        let mut times = Self {
            cycles: 1,
            serve_seconds: 0,
            rest_seconds: 0,
            calm_end: CalmEnd { seconds: CALM_SECONDS, is_optional: true },
            total_seconds: total,
        };
        let mut left = total - fixed;
        if let Some(fitting) = left.saturating_sub(wanted_calm).checked_div(cycle) {
            // Half of the time beyond the usual one goes to more cycles, and a third of the rest to the calm end.
            let spare = total.saturating_sub(usual);
            let more = (spare / 2 / cycle).min(max_cycles(faults) - CYCLES);
            times.cycles = fitting.clamp(1, CYCLES + more);
            left -= times.cycles * cycle;
            let end = left.saturating_sub(wanted_calm) / 3;
            if end >= CALM_SECONDS {
                times.calm_end = CalmEnd { seconds: end, is_optional: false };
                left -= end;
            }
        }
        if !is_release && clients > 0 && network > 0 {
            times.rest_seconds = left.min(wanted_calm).saturating_sub(START_SECONDS);
        }
        times.serve_seconds = (left - times.rest_seconds) / periods.count;
        Ok(times)
    }
}

fn max_cycles(faults: &Faults) -> u64 {
    MAX_NETWORK_FAULTS.checked_div(faults.network().len() as u64).map_or(MAX_CYCLES, |times| times - REPETITIONS)
}
