//! Run log: one line of JSON for each event of a run attempt. The lines are derived from the records, so a crash can't lose or repeat any.

use std::collections::BTreeMap;

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use futures::{FutureExt, StreamExt, TryStreamExt};
use serde::Serialize;

use super::{
    configmap::RecordPart,
    kube_error::StoreError,
    objects::{ObjectStoreClient, read_each, record_file_name},
};
use soak_api::{
    checkpoint::{Failure, Outcome, OutputValue, RunPhase, SectionKind, StepFault, StepState},
    limits,
    records::{AlertRecord, BucketRecord, CycleRecord, MonitorRecord, PhaseRecord, RunRef, StepRecord, SummaryRecord},
    spec::monitor::Severity,
};

/// File name, relative to the directory of the run attempt.
const RUN_LOG_FILE: &str = "events.jsonl";
/// Length from which further lines of a record are omitted, in bytes. Lines repeat names, so a forged record could take gigabytes.
const MAX_LENGTH: usize = 1 << 20;

/// Event with its time. An event without a time has not occurred.
type Entry<'a> = (Option<DateTime<Utc>>, Event<'a>);

#[derive(Serialize)]
#[serde(tag = "type")]
enum Event<'a> {
    RunStarted { run: &'a RunRef },
    RunFinished { outcome: RunPhase, reason: &'a str, message: &'a str },
    SectionStarted,
    SectionFinished { outcome: Outcome, reason: &'a str, message: &'a str },
    PhaseStarted { phase: &'a str },
    PhaseFinished { phase: &'a str, outcome: Outcome, reason: &'a str, message: &'a str },
    StepStarted(Attempt<'a>),
    StepFinished(AttemptResult<'a>),
    FaultInjected(Fault<'a>),
    FaultReverted(Fault<'a>),
    AlertFiring(Alert<'a>),
    AlertResolved(Alert<'a>),
    Sample(Sample<'a>),
    Truncated,
}

#[derive(Clone, Copy, Serialize)]
struct Attempt<'a> {
    phase: &'a str,
    step: &'a str,
    #[serde(rename = "attempt")]
    number: u32,
}

#[derive(Serialize)]
struct AttemptResult<'a> {
    #[serde(flatten)]
    attempt: Attempt<'a>,
    outcome: StepState,
    reason: &'a str,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    outputs: Option<&'a BTreeMap<String, OutputValue>>,
}

#[derive(Clone, Copy, Serialize)]
struct Fault<'a> {
    #[serde(flatten)]
    attempt: Attempt<'a>,
    #[serde(rename = "fault")]
    kind: &'a str,
    targets: &'a str,
}

#[derive(Clone, Copy, Serialize)]
struct Alert<'a> {
    monitor: &'a str,
    #[serde(rename = "alert")]
    rule: &'a str,
    subject: &'a str,
    severity: Severity,
    message: &'a str,
}

#[derive(Serialize)]
struct Sample<'a> {
    monitor: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pod: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    resource: &'a str,
    count: u32,
    min: f32,
    mean: f32,
    max: f32,
}

#[serde_with::skip_serializing_none]
#[derive(Serialize)]
struct Line<'a> {
    time: String,
    section: Option<SectionKind>,
    cycle: Option<u32>,
    #[serde(flatten)]
    event: Event<'a>,
}

/// Converts the records of a run attempt to lines, one record at a time and without I/O.
pub struct RunLog<'a> {
    summary: &'a SummaryRecord,
    /// End of the previous section.
    previous_end: Option<DateTime<Utc>>,
}

impl<'a> RunLog<'a> {
    /// Starts the log of a run attempt. The summary of an active run has no end time.
    pub const fn new(summary: &'a SummaryRecord) -> Self {
        Self { summary, previous_end: None }
    }

    /// Returns the lines up to the end of the next section.
    pub fn section(&mut self, record: &CycleRecord) -> String {
        let (start, end) = (record.started_at, record.finished_at.unwrap_or(record.started_at));
        let mut entries = self.run_entries(&record.alerts, end);
        let earlier = entries.extract_if(.., |(time, _)| *time <= Some(start)).collect();
        entries.push((Some(start), Event::SectionStarted));
        entries.extend(record.phases.iter().flat_map(phase_entries));
        entries.extend(record.monitors.iter().flat_map(|monitor| sample_entries(monitor, start)));
        entries.extend(record.truncated.then_some((Some(end), Event::Truncated)));
        let (reason, message) = cause(record.failure.as_ref());
        entries.push((record.finished_at, Event::SectionFinished { outcome: record.outcome, reason, message }));
        let lines = format_lines(earlier, None) + &format_lines(entries, Some(record));
        self.previous_end = Some(end);
        lines
    }

    /// Returns the lines after the last section.
    pub fn end(&self) -> String {
        let SummaryRecord { verdict, finished_at, .. } = self.summary;
        let mut entries = self.run_entries(&[], DateTime::<Utc>::MAX_UTC);
        let event = Event::RunFinished { outcome: verdict.phase, reason: &verdict.reason, message: &verdict.message };
        entries.push((*finished_at, event));
        format_lines(entries, None)
    }

    /// Returns the events from the previous section until `end` that don't depend on a section. An alert can be in several records, and
    /// only the summary has the changes of alerts between sections.
    fn run_entries<'b>(&'b self, alerts: &'b [AlertRecord], end: DateTime<Utc>) -> Vec<Entry<'b>> {
        let alerts = alerts.iter().chain(&self.summary.alerts);
        let alerts: BTreeMap<_, _> =
            alerts.map(|it| ((it.fired_at, &it.monitor, &it.alert, &it.subject), it)).collect();
        let mut entries = vec![(self.summary.started_at, Event::RunStarted { run: &self.summary.run })];
        for AlertRecord { monitor, alert, subject, severity, fired_at, resolved_at, cause, .. } in alerts.into_values()
        {
            let alert = Alert { monitor, rule: alert, subject, severity: *severity, message: cause };
            entries.extend([(Some(*fired_at), Event::AlertFiring(alert)), (*resolved_at, Event::AlertResolved(alert))]);
        }
        entries.retain(|(time, _)| self.previous_end < *time && *time <= Some(end));
        entries
    }
}

fn cause(failure: Option<&Failure>) -> (&str, &str) {
    failure.map_or(("", ""), |failure| (&failure.reason, &failure.message))
}

fn phase_entries(record: &PhaseRecord) -> Vec<Entry<'_>> {
    let (phase, (reason, message)) = (record.name.as_str(), cause(record.failure.as_ref()));
    let mut entries = vec![(Some(record.started_at), Event::PhaseStarted { phase })];
    entries.extend(record.steps.iter().flat_map(|step| step_entries(phase, step)));
    entries.push((record.finished_at, Event::PhaseFinished { phase, outcome: record.outcome, reason, message }));
    entries
}

fn step_entries<'a>(phase: &'a str, step: &'a StepRecord) -> Vec<Entry<'a>> {
    let attempt = |number| Attempt { phase, step: &step.name, number };
    let finished = |number, outcome, reason, message, outputs| {
        Event::StepFinished(AttemptResult { attempt: attempt(number), outcome, reason, message, outputs })
    };
    let mut entries = Vec::new();
    // A step that is stopped before its retry has its last attempt twice.
    let earlier = step.previous_attempts.iter().filter(|it| !step.is_failed_pod(it));
    for it in earlier.filter(|it| Some(it.started_at) != step.started_at || it.attempt != step.attempts) {
        entries.push((Some(it.started_at), Event::StepStarted(attempt(it.attempt))));
        entries.push((Some(it.finished_at), finished(it.attempt, StepState::Failed, &it.reason, &it.message, None)));
    }
    entries.push((step.started_at, Event::StepStarted(attempt(step.attempts))));
    if step.kind.as_deref() == Some("inject") {
        entries.extend(fault_entries(attempt(step.attempts), &step.outputs));
    }
    let outputs = Some(&step.outputs).filter(|outputs| !outputs.is_empty());
    entries.push((step.finished_at, finished(step.attempts, step.state, &step.reason, &step.message, outputs)));
    entries
}

fn fault_entries<'a>(attempt: Attempt<'a>, outputs: &'a BTreeMap<String, OutputValue>) -> [Entry<'a>; 2] {
    let text = |name: &str| match outputs.get(name) {
        Some(OutputValue::Text(text)) => text.as_str(),
        _ => "",
    };
    let injected_at = StepFault::from_outputs(outputs).map(|fault| fault.injected_at);
    let reverted_at = injected_at.and_then(|at| {
        let active = std::time::Duration::try_from_secs_f64(outputs.get("activeSeconds")?.as_number()?).ok()?;
        at.checked_add_signed(TimeDelta::from_std(active).ok()?)
    });
    let fault = Fault { attempt, kind: text("fault"), targets: text("targets") };
    [(injected_at, Event::FaultInjected(fault)), (reverted_at, Event::FaultReverted(fault))]
}

fn sample_entries<'a>(record: &'a MonitorRecord, start: DateTime<Utc>) -> Vec<Entry<'a>> {
    let mut entries = Vec::new();
    let mut add = |pod: &'a str, resource: &'a str, buckets: &[BucketRecord]| {
        for &BucketRecord { start: milliseconds, count, min, mean, max } in buckets {
            // The first time interval can start before the section.
            let time = DateTime::from_timestamp_millis(milliseconds).map(|time| time.max(start));
            entries.push((time, Event::Sample(Sample { monitor: &record.name, pod, resource, count, min, mean, max })));
        }
    };
    add("", "", &record.buckets);
    for usage in &record.pods {
        for (resource, series) in &usage.series {
            add(&usage.pod, resource, &series.buckets);
        }
    }
    entries
}

/// Returns the lines, ordered by time. Events with the same time keep their order.
fn format_lines(mut entries: Vec<Entry<'_>>, record: Option<&CycleRecord>) -> String {
    entries.sort_by_key(|(time, _)| *time);
    let (section, cycle) = (record.map(|it| it.section), record.map(|it| it.cycle).filter(|cycle| *cycle > 0));
    let mut lines = String::new();
    for (time, event) in entries {
        let Some(time) = time.map(|time| time.to_rfc3339_opts(SecondsFormat::Millis, true)) else { continue };
        let is_full = lines.len() > MAX_LENGTH;
        let event = if is_full { Event::Truncated } else { event };
        lines.extend(serde_json::to_string(&Line { time, section, cycle, event }).map(|line| line + "\n"));
        if is_full {
            break;
        }
    }
    lines
}

impl ObjectStoreClient {
    /// Writes the run log of a run attempt. Its summary must be stored.
    pub async fn write_run_log(&self, run: &RunRef) -> Result<(), StoreError> {
        let summary = self.read_file(run, &record_file_name(RecordPart::Summary)).await?;
        let summary = summary.and_then(|text| limits::parse(&text).ok()).unwrap_or_default();
        let mut log = RunLog::new(&summary);
        let records = read_each(self.list_records(run).await?, |part| {
            async move { Ok((part, self.record_bytes(run, part).await?)) }.boxed()
        });
        let lines = records.map_ok(|(part, text)| match part {
            RecordPart::Summary => log.end().into_bytes(),
            _ => limits::parse(&text).map_or_default(|record| log.section(&record).into_bytes()),
        });
        self.write_stream(run, RUN_LOG_FILE, lines.boxed()).await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use soak_api::records::samples::{at, record, summary};
    use soak_api::spec::monitor::AlertPolicy;

    fn lines(summary: &SummaryRecord, records: &[CycleRecord]) -> Vec<Value> {
        let mut log = RunLog::new(summary);
        let text = records.iter().map(|record| log.section(record)).collect::<String>() + &log.end();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn types(lines: &[Value]) -> String {
        lines.iter().map(|line| line["type"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    }

    fn monitor(name: String, samples: usize) -> MonitorRecord {
        let buckets = vec![(at(5).timestamp_millis(), 2, 0.1, 0.2, 0.3).into(); samples];
        MonitorRecord { name, buckets, ..MonitorRecord::default() }
    }

    #[test]
    fn attempts_faults_and_samples_are_ordered_by_time() {
        let mut record = CycleRecord { monitors: vec![monitor("web".into(), 1)], ..record() };
        record.phases.truncate(1);
        let step = &mut record.phases[0].steps[0];
        let outputs = json!({"fault": "scale", "targets": "shop", "injectedAt": at(3), "activeSeconds": 4.1});
        (step.kind, step.outputs) = (Some("inject".into()), serde_json::from_value(outputs).unwrap());
        let lines = lines(&summary(), &[record]);
        assert_eq!(
            types(&lines),
            "RunStarted SectionStarted PhaseStarted StepStarted StepFinished StepStarted FaultInjected Sample FaultReverted \
             StepFinished PhaseFinished SectionFinished RunFinished"
        );
        assert_eq!((&lines[4]["reason"], &lines[7]["mean"]), (&json!("Evicted"), &json!(0.2)));
        let reverted = json!({
            "time": "2027-01-15T08:00:07.100Z", "section": "Cycle", "cycle": 12, "type": "FaultReverted",
            "phase": "activation", "step": "load", "attempt": 2, "fault": "scale", "targets": "shop",
        });
        assert_eq!(lines[8], reverted);
    }

    #[test]
    fn alert_in_several_records_fires_and_ends_once() {
        let alert = |resolved_at| AlertRecord {
            monitor: "web".into(),
            alert: "Unavailable".into(),
            subject: String::new(),
            severity: Severity::Warning,
            policy: AlertPolicy::Record,
            since: at(5),
            fired_at: at(5),
            resolved_at,
            cause: String::new(),
        };
        let cycle = |start, alerts| CycleRecord {
            started_at: at(start),
            finished_at: Some(at(start + 10)),
            phases: Vec::new(),
            alerts,
            ..record()
        };
        let active = SummaryRecord { alerts: vec![alert(Some(at(35)))], finished_at: None, ..summary() };
        assert_eq!(
            types(&lines(&active, &[cycle(0, vec![alert(None)]), cycle(20, vec![alert(None)]), cycle(40, vec![])])),
            "RunStarted SectionStarted AlertFiring SectionFinished SectionStarted SectionFinished AlertResolved \
             SectionStarted SectionFinished"
        );
    }

    #[test]
    fn lines_of_forged_record_are_truncated() {
        let record = CycleRecord { monitors: vec![monitor("n".repeat(100_000), 5_000)], ..record() };
        let text = RunLog::new(&summary()).section(&record);
        assert!(text.len() < 2 * MAX_LENGTH && text.ends_with("\"type\":\"Truncated\"}\n"));
    }
}
