//! Reports on runs as JSON, Markdown, HTML and test results.
//!
//! A report contains only data from stored records, so it can be created at any time. [`analyze`] computes the document from the records,
//! [`sentences`] puts it into words, and [`render`] writes the files. Each of them uses only the earlier ones.
//!
//! This folder works on records. It needs no cluster, and may use no command.

mod analyze;
mod document;
mod records;
mod render;
pub mod sentences;

#[cfg(test)]
mod samples;
#[cfg(test)]
mod tests;

pub use analyze::{
    partial_summary,
    profiles::profile_files,
    series::{CycleSeries, series},
    statistics::{SIGNIFICANCE, compare, compare_runs},
    trend::{TrendChange, TrendReport, trend},
};
pub use document::{
    BaselineReport, ChangeVerdict, ComparisonReport, DriftDirection, DriftReport, Estimate, FailureGroup, FaultSummary,
    MetricReport, Report, StepReport, UsageReport, has_succeeded, schema,
};
pub use records::RunRecords;
pub(crate) use records::missing_lines;
pub(crate) use render::table::operation_table;
pub use render::{ReportError, history, page::render as render_page, render_files, search};

/// Analyzes a run and compares it with a baseline.
pub fn create_report(run: &RunRecords, baseline: Option<&RunRecords>) -> Report {
    let mut report = analyze::analyze(run, baseline);
    sentences::add(&mut report, run);
    report
}
