//! Comparison of a run with one or more earlier runs.

use crate::{
    estimate::{Estimate, plain_mean},
    outliers::{Cleaned, levels, without_extremes},
    probability::adjust_p_values,
    sample::percentile,
};

/// Thresholds for a change.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Thresholds {
    /// Chance that any metric is reported as changed if none is.
    pub significance: f64,
    /// Minimum relevant difference, as a share of the mean before.
    pub smallest_share: f64,
    /// Usual standard deviation between the means of two runs of the same version, as a share of the mean.
    pub usual_variation: f64,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self { significance: 0.05, smallest_share: 0.05, usual_variation: 0.03 }
    }
}

/// Degrees of freedom of a variation that is assumed instead of measured.
const ASSUMED_FREEDOM: f64 = 20.0;
/// Standard error of a run's mean that is always plausible, as a share of the mean of the other side. A rare stall can cause it.
const PLAUSIBLE_ERROR: f64 = 0.1;

/// Result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The values are higher, by more than runs of the same version usually differ.
    Higher,
    /// The values are lower, by more than runs of the same version usually differ.
    Lower,
    /// The runs differ by less than the minimum relevant difference.
    Same,
    /// The values show neither that the runs differ nor that they are the same.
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
    /// Mean of the means of the earlier runs.
    pub mean_before: Option<f64>,
    /// Difference between the means of these runs.
    pub shift: Option<Estimate>,
    /// Chance that a value after is larger than one before: A12 of Vargha and Delaney 2000 (J. Educational and Behavioral
    /// Statistics 25, 101-132).
    pub superiority: Option<f64>,
    /// Chance of a difference as large between runs of the same version.
    pub p_value: Option<f64>,
    /// P-value, adjusted for the number of metrics.
    pub adjusted: Option<f64>,
    pub change: Change,
    /// Worst one of a few values that cause most of a relevant difference, and so prove nothing.
    pub outlier: Option<f64>,
}

/// Compares metrics, each with its values in one or more earlier runs and in a new one, in the order of time. Numbers that aren't finite
/// are ignored.
///
/// Two runs of the same version differ by more than their cycles explain, because conditions change between runs. One earlier run can't
/// show how much, so `usual_variation` is assumed. If several earlier runs vary more, their variation counts.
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
    let runs = Runs { before: before.iter().map(|run| finite(run)).collect(), after: finite(after) };
    let (mean_before, difference) = runs.compare(thresholds);
    let mut p_value = difference.map(|difference| difference.between_versions.p_value());
    let (mut shift, mut outlier) = (difference.map(|difference| difference.shift), None);
    if let Some(shift) = &mut shift
        && let Some((cleaned, extreme)) = runs.without_outliers(shift.value.signum())
    {
        let rest = cleaned.compare(thresholds).1.filter(|rest| rest.shift.value * shift.value > 0.0);
        p_value = p_value.map(|p| p.max(rest.map_or(1.0, |rest| rest.between_versions.p_value())));
        let lost = shift.value.abs() - rest.map_or(0.0, |rest| rest.shift.value.abs());
        if 2.0 * lost > shift.value.abs() && lost > thresholds.smallest_share * mean_before.unwrap_or_default().abs() {
            (outlier, shift.error) = (Some(extreme), shift.error.max(lost));
        }
    }
    let (before, after) = (sorted(runs.before.concat()), sorted(runs.after));
    Comparison {
        count_before: before.len(),
        count_after: after.len(),
        median_before: percentile(&before, 0.5),
        median_after: percentile(&after, 0.5),
        mean_before,
        shift,
        superiority: superiority(&before, &after),
        p_value,
        adjusted: None,
        change: Change::InsufficientData,
        outlier,
    }
}

fn sorted(mut values: Vec<f64>) -> Vec<f64> {
    values.sort_unstable_by(f64::total_cmp);
    values
}

/// Finite values of one metric, in the order of time.
struct Runs {
    before: Vec<Vec<f64>>,
    after: Vec<f64>,
}

impl Runs {
    /// Returns the mean of the earlier runs, and the difference of the new run.
    fn compare(&self, thresholds: &Thresholds) -> (Option<f64>, Option<Difference>) {
        let Self { before, after } = self;
        let means: Vec<(Estimate, usize)> =
            before.iter().filter_map(|run| Some((plain_mean(run)?, run.len()))).collect();
        #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
        let mean_before = means.iter().map(|(run, _)| run.value / means.len() as f64).reduce(|sum, it| sum + it);
        let width = |values: &[f64]| {
            let [min, max] = [f64::min, f64::max].map(|select| values.iter().copied().reduce(select));
            max.zip(min).map_or(0.0, |(max, min)| max - min)
        };
        let (width_before, width_after) = (width(&before.concat()), width(after));
        let difference = plain_mean(after).zip(mean_before).and_then(|(new, old)| {
            let limit = |&(run, count): &(Estimate, usize)| limit_noise(run, count as u64, new.value, width_after);
            let earlier: Vec<Estimate> = means.iter().map(limit).collect();
            let new = limit_noise(new, after.len() as u64, old, width_before);
            Difference::new(&earlier, &new, thresholds.usual_variation)
        });
        (mean_before, difference)
    }

    /// Returns the runs without the outliers that add to a difference with a sign, and the one that adds most.
    fn without_outliers(&self, sign: f64) -> Option<(Self, f64)> {
        let all = self.before.concat();
        let (before, after) = (without_extremes(&levels(&all), -sign), without_extremes(&levels(&self.after), sign));
        #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
        let effect = |(cleaned, values): &(&Cleaned, &Vec<f64>)| {
            (cleaned.means.iter().sum::<f64>() - values.iter().sum::<f64>()).abs() / values.len() as f64
        };
        let sides = before.iter().zip([&all]).chain(after.iter().zip([&self.after]));
        let outlier = sides.max_by(|one, other| effect(one).total_cmp(&effect(other)))?.0.outlier;
        let mut values = before.map_or(all, |it| it.means).into_iter();
        let before = self.before.iter().map(|run| values.by_ref().take(run.len()).collect()).collect();
        Some((Self { before, after: after.map_or_else(|| self.after.clone(), |it| it.means) }, outlier))
    }
}

fn classify(comparison: &Comparison, adjusted: f64, thresholds: &Thresholds) -> Change {
    let Some((shift, mean)) = comparison.shift.zip(comparison.mean_before) else { return Change::Unclear };
    let relevant = thresholds.smallest_share * mean.abs();
    let (low, high) = shift.interval(1.0 - thresholds.significance);
    if adjusted <= thresholds.significance && shift.value.abs() >= relevant {
        if shift.value > 0.0 { Change::Higher } else { Change::Lower }
    } else if low >= -relevant && high <= relevant {
        Change::Same
    } else {
        Change::Unclear
    }
}

/// Limits the error of the mean of `count` values to what the other side of a comparison makes plausible, given its mean and the `width`
/// of its range. Otherwise, stalls that only one side has would hide their own effect.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn limit_noise(run: Estimate, count: u64, mean: f64, width: f64) -> Estimate {
    // A standard deviation is at most half of the range.
    let limit = (width / 2.0 / (count as f64).sqrt()).max(PLAUSIBLE_ERROR * mean.abs());
    // Values that were always 0, such as counts of rare errors, have no scale.
    if limit > 0.0 && run.error > limit { Estimate { error: limit, freedom: ASSUMED_FREEDOM, ..run } } else { run }
}

/// Difference between a run and earlier ones.
#[derive(Clone, Copy)]
pub(crate) struct Difference {
    pub(crate) shift: Estimate,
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
        let measured = (squares - errors * (runs - 1.0) / runs) / (runs - 1.0).max(1.0);
        let usual = (usual_variation * mean).powi(2);
        let parts = [
            (shift.error * shift.error, shift.freedom),
            (usual * (1.0 + 1.0 / runs), ASSUMED_FREEDOM + runs - 1.0),
            ((measured - usual).max(0.0) * (1.0 + 1.0 / runs), (runs - 1.0).max(1.0)),
        ];
        let variance: f64 = parts.iter().map(|(variance, _)| variance).sum();
        // Each part counts with its own certainty (Welch-Satterthwaite).
        let freedom = 1.0 / parts.iter().map(|(part, freedom)| (part / variance).powi(2) / freedom).sum::<f64>();
        let error = variance.sqrt();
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
