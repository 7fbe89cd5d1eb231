//! Statistics of searches: which candidate to test next, and when the answer is certain enough.
//!
//! This folder may use the estimates. Its functions get all results so far and keep no state.

pub mod capacity;
pub mod first_bad;
pub mod minimal_set;
mod pairs;

pub use pairs::paired_ratio;

/// Cycles in which one failure could occur.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Trials {
    /// Number of cycles without the failure.
    pub clean: u32,
    /// Number of cycles with the failure.
    pub failed: u32,
}

impl Trials {
    /// Returns the number of all cycles.
    pub const fn cycles(self) -> u32 {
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
