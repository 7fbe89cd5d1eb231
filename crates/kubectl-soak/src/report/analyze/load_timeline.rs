//! Bad periods and decays in the timeline of a load. The total of a long run hides both, and it can have few cycles.

use chrono::{DateTime, TimeDelta, Utc};

use super::statistics::describe_drift;
use crate::report::document::{BadPeriod, Decay};
use soak_analysis::{Direction, drifts, percentile};
use soak_api::{
    checkpoint::TimeRange,
    records::{Figures, LoadRecord, PointRecord},
    spec::criteria::Statistic,
};

/// Maximum number of points. Only forged records have more.
const MAX_POINTS: usize = 1_000;
/// Factor by which a figure exceeds its usual value in a bad period.
const BAD_FACTOR: f64 = 3.0;
/// Number of points from which a period is named however small its figures are.
const LONG_PERIOD: usize = 5;
/// Increase of the latency in seconds, and of the failure rate, from which a shorter one is named.
const NOTABLE_SECONDS: f64 = 0.1;
const NOTABLE_FAILURE_RATE: f64 = 0.01;
/// Smallest decay as a share of the latency. The percentiles of the timeline have steps of up to 12 %.
const MIN_DECAY: f64 = 0.25;

/// Returns the points after the warm-up.
fn points(load: &LoadRecord) -> &[PointRecord] {
    let (all, mut left) = (&load.timeline[..load.timeline.len().min(MAX_POINTS)], load.warm_up_requests);
    let is_warm = |point: &PointRecord| {
        let after = left.saturating_sub(point.figures.requests);
        std::mem::replace(&mut left, after) == 0
    };
    &all[all.iter().position(is_warm).unwrap_or(all.len())..]
}

fn to_delta(seconds: f64) -> Option<TimeDelta> {
    TimeDelta::from_std(std::time::Duration::try_from_secs_f64(seconds).ok()?).ok()
}

fn end(point: &PointRecord) -> Option<DateTime<Utc>> {
    point.from.checked_add_signed(to_delta(point.seconds)?)
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_unstable_by(f64::total_cmp);
    percentile(&values, 0.5)
}

fn value(statistic: Statistic, figures: &Figures) -> Option<f64> {
    match statistic {
        Statistic::P50 => figures.p50_seconds,
        Statistic::P95 => figures.p95_seconds,
        Statistic::P99 => figures.p99_seconds,
        // One failure makes no period.
        _ => figures.failure_rate().map(|rate| if figures.failures > 1 { rate } else { 0.0 }),
    }
}

/// Returns the percentiles for which a usual point has enough requests, highest first.
fn percentiles(points: &[PointRecord]) -> impl Iterator<Item = Statistic> {
    let has_enough = |it: &Statistic| {
        2 * points.iter().filter(|point| point.figures.requests >= it.min_samples().into()).count() > points.len()
    };
    [Statistic::P99, Statistic::P95, Statistic::P50].into_iter().filter(has_enough)
}

pub(crate) fn find_slow_period(load: &LoadRecord) -> Option<BadPeriod> {
    let mut period = find_period(points(load), percentiles(points(load)).next()?, NOTABLE_SECONDS)?;
    // A point has the requests that have ended in it, so the slow time has started earlier.
    period.time.from = period.time.from.checked_sub_signed(to_delta(period.worst)?)?;
    Some(period)
}

pub(crate) fn find_failing_period(load: &LoadRecord) -> Option<BadPeriod> {
    find_period(points(load), Statistic::FailureRate, NOTABLE_FAILURE_RATE)
}

/// Returns the period with the largest sum of excesses over the usual value.
fn find_period(points: &[PointRecord], statistic: Statistic, notable: f64) -> Option<BadPeriod> {
    let usual = median(points.iter().filter_map(|point| value(statistic, &point.figures)))?;
    let own = |point: &PointRecord| value(statistic, &point.figures).unwrap_or(0.0);
    let is_bad = |point: &PointRecord| own(point) > BAD_FACTOR * usual;
    let worst = |period: &[PointRecord]| period.iter().map(own).fold(0.0, f64::max);
    let periods = points.chunk_by(|one, next| is_bad(one) == is_bad(next)).filter(|period| is_bad(&period[0]));
    let periods: Vec<_> =
        periods.filter(|period| period.len() >= LONG_PERIOD || worst(period) >= usual + notable).collect();
    let excess = |period: &[PointRecord]| period.iter().map(|point| own(point) - usual).sum::<f64>();
    let period = periods.iter().max_by(|one, other| excess(one).total_cmp(&excess(other)))?;
    let time = TimeRange { from: period[0].from, until: end(period.last()?)? };
    Some(BadPeriod { time, statistic, worst: worst(period), usual, others: periods.len() - 1 })
}

/// Returns the percentile that rises most, if it rises clearly.
pub(crate) fn find_decay(load: &LoadRecord, significance: f64) -> Option<Decay> {
    let (points, start) = (points(load), load.timeline.first()?.from);
    let series = |statistic: Statistic| {
        let known = points
            .iter()
            .filter_map(|it| Some(((it.from - start).as_seconds_f64() / 3_600.0, value(statistic, &it.figures)?)));
        (statistic, known.unzip::<_, _, Vec<_>, Vec<_>>())
    };
    let all: Vec<_> = percentiles(points).map(series).collect();
    let metrics: Vec<_> = all.iter().map(|(_, (hours, values))| (hours.as_slice(), values.as_slice())).collect();
    let found = all.iter().zip(drifts(&metrics, significance));
    let rising = found.filter(|(_, drift)| drift.direction == Direction::Rising && drift.growth >= Some(MIN_DECAY));
    let ((statistic, _), drift) =
        rising.max_by(|(_, one), (_, other)| one.growth.unwrap_or(0.0).total_cmp(&other.growth.unwrap_or(0.0)))?;
    Some(Decay { statistic: *statistic, drift: describe_drift(&drift) })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use soak_analysis::load::{Point, Tally, Timeline};

    /// Returns a load with 10 requests every 20 s. `latency` gets the hour, and returns milliseconds, or `None` for a failure.
    fn load(hours: i32, mut latency: impl FnMut(f64) -> Option<f64>) -> LoadRecord {
        let mut timeline = Timeline::default();
        for second in (0..hours * 3_600).step_by(20) {
            let mut tally = Tally::default();
            for _ in 0..10 {
                let millis = latency(f64::from(second) / 3_600.0);
                tally.record(Duration::from_secs_f64(millis.unwrap_or(1.0) / 1e3), millis.is_none().then_some("Other"));
            }
            let from = i64::from(second) * 1_000;
            timeline.add(&Point { from, until: from + 20_000, tally, dropped: 0 });
        }
        LoadRecord { timeline: timeline.points().iter().map(Into::into).collect(), ..LoadRecord::default() }
    }

    #[test]
    fn bad_minutes_of_two_days_are_named_and_are_no_decay() {
        for start in [3.0, 30.0, 47.0] {
            let is_bad = |hour: f64| (start..start + 25.0 / 60.0).contains(&hour);
            let slow = load(48, |hour| Some(if is_bad(hour) { 8_000.0 } else { 30.0 }));
            let failing = load(48, |hour| (!is_bad(hour)).then_some(30.0));
            for period in [find_slow_period(&slow).unwrap(), find_failing_period(&failing).unwrap()] {
                let [from, until] = [period.time.from, period.time.until]
                    .map(|at| (at - DateTime::UNIX_EPOCH).as_seconds_f64() / 3_600.0);
                assert!(from <= start, "{period:?}");
                assert!(start + 0.4 < until, "{period:?}");
                assert!(until - from < 1.0, "{period:?}");
            }
            assert_eq!((find_decay(&slow, 0.05), find_failing_period(&slow)), (None, None));
        }
    }

    #[test]
    fn step_is_named_and_short_rise_is_not_extrapolated() {
        let describe = |load: &LoadRecord| {
            crate::report::sentences::drifts::describe_drift(&find_decay(load, 0.05).unwrap().drift, "s").unwrap()
        };
        let step = describe(&load(1, |hour| Some(if hour < 0.7 { 30.0 } else { 5_000.0 })));
        assert!(step.starts_with("rises in one step, from "), "{step}");
        let mut short = load(1, |hour| Some(40.0 + 2_000.0 * hour));
        short.timeline.truncate(30);
        assert!(!describe(&short).contains("per hour"), "{}", describe(&short));
    }

    #[test]
    fn rising_latency_is_decay_but_noise_and_warm_up_are_not() {
        let rising = find_decay(&load(10, |hour| Some(40.0 + 28.0 * hour)), 0.05).unwrap();
        assert!((rising.drift.per_hour.unwrap().value - 0.028).abs() < 0.003, "{rising:?}");
        let mut rng = fastrand::Rng::with_seed(1);
        let noisy = load(10, |_| Some(30.0 * (1.0 - rng.f64()).powf(-0.3)));
        let warming =
            LoadRecord { warm_up_requests: 1_800, ..load(10, |hour| Some(if hour < 1.0 { 900.0 } else { 30.0 })) };
        for load in [noisy, warming] {
            assert_eq!((find_decay(&load, 0.05), find_slow_period(&load)), (None, None));
        }
    }
}
