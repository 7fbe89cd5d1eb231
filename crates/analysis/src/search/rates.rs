//! Failure rates of good and bad candidates, which are unknown. Good ones can fail for other causes, and bad ones can succeed.

#![expect(clippy::cast_precision_loss, reason = "there are few rates")]

use std::sync::LazyLock;

use super::Trials;

/// Possible shares of the runs of good candidates that fail.
const GOOD: [f64; 6] = [0.003, 0.02, 0.05, 0.1, 0.2, 0.35];
/// The same for bad candidates.
const BAD: [f64; 8] = [0.1, 0.2, 0.35, 0.5, 0.65, 0.8, 0.9, 0.98];
/// Minimum factor between the odds of a failure of bad and of good candidates.
const MIN_FACTOR: f64 = 4.0;

#[derive(Clone, Copy)]
struct Rate {
    chance: f64,
    ln_failed: f64,
    ln_clean: f64,
}

impl Rate {
    fn new(chance: f64) -> Self {
        Self { chance, ln_failed: chance.ln(), ln_clean: (1.0 - chance).ln() }
    }

    fn ln_likelihood(self, trials: Trials) -> f64 {
        f64::from(trials.clean) * self.ln_clean + f64::from(trials.failed) * self.ln_failed
    }
}

static DIFFERENT: LazyLock<Vec<[Rate; 2]>> = LazyLock::new(|| {
    let odds = |rate: f64| rate / (1.0 - rate);
    let pairs = GOOD.into_iter().flat_map(|good| BAD.map(|bad| [good, bad]));
    pairs.filter(|[good, bad]| odds(*bad) >= MIN_FACTOR * odds(*good)).map(|pair| pair.map(Rate::new)).collect()
});
static SAME: LazyLock<Vec<[Rate; 2]>> = LazyLock::new(|| {
    let high = BAD.into_iter().filter(|bad| GOOD.iter().all(|good| good < bad));
    GOOD.into_iter().chain(high).map(|rate| [Rate::new(rate); 2]).collect()
});

/// Agreement of the runs with a hypothesis about which candidates are bad.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fit {
    /// Logarithm of the chance of these runs.
    pub(super) ln_likelihood: f64,
    /// Expected failure rate of the good candidates.
    pub(super) good: f64,
    /// The same for the bad ones.
    pub(super) bad: f64,
}

impl Fit {
    /// Returns the fit if the candidates of the second runs are bad.
    pub(super) fn different(good: Trials, bad: Trials) -> Self {
        Self::average(&DIFFERENT, good, bad)
    }

    /// Returns the fit if all candidates have the same rate.
    pub(super) fn same(all: Trials) -> Self {
        Self::average(&SAME, all, Trials::default())
    }

    fn average(rates: &[[Rate; 2]], good: Trials, bad: Trials) -> Self {
        let logarithm = |pair: &[Rate; 2]| pair[0].ln_likelihood(good) + pair[1].ln_likelihood(bad);
        let largest = rates.iter().map(logarithm).fold(f64::MIN, f64::max);
        let [total, good, bad] = rates.iter().fold([0.0; 3], |[total, good, bad], pair| {
            let weight = (logarithm(pair) - largest).exp();
            [total + weight, good + weight * pair[0].chance, bad + weight * pair[1].chance]
        });
        Self { ln_likelihood: largest + (total / rates.len() as f64).ln(), good: good / total, bad: bad / total }
    }
}

/// Returns probabilities that are proportional to the exponentials of some numbers.
pub(super) fn normalize(logarithms: &[f64]) -> Vec<f64> {
    let largest = logarithms.iter().copied().fold(f64::MIN, f64::max);
    let total: f64 = logarithms.iter().map(|it| (it - largest).exp()).sum();
    logarithms.iter().map(|it| (it - largest).exp() / total).collect()
}
