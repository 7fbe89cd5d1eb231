//! Turns a report and its sentences into files: the page, Markdown, test results, and the pages of histories and searches.
//!
//! This folder may use [`analyze`](super::analyze) and [`sentences`](super::sentences). Each format escapes the content of records.

pub(crate) mod charts;
pub mod history;
mod link;
mod markdown;
pub(crate) mod page;
pub mod search;
pub(crate) mod table;
pub(crate) mod test_results;

use super::{document::Report, records::RunRecords};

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
