//! Division of the duration of a soak into calm times and cycles of faults.

use super::faults::{Fault, Faults};
use soak_api::Duration;

/// Estimated duration of the restart and the killed pod, in seconds.
const DISRUPTION_SECONDS: u64 = 45;
/// Shortest calm time after the last cycle of faults, in seconds. It covers the default `calmTime` of a search for residues.
const CALM_SECONDS: u64 = 110;
/// Pause of the load after that, in seconds.
pub(super) const PAUSE_SECONDS: u64 = 20;
/// Estimated duration of a rollout, and the time in which its pods then fill their caches and compile their code, in seconds.
const ROLLOUT_SECONDS: u64 = 20;
pub(super) const WARM_UP_SECONDS: u64 = 45;
/// A residue needs three cycles. The fourth one makes up for a first one in which pools fill, or in which pods are replaced.
const CYCLES: u64 = 4;
const MIN_CYCLES: u64 = 3;
/// Maximum number of cycles. More would outnumber the records that a run keeps.
const MAX_CYCLES: u64 = 45;
/// Number of network faults that a soak gives one pod. The operator allows 48.
const MAX_NETWORK_FAULTS: u64 = 45;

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
    /// Calm time after the last cycle of faults. Zero without such faults.
    pub(super) calm_seconds: u64,
    /// Expected duration for a healthy service.
    pub(super) total_seconds: u64,
}

impl Timetable {
    /// Divides a duration, or returns the usual times without one.
    ///
    /// # Errors
    ///
    /// Returns the minimum if the duration is too short.
    pub(super) fn new(duration: Option<Duration>, faults: &Faults, is_release: bool) -> Result<Self, Duration> {
        let periods = if is_release { RELEASE } else { ONE_VERSION };
        let cycle: u64 = faults.repeated.iter().copied().map(Fault::seconds).sum();
        let (calm, pause) = if cycle == 0 { (0, 0) } else { (CALM_SECONDS, PAUSE_SECONDS) };
        let disruption = if is_release && !faults.replaces_pods() { 0 } else { DISRUPTION_SECONDS };
        let fixed = periods.count * periods.preparation_seconds + pause + disruption;
        let needed = |serve, cycles| periods.count * serve + cycles * cycle + calm + fixed;
        let usual = needed(periods.usual_seconds, CYCLES);
        let total = duration.map_or(usual, |duration| duration.as_std().as_secs());
        let minimum = needed(periods.min_seconds, MIN_CYCLES).next_multiple_of(60);
        if total < minimum {
            return Err(Duration::from_secs(minimum));
        }
        let (cycles, calm_seconds) = match total.checked_sub(usual) {
            _ if cycle == 0 => (1, 0),
            None => (MIN_CYCLES, calm),
            // Half of the additional time goes to more cycles, and a third of the rest to the calm end.
            Some(spare) => {
                let network = faults.repeated.iter().filter(|fault| fault.is_network()).count() as u64;
                let most = MAX_NETWORK_FAULTS.checked_div(network).unwrap_or(MAX_CYCLES);
                let cycles = (CYCLES + spare / 2 / cycle).min(most);
                (cycles, calm + (spare - (cycles - CYCLES) * cycle) / 3)
            }
        };
        let serve_seconds = (total - cycles * cycle - calm_seconds - fixed) / periods.count;
        Ok(Self { cycles, serve_seconds, calm_seconds, total_seconds: total })
    }
}
