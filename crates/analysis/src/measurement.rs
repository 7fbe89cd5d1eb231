//! Statistics of a metric over a whole run, and their comparison with thresholds. Their data has a limited size, so it fits into the status.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use crate::{
    Estimate, Series, Sketch, Verdict, estimate::long_run_mean, quantile_shares, success_rate::rare_event_interval,
};

/// Maximum number of independent values for the interval of a percentile. More values would only slow down the computation.
const MAX_INDEPENDENT: f64 = 20_000.0;
/// Number of time intervals from which the true mean almost certainly lies between their extremes.
const ENCLOSING_BUCKETS: usize = 10;

/// Value of a statistic with its confidence interval. An end of the interval is infinite if there are too few samples for it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Measurement {
    pub value: f64,
    pub low: f64,
    pub high: f64,
    /// Worst one of a few samples that cause most of the value, so that the interval also covers the value without them.
    pub outlier: Option<f64>,
    /// Distance from a threshold that is too small to matter, unless the whole interval is beyond the threshold.
    pub(crate) tolerance: f64,
    /// Whether noise alone often moves the value across a threshold, so that only the interval can show a failure.
    pub(crate) is_noisy: bool,
    /// Share of the variance that more samples don't reduce.
    pub(crate) lasting_variance: f64,
}

impl Measurement {
    /// Returns a value that is not an estimate, such as a maximum.
    pub const fn exact(value: f64) -> Self {
        Self { value, low: value, high: value, outlier: None, tolerance: 0.0, is_noisy: false, lasting_variance: 0.0 }
    }

    pub(crate) fn new(value: f64, error: Option<Estimate>, confidence: f64) -> Self {
        let interval = error.map(|error| Estimate { value, ..error }.interval(confidence));
        let (low, high) = interval.unwrap_or((f64::NEG_INFINITY, f64::INFINITY));
        Self { low, high, ..Self::exact(value) }
    }

    /// Removes the negative part of the interval, unless the smallest sample is negative.
    fn with_sign_of(self, smallest: f64) -> Self {
        if smallest >= 0.0 && self.low.is_finite() { Self { low: self.low.max(0.0), ..self } } else { self }
    }

    /// Limits the interval to the extremes of the statistic in single time intervals, if there are enough of them.
    fn enclosed_by(self, parts: &[f64]) -> Self {
        if parts.len() < ENCLOSING_BUCKETS {
            return self;
        }
        let (min, max) = parts.iter().fold((self.value, self.value), |(min, max), it| (it.min(min), it.max(max)));
        Self { low: self.low.max(min), high: self.high.min(max), ..self }
    }

    /// Returns how many times as many samples would exclude the nearest threshold from the interval, if the value stays the same. The
    /// result is infinite if no number of samples would. Returns `None` if the interval is open.
    pub fn effort_to_decide(&self, range: Range) -> Option<f64> {
        let distance = |threshold: &f64| (threshold - self.value).abs();
        let threshold = [range.min, range.max].into_iter().min_by(|a, b| distance(a).total_cmp(&distance(b)))?;
        let reach =
            Some(distance(if threshold < self.value { &self.low } else { &self.high })).filter(|it| it.is_finite())?;
        let room = (distance(&threshold) / reach).powi(2) - self.lasting_variance;
        Some(if room > 0.0 { (1.0 - self.lasting_variance) / room } else { f64::INFINITY })
    }

    /// Returns whether the statistic is within the range. If `needs_proof` is set, the whole interval must be inside or outside.
    pub fn compare(&self, range: Range, needs_proof: bool) -> Verdict {
        let is_within = |low: f64, high: f64| range.min <= low && high <= range.max;
        if self.high < range.min || self.low > range.max {
            Verdict::Failed
        } else if is_within(self.low, self.high)
            || (!needs_proof && is_within(self.value + self.tolerance, self.value - self.tolerance))
        {
            Verdict::Passed
        } else if needs_proof || self.is_noisy {
            Verdict::Inconclusive
        } else {
            Verdict::Failed
        }
    }
}

/// Allowed values of a statistic, including both ends. An end without a threshold is infinite.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Range {
    pub min: f64,
    pub max: f64,
}

/// Samples of a metric. The sketch has their distribution, and the series shows how much they resemble their neighbors.
#[derive(Clone, Debug, PartialEq)]
pub struct Samples {
    /// Distribution. It is empty if only the series is known.
    pub sketch: Sketch,
    pub series: Series,
}

impl Default for Samples {
    fn default() -> Self {
        Self { sketch: Sketch::default(), series: Series::new(Self::BUCKETS, 1) }
    }
}

impl Samples {
    /// Maximum number of time intervals.
    pub const BUCKETS: usize = 64;

    /// Adds values that were measured `millis` milliseconds after 1970.
    pub fn record(&mut self, millis: i64, values: &Sketch) {
        if let Some(mean) = values.mean() {
            self.series.record(millis, mean);
            self.sketch.merge(values);
        }
    }

    /// Encodes the samples as a string of at most 3 KiB.
    pub fn to_text(&self) -> String {
        format!("{} {}", self.sketch, self.series.to_text())
    }

    /// Decodes the result of [`to_text`](Self::to_text). An invalid string has no samples.
    pub fn from_text(text: &str) -> Self {
        let parse = |(sketch, series): (&str, &str)| {
            Some(Self { sketch: sketch.parse().ok()?, series: Series::from_text(series, Self::BUCKETS)? })
        };
        text.split_once(' ').and_then(parse).unwrap_or_default()
    }

    pub fn count(&self) -> u64 {
        if self.sketch.is_empty() { self.series.total().map_or(0, |all| all.count.into()) } else { self.sketch.count() }
    }

    pub fn min(&self) -> Option<f64> {
        self.sketch.min().or_else(|| Some(self.series.total()?.min.into()))
    }

    pub fn max(&self) -> Option<f64> {
        self.sketch.max().or_else(|| Some(self.series.total()?.max.into()))
    }

    pub fn sum(&self) -> f64 {
        if self.sketch.is_empty() { self.sums().iter().sum() } else { self.sketch.sum() }
    }

    /// Returns the mean, or `None` without samples.
    pub fn mean(&self, confidence: f64) -> Option<Measurement> {
        let smallest = self.min()?;
        let means: Vec<f64> = self.series.buckets().iter().map(|bucket| bucket.mean.into()).collect();
        let mean = Measurement::new(self.sum() / self.count() as f64, self.mean_error(), confidence);
        Some(mean.with_sign_of(smallest).enclosed_by(&means))
    }

    /// Returns the sum divided by the sum of `divisor`, whose samples must have the same times. Returns `None` if that sum is zero.
    pub fn ratio(&self, divisor: &Self, confidence: f64) -> Option<Measurement> {
        let value = Some(self.sum() / divisor.sum()).filter(|value| value.is_finite())?;
        let (above, below) = (self.sums(), divisor.sums());
        let ratios: Vec<f64> = above.iter().zip(&below).map(|(above, below)| above / below).collect();
        let ratio = Measurement::new(value, ratio_error(&above, &below, long_run_mean), confidence);
        Some(ratio.with_sign_of(self.min()?.min(divisor.min()?)).enclosed_by(&ratios))
    }

    /// Returns the share of samples that are 1 instead of 0.
    ///
    /// The binomial interval holds for few and short outages, and the interval of the mean for long ones. The result contains both.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the sum is a number of samples")]
    pub fn share(&self, confidence: f64) -> Option<Measurement> {
        let ones = self.sum().round();
        let binomial = rare_event_interval(ones as u64, self.count(), confidence)?;
        let mean = Measurement::new(ones / self.count() as f64, self.mean_error(), confidence);
        Some(Measurement { low: mean.low.clamp(0.0, binomial.low), high: mean.high.clamp(binomial.high, 1.0), ..mean })
    }

    /// Returns the `q` quantile. Its interval is that of [`quantile_interval`](crate::quantile_interval), plus the error of the sketch.
    pub fn quantile(&self, q: f64, confidence: f64) -> Option<Measurement> {
        self.quantile_from(|q| self.sketch.quantile(q), self.sketch.relative_error(), q, confidence)
    }

    /// Returns the `q` quantile of a distribution that has the same samples as the sketch, and a smaller `error`.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the number is limited before")]
    pub fn quantile_from(
        &self,
        quantile: impl Fn(f64) -> Option<f64>,
        error: f64,
        q: f64,
        confidence: f64,
    ) -> Option<Measurement> {
        let (value, min, max) = (quantile(q)?, self.sketch.min()?, self.sketch.max()?);
        // This number of independent values would have a mean with the same error.
        let independent = self.mean_error().map_or(1.0, |mean| self.sketch.variance() / (mean.error * mean.error));
        let independent = independent.min(MAX_INDEPENDENT.min(self.count() as f64)).max(1.0).floor();
        let (low, high) = quantile_shares(independent as usize, q, confidence);
        let end = |share: Option<f64>, sign: f64| {
            let end = share.and_then(&quantile);
            let widen = |end: f64| (end + sign * end.abs() * error).max(min).min(max);
            end.map_or(sign * f64::INFINITY, widen)
        };
        // The bounds of a histogram often equal the threshold, and the sketch can round them up.
        let tolerance = value.abs() * error;
        let (low, high) = (end(low, -1.0), end(high, 1.0));
        Some(Measurement { low, high, tolerance, ..Measurement::exact(value) })
    }

    pub(crate) fn counts(&self) -> Vec<f64> {
        self.series.buckets().iter().map(|bucket| bucket.count.into()).collect()
    }

    pub(crate) fn sums(&self) -> Vec<f64> {
        self.series.buckets().iter().map(|bucket| f64::from(bucket.mean) * f64::from(bucket.count)).collect()
    }

    fn mean_error(&self) -> Option<Estimate> {
        ratio_error(&self.sums(), &self.counts(), long_run_mean)
    }
}

/// Returns the standard error of a ratio of two sums (Cochran 1977, Sampling Techniques, section 6.3).
pub(crate) fn ratio_error(
    dividends: &[f64],
    divisors: &[f64],
    mean: fn(&[f64]) -> Option<Estimate>,
) -> Option<Estimate> {
    let total: f64 = divisors.iter().sum();
    let (ratio, scale) = (dividends.iter().sum::<f64>() / total, total / divisors.len() as f64);
    let residuals: Vec<f64> =
        dividends.iter().zip(divisors).map(|(above, below)| (above - ratio * below) / scale).collect();
    mean(&residuals).filter(|it| it.error.is_finite())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Baseline;

    const fn at_most(max: f64) -> Range {
        Range { min: f64::NEG_INFINITY, max }
    }

    /// Returns one sample per minute.
    fn samples(values: impl IntoIterator<Item = f64>) -> Samples {
        let mut samples = Samples::default();
        for (minute, value) in (0..).zip(values) {
            samples.record(minute * 60_000, &Sketch::of(value));
        }
        samples
    }

    #[test]
    fn percentile_that_equals_threshold_is_within_it() {
        for median in [0.25, 0.5, 1.0, 1.5, 2.0, 2.5] {
            let measured = samples([0.1, median, median, 9.0]).quantile(0.5, 0.95);
            let verdicts = [median, median * 0.97].map(|max| measured.map(|it| it.compare(at_most(max), false)));
            assert_eq!(verdicts, [Verdict::Passed, Verdict::Failed].map(Some), "{median}");
        }
    }

    #[test]
    fn one_long_outage_proves_less_than_many_short_ones() {
        let high =
            |fails: fn(u32) -> bool| samples((0..2_000).map(|it| f64::from(fails(it)))).share(0.95).map(|it| it.high);
        assert!(high(|it| it % 20 == 0) < Some(0.08));
        assert!(high(|it| (500..600).contains(&it)) > Some(0.1));
    }

    proptest! {
        #[test]
        fn any_numbers_are_measured_without_panic(
            values in prop::collection::vec(prop_oneof![any::<f64>(), any::<f32>().prop_map(f64::from), Just(0.0)], 0..40),
            earlier in prop::collection::vec(any::<(f64, u64)>(), 0..3),
            width in any::<Option<f64>>(),
        ) {
            let all = samples(values);
            prop_assert_eq!(Samples::from_text(&all.to_text()).count(), all.count());
            let _ = (all.mean(0.95), all.quantile(0.9, 0.95), all.ratio(&all, 0.95), all.change(Baseline { means: &earlier, width }, 0.95));
            let _ = (all.share(0.95), crate::growth(&all.series, crate::Goal { range: at_most(0.0), confidence: 0.95, needs_proof: false }));
        }
    }
}
