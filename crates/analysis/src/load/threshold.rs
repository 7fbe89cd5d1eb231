//! Thresholds of k6 scripts, such as `p(95)<500`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Tally, is_default};

/// Maximum number of conditions in the thresholds of a script.
pub const MAX_THRESHOLDS: usize = 16;

/// Conditions on a metric of a script, with the samples of the metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Threshold {
    pub conditions: Vec<String>,
    /// Whether the metric is a counter. Its `rate` is the sum per second, and that of other metrics is their mean.
    #[serde(skip_serializing_if = "is_default")]
    pub is_counter: bool,
    /// Samples. Each value is stored as that many milliseconds, which is k6's unit of time.
    #[serde(skip_serializing_if = "is_default")]
    pub samples: Tally,
    /// Whether a sample was negative or too large to be stored.
    #[serde(skip_serializing_if = "is_default")]
    pub has_invalid_sample: bool,
}

/// Result of a condition.
#[derive(Clone, Debug, PartialEq)]
pub struct Judgment {
    /// Value of the statistic, in the unit of the metric.
    pub value: f64,
    pub is_met: bool,
}

impl Threshold {
    /// Adds a sample. `has_failed` is whether it is the duration of a failed request.
    pub fn record(&mut self, value: f64, has_failed: bool) {
        let Some(value) = Some(value).filter(|it| (0.0..=1e9).contains(it)).map(|it| Duration::from_secs_f64(it / 1e3))
        else {
            self.has_invalid_sample = true;
            return;
        };
        self.samples.requests += 1;
        if has_failed { &mut self.samples.failed } else { &mut self.samples.succeeded }.record(value);
    }

    /// Adds the samples of another worker or time.
    pub fn merge(&mut self, other: &Self) {
        self.conditions.clone_from(&other.conditions);
        self.is_counter |= other.is_counter;
        self.has_invalid_sample |= other.has_invalid_sample;
        self.samples.merge(&other.samples);
    }

    /// Evaluates a condition on samples that were taken within `seconds`.
    ///
    /// # Errors
    ///
    /// Returns the reason why the condition can't be evaluated.
    pub fn judge(&self, condition: &str, seconds: f64) -> Result<Judgment, &'static str> {
        const UNKNOWN: &str = "the condition has an unknown form";
        let (statistic, rest) = condition.split_at(condition.find(['<', '>', '=', '!']).ok_or(UNKNOWN)?);
        let limit = rest.trim_start_matches(['<', '>', '=', '!']);
        let operator = &rest[..rest.len() - limit.len()];
        let limit: f64 = limit.trim().parse().map_err(|_| UNKNOWN)?;
        if self.has_invalid_sample {
            return Err("the metric has samples that are negative or above 1,000,000,000");
        }
        let values = self.samples.latency();
        let value = match statistic.trim() {
            "value" => return Err("the last value of a gauge has no meaning for several workers or cycles"),
            // Scripts often add to a counter or a rate only if something has failed.
            "count" => Some(values.sum()),
            "rate" if self.is_counter => Some(values.sum() / seconds.max(1.0)),
            "rate" => values.mean().or(Some(0.0)),
            "avg" => values.mean(),
            "min" => values.quantile(0.0),
            "med" => values.quantile(0.5),
            "max" => values.quantile(1.0),
            other => {
                let percent = other.strip_prefix("p(").and_then(|it| it.strip_suffix(')')?.trim().parse::<f64>().ok());
                values.quantile(percent.ok_or(UNKNOWN)? / 100.0)
            }
        };
        // The rounding removes the error of the conversion, so that a rate of 1 equals 1.
        let value = (value.ok_or("the metric has no samples")? * 1e12).round() / 1e9;
        let order = value.total_cmp(&limit);
        let is_met = match operator {
            "<" => order.is_lt(),
            "<=" => order.is_le(),
            ">" => order.is_gt(),
            ">=" => order.is_ge(),
            "==" | "===" => order.is_eq(),
            "!=" => order.is_ne(),
            _ => return Err(UNKNOWN),
        };
        Ok(Judgment { value, is_met })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn threshold(values: impl IntoIterator<Item = f64>) -> Threshold {
        let mut threshold = Threshold::default();
        values.into_iter().for_each(|value| threshold.record(value, false));
        threshold
    }

    #[test]
    fn conditions_have_meaning_of_k6() {
        let trend = threshold((1..=100).map(f64::from));
        let rate = threshold([1.0; 7]);
        let counter = Threshold { is_counter: true, ..threshold([2.0, 3.0]) };
        for (samples, met, missed) in [
            (&trend, "p(95)<96", "p(95) < 94"),
            (&trend, "p(99.9) <= 100", "max<100"),
            (&trend, "avg==50.5", "med>51"),
            (&rate, "rate===1", "rate!=1"),
            (&counter, "count>=5", "count>5"),
            (&counter, "rate>0.49", "rate>0.5"),
            (&threshold([]), "rate<0.01", "count>0"),
        ] {
            assert_eq!([met, missed].map(|it| samples.judge(it, 10.0).unwrap().is_met), [true, false], "{met}");
        }
    }

    #[test]
    fn condition_that_cannot_be_evaluated_is_never_met() {
        for (samples, condition) in
            [(vec![1.0], "value>0"), (vec![], "p(95)<5"), (vec![-1.0], "max<5"), (vec![1.0], "a")]
        {
            assert!(threshold(samples).judge(condition, 1.0).is_err(), "{condition}");
        }
    }
}
