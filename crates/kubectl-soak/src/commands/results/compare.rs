//! Commands that compare runs.

use std::process::ExitCode;

use super::Source;
use crate::{
    commands::records::warn_about_missing_records,
    error::CliError,
    output::print::{DataFormat, print, print_data, warn},
    report::{self, RunRecords},
};

/// Prints the changes between two runs.
pub(super) async fn compare(
    source: Source<'_>,
    before: String,
    after: String,
    json: bool,
    exit_code: bool,
) -> Result<ExitCode, CliError> {
    let (old, new) = (source.records(&before, None).await?, source.records(&after, None).await?);
    for (run, records) in [(&before, &old), (&after, &new)] {
        warn_about_missing_records(records);
        warn_about_failed_cycles(run, records);
    }
    let [earlier, later] = [&old, &new].map(|run| report::series(&run.cycles));
    let rows = report::compare_runs([&old, &new], [&earlier, &later], report::SIGNIFICANCE);
    if json {
        print_data(&rows, DataFormat::Json)?;
    } else {
        print(&crate::output::text::format_comparison(&rows))?;
    }
    let slower = rows.iter().any(report::sentences::comparison::is_slower);
    Ok(if exit_code && slower { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Prints the runs in which metrics have changed.
pub(super) async fn trend(
    source: Source<'_>,
    runs: Vec<String>,
    selector: Option<String>,
    json: bool,
) -> Result<ExitCode, CliError> {
    let summaries = match selector {
        Some(selector) => source.select(&selector).await?,
        None => source.summaries(runs).await?,
    };
    let rows = report::trend(&summaries);
    if json {
        print_data(&rows, DataFormat::Json)?;
    } else {
        print(&crate::output::text::format_trend(&rows, &summaries))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Warns that a comparison of durations doesn't show failures.
fn warn_about_failed_cycles(run: &str, records: &RunRecords) {
    let failed = records.cycles.iter().filter(|cycle| cycle.outcome == soak_api::checkpoint::Outcome::Failed).count();
    if failed > 0 {
        warn(format_args!("warning: {failed} of the cycles of run {run} failed; their durations are not compared"));
    }
}
