//! Comparison of one figure with those of other periods. A higher value is worse.

use crate::Verdict;

/// Factor by which a change must exceed the difference between the other periods.
const NOISE_FACTOR: f64 = 2.0;

/// Allowed increase. The larger one of both fields applies.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Allowance {
    /// Share of the other value. If it is infinite, each value is allowed.
    pub share: f64,
    pub difference: f64,
}

impl Allowance {
    /// Returns the highest value that succeeds. If the others disagree, their mean would hide a regression, so the best counts.
    pub fn limit(self, others: &[f64]) -> f64 {
        let mean = others.iter().sum::<f64>() / others.len() as f64;
        self.add_to(if self.agrees(others) { mean } else { extremes(others).0 })
    }

    /// Returns whether the worst value is within the allowance of the best one.
    pub fn agrees(self, values: &[f64]) -> bool {
        let (best, worst) = extremes(values);
        !self.share.is_finite() || worst <= self.add_to(best)
    }

    /// Judges a value. It only fails if it is worse than each other one, by more than their noise.
    pub fn judge(self, own: f64, others: &[f64]) -> Verdict {
        let (best, worst) = extremes(others);
        if !self.share.is_finite() || own <= self.limit(others) {
            Verdict::Passed
        } else if own > self.add_to(worst).max(worst + NOISE_FACTOR * (worst - best)) {
            Verdict::Failed
        } else {
            Verdict::Inconclusive
        }
    }

    fn add_to(self, value: f64) -> f64 {
        value + (self.share * value.abs()).max(self.difference)
    }
}

fn extremes(values: &[f64]) -> (f64, f64) {
    values.iter().fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), value| (low.min(*value), high.max(*value)))
}
