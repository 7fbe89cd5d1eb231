//! Division of the duration of a soak into calm times and cycles of faults.

use super::faults::{Fault, Faults};
use soak_api::Duration;

/// Estimated duration of the restart and the killed pod, in seconds.
const DISRUPTION_SECONDS: u64 = 45;
/// Usual and shortest calm time at the start, in seconds. The shortest one gives the leak check enough samples.
const SERVE_SECONDS: u64 = 255;
const MIN_SERVE_SECONDS: u64 = 75;
/// Shortest calm time after the last cycle of faults, in seconds. It covers the default `calmTime` of a search for residues.
const CALM_SECONDS: u64 = 110;
/// A residue needs three cycles. The fourth one makes up for a first one in which pools fill, or in which pods are replaced.
const CYCLES: u64 = 4;
const MIN_CYCLES: u64 = 3;
/// Maximum number of cycles. More would outnumber the records that a run keeps.
const MAX_CYCLES: u64 = 45;
/// Number of network faults that a soak gives one pod. The operator allows 48.
const MAX_NETWORK_FAULTS: u64 = 45;

/// Times of a soak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timetable {
    pub(super) cycles: u64,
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
    pub(super) fn new(duration: Option<Duration>, faults: &Faults) -> Result<Self, Duration> {
        let cycle: u64 = faults.repeated.iter().copied().map(Fault::seconds).sum();
        let calm = if cycle == 0 { 0 } else { CALM_SECONDS };
        let needed = |serve, cycles| serve + cycles * cycle + calm + DISRUPTION_SECONDS;
        let total = duration.map_or_else(|| needed(SERVE_SECONDS, CYCLES), |duration| duration.as_std().as_secs());
        let minimum = needed(MIN_SERVE_SECONDS, MIN_CYCLES).next_multiple_of(60);
        if total < minimum {
            return Err(Duration::from_secs(minimum));
        }
        let (cycles, calm_seconds) = match total.checked_sub(needed(SERVE_SECONDS, CYCLES)) {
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
        let serve_seconds = total - cycles * cycle - calm_seconds - DISRUPTION_SECONDS;
        Ok(Self { cycles, serve_seconds, calm_seconds, total_seconds: total })
    }
}
