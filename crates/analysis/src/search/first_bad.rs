//! First bad value of an ordered list, if bad values fail only sometimes and good ones can fail too.
//!
//! The model has three unknowns: the first bad value, the failure rate before it, and the failure rate from there on. Its alternative is
//! that all values have the same rate.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use super::{
    Trials,
    rates::{Fit, normalize},
};

/// Probability that all values have the same rate, before the first run.
const SAME_PRIOR: f64 = 0.3;

/// Probabilities after the runs so far. Hypothesis `i` says that value `i` is the first bad one. With `i = 0`, all values have the same rate.
#[derive(Clone, Debug)]
pub struct Posterior {
    fits: Vec<Fit>,
    probabilities: Vec<f64>,
}

impl Posterior {
    /// Computes the probabilities from the runs of at least two values.
    pub fn new(values: &[Trials]) -> Self {
        let fit = |first_bad: usize| {
            let [before, after] = [&values[..first_bad], &values[first_bad..]].map(|it| it.iter().copied().sum());
            if first_bad == 0 { Fit::same(after) } else { Fit::different(before, after) }
        };
        let fits: Vec<Fit> = (0..values.len()).map(fit).collect();
        let prior = |index| if index == 0 { SAME_PRIOR } else { (1.0 - SAME_PRIOR) / (values.len() - 1) as f64 };
        let logarithms: Vec<f64> = (0..fits.len()).map(|index| prior(index).ln() + fits[index].ln_likelihood).collect();
        Self { probabilities: normalize(&logarithms), fits }
    }

    /// Returns the probability of each value to be the first bad one. The first entry is the probability that all values behave the same.
    pub fn probabilities(&self) -> &[f64] {
        &self.probabilities
    }

    /// Returns the most probable hypothesis.
    pub fn best(&self) -> usize {
        (0..self.fits.len()).max_by(|a, b| self.probabilities[*a].total_cmp(&self.probabilities[*b])).unwrap_or(0)
    }

    /// Returns how much a run of a value is expected to reveal about the first bad value, in nats.
    pub fn information(&self, value: usize) -> f64 {
        let (mut fails, mut noise) = (0.0, 0.0);
        for (first_bad, (fit, probability)) in self.fits.iter().zip(&self.probabilities).enumerate() {
            let chance = if value < first_bad { fit.good } else { fit.bad };
            fails += probability * chance;
            noise += probability * entropy(chance);
        }
        entropy(fails) - noise
    }

    /// Returns the shortest range that contains the first bad value with the probability `confidence`. Returns `None` while the values
    /// can still behave the same.
    pub fn range(&self, confidence: f64) -> Option<(usize, usize)> {
        let probabilities = self.probabilities();
        (1..probabilities.len()).find_map(|length| {
            let sums = probabilities[1..].windows(length).map(|window| window.iter().sum::<f64>());
            let (start, sum) = sums.enumerate().max_by(|a, b| a.1.total_cmp(&b.1))?;
            (sum >= confidence).then_some((start + 1, start + length))
        })
    }
}

fn entropy(chance: f64) -> f64 {
    [chance, 1.0 - chance].into_iter().filter(|it| *it > 0.0).map(|it| -it * it.ln()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Trials = Trials { clean: 40, failed: 0 };
    const BAD: Trials = Trials { clean: 20, failed: 10 };

    #[test]
    fn untested_values_between_good_and_bad_one_share_probability() {
        let posterior = Posterior::new(&[GOOD, GOOD, Trials::default(), BAD, BAD]);
        let probabilities = posterior.probabilities();
        assert!((probabilities[2] - 0.5).abs() < 0.01 && (probabilities[3] - 0.5).abs() < 0.01, "{probabilities:?}");
        assert_eq!(posterior.range(0.95), Some((2, 3)));
        assert!([0, 1, 3, 4].iter().all(|value| posterior.information(*value) < posterior.information(2)));
    }

    #[test]
    fn equal_rates_have_no_first_bad_value() {
        for trials in [Trials { clean: 500, failed: 0 }, Trials { clean: 4_000_000, failed: 1_000_000 }] {
            let posterior = Posterior::new(&[trials; 4]);
            assert!(posterior.probabilities()[0] > 0.99 && posterior.range(0.5).is_none(), "{trials:?}");
        }
    }
}
