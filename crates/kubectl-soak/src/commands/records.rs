//! Reads the records of runs for the commands that evaluate them.

use crate::{
    cluster::Cluster,
    error::CliError,
    output::print::warn,
    report::{self, RunRecords},
};
use soak_api::{RunState, SoakRun, records::SummaryRecord, spec::soakschedule::History};

/// Returns the summary of a finished run. Active runs and runs without records are not part of a trend.
pub(super) fn final_summary(records: Result<RunRecords, CliError>) -> Result<Option<SummaryRecord>, CliError> {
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

/// Returns the latest successful runs that match a selector and started before `run`, oldest first.
pub(super) async fn read_baseline(
    cluster: &Cluster,
    run: &str,
    selector: &str,
    count: usize,
) -> Result<Vec<RunRecords>, CliError> {
    let mut successful = cluster.list_runs(selector).await?;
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
        if runs.len() == count {
            break;
        }
        runs.extend(ignore_missing_records(read_records(cluster, name, None).await)?);
    }
    runs.reverse();
    Ok(runs)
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
pub(super) async fn read_run(
    cluster: &Cluster,
    name: &str,
    attempt: Option<u32>,
) -> Result<(SoakRun, RunRecords), CliError> {
    let (run, run_ref, stored) = Box::pin(cluster.read_run(name)).await?;
    let status = run.status.clone().unwrap_or_default();
    // An attempt that has just started, or has failed before its first step, has no records.
    let attempt = attempt.unwrap_or(status.attempt);
    let records = RunRecords::from_stored(&run_ref, stored, attempt)
        .ok_or_else(|| no_records_error(cluster, name, attempt, &status))?;
    warn_about_corrupt_records(&records);
    Ok((run, records))
}

pub(super) fn warn_about_corrupt_records(records: &RunRecords) {
    for name in &records.corrupt_records {
        warn(format_args!(
            "warning: skipped record {name}, because it was modified after it was stored, belongs to another run or can't be read"
        ));
    }
}

/// Returns the records of one run attempt. While the run is active, the summary is derived from its status.
pub(super) async fn read_records(cluster: &Cluster, name: &str, attempt: Option<u32>) -> Result<RunRecords, CliError> {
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
pub(super) async fn read_report_records(
    cluster: &Cluster,
    name: &str,
    attempt: Option<u32>,
) -> Result<RunRecords, CliError> {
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
pub(super) fn records_from_status(cluster: &Cluster, run: &SoakRun) -> RunRecords {
    let mut records = RunRecords { run: cluster.run_ref(run), ..RunRecords::default() };
    records.summary = run.status.as_ref().map(|status| report::partial_summary(&records, status));
    records
}

pub(super) fn warn_about_missing_records(records: &RunRecords) {
    if !records.is_complete() {
        let (run, stored, completed) = (&records.run.name, records.cycles.len(), records.completed_cycles());
        warn(format_args!(
            "warning: only {stored} of {completed} cycles of soakrun \"{run}\" still have a record; see spec.results.retention"
        ));
    }
}
