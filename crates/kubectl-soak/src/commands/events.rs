//! Events of a run and of the objects that it has created.

use std::{collections::HashSet, process::ExitCode};

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::Event;

use super::{
    Cluster,
    records::{read_report_records, read_run, warn_about_missing_records},
};
use crate::{
    cluster,
    error::CliError,
    output::{
        print::{print, warn},
        table::format_table,
        text::age,
    },
    report::RunRecords,
};
use soak_api::{RunState, records::RunRef};
use soak_limits::clock;
use soak_plan::{StepKey, run::names::attempt_name};
use soak_store::RunLog;

/// Maximum number of attempts of a step whose events are shown.
const MAX_ATTEMPTS: usize = 100;

/// Prints the events of a run, and of the objects of its steps, oldest first.
pub(super) async fn print_events(cluster: &Cluster, name: &str) -> Result<ExitCode, CliError> {
    let run = cluster.get_run(name).await?;
    let records = match read_run(cluster, name, None).await {
        Ok((_, records)) => records,
        Err(CliError::NoRecords(_)) => RunRecords::default(),
        Err(error) => {
            warn(format_args!("warning: events of earlier steps are not shown: {error}"));
            RunRecords::default()
        }
    };
    let names = object_names(&cluster.run_ref(&run), &run.status.unwrap_or_default(), &records);
    let mut events: Vec<Event> = cluster::list(&cluster.api(), "").await?;
    events.retain(|event| {
        let name = event.involved_object.name.as_deref().unwrap_or_default();
        // The name of a Job's pod has a suffix.
        let owner = name.rsplit_once('-').map_or(name, |(owner, _)| owner);
        event.involved_object.uid == run.metadata.uid || names.contains(name) || names.contains(owner)
    });
    events.sort_by_key(last_seen);
    print(&format(&events, clock::now()))?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the names of the pods, Jobs and injections that the steps of a run attempt may have created. Most of them no longer exist.
fn object_names(run: &RunRef, status: &RunState, records: &RunRecords) -> HashSet<String> {
    let mut names = HashSet::new();
    let mut add = |section, cycle, phase: &str, step: &str, attempts: u32| {
        // A forged record can have any number of attempts.
        for attempt in (1..=attempts).rev().take(MAX_ATTEMPTS) {
            let key =
                StepKey { run_attempt: run.attempt, section, cycle, phase: phase.into(), step: step.into(), attempt };
            names.insert(attempt_name(&run.name, &run.uid, &key));
        }
    };
    for record in records.sections() {
        for phase in &record.phases {
            phase
                .steps
                .iter()
                .for_each(|step| add(record.section, record.cycle, &phase.name, &step.name, step.attempts));
        }
    }
    if let Some(section) = &status.current_section {
        for phase in &section.phases {
            phase
                .steps
                .iter()
                .for_each(|step| add(section.section, section.cycle, &phase.name, &step.name, step.attempt));
        }
    }
    names
}

/// Prints the run log of a run attempt.
pub(super) async fn print_run_log(cluster: &Cluster, run: &str, attempt: Option<u32>) -> Result<ExitCode, CliError> {
    let records = read_report_records(cluster, run, attempt).await?;
    warn_about_missing_records(&records);
    let summary = records.summary.clone().unwrap_or_default();
    let mut log = RunLog::new(&summary);
    records.sections().try_for_each(|record| print(&log.section(record)))?;
    print(&log.end())?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the time at which an event last occurred.
fn last_seen(event: &Event) -> Option<DateTime<Utc>> {
    let series = event.series.as_ref().and_then(|series| series.last_observed_time.as_ref());
    let time = series.or(event.event_time.as_ref()).map(|time| time.0);
    let time = time.max(event.last_timestamp.as_ref().map(|time| time.0))?;
    DateTime::from_timestamp(time.as_second(), 0)
}

/// Returns a table of the events.
fn format(events: &[Event], now: DateTime<Utc>) -> String {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let cells = |event: &Event| {
        let count = event.series.as_ref().and_then(|series| series.count).or(event.count).unwrap_or(1);
        let repeated = if count > 1 { format!(" (x{count})") } else { String::new() };
        let object = &event.involved_object;
        vec![
            last_seen(event).map_or_else(|| "-".to_owned(), |time| format!("{}{repeated}", age(time, now))),
            text(&event.type_),
            text(&event.reason),
            format!("{}/{}", text(&object.kind).to_lowercase(), text(&object.name)),
            text(&event.message),
        ]
    };
    if events.is_empty() {
        return "No events found. Kubernetes deletes them after one hour by default. For the run log, use --json.\n"
            .to_owned();
    }
    let rows: Vec<Vec<String>> = events.iter().map(cells).collect();
    format_table(&["LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"], &rows)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn repeated_event_has_last_time_and_count() {
        let event: Event = serde_json::from_value(json!({
            "metadata": {}, "type": "Warning", "reason": "CycleFailed", "message": "timeout",
            "involvedObject": {"kind": "SoakRun", "name": "nightly"}, "eventTime": "2026-01-01T00:00:00.000000Z",
            "series": {"count": 3, "lastObservedTime": "2026-01-01T00:01:00.000000Z"},
        }))
        .unwrap();
        let text = format(&[event], "2026-01-01T00:03:00Z".parse().unwrap());
        let row = text
            .lines()
            .nth(1)
            .unwrap()
            .split("   ")
            .map(str::trim)
            .filter(|cell| !cell.is_empty())
            .collect::<Vec<_>>();
        assert_eq!(row, ["2m (x3)", "Warning", "CycleFailed", "soakrun/nightly", "timeout"]);
    }
}
