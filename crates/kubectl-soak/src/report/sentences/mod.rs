//! Words for the data of a report. The terminal, each format and the history share them.
//!
//! This folder may use [`analyze`](super::analyze). It draws nothing.

pub(crate) mod cause;
mod collections;
pub mod comparison;
pub(crate) mod drifts;
pub(crate) mod evidence;
mod failed_checks;
mod failed_sections;
pub(crate) mod findings;
pub mod format;
mod load_periods;
mod load_results;
mod log_lines;
mod shortfalls;
mod starvation;
pub mod verdict;

use super::{document::Report, records::RunRecords};

/// Adds the summary and the first sentence to a report.
pub(super) fn add(report: &mut Report, run: &RunRecords) {
    report.summary = verdict::success_summary(report);
    report.cause = cause::first_sentence(report, run);
    if let Some(recurrence) = &report.recurrence {
        report.cause = cause::extend(&report.cause, &recurrence.describe());
    }
}
