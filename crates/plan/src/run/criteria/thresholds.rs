//! Thresholds of checks, converted to the unit of their statistic.

use serde_json::Value;

use crate::PlanError;
use soak_analysis::Range;
use soak_api::{
    Duration, format,
    unit::{Dimension, Unit, strip_word},
};
use soak_expr::parse_quantity;

/// Rules by which the thresholds of a check are read.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    pub(super) unit: Unit,
    /// Whether a plain number is refused. For a rate, a number such as 5 would mean 500 %, so the check could never fail.
    pub(super) needs_percentage: bool,
}

impl Scale {
    /// Parses the fields `min` and `max` below `path`. A missing one is taken from `default`.
    pub(super) fn parse_range(
        self,
        [min, max]: [&Option<Value>; 2],
        default: Range,
        path: &str,
    ) -> Result<Range, PlanError> {
        if min.is_none() && max.is_none() {
            return Err(PlanError::new(path, "min or max is required"));
        }
        let parse = |threshold: &Option<Value>, field: &str, default: f64| {
            let parsed = threshold.as_ref().map_or(Ok(default), |threshold| self.parse(threshold));
            parsed.map_err(|expected| PlanError::new(format!("{path}.{field}"), format!("must be {expected}")))
        };
        let range = Range { min: parse(min, "min", default.min)?, max: parse(max, "max", default.max)? };
        if range.min > range.max {
            return Err(PlanError::new(format!("{path}.min"), "must not be larger than max"));
        }
        Ok(range)
    }

    /// Returns a threshold in the unit, or the accepted values. The unit decides whether `5m` is five minutes or 0.005.
    pub(super) fn parse(self, threshold: &Value) -> Result<f64, &'static str> {
        let (text, unit) = (threshold.as_str().unwrap_or_default(), self.unit);
        let (with_unit, expected) = match unit.dimension() {
            Dimension::Share => {
                let exponent = if unit == Unit::Percent { 0 } else { -2 };
                let parse = |percent: &str| format!("{}e{exponent}", percent.trim()).parse().ok();
                (text.strip_suffix('%').and_then(parse), "a percentage such as 5%")
            }
            Dimension::Time => {
                // Whole milliseconds have no rounding error.
                let milliseconds = text.parse::<Duration>().ok().map(|it| (it.as_std() * 1_000).as_secs_f64());
                (milliseconds.map(|it| unit.express(it) / 1_000.0), "a duration such as 2s or 1500ms")
            }
            Dimension::Size => {
                let bytes = parse_quantity(text.strip_suffix('B').unwrap_or(text));
                (bytes.map(|bytes| unit.express(bytes)), "a quantity such as 10Mi")
            }
            Dimension::Number => (
                parse_quantity(text),
                "a number or a quantity; for a duration or a size, set the field unit or end the name of the metric in its unit, such as Seconds",
            ),
        };
        let plain = plain_number(threshold).filter(|number| !self.needs_percentage || *number == 0.0);
        plain.or(with_unit).filter(|value| value.is_finite()).ok_or(expected)
    }

    /// Returns a warning if only one of a threshold and its metric has a unit, so that the author may have meant something else.
    pub(super) fn find_ambiguity(self, threshold: &Value, metric: &str) -> Option<String> {
        let value = self.parse(threshold).ok().filter(|value| *value != 0.0)?;
        let text = threshold.as_str().map_or_else(|| threshold.to_string(), str::to_owned);
        let is_share = || ["ratio", "fraction", "share"].iter().any(|word| strip_word(metric, word).is_some());
        let example = match self.unit.dimension() {
            Dimension::Time => "2s or 200ms",
            Dimension::Size => "500Mi",
            Dimension::Share if self.unit == Unit::Percent => "5%",
            Dimension::Share if is_share() => return None,
            // The metric has no unit.
            Dimension::Share | Dimension::Number => {
                return plain_number(threshold).is_none().then(|| {
                    let number = format::number(value);
                    format!("{text} means {number}, because {metric} has no unit; set the field unit, such as Seconds, Bytes, Percent or Fraction")
                });
            }
        };
        plain_number(threshold).map(|_| {
            let unit = format!("{:?}", self.unit).to_lowercase();
            format!("{text} has no unit, so it means {text} {unit}; write it with a unit, such as {example}")
        })
    }
}

/// Returns a warning if a threshold such as `500m` means minutes only because of a short ending such as `Ms`. As a quantity, it would be 0.5.
pub(super) fn find_ambiguous_minutes(threshold: &Value, metric: &str, unit: Unit) -> Option<String> {
    let text = threshold.as_str()?;
    let minutes: f64 = text.strip_suffix('m')?.parse().ok()?;
    let names_unit = ["seconds", "milliseconds"].iter().any(|word| strip_word(metric, word).is_some());
    (unit.dimension() == Dimension::Time && minutes != 0.0 && !names_unit).then(|| {
        let quantity = format::number(minutes / 1e3);
        format!("{text} means {minutes} minutes, not {quantity}; to confirm that, write {text}0s or set the field unit")
    })
}

/// Returns a threshold that has no unit, such as `200` or `2k`.
fn plain_number(threshold: &Value) -> Option<f64> {
    let text = threshold.as_str().unwrap_or_default();
    let thousands = || if text.ends_with('k') { parse_quantity(text) } else { None };
    threshold.as_f64().or_else(|| text.parse().ok()).or_else(thousands)
}
