//! Results of a benchmark, and the goals that it missed.

use std::time::Duration;

use serde_json::{Map, Value, json};

/// Results in the order in which they were measured.
#[derive(Debug, Default)]
pub struct Results {
    values: Map<String, Value>,
    missed: Vec<String>,
}

impl Results {
    /// Returns empty results for a benchmark.
    pub fn new(benchmark: &str) -> Self {
        let mut this = Self::default();
        this.values.insert("bench".into(), benchmark.into());
        this
    }

    /// Records a result without a goal.
    pub fn record(&mut self, name: &str, value: impl Into<Value>) {
        let value = value.into();
        eprintln!("  {name}: {value}");
        self.values.insert(name.into(), value);
    }

    /// Records a result whose goal is an upper limit.
    pub fn at_most(&mut self, name: &str, value: f64, goal: f64) {
        self.record_with_goal(name, value, value <= goal, &format!("at most {goal}"));
    }

    /// Records a result whose goal is a lower limit.
    pub fn at_least(&mut self, name: &str, value: f64, goal: f64) {
        self.record_with_goal(name, value, value >= goal, &format!("at least {goal}"));
    }

    /// Records a statement that must be true.
    pub fn holds(&mut self, name: &str, is_true: bool) {
        self.record(name, is_true);
        self.missed.extend((!is_true).then(|| format!("{name} is false")));
    }

    fn record_with_goal(&mut self, name: &str, value: f64, is_met: bool, goal: &str) {
        let value = rounded(value);
        eprintln!("  {name}: {value} (goal: {goal}){}", if is_met { "" } else { " MISSED" });
        self.values.insert(name.into(), json!(value));
        if !is_met {
            self.missed.push(format!("{name} is {value}, the goal is {goal}"));
        }
    }

    /// Returns the results as a line of JSON.
    pub fn into_line(self) -> String {
        let mut values = self.values;
        values.insert("missed".into(), json!(self.missed));
        Value::Object(values).to_string()
    }
}

/// Rounds a value to three decimals.
pub fn rounded(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

/// Returns a percentile of durations. `p` is between 0 and 1.
pub fn percentile(durations: &mut [Duration], p: f64) -> Duration {
    durations.sort_unstable();
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "the value is an index"
    )]
    let index = ((durations.len() as f64 * p).ceil() as usize).clamp(1, durations.len().max(1)) - 1;
    durations.get(index).copied().unwrap_or_default()
}

/// Converts a count to a floating-point number.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
pub fn number(count: impl TryInto<u64>) -> f64 {
    count.try_into().unwrap_or(u64::MAX) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missed_goals_are_reported() {
        let mut results = Results::new("x");
        results.at_most("ratio", 1.2, 1.05);
        results.at_least("rate", 2.0, 1.0);
        let line: Value = serde_json::from_str(&results.into_line()).unwrap();
        assert_eq!(line["ratio"], 1.2);
        assert_eq!(line["missed"], json!(["ratio is 1.2, the goal is at most 1.05"]));
    }

    #[test]
    fn percentile_returns_value_of_list() {
        let mut durations: Vec<Duration> = (1..=100).rev().map(Duration::from_millis).collect();
        assert_eq!(percentile(&mut durations, 0.99), Duration::from_millis(99));
        assert_eq!(percentile(&mut durations, 1.0), Duration::from_millis(100));
        assert_eq!(percentile(&mut [], 0.5), Duration::ZERO);
    }
}
