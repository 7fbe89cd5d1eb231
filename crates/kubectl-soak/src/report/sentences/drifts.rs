//! Sentences about metrics and resources that rise or fall.

use super::format::{NONE, duration, interval, signed, signed_percent, value};
use crate::report::document::{DriftDirection, DriftReport, Estimate, MetricReport, UsageReport};
use soak_api::format::bytes;
use soak_findings::words::{describe_usage, time_to_limit};

/// Returns the end of a sentence with the part of the run in which a drift was measured. It is empty for the whole run.
fn period(drift: &DriftReport) -> String {
    drift.hours.map_or_default(|hours| format!(" over the last {}", duration(hours * 3_600.0)))
}

/// Describes the growth of memory or disk usage: `Memory of pod shop-0 grows by 48 MiB per hour (40 MiB to 56 MiB), reaches its limit of 1
/// GiB in 9 h`. Returns `None` if it doesn't grow.
pub fn growth(usage: &UsageReport) -> Option<String> {
    let drift = usage.drift.filter(|drift| drift.direction == DriftDirection::Rising)?;
    let slope = drift.per_hour?;
    let end = usage.limit.zip(usage.hours_to_limit).map(|(limit, hours)| format!(", {}", time_to_limit(limit, hours)));
    Some(format!(
        "{} ({}){}{}",
        describe_usage(&usage.pod, &usage.resource, &bytes(slope.value)),
        interval(&slope, "B"),
        period(&drift),
        end.unwrap_or_default()
    ))
}

/// Describes a drift: `rises by 3 s per hour (1 s to 5 s), +9 % over the run`. Returns `None` if no drift was detected.
pub fn describe_drift(drift: &DriftReport, unit: &str) -> Option<String> {
    let verb = match drift.direction {
        DriftDirection::Rising => "rises",
        DriftDirection::Falling => "falls",
        DriftDirection::Settled | DriftDirection::NotDetected | DriftDirection::InsufficientData => return None,
    };
    if let Some(step) = drift.step {
        return Some(format!("{verb} in one step, from {} to {}", value(step.before, unit), value(step.after, unit)));
    }
    let slope = drift.per_hour?;
    if let Some(hours) = find_short_period(drift) {
        return Some(format!(
            "{verb} by {} within {}",
            value(slope.value.abs() * hours, unit),
            duration(hours * 3_600.0)
        ));
    }
    let period = if drift.hours.is_some() { period(drift) } else { " over the run".into() };
    let growth = drift.growth.map_or_default(|share| format!(", {}", signed_percent(share)));
    Some(format!("{verb} by {} per hour ({}){growth}{period}", value(slope.value.abs(), unit), interval(&slope, unit)))
}

/// Returns the hours in which a drift was measured, if they are too few for a rate per hour.
fn find_short_period(drift: &DriftReport) -> Option<f64> {
    const MIN_HOURS: f64 = 0.25;
    drift.hours.or(drift.observed_hours).filter(|hours| *hours < MIN_HOURS)
}

/// Formats the drift of a metric for a table.
pub fn drift(metric: &MetricReport) -> String {
    if let Some(step) = metric.drift.step {
        return format!("{} in one step", signed(step.after - step.before, &metric.unit));
    }
    match (metric.drift.direction, metric.drift.per_hour) {
        (DriftDirection::Rising | DriftDirection::Falling, Some(slope))
            if let Some(hours) = find_short_period(&metric.drift) =>
        {
            format!("{} within {}", signed(slope.value * hours, &metric.unit), duration(hours * 3_600.0))
        }
        (DriftDirection::Rising | DriftDirection::Falling, Some(slope)) => {
            format!("{} per hour{}", signed(slope.value, &metric.unit), period(&metric.drift))
        }
        (DriftDirection::Settled, _) => "only at the start".to_owned(),
        (DriftDirection::NotDetected, Some(Estimate { low: Some(low), high: Some(high), .. })) => {
            format!("at most {} per hour{}", value(low.abs().max(high.abs()), &metric.unit), period(&metric.drift))
        }
        _ => NONE.to_owned(),
    }
}
