//! Formats numbers, durations and verdicts as text.

use super::document::{
    ChangeVerdict, ComparisonReport, DriftDirection, Estimate, MetricReport, MissingFault, Report, UsageReport,
};
use soak_api::{
    criteria::Statistic,
    format::bytes,
    records::SuccessRate,
    status::{Outcome, RunPhase},
};

pub use soak_api::format::{duration, number, value};

/// Formats a fraction as a percentage. Values near 0 % and 100 % have one more digit, unless it is zero.
pub fn percent(share: f64) -> String {
    let percent = share * 100.0;
    let distance = percent.abs().min((100.0 - percent).abs());
    let digits = usize::from(distance > 0.0 && distance < 5.0);
    let text = format!("{percent:.digits$}").replace('-', "−");
    let text = text.strip_suffix(".0").unwrap_or(&text);
    if text == "−0" { "0 %".to_owned() } else { format!("{text} %") }
}

/// Formats a relative change as a percentage with its sign.
pub fn signed_percent(share: f64) -> String {
    format!("{}{}", if share > 0.0 { "+" } else { "" }, percent(share))
}

/// Formats a change with its sign and its unit.
pub fn signed(change: f64, unit: &str) -> String {
    format!("{}{}", if change > 0.0 { "+" } else { "" }, value(change, unit))
}

/// Formats a confidence interval: `3 s to 5 s`, `at least 3 s`.
pub fn interval(estimate: &Estimate, unit: &str) -> String {
    soak_api::format::interval(estimate.low, estimate.high, unit)
}

pub fn p_value(p: f64) -> String {
    if p < 0.001 { "< 0.001".to_owned() } else { format!("{p:.3}") }
}

/// Returns the verdict as one word.
pub fn verdict(phase: RunPhase) -> &'static str {
    match phase {
        RunPhase::Succeeded => "Succeeded",
        RunPhase::Failed => "Failed",
        RunPhase::Inconclusive => "Inconclusive",
        RunPhase::Aborted => "Aborted",
        _ => "Running",
    }
}

/// Describes the end of an alert that was never resolved. Monitors end with their run.
pub fn unresolved_alert(report: &Report) -> &'static str {
    if report.finished_at.is_some() { "until the end of the run" } else { "still firing" }
}

/// Describes the checks, the success rate and its confidence interval.
pub fn success_summary(report: &Report) -> String {
    let counts = &report.cycles;
    let ended = counts.succeeded + counts.failed;
    let mut text = match report.success_rate {
        _ if ended == 0 => "No cycle has succeeded or failed, so the success rate is unknown".to_owned(),
        Some(SuccessRate { rate, lower, upper, confidence }) => format!(
            "{} of {ended} cycles succeeded ({}). With {} confidence, the success rate is between {} and {}",
            counts.succeeded,
            percent(rate),
            percent(confidence),
            percent(lower),
            percent(upper)
        ),
        None => format!("{} of {ended} cycles succeeded", counts.succeeded),
    };
    if counts.failures_during_faults > 0 {
        text =
            format!("{text}; {} of {} failures occurred during a fault", counts.failures_during_faults, counts.failed);
    }
    if counts.inconclusive > 0 {
        let word = if counts.inconclusive == 1 { "cycle was" } else { "cycles were" };
        text = format!("{text}; {} {word} inconclusive", counts.inconclusive);
    }
    let succeeded = report.checks.iter().filter(|check| check.status.outcome == Outcome::Succeeded).count();
    match report.checks.len() {
        0 => format!("{text}."),
        all => format!("{succeeded} of {all} checks succeeded. {text}."),
    }
}

/// Returns a warning for each fault that was never injected.
pub fn missing_faults(report: &Report) -> impl Iterator<Item = String> + '_ {
    let is_complete = usize::try_from(report.cycles.completed).is_ok_and(|completed| completed <= report.stored);
    let problem = if is_complete {
        "was never injected, so the run has not tested it"
    } else {
        "was not injected in the cycles that still have a record"
    };
    report.missing_faults.iter().map(move |MissingFault { phase, step, cause }| {
        let cause = if cause.is_empty() { ".".to_owned() } else { format!(": {cause}") };
        format!("Warning: the fault {phase}/{step} {problem}{cause}")
    })
}

/// Returns one sentence for each fault that was never injected, and for each important change, intermittent failure, drift or correlation.
pub fn findings(report: &Report) -> Vec<String> {
    let mut found: Vec<String> = missing_faults(report).take(5).collect();
    if report.cycles_with_outage > 0 {
        found.push(format!(
            "The operator was down or its requests failed in {} of {} stored cycles. Statistics ignore the affected durations.",
            report.cycles_with_outage, report.stored
        ));
    }
    if let Some(baseline) = &report.baseline {
        let changed = baseline.metrics.iter().filter(|row| has_changed(row)).collect::<Vec<_>>();
        found.extend(changed.iter().filter(|row| !report.allows(&row.name, Statistic::Change)).take(5).map(|row| {
            let relative_change = row.relative.map(|share| format!(" ({})", signed_percent(share))).unwrap_or_default();
            format!(
                "{} is {} than in {}: {} instead of {}{relative_change}.",
                row.name,
                change(row),
                baseline.run.name,
                value(row.after.unwrap_or_default(), &row.unit),
                value(row.before.unwrap_or_default(), &row.unit),
            )
        }));
        if changed.is_empty() && report.checks.iter().all(|it| it.evidence.statistic != Some(Statistic::Change)) {
            let count = |verdict| baseline.metrics.iter().filter(|row| row.verdict == verdict).count();
            let parts = [
                (ChangeVerdict::Same, "did not change significantly"),
                (ChangeVerdict::Unclear, "changed no more than usual between runs"),
                (ChangeVerdict::InsufficientData, "had too few values"),
            ];
            let parts = parts.map(|(verdict, what)| (count(verdict), what));
            let parts: Vec<String> =
                parts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")).collect();
            let parts = if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) };
            found.push(format!("No metric differs significantly from {}{parts}.", baseline.run.name));
        }
    }
    found.extend(report.steps.iter().filter(|step| step.intermittent).take(3).map(|it| {
        format!("Step {}/{} fails intermittently: in {} of {} stored cycles.", it.phase, it.step, it.failed, it.ended)
    }));
    let is_unexpected = |metric: &str| !report.allows(metric, Statistic::GrowthPerHour);
    let usage = report.usage.iter().filter(|it| is_unexpected(&format!("monitors.{}.{}", it.monitor, it.resource)));
    found.extend(usage.filter_map(growth).take(5).map(|sentence| format!("{sentence}.")));
    let drifting = report.metrics.iter().filter(|it| is_unexpected(&it.name)).filter_map(drift_sentence);
    found.extend(drifting.take(5));
    found.extend(report.correlations.iter().take(3).map(|it| {
        format!(
            "Failures correlate with the {}: {} of {} with {}, {} of {} without.",
            it.on, it.failed, it.trials, it.group, it.other_failed, it.other_trials
        )
    }));
    found
}

fn has_changed(row: &ComparisonReport) -> bool {
    matches!(row.verdict, ChangeVerdict::Higher | ChangeVerdict::Lower)
}

/// Returns the result of a comparison in one or two words.
pub fn change(row: &ComparisonReport) -> &'static str {
    match (row.verdict, row.unit.as_str()) {
        (ChangeVerdict::Higher, "s" | "ms") => "slower",
        (ChangeVerdict::Lower, "s" | "ms") => "faster",
        (ChangeVerdict::Higher, _) => "higher",
        (ChangeVerdict::Lower, _) => "lower",
        (ChangeVerdict::Same, _) => "same",
        (ChangeVerdict::Unclear, _) => "unclear",
        (ChangeVerdict::InsufficientData, _) => "insufficient data",
    }
}

/// Returns a sentence about the drift of a metric, or `None` if no drift was detected.
fn drift_sentence(metric: &MetricReport) -> Option<String> {
    Some(format!("{} {}.", metric.name, drift_summary(metric)?))
}

/// Describes the growth of memory or disk usage: `Memory of pod shop-0 grows by 48 MiB per hour (40 MiB to 56 MiB), reaches its limit of 1
/// GiB in 9 h`. Returns `None` if it doesn't grow.
pub fn growth(usage: &UsageReport) -> Option<String> {
    let drift = usage.drift.filter(|drift| drift.direction == DriftDirection::Rising)?;
    let slope = drift.per_hour?;
    let name = if usage.resource == "memory" { "Memory" } else { "Disk usage" };
    let end = usage.limit.zip(usage.hours_to_limit).map(|(limit, hours)| {
        // The slope is too uncertain for minutes, unless there is little time left.
        let seconds = if hours < 3.0 { (hours * 60.0).round() * 60.0 } else { hours.round() * 3_600.0 };
        format!(", reaches its limit of {} in {}", bytes(limit), duration(seconds))
    });
    Some(format!(
        "{name} of pod {} grows by {} per hour ({}){}",
        usage.pod,
        bytes(slope.value),
        interval(&slope, "B"),
        end.unwrap_or_default()
    ))
}

/// Describes the drift of a metric: `rises by 3 s per hour (1 s to 5 s), +9 % over the run`. Returns `None` if no drift was detected.
pub fn drift_summary(metric: &MetricReport) -> Option<String> {
    let verb = match metric.drift.direction {
        DriftDirection::Rising => "rises",
        DriftDirection::Falling => "falls",
        DriftDirection::Settled | DriftDirection::NotDetected | DriftDirection::InsufficientData => return None,
    };
    let slope = metric.drift.per_hour?;
    let growth = metric.drift.growth.map(|share| format!(", {} over the run", signed_percent(share)));
    Some(format!(
        "{verb} by {} per hour ({}){}",
        value(slope.value.abs(), &metric.unit),
        interval(&slope, &metric.unit),
        growth.unwrap_or_default()
    ))
}

/// Formats the drift of a metric for a table.
pub fn drift(metric: &MetricReport) -> String {
    match (metric.drift.direction, metric.drift.per_hour) {
        (DriftDirection::Rising | DriftDirection::Falling, Some(slope)) => {
            format!("{} per hour", signed(slope.value, &metric.unit))
        }
        (DriftDirection::Settled, _) => "only at the start".to_owned(),
        (DriftDirection::NotDetected, Some(Estimate { low: Some(low), high: Some(high), .. })) => {
            format!("at most {} per hour", value(low.abs().max(high.abs()), &metric.unit))
        }
        _ => "insufficient data".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_durations_and_shares_are_formatted() {
        for (given, expected) in [
            (0.0, "0"),
            (-0.001, "−0.001"),
            (0.25, "0.25"),
            (3.0, "3"),
            (3.456, "3.46"),
            (12.34, "12.3"),
            (123.4, "123"),
            (1_234.5, "1234"),
            (1_234_567.0, "1\u{202f}234\u{202f}567"),
            (-45_678.0, "−45\u{202f}678"),
            (0.000_000_5, "5.00e-7"),
            (f64::NAN, "–"),
        ] {
            assert_eq!(number(given), expected);
        }
        for (given, expected) in [
            (0.0, "0 s"),
            (0.85, "850 ms"),
            (12.34, "12.3 s"),
            (245.2, "4 min 05 s"),
            (12_000.0, "3 h 20 min"),
            (7_200.0, "2 h"),
            (300.0, "5 min"),
            (400_000.0, "4 d 15 h"),
            (-2.0, "−2 s"),
        ] {
            assert_eq!(duration(given), expected);
        }
        for (given, expected) in [
            (1.0, "100 %"),
            (0.95, "95 %"),
            (0.987, "98.7 %"),
            (0.999_99, "100 %"),
            (0.97, "97 %"),
            (0.5, "50 %"),
            (0.001, "0.1 %"),
            (-0.2, "−20 %"),
            (-0.0001, "0 %"),
        ] {
            assert_eq!(percent(given), expected);
        }
        for (given, expected) in
            [(0.0, "0 B"), (1_536.0, "1.5 KiB"), (1_073_741_824.0, "1 GiB"), (-3_145_728.0, "−3 MiB")]
        {
            assert_eq!(value(given, "B"), expected);
        }
    }
}
