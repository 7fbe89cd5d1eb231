//! Judges a check by its worst window, and finds the times that have failed a check.

use chrono::DateTime;

use super::evaluate::{Measured, with_rounding};
use soak_analysis::{
    Bucket, Measurement, Range, Samples, Verdict,
    window::{Batch, Extremes, Found, Rule, Window},
};
use soak_api::{
    checkpoint::{TimeRange, TimedSamples},
    format,
    spec::criteria::Statistic,
};
use soak_plan::run::{CheckPlan, LoadFigure, MetricSource};

/// Maximum number of periods of a failed check.
const MAX_PERIODS: usize = 12;
/// Longest gap within such a period, in milliseconds. A load has a sample every five seconds.
const MAX_GAP: i64 = 6_000;

/// Returns the rule for the windows of a check, if it has any.
pub(super) fn rule(check: &CheckPlan) -> Option<Rule<impl Fn(&Batch, f64) -> Option<f64>>> {
    let milliseconds = check.time.window?.as_chrono().num_milliseconds().unsigned_abs();
    let measure = |batch: &Batch, seconds: f64| match check.statistic {
        _ if matches!(check.metric.source, MetricSource::Load { figure: LoadFigure::Rate, .. }) => {
            Some(batch.sum() / seconds)
        }
        Statistic::Min => batch.quantile(0.0),
        Statistic::Max => batch.quantile(1.0),
        Statistic::Sum => (batch.count() > 0).then(|| batch.sum()),
        statistic => statistic.quantile().map_or_else(|| batch.mean(), |q| batch.quantile(q)),
    };
    Some(Rule { milliseconds, min_samples: check.min_samples, measure })
}

/// Returns the worst window with enough samples.
///
/// A window with too few samples can't fail the check, but prevents its success if it is beyond a threshold. The users of a script wait for
/// each response, so the slowest time has the fewest samples.
pub(super) fn measure(check: &CheckPlan, samples: &TimedSamples, range: Range) -> Option<Measured> {
    let Found { judged, sparse } = samples.windows.found(&rule(check)?);
    let worst = |Extremes { lowest, highest }| {
        if range.min - lowest.value > highest.value - range.max { lowest } else { highest }
    };
    let verdict = |window: &Window| Measurement::exact(window.value).compare(with_rounding(range), false);
    let (window, length) = (worst(judged?), check.time.window?);
    let suspect =
        sparse.map(worst).filter(|sparse| verdict(sparse) == Verdict::Failed && verdict(&window) == Verdict::Passed);
    let remark = suspect.map(|Window { time, value, samples }| {
        let (time, value) = (format::time_range(to_range(time.into())), format::value(value, check.unit));
        format!("; {time} it is {value}, but with only {samples} of {} required samples", check.min_samples)
    });
    let time = to_range(window.time.into());
    // The filters of a check can leave out a time in the middle.
    let has_break = time.until - time.from > length.as_chrono() * 3 / 2;
    let note = if has_break { "without the time that doesn't count, " } else { "" };
    Some(Measured {
        verdict: Some(if suspect.is_some() { Verdict::Inconclusive } else { verdict(&window) }),
        subject: format!(" in the worst {length}, {note}{},", format::time_range(time)),
        remark: remark.unwrap_or_default(),
        samples: Some(window.samples),
        window: Some(time),
        ..Measurement::exact(window.value).into()
    })
}

/// Returns why a check with samples has no worst window.
pub(super) fn explain_missing(check: &CheckPlan, samples: &TimedSamples) -> Option<String> {
    let (length, covered) = (check.time.window?, std::time::Duration::from_millis(samples.time.milliseconds));
    Some(if covered < length.as_std() {
        format!(
            "its samples cover only {}, which is less than the window of {length}",
            format::duration(covered.as_secs_f64())
        )
    } else {
        format!("no window of {length} has {} samples; use a longer window, or lower minSamples", check.min_samples)
    })
}

/// Returns the time intervals with a sample beyond the threshold that a check has crossed, or else the closest one. The worst ones are kept.
pub(super) fn find_periods(check: &CheckPlan, samples: &Samples, measured: &Measured, range: Range) -> Vec<TimeRange> {
    let is_rate = matches!(check.metric.source, MetricSource::Load { figure: LoadFigure::Rate, .. });
    if is_rate
        || matches!(check.statistic, Statistic::Sum | Statistic::Ratio | Statistic::Change | Statistic::GrowthPerHour)
    {
        return Vec::new();
    }
    let is_high = measured.measurement.value > range.max;
    let excess = |it: &Bucket| if is_high { f64::from(it.max) - range.max } else { range.min - f64::from(it.min) };
    let highest = |buckets: &[Bucket]| buckets.iter().map(excess).fold(f64::MIN, f64::max);
    let (all, width) = (samples.series.buckets(), i64::try_from(samples.series.width()).unwrap_or(i64::MAX));
    let worst = highest(all);
    let bad: Vec<Bucket> = all.iter().filter(|it| excess(it) > 0.0 || excess(it) >= worst).copied().collect();
    let mut groups: Vec<&[Bucket]> =
        bad.chunk_by(|one, next| (next.index - one.index - 1).saturating_mul(width) <= MAX_GAP).collect();
    groups.sort_by(|one, other| highest(other).total_cmp(&highest(one)));
    let period = |group: &[Bucket]| {
        to_range([group[0].index, group[group.len() - 1].index + 1].map(|it| it.saturating_mul(width)))
    };
    groups.into_iter().take(MAX_PERIODS).map(period).collect()
}

fn to_range(times: [i64; 2]) -> TimeRange {
    let [from, until] = times.map(|millis| DateTime::from_timestamp_millis(millis).unwrap_or_default());
    TimeRange { from, until }
}
