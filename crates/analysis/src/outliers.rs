//! Finds the few extreme samples on which a difference or a drift must not rest.
//!
//! Stalls are common, and sometimes one run has two or three of them while an equal run has none. Four are rarely a coincidence.

use crate::{Bucket, sample::percentile};

/// Highest number of extreme samples that prove nothing.
const FEW: usize = 3;
/// Distance of an outlier beyond the other samples, as a multiple of their reach from the median.
const FENCE: f64 = 3.0;
/// Number of levels among which a spike stands out.
const NEIGHBORS: usize = 2 * FEW + 1;
/// Distance of a spike from their median, as a multiple of their median distance from it, and of that of any two neighbors.
const SPIKE: f64 = 6.0;

/// One sample, or the samples of a time interval.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Level {
    mean: f64,
    min: f64,
    max: f64,
    count: f64,
}

impl From<&f64> for Level {
    fn from(value: &f64) -> Self {
        Self { mean: *value, min: *value, max: *value, count: 1.0 }
    }
}

impl From<&Bucket> for Level {
    fn from(bucket: &Bucket) -> Self {
        Self { mean: bucket.mean.into(), min: bucket.min.into(), max: bucket.max.into(), count: bucket.count.into() }
    }
}

impl Level {
    /// Returns the sample that is furthest from a usual level, on the side of the mean.
    fn extreme(&self, usual: f64) -> f64 {
        if self.mean > usual { self.max } else { self.min }
    }

    /// Returns the number of samples like the most extreme one that move the mean this far from a usual level.
    fn moved_by(&self, usual: f64) -> f64 {
        self.count * (self.mean - usual) / (self.extreme(usual) - usual)
    }
}

#[expect(clippy::cast_precision_loss, reason = "the constant is small")]
fn are_few(samples: f64) -> bool {
    samples.round() <= FEW as f64
}

/// Means of levels without their outliers.
pub(crate) struct Cleaned {
    pub(crate) means: Vec<f64>,
    /// Removed sample that was furthest from the others.
    pub(crate) outlier: f64,
}

/// Replaces the few highest samples with the next one, if they are far above it. With a negative `sign`, replaces the lowest ones. Returns
/// `None` if there is no such sample.
pub(crate) fn without_extremes(levels: &[Level], sign: f64) -> Option<Cleaned> {
    let mut order: Vec<usize> = (0..levels.len()).collect();
    order.sort_unstable_by(|a, b| (sign * levels[*b].mean).total_cmp(&(sign * levels[*a].mean)));
    let (extremes, rest) = order.split_at_checked(FEW)?;
    let (next, usual) = (levels[*rest.first()?].mean, levels[rest[rest.len() / 2]].mean);
    let mut samples = 0.0;
    let is_outlier = |index: &&usize| {
        samples += levels[**index].moved_by(usual);
        sign * (levels[**index].mean - next) > FENCE * (next - usual).abs() && are_few(samples)
    };
    let (outliers, kept) = order.split_at(extremes.iter().take_while(is_outlier).count());
    let outlier = levels[*outliers.first()?].extreme(usual);
    let mut means: Vec<f64> = levels.iter().map(|level| level.mean).collect();
    for index in outliers {
        means[*index] = levels[kept[0]].mean;
    }
    Some(Cleaned { means, outlier })
}

/// Replaces each group of few samples that stands out among its neighbors in time with their median (Hampel 1974, J. American Statistical
/// Association 69, 383-393). A ramp or a lasting step stays. Returns `None` if there is no such group.
pub(crate) fn without_spikes(levels: &[Level]) -> Option<Cleaned> {
    let median = |values: &mut [f64]| {
        values.sort_unstable_by(f64::total_cmp);
        percentile(values, 0.5).unwrap_or_default()
    };
    let mut means: Vec<f64> = levels.iter().map(|level| level.mean).collect();
    let noise = median(&mut means.windows(2).map(|pair| (pair[1] - pair[0]).abs()).collect::<Vec<_>>());
    let mut spikes: Vec<(usize, f64)> = Vec::new();
    for (index, level) in levels.iter().enumerate() {
        let start = index.saturating_sub(FEW).min(levels.len().saturating_sub(NEIGHBORS));
        let mut neighbors = means[start..levels.len().min(start + NEIGHBORS)].to_vec();
        let usual = median(&mut neighbors);
        for mean in &mut neighbors {
            *mean = (*mean - usual).abs();
        }
        if (level.mean - usual).abs() > SPIKE * median(&mut neighbors).max(noise) {
            spikes.push((index, usual));
        }
    }
    let groups = spikes.chunk_by(|one, next| one.0 + 1 == next.0);
    let short =
        groups.filter(|group| are_few(group.iter().map(|(index, usual)| levels[*index].moved_by(*usual)).sum()));
    let removed: Vec<_> = short.flatten().map(|&(index, usual)| (index, usual, levels[index].extreme(usual))).collect();
    let &(.., outlier) =
        removed.iter().max_by(|one, other| (one.2 - one.1).abs().total_cmp(&(other.2 - other.1).abs()))?;
    for (index, usual, _) in removed {
        means[index] = usual;
    }
    Some(Cleaned { means, outlier })
}

/// Returns time intervals without their [spikes](without_spikes), and the most extreme of the removed samples.
#[expect(clippy::cast_possible_truncation, reason = "each mean is one of f32 values")]
pub(crate) fn smooth(buckets: &[Bucket]) -> Option<(Vec<Bucket>, f64)> {
    let Cleaned { means, outlier } = without_spikes(&levels(buckets))?;
    Some((buckets.iter().zip(means).map(|(bucket, mean)| Bucket { mean: mean as f32, ..*bucket }).collect(), outlier))
}

pub(crate) fn levels<'a, T: 'a>(samples: impl IntoIterator<Item = &'a T>) -> Vec<Level>
where
    Level: From<&'a T>,
{
    samples.into_iter().map(Level::from).collect()
}
