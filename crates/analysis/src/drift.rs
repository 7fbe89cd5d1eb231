//! Leaks: whether a metric still grows or shrinks at the end of a run.

use crate::{
    Verdict,
    estimate::{Estimate, block_means},
    growth::points,
    outliers::{levels, smooth, without_spikes},
    percentile,
    probability::adjust_p_values,
    rise::{Excuse, Rise},
    uptimes::{Subject, grown_uptimes},
};

/// Minimum number of values.
pub(crate) const MIN_VALUES: usize = 10;

/// Share of a change that a step has within a tenth of the series.
const STEP_SHARE: f64 = 0.75;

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
    /// Change for a step of 1 in time, in the part of the series that shows the drift best.
    pub slope: Option<Estimate>,
    /// Length of that part, which ends with the series. Absent if it is the whole series.
    pub duration: Option<f64>,
    /// Length of the whole series.
    pub span: f64,
    /// Values before and after a step, if one explains the change.
    pub step: Option<(f64, f64)>,
    /// Change over that part, as a share of the mean of the series. Absent if the mean is 0.
    pub growth: Option<f64>,
    /// Chance of a drift as clear in a series without one.
    pub p_value: Option<f64>,
    /// P-value, adjusted for the number of metrics.
    pub adjusted: Option<f64>,
}

/// Looks for drifts in metrics, each with its times, which ascend, and its values. Pairs with a number that isn't finite are ignored.
///
/// The rules are those of a check of the [`growth`](crate::growth) with a threshold of 0, and ignore spikes. `significance` is the chance of any `Rising` or
/// `Falling` if no metric drifts.
pub fn drifts(metrics: &[(&[f64], &[f64])], significance: f64) -> Vec<Drift> {
    let fit = |(times, values): &(&[f64], &[f64])| {
        let points = times.iter().zip(*values).filter(|(time, value)| time.is_finite() && value.is_finite());
        let (times, values): (Vec<f64>, Vec<f64>) = points.unzip();
        let values = without_spikes(&levels(&values)).map_or(values, |cleaned| cleaned.means);
        Fit::new(&block_means(&times), &block_means(&values), 1.0 - significance).filter(|_| values.len() >= MIN_VALUES)
    };
    classify_all(&metrics.iter().map(fit).collect::<Vec<_>>(), significance)
}

/// Looks for drifts per hour in the subjects of several monitors, as [`worst_growth`](crate::worst_growth) does. Returns the clearest drift
/// of any uptime for each subject, in their order.
pub fn subject_drifts(monitors: &[Vec<Subject<'_>>], significance: f64) -> Vec<Drift> {
    let mut fits = Vec::new();
    for subjects in monitors {
        let uptimes = grown_uptimes(subjects);
        fits.extend((0..subjects.len()).map(|subject| {
            let points = uptimes.iter().filter(|it| it.0 == subject).filter_map(|(_, uptime)| {
                points(smooth(uptime.buckets).as_ref().map_or(uptime.buckets, |(cleaned, _)| cleaned), uptime.width)
            });
            let fits = points.filter_map(|(hours, means)| Fit::new(&hours, &means, 1.0 - significance));
            fits.min_by(|one, other| one.rise.p_value().total_cmp(&other.rise.p_value()))
        }));
    }
    classify_all(&fits, significance)
}

fn classify_all(fits: &[Option<Fit>], significance: f64) -> Vec<Drift> {
    let p_values: Vec<f64> = fits.iter().flatten().map(|fit| fit.rise.p_value()).collect();
    let mut adjusted = adjust_p_values(&p_values).into_iter();
    let direction = Direction::InsufficientData;
    let unknown = Drift {
        direction,
        slope: None,
        duration: None,
        span: 0.0,
        step: None,
        growth: None,
        p_value: None,
        adjusted: None,
    };
    let mut classify = |fit: &Fit| fit.classify(adjusted.next().unwrap_or(1.0), significance);
    fits.iter().map(|fit| fit.as_ref().map_or(unknown, &mut classify)).collect()
}

/// Analysis of a series in the direction in which it drifts more clearly.
struct Fit {
    rise: Rise,
    /// 1 if `rise` is about the values, and -1 if it is about their negations.
    sign: f64,
    mean: f64,
    duration: f64,
    step: Option<(f64, f64)>,
}

/// Returns the values before and after the largest step, if it has most of the change from the start to the end.
fn find_step(values: &[f64]) -> Option<(f64, f64)> {
    let width = (values.len() / 10).max(2);
    let median = |part: &[f64]| {
        let mut sorted = part.to_vec();
        sorted.sort_unstable_by(f64::total_cmp);
        percentile(&sorted, 0.5)
    };
    let change = median(values.get(values.len().checked_sub(width)?..)?)? - median(&values[..width])?;
    // The value in the middle can have samples of both levels.
    let steps = values.windows(2 * width + 1).filter_map(|it| median(&it[..width]).zip(median(&it[width + 1..])));
    let share = |(before, after): &(f64, f64)| (after - before) / change;
    let largest = steps.max_by(|one, other| share(one).total_cmp(&share(other)))?;
    // A step of noise can be larger than the change.
    (values.len() >= MIN_VALUES && (STEP_SHARE..1.0 / STEP_SHARE).contains(&share(&largest))).then_some(largest)
}

impl Fit {
    #[expect(clippy::cast_precision_loss, reason = "there are few blocks")]
    fn new(times: &[f64], values: &[f64], confidence: f64) -> Option<Self> {
        let (mean, duration) = (values.iter().sum::<f64>() / values.len() as f64, times.last()? - times.first()?);
        let fit = |sign: f64| {
            let signed: Vec<f64> = values.iter().map(|value| sign * value).collect();
            Some(Self {
                rise: Rise::new(times, &signed, 0.0, confidence)?,
                sign,
                mean,
                duration,
                step: find_step(values),
            })
        };
        let rank = |it: &Self| (it.rise.p_value(), -it.rise.whole().excess.value);
        let (rising, falling) = (fit(1.0)?, fit(-1.0)?);
        Some(if rank(&falling) < rank(&rising) { falling } else { rising })
    }

    fn classify(&self, adjusted: f64, significance: f64) -> Drift {
        let ((verdict, worst), whole) = (self.rise.worst(), self.rise.whole());
        let has_settled = whole.excuse == Some(Excuse::WarmUp) && whole.excess.p_value() <= significance;
        let (direction, window) = match verdict {
            Verdict::Failed if adjusted <= significance && self.sign > 0.0 => (Direction::Rising, worst),
            Verdict::Failed if adjusted <= significance => (Direction::Falling, worst),
            Verdict::Passed if has_settled => (Direction::Settled, whole),
            _ => (Direction::NotDetected, worst),
        };
        let slope = Estimate { value: self.sign * window.excess.value + 0.0, ..window.excess };
        let change = slope.value * window.duration.unwrap_or(self.duration);
        Drift {
            direction,
            slope: Some(slope),
            duration: window.duration,
            span: self.duration,
            step: self.step.filter(|(before, after)| self.sign * (after - before) > 0.0),
            growth: (self.mean != 0.0).then(|| change / self.mean.abs()),
            p_value: Some(self.rise.p_value()),
            adjusted: Some(adjusted),
        }
    }
}
