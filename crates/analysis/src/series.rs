//! Time series of limited size. All buckets have the same width, which doubles when there are too many buckets.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};

use crate::codec::{Reader, write_number};

/// Samples of one time interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Bucket {
    /// Index of the interval, which starts `index * width` milliseconds after 1970.
    pub index: i64,
    pub count: u32,
    pub min: f32,
    pub mean: f32,
    pub max: f32,
}

impl Bucket {
    fn merge(&mut self, other: &Self) {
        let count = self.count.saturating_add(other.count);
        let share = f64::from(other.count) / f64::from(count.max(1));
        let mean = f64::from(self.mean) + (f64::from(other.mean) - f64::from(self.mean)) * share;
        self.min = self.min.min(other.min);
        self.max = self.max.max(other.max);
        #[expect(clippy::cast_possible_truncation, reason = "a mean lies between the samples, which are f32")]
        let mean = mean as f32;
        self.mean = mean.clamp(self.min, self.max);
        self.count = count;
    }
}

/// Series of at most `limit` buckets, oldest first. Values have the precision of an `f32`.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    limit: usize,
    width: u64,
    buckets: Vec<Bucket>,
}

/// Maximum width of a bucket: 139 years in milliseconds.
const MAX_WIDTH: u64 = 1 << 42;

impl Series {
    /// Creates an empty series of at most `limit` buckets (minimum 2), each at least `width` milliseconds wide (minimum 1).
    pub fn new(limit: usize, width: u64) -> Self {
        Self { limit: limit.max(2), width: width.clamp(1, MAX_WIDTH), buckets: Vec::new() }
    }

    /// Creates a series from buckets of `width` milliseconds, such as those of a record.
    pub fn from_buckets(limit: usize, width: u64, buckets: impl IntoIterator<Item = Bucket>) -> Self {
        let mut series = Self::new(limit, width);
        let width = i64::try_from(series.width).unwrap_or(i64::MAX);
        for bucket in buckets.into_iter().filter(|it| it.count > 0 && it.min <= it.mean && it.mean <= it.max) {
            series.add(Bucket { index: series.bucket_index(bucket.index.saturating_mul(width)), ..bucket });
        }
        series
    }

    /// Returns the width of each bucket in milliseconds.
    pub const fn width(&self) -> u64 {
        self.width
    }

    /// Returns the buckets, oldest first. Intervals without samples have no bucket.
    pub fn buckets(&self) -> &[Bucket] {
        &self.buckets
    }

    /// Returns whether the series has no samples.
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// Returns the end of the last bucket in milliseconds after 1970, or `None` if the series is empty.
    pub fn end(&self) -> Option<i64> {
        let width = i64::try_from(self.width).unwrap_or(i64::MAX);
        self.buckets.last().map(|bucket| bucket.index.saturating_add(1).saturating_mul(width))
    }

    /// Returns a bucket with all samples, or `None` if the series is empty.
    pub fn total(&self) -> Option<Bucket> {
        let (first, rest) = self.buckets.split_first()?;
        let mut total = *first;
        for bucket in rest {
            total.merge(bucket);
        }
        Some(total)
    }

    /// Returns a bucket with the samples that overlap the interval with an index in a series of another `width`.
    pub(crate) fn during(&self, index: i64, width: u64) -> Option<Bucket> {
        let span =
            |index: i64, width: u64| i128::from(index) * i128::from(width)..(i128::from(index) + 1) * i128::from(width);
        let wanted = span(index, width);
        let overlaps = |it: &Bucket| {
            span(it.index, self.width).start < wanted.end && wanted.start < span(it.index, self.width).end
        };
        self.buckets.iter().copied().filter(overlaps).reduce(|mut all, bucket| {
            all.merge(&bucket);
            all
        })
    }

    /// Adds a sample that was taken `millis` milliseconds after 1970. If the sample isn't finite as an `f32`, ignores it and returns false.
    pub fn record(&mut self, millis: i64, value: f64) -> bool {
        #[expect(clippy::cast_possible_truncation, reason = "the precision is documented; overflow becomes infinite")]
        let value = value as f32;
        if !value.is_finite() {
            return false;
        }
        self.add(Bucket { index: self.bucket_index(millis), count: 1, min: value, mean: value, max: value });
        true
    }

    /// Adds the buckets of `other` that end after `from`, but not after `until` (milliseconds after 1970).
    pub fn merge_range(&mut self, other: &Self, from: i64, until: i64) {
        while self.width < other.width && self.width < MAX_WIDTH {
            self.widen();
        }
        for bucket in &other.buckets {
            let width = i64::try_from(other.width).unwrap_or(i64::MAX);
            let start = bucket.index.saturating_mul(width);
            let end = start.saturating_add(width);
            if from < end && end <= until {
                self.add(Bucket { index: self.bucket_index(start), ..*bucket });
            }
        }
    }

    /// Removes the buckets that end at or before `millis` milliseconds after 1970.
    pub fn discard_before(&mut self, millis: i64) {
        let width = i64::try_from(self.width).unwrap_or(i64::MAX);
        self.buckets.retain(|bucket| bucket.index.saturating_add(1).saturating_mul(width) > millis);
    }

    fn bucket_index(&self, millis: i64) -> i64 {
        millis.div_euclid(i64::try_from(self.width).unwrap_or(i64::MAX))
    }

    fn add(&mut self, new: Bucket) {
        match self.buckets.binary_search_by_key(&new.index, |bucket| bucket.index) {
            Ok(at) => self.buckets[at].merge(&new),
            Err(at) => self.buckets.insert(at, new),
        }
        while self.buckets.len() > self.limit && self.width < MAX_WIDTH {
            self.widen();
        }
        // If the maximum width is reached, the oldest buckets are removed.
        let excess = self.buckets.len().saturating_sub(self.limit);
        self.buckets.drain(..excess);
    }

    fn widen(&mut self) {
        self.width *= 2;
        let mut merged: Vec<Bucket> = Vec::with_capacity(self.buckets.len());
        for bucket in self.buckets.drain(..) {
            let bucket = Bucket { index: bucket.index.div_euclid(2), ..bucket };
            match merged.last_mut().filter(|last| last.index == bucket.index) {
                Some(last) => last.merge(&bucket),
                None => merged.push(bucket),
            }
        }
        self.buckets = merged;
    }

    /// Encodes the series as text, with about 20 characters per bucket.
    pub fn to_text(&self) -> String {
        let mut bytes = Vec::new();
        write_number(&mut bytes, self.width);
        let mut before = 0_i64;
        for bucket in &self.buckets {
            write_number(&mut bytes, u64::try_from(bucket.index.saturating_sub(before)).unwrap_or(0));
            before = bucket.index;
            // If all samples of a bucket are equal, the mean is enough.
            let flat = bucket.min.to_bits() == bucket.max.to_bits();
            write_number(&mut bytes, u64::from(bucket.count) << 1 | u64::from(flat));
            bytes.extend(bucket.mean.to_le_bytes());
            if !flat {
                bytes.extend(bucket.min.to_le_bytes());
                bytes.extend(bucket.max.to_le_bytes());
            }
        }
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Decodes a text of [`to_text`](Self::to_text). Returns `None` if the text is invalid.
    pub fn from_text(text: &str, limit: usize) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let mut reader = Reader(&bytes);
        let width = reader.read_number().ok()?;
        if !(1..=MAX_WIDTH).contains(&width) {
            return None;
        }
        let mut series = Self::new(limit, width);
        let mut number = 0_i64;
        while !reader.0.is_empty() {
            number = number.checked_add(i64::try_from(reader.read_number().ok()?).ok()?)?;
            let head = reader.read_number().ok()?;
            let mut read_value = || reader.read_bytes().ok().map(f32::from_le_bytes);
            let mean = read_value()?;
            let (min, max) = if head & 1 == 1 { (mean, mean) } else { (read_value()?, read_value()?) };
            let count = u32::try_from(head >> 1).ok()?;
            if !(min <= mean && mean <= max && min.is_finite() && max.is_finite()) || count == 0 {
                return None;
            }
            series.add(Bucket {
                index: number.div_euclid(i64::try_from(series.width / width).ok()?),
                count,
                min,
                mean,
                max,
            });
        }
        Some(series)
    }
}

#[cfg(test)]
#[allow(clippy::cast_possible_truncation, reason = "the tests are about the precision")]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn series_is_limited_and_keeps_count_and_extremes(
            samples in prop::collection::vec((0_i64..10_000_000_000, -1e6..1e6_f64), 0..400), limit in 2_usize..40,
        ) {
            let mut series = Series::new(limit, 1_000);
            for (at, value) in &samples {
                prop_assert!(series.record(*at, *value));
            }
            prop_assert!(series.buckets().len() <= limit);
            let count: u64 = series.buckets().iter().map(|bucket| u64::from(bucket.count)).sum();
            prop_assert_eq!(count, samples.len() as u64, "no sample is lost");
            prop_assert!(series.buckets().windows(2).all(|pair| pair[0].index < pair[1].index));
            if let Some(largest) = samples.iter().map(|(_, value)| *value as f32).reduce(f32::max) {
                let max = series.buckets().iter().map(|bucket| bucket.max).reduce(f32::max).unwrap();
                prop_assert_eq!(max.to_bits(), largest.to_bits(), "merging keeps the maximum");
            }
            let text = series.to_text();
            prop_assert!(text.len() <= 16 + limit * 26, "{} bytes for {} buckets", text.len(), limit);
            prop_assert_eq!(Series::from_text(&text, limit), Some(series));
        }

        #[test]
        fn any_text_is_decoded_without_panic(text in "[A-Za-z0-9_-]{0,80}") {
            let _ = Series::from_text(&text, 24);
        }

        #[test]
        fn merged_ranges_contain_all_samples(
            samples in prop::collection::vec((0_i64..1_000_000, 0.0..10.0_f64), 1..200), cut in 0_i64..1_000_000,
        ) {
            let mut source = Series::new(64, 1_000);
            for (at, value) in &samples {
                source.record(*at, *value);
            }
            let mut parts = Series::new(8, 1_000);
            parts.merge_range(&source, i64::MIN, cut);
            parts.merge_range(&source, cut, i64::MAX);
            let count: u64 = parts.buckets().iter().map(|bucket| u64::from(bucket.count)).sum();
            prop_assert_eq!(count, samples.len() as u64);
        }
    }

    #[test]
    fn merged_buckets_keep_mean() {
        let mut series = Series::new(2, 1);
        for at in 0..1_000 {
            series.record(at, f64::from(u8::try_from(at % 10).unwrap()));
        }
        assert!(series.buckets().len() <= 2);
        let (sum, count) = series.buckets().iter().fold((0.0, 0), |(sum, count), bucket| {
            (sum + f64::from(bucket.mean) * f64::from(bucket.count), count + bucket.count)
        });
        assert_eq!(count, 1_000);
        assert!((sum / 1_000.0 - 4.5).abs() < 0.01, "{sum}");
        assert!(!series.record(5, f64::NAN));
    }
}
