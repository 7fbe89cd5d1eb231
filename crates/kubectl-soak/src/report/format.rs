//! Formats numbers, durations and verdicts as text.

use super::{
    FaultSummary,
    document::{
        ChangeVerdict, ComparisonReport, DriftDirection, DriftReport, Estimate, MetricReport, MissingFault, Report,
        UsageReport,
    },
    loads,
    table::{NONE, Table},
};
use soak_api::{
    checkpoint::{Outcome, RunPhase},
    format::bytes,
    records::{FaultCounts, SuccessRate},
    unit::{Dimension, Unit},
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

/// Returns the verdict in one or two words.
pub fn verdict(report: &Report) -> &'static str {
    match report.verdict.phase {
        _ if report.no_verdict => "No verdict",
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

/// Formats a count, with spaces between groups of digits.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(super) fn count(count: impl TryInto<u64>) -> String {
    number(count.try_into().unwrap_or(u64::MAX) as f64)
}

/// Formats a count with a noun whose plural ends in `s`.
pub(super) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// Returns a row for each fault, with the worst of its effects on a load.
pub(super) fn fault_table(report: &Report) -> Table {
    let or_none = |text: Option<String>| text.unwrap_or_else(|| NONE.to_owned());
    let share = |part: u32, all: u32| or_none((all > 0).then(|| format!("{} of {}", count(part), count(all))));
    let row = |fault: &FaultSummary| {
        let FaultCounts { phase, step, cycles, failed_cycles, failed_requests } = &fault.counts;
        let effects = report
            .loads
            .iter()
            .flat_map(|load| &load.faults)
            .filter(|it| (&it.worst.phase, &it.worst.step) == (phase, step));
        let worst = effects.max_by_key(|it| it.failed_requests);
        let recovery =
            |seconds: Option<f64>| if fault.lacks_recovery { NONE.to_owned() } else { or_none(seconds.map(duration)) };
        let cells =
            [
                share(*failed_cycles, *cycles),
                share(fault.other_failed_cycles, fault.other_cycles),
                recovery(fault.median_recovery_seconds),
                recovery(fault.median_after_revert_seconds),
                recovery(fault.max_recovery_seconds),
                or_none((!report.loads.is_empty()).then(|| count(*failed_requests))),
                or_none(worst.filter(|it| it.failed_requests > 0).map(|it| duration(it.longest_failing_seconds))),
                or_none(worst.map(|it| {
                    [&it.worst.before, &it.worst.during].map(|it| loads::latency(it.p99_seconds)).join(" → ")
                })),
            ];
        (format!("{phase}/{step}"), cells)
    };
    let columns = [
        "failed cycles with it",
        "failed cycles without it",
        "median recovery",
        "of that, after the revert",
        "longest recovery",
        "failed requests",
        "failing for up to",
        "P99 before → during",
    ];
    Table::new(columns, report.faults.iter().map(row))
}

/// Returns the compared metrics that have enough values, and a sentence about the others.
pub(super) fn split_comparison(rows: &[ComparisonReport]) -> (Vec<&ComparisonReport>, Option<String>) {
    let (others, judged): (Vec<_>, Vec<_>) =
        rows.iter().partition(|row| row.verdict == ChangeVerdict::InsufficientData);
    let sentence =
        format!("Not compared, because a run has fewer than four values: {}.", counted(others.len() as u64, "metric"));
    (judged, (!others.is_empty()).then_some(sentence))
}

/// Names the value that makes a comparison unclear.
pub fn describe_outlier(row: &ComparisonReport) -> Option<String> {
    let outlier = value(row.outlier.filter(|_| row.verdict == ChangeVerdict::Unclear)?, &row.unit);
    Some(format!(
        "The difference in {} rests on at most three cycles, such as one with {outlier}, which prove nothing.",
        row.name
    ))
}

pub(super) fn has_changed(row: &ComparisonReport) -> bool {
    matches!(row.verdict, ChangeVerdict::Higher | ChangeVerdict::Lower)
}

pub(super) fn is_duration(row: &ComparisonReport) -> bool {
    Unit::from_symbol(&row.unit).dimension() == Dimension::Time
}

/// Returns whether the mean has changed, but the median by less than 5 %.
pub fn is_tail(row: &ComparisonReport) -> bool {
    has_changed(row)
        && row.before.zip(row.after).is_some_and(|(before, after)| (after - before).abs() <= 0.05 * before.abs())
}

/// Describes how a metric differs from the run `baseline`. Returns `None` if it has not changed.
pub fn describe_change(row: &ComparisonReport, baseline: &str) -> Option<String> {
    let (before, shift) = row.mean_before.zip(row.shift).filter(|_| has_changed(row))?;
    let relative = row.relative.map(|share| format!(" ({})", signed_percent(share))).unwrap_or_default();
    let [before, after] = [before, before + shift.value].map(|mean| value(mean, &row.unit));
    let tail = if is_tail(row) { " The tail changed, and the median did not." } else { "" };
    Some(format!(
        "{} is {} than in {baseline}: the mean is {after} instead of {before}{relative}.{tail}",
        row.name,
        change(row)
    ))
}

/// Returns whether a duration has increased.
pub fn is_slower(row: &ComparisonReport) -> bool {
    row.verdict == ChangeVerdict::Higher && is_duration(row)
}

/// Returns the result of a comparison in one or two words.
pub fn change(row: &ComparisonReport) -> &'static str {
    match (row.verdict, is_duration(row)) {
        (ChangeVerdict::Higher, true) => "slower",
        (ChangeVerdict::Lower, true) => "faster",
        (ChangeVerdict::Higher, _) => "higher",
        (ChangeVerdict::Lower, _) => "lower",
        (ChangeVerdict::Same, _) => "same",
        (ChangeVerdict::Unclear, _) => "unclear",
        (ChangeVerdict::InsufficientData, _) => "insufficient data",
    }
}

/// Returns the end of a sentence with the part of the run in which a drift was measured. It is empty for the whole run.
fn period(drift: &DriftReport) -> String {
    drift.hours.map(|hours| format!(" over the last {}", duration(hours * 3_600.0))).unwrap_or_default()
}

/// Describes the growth of memory or disk usage: `Memory of pod shop-0 grows by 48 MiB per hour (40 MiB to 56 MiB), reaches its limit of 1
/// GiB in 9 h`. Returns `None` if it doesn't grow.
pub fn growth(usage: &UsageReport) -> Option<String> {
    let drift = usage.drift.filter(|drift| drift.direction == DriftDirection::Rising)?;
    let slope = drift.per_hour?;
    let name = if usage.resource == "memory" { "Memory" } else { "Disk usage" };
    let end = usage.limit.zip(usage.hours_to_limit).map(|(limit, hours)| format!(", {}", time_to_limit(limit, hours)));
    Some(format!(
        "{name} of pod {} grows by {} per hour ({}){}{}",
        usage.pod,
        bytes(slope.value),
        interval(&slope, "B"),
        period(&drift),
        end.unwrap_or_default()
    ))
}

/// Describes when growing memory reaches its limit.
pub(super) fn time_to_limit(limit: f64, hours: f64) -> String {
    format!("reaches its limit of {} in {}", bytes(limit), soak_api::format::forecast(hours))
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
    let growth = drift.growth.map(|share| format!(", {}", signed_percent(share))).unwrap_or_default();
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

/// Returns the name of a file in the directory of the report, and its relative URL.
pub(super) fn link(path: &str) -> [String; 2] {
    const ESCAPED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');
    [
        path.rsplit('/').next().unwrap_or(path).to_owned(),
        percent_encoding::utf8_percent_encode(path, ESCAPED).to_string(),
    ]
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
