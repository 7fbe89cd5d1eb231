//! Lowest and highest samples of the parts of a series. A garbage collector or a daily load moves the mean, but only a leak raises the floor.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use super::MILLISECONDS_PER_HOUR;
use crate::Bucket;

/// Number of parts whose floors must rise one after the other.
pub(super) const PARTS: usize = 4;
/// Share of the mean slope that a steady floor has between any two parts.
pub(super) const SLOWEST: f64 = 0.4;
/// Share of the distance between floor and ceiling by which both can vary in a series that repeats itself.
const VARIATION: f64 = 0.05;

/// Course of the lowest samples.
#[derive(Clone, Copy, Debug)]
pub(super) struct Floor {
    /// Lowest sample of the first part.
    pub(super) start: f64,
    /// Increase from the first part to the last, beyond the allowed one.
    pub(super) excess: f64,
    pub(super) per_hour: f64,
    /// Slopes from each part to the next, beyond the allowed one.
    slopes: [f64; PARTS - 1],
}

impl Floor {
    /// Returns the floor of time intervals of `width` milliseconds, or `None` if there are too few of them.
    pub(super) fn new(buckets: &[Bucket], width: u64, allowed: f64) -> Option<Self> {
        let first = buckets.first().filter(|_| buckets.len() >= PARTS)?.index;
        let hours = |bucket: &Bucket| bucket.index.abs_diff(first) as f64 * width as f64 / MILLISECONDS_PER_HOUR;
        let lowest = parts(buckets, PARTS).filter_map(|part| part.iter().min_by(|a, b| a.min.total_cmp(&b.min)));
        let lowest: Vec<&Bucket> = lowest.collect();
        let slope = |from: &Bucket, to: &Bucket| f64::from(to.min - from.min) / (hours(to) - hours(from));
        let (start, end) = (lowest[0], lowest[PARTS - 1]);
        let per_hour = slope(start, end);
        Some(Self {
            start: start.min.into(),
            excess: (per_hour - allowed) * (hours(end) - hours(start)),
            per_hour,
            slopes: std::array::from_fn(|at| slope(lowest[at], lowest[at + 1]) - allowed),
        })
    }

    /// Returns whether the floor rises without a pause, and keeps a share of its first slope until the end.
    pub(super) fn rises_steadily(&self, kept: f64) -> bool {
        let mean = self.slopes.iter().sum::<f64>() / self.slopes.len() as f64;
        let [first, .., last] = self.slopes;
        mean > 0.0 && self.slopes.iter().all(|slope| *slope >= SLOWEST * mean) && last >= kept * first
    }
}

/// Returns whether each third of a series has the same floor and the same ceiling.
pub(super) fn repeats_itself(buckets: &[Bucket]) -> bool {
    let extremes = |part: &[Bucket]| {
        part.iter().fold((f32::INFINITY, f32::NEG_INFINITY), |(min, max), it| (min.min(it.min), max.max(it.max)))
    };
    let (min, max) = extremes(buckets);
    let is_close = |one: f32, other: f32| f64::from((one - other).abs()) <= VARIATION * f64::from(max - min);
    parts(buckets, 3).map(extremes).all(|(floor, ceiling)| is_close(floor, min) && is_close(ceiling, max))
}

/// Returns the time intervals in the last `share` of a series.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the result is at most the count")]
pub(super) fn last_share(buckets: &[Bucket], share: f64) -> &[Bucket] {
    let (Some(first), Some(last)) = (buckets.first(), buckets.last()) else { return buckets };
    let length = (share * last.index.abs_diff(first.index) as f64).round() as u64;
    &buckets[buckets.partition_point(|it| last.index.abs_diff(it.index) > length)..]
}

fn parts(buckets: &[Bucket], count: usize) -> impl Iterator<Item = &[Bucket]> {
    (0..count).map(move |part| &buckets[part * buckets.len() / count..(part + 1) * buckets.len() / count])
}
