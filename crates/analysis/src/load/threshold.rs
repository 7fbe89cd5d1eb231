//! Thresholds of k6 scripts, which are judged as k6 would on the samples of all workers.

use std::{borrow::Cow, collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use super::{
    Histogram, Tally, Values,
    condition::{Condition, Statistic},
    is_default,
};

/// Maximum number of conditions in the thresholds of all scripts of a run.
pub const MAX_THRESHOLDS: usize = 200;

/// Conditions on a metric of a script, with the samples of the metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Threshold {
    pub conditions: Vec<String>,
    /// Conditions with `abortOnFail`, each with the milliseconds after which it applies.
    #[serde(skip_serializing_if = "is_default")]
    pub abort_after: BTreeMap<String, u64>,
    /// Whether the metric is a counter. k6 tells the type of a script's own metric only with its first sample.
    #[serde(skip_serializing_if = "is_default")]
    pub is_counter: Option<bool>,
    /// Summary of the samples, which decides the conditions. Version 0.1.0 has only stored `samples`.
    #[serde(skip_serializing_if = "is_default")]
    pub values: Values,
    /// Number of the samples, and their distribution for messages. Each value is stored as that many milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub samples: Tally,
    /// Whether version 0.1.0 has lost a sample that was negative or too large.
    #[serde(skip_serializing_if = "is_default")]
    pub has_invalid_sample: bool,
}

/// Result of a condition.
#[derive(Clone, Debug, PartialEq)]
pub struct Judgment {
    /// Value of the statistic, in the unit of the metric. Unset for a rate without samples, which meets each condition.
    pub value: Option<f64>,
    pub is_met: bool,
}

impl Threshold {
    /// Adds a sample.
    pub fn record(&mut self, value: f64) {
        if self.values.count == 0 {
            self.values = self.empty_values();
        }
        self.values.add(value, 1);
        self.samples.requests += 1;
        if !self.values.splits.is_empty()
            && let Ok(duration) = Duration::try_from_secs_f64(value / 1e3)
        {
            self.samples.succeeded.record(duration);
        }
    }

    /// Adds the samples of another worker or of a later time.
    pub fn merge(&mut self, later: &Self) {
        self.values = self.summary().into_owned();
        self.values.merge(&later.summary());
        self.samples.merge(&later.samples);
        self.conditions.clone_from(&later.conditions);
        self.abort_after.clone_from(&later.abort_after);
        self.is_counter = later.is_counter.or(self.is_counter);
        self.has_invalid_sample |= later.has_invalid_sample;
    }

    /// Removes all samples.
    pub fn clear(&mut self) {
        (self.values, self.samples) = Default::default();
    }

    /// Removes the distribution. The conditions keep their results, but messages only show the nearest sample to a limit.
    pub fn forget_distribution(&mut self) {
        self.values = self.summary().into_owned();
        self.samples = Tally { requests: self.samples.requests, ..Tally::default() };
    }

    /// Returns whether the threshold has only the parts that its conditions need.
    pub(super) fn is_valid(&self) -> bool {
        self.samples.causes.is_empty()
            && self.values.splits.len() <= self.conditions.len()
            && self.abort_after.keys().all(|condition| self.conditions.contains(condition))
    }

    fn empty_values(&self) -> Values {
        let conditions = self.conditions.iter().filter_map(|text| Condition::parse(text));
        Values::with_limits(conditions.filter(|it| matches!(it.statistic, Statistic::Quantile(_))).map(|it| it.limit))
    }

    fn distribution(&self) -> Histogram {
        let mut all = self.samples.succeeded.clone();
        all.merge(&self.samples.failed);
        all
    }

    /// Returns the summary. For samples of version 0.1.0, it is derived from their distribution.
    fn summary(&self) -> Cow<'_, Values> {
        if self.values.count > 0 || self.samples.requests == 0 {
            return Cow::Borrowed(&self.values);
        }
        // The rounding removes the error of the conversion, so that a sample of 1 equals 1.
        let milliseconds = |seconds: f64| (seconds * 1e6).round() / 1e3;
        let (mut values, distribution) = (self.empty_values(), self.distribution());
        distribution.values().for_each(|(seconds, count)| values.add(milliseconds(seconds), count));
        Cow::Owned(Values { sum: milliseconds(distribution.sum()), ..values })
    }

    /// Evaluates a condition on samples that were taken within `seconds`. Without samples, each statistic but a rate is 0.
    ///
    /// # Errors
    ///
    /// Returns the reason why the condition can't be evaluated.
    pub fn judge(&self, condition: &str, seconds: f64) -> Result<Judgment, &'static str> {
        let condition = Condition::parse(condition).ok_or("the condition has an unknown form")?;
        if self.has_invalid_sample {
            return Err("the metric has samples that are negative or above 1,000,000,000");
        }
        let values = self.summary();
        let count = values.count as f64;
        let value = match condition.statistic {
            Statistic::Rate if self.is_counter == Some(true) => values.sum / seconds.max(0.001),
            Statistic::Rate if values.count > 0 => (count - values.zeros as f64) / count,
            Statistic::Rate if self.is_counter.is_some() || condition.is_met_by(0.0) => {
                return Ok(Judgment { value: None, is_met: true });
            }
            Statistic::Rate => return Err("the metric has no samples"),
            _ if values.count == 0 => 0.0,
            Statistic::Value => values.last,
            Statistic::Count => values.sum,
            Statistic::Mean => values.sum / count,
            Statistic::Min => values.min,
            Statistic::Max => values.max,
            Statistic::Quantile(q) => {
                let distribution = Some(self.distribution()).filter(|it| it.count() == values.count);
                let estimate = |share| Some(distribution.as_ref()?.quantile(share)? * 1e3);
                values
                    .quantile(q, condition.limit, estimate)
                    .ok_or("the condition has changed after the last sample")?
            }
        };
        Ok(Judgment { value: Some(value), is_met: condition.is_met_by(value) })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn threshold(condition: &str, is_counter: Option<bool>, values: &[f64]) -> Threshold {
        let mut threshold = Threshold { conditions: vec![condition.into()], is_counter, ..Threshold::default() };
        for value in values {
            threshold.record(*value);
        }
        threshold
    }

    #[test]
    fn conditions_have_meaning_of_k6() {
        let hundred: Vec<f64> = (1..=100).map(f64::from).collect();
        for (is_counter, values, met, missed) in [
            (false, &hundred[..], "p(95)<95.06", "p(95) < 95.04"),
            (false, &hundred, "p(99.9) <= 100", "max<100"),
            (false, &hundred, "avg==50.5", "med>50.5"),
            (false, &[3.0, 4.0, 5.0, 6.0, 7.0], "med<=5", "med<5"),
            (false, &[-3.0, 2e12], "min==-3", "max<2e12"),
            (false, &[9.0, 2.0], "value==2", "value>2"),
            (false, &[0.0, 5.0], "rate===0.5", "rate!=0.5"),
            (true, &[2.0, 3.0], "count>=5", "count>5"),
            (true, &[2.0, 3.0], "rate>0.49", "rate>0.5"),
            (false, &[], "max>=0", "p(95)>1"),
            (false, &[], "rate>0.5", "value>0"),
            (true, &[], "rate<1", "rate>0.5"),
        ] {
            let is_met = |it| threshold(it, Some(is_counter), values).judge(it, 10.0).unwrap().is_met;
            assert_eq!([met, missed].map(is_met), [true, false], "{met}");
        }
    }

    #[test]
    fn condition_that_cannot_be_evaluated_is_never_met() {
        for (values, condition) in [(&[][..], "rate>0.5"), (&[1.0], "a"), (&[1.0], "p(101)<2")] {
            assert!(threshold(condition, None, values).judge(condition, 1.0).is_err(), "{condition}");
        }
    }

    #[test]
    fn released_samples_still_count() {
        let mut samples = Tally::default();
        for value in [0, 1, 1, 1] {
            samples.record(Duration::from_millis(value), None);
        }
        let mut released = Threshold { conditions: vec!["rate<0.5".into()], samples, ..Threshold::default() };
        assert_eq!(released.judge("rate<0.5", 1.0).unwrap().value, Some(0.75));
        released.merge(&threshold("rate<0.5", Some(false), &[0.0; 4]));
        assert_eq!(released.judge("rate<0.5", 1.0).unwrap(), Judgment { value: Some(0.375), is_met: true });
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn merged_percentile_is_on_same_side_of_limit_as_exact_one(
            numbers in prop::collection::vec(995..1_005, 1..40), part in 1..9_usize, percent in 0..=100, limit in 995..1_005,
        ) {
            let mut values: Vec<f64> = numbers.into_iter().map(f64::from).collect();
            let condition = format!("p({percent})<={limit}");
            let mut merged = Threshold::default();
            values.chunks(part).for_each(|part| merged.merge(&threshold(&condition, Some(false), part)));
            values.sort_by(f64::total_cmp);
            let position = f64::from(percent) / 100.0 * (values.len() - 1) as f64;
            let at = |rank: f64| (0..).zip(&values).find(|(it, _)| f64::from(*it) >= rank).map(|(_, it)| *it).unwrap();
            let exact = at(position.floor()) + (at(position.ceil()) - at(position.floor())) * position.fract();
            let judgment = merged.judge(&condition, 1.0).unwrap();
            prop_assert!((judgment.value.unwrap() / exact - 1.0).abs() < 0.01);
            merged.forget_distribution();
            prop_assert_eq!([judgment.is_met, merged.judge(&condition, 1.0).unwrap().is_met], [exact <= f64::from(limit); 2]);
        }
    }
}
