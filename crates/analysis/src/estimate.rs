//! Estimates from values that resemble their neighbors, as those of a run do.

use crate::{
    probability::{student_p_value, student_quantile},
    shape::Shape,
};

/// Longer series are reduced to this number times the square root of their length.
const BLOCKS: f64 = 3.0;
/// Sums below this share of the values are rounding errors.
pub(crate) const ROUNDING: f64 = 1e-10;
/// Minimum degrees of freedom, however similar neighbors are. With fewer, an interval would reach far beyond all values.
pub(crate) const MIN_FREEDOM: f64 = 3.0;
/// Maximum number of means of neighbors.
const MAX_BLOCKS: f64 = 64.0;

/// A number with its standard error.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Estimate {
    pub value: f64,
    /// Standard error of the estimate.
    pub error: f64,
    /// Degrees of freedom of the standard error.
    pub freedom: f64,
}

impl Estimate {
    /// Returns the chance of an estimate as far from 0 if the true value is 0.
    pub fn p_value(&self) -> f64 {
        if self.value == 0.0 {
            return 1.0;
        }
        student_p_value(self.value / self.error, self.freedom)
    }

    /// Returns the ends of the confidence interval.
    pub fn interval(&self, confidence: f64) -> (f64, f64) {
        let half = student_quantile(1.0 - confidence, self.freedom) * self.error;
        (self.value - half, self.value + half)
    }

    /// Returns the difference of two independent estimates, with the degrees of freedom of Welch 1947 (Biometrika 34, 28-35).
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        let (one, two) = (self.error * self.error, other.error * other.error);
        let parts = one * one / self.freedom + two * two / other.freedom;
        let freedom = if parts > 0.0 { (one + two) * (one + two) / parts } else { self.freedom + other.freedom };
        Self { value: self.value - other.value, error: (one + two).sqrt(), freedom }
    }
}

pub(crate) fn dot(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}

pub(crate) fn subtract(from: &mut [f64], factor: f64, column: &[f64]) {
    from.iter_mut().zip(column).for_each(|(value, part)| *value -= factor * part);
}

/// Returns the mean of the process that produced values in the order of time, or `None` for fewer than four values.
///
/// Neighbors that resemble each other say less than independent values: the standard error and its degrees of freedom are
/// those of `n (1 - r) / (1 + r)` values, where `r` is the correlation of neighbors (Santer and others 2000,
/// J. Geophysical Research 105, 7337-7356), corrected for its bias in short series (Marriott and Pope 1954, Biometrika 41, 390-402).
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn long_run_mean(values: &[f64]) -> Option<Estimate> {
    let blocks = Some(block_means(values)).filter(|blocks| blocks.len() >= 4)?;
    let n = blocks.len() as f64;
    let value = blocks.iter().map(|block| block / n).sum();
    let residuals: Vec<f64> = blocks.iter().map(|block| block - value).collect();
    let squares = dot(&residuals, &residuals);
    if squares <= ROUNDING * ROUNDING * dot(&blocks, &blocks) {
        return Some(Estimate { value, error: 0.0, freedom: n - 1.0 });
    }
    let neighbors = dot(&residuals, &residuals[1..]) / squares;
    let correlation = ((n * neighbors + 1.0) / (n - 3.0)).clamp(0.0, 0.99);
    let freedom = (n * (1.0 - correlation) / (1.0 + correlation) - 1.0).max(MIN_FREEDOM);
    Some(Estimate { value, error: (squares / freedom / n).sqrt(), freedom })
}

/// Returns the exact mean of values, with the error of [`long_run_mean`].
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn plain_mean(values: &[f64]) -> Option<Estimate> {
    Some(Estimate { value: values.iter().map(|value| value / values.len() as f64).sum(), ..long_run_mean(values)? })
}

/// Returns the mean of one run's values in the order of time, or `None` for fewer than four values. A drift or a step belongs to the run,
/// so only the noise around its [`Shape`] makes the mean uncertain.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn run_mean(values: &[f64]) -> Option<Estimate> {
    let plain = plain_mean(values)?;
    let blocks = block_means(values);
    let positions: Vec<f64> = (0..blocks.len()).map(|index| index as f64).collect();
    let shaped = Shape::new(&positions, &blocks)?.estimate(&vec![1.0 / blocks.len() as f64; blocks.len()], &blocks);
    // A shape also explains some of the noise, so it only counts if it explains most of the variation.
    let error = if 2.0 * shaped.error < plain.error { shaped } else { plain };
    Some(Estimate { value: plain.value, ..error })
}

/// Returns means of neighbors. Their number grows with the square root of the number of values, up to a limit.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "counts are far below 2^53"
)]
pub(crate) fn block_means(values: &[f64]) -> Vec<f64> {
    let count = ((values.len() as f64).sqrt() * BLOCKS).ceil().min(MAX_BLOCKS).min(values.len() as f64) as usize;
    let mean = |of: &[f64]| of.iter().map(|value| value / of.len() as f64).sum();
    (0..count).map(|block| mean(&values[block * values.len() / count..(block + 1) * values.len() / count])).collect()
}
