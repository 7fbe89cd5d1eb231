//! Comparison of a run with one or more earlier runs.

use crate::{
    estimate::{Estimate, mean},
    probability::adjust_p_values,
    sample::percentile,
};

/// Thresholds for a change.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Thresholds {
    /// Chance that any metric is reported as changed if none is.
    pub significance: f64,
    /// Minimum relevant difference, as a share of the median before.
    pub smallest_share: f64,
    /// Usual standard deviation between the means of two runs of the same version, as a share of the mean.
    pub usual_variation: f64,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self { significance: 0.05, smallest_share: 0.05, usual_variation: 0.03 }
    }
}

/// Number of earlier runs that say as much about their variation as `usual_variation` does.
const USUAL_RUNS: f64 = 20.0;

/// Result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The values are higher, by more than runs of the same version usually differ.
    Higher,
    /// The values are lower, by more than runs of the same version usually differ.
    Lower,
    /// The runs differ by less than the minimum relevant difference.
    Same,
    /// The runs can differ, but not by more than runs of the same version do.
    Unclear,
    InsufficientData,
}

/// One metric before and after.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Comparison {
    pub count_before: usize,
    pub count_after: usize,
    pub median_before: Option<f64>,
    pub median_after: Option<f64>,
    /// Difference between the means of these runs, with outliers limited.
    pub shift: Option<Estimate>,
    /// Chance that a value after is larger than one before: A12 of Vargha and Delaney 2000 (J. Educational and Behavioral
    /// Statistics 25, 101-132).
    pub superiority: Option<f64>,
    /// Chance of a difference as large between runs of the same version.
    pub p_value: Option<f64>,
    /// P-value, adjusted for the number of metrics.
    pub adjusted: Option<f64>,
    pub change: Change,
}

/// Compares metrics, each with its values in one or more earlier runs and in a new one, in the order of time. Numbers that aren't finite
/// are ignored.
///
/// Two runs of the same version differ by more than their cycles explain, because conditions change between runs. One earlier run can't
/// show how much, so `usual_variation` is assumed, and corrected by the variation of several earlier runs.
pub fn compare(metrics: &[(Vec<&[f64]>, &[f64])], thresholds: &Thresholds) -> Vec<Comparison> {
    let mut comparisons: Vec<Comparison> =
        metrics.iter().map(|(before, after)| describe(before, after, thresholds)).collect();
    let p_values: Vec<f64> = comparisons.iter().filter_map(|comparison| comparison.p_value).collect();
    let tested = comparisons.iter_mut().filter(|comparison| comparison.p_value.is_some());
    for (comparison, adjusted) in tested.zip(adjust_p_values(&p_values)) {
        comparison.adjusted = Some(adjusted);
        comparison.change = classify(comparison, adjusted, thresholds);
    }
    comparisons
}

fn describe(before: &[&[f64]], after: &[f64], thresholds: &Thresholds) -> Comparison {
    let finite = |values: &[f64]| values.iter().copied().filter(|value| value.is_finite()).collect::<Vec<f64>>();
    let runs: Vec<Vec<f64>> = before.iter().map(|run| finite(run)).collect();
    let after = finite(after);
    let sorted = |mut values: Vec<f64>| {
        values.sort_unstable_by(f64::total_cmp);
        values
    };
    let means: Vec<Estimate> = runs.iter().filter_map(|run| mean(run)).collect();
    let difference = mean(&after).and_then(|after| Difference::new(&means, &after, thresholds.usual_variation));
    let (before, after) = (sorted(runs.concat()), sorted(after));
    Comparison {
        count_before: before.len(),
        count_after: after.len(),
        median_before: percentile(&before, 0.5),
        median_after: percentile(&after, 0.5),
        shift: difference.map(|difference| difference.shift),
        superiority: superiority(&before, &after),
        p_value: difference.map(|difference| difference.between_versions.p_value()),
        adjusted: None,
        change: Change::InsufficientData,
    }
}

fn classify(comparison: &Comparison, adjusted: f64, thresholds: &Thresholds) -> Change {
    let Some((shift, median)) = comparison.shift.zip(comparison.median_before) else { return Change::Unclear };
    let relevant = thresholds.smallest_share * median.abs();
    let (low, high) = shift.interval(1.0 - thresholds.significance);
    if adjusted <= thresholds.significance && shift.value.abs() >= relevant {
        if shift.value > 0.0 { Change::Higher } else { Change::Lower }
    } else if low >= -relevant && high <= relevant {
        Change::Same
    } else {
        Change::Unclear
    }
}

/// Difference between a run and earlier ones.
#[derive(Clone, Copy)]
pub(crate) struct Difference {
    shift: Estimate,
    /// The same difference, with an error that includes the variation between runs of one version.
    pub(crate) between_versions: Estimate,
}

impl Difference {
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    pub(crate) fn new(before: &[Estimate], after: &Estimate, usual_variation: f64) -> Option<Self> {
        let runs = before.len() as f64;
        let first = before.first()?;
        let mean = before.iter().map(|run| run.value / runs).sum::<f64>();
        let errors = before.iter().map(|run| run.error * run.error).sum::<f64>();
        let freedom = before.iter().map(|run| run.freedom).sum::<f64>();
        let shift = after.minus(&if before.len() == 1 {
            *first
        } else {
            Estimate { value: mean, error: errors.sqrt() / runs, freedom }
        });
        // What the errors of the means don't explain is the variation between runs.
        let squares = before.iter().map(|run| (run.value - mean) * (run.value - mean)).sum::<f64>();
        let excess = (squares - errors * (runs - 1.0) / runs).max(0.0);
        let usual = usual_variation * mean;
        let variance = (USUAL_RUNS * usual * usual + excess) / (USUAL_RUNS + runs - 1.0);
        let (within, between) = (shift.error * shift.error, variance * (1.0 + 1.0 / runs));
        // The errors of short runs are less certain than the variation between runs, so both count (Welch-Satterthwaite).
        let freedom = if shift.freedom >= USUAL_RUNS {
            shift.freedom
        } else {
            (within + between).powi(2) / (within.powi(2) / shift.freedom + between.powi(2) / (USUAL_RUNS + runs - 1.0))
        };
        let error = (within + between).sqrt();
        // Extreme values can overflow.
        error.is_finite().then_some(Self {
            shift,
            between_versions: Estimate { value: shift.value, error, freedom: freedom.max(1.0) },
        })
    }
}

/// Returns the chance that a value after is larger than one before. Both samples are in ascending order.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn superiority(before: &[f64], after: &[f64]) -> Option<f64> {
    let pairs = before.len() as f64 * after.len() as f64;
    let wins = after.iter().map(|value| {
        let (smaller, not_larger) = (before.partition_point(|it| it < value), before.partition_point(|it| it <= value));
        (smaller + not_larger) as f64 / 2.0
    });
    (pairs > 0.0).then(|| wins.sum::<f64>() / pairs)
}
