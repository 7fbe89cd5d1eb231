//! Reports on runs as JSON, Markdown, HTML and test results.
//!
//! A report contains only data from stored records, so it can be created at any time. Tenants can write records, so each format escapes
//! their content.
//!
//! This folder works on records. It needs no cluster, and may use no command.

mod cause;
pub(crate) mod charts;
mod collections;
mod document;
pub(crate) mod evidence;
mod failures;
mod findings;
pub mod format;
pub mod history;
mod load_timeline;
mod loads;
mod markdown;
mod monitors;
mod page;
mod profiles;
mod records;
pub mod search;
mod series;
mod statistics;
mod table;
pub(crate) mod test_results;
mod trend;
mod whole_run;

#[cfg(test)]
mod samples;
#[cfg(test)]
mod tests;

use soak_analysis::{load::MAX_THRESHOLDS, success_interval};
use soak_api::{
    RunState,
    checkpoint::{CycleCounts, RunPhase},
    records::{SuccessRate, SummaryRecord, Verdict, find_untested},
    spec::{
        criteria::{MAX_CHECKS, MAX_COVERAGE},
        load::MAX_LOADS,
        monitor::MAX_USAGE_MONITORS,
    },
};

pub use document::{
    BaselineReport, ChangeVerdict, ComparisonReport, DriftDirection, DriftReport, Estimate, FailureGroup, FaultSummary,
    MetricReport, Report, StepReport, UsageReport, schema,
};
pub use page::render as render_page;
pub use profiles::profile_files;
pub use records::RunRecords;
pub use series::{CycleSeries, series};
pub use statistics::{SIGNIFICANCE, compare, compare_runs};
pub use trend::{TrendChange, TrendReport, trend};

/// Failure to render a report.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// Failed to render the HTML page.
    #[error("failed to render report.html: {0}")]
    Html(#[from] minijinja::Error),
    /// Failed to write the JUnit results.
    #[error("failed to write junit.xml: {0}")]
    Junit(#[from] quick_junit::SerializeError),
    /// Failed to write JSON.
    #[error("failed to write the report as JSON: {0}")]
    Json(#[from] serde_json::Error),
}

impl Report {
    /// Returns the command that finds the first bad value of the parameter that has changed.
    pub fn search(&self) -> Option<&str> {
        self.recurrence.as_ref()?.search.as_deref()
    }
}

/// Analyzes a run and compares it with a baseline.
pub fn create_report(run: &RunRecords, baseline: Option<&RunRecords>) -> Report {
    let all = series(&run.cycles);
    let cycles = run.counts();
    let before = baseline.map(|records| series(&records.cycles)).unwrap_or_default();
    let significance = statistics::significance(run, baseline.is_some());
    let samples = run.summary.as_ref().map_or(&[][..], |summary| &summary.monitors);
    let mut report = Report {
        run: run.run.clone(),
        verdict: verdict(run),
        started_at: run
            .summary
            .as_ref()
            .map_or_else(|| run.sections().next().map(|it| it.started_at), |it| it.started_at),
        finished_at: run.summary.as_ref().and_then(|summary| summary.finished_at),
        seconds: run.summary.as_ref().and_then(|summary| summary.seconds),
        stored: run.cycles.len(),
        corrupt_records: run.corrupt_records.clone(),
        success_rate: success_rate(run, &cycles),
        checks: run
            .summary
            .iter()
            .flat_map(|summary| &summary.checks)
            .take(MAX_CHECKS + MAX_USAGE_MONITORS + MAX_COVERAGE + MAX_LOADS * MAX_THRESHOLDS)
            .cloned()
            .collect(),
        significance,
        metrics: whole_run::metrics(run, statistics::describe_metrics(&all, significance), significance),
        images: whole_run::images(run),
        failures: failures::group_failures(run),
        inconclusive_failures: failures::group_inconclusive_failures(run),
        tolerated_failures: failures::group_tolerated_failures(run),
        steps: failures::unreliable_steps(run),
        cycles_with_outage: run.cycles.iter().filter(|it| it.phases.iter().any(|phase| phase.had_outage)).count(),
        missing_faults: failures::find_missing_faults(run),
        correlations: failures::find_correlations(run, significance),
        baseline: baseline
            .map(|records| statistics::compare_with_baseline(run, &cycles, &all, records, &before, significance)),
        alerts: run.summary.iter().flat_map(|summary| summary.alerts.clone()).collect(),
        loads: loads::describe(run, significance),
        monitors_without_samples: monitors::without_samples(samples),
        monitors: monitors::describe_monitors(samples, run.summary.as_ref().map_or(&[], |it| &it.checks), significance),
        usage: monitors::describe_usage(samples, significance),
        provenance: run.summary.as_ref().and_then(|summary| summary.provenance.clone()),
        environment: statistics::environment(run),
        cycles,
        ..Report::default()
    };
    report.summary = format::success_summary(&report);
    report.faults = whole_run::faults(run, &report);
    report.no_verdict = report.verdict.is_missing(report.cycles.completed);
    if has_succeeded(&report) && report.cycles.completed > 0 {
        let loads: Vec<_> = loads::summarized(run).collect();
        report.not_tested = find_untested(&loads, !report.faults.is_empty(), &report.checks);
    }
    report.cause = cause::first_sentence(&report, run);
    report.recurrence = run.summary.as_ref().and_then(|summary| summary.recurrence.clone());
    if let Some(recurrence) = &report.recurrence {
        report.cause = cause::extend(&report.cause, &recurrence.describe());
    }
    report
}

/// Returns the names and contents of all files of a report.
pub fn render_files(
    report: &Report,
    run: &RunRecords,
    baseline: Option<&RunRecords>,
) -> Result<Vec<(&'static str, String)>, ReportError> {
    let mut summary = serde_json::to_string_pretty(report)?;
    summary.push('\n');
    Ok(vec![
        ("report.html", page::render(report, run, baseline)?),
        ("report.md", soak_api::text::printable(&markdown::render(report, run))),
        ("summary.json", summary),
        ("junit.xml", test_results::junit::render(report, run)?),
        ("ctrf.json", test_results::ctrf::render(report, run)?),
    ])
}

/// Returns whether the run has succeeded.
pub fn has_succeeded(report: &Report) -> bool {
    report.verdict.phase == RunPhase::Succeeded
}

/// Returns a summary of an active run, based on its status.
pub fn partial_summary(run: &RunRecords, status: &RunState) -> SummaryRecord {
    let summary = SummaryRecord::from_status(run.run.clone(), status);
    // The status of an older release has no figures.
    let success_rate = summary.success_rate.or_else(|| calculate_rate(&status.cycles));
    SummaryRecord { success_rate, environment: statistics::environment(run), ..summary }
}

fn verdict(run: &RunRecords) -> Verdict {
    run.summary.as_ref().map_or_else(
        || Verdict {
            phase: RunPhase::Running,
            reason: "Running".into(),
            message: "The run attempt has not finished, or its summary was deleted".into(),
            ..Verdict::default()
        },
        |summary| Verdict {
            message: soak_api::text::without_colors(&summary.verdict.message),
            ..summary.verdict.clone()
        },
    )
}

fn success_rate(run: &RunRecords, counts: &CycleCounts) -> Option<SuccessRate> {
    if let Some(summary) = &run.summary {
        return summary.success_rate;
    }
    calculate_rate(counts)
}

fn calculate_rate(counts: &CycleCounts) -> Option<SuccessRate> {
    let (passed, trials) = (u64::from(counts.succeeded), u64::from(counts.succeeded) + u64::from(counts.failed));
    let confidence = statistics::CONFIDENCE;
    let interval = success_interval(passed, trials, confidence)?;
    let share = f64::from(counts.succeeded) / f64::from(counts.succeeded + counts.failed);
    Some(SuccessRate { rate: share, lower: interval.low, upper: interval.high, confidence })
}
