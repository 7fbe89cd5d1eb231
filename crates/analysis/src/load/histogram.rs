//! Distribution of latencies with fixed buckets.

use std::{borrow::Cow, collections::BTreeMap, time::Duration};

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

/// Each power of two has `1 << PRECISION` buckets.
const PRECISION: u32 = 6;
/// Largest value in microseconds, which is about 12 days. Larger ones count as this value.
const MAX_VALUE: u64 = (1 << 40) - 1;
/// Number of neighboring buckets that [`Histogram::coarse`] joins.
const COARSE_BUCKETS: u16 = 8;

/// Distribution of durations in whole microseconds, with the buckets of `HdrHistogram`.
///
/// A [`Sketch`](crate::Sketch) gives up precision to stay small. A histogram keeps its precision, and takes about 700 buckets for
/// latencies from 1 ms to 2 s. Count, sum, minimum and maximum are exact.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub struct Histogram {
    buckets: BTreeMap<u16, u64>,
    sum: u64,
    min: u64,
    max: u64,
}

impl Histogram {
    /// Maximum relative error of quantiles.
    pub const ERROR: f64 = 0.5 / (1 << PRECISION) as f64;

    /// Adds a duration.
    pub fn record(&mut self, duration: Duration) {
        let value = u64::try_from((duration.as_nanos() + 500) / 1_000).unwrap_or(MAX_VALUE).min(MAX_VALUE);
        self.min = if self.is_empty() { value } else { self.min.min(value) };
        self.max = self.max.max(value);
        self.sum = self.sum.saturating_add(value);
        self.add(index_of(value), 1);
    }

    /// Adds the durations of another histogram.
    pub fn merge(&mut self, other: &Self) {
        if other.is_empty() {
            return;
        }
        self.min = if self.is_empty() { other.min } else { self.min.min(other.min) };
        self.max = self.max.max(other.max);
        self.sum = self.sum.saturating_add(other.sum);
        other.buckets.iter().for_each(|(index, count)| self.add(*index, *count));
    }

    fn add(&mut self, index: u16, count: u64) {
        let bucket = self.buckets.entry(index).or_default();
        *bucket = bucket.saturating_add(count);
    }

    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    pub fn count(&self) -> u64 {
        self.buckets.values().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Returns the sum in seconds.
    pub fn sum(&self) -> f64 {
        seconds(self.sum)
    }

    /// Returns the mean in seconds, or `None` if the histogram is empty.
    pub fn mean(&self) -> Option<f64> {
        (!self.is_empty()).then(|| self.sum() / self.count() as f64)
    }

    /// Returns the `q` quantile by nearest rank, in seconds. The quantiles 0 and 1 are exact. Returns `None` if the histogram is empty.
    pub fn quantile(&self, q: f64) -> Option<f64> {
        // The margin keeps a product such as 0.07 × 100 from reaching the next rank.
        let (rank, mut seen) = ((q * self.count() as f64 * (1.0 - 1e-12)).max(1.0), 0.0);
        let found = self.values().find(|(_, count)| {
            seen += *count as f64;
            seen >= rank
        });
        found.map(|(value, _)| value)
    }

    /// Returns the values in seconds with their counts, in ascending order. The smallest and the largest one are exact, and the others
    /// are the middle of their bucket.
    pub fn values(&self) -> impl Iterator<Item = (f64, u64)> {
        let last = self.buckets.len().saturating_sub(1);
        self.buckets.iter().enumerate().flat_map(move |(position, (index, count))| {
            let smallest = u64::from(position == 0);
            let largest = u64::from(position == last && *count > smallest);
            let middle = middle_of(*index).max(seconds(self.min)).min(seconds(self.max));
            let parts =
                [(seconds(self.min), smallest), (middle, count - smallest - largest), (seconds(self.max), largest)];
            parts.into_iter().filter(|(_, count)| *count > 0)
        })
    }

    /// Returns the middle of each bucket in seconds with its count, in ascending order.
    pub fn middles(&self) -> impl Iterator<Item = (f64, u64)> {
        self.buckets.iter().map(|(index, count)| (middle_of(*index), *count))
    }

    /// Returns [`values`](Self::values) with counts of 32 bits. A value with a larger count is repeated. Only forged counts exceed
    /// the limit of 4,096 items.
    pub fn short_values(&self) -> impl Iterator<Item = (f64, u32)> {
        self.values().flat_map(|(value, count)| super::tally::split_count(value, count)).take(4_096)
    }

    /// Returns a histogram with an eighth of the buckets, whose quantiles have an error of up to 7 %.
    #[must_use]
    pub fn coarse(&self) -> Self {
        let mut coarse = Self { buckets: BTreeMap::new(), ..*self };
        for (index, count) in &self.buckets {
            coarse.add(index - index % COARSE_BUCKETS + COARSE_BUCKETS / 2, *count);
        }
        coarse
    }

    /// Returns the distribution whose quantiles are the larger ones of two histograms. It has the count of `self`.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the results are counts and sums")]
    pub(super) fn at_least(&self, other: &Self) -> Self {
        let mut result = Self { min: self.min.max(other.min), max: self.max.max(other.max), ..Self::default() };
        let (total, other_total) = (u128::from(self.count()), u128::from(other.count().max(1)));
        let mut indexes: Vec<u16> = self.buckets.keys().chain(other.buckets.keys()).copied().collect();
        indexes.sort_unstable();
        indexes.dedup();
        let (mut seen, mut other_seen, mut added, mut sum) = (0, 0, 0, 0.0);
        for index in indexes {
            let count_in = |histogram: &Self| u128::from(histogram.buckets.get(&index).copied().unwrap_or(0));
            (seen, other_seen) = (seen + count_in(self), other_seen + count_in(other));
            let count =
                u64::try_from(seen.min(other_seen.saturating_mul(total) / other_total) - added).unwrap_or(u64::MAX);
            if count > 0 {
                result.add(index, count);
                added += u128::from(count);
                sum += middle_of(index) * count as f64;
            }
        }
        Self { sum: (sum * 1e6) as u64, ..result }
    }
}

fn seconds(microseconds: u64) -> f64 {
    microseconds as f64 / 1e6
}

#[expect(clippy::cast_possible_truncation, reason = "the largest index is 2,239")]
const fn index_of(value: u64) -> u16 {
    let shift = value.bit_width().saturating_sub(PRECISION + 1);
    (((shift as u64) << PRECISION) + (value >> shift)) as u16
}

/// Returns the middle of a bucket in seconds.
fn middle_of(index: u16) -> f64 {
    let shift = (index >> PRECISION).saturating_sub(1);
    let start = u64::from(index - (shift << PRECISION)) << shift;
    (start as f64 + ((1_u64 << shift) - 1) as f64 / 2.0) / 1e6
}

/// Distribution of durations in microseconds.
#[derive(Serialize, Deserialize, JsonSchema)]
struct Stored {
    /// Smallest duration.
    min: u64,
    /// Largest duration.
    max: u64,
    /// Sum of the durations.
    sum: u64,
    /// Counts of the buckets, starting with bucket 0. A negative number skips that many empty buckets. Bucket `i` below 128 has the
    /// duration `i`. Each other bucket starts at `(64 + i % 64) << (i / 64 - 1)`.
    buckets: Vec<i64>,
}

impl From<Histogram> for Stored {
    fn from(Histogram { buckets: counts, sum, min, max }: Histogram) -> Self {
        let (mut buckets, mut next) = (Vec::new(), 0);
        for (index, count) in counts {
            if index > next {
                buckets.push(i64::from(next) - i64::from(index));
            }
            buckets.push(i64::try_from(count).unwrap_or(i64::MAX));
            next = index + 1;
        }
        Self { min, max, sum, buckets }
    }
}

impl TryFrom<Stored> for Histogram {
    type Error = &'static str;

    fn try_from(Stored { min, max, sum, buckets }: Stored) -> Result<Self, Self::Error> {
        let (mut histogram, mut next) = (Self { buckets: BTreeMap::new(), sum, min, max }, 0_u64);
        for number in buckets {
            let index = u16::try_from(next).ok().filter(|index| *index <= index_of(MAX_VALUE));
            let index = index.ok_or("the histogram has too many buckets")?;
            if number > 0 {
                histogram.add(index, number.unsigned_abs());
            }
            next = next.saturating_add(if number < 0 { number.unsigned_abs() } else { 1 });
        }
        Ok(histogram)
    }
}

impl JsonSchema for Histogram {
    fn schema_name() -> Cow<'static, str> {
        "Histogram".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Stored::json_schema(generator)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn histogram(microseconds: &[u64]) -> Histogram {
        let mut histogram = Histogram::default();
        for value in microseconds {
            histogram.record(Duration::from_micros(*value));
        }
        histogram
    }

    fn latencies() -> impl Strategy<Value = Vec<u64>> {
        prop::collection::vec((1..36_u32).prop_flat_map(|bits| 1..1_u64 << bits), 1..300)
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(53), ..ProptestConfig::default() })]

        #[test]
        fn merged_percentiles_are_within_one_percent(first in latencies(), second in latencies()) {
            let mut merged = histogram(&first);
            merged.merge(&serde_json::from_str(&serde_json::to_string(&histogram(&second)).unwrap()).unwrap());
            let mut all = [first, second].concat();
            all.sort_unstable();
            prop_assert_eq!(&merged, &histogram(&all));
            for percent in [0, 7, 50, 90, 95, 99, 100] {
                let exact = seconds(all[(percent * all.len()).div_ceil(100).max(1) - 1]);
                let error = |it: &Histogram| (it.quantile(percent as f64 / 100.0).unwrap() / exact - 1.0).abs();
                prop_assert!(error(&merged) <= Histogram::ERROR, "P{percent}: {}", error(&merged));
                prop_assert!(exact < 1e-4 || error(&merged.coarse()) <= 0.07, "P{percent}: {}", error(&merged.coarse()));
            }
        }

        #[test]
        fn forged_histogram_is_refused_or_usable(numbers in any::<[u64; 3]>(), buckets in prop::collection::vec(prop_oneof![any::<i64>(), -99..99_i64], 0..9)) {
            let [min, max, sum] = numbers;
            if let Ok(forged) = Histogram::try_from(Stored { min, max, sum, buckets }) {
                let both = forged.at_least(&forged.coarse());
                prop_assert_eq!(both.quantile(0.5).is_some(), !both.is_empty());
                prop_assert!(forged.short_values().all(|(value, _)| value.is_finite()));
            }
        }
    }
}
