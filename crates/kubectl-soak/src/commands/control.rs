//! Commands that control a run, wait for its verdict and write its report.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use serde_json::Value;

use super::{
    arguments::WaitOptions,
    get,
    records::{read_report_records, records_from_status},
    results::Source,
    transcript::{self, Transcript},
    wait,
};
use crate::{
    cluster::Cluster,
    error::CliError,
    output::{
        print::{print, warn, warn_styled},
        progress,
    },
    report::{self, RunRecords},
};
use soak_api::{
    Duration, RunState,
    checkpoint::RunPhase,
    records::{Blame, BlameReader},
};

/// Exit code for a run that failed.
pub(super) const FAILED: u8 = 3;

/// Exit code for a run that says nothing about the system under test.
pub(super) const NO_VERDICT: u8 = 4;

/// Changes fields that control a run, and prints the result like kubectl.
pub(super) async fn control(cluster: &Cluster, run: &str, spec: Value, result: &str) -> Result<ExitCode, CliError> {
    let found = cluster.get_run(run).await?;
    // The field would stay set, and affect the next run attempt.
    if let Some(status) =
        found.status.filter(|status| status.phase.is_final() && status.rerun_token == found.spec.rerun_token)
    {
        return Err(CliError::Finished { name: run.to_owned(), phase: status.phase.as_str() });
    }
    cluster.change_run(run, spec).await?;
    print(&format!("soakrun.soak.dev/{run} {result}\n"))?;
    Ok(ExitCode::SUCCESS)
}

/// Prints that a run was started. Waits for its end if the options say so.
pub(super) async fn started(
    cluster: &Cluster,
    run: &str,
    result: &str,
    options: WaitOptions,
) -> Result<ExitCode, CliError> {
    let WaitOptions { wait, timeout, report, output } = options;
    if output.is_some() {
        return Box::pin(get::get(cluster, run, output)).await;
    }
    print(&format!("soakrun.soak.dev/{run} {result}\n"))?;
    if wait || timeout.is_some() || report.is_some() {
        return Box::pin(wait_for_verdict(cluster, run, timeout, report, Style::Wait)).await;
    }
    Ok(ExitCode::SUCCESS)
}

/// Output of a command that waits for a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// Scripts read the status lines, the paths of the report, and the cause in the last line.
    Wait,
    Test {
        is_verbose: bool,
    },
    /// One of several tests, whose caller prints the result.
    Quiet,
}

impl Style {
    /// Returns whether each change of the status gets a line.
    pub(super) const fn shows_status(self) -> bool {
        matches!(self, Self::Wait | Self::Test { is_verbose: true })
    }
}

/// Waits for the end of a run, and returns the exit code of its verdict. Writes a report if a directory is given.
pub(super) async fn wait_for_verdict(
    cluster: &Cluster,
    run: &str,
    timeout: Option<Duration>,
    report: Option<PathBuf>,
    style: Style,
) -> Result<ExitCode, CliError> {
    let mut transcript = Transcript::new(progress::is_visible());
    let finished = wait::wait(cluster, run, timeout.map(Duration::as_std), style, &mut transcript).await;
    let records = match (&finished, &report) {
        (Err(_), None) => None,
        (Err(_), Some(_)) => Box::pin(read_report_records(cluster, run, None)).await.ok(),
        // An outage of the store must not hide the verdict.
        (Ok(finished), _) => Some(Box::pin(read_report_records(cluster, run, None)).await.unwrap_or_else(|error| {
            if report.is_some() {
                warn(format_args!("warning: the report contains no cycles: failed to read the records: {error}"));
            }
            records_from_status(cluster, finished)
        })),
    };
    if let Some(records) = &records {
        let mut document = report::create_report(records, None);
        if style != Style::Quiet {
            transcript.finish(&document, records).iter().for_each(|line| warn_styled(line));
        }
        if let Some(directory) = &report {
            // After a timeout, the report describes the cycles until now, and its failure must not hide the timeout.
            let written =
                write_files_of_report(Source::Cluster(cluster), &mut document, (records, None), directory).await;
            match written {
                Ok(paths) if style.shows_status() => print_paths(&paths)?,
                Ok(_) if style == Style::Quiet => {}
                Ok(_) => warn(format_args!("Report: {}", directory.join("report.html").display())),
                Err(error) if finished.is_ok() => return Err(error),
                Err(_) => {}
            }
        }
        match (style, transcript::closing_line(&document, records)) {
            (Style::Quiet, _) => {}
            (Style::Test { .. }, Some(line)) => warn_styled(&line),
            _ => print_cause(&document),
        }
    }
    Ok(ExitCode::from(verdict_code(&finished?.status.unwrap_or_default())))
}

/// Returns the exit code for a finished run.
pub(super) fn verdict_code(status: &RunState) -> u8 {
    match status.phase {
        RunPhase::Succeeded => 0,
        _ if status.blame(BlameReader::Report) == Some(Blame::System) => FAILED,
        _ => NO_VERDICT,
    }
}

/// Writes the files of a report, and prints their paths. Returns whether the run has succeeded.
pub(super) async fn write_report(
    source: Source<'_>,
    records: &RunRecords,
    baseline: Option<&RunRecords>,
    output: &Path,
) -> Result<bool, CliError> {
    let mut report = report::create_report(records, baseline);
    print_paths(&write_files_of_report(source, &mut report, (records, baseline), output).await?)?;
    print_cause(&report);
    Ok(report::has_succeeded(&report))
}

async fn write_files_of_report(
    source: Source<'_>,
    report: &mut report::Report,
    (records, baseline): (&RunRecords, Option<&RunRecords>),
    output: &Path,
) -> Result<Vec<PathBuf>, CliError> {
    Box::pin(super::artifacts::copy(source, report, output)).await;
    let mut paths = write_quietly(output, report::render_files(report, records, baseline)?)?;
    let profiles = report::profile_files(records).map_err(|source| CliError::Write { path: output.into(), source })?;
    paths.extend(write_quietly(output, profiles)?);
    Ok(paths)
}

/// Writes files into a directory, and prints their paths.
pub(super) fn write_files(output: &Path, files: Vec<(impl AsRef<Path>, impl AsRef<[u8]>)>) -> Result<(), CliError> {
    print_paths(&write_quietly(output, files)?)
}

pub(super) fn write_quietly(
    output: &Path,
    files: Vec<(impl AsRef<Path>, impl AsRef<[u8]>)>,
) -> Result<Vec<PathBuf>, CliError> {
    let failed = |path: PathBuf| move |source| CliError::Write { path, source };
    fs::create_dir_all(output).map_err(failed(output.to_owned()))?;
    let mut paths = Vec::new();
    for (name, content) in files {
        let path = output.join(name);
        fs::write(&path, content).map_err(failed(path.clone()))?;
        paths.push(path);
    }
    Ok(paths)
}

fn print_paths(paths: &[PathBuf]) -> Result<(), CliError> {
    paths.iter().try_for_each(|path| {
        print(&format!(
            "{}
",
            path.display()
        ))
    })
}

/// Prints the first sentence of a report to standard error, so that scripts still find the progress and the paths on standard output.
fn print_cause(report: &report::Report) {
    warn(format_args!("{}: {}", report::sentences::verdict_name(report), report.cause));
    if let Some(search) = report.search() {
        warn(format_args!("To find the first bad value: {search}"));
    }
}
