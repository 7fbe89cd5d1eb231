//! Implementation of `kubectl soak`.
//!
//! The plugin uses the kubeconfig and the permissions of its user. It reads runs, their pods, events and records, creates runs, and changes
//! the fields that control a run.

pub(crate) mod arguments;
mod complete;
mod doctor;
mod events;
mod get;
mod logs;
mod reproduce;
mod start;
mod validate;
mod wait;

use std::{
    fs,
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
    process::ExitCode,
};

use chrono::SecondsFormat;
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    cluster::{Cluster, ClusterError},
    input::manifest::ManifestError,
    report::{self, ReportError, RunRecords},
};
pub use arguments::Arguments;
use arguments::{Baseline, ClusterCommand, ClusterOptions, Command, DataFormat, DebugCommand, WaitOptions};
use soak_api::{
    Duration, Reason, RunState, SoakRun, checkpoint::RunPhase, records::SummaryRecord, spec::soakschedule::History,
};
use soak_limits::clock;

/// Exit code for a run that failed.
const FAILED: u8 = 3;
/// Exit code for a run that says nothing about the system under test.
const NO_VERDICT: u8 = 4;
/// Exit code for a run that did not finish in time.
const TIMEOUT: u8 = 5;
/// Reasons of failed runs whose system under test did not meet its criteria.
const VERDICT_REASONS: [Reason; 5] = [
    Reason::CriteriaNotMet,
    Reason::FailurePolicyExceeded,
    Reason::AlertFiring,
    Reason::DeadlineExceeded,
    Reason::CleanupFailed,
];

/// Failure of a command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Report(#[from] ReportError),
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    #[error("found no objects of soak.dev in the files")]
    NoObjects,
    #[error("soakrun \"{0}\" did not finish in time")]
    NotFinished(String),
    #[error(
        "soakrun \"{name}\" has already finished: {phase}; to start the next attempt, use `kubectl soak rerun {name}`"
    )]
    Finished { name: String, phase: &'static str },
    #[error(
        "soakrun \"{name}\" has not started its next attempt yet; to read the previous one, use --attempt {attempt}"
    )]
    RerunPending { name: String, attempt: u32 },
    #[error("{0}")]
    InvalidRun(String),
    #[error("failed to write {path}: {source}")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{0}")]
    NoRecords(String),
    #[error("{0}")]
    NoStep(String),
    #[error("failed to write to standard output: {0}")]
    Output(#[source] io::Error),
    #[error("the reader has closed the output")]
    OutputClosed,
    #[error("failed to start the async runtime: {0}")]
    Runtime(#[source] std::io::Error),
    #[error("failed to write JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("failed to write YAML: {0}")]
    Yaml(#[from] serde_saphyr::SerializeError),
}

/// Runs a command and returns one of the exit codes that the help lists.
pub fn main(arguments: Arguments) -> ExitCode {
    // rustls requires an explicit choice if several TLS providers are linked.
    let _ = rustls::crypto::ring::default_provider().install_default();
    match run(arguments) {
        Ok(code) => code,
        Err(CliError::OutputClosed) => ExitCode::SUCCESS,
        Err(error) => {
            warn(format_args!("error: {error}"));
            if matches!(error, CliError::NotFinished(_)) { ExitCode::from(TIMEOUT) } else { ExitCode::FAILURE }
        }
    }
}

/// Writes a result. `println!` panics if its reader has closed the pipe, as `head` does.
fn print(text: &str) -> Result<(), CliError> {
    print_to(&mut io::stdout().lock(), text)
}

/// Writes a part of an endless output. Unlike [`print`], ends the command if the reader has closed the pipe.
fn print_streamed(text: &str) -> Result<(), CliError> {
    write_all(&mut io::stdout().lock(), &soak_api::text::printable(text)).map_err(|error| {
        if error.kind() == ErrorKind::BrokenPipe { CliError::OutputClosed } else { CliError::Output(error) }
    })
}

/// Writes text with colors, unless the output is not a terminal or `NO_COLOR` is set. The caller has escaped everything else.
pub(crate) fn print_styled(text: &str) -> Result<(), CliError> {
    check_written(write_all(&mut anstream::stdout().lock(), text))
}

/// Writes text with control characters. The caller has escaped everything else.
pub(crate) fn print_raw(text: &str) -> Result<(), CliError> {
    check_written(write_all(&mut io::stdout().lock(), text))
}

/// Writes structured data.
fn print_data(data: &impl Serialize, format: DataFormat) -> Result<(), CliError> {
    match format {
        DataFormat::Json => print(&format!("{}\n", serde_json::to_string_pretty(data)?)),
        DataFormat::Yaml => print(&serde_saphyr::to_string(data)?),
    }
}

fn print_to(output: &mut impl Write, text: &str) -> Result<(), CliError> {
    check_written(write_all(output, &soak_api::text::printable(text)))
}

fn write_all(output: &mut impl Write, text: &str) -> io::Result<()> {
    output.write_all(text.as_bytes()).and_then(|()| output.flush())
}

fn check_written(result: io::Result<()>) -> Result<(), CliError> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(CliError::Output(error)),
        _ => Ok(()),
    }
}

/// Writes a line to standard error. Nothing can report a failure to do so.
pub(crate) fn warn(line: std::fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr(), "{}", soak_api::text::printable(&line.to_string()).replace('\n', " "));
}

fn warn_about_missing_records(records: &RunRecords) {
    if !records.is_complete() {
        let (run, stored, completed) = (&records.run.name, records.cycles.len(), records.completed_cycles());
        warn(format_args!(
            "warning: only {stored} of {completed} cycles of soakrun \"{run}\" still have a record; see spec.results.retention"
        ));
    }
}

fn run(arguments: Arguments) -> Result<ExitCode, CliError> {
    match arguments.command {
        Command::Cluster(command) => {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Runtime)?;
            runtime.block_on(async {
                let cluster = Cluster::connect(arguments.cluster).await?;
                Box::pin(run_on_cluster(command, &cluster)).await
            })
        }
        Command::Validate { mut files, filename, permissions, output } => {
            files.extend(filename);
            validate_files(&files, permissions, output)
        }
        Command::Completion => print(complete::SCRIPT).map(|()| ExitCode::SUCCESS),
        Command::Complete { words } => print_raw(&complete::complete(words)).map(|()| ExitCode::SUCCESS),
    }
}

async fn run_on_cluster(command: ClusterCommand, cluster: &Cluster) -> Result<ExitCode, CliError> {
    match command {
        ClusterCommand::Run { template, filename, set, name, service_account, dry_run, metadata, wait } => {
            let manifest = match filename {
                Some(path) => start::from_file(&path)?,
                None => start::from_template(&template.unwrap_or_default()),
            };
            let manifest = metadata.add_to(start::customize(
                crate::input::parameters::set(manifest, &set)?,
                name,
                service_account,
            ));
            let cluster = cluster.with_namespace_of(&manifest);
            start::check_template(&cluster, &manifest).await?;
            validate::print_warnings(&manifest);
            if dry_run {
                let is_json = wait.output == Some(get::OutputFormat::Json);
                print_data(&manifest, if is_json { DataFormat::Json } else { DataFormat::Yaml })?;
                return Ok(ExitCode::SUCCESS);
            }
            let name = cluster.create_run(manifest).await?;
            started(&cluster, &name, "created", wait).await
        }
        ClusterCommand::Get { run, watch, selector, all_namespaces, output } => {
            let selector = selector.unwrap_or_default();
            match (run, watch) {
                (Some(run), true) => Box::pin(get::watch(cluster, &run)).await,
                (Some(run), false) => Box::pin(get::get(cluster, &run, output)).await,
                (None, true) => get::watch_list(cluster, &selector, all_namespaces).await,
                (None, false) => get::list(cluster, &selector, all_namespaces, output).await,
            }
        }
        ClusterCommand::Wait { run, timeout, report } => wait_for_verdict(cluster, &run, timeout, report).await,
        ClusterCommand::Logs(options) => Box::pin(logs::print_logs(cluster, &options)).await,
        ClusterCommand::Events { run, json: true, attempt } => events::print_run_log(cluster, &run, attempt).await,
        ClusterCommand::Events { run, .. } => Box::pin(events::print_events(cluster, &run)).await,
        ClusterCommand::Doctor { run, output } => Box::pin(doctor::doctor(cluster, run.as_deref(), output)).await,
        ClusterCommand::Suspend { run } => control(cluster, &run, json!({"suspend": true}), "suspended").await,
        ClusterCommand::Resume { run } => {
            let token = clock::now().to_rfc3339_opts(SecondsFormat::Millis, true);
            control(cluster, &run, json!({"suspend": false, "resumeToken": token}), "resumed").await
        }
        ClusterCommand::Abort { run } => control(cluster, &run, json!({"abort": true}), "aborted").await,
        ClusterCommand::Rerun { run, wait } => {
            let token = clock::now().to_rfc3339_opts(SecondsFormat::Millis, true);
            cluster.change_run(&run, json!({"rerunToken": token, "abort": false, "suspend": false})).await?;
            started(cluster, &run, "restarted", wait).await
        }
        ClusterCommand::Trigger { schedule, name, wait } => {
            let name = cluster.trigger(&schedule, name).await?;
            started(cluster, &name, "created", wait).await
        }
        ClusterCommand::Report { run, baseline, attempt, output, exit_code } => {
            let baseline = read_baseline(cluster, &run, baseline).await?;
            let records = read_report_records(cluster, &run, attempt).await?;
            let has_succeeded = write_report(&records, baseline.as_ref(), &output)?;
            Ok(if exit_code && !has_succeeded { ExitCode::FAILURE } else { ExitCode::SUCCESS })
        }
        ClusterCommand::Cycles { run, attempt, output } => {
            let records = read_records(cluster, &run, attempt).await?;
            match output {
                Some(format) => print_data(&records.cycles, format)?,
                None => print(&crate::output::text::format_cycles(&records))?,
            }
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Compare { before, after, json, exit_code } => {
            let (old, new) = (read_records(cluster, &before, None).await?, read_records(cluster, &after, None).await?);
            for (run, records) in [(&before, &old), (&after, &new)] {
                warn_about_missing_records(records);
                warn_about_failed_cycles(run, records);
            }
            let rows =
                report::compare(&report::series(&old.cycles), &report::series(&new.cycles), report::SIGNIFICANCE);
            if json {
                print_data(&rows, DataFormat::Json)?;
            } else {
                print(&crate::output::text::format_comparison(&rows))?;
            }
            let slower = rows.iter().any(report::format::is_slower);
            Ok(if exit_code && slower { ExitCode::FAILURE } else { ExitCode::SUCCESS })
        }
        ClusterCommand::Trend { runs, selector, json } => {
            let summaries = read_summaries(cluster, runs, selector).await?;
            let rows = report::trend(&summaries);
            if json {
                print_data(&rows, DataFormat::Json)?;
            } else {
                print(&crate::output::text::format_trend(&rows, &summaries))?;
            }
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Reproduce { run, step, cycle, attempt, output } => {
            print_data(&reproduce_step(cluster, &run, &step, cycle, attempt).await?, output)?;
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Debug(DebugCommand::Checkpoint { run }) => {
            let status = cluster.get_run(&run).await?.status.unwrap_or_default();
            print_data(&status.state()?, DataFormat::Json)?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Warns that a comparison of durations doesn't show failures.
fn warn_about_failed_cycles(run: &str, records: &RunRecords) {
    let failed = records.cycles.iter().filter(|cycle| cycle.outcome == soak_api::checkpoint::Outcome::Failed).count();
    if failed > 0 {
        warn(format_args!("warning: {failed} of the cycles of run {run} failed; their durations are not compared"));
    }
}

/// Returns the summaries of the named runs, or of those that match the selector.
async fn read_summaries(
    cluster: &Cluster,
    mut runs: Vec<String>,
    selector: Option<String>,
) -> Result<Vec<SummaryRecord>, CliError> {
    if let Some(selector) = selector {
        let found = cluster.list_runs(&selector).await?;
        runs = found.iter().filter_map(|run| run.metadata.name.clone()).collect();
        if runs.is_empty() {
            let namespace = cluster.namespace();
            return Err(CliError::NoRecords(format!(
                "no run in namespace {namespace} matches the selector {selector}"
            )));
        }
    }
    // A run that is named twice must not count as two runs.
    let mut seen = std::collections::HashSet::new();
    runs.retain(|run| seen.insert(run.clone()));
    let mut summaries = Vec::new();
    for run in &runs {
        summaries.extend(final_summary(read_records(cluster, run, None).await)?);
    }
    Ok(summaries)
}

/// Returns the manifest of a pod or Job that executes a recorded step again.
async fn reproduce_step(
    cluster: &Cluster,
    run: &str,
    step: &str,
    cycle: Option<u32>,
    attempt: Option<u32>,
) -> Result<Value, CliError> {
    let (run_object, records) = read_run(cluster, run, attempt).await?;
    let record = match cycle {
        Some(number) => records.cycles.iter().find(|record| record.cycle == number),
        None if step.starts_with("cleanup/") => records.cleanup.as_ref(),
        None => records.setup.as_ref(),
    };
    let record = record.ok_or_else(|| {
        CliError::NoStep(format!("soakrun \"{run}\" has no record of this section; select a cycle with --cycle"))
    })?;
    reproduce::manifest(&run_object, &records, record, step).map_err(CliError::NoStep)
}

/// Changes fields that control a run, and prints the result like kubectl.
async fn control(cluster: &Cluster, run: &str, spec: Value, result: &str) -> Result<ExitCode, CliError> {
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
async fn started(cluster: &Cluster, run: &str, result: &str, options: WaitOptions) -> Result<ExitCode, CliError> {
    let WaitOptions { wait, timeout, report, output } = options;
    if output.is_some() {
        return Box::pin(get::get(cluster, run, output)).await;
    }
    print(&format!("soakrun.soak.dev/{run} {result}\n"))?;
    if wait || timeout.is_some() || report.is_some() {
        return wait_for_verdict(cluster, run, timeout, report).await;
    }
    Ok(ExitCode::SUCCESS)
}

/// Waits for the end of a run, and returns the exit code of its verdict. Writes a report if a directory is given.
async fn wait_for_verdict(
    cluster: &Cluster,
    run: &str,
    timeout: Option<Duration>,
    report: Option<PathBuf>,
) -> Result<ExitCode, CliError> {
    let finished = wait::wait(cluster, run, timeout.map(Duration::as_std)).await;
    if let Some(directory) = report {
        match (read_report_records(cluster, run, None).await, &finished) {
            (Ok(records), Ok(_)) => _ = write_report(&records, None, &directory)?,
            // After a timeout, the report describes the cycles until now.
            (Ok(records), Err(_)) => _ = write_report(&records, None, &directory),
            // An outage of the store must not hide the verdict.
            (Err(error), Ok(run)) => {
                warn(format_args!("warning: the report contains no cycles: failed to read the records: {error}"));
                write_report(&records_from_status(cluster, run), None, &directory)?;
            }
            (Err(_), Err(_)) => {}
        }
    }
    Ok(ExitCode::from(verdict_code(&finished?.status.unwrap_or_default())))
}

/// Returns the exit code for a finished run.
fn verdict_code(status: &RunState) -> u8 {
    match status.phase {
        RunPhase::Succeeded => 0,
        RunPhase::Failed if VERDICT_REASONS.contains(&status.reason) => FAILED,
        _ => NO_VERDICT,
    }
}

/// Writes the files of a report, and prints their paths. Returns whether the run has succeeded.
fn write_report(records: &RunRecords, baseline: Option<&RunRecords>, output: &Path) -> Result<bool, CliError> {
    let report = report::create_report(records, baseline);
    let files = report::render_files(&report, records, baseline)?;
    let failed = |path: PathBuf| move |source| CliError::Write { path, source };
    fs::create_dir_all(output).map_err(failed(output.to_owned()))?;
    for (name, content) in files {
        let path = output.join(name);
        fs::write(&path, content).map_err(failed(path.clone()))?;
        print(&format!("{}\n", path.display()))?;
    }
    // The summary of a run that failed outside of its cycles can look like a success.
    let has_succeeded = report::has_succeeded(&report);
    let summary = if has_succeeded { &report.summary } else { &report.verdict.message };
    warn(format_args!("{}: {summary}", report::format::verdict(report.verdict.phase)));
    report::format::missing_faults(&report).for_each(|warning| warn(format_args!("{warning}")));
    Ok(has_succeeded)
}

/// Prints the problems of each object in the files.
fn validate_files(files: &[PathBuf], permissions: bool, format: Option<DataFormat>) -> Result<ExitCode, CliError> {
    let checked = validate::validate(&crate::input::manifest::read(files)?, permissions);
    match format {
        Some(format) => print_data(&checked, format)?,
        None => print(&checked.iter().map(validate::Checked::lines).collect::<String>())?,
    }
    if checked.is_empty() {
        return Err(CliError::NoObjects);
    }
    let is_valid = checked.iter().all(|it| it.problems.is_empty());
    Ok(if is_valid { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the summary of a finished run. Active runs and runs without records are not part of a trend.
fn final_summary(records: Result<RunRecords, CliError>) -> Result<Option<SummaryRecord>, CliError> {
    let summary = ignore_missing_records(records)?.and_then(|records| records.summary);
    Ok(summary.filter(|summary| summary.verdict.phase.is_final()))
}

/// Returns `None` instead of an error for a run without records, such as a successful dry run.
fn ignore_missing_records(records: Result<RunRecords, CliError>) -> Result<Option<RunRecords>, CliError> {
    match records {
        Ok(records) => Ok(Some(records)),
        Err(CliError::NoRecords(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the runs with which a report is compared: one run, or the latest successful runs that match a selector and started before `run`.
async fn read_baseline(cluster: &Cluster, run: &str, options: Baseline) -> Result<Option<RunRecords>, CliError> {
    if let Some(name) = options.run {
        return Ok(Some(read_records(cluster, &name, None).await?));
    }
    let Some(selector) = options.selector else { return Ok(None) };
    let mut successful = cluster.list_runs(&selector).await?;
    let history = |run: &SoakRun| {
        run.status.as_ref().map(|status| History::of(status.phase, &status.reason, status.joins_baseline()))
    };
    successful.retain(|run| history(run) == Some(History::Successful));
    let started_at = |run: &SoakRun| run.status.as_ref().and_then(|status| status.started_at);
    let start = started_at(&cluster.get_run(run).await?);
    successful.retain(|it| start.is_none() || started_at(it) < start);
    successful.sort_by_key(started_at);
    let mut runs = Vec::new();
    for name in successful.iter().rev().filter_map(|it| it.metadata.name.as_deref()) {
        if runs.len() == usize::from(options.last) {
            break;
        }
        runs.extend(ignore_missing_records(read_records(cluster, name, None).await)?);
    }
    runs.reverse();
    let none = || {
        CliError::NoRecords(format!(
            "no earlier successful run in namespace {} matches the selector {selector}",
            cluster.namespace()
        ))
    };
    RunRecords::merge(runs).ok_or_else(none).map(Some)
}

fn no_records_error(cluster: &Cluster, name: &str, attempt: u32, status: &RunState) -> CliError {
    let cause = if attempt != status.attempt {
        format!(" of attempt {attempt} in the current location of spec.results")
    } else if status.records.summary.is_some() {
        ", because they were deleted, for example by the retention of the object store".to_owned()
    } else if status.phase.is_final() {
        format!(", because it ended before its first step: {}: {}", status.reason, status.message)
    } else {
        " yet; wait until its first cycle has finished".to_owned()
    };
    CliError::NoRecords(format!("soakrun \"{name}\" in namespace {} has no records{cause}", cluster.namespace()))
}

/// Returns a run and the trusted records of one attempt, by default of the latest. Warns about the other records.
async fn read_run(cluster: &Cluster, name: &str, attempt: Option<u32>) -> Result<(SoakRun, RunRecords), CliError> {
    let (run, run_ref, stored) = cluster.read_run(name).await?;
    let status = run.status.clone().unwrap_or_default();
    // An attempt that has just started, or has failed before its first step, has no records.
    let attempt = attempt.unwrap_or(status.attempt);
    let records = RunRecords::from_stored(&run_ref, &stored, attempt)
        .ok_or_else(|| no_records_error(cluster, name, attempt, &status))?;
    for name in &records.corrupt_records {
        warn(format_args!(
            "warning: skipped record {name}, because it was modified after it was stored, belongs to another run or can't be read"
        ));
    }
    Ok((run, records))
}

/// Returns the records of one run attempt. While the run is active, the summary is derived from its status.
async fn read_records(cluster: &Cluster, name: &str, attempt: Option<u32>) -> Result<RunRecords, CliError> {
    let (run, mut records) = read_run(cluster, name, attempt).await?;
    let status = run.status.unwrap_or_default();
    // Tenants can replace the ConfigMap with the summary, but not the status.
    let is_confirmed = records.summary.as_ref().is_some_and(|summary| summary.verdict.phase == status.phase);
    if !is_confirmed && status.attempt == records.run.attempt {
        records.summary = Some(report::partial_summary(&records, &status));
    }
    Ok(records)
}

/// Returns the records for a report. If a run attempt has ended before its first step, its status contains the verdict.
async fn read_report_records(cluster: &Cluster, name: &str, attempt: Option<u32>) -> Result<RunRecords, CliError> {
    let run = cluster.get_run(name).await?;
    let status = run.status.clone().unwrap_or_default();
    if attempt.is_none() && status.phase.is_final() && status.rerun_token != run.spec.rerun_token {
        return Err(CliError::RerunPending { name: name.to_owned(), attempt: status.attempt });
    }
    let error = match Box::pin(read_records(cluster, name, attempt)).await {
        Err(error @ CliError::NoRecords(_)) => error,
        records => return records,
    };
    if !status.phase.is_final() || attempt.is_some_and(|attempt| attempt != status.attempt) {
        return Err(error);
    }
    Ok(records_from_status(cluster, &run))
}

/// Returns records that have only a summary, which is derived from the status of the run.
fn records_from_status(cluster: &Cluster, run: &SoakRun) -> RunRecords {
    let mut records = RunRecords { run: cluster.run_ref(run), ..RunRecords::default() };
    records.summary = run.status.as_ref().map(|status| report::partial_summary(&records, status));
    records
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::{Client, client::Body};
    use serde_json::json;

    use super::*;
    use soak_api::records::{CycleRecord, Environment};
    use soak_store::ConfigMapRecord;

    /// Returns a cluster with the run `nightly`, whose first attempt has one successful cycle.
    fn cluster_with_run(status: &RunState) -> Cluster {
        let cycle: CycleRecord = serde_json::from_value(json!({
            "schema": "soak.dev/cycle-record/v1", "section": "Cycle", "cycle": 1, "outcome": "Succeeded",
            "run": {"name": "nightly", "namespace": "team", "uid": "u", "attempt": 1},
            "startedAt": "2026-01-01T00:00:00Z", "truncated": false, "environment": Environment::default(), "phases": [],
        }))
        .unwrap();
        let record = ConfigMapRecord::from(&cycle).manifest();
        let run = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly", "uid": "u"},
            "spec": {"serviceAccountName": "soak"}, "status": status,
        });
        let service = tower::service_fn(move |request: Request<Body>| {
            let found = match request.uri().path() {
                "/apis/soak.dev/v1alpha1/namespaces/team/soakruns/nightly" => run.clone(),
                _ => json!({"apiVersion": "v1", "kind": "ConfigMapList", "metadata": {}, "items": [record]}),
            };
            std::future::ready(Ok::<_, tower::BoxError>(Response::new(Body::from(found.to_string().into_bytes()))))
        });
        Cluster::new(Client::new(service, "team"), "team")
    }

    #[tokio::test]
    async fn report_is_about_latest_attempt_even_without_records() {
        let mut status = RunState {
            phase: RunPhase::Failed,
            attempt: 2,
            reason: "InvalidSpec".into(),
            message: "no such parameter".into(),
            ..RunState::default()
        };
        let cluster = cluster_with_run(&status);
        let records = read_report_records(&cluster, "nightly", None).await.unwrap();
        let report = report::create_report(&records, None);
        assert!(!report::has_succeeded(&report), "{report:?}");
        assert_eq!((report.run.attempt, report.verdict.reason.as_str()), (2, "InvalidSpec"));
        let files = report::render_files(&report, &records, None).unwrap();
        assert!(files.iter().any(|(name, text)| *name == "junit.xml" && text.contains("no such parameter")));
        let error = read_records(&cluster, "nightly", None).await.unwrap_err().to_string();
        assert!(error.ends_with("ended before its first step: InvalidSpec: no such parameter"), "{error}");
        assert_eq!(read_report_records(&cluster, "nightly", Some(1)).await.unwrap().cycles.len(), 1);

        status.phase = RunPhase::Running;
        let error = read_report_records(&cluster_with_run(&status), "nightly", None).await.unwrap_err().to_string();
        assert!(error.contains("wait until its first cycle has finished"), "{error}");
    }

    #[tokio::test]
    async fn report_is_not_about_previous_attempt_while_rerun_is_pending() {
        let rerun_token = Some("old".into());
        let status = RunState { phase: RunPhase::Succeeded, attempt: 1, rerun_token, ..RunState::default() };
        let cluster = cluster_with_run(&status);
        let error = read_report_records(&cluster, "nightly", None).await.unwrap_err().to_string();
        assert!(error.ends_with("to read the previous one, use --attempt 1"), "{error}");
        assert_eq!(read_report_records(&cluster, "nightly", Some(1)).await.unwrap().cycles.len(), 1);
    }

    #[tokio::test]
    async fn finished_run_is_not_changed() {
        let mut status = RunState { phase: RunPhase::Failed, attempt: 1, ..RunState::default() };
        let error =
            control(&cluster_with_run(&status), "nightly", json!({"suspend": true}), "suspended").await.unwrap_err();
        let expected = "soakrun \"nightly\" has already finished: Failed; to start the next attempt, use `kubectl soak rerun nightly`";
        assert_eq!(error.to_string(), expected);
        status.phase = RunPhase::Running;
        control(&cluster_with_run(&status), "nightly", json!({"suspend": true}), "suspended").await.unwrap();
    }

    #[test]
    fn exit_code_distinguishes_failed_system_from_failed_environment() {
        let code =
            |phase, reason: &str| verdict_code(&RunState { phase, reason: reason.into(), ..RunState::default() });
        assert_eq!(code(RunPhase::Succeeded, "CriteriaMet"), 0);
        assert_eq!(code(RunPhase::Failed, "CriteriaNotMet"), 3);
        assert_eq!(code(RunPhase::Failed, "InvalidSpec"), 4);
        assert_eq!(code(RunPhase::Failed, "InfrastructureError"), 4);
        assert_eq!(code(RunPhase::Aborted, "Aborted"), 4);
        assert_eq!(code(RunPhase::Inconclusive, "Inconclusive"), 4);
    }

    /// Output that rejects all writes.
    struct FailingOutput(ErrorKind);

    impl Write for FailingOutput {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(self.0.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn closed_pipe_is_not_an_error() {
        assert!(print_to(&mut FailingOutput(ErrorKind::BrokenPipe), "text").is_ok());
        assert!(print_to(&mut FailingOutput(ErrorKind::StorageFull), "text").is_err());
    }

    #[test]
    fn trend_skips_runs_without_records() {
        assert!(final_summary(Err(CliError::NoRecords("none yet".into()))).unwrap().is_none());
        assert!(final_summary(Err(CliError::NoStep("other".into()))).is_err());
    }

    #[test]
    fn api_error_names_user_and_permission_without_debug_output() {
        let message = r#"soakruns.soak.dev "x" is forbidden: User "alice" cannot get resource "soakruns" in API group "soak.dev" in the namespace "team""#;
        let status = kube::core::Status::failure(message, "Forbidden").with_code(403);
        let error = ClusterError::from(kube::Error::Api(Box::new(status)));
        assert_eq!(
            error.to_string(),
            "user alice cannot get soakruns.soak.dev in namespace team; grant this permission with a Role"
        );
    }
}
