//! Condition of a k6 threshold, such as `p(95)<500`.

use std::cmp::Ordering::{self, Equal, Greater, Less};

/// Value that k6 computes from the samples of a metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Statistic {
    /// Last sample of a gauge.
    Value,
    /// Sum of a counter.
    Count,
    /// Sum of a counter per second, or share of the samples of a rate that are not zero.
    Rate,
    Mean,
    Min,
    Max,
    /// Quantile from 0 to 1.
    Quantile(f64),
}

/// Parsed condition.
#[derive(Clone, Copy, Debug)]
pub(super) struct Condition {
    pub statistic: Statistic,
    pub limit: f64,
    /// Orders of the value and the limit that meet the condition.
    accepted: &'static [Ordering],
}

impl Condition {
    pub fn parse(text: &str) -> Option<Self> {
        const OPERATORS: [char; 4] = ['<', '>', '=', '!'];
        let (statistic, rest) = text.split_at(text.find(OPERATORS)?);
        let limit = rest.trim_start_matches(OPERATORS);
        let accepted: &[Ordering] = match &rest[..rest.len() - limit.len()] {
            "<" => &[Less],
            "<=" => &[Less, Equal],
            ">" => &[Greater],
            ">=" => &[Greater, Equal],
            "==" | "===" => &[Equal],
            "!=" => &[Less, Greater],
            _ => return None,
        };
        let statistic = match statistic.trim() {
            "value" => Statistic::Value,
            "count" => Statistic::Count,
            "rate" => Statistic::Rate,
            "avg" => Statistic::Mean,
            "min" => Statistic::Min,
            "max" => Statistic::Max,
            "med" => Statistic::Quantile(0.5),
            other => {
                let percent: f64 = other.strip_prefix("p(")?.strip_suffix(')')?.trim().parse().ok()?;
                Statistic::Quantile(Some(percent / 100.0).filter(|q| (0.0..=1.0).contains(q))?)
            }
        };
        Some(Self { statistic, limit: limit.trim().parse().ok().filter(|it: &f64| it.is_finite())?, accepted })
    }

    pub fn is_met_by(&self, value: f64) -> bool {
        value.partial_cmp(&self.limit).is_some_and(|order| self.accepted.contains(&order))
    }
}
