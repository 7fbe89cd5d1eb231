//! Whether a resource that is in use keeps growing, without a threshold from the user.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use super::{
    AFTER_WARM_UP, FULL, Goal, MILLISECONDS_PER_HOUR,
    floor::{Floor, PARTS, SLOWEST, last_share},
    growth_of,
};
use crate::{Bucket, Range, Series, Verdict, drift::MIN_VALUES};

/// Last shares of a series in which a steady rise is a leak, each with the multiple of the amount that it needs.
const PERIODS: [(f64, f64); 2] = [(AFTER_WARM_UP, 1.0), (AFTER_WARM_UP / 2.0, 4.0)];
/// Share of the amount below which a rise is ignored.
const NEGLIGIBLE: f64 = 0.25;
/// Share of its first slope that a steady rise keeps. Profiles are sampled, so their slopes vary much.
const KEPT: f64 = 0.33;
/// Share of the amount that the steady part of a rise must have. The floor doesn't see the latest samples, which can be a step.
const STEADY_SHARE: f64 = 0.5;
/// Shortest series that can show a leak, in hours.
const MIN_HOURS: f64 = 30.0 / 3_600.0;
/// Factor by which a series must be longer to tell whether an uneven rise has ended.
const LONGER: f64 = 3.0;
/// Least that a sparse series needs to show a leak: time intervals, hours, and the multiple of the amount by which it rises.
const STEEP_INTERVALS: usize = 5;
const STEEP_HOURS: f64 = 2.0 / 60.0;
const STEEP_FACTOR: f64 = 16.0;
const GOAL: Goal = Goal { range: Range { min: f64::NEG_INFINITY, max: 0.0 }, confidence: 0.95, needs_proof: false };

/// Course of a resource.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Course {
    /// The resource has stopped growing, or never grew.
    Level,
    /// There are too few samples. A series of this many hours would have enough.
    TooShort(f64),
    /// The resource grows, but unevenly or by little. A series of this many hours would decide.
    Unclear(f64),
    Steady,
    /// The resource has grown until it reached its limit.
    AtLimit,
}

/// Course of a resource with its figures.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Trend {
    pub course: Course,
    /// Growth after the warm-up, or until the limit.
    pub per_hour: f64,
    /// Increase after the warm-up.
    pub rise: f64,
    /// Lowest of the latest samples.
    pub level: f64,
    /// Length of the series.
    pub hours: f64,
}

/// Returns the increase of the lowest samples after the warm-up.
pub fn late_rise(series: &Series) -> f64 {
    level(series.buckets()) - lowest(last_share(series.buckets(), AFTER_WARM_UP))
}

/// Returns the trend of the lowest samples. `amount` is the smallest increase after the warm-up that is a leak.
pub fn trend(series: &Series, amount: f64, limit: Option<f64>) -> Trend {
    let (all, width) = (series.buckets(), series.width());
    let hours_of = |buckets: &[Bucket]| match buckets {
        [first, .., last] => hours_between(first, last, width),
        _ => 0.0,
    };
    let (hours, level, rise) = (hours_of(all), level(all), late_rise(series));
    let per_hour = rise / hours_of(last_share(all, AFTER_WARM_UP)).max(f64::MIN_POSITIVE);
    let trend = |course| Trend { course, per_hour, rise, level, hours };
    if let Some(limit) = limit.filter(|limit| level >= FULL * limit)
        && let Some(first) = all.first().map(|it| f64::from(it.min)).filter(|first| *first < 0.8 * limit)
    {
        let rising = &all[..all.iter().position(|it| f64::from(it.max) >= FULL * limit).unwrap_or(0).max(1)];
        let reached = rising.last().map_or(first, |it| it.min.into());
        let per_hour = Some((reached - first) / hours_of(rising)).filter(|it| *it > 0.0 && it.is_finite());
        return Trend { per_hour: per_hour.unwrap_or(0.0), ..trend(Course::AtLimit) };
    }
    let samples = count(all);
    if samples < MIN_VALUES || hours < MIN_HOURS {
        let needed = hours * (MIN_VALUES + 2) as f64 / samples.saturating_sub(1).max(1) as f64;
        return trend(Course::TooShort(needed.max(2.0 * MIN_HOURS)));
    }
    let amount = amount.max(level / 100.0);
    if rise < NEGLIGIBLE * amount {
        return trend(Course::Level);
    }
    let floors: Vec<Bucket> = all.iter().map(|it| Bucket { mean: it.min, max: it.min, ..*it }).collect();
    let verdict = |part: &[Bucket]| {
        let growth = growth_of(part, None, width, GOAL).or_else(|| growth_of(&floors, None, width, GOAL));
        growth.map_or(Verdict::Inconclusive, |it| it.verdict)
    };
    let steady = |part: &[Bucket]| Floor::new(part, width, 0.0).filter(|floor| floor.rises_steadily(KEPT));
    for (share, factor) in PERIODS {
        let part = last_share(&floors, share);
        if let Some(floor) = steady(part)
            && level - floor.start >= factor * amount
            && floor.excess >= STEADY_SHARE * factor * amount
            && verdict(part) == Verdict::Failed
        {
            return Trend { per_hour: floor.per_hour, ..trend(Course::Steady) };
        }
    }
    let late = last_share(&floors, AFTER_WARM_UP);
    trend(match (steady(late).is_some(), verdict(late), rise >= amount) {
        (true, Verdict::Failed, false) => Course::Unclear(hours * (1.5 * amount / rise)),
        (true, _, true) | (false, Verdict::Failed | Verdict::Inconclusive, true) => Course::Unclear(hours * LONGER),
        _ => Course::Level,
    })
}

/// Returns whether a series has too few samples for [`trend`] to find a steady rise.
pub fn is_sparse(series: &Series) -> bool {
    count(series.buckets()) < MIN_VALUES || last_share(series.buckets(), AFTER_WARM_UP).len() < PARTS
}

/// Returns the trend of a sparse series that rises by far more than `amount`, and at a similar pace from each sample to the next.
pub fn steep_trend(series: &Series, amount: f64) -> Option<Trend> {
    let all = series.buckets();
    if !is_sparse(series) || all.len() < STEEP_INTERVALS {
        return None;
    }
    let hours = |from: &Bucket, to: &Bucket| hours_between(from, to, series.width());
    let slope = |from: &Bucket, to: &Bucket| f64::from(to.min - from.min) / hours(from, to);
    let (first, last) = (all.first()?, all.last()?);
    let whole = Trend {
        course: Course::Steady,
        per_hour: slope(first, last),
        rise: f64::from(last.min - first.min),
        level: level(all),
        hours: hours(first, last),
    };
    let is_large = whole.rise >= STEEP_FACTOR * amount.max(whole.level / 100.0);
    let keeps_pace = all.windows(2).all(|pair| slope(&pair[0], &pair[1]) >= SLOWEST * whole.per_hour);
    (whole.hours >= STEEP_HOURS && is_large && keeps_pace).then_some(whole)
}

fn hours_between(from: &Bucket, to: &Bucket, width: u64) -> f64 {
    to.index.abs_diff(from.index) as f64 * width as f64 / MILLISECONDS_PER_HOUR
}

fn count(buckets: &[Bucket]) -> usize {
    buckets.iter().map(|it| it.count as usize).sum()
}

fn lowest(buckets: &[Bucket]) -> f64 {
    buckets.iter().map(|it| f64::from(it.min)).reduce(f64::min).unwrap_or(0.0)
}

/// Returns the latest floor. The last time interval can have a single sample, so the one before it counts too.
fn level(buckets: &[Bucket]) -> f64 {
    lowest(&buckets[buckets.len().saturating_sub(2)..])
}
