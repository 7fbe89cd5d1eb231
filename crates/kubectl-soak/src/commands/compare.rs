//! Commands that compare runs.

use std::process::ExitCode;

use super::records::{read_records, read_summaries, warn_about_missing_records};
use crate::{
    cluster::Cluster,
    error::CliError,
    output::print::{DataFormat, print, print_data, warn},
    report::{self, RunRecords},
};

/// Prints the changes between two runs.
pub(super) async fn compare(
    cluster: &Cluster,
    before: String,
    after: String,
    json: bool,
    exit_code: bool,
) -> Result<ExitCode, CliError> {
    let read = async |run: &str| {
        let (cluster, name) = cluster.locate(run);
        read_records(&cluster, name, None).await
    };
    let (old, new) = (read(&before).await?, read(&after).await?);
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
    let slower = rows.iter().any(report::format::is_slower);
    Ok(if exit_code && slower { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Prints the runs in which metrics have changed.
pub(super) async fn trend(
    cluster: &Cluster,
    runs: Vec<String>,
    selector: Option<String>,
    json: bool,
) -> Result<ExitCode, CliError> {
    let summaries = read_summaries(cluster, runs, selector).await?;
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
