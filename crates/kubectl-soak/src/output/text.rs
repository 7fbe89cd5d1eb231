//! Formats the results of commands as text.

use chrono::{DateTime, Utc};

use super::table::format_table;
use crate::report::{
    ChangeVerdict, ComparisonReport, RunRecords, TrendChange, TrendReport,
    sentences::{comparison, format},
};
use soak_analysis::Search;
use soak_api::{checkpoint::Outcome, records::SummaryRecord};

/// Maximum number of runs in a chart.
const CHART_RUNS: usize = 60;

/// Returns the time between two points in time, in whole seconds.
pub(crate) fn elapsed(from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    format::duration((to - from).as_seconds_f64().round().max(0.0))
}

/// Returns the age of an object as one word, like kubectl.
pub(crate) fn age(since: DateTime<Utc>, now: DateTime<Utc>) -> String {
    match (now - since).num_seconds().max(0) {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ ..10_800 => format!("{}m", seconds / 60),
        seconds @ ..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// Returns a table of the compared metrics and a one-sentence summary.
pub(crate) fn format_comparison(rows: &[ComparisonReport]) -> String {
    if rows.is_empty() {
        return "No metrics to compare.\n".to_owned();
    }
    let none = || "-".to_owned();
    let cells = |row: &ComparisonReport| {
        let value = |value: Option<f64>| value.map_or_else(none, |value| format::value(value, &row.unit));
        let relative = row.relative.map_or_default(|share| format!(" ({})", format::signed_percent(share)));
        vec![
            row.name.clone(),
            value(row.before),
            value(row.after),
            row.shift.map_or_else(none, |shift| format!("{}{relative}", format::signed(shift.value, &row.unit))),
            row.shift.map_or_else(none, |shift| format::interval(&shift, &row.unit)),
            row.superiority.map_or_else(none, |it| format!("{it:.2}")),
            row.adjusted.map_or_else(none, format::p_value),
            comparison::change(row).to_owned(),
        ]
    };
    let body: Vec<Vec<String>> = rows.iter().map(cells).collect();
    let header = ["METRIC", "BEFORE", "AFTER", "SHIFT", "INTERVAL (95 %)", "A12", "ADJUSTED P", "VERDICT"];
    let count = |verdicts: &[ChangeVerdict]| rows.iter().filter(|row| verdicts.contains(&row.verdict)).count();
    let tails = rows
        .iter()
        .filter(|row| comparison::is_tail(row))
        .filter_map(|row| comparison::describe_change(row, "the first run"));
    let tails = tails.chain(rows.iter().filter_map(comparison::describe_outlier));
    format!(
        "{}\n{}{} of {} metrics changed, {} did not change, {} are inconclusive.\n",
        format_table(&header, &body),
        tails.map(|sentence| soak_api::text::printable(&sentence) + "\n").collect::<String>(),
        count(&[ChangeVerdict::Higher, ChangeVerdict::Lower]),
        rows.len(),
        count(&[ChangeVerdict::Same]),
        count(&[ChangeVerdict::Unclear, ChangeVerdict::InsufficientData]),
    )
}

/// Returns a chart of each metric, the checks of the latest run, and the changes.
pub(crate) fn format_trend(rows: &[TrendReport], runs: &[SummaryRecord]) -> String {
    let charts: Vec<Vec<String>> = rows.iter().map(chart_row).collect();
    let mut parts = vec![format_table(&["METRIC", "MIN", "MAX", "LATEST", "RUNS (| MARKS A CHANGE)"], &charts)];
    if let Some(latest) = runs.iter().max_by_key(|run| run.started_at).filter(|run| !run.checks.is_empty()) {
        let checks = latest.checks.iter().map(|check| check.status.clone());
        let checks: Vec<Vec<String>> = checks.map(|it| vec![it.name, it.outcome.as_str().into(), it.message]).collect();
        parts.push(format_table(&["CHECK", "OUTCOME", "RESULT OF THE LATEST RUN"], &checks));
    }
    parts.push(format_changes(rows, runs.len()));
    parts.join("\n")
}

/// Returns a row whose last cell has one bar for each of the latest runs.
fn chart_row(row: &TrendReport) -> Vec<String> {
    let first = row.values.len().saturating_sub(CHART_RUNS);
    let values = &row.values[first..];
    let [min, max] = [f64::min, f64::max].map(|select| values.iter().copied().reduce(select).unwrap_or_default());
    let mut chart = String::new();
    for (index, value) in (first..).zip(values) {
        chart.extend(row.changes.iter().filter(|change| change.index == index).map(|_| '|'));
        let bar = ('▁'..='█').zip(1_u8..).find(|(_, eighths)| value - min <= (max - min) * f64::from(*eighths) / 8.0);
        chart.push(bar.map_or('█', |(bar, _)| bar));
    }
    let numbers = [min, max, values.last().copied().unwrap_or_default()].map(|it| format::value(it, &row.unit));
    [row.name.clone()].into_iter().chain(numbers).chain([chart]).collect()
}

/// Returns a table of the changes and a one-sentence summary.
fn format_changes(rows: &[TrendReport], runs: usize) -> String {
    let cells = |row: &TrendReport, change: &TrendChange| {
        let relative = (change.before != 0.0).then(|| (change.after - change.before) / change.before.abs());
        vec![
            row.name.clone(),
            change.run.clone(),
            change.started_at.map_or_else(|| "-".to_owned(), |at| at.format("%Y-%m-%dT%H:%M:%SZ").to_string()),
            format::value(change.before, &row.unit),
            format::value(change.after, &row.unit),
            relative.map_or_else(|| "-".to_owned(), format::signed_percent),
            format::p_value(change.p_value),
        ]
    };
    let body: Vec<Vec<String>> =
        rows.iter().flat_map(|row| row.changes.iter().map(move |change| cells(row, change))).collect();
    let insufficient = rows.iter().filter(|row| row.insufficient_data).count();
    let tested = rows.len() - insufficient;
    let changed = rows.iter().filter(|row| !row.changes.is_empty()).count();
    let needed = 2 * Search::default().min_size;
    if tested == 0 && runs < needed {
        return format!("Finding a change needs at least {needed} finished runs, but there are only {runs}.\n");
    }
    let too_few = if insufficient == 0 {
        String::new()
    } else {
        format!(" {insufficient} more have too few runs; each needs {needed}.")
    };
    let sentence = format!("{changed} of {tested} metrics changed over {runs} runs.{too_few}\n");
    if body.is_empty() {
        return sentence;
    }
    let header = ["METRIC", "SINCE RUN", "STARTED", "BEFORE", "AFTER", "CHANGE", "P"];
    format!("{}\n{sentence}", format_table(&header, &body))
}

/// Returns a table of the stored cycles, oldest first.
pub(crate) fn format_cycles(run: &RunRecords) -> String {
    let rows: Vec<Vec<String>> = run
        .cycles
        .iter()
        .map(|cycle| {
            let slowest = cycle.phases.iter().max_by(|a, b| {
                let seconds = |phase: &soak_api::records::PhaseRecord| phase.seconds.unwrap_or(0.0);
                seconds(a).total_cmp(&seconds(b))
            });
            let slowest = slowest.and_then(|phase| Some((&phase.name, phase.seconds?)));
            let reason = cycle.failure.as_ref().map(|failure| format!("{}: {}", failure.reason, failure.message));
            vec![
                cycle.cycle.to_string(),
                cycle.outcome.as_str().to_owned(),
                cycle.started_at.format("%Y-%m-%dT%H:%M:%SZ").to_string(),
                cycle.seconds.map_or_else(|| "-".to_owned(), format::duration),
                slowest
                    .map_or_else(|| "-".to_owned(), |(name, seconds)| format!("{name} {}", format::duration(seconds))),
                // Messages can have several lines.
                reason.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" "),
            ]
        })
        .collect();
    let missing = usize::try_from(run.completed_cycles()).unwrap_or(usize::MAX).saturating_sub(run.cycles.len());
    let mut text = format_table(&["CYCLE", "OUTCOME", "STARTED", "DURATION", "LONGEST PHASE", "REASON"], &rows);
    let outages = run.cycles.iter().filter(|cycle| cycle.phases.iter().any(|phase| phase.had_outage));
    let outages = outages.map(|cycle| cycle.cycle.to_string()).collect::<Vec<_>>().join(", ");
    if !outages.is_empty() {
        text =
            format!("{text}\nStatistics ignore the durations of cycles with an outage of the operator: {outages}.\n");
    }
    if missing > 0 {
        text = format!("{text}\nThe records of {missing} more cycles no longer exist.\n");
    }
    if run.cycles.iter().all(|cycle| cycle.outcome == Outcome::Succeeded)
        && missing == 0
        && !rows.is_empty()
        && run.test_plan().is_none()
    {
        text = format!("{text}\nAll cycles succeeded.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_marks_change() {
        let change = TrendChange { run: "c".into(), index: 2, started_at: None, before: 1.5, after: 9.0, p_value: 0.0 };
        let (name, unit, values) = ("cycle".into(), "s".into(), vec![1.0, 2.5, 9.0, 8.0]);
        let row = TrendReport {
            name,
            unit,
            runs: 4,
            values,
            positions: vec![0, 1, 2, 3],
            insufficient_data: false,
            changes: vec![change],
        };
        assert_eq!(chart_row(&row), ["cycle", "1 s", "9 s", "8 s", "▁▂|█▇"]);
    }

    #[test]
    fn comparison_ends_with_summary() {
        let slower = ComparisonReport {
            name: "cycle".into(),
            unit: "s".into(),
            before: Some(10.0),
            after: Some(12.0),
            relative: Some(0.2),
            adjusted: Some(0.01),
            verdict: ChangeVerdict::Higher,
            ..ComparisonReport::default()
        };
        let unknown = ComparisonReport { name: "x".into(), ..ComparisonReport::default() };
        let text = format_comparison(&[slower, unknown]);
        assert!(
            text.lines().nth(1).is_some_and(|line| line.starts_with("cycle") && line.ends_with("slower")),
            "{text}"
        );
        assert!(text.ends_with("1 of 2 metrics changed, 0 did not change, 1 are inconclusive.\n"), "{text}");
        assert_eq!(format_comparison(&[]), "No metrics to compare.\n");
    }
}
