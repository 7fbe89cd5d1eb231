//! Leaks: whether a metric still grows or shrinks at the end of a run.

use crate::{
    estimate::{Estimate, block_means, coefficient, limit_outliers},
    probability::adjust_p_values,
};

/// Minimum number of values.
pub const MIN_VALUES: usize = 10;
/// Share of the series after which a drift must continue. A change that ends before is a warm-up.
const SETTLING: f64 = 0.6;
/// Chance that values that have settled seem to continue their change.
const SETTLED_SIGNIFICANCE: f64 = 0.11;
/// Minimum number of values for each degree of freedom of a slope. A short series can look independent by chance.
const VALUES_PER_FREEDOM: f64 = 3.0;
/// Minimum degrees of freedom of a slope. Real leaks are slightly curved, so their residuals resemble their neighbors. The standard error
/// already includes this, and with fewer degrees of freedom even a steep leak would not be significant.
const MIN_FREEDOM: f64 = 3.0;

/// Direction of a drift.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    Rising,
    Falling,
    /// The values changed at first, as in a warm-up, but no longer do.
    Settled,
    /// No drift was found. The interval of the slope says how large one can be.
    NotDetected,
    InsufficientData,
}

/// Drift of a metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Drift {
    pub direction: Direction,
    /// Change for a step of 1 in time.
    pub slope: Option<Estimate>,
    /// Change over the whole series, as a share of the mean. Absent if the mean is 0.
    pub growth: Option<f64>,
    /// Chance of a slope as far from 0 without a drift, adjusted for the number of metrics.
    pub adjusted: Option<f64>,
}

/// Looks for drifts in metrics, each with its times, which ascend, and its values. Pairs with a number that isn't finite are ignored.
///
/// The slope is fitted by least squares. Its standard error holds for values that resemble their neighbors (see [`Estimate`]).
/// `significance` is the chance of any `Rising` or `Falling` if no metric drifts.
pub fn drifts(metrics: &[(&[f64], &[f64])], significance: f64) -> Vec<Drift> {
    let fits: Vec<Option<Fit>> = metrics.iter().map(|(times, values)| Fit::new(times, values)).collect();
    let p_values: Vec<f64> = fits.iter().flatten().map(|fit| fit.slope.p_value()).collect();
    let mut adjusted = adjust_p_values(&p_values).into_iter();
    fits.iter()
        .map(|fit| match fit {
            Some(fit) => fit.classify(adjusted.next().unwrap_or(1.0), significance),
            None => Drift { direction: Direction::InsufficientData, slope: None, growth: None, adjusted: None },
        })
        .collect()
}

/// A line through values, and whether its slope continues at the end.
pub(crate) struct Fit {
    pub(crate) slope: Estimate,
    /// Slope after the time that a warm-up can take.
    pub(crate) late_slope: Option<Estimate>,
    growth: Option<f64>,
    pub(crate) continues: bool,
}

impl Fit {
    #[expect(clippy::cast_precision_loss, reason = "there are few blocks")]
    pub(crate) fn new(times: &[f64], values: &[f64]) -> Option<Self> {
        let points = times.iter().zip(values).filter(|(time, value)| time.is_finite() && value.is_finite());
        let (times, values): (Vec<f64>, Vec<f64>) = points.unzip();
        if values.len() < MIN_VALUES {
            return None;
        }
        // Times since 1970 would leave too few digits for their differences.
        let times: Vec<f64> = times.iter().map(|time| time - times[0]).collect();
        let (times, values) = (block_means(&times), block_means(&limit_outliers(&values)));
        let ones = vec![1.0; times.len()];
        let mut slope = coefficient(&values, &[ones.clone(), times.clone()])?;
        slope.freedom = slope.freedom.min(values.len() as f64 / VALUES_PER_FREEDOM).max(MIN_FREEDOM);
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        let change = slope.value * (times[times.len() - 1] - times[0]);
        let knot = times[0] + SETTLING * (times[times.len() - 1] - times[0]);
        let early = times.iter().map(|time| time.min(knot)).collect();
        let late = times.iter().map(|time| (time - knot).max(0.0)).collect();
        // The slope after the knot of a broken line.
        let late_slope = coefficient(&values, &[ones, early, late]);
        let continues = late_slope
            .is_some_and(|late| late.value * slope.value > 0.0 && late.p_value() <= 2.0 * SETTLED_SIGNIFICANCE);
        Some(Self { slope, late_slope, growth: (mean != 0.0).then(|| change / mean.abs()), continues })
    }

    fn classify(&self, adjusted: f64, significance: f64) -> Drift {
        let direction = if adjusted > significance {
            Direction::NotDetected
        } else if !self.continues {
            Direction::Settled
        } else if self.slope.value > 0.0 {
            Direction::Rising
        } else {
            Direction::Falling
        };
        Drift { direction, slope: Some(self.slope), growth: self.growth, adjusted: Some(adjusted) }
    }
}
