//! History of a schedule, or of all its workloads, as text, JSON and a static page without scripts.
//!
//! This folder may use the charts, the trends and the style of the report on a run.

mod charts;
mod overview;
mod page;
#[cfg(test)]
mod tests;

use serde::Serialize;

use crate::{output::table::format_table, report::sentences::entry_sentence};
use soak_api::{
    checkpoint::{Cause, RunPhase},
    records::{FailureKind, HistoryEntry, InputChange, Recurrence},
    text,
};
use soak_findings::words;

pub use overview::Overview;

/// Maximum length of a sentence in a table of the terminal, in characters.
const MAX_SENTENCE: usize = 100;

/// Finished runs of a schedule, oldest first.
#[derive(Clone, Copy, Debug)]
pub struct Nights<'a> {
    pub schedule: &'a str,
    pub entries: &'a [HistoryEntry],
}

/// Runs that have failed for the same cause.
#[derive(Debug, Serialize)]
struct FailureGroup<'a> {
    cause: String,
    runs: usize,
    #[serde(serialize_with = "serialize_name")]
    first: &'a HistoryEntry,
    #[serde(serialize_with = "serialize_name")]
    last: &'a HistoryEntry,
}

fn serialize_name<S: serde::Serializer>(entry: &HistoryEntry, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&entry.run.name)
}

/// Output of `history --json`.
#[derive(Serialize)]
struct Document<'a> {
    schedule: &'a str,
    runs: &'a [HistoryEntry],
    failures: Vec<FailureGroup<'a>>,
    /// Runs with each finding. `cause` is its ID.
    findings: Vec<FailureGroup<'a>>,
    /// The same for each warning.
    warnings: Vec<FailureGroup<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recurrence: Option<Recurrence>,
}

impl<'a> Nights<'a> {
    pub fn to_json(self) -> impl Serialize {
        Document {
            schedule: self.schedule,
            runs: self.entries,
            failures: self.failures(),
            findings: self.findings(),
            warnings: self.warnings(),
            recurrence: self.recurrence(),
        }
    }

    /// Returns a table of the runs, a table of their failures, and the cause of the last verdict.
    pub fn to_text(self) -> String {
        let Some(last) = self.entries.last() else {
            return format!("Schedule {} remembers no finished run.\n", self.schedule);
        };
        let row = |(index, entry): (usize, &HistoryEntry)| {
            let changes: Vec<String> = self.changes(index).iter().map(InputChange::describe).collect();
            let cause = if entry.is_success() { String::new() } else { entry_sentence(entry) };
            let [changes, cause] = [changes.join(", "), cause].map(|it| text::cut_chars(&it, MAX_SENTENCE));
            vec![name(entry), time(entry), verdict(entry).to_owned(), changes, cause]
        };
        let rows: Vec<_> = self.entries.iter().enumerate().map(row).collect();
        let mut parts = vec![format_table(&["RUN", "CREATED", "VERDICT", "CHANGED", "CAUSE"], &rows)];
        let group = |it: FailureGroup<'_>| vec![it.cause, it.runs.to_string(), name(it.first), name(it.last)];
        for (title, groups) in
            [("FAILURE", self.failures()), ("FINDING", self.findings()), ("WARNING", self.warnings())]
        {
            let rows: Vec<_> = groups.into_iter().map(group).collect();
            if !rows.is_empty() {
                parts.push(format_table(&[title, "RUNS", "FIRST", "LAST"], &rows));
            }
        }
        if let Some(recurrence) = self.recurrence() {
            let search = recurrence.search.as_ref().map(|it| format!("To find the first bad value: {it}\n"));
            let sentence = words::extend(&entry_sentence(last), &recurrence.describe());
            parts.push(format!("{}: {sentence}\n{}", name(last), search.unwrap_or_default()));
        }
        parts.join("\n")
    }

    /// Compares the last run with the earlier ones, if it has failed.
    fn recurrence(self) -> Option<Recurrence> {
        let (last, earlier) = self.entries.split_last()?;
        Recurrence::find(self.schedule, earlier, last)
    }

    /// Returns the inputs in which a run differs from the previous one that has started.
    fn changes(self, index: usize) -> Vec<InputChange> {
        let previous = self.entries[..index].iter().rfind(|entry| entry.environment.is_some());
        previous.map_or_default(|previous| InputChange::between(previous, &self.entries[index]))
    }

    /// Returns the runs with each finding, the latest first.
    fn findings(self) -> Vec<FailureGroup<'a>> {
        self.group_by_id(HistoryEntry::defects)
    }

    /// Returns the runs with each warning, the latest first.
    fn warnings(self) -> Vec<FailureGroup<'a>> {
        self.group_by_id(|entry| entry.warnings.iter())
    }

    fn group_by_id<I>(self, findings_of: impl Fn(&'a HistoryEntry) -> I) -> Vec<FailureGroup<'a>>
    where
        I: Iterator<Item = &'a soak_api::findings::Finding>,
    {
        let mut groups: Vec<FailureGroup<'a>> = Vec::new();
        for entry in self.entries.iter().rev() {
            for finding in findings_of(entry) {
                match groups.iter_mut().find(|group| group.cause == finding.id) {
                    Some(group) => (group.runs, group.first) = (group.runs + 1, entry),
                    None => groups.push(FailureGroup { cause: finding.id.clone(), runs: 1, first: entry, last: entry }),
                }
            }
        }
        groups
    }

    /// Returns the failures by their cause, the latest first.
    fn failures(self) -> Vec<FailureGroup<'a>> {
        let mut groups: Vec<FailureGroup<'a>> = Vec::new();
        for entry in self.entries.iter().rev() {
            let Some(kind) = entry.failure() else { continue };
            match groups.iter_mut().find(|group| group.last.failure() == Some(kind)) {
                Some(group) => {
                    group.runs += 1;
                    group.first = entry;
                }
                None => groups.push(FailureGroup { cause: describe(kind), runs: 1, first: entry, last: entry }),
            }
        }
        groups
    }
}

fn describe(kind: FailureKind<'_>) -> String {
    match kind {
        FailureKind::Part(Cause::Step { phase, step }) => format!("step {phase}/{step}"),
        FailureKind::Part(Cause::Phase { phase }) => format!("phase {phase}"),
        FailureKind::Part(Cause::Alert { monitor, alert }) => format!("alert {monitor}/{alert}"),
        FailureKind::Part(Cause::Check { check }) => format!("check {check}"),
        FailureKind::Part(Cause::Load { load }) => format!("load {load}"),
        FailureKind::Part(Cause::FailedRequests { load }) => format!("requests of load {load}"),
        FailureKind::Part(Cause::Signal) => "signal of an inspector".to_owned(),
        FailureKind::Part(Cause::Other) => "other".to_owned(),
        FailureKind::Reason(reason) => reason.to_string(),
    }
}

fn name(entry: &HistoryEntry) -> String {
    match entry.run.attempt {
        0 | 1 => entry.run.name.clone(),
        attempt => format!("{} (attempt {attempt})", entry.run.name),
    }
}

fn time(entry: &HistoryEntry) -> String {
    entry.created_at.format("%F %R UTC").to_string()
}

fn verdict(entry: &HistoryEntry) -> &'static str {
    match entry.verdict.phase {
        _ if entry.verdict.is_missing(entry.cycles.completed) => "No verdict",
        RunPhase::Succeeded if !entry.is_success() => "Dry run",
        phase => phase.as_str(),
    }
}
