//! Success rates: their intervals, and verdicts on them.

use statrs::function::beta::{beta_reg, ln_beta};

use crate::probability::bisect;

/// An outage fails several cycles in a row, so this number of cycles counts as one trial. Error rates hold if the outcomes of
/// cycles that are further apart don't depend on each other.
const CYCLES_PER_TRIAL: f64 = 3.0;
/// More trials don't change a result noticeably, but slow down the computation.
const MAX_TRIALS: f64 = 20_000.0;

/// The confidence interval of a rate.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Interval {
    /// Lower end, at least 0.
    pub low: f64,
    /// Upper end, at most 1.
    pub high: f64,
}

/// A statement about a success rate and its required minimum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Verdict {
    Passed,
    Failed,
    /// There are too few cycles for a statement.
    Inconclusive,
}

impl Verdict {
    /// Returns a number that is higher for a worse verdict.
    pub const fn severity(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Inconclusive => 1,
            Self::Failed => 2,
        }
    }
}

/// Independent trials that say as much as some cycles.
#[derive(Clone, Copy)]
struct Trials {
    successes: f64,
    failures: f64,
}

impl Trials {
    /// Returns `None` without cycles, with more successes than cycles, and if `confidence` isn't between 0 and 1.
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    fn new(successes: u64, cycles: u64, confidence: f64) -> Option<Self> {
        let failures = cycles.checked_sub(successes)?;
        if cycles == 0 || !(confidence > 0.0 && confidence < 1.0) {
            return None;
        }
        let weight = (1.0 / CYCLES_PER_TRIAL).min(MAX_TRIALS / cycles as f64);
        Some(Self { successes: successes as f64 * weight, failures: failures as f64 * weight })
    }

    /// Returns the chance of at least this share of successes.
    fn at_least(self, rate: f64) -> f64 {
        if self.successes > 0.0 { beta_reg(self.successes, self.failures + 1.0, rate) } else { 1.0 }
    }

    /// Returns the chance of at most this share of successes.
    fn at_most(self, rate: f64) -> f64 {
        if self.failures > 0.0 { beta_reg(self.failures, self.successes + 1.0, 1.0 - rate) } else { 1.0 }
    }
}

/// Returns the confidence interval of a success rate (Clopper and Pearson 1934, Biometrika 26, 404-413).
///
/// Returns `None` without cycles, with more successes than cycles, and if `confidence` isn't between 0 and 1.
pub fn success_interval(successes: u64, cycles: u64, confidence: f64) -> Option<Interval> {
    let trials = Trials::new(successes, cycles, confidence)?;
    let tail = (1.0 - confidence) / 2.0;
    Some(Interval {
        low: if successes == 0 { 0.0 } else { bisect(0.0, 1.0, |rate| trials.at_least(rate) <= tail) },
        high: if successes == cycles { 1.0 } else { bisect(0.0, 1.0, |rate| trials.at_most(rate) > tail) },
    })
}

/// Returns the interval of [`success_interval`] for a number of events, without a floor for rare ones: if there are too many trials for the
/// computation, a rare event is counted in fewer trials, and its rate is scaled down again. That is accurate while the rate stays small.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "they are counts"
)]
pub(crate) fn rare_event_interval(events: u64, count: u64, confidence: f64) -> Option<Interval> {
    let fewer = ((MAX_TRIALS * CYCLES_PER_TRIAL) as u64).max(events.saturating_mul(100)).min(count);
    let (Interval { low, high }, scale) = (success_interval(events, fewer, confidence)?, fewer as f64 / count as f64);
    Some(Interval { low: low * scale, high: high * scale })
}

/// Compares a success rate with the required minimum, once, after the last cycle.
///
/// A wrong `Passed` and a wrong `Failed` each have a chance of at most `(1 - confidence) / 2`. No number of successes shows a rate
/// of 1: if `min_rate` is 1, the verdict is `Failed` after the first failure and `Inconclusive` before. At a confidence of
/// 0.95 and without failures, a rate of 0.9 takes 106 cycles, 0.95 takes 216, and 0.99 takes 1,102.
pub fn success_verdict(successes: u64, cycles: u64, min_rate: f64, confidence: f64) -> Verdict {
    let tail = (1.0 - confidence) / 2.0;
    verdict(successes, cycles, min_rate, confidence, |trials| {
        if trials.at_least(min_rate) <= tail {
            Verdict::Passed
        } else if trials.at_most(min_rate) <= tail {
            Verdict::Failed
        } else {
            Verdict::Inconclusive
        }
    })
}

/// Handles rates of 0 and 1, which need no statistics, and invalid arguments, which are inconclusive.
#[expect(clippy::float_cmp, reason = "only a rate of exactly 1 excludes every failure")]
fn verdict(successes: u64, cycles: u64, min_rate: f64, confidence: f64, judge: impl Fn(Trials) -> Verdict) -> Verdict {
    match Trials::new(successes, cycles, confidence) {
        Some(_) if min_rate == 0.0 => Verdict::Passed,
        Some(_) if min_rate == 1.0 && successes < cycles => Verdict::Failed,
        Some(trials) if min_rate > 0.0 && min_rate < 1.0 => judge(trials),
        _ => Verdict::Inconclusive,
    }
}

/// Returns the final verdict if the remaining cycles can't change it any more.
///
/// This considers only what is still possible, so calling it after each cycle doesn't make errors more likely. Stopping at
/// the first [`success_verdict`] that isn't `Inconclusive` would.
pub fn settled_verdict(successes: u64, cycles: u64, remaining: u64, min_rate: f64, confidence: f64) -> Option<Verdict> {
    let total = cycles.checked_add(remaining)?;
    let worst = success_verdict(successes, total, min_rate, confidence);
    let best = success_verdict(successes.checked_add(remaining)?, total, min_rate, confidence);
    // More successes never make a verdict worse, so all other outcomes lie between these two.
    (worst == best).then_some(worst)
}

/// Returns an interval for a success rate that holds after every cycle: the chance that it ever misses the true rate is at most
/// `1 - confidence`. Robbins' mixture (Robbins 1970, Annals of Mathematical Statistics 41, 1397-1409; for rates Howard, Ramdas,
/// `McAuliffe` and Sekhon 2021, Annals of Statistics 49, 1055-1080) with a beta prior.
///
/// For each true rate, the likelihood of the prior over that of the rate exceeds `1 / (1 - confidence)` with a chance of at most
/// `1 - confidence` (Ville 1939). The interval contains the rates for which it didn't. The prior is around `expected`, which must
/// be chosen before the first cycle.
///
/// Returns `None` with more successes than cycles, and if `expected` or `confidence` isn't between 0 and 1.
pub fn anytime_interval(successes: u64, cycles: u64, expected: f64, confidence: f64) -> Option<Interval> {
    if !(expected > 0.0 && expected < 1.0) {
        return None;
    }
    if cycles == 0 {
        return (successes == 0 && confidence > 0.0 && confidence < 1.0).then_some(Interval { low: 0.0, high: 1.0 });
    }
    let trials = Trials::new(successes, cycles, confidence)?;
    let refuted = |rate: f64| trials.refute(rate, expected, confidence);
    let share = trials.successes / (trials.successes + trials.failures);
    Some(Interval {
        low: if refuted(0.0) { bisect(0.0, share, refuted) } else { 0.0 },
        high: if refuted(1.0) { bisect(share, 1.0, |rate| !refuted(rate)) } else { 1.0 },
    })
}

/// Compares a success rate with the required minimum. Can be called after every cycle, to stop at the first verdict that isn't
/// `Inconclusive`: the chance of ever returning a wrong one is at most `1 - confidence`.
///
/// At a confidence of 0.95 and without failures, a rate of 0.9 takes 119 cycles, 0.95 takes 242, and 0.99 takes 1,228.
pub fn anytime_verdict(successes: u64, cycles: u64, min_rate: f64, confidence: f64) -> Verdict {
    verdict(successes, cycles, min_rate, confidence, |trials| {
        if !trials.refute(min_rate, min_rate, confidence) {
            Verdict::Inconclusive
        } else if trials.successes > min_rate * (trials.successes + trials.failures) {
            Verdict::Passed
        } else {
            Verdict::Failed
        }
    })
}

impl Trials {
    /// Returns whether the true rate can't be `rate`.
    fn refute(self, rate: f64, expected: f64, confidence: f64) -> bool {
        // The mean is the expected rate; one half on the rarer side, as in the Jeffreys prior, keeps both tails heavy.
        let rarer = expected.min(1.0 - expected);
        let (a, b) = (expected / rarer / 2.0, (1.0 - expected) / rarer / 2.0);
        let log_power = |base: f64, count: f64| if count == 0.0 { 0.0 } else { count * base.ln() };
        let likelihood = log_power(rate, self.successes) + log_power(1.0 - rate, self.failures);
        ln_beta(a + self.successes, b + self.failures) - ln_beta(a, b) - likelihood >= -(1.0 - confidence).ln()
    }
}
