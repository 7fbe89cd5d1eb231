//! Compact distribution of many numbers.

use std::{collections::BTreeMap, fmt, str::FromStr};

use super::codec;

/// Maximum number of buckets, both signs together.
pub const MAX_BUCKETS: usize = 64;
/// Relative error of quantiles while the numbers are close together.
pub const BASE_ERROR: f64 = 0.01;
/// Number of collapses after which all doubles fit into [`MAX_BUCKETS`]. After 12, the numbers of one sign need 20 buckets.
pub(super) const MAX_LEVEL: u32 = 12;
/// Maximum distance of a bucket index from 0 before any collapse.
pub(super) const MAX_INDEX: i64 = 40_000;

/// Quantile sketch with a limited relative error: `DDSketch` (Masson, Rim and Lee 2019, PVLDB 12, 2195-2205) with the uniform collapse of
/// `UDDSketch` (Epicoco, Melle, Cafaro, Pulimeno and Morleo 2020, IEEE Access 8, 147604-147617).
///
/// Numbers of each sign are counted in buckets whose borders grow by a constant factor. The middle of a bucket differs from its numbers by
/// at most [`relative_error`](Self::relative_error). If there are more than [`MAX_BUCKETS`], pairs of neighboring buckets are joined, which
/// approximately doubles the error. The error is [`BASE_ERROR`] while the largest number is at most 3.5 times the smallest, 2 % up to 12
/// times, and 4 % up to 150 times. Gaps between the numbers allow wider ranges.
///
/// The buckets depend only on the numbers, not on their order or on how sketches were merged. Count, minimum and maximum are exact. The sum
/// has rounding errors.
///
/// The text form ([`Display`](fmt::Display), [`FromStr`], serde) has about 220 characters for 10,000 numbers in all buckets, and never more
/// than [`MAX_TEXT_BYTES`](Self::MAX_TEXT_BYTES).
#[derive(Clone, Debug, PartialEq)]
pub struct Sketch {
    /// Number of times that pairs of buckets were joined.
    pub(super) level: u32,
    pub(super) zeros: u64,
    pub(super) positive: BTreeMap<i64, u64>,
    pub(super) negative: BTreeMap<i64, u64>,
    pub(super) sum: f64,
    pub(super) min: f64,
    pub(super) max: f64,
}

impl Default for Sketch {
    fn default() -> Self {
        Self {
            level: 0,
            zeros: 0,
            positive: BTreeMap::new(),
            negative: BTreeMap::new(),
            sum: 0.0,
            min: f64::INFINITY,
            max: f64::NEG_INFINITY,
        }
    }
}

impl Sketch {
    /// Maximum length of the text form in bytes.
    pub const MAX_TEXT_BYTES: usize = 1_200;

    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a sketch with one number.
    pub fn of(value: f64) -> Self {
        let mut sketch = Self::default();
        sketch.record(value);
        sketch
    }

    /// Adds a number. If it isn't finite, ignores it and returns false.
    pub fn record(&mut self, value: f64) -> bool {
        self.record_many(value, 1)
    }

    /// Adds a number `count` times. If it isn't finite, ignores it and returns false.
    pub fn record_many(&mut self, value: f64, count: u32) -> bool {
        if !value.is_finite() || count == 0 {
            return value.is_finite();
        }
        if let Some(index) = bucket_of(value, self.level) {
            let side = if value > 0.0 { &mut self.positive } else { &mut self.negative };
            add(side, index, count.into());
        } else {
            self.zeros = self.zeros.saturating_add(count.into());
        }
        self.sum = clamp_sum(self.sum + value * f64::from(count));
        // Adding 0.0 removes the sign of a negative zero, so that equal sketches compare as equal.
        self.min = self.min.min(value + 0.0);
        self.max = self.max.max(value + 0.0);
        self.collapse_to_fit();
        true
    }

    /// Adds the numbers of another sketch.
    pub fn merge(&mut self, other: &Self) {
        let mut other = other.clone();
        let level = self.level.max(other.level);
        self.collapse_to(level);
        other.collapse_to(level);
        for (index, count) in other.positive {
            add(&mut self.positive, index, count);
        }
        for (index, count) in other.negative {
            add(&mut self.negative, index, count);
        }
        self.zeros = self.zeros.saturating_add(other.zeros);
        self.sum = clamp_sum(self.sum + other.sum);
        self.min = self.min.min(other.min);
        self.max = self.max.max(other.max);
        self.collapse_to_fit();
    }

    /// Returns the number of recorded numbers.
    pub fn count(&self) -> u64 {
        let buckets = self.positive.values().chain(self.negative.values());
        buckets.fold(self.zeros, |sum, count| sum.saturating_add(*count))
    }

    /// Returns whether no numbers were recorded.
    pub fn is_empty(&self) -> bool {
        self.zeros == 0 && self.positive.is_empty() && self.negative.is_empty()
    }

    /// Returns the sum, limited to the range of finite doubles.
    pub fn sum(&self) -> f64 {
        self.sum
    }

    /// Returns the smallest number, or `None` if the sketch is empty.
    pub fn min(&self) -> Option<f64> {
        (!self.is_empty()).then_some(self.min)
    }

    /// Returns the largest number, or `None` if the sketch is empty.
    pub fn max(&self) -> Option<f64> {
        (!self.is_empty()).then_some(self.max)
    }

    /// Returns the mean, or `None` if the sketch is empty.
    #[allow(clippy::cast_precision_loss, reason = "a mean doesn't need more digits")]
    pub fn mean(&self) -> Option<f64> {
        (!self.is_empty()).then(|| self.sum / self.count() as f64)
    }

    /// Estimates the `q` quantile by nearest rank: the smallest number that is at least as large as a share of `q` of all numbers. The
    /// result differs from it by at most [`relative_error`](Self::relative_error). The minimum and the maximum are exact.
    ///
    /// Returns `None` for an empty sketch and for a `q` outside of 0 to 1.
    #[allow(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a rank is within the count"
    )]
    pub fn quantile(&self, q: f64) -> Option<f64> {
        if self.is_empty() || !(0.0..=1.0).contains(&q) {
            return None;
        }
        let last = self.count() - 1;
        let rank = ((q * self.count() as f64).ceil() as u64).saturating_sub(1).min(last);
        if rank == 0 || rank == last {
            return Some(if rank == 0 { self.min } else { self.max });
        }
        let mut seen = 0_u64;
        for (value, count) in self.ascending() {
            seen = seen.saturating_add(count);
            if seen > rank {
                return Some(value.clamp(self.min, self.max));
            }
        }
        Some(self.max)
    }

    /// Estimates the variance from the buckets.
    #[expect(clippy::cast_precision_loss, reason = "an estimate doesn't need more digits")]
    pub(crate) fn variance(&self) -> f64 {
        let mean = self.mean().unwrap_or_default();
        self.ascending().map(|(value, count)| (value - mean).powi(2) * count as f64).sum::<f64>() / self.count() as f64
    }

    /// Returns the middle and the count of each bucket.
    fn ascending(&self) -> impl Iterator<Item = (f64, u64)> {
        let negative = self.negative.iter().rev().map(|(index, count)| (-middle_of(*index, self.level), *count));
        let positive = self.positive.iter().map(|(index, count)| (middle_of(*index, self.level), *count));
        negative.chain([(0.0, self.zeros)]).chain(positive)
    }

    /// Returns the maximum relative error of quantiles: [`BASE_ERROR`] at first, and up to 1 for numbers of all magnitudes.
    pub fn relative_error(&self) -> f64 {
        // This is (g - 1) / (g + 1) for a growth of g, without an overflow.
        (log_growth(self.level) / 2.0).tanh()
    }

    pub(super) fn buckets(&self) -> usize {
        self.positive.len() + self.negative.len()
    }

    fn collapse_to_fit(&mut self) {
        while self.buckets() > MAX_BUCKETS && self.level < MAX_LEVEL {
            self.collapse_to(self.level + 1);
        }
    }

    fn collapse_to(&mut self, level: u32) {
        while self.level < level {
            for side in [&mut self.positive, &mut self.negative] {
                for (index, count) in std::mem::take(side) {
                    add(side, joined_index(index), count);
                }
            }
            self.level += 1;
        }
    }
}

fn add(side: &mut BTreeMap<i64, u64>, index: i64, count: u64) {
    let bucket = side.entry(index).or_default();
    *bucket = bucket.saturating_add(count);
}

fn clamp_sum(sum: f64) -> f64 {
    sum.clamp(f64::MIN, f64::MAX)
}

/// Returns the index of the bucket into which a pair is joined: `ceil(index / 2)`.
fn joined_index(index: i64) -> i64 {
    (index + 1).div_euclid(2)
}

/// Returns the logarithm of the factor by which borders grow. Each collapse doubles it.
fn log_growth(level: u32) -> f64 {
    let growth = (1.0 + BASE_ERROR) / (1.0 - BASE_ERROR);
    growth.ln() * f64::from(1_u32 << level.min(31))
}

/// Returns the bucket of a number's magnitude, or `None` for 0. The index is first computed for level 0, so that equal numbers get the same
/// bucket before and after a collapse.
#[allow(clippy::cast_possible_truncation, reason = "logarithms of doubles are below 745")]
pub(super) fn bucket_of(value: f64, level: u32) -> Option<i64> {
    (value != 0.0).then(|| {
        let index = (value.abs().ln() / log_growth(0)).ceil() as i64;
        (0..level).fold(index, |index, _| joined_index(index))
    })
}

/// Returns the number with the same relative distance to both borders of a bucket: `2 g^index / (g + 1)`.
#[allow(clippy::cast_precision_loss, reason = "an index has at most six digits")]
fn middle_of(index: i64, level: u32) -> f64 {
    let log = log_growth(level);
    // Logarithms avoid an overflow, because the upper border of the outermost buckets is larger than any double.
    (log * index as f64 + std::f64::consts::LN_2 - log.exp().ln_1p()).exp()
}

impl FromIterator<(f64, u32)> for Sketch {
    /// Creates a sketch from numbers, each with its count.
    fn from_iter<T: IntoIterator<Item = (f64, u32)>>(numbers: T) -> Self {
        let mut sketch = Self::default();
        for (value, count) in numbers {
            sketch.record_many(value, count);
        }
        sketch
    }
}

/// Error for a text that isn't a valid sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseSketchError(pub(super) &'static str);

impl fmt::Display for ParseSketchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid sketch: {}", self.0)
    }
}

impl std::error::Error for ParseSketchError {}

impl fmt::Display for Sketch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&codec::encode(self))
    }
}

impl FromStr for Sketch {
    type Err = ParseSketchError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        codec::decode(text)
    }
}

impl serde::Serialize for Sketch {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> serde::Deserialize<'de> for Sketch {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
