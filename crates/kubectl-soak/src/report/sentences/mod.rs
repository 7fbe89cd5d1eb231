//! Words for the data of a report. The terminal, each format and the history share them. `soak-findings` explains the verdict.
//!
//! This folder may use [`analyze`](super::analyze). It draws nothing.

pub mod comparison;
pub(crate) mod drifts;
pub(crate) mod evidence;
pub mod format;
mod load_periods;
mod load_results;
pub(crate) mod notes;
pub mod verdict;

use std::borrow::Cow;

use super::{analyze, document::Report, records::RunRecords};
use soak_api::{
    findings::Finding,
    records::{HistoryEntry, SummaryRecord},
};
use soak_findings::{headline, words};

/// Returns the findings and gaps of a run.
pub(crate) fn findings(run: &RunRecords) -> Vec<Finding> {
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
    report.summary = verdict::success_summary(report);
    report.cause = headline(&summary(run), &run.sections().collect::<Vec<_>>(), &report.findings);
    if let Some(recurrence) = &report.recurrence {
        report.cause = words::extend(&report.cause, &recurrence.describe());
    }
}

/// Returns the first sentence for an entry of a history. It has less data than the records, so the sentence can be shorter.
pub(crate) fn entry_sentence(entry: &HistoryEntry) -> String {
    let summary = entry.to_summary();
    let findings = if entry.findings.is_empty() { soak_findings::find(&summary, &[]) } else { entry.findings.clone() };
    headline(&summary, &[], &findings)
}
