//! Changes in a series of runs.

use fastrand::Rng;

use crate::sample::percentile;

/// Settings of the search for changes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Search {
    /// Minimum number of values between two changes, at least 2.
    pub min_size: usize,
    /// Chance of finding a change in a series without one.
    pub significance: f64,
    /// Seed of the simulation. The same seed gives the same result.
    pub seed: u64,
    /// Smallest difference that the values can show, such as the width of a bucket. Equal values hide noise of this size.
    pub resolution: f64,
}

impl Default for Search {
    fn default() -> Self {
        Self { min_size: 3, significance: 0.05, seed: 1, resolution: 0.0 }
    }
}

/// Maximum number of values that are used, counted from the newest.
pub const MAX_LENGTH: usize = 1_000;
/// Number of simulated series without a change.
const SIMULATIONS: usize = 100;
/// Standard error of the estimated correlation of neighbors, times the square root of the number of values: that of independent
/// values (Bartlett 1946, Supplement to the J. Royal Statistical Society 8, 27-41).
const CORRELATION_ERROR: f64 = std::f64::consts::SQRT_2;
/// Share of the steps between neighbors that are noise. The others can be changes.
const NOISE_SHARE: f64 = 0.9;
/// A value that is further from both neighbors than this number of their usual distances is an outlier.
const OUTLIER: f64 = 3.0;

/// A change in a series.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ChangePoint {
    /// Index of the first value that is different.
    pub index: usize,
    /// Chance of a change as large in a series without one.
    pub p_value: f64,
}

/// Changes of a series.
#[derive(Clone, Debug, PartialEq)]
pub enum Changes {
    InsufficientData,
    /// The changes, in the order of the series.
    Found(Vec<ChangePoint>),
}

/// Finds where the level of a series changes: seeded binary segmentation (Kovács, Bühlmann, Li and Munk 2023, Biometrika 110,
/// 249-256). Values must be finite.
///
/// A change is significant if series without a change, with the same noise and the same correlation of neighbors, seldom have
/// one as large (parametric bootstrap). Single outliers are not changes.
pub fn change_points(series: &[f64], search: &Search) -> Changes {
    let skipped = series.len().saturating_sub(MAX_LENGTH);
    let min_size = search.min_size.max(2);
    let values = without_outliers(&series[skipped..]);
    if values.len() < 2 * min_size {
        return Changes::InsufficientData;
    }
    let noise = Noise::estimate(&values);
    let mut without_change = None;
    let sums = Sums::new(&values);
    let mut found = Vec::new();
    let mut segments = vec![(0, values.len())];
    while let Some((begin, end)) = segments.pop() {
        let Some(division) = sums.divide(begin, end, min_size).filter(|division| division.score > 0.0) else {
            continue;
        };
        let score = division.score / noise.square.max(2.0 * search.resolution.powi(2));
        let p_value = without_change
            .get_or_insert_with(|| Extremes::simulate(&noise, values.len(), min_size, &mut Rng::with_seed(search.seed)))
            .p_value(score);
        if p_value <= search.significance {
            found.push(ChangePoint { index: division.at, p_value });
            segments.extend([(begin, division.at), (division.at, end)]);
        }
    }
    found.sort_unstable_by_key(|change| change.index);
    // With both neighbors known, the place of a change can be determined more precisely. It can be the newest value.
    for place in 0..found.len() {
        let begin = place.checked_sub(1).map_or(0, |before| found[before].index);
        let end = found.get(place + 1).map_or(values.len(), |after| after.index);
        if let Some(division) = sums.best(begin, end, 1) {
            found[place].index = division.at;
        }
    }
    for change in &mut found {
        change.index += skipped;
    }
    Changes::Found(found)
}

/// Returns the differences between neighbors.
fn steps(values: &[f64]) -> Vec<f64> {
    values.windows(2).map(|pair| pair[1] - pair[0]).collect()
}

/// Limits values that are far away from both neighbors.
fn without_outliers(values: &[f64]) -> Vec<f64> {
    let mut distances: Vec<f64> = steps(values).into_iter().map(f64::abs).collect();
    distances.sort_unstable_by(f64::total_cmp);
    let reach = OUTLIER * percentile(&distances, 0.5).unwrap_or_default();
    let mut limited = values.to_vec();
    for (index, around) in values.windows(3).enumerate() {
        let (low, high) = (around[0].min(around[2]), around[0].max(around[2]));
        limited[index + 1] = around[1].clamp(low - reach, high + reach);
    }
    limited
}

/// The noise of a series, whatever its changes.
#[derive(Clone, Copy, Debug)]
struct Noise {
    /// Mean square of the steps between neighbors.
    square: f64,
    correlation: f64,
}

impl Noise {
    #[expect(clippy::cast_precision_loss, reason = "a series has at most a thousand values")]
    fn estimate(values: &[f64]) -> Self {
        let steps = steps(values);
        let mut distances: Vec<f64> = steps.iter().map(|step| step.abs()).collect();
        distances.sort_unstable_by(f64::total_cmp);
        let limit = percentile(&distances, NOISE_SHARE).unwrap_or_default();
        let steps: Vec<f64> = steps.iter().map(|step| step.clamp(-limit, limit)).collect();
        let squares: f64 = steps.iter().map(|step| step * step).sum();
        let products: f64 = steps.windows(2).map(|pair| pair[0] * pair[1]).sum();
        // Steps of independent values have a correlation of -0.5.
        let correlation = if squares > 0.0 { 1.0 + 2.0 * products / squares } else { 0.0 };
        Self { square: squares / steps.len() as f64, correlation: correlation.clamp(0.0, 0.99) }
    }

    /// Returns a series without a change. Its correlation varies as much as the estimate does.
    #[expect(clippy::cast_precision_loss, reason = "a series has at most a thousand values")]
    fn simulate(&self, count: usize, rng: &mut Rng) -> Vec<f64> {
        let error = CORRELATION_ERROR / (count as f64).sqrt();
        let correlation = (self.correlation + error * normal(rng)).clamp(-0.99, 0.99);
        let scale = (1.0 - correlation * correlation).sqrt();
        let mut value = normal(rng);
        (0..count)
            .map(|_| {
                value = correlation * value + scale * normal(rng);
                value
            })
            .collect()
    }
}

/// Returns a normally distributed number (Box and Muller 1958, Annals of Mathematical Statistics 29, 610-611).
fn normal(rng: &mut Rng) -> f64 {
    (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (std::f64::consts::TAU * rng.f64()).cos()
}

/// Distribution of the largest score in a series without a change. Gumbel's distribution is the limit for the largest of many values.
struct Extremes {
    location: f64,
    scale: f64,
}

impl Extremes {
    #[expect(clippy::cast_precision_loss, reason = "there are few simulations")]
    fn simulate(noise: &Noise, count: usize, min_size: usize, rng: &mut Rng) -> Self {
        let scores: Vec<f64> = (0..SIMULATIONS)
            .map(|_| {
                let values = noise.simulate(count, rng);
                let score = Sums::new(&values).divide(0, count, min_size).map_or(0.0, |division| division.score);
                score / Noise::estimate(&values).square
            })
            .collect();
        let mean = scores.iter().sum::<f64>() / SIMULATIONS as f64;
        let variance = scores.iter().map(|score| (score - mean) * (score - mean)).sum::<f64>() / SIMULATIONS as f64;
        let scale = (6.0 * variance).sqrt() / std::f64::consts::PI;
        Self { location: mean - std::f64::consts::EULER_GAMMA * scale, scale }
    }

    fn p_value(&self, score: f64) -> f64 {
        -(-(-(score - self.location) / self.scale).exp()).exp_m1()
    }
}

/// A place to divide a segment.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Division {
    /// Index of the first value of the second part.
    at: usize,
    /// Square of the difference between the means of both parts, divided by its variance for independent values of variance 1.
    score: f64,
}

/// Sums of the values before each index.
struct Sums(Vec<f64>);

impl Sums {
    fn new(values: &[f64]) -> Self {
        // Subtracting the first value avoids rounding errors.
        let first = values.first().copied().unwrap_or_default();
        let mut sum = 0.0;
        let sums = values.iter().map(|value| {
            sum += value - first;
            sum
        });
        Self(std::iter::once(0.0).chain(sums).collect())
    }

    /// Returns the best division of the segment, its overlapping halves, their halves, and so on. A change that reverts later is clearest
    /// in a part of the segment.
    fn divide(&self, begin: usize, end: usize, min_size: usize) -> Option<Division> {
        let mut best: Option<Division> = None;
        let mut size = end - begin;
        while size >= 2 * min_size {
            let starts = (begin..end - size).step_by((size / 2).max(1)).chain([end - size]);
            let found = starts.filter_map(|start| self.best(start, start + size, min_size));
            best = best.into_iter().chain(found).max_by(|a, b| a.score.total_cmp(&b.score));
            size = size.div_ceil(2);
            if size == 2 * min_size - 1 {
                break;
            }
        }
        best
    }

    /// Returns the best division of a segment.
    #[expect(clippy::cast_precision_loss, reason = "a series has at most a thousand values")]
    fn best(&self, begin: usize, end: usize, min_size: usize) -> Option<Division> {
        let (first, last) = (self.0[begin], self.0[end]);
        let size = (end - begin) as f64;
        let mean = (last - first) / size;
        let divisions = (begin + min_size..=end.checked_sub(min_size)?).map(|at| {
            let before = (at - begin) as f64;
            let excess = self.0[at] - first - before * mean;
            Division { at, score: excess * excess * size / (before * (size - before)) }
        });
        divisions.max_by(|a, b| a.score.total_cmp(&b.score))
    }
}
