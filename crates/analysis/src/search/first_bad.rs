//! First bad value of an ordered list, if bad values fail only sometimes and good ones can fail too.
//!
//! The model has three unknowns: the first bad value, the failure rate before it, and the failure rate from there on. Its alternative is
//! that all values have the same rate.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use super::Trials;

/// Possible failure rates of good values.
const GOOD_RATES: [f64; 7] = [0.001, 0.005, 0.015, 0.03, 0.06, 0.12, 0.25];
/// Possible failure rates of bad values.
const BAD_RATES: [f64; 10] = [0.05, 0.1, 0.15, 0.2, 0.3, 0.4, 0.55, 0.7, 0.85, 0.98];
/// Minimum factor by which bad values fail more often than good ones.
const MIN_FACTOR: f64 = 3.0;
/// Probability that all values have the same rate, before the first run.
const SAME_PRIOR: f64 = 0.3;

/// Hypothesis about the first bad value, with its probability.
#[derive(Clone, Copy, Debug, Default)]
struct Hypothesis {
    probability: f64,
    /// Chance that a run of a good value fails, and that of a bad one.
    run_fails: (f64, f64),
}

/// Probabilities after the runs so far.
#[derive(Clone, Debug)]
pub struct Posterior {
    /// Hypothesis `i` says that value `i` is the first bad one. With `i = 0`, all values have the same rate.
    hypotheses: Vec<Hypothesis>,
}

impl Posterior {
    /// Computes the probabilities from the trials of at least two values. A run has up to `cycles` cycles.
    pub fn new(values: &[Trials], cycles: u32) -> Self {
        // The logarithm of the likelihood of a success and of a failure, and the chance that a run fails.
        let rate = |rate: f64| (rate, (1.0 - rate).ln(), rate.ln(), 1.0 - (1.0 - rate).powf(cycles.into()));
        let (good, bad) = (GOOD_RATES.map(rate), BAD_RATES.map(rate));
        let different = good.iter().flat_map(|good| bad.iter().map(move |bad| (good, bad)));
        let different: Vec<_> = different.filter(|(good, bad)| bad.0 >= MIN_FACTOR * good.0).collect();
        let same: Vec<_> = good.iter().chain(&bad).map(|it| (it, it)).collect();
        let mut terms = Vec::new();
        for first_bad in 0..values.len() {
            let (rates, prior) = match first_bad {
                0 => (&same, SAME_PRIOR),
                _ => (&different, (1.0 - SAME_PRIOR) / (values.len() - 1) as f64),
            };
            let prior = (prior / rates.len() as f64).ln();
            let [before, after] = [&values[..first_bad], &values[first_bad..]].map(|it| it.iter().copied().sum());
            let fit = |trials: Trials, (_, clean, failed, _): &(f64, f64, f64, f64)| {
                f64::from(trials.clean) * clean + f64::from(trials.failed) * failed
            };
            for (good, bad) in rates {
                terms.push((first_bad, prior + fit(before, good) + fit(after, bad), good.3, bad.3));
            }
        }
        let largest = terms.iter().fold(f64::MIN, |largest, term| largest.max(term.1));
        let mut hypotheses = vec![Hypothesis::default(); values.len()];
        for (first_bad, logarithm, good, bad) in terms {
            let (weight, it) = ((logarithm - largest).exp(), &mut hypotheses[first_bad]);
            it.probability += weight;
            it.run_fails = (it.run_fails.0 + weight * good, it.run_fails.1 + weight * bad);
        }
        let total: f64 = hypotheses.iter().map(|it| it.probability).sum();
        for it in hypotheses.iter_mut().filter(|it| it.probability > 0.0) {
            it.run_fails = (it.run_fails.0 / it.probability, it.run_fails.1 / it.probability);
            it.probability /= total;
        }
        Self { hypotheses }
    }

    /// Returns the probability of each value to be the first bad one. The first entry is the probability that all values behave the same.
    pub fn probabilities(&self) -> Vec<f64> {
        self.hypotheses.iter().map(|it| it.probability).collect()
    }

    /// Returns how much a run of a value is expected to reveal about the first bad value, in nats.
    pub fn information(&self, value: usize) -> f64 {
        let (mut fails, mut noise) = (0.0, 0.0);
        for (first_bad, it) in self.hypotheses.iter().enumerate() {
            let chance = if value < first_bad { it.run_fails.0 } else { it.run_fails.1 };
            fails += it.probability * chance;
            noise += it.probability * entropy(chance);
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
        let posterior = Posterior::new(&[GOOD, GOOD, Trials::default(), BAD, BAD], 5);
        let probabilities = posterior.probabilities();
        assert!((probabilities[2] - 0.5).abs() < 0.01 && (probabilities[3] - 0.5).abs() < 0.01, "{probabilities:?}");
        assert_eq!(posterior.range(0.95), Some((2, 3)));
        assert!([0, 1, 3, 4].iter().all(|value| posterior.information(*value) < posterior.information(2)));
    }

    #[test]
    fn equal_rates_have_no_first_bad_value() {
        for trials in [Trials { clean: 500, failed: 0 }, Trials { clean: 4_000_000, failed: 1_000_000 }] {
            let posterior = Posterior::new(&[trials; 4], 5);
            assert!(posterior.probabilities()[0] > 0.99 && posterior.range(0.5).is_none(), "{trials:?}");
        }
    }
}
