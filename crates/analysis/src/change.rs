//! Change of a metric since earlier runs, of which only summaries are known.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use crate::{
    Estimate, Measurement, Samples, Thresholds,
    comparison::{Difference, limit_noise},
    estimate::run_mean,
    measurement::ratio_error,
    outliers::{levels, without_extremes},
};

/// Measurements of the earlier runs with which a run is compared.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Baseline<'a> {
    /// Mean or percentile of each run, and its number of samples.
    pub means: &'a [(f64, u64)],
    /// Largest distance between two samples of a run, if it is known.
    pub width: Option<f64>,
}

impl Baseline<'_> {
    fn mean(&self) -> f64 {
        self.means.iter().map(|(mean, _)| mean / self.means.len() as f64).sum()
    }

    /// Returns the change of a percentile as a share of the mean of earlier ones. Its interval consists of ranks, so no single sample moves it.
    pub fn change_of(&self, percentile: &Measurement, confidence: f64) -> Option<Measurement> {
        let Measurement { value, low, high, .. } = *percentile;
        let exact = |value| Estimate { value, error: 0.0, freedom: 1.0 };
        let before: Vec<Estimate> = self.means.iter().map(|(mean, _)| exact(*mean)).collect();
        let change = self.relative_change(&before, &exact(value), confidence)?;
        if change.low >= change.high {
            return Some(change);
        }
        // Earlier percentiles are assumed to be as certain as the narrower side of this one.
        let [down, up] = [value - low, high - value].map(|reach| reach / self.mean().abs());
        let earlier = down.min(up) / (1.0 + change.value.abs()) / (before.len() as f64).sqrt();
        let reach = |own: f64| own.hypot(earlier).hypot(change.high - change.value);
        let lasting_variance = ((change.high - change.value) / reach(down.min(up))).powi(2);
        let low = change.value - reach(down);
        let low = if value >= 0.0 && self.mean() > 0.0 { low.max(-1.0) } else { low };
        Some(Measurement { low, high: change.value + reach(up), lasting_variance, ..change })
    }

    /// Returns the change with an interval that includes the variation between runs.
    fn relative_change(&self, before: &[Estimate], after: &Estimate, confidence: f64) -> Option<Measurement> {
        let base = self.mean();
        if base == 0.0 && after.value == 0.0 {
            return Some(Measurement::exact(0.0));
        }
        // The threshold already allows for some variation, so each further run makes the assumed variation less important.
        let usual = Thresholds::default().usual_variation / (before.len() as f64).sqrt();
        let Difference { shift: within_runs, between_versions: shift } = Difference::new(before, after, usual)?;
        let relative = Estimate { value: shift.value / base.abs(), error: shift.error / base.abs(), ..shift };
        (relative.value.is_finite() && relative.error.is_finite()).then(|| Measurement {
            is_noisy: true,
            lasting_variance: 1.0 - (within_runs.error / shift.error).powi(2),
            ..Measurement::new(relative.value, Some(relative), confidence)
        })
    }

    /// Returns by which share of the mean one sample can have raised it, if the earlier runs have a far wider range than `width`.
    fn outlier_share(&self, width: f64) -> f64 {
        let count: f64 = self.means.iter().map(|(_, count)| *count as f64).sum();
        let share = self.width.map_or(0.0, |own| (own - 2.0 * width) / count / self.mean().abs());
        if share.is_finite() { share.max(0.0) } else { 0.0 }
    }
}

impl Samples {
    /// Returns the change of the mean as a share of the mean of earlier runs. As in [`compare`](crate::compare), the interval includes the
    /// variation between runs, and the change without a few outliers. Returns `None` for fewer than four samples.
    pub fn change(&self, baseline: Baseline<'_>, confidence: f64) -> Option<Measurement> {
        let mut change = self.change_with(&self.sums(), baseline, confidence)?;
        if let Some(cleaned) = without_extremes(&levels(self.series.buckets()), change.value.signum()) {
            let sums: Vec<f64> = cleaned.means.iter().zip(self.counts()).map(|(mean, count)| mean * count).collect();
            let rest = self.change_with(&sums, baseline, confidence)?;
            (change.low, change.high) = (change.low.min(rest.low), change.high.max(rest.high));
            change.outlier = (2.0 * rest.value / change.value < 1.0).then_some(cleaned.outlier);
        }
        if change.value < 0.0 {
            change.high += baseline.outlier_share(self.max()? - self.min()?);
        }
        let is_positive = self.min()? >= 0.0 && baseline.mean() > 0.0;
        Some(Measurement { low: if is_positive { change.low.max(-1.0) } else { change.low }, ..change })
    }

    /// Returns the change if the time intervals had these sums.
    fn change_with(&self, sums: &[f64], baseline: Baseline<'_>, confidence: f64) -> Option<Measurement> {
        let (Baseline { means, width }, base, counts) = (baseline, baseline.mean(), self.counts());
        let removed = (self.sums().iter().sum::<f64>() - sums.iter().sum::<f64>()) / counts.iter().sum::<f64>();
        let value = self.sum() / self.count() as f64 - removed;
        let after = Estimate { value, ..ratio_error(sums, &counts, run_mean)? };
        // Summaries have no standard errors, so earlier runs are assumed to vary by the same share as this one, as far as their range allows.
        let deviation = after.error * (self.count() as f64).sqrt() * (base / after.value).abs().min(1.0);
        let deviation = deviation.min(width.map_or(f64::INFINITY, |width| width / 2.0));
        let with_error =
            |&(value, count): &(f64, u64)| Estimate { value, error: deviation / (count.max(1) as f64).sqrt(), ..after };
        let before: Vec<Estimate> = means.iter().map(with_error).collect();
        let after = width.map_or(after, |width| limit_noise(after, self.count(), base, width));
        baseline.relative_change(&before, &after, confidence)
    }
}
