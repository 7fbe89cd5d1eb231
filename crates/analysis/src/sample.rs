//! Percentiles, their intervals, and the spread of a sample.

use statrs::function::beta::beta_reg;

use crate::estimate::long_run_mean;

/// Values further from the box than its height times this factor are outliers.
const FENCE: f64 = 1.5;

/// Returns the `q` quantile (`0 <= q <= 1`) of a sample in ascending order, linear between its neighbors: type 7 of Hyndman and Fan 1996
/// (The American Statistician 50, 361-365), the default of numpy, R and spreadsheets.
///
/// Returns `None` for an empty sample and for a `q` outside of its range. The sample must be sorted and free of NaN.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the position lies within the slice"
)]
pub fn percentile(sorted: &[f64], q: f64) -> Option<f64> {
    let last = sorted.len().checked_sub(1)?;
    if !(0.0..=1.0).contains(&q) {
        return None;
    }
    let position = q * last as f64;
    let below = (position.floor() as usize).min(last);
    let above = (below + 1).min(last);
    let share = position - below as f64;
    let (low, high) = (sorted[below], sorted[above]);
    // Unlike a share of the difference, this sum can't overflow. Rounding must not leave the range.
    Some((low * (1.0 - share) + high * share).max(low).min(high))
}

/// Ends of the confidence interval of a percentile. An end is absent if the sample is too small for it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct QuantileInterval {
    pub low: Option<f64>,
    pub high: Option<f64>,
}

/// Returns the distribution-free interval of the `q` quantile between two order statistics (Hahn and Meeker 1991, Statistical Intervals,
/// section 5.2), for values in the order of time and the same values in ascending order.
///
/// Values that resemble their neighbors count as fewer independent ones, as in Woodruff 1952 (J. American Statistical Association 47,
/// 635-646). Independent values need at least 6 for both ends of the median and 368 for the upper end of the 99th percentile, at a
/// confidence of 0.95.
pub fn quantile_interval(values: &[f64], sorted: &[f64], q: f64, confidence: f64) -> QuantileInterval {
    if !(q > 0.0 && q < 1.0 && confidence > 0.0 && confidence < 1.0) {
        return QuantileInterval::default();
    }
    let Some(quantile) = percentile(sorted, q) else { return QuantileInterval::default() };
    let (low, high) = ranks(independent_count(values, quantile), q, (1.0 - confidence) / 2.0, sorted.len());
    let at = |rank: Option<usize>| rank.and_then(|rank| sorted.get(rank)).copied();
    QuantileInterval { low: at(low), high: at(high) }
}

/// Returns the shares of a distribution at the ends of the interval of its `q` quantile, for a number of `independent` values.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn quantile_shares(independent: usize, q: f64, confidence: f64) -> (Option<f64>, Option<f64>) {
    let (low, high) = ranks(independent, q, (1.0 - confidence) / 2.0, independent);
    let share = |rank: usize| rank as f64 / independent as f64;
    (low.map(share), high.map(|rank| share(rank + 1)))
}

/// Returns the number of independent values that say as much about the share of values above `limit`.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the result is at most the number of values"
)]
fn independent_count(values: &[f64], limit: f64) -> usize {
    let above: Vec<f64> = values.iter().map(|value| f64::from(u8::from(*value > limit))).collect();
    let share = above.iter().sum::<f64>() / above.len() as f64;
    match long_run_mean(&above) {
        Some(mean) if mean.error > 0.0 => {
            let count = share * (1.0 - share) / (mean.error * mean.error);
            (count.round() as usize).clamp(1, values.len())
        }
        _ => values.len(),
    }
}

/// Returns the ranks (from 0) of the order statistics at the ends of the interval. They are computed for `independent` values and scaled to
/// `count`.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn ranks(independent: usize, q: f64, tail: f64, count: usize) -> (Option<usize>, Option<usize>) {
    let n = independent;
    // The number of values below the quantile is binomial.
    let at_most = |k: usize| if k >= n { 1.0 } else { beta_reg((n - k) as f64, k as f64 + 1.0, 1.0 - q) };
    let (mut low, mut high) = (0, n);
    while low < high {
        let middle = usize::midpoint(low, high);
        if at_most(middle) <= tail { low = middle + 1 } else { high = middle }
    }
    let lower = low.checked_sub(1).map(|rank| rank * count / n);
    // The smallest rank with at least `1 - tail` of the distribution at or below it.
    let at_least = |k: usize| if k == 0 { 1.0 } else { beta_reg(k as f64, (n - k) as f64 + 1.0, q) };
    let (mut low, mut high) = (1, n + 1);
    while low < high {
        let middle = usize::midpoint(low, high);
        if at_least(middle) <= tail { high = middle } else { low = middle + 1 }
    }
    (lower, (low <= n).then(|| (low * count).div_ceil(n) - 1))
}

/// The figures of a box plot, and the mean.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Spread {
    pub count: usize,
    pub mean: f64,
    pub min: f64,
    pub q1: f64,
    pub median: f64,
    pub q3: f64,
    pub max: f64,
    /// Smallest value that is not an outlier.
    pub whisker_low: f64,
    /// Largest value that is not an outlier.
    pub whisker_high: f64,
}

impl Spread {
    /// Returns whether a value lies beyond Tukey's fences: more than 1.5 times the distance of the quartiles below the first
    /// or above the third of them.
    pub fn is_outlier(&self, value: f64) -> bool {
        let reach = FENCE * (self.q3 - self.q1);
        value < self.q1 - reach || value > self.q3 + reach
    }
}

/// Describes a sample in ascending order, as Tukey 1977 (Exploratory Data Analysis, chapter 2) does, with the quartiles of
/// [`percentile`]. Returns `None` for an empty sample.
///
/// Of normally distributed values, 0.7 % are outliers.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn spread(sorted: &[f64]) -> Option<Spread> {
    let (first, last) = (*sorted.first()?, *sorted.last()?);
    let mut spread = Spread {
        count: sorted.len(),
        // Each value is divided first, so that the sum can't overflow.
        mean: sorted.iter().map(|value| value / sorted.len() as f64).sum(),
        min: first,
        q1: percentile(sorted, 0.25)?,
        median: percentile(sorted, 0.5)?,
        q3: percentile(sorted, 0.75)?,
        max: last,
        whisker_low: first,
        whisker_high: last,
    };
    let inside = |value: &&f64| !spread.is_outlier(**value);
    let (low, high) = (sorted.iter().find(inside).copied(), sorted.iter().rev().find(inside).copied());
    spread.whisker_low = low.unwrap_or(first);
    spread.whisker_high = high.unwrap_or(last);
    Some(spread)
}
