//! Statistics of searches: which candidate to test next, and when the answer is certain enough.
//!
//! The unit of evidence is the run, because the cycles of one run share a deployment, and often fail or succeed together.
//!
//! This folder may use the estimates. Its functions get all results so far and keep no state.

pub mod capacity;
pub mod first_bad;
pub mod minimal_set;
mod pairs;
mod rates;

pub use pairs::paired_ratio;

/// Runs in which one failure could occur.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Trials {
    /// Number of runs without the failure.
    pub clean: u32,
    /// Number of runs with the failure.
    pub failed: u32,
}

impl Trials {
    /// Returns the number of all runs.
    pub const fn runs(self) -> u32 {
        self.clean.saturating_add(self.failed)
    }
}

impl std::iter::Sum for Trials {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, it| Self {
            clean: sum.clean.saturating_add(it.clean),
            failed: sum.failed.saturating_add(it.failed),
        })
    }
}

/// Run of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    pub candidate: u32,
    pub has_failed: bool,
}

/// Counts the runs of some candidates.
pub fn count(runs: &[Run], is_included: impl Fn(u32) -> bool) -> Trials {
    let included = runs.iter().filter(|run| is_included(run.candidate));
    included.map(|run| Trials { clean: (!run.has_failed).into(), failed: run.has_failed.into() }).sum()
}

/// Returns a side of an answer that has had no run since the answer became certain. `is_certain` gets the runs until some time.
///
/// A search stops as soon as the evidence is enough, so it would often stop on a lucky streak.
pub fn find_unconfirmed(runs: &[Run], sides: &[u32], is_certain: impl Fn(&[Run]) -> bool) -> Option<u32> {
    let latest = (0..runs.len()).rev().take(sides.len());
    let new: Vec<u32> = latest.take_while(|index| is_certain(&runs[..*index])).map(|it| runs[it].candidate).collect();
    sides.iter().copied().find(|side| !new.contains(side))
}
