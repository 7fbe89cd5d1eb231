//! Words for the data of a report. The terminal, each format and the history share them. `soak-findings` explains the verdict.
//!
//! This folder may use [`analyze`](super::analyze). It draws nothing.

pub mod comparison;
pub(crate) mod drifts;
pub(crate) mod evidence;
pub mod format;
mod load_periods;
mod load_results;
mod missing_faults;
pub(crate) mod notes;

use std::borrow::Cow;

use super::{analyze, document::Report, records::RunRecords};
use soak_api::{
    findings::Finding,
    records::{HistoryEntry, SummaryRecord},
};
use soak_findings::{
    parts::{self, Part},
    verdict::{self, headline},
    words,
};

/// Returns the findings and gaps of a run.
fn findings(run: &RunRecords) -> Vec<Finding> {
    let summary = summary(run);
    // Only the status of an active run knows the findings of its current cycle.
    if !summary.verdict.phase.is_final() && !summary.findings.is_empty() {
        return summary.findings.clone();
    }
    soak_findings::find(&summary, &run.sections().collect::<Vec<_>>())
}

/// Returns the summary of a run, or one with the counts of its records.
fn summary(run: &RunRecords) -> Cow<'_, SummaryRecord> {
    let of_records = || {
        Cow::Owned(SummaryRecord { verdict: analyze::verdict(run), cycles: run.counts(), ..SummaryRecord::default() })
    };
    run.summary.as_ref().map_or_else(of_records, Cow::Borrowed)
}

/// Adds the findings, the summary and the first sentence to a report.
pub(super) fn add(report: &mut Report, run: &RunRecords) {
    report.findings = findings(run);

    let (summary, sections) = (summary(run), run.sections().collect::<Vec<_>>());
    // The cycles of a test say nothing about its verdict.
    report.summary = if summary.test.is_some() {
        words::sentence(&verdict::tally(&summary, &report.findings))
    } else {
        verdict::describe_statistics(&report.cycles, report.success_rate, &report.checks)
    };
    report.warnings.clone_from(&summary.warnings);
    report.cause = headline(&summary, &sections, &report.findings);
    report.findings.extend(soak_findings::find_missing_parts(&summary, &sections));
    if summary.test.is_none() {
        missing_faults::add(report);
    }
    if let Some(recurrence) = &report.recurrence {
        report.cause = words::extend(&report.cause, &recurrence.describe());
    }
}

/// Returns the rows of the table of dependencies.
pub(crate) fn dependencies(run: &RunRecords) -> Vec<[String; 5]> {
    soak_findings::dependencies::rows(&summary(run), &run.sections().collect::<Vec<_>>())
}

/// Returns the verdict in one or two words.
pub(crate) fn verdict_name(report: &Report) -> &'static str {
    verdict::name(&report.verdict, report.cycles.completed)
}

/// Describes the end of an alert that was never resolved. Monitors end with their run.
pub(crate) fn unresolved_alert(report: &Report) -> &'static str {
    if report.finished_at.is_some() { "until the end of the run" } else { "still firing" }
}

/// Words for a run that is a test. The terminal and the first screen of each report show them.
pub(crate) struct TestResult {
    /// Workload, such as `deployment/shop`.
    pub workload: String,
    pub parts: Vec<Part>,
    /// Counts, such as `2 errors in 8 min`.
    pub tally: String,
    /// Command that has started the test.
    pub command: Option<String>,
}

pub(crate) fn test_result(report: &Report, run: &RunRecords) -> Option<TestResult> {
    let summary = run.summary.as_ref()?;
    let plan = summary.test.as_ref()?;
    Some(TestResult {
        workload: plan.workload_ref.to_string(),
        parts: parts::find(summary, &run.sections().collect::<Vec<_>>(), &report.findings),
        tally: verdict::tally(summary, &report.findings),
        command: plan.command.clone(),
    })
}

/// Returns the first sentence for an entry of a history. It has less data than the records, so the sentence can be shorter.
pub(crate) fn entry_sentence(entry: &HistoryEntry) -> String {
    let summary = entry.to_summary();
    let findings = if entry.findings.is_empty() { soak_findings::find(&summary, &[]) } else { entry.findings.clone() };
    headline(&summary, &[], &findings)
}
