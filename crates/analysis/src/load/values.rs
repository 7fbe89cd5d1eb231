//! Summary of the samples of a k6 metric. It has a fixed size, and still decides each condition exactly as k6 does with all samples.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use super::is_default;

/// Summary of samples, in the unit of their metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Values {
    pub(super) count: u64,
    pub(super) zeros: u64,
    pub(super) sum: f64,
    pub(super) min: f64,
    pub(super) max: f64,
    pub(super) last: f64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) splits: Vec<Split>,
}

/// Samples on both sides of the limit of a percentile. A percentile lies between two neighboring samples. So either both are on one side,
/// or they are the nearest ones to the limit.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Split {
    limit: f64,
    below: u64,
    equal: u64,
    above: u64,
    nearest_below: Option<f64>,
    nearest_above: Option<f64>,
}

impl Values {
    /// Returns a summary without samples that can decide percentiles with these limits.
    pub(super) fn with_limits(limits: impl Iterator<Item = f64>) -> Self {
        Self { splits: limits.map(|limit| Split { limit, ..Split::default() }).collect(), ..Self::default() }
    }

    /// Adds a sample `count` times.
    pub(super) fn add(&mut self, value: f64, count: u64) {
        let (zeros, sum) = (if value == 0.0 { count } else { 0 }, value * count as f64);
        self.merge_totals(&Self { count, zeros, sum, min: value, max: value, last: value, splits: Vec::new() });
        for split in &mut self.splits {
            split.merge(&match value.partial_cmp(&split.limit) {
                Some(Ordering::Less) => Split { below: count, nearest_below: Some(value), ..Split::default() },
                Some(Ordering::Equal) => Split { equal: count, ..Split::default() },
                _ => Split { above: count, nearest_above: Some(value), ..Split::default() },
            });
        }
    }

    /// Adds later samples. Their limits replace the earlier ones, which only differ if the script was changed.
    pub(super) fn merge(&mut self, later: &Self) {
        if later.count == 0 {
            return;
        }
        self.merge_totals(later);
        let with_earlier = |mut split: Split| {
            self.split(split.limit).into_iter().for_each(|earlier| split.merge(earlier));
            split
        };
        self.splits = later.splits.iter().copied().map(with_earlier).collect();
    }

    fn merge_totals(&mut self, later: &Self) {
        let is_first = self.count == 0;
        self.min = if is_first { later.min } else { self.min.min(later.min) };
        self.max = if is_first { later.max } else { self.max.max(later.max) };
        self.count = self.count.saturating_add(later.count);
        self.zeros = self.zeros.saturating_add(later.zeros);
        // JSON has no infinity.
        self.sum = (self.sum + later.sum).clamp(f64::MIN, f64::MAX);
        self.last = later.last;
    }

    fn split(&self, limit: f64) -> Option<&Split> {
        self.splits.iter().find(|split| split.limit.total_cmp(&limit).is_eq())
    }

    /// Returns the `q` quantile, interpolated as by k6. It is always on the right side of `limit`. Where that needs no exact sample,
    /// `estimate` returns the sample at a share of all ranks.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the position is a rank")]
    pub(super) fn quantile(&self, q: f64, limit: f64, estimate: impl Fn(f64) -> Option<f64>) -> Option<f64> {
        let Split { below, equal, above, nearest_below, nearest_above, .. } = *self.split(limit)?;
        let up_to_limit = below.saturating_add(equal);
        let count = up_to_limit.saturating_add(above);
        let sample = |rank: u64| {
            let estimate = estimate((rank as f64 + 1.0) / count as f64);
            if rank < below {
                nearest_below.map(|nearest| estimate.filter(|_| rank + 1 < below).map_or(nearest, |it| it.min(nearest)))
            } else if rank < up_to_limit {
                Some(limit)
            } else {
                nearest_above
                    .map(|nearest| estimate.filter(|_| rank > up_to_limit).map_or(nearest, |it| it.max(nearest)))
            }
        };
        let position = q * count.checked_sub(1)? as f64;
        let (lower, upper) = (sample(position.floor() as u64)?, sample(position.ceil() as u64)?);
        Some(lower + (upper - lower) * position.fract())
    }
}

impl Split {
    fn merge(&mut self, other: &Self) {
        self.below = self.below.saturating_add(other.below);
        self.equal = self.equal.saturating_add(other.equal);
        self.above = self.above.saturating_add(other.above);
        self.nearest_below = self.nearest_below.into_iter().chain(other.nearest_below).reduce(f64::max);
        self.nearest_above = self.nearest_above.into_iter().chain(other.nearest_above).reduce(f64::min);
    }
}
