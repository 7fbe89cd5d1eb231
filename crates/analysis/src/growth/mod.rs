//! Growth of a series per hour, and its comparison with thresholds.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

mod floor;
#[cfg(test)]
mod tests;
mod trend;

use crate::{
    Bucket, Measurement, Range, Series, Verdict,
    drift::MIN_VALUES,
    outliers::smooth,
    rise::{Excuse, Rise},
};
use floor::{Floor, last_share, repeats_itself};

pub use trend::{Course, Trend, is_sparse, late_rise, steep_trend, trend};

const MILLISECONDS_PER_HOUR: f64 = 3_600_000.0;
/// Share of its limit from which a resource counts as used up.
pub(crate) const FULL: f64 = 0.95;
/// Share of a series that follows a usual warm-up.
pub const AFTER_WARM_UP: f64 = 0.6;
/// Last shares of a series, each with the share of its first slope that a floor must keep in it to prevent a success. Warm-ups lose more.
/// The slopes of a short period vary more.
const FLOOR_PERIODS: [(f64, f64); 3] = [(1.0, 0.75), (AFTER_WARM_UP, 0.75), (0.5, 0.45)];
/// Share of its level by which a floor must rise to prevent a success.
const FLOOR_RISE: f64 = 0.025;
/// Share of the mean by which the last samples must exceed all earlier ones to prevent a success. Noisy samples need more.
const SURGE: f64 = 0.25;

/// Thresholds for a statistic, and the certainty that its verdict needs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Goal {
    pub range: Range,
    pub confidence: f64,
    /// Whether a success needs the whole interval within the range.
    pub needs_proof: bool,
}

/// Growth of a series in the part that has the worst verdict.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Growth {
    pub per_hour: Measurement,
    pub verdict: Verdict,
    /// Length of that part in hours, which ends with the series. `None` if it is the whole series.
    pub hours: Option<f64>,
    pub excuse: Option<Excuse>,
    /// Extreme value of the last samples, if it prevents a success. A mean hides a leak that started only a few samples ago.
    pub surge: Option<f64>,
    /// Worst one of a few samples without which there is no failure. The other fields then describe the series without them.
    pub outlier: Option<f64>,
    pub revision: Option<Revision>,
}

/// Reason why the verdict isn't that of the slope.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Revision {
    /// The series has grown, but has been flat for this many hours.
    Ended(f64),
    /// The series swings between a constant floor and a constant ceiling.
    Repeats,
    /// The lowest samples rise steadily by this much per hour.
    RisingFloor(f64),
    /// The memory of a pod was measured too briefly to tell a leak from a warm-up.
    Young,
    /// The memory of a pod has grown until it reached this limit.
    AtLimit(f64),
}

impl Growth {
    pub(crate) const fn revise(self, verdict: Verdict, revision: Revision) -> Self {
        Self { verdict, revision: Some(revision), ..self }
    }
}

/// Returns the growth of a series, or `None` for fewer than ten samples or four time intervals.
pub fn growth(series: &Series, goal: Goal) -> Option<Growth> {
    growth_of(series.buckets(), None, series.width(), goal)
}

/// Returns the growth of time intervals of `width` milliseconds. The series ends during `partial`, so only its extremes count.
pub(crate) fn growth_of(buckets: &[Bucket], partial: Option<&Bucket>, width: u64, goal: Goal) -> Option<Growth> {
    let growth = judge_all(buckets, partial, width, goal)?;
    if growth.verdict != Verdict::Failed {
        return Some(consider_floor(growth, buckets, width, goal));
    }
    let Some((cleaned, outlier)) = smooth(buckets) else { return Some(growth) };
    let rest = judge_all(&cleaned, None, width, goal)?;
    let unproven = Growth { verdict: Verdict::Inconclusive, outlier: Some(outlier), surge: None, ..rest };
    Some(if rest.verdict == Verdict::Failed { rest } else { unproven })
}

/// Corrects a verdict on a series whose swings hide its course.
fn consider_floor(growth: Growth, buckets: &[Bucket], width: u64, Goal { range, .. }: Goal) -> Growth {
    let rising = FLOOR_PERIODS.into_iter().rev().find_map(|(share, kept)| {
        let floor = Floor::new(last_share(buckets, share), width, range.max)?;
        (floor.rises_steadily(kept) && floor.excess > FLOOR_RISE * floor.start.abs()).then_some(floor)
    });
    // The floor of a few samples is mere noise.
    let is_dense = buckets.iter().map(|it| it.count as usize).sum::<usize>() >= MIN_VALUES * MIN_VALUES;
    match (growth.verdict, rising.filter(|_| is_dense)) {
        (Verdict::Passed, Some(floor)) => growth.revise(Verdict::Inconclusive, Revision::RisingFloor(floor.per_hour)),
        (Verdict::Inconclusive, None)
            if is_dense && (range.min..=range.max).contains(&0.0) && repeats_itself(buckets) =>
        {
            growth.revise(Verdict::Passed, Revision::Repeats)
        }
        _ => growth,
    }
}

/// Returns the growth of all samples, including outliers.
fn judge_all(buckets: &[Bucket], partial: Option<&Bucket>, width: u64, goal: Goal) -> Option<Growth> {
    let (hours, means) = points(buckets, width)?;
    // A lower threshold is an upper one for the negated values.
    let judge = |(sign, threshold): (f64, f64)| {
        let values: Vec<f64> = means.iter().map(|mean| sign * mean).collect();
        let rise = Rise::new(&hours, &values, sign * threshold, goal.confidence)?;
        let (verdict, window) = rise.worst();
        let confidence = rise.confidence(window);
        let per_hour = Measurement::new(threshold + sign * window.excess.value, Some(window.excess), confidence);
        let surge = find_surge(buckets, partial, sign, sign * threshold * width as f64 / MILLISECONDS_PER_HOUR);
        let surge = surge.filter(|_| verdict == Verdict::Passed);
        let lacks_proof =
            goal.needs_proof && window.excess.interval(confidence).1 > 0.0 && window.excuse != Some(Excuse::Negligible);
        let has_doubt = verdict == Verdict::Passed && (surge.is_some() || lacks_proof);
        let verdict = if has_doubt { Verdict::Inconclusive } else { verdict };
        let (hours, excuse) = (window.duration, window.excuse);
        let growth = Growth { per_hour, verdict, hours, excuse, surge, outlier: None, revision: None };
        Some(match rise.flat_end.filter(|_| verdict == Verdict::Failed) {
            Some(hours) => growth.revise(Verdict::Inconclusive, Revision::Ended(hours)),
            None => growth,
        })
    };
    let thresholds = [(-1.0, goal.range.min), (1.0, goal.range.max)].into_iter().filter(|(_, it)| it.is_finite());
    thresholds.filter_map(judge).max_by_key(|growth| growth.verdict.severity())
}

/// Returns the time in hours and the mean of each time interval, or `None` for too few samples. An interval at either end that is less than
/// half full joins its neighbor, because its mean has more noise.
pub(crate) fn points(buckets: &[Bucket], width: u64) -> Option<(Vec<f64>, Vec<f64>)> {
    if buckets.iter().map(|it| it.count as usize).sum::<usize>() < MIN_VALUES {
        return None;
    }
    let full = buckets.iter().map(|it| f64::from(it.count)).sum::<f64>() / buckets.len() as f64;
    let first = buckets.first().map_or(0, |it| it.index);
    let mut points: Vec<[f64; 3]> =
        buckets.iter().map(|it| [it.index.abs_diff(first) as f64, it.mean.into(), it.count.into()]).collect();
    // The samples of the last interval are at its start, and those of the first one at its end.
    for toward_others in [-1.0, 1.0] {
        if let [.., neighbor, end] = &mut points[..] {
            end[0] += toward_others * (1.0 - end[2] / neighbor[2]).max(0.0) / 2.0;
            if end[2] < full / 2.0 {
                let count = neighbor[2] + end[2];
                let mean = |part: usize| (neighbor[part] * neighbor[2] + end[part] * end[2]) / count;
                *neighbor = [mean(0), mean(1), count];
                points.pop();
            }
        }
        points.reverse();
    }
    Some(points.into_iter().map(|[index, mean, _]| (index * width as f64 / MILLISECONDS_PER_HOUR, mean)).unzip())
}

/// Returns the extreme of the last two time intervals if it is far beyond all earlier samples. `allowed` is the growth per interval.
fn find_surge(buckets: &[Bucket], partial: Option<&Bucket>, sign: f64, allowed: f64) -> Option<f64> {
    let (earlier, last) = buckets.split_last_chunk::<2>()?;
    let extreme = |it: &Bucket| if sign > 0.0 { f64::from(it.max) } else { -f64::from(it.min) };
    let (before, now) =
        (earlier.iter().map(extreme).reduce(f64::max)?, last.iter().chain(partial).map(extreme).reduce(f64::max)?);
    let level = earlier.iter().map(|it| sign * f64::from(it.mean)).sum::<f64>() / earlier.len() as f64;
    let intervals = partial.unwrap_or(&last[1]).index.abs_diff(earlier.last()?.index) as f64;
    (now - before > (SURGE * level.abs()).max(before - level) + allowed.max(0.0) * intervals).then_some(sign * now)
}
