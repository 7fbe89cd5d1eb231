//! Lines that the user of a test reads: one for each part when its result is certain, each finding once, and a short last line.
//!
//! This folder does no I/O and reads no clock. Its lines have colors, and their text is escaped.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use anstyle::Style;
use chrono::{DateTime, TimeDelta, Utc};

use crate::{
    output::findings::{self, BAD, DOUBTFUL, GOOD},
    report::{self, Report, RunRecords, sentences},
};
use soak_api::{
    RunState,
    checkpoint::{RunPhase, StepState},
    findings::Finding,
    format,
    records::{CycleRecord, Environment, RunRef, SummaryRecord},
    text::{self, printable},
};
use soak_findings::{
    dependencies,
    parts::{self, Mark, Part},
};

/// Time after the end of a part in which a crash or a failed request still belongs to it.
const AFTERMATH: TimeDelta = TimeDelta::seconds(12);
/// Maximum time without a line in a log. CI systems and their users take a longer one for a hang.
const MAX_SILENCE: TimeDelta = TimeDelta::seconds(115);
/// Maximum number of different delays that are printed.
const MAX_DELAYS: usize = 20;
/// Maximum length of the result in a row and of a cell of a table, in bytes.
const MAX_RESULT: usize = 168;

/// Lines that a command has printed about a test.
#[derive(Default)]
pub(super) struct Transcript {
    /// Whether a progress line shows that the test is alive.
    has_progress_line: bool,
    printed: BTreeMap<String, Mark>,
    /// Time at which each part first had a result.
    ended: BTreeMap<String, DateTime<Utc>>,
    delays: BTreeSet<String>,
    last_line_at: Option<DateTime<Utc>>,
}

impl Transcript {
    pub(super) fn new(has_progress_line: bool) -> Self {
        Self { has_progress_line, ..Self::default() }
    }

    /// Returns the lines that are new in the status of a test. `delays` say what it is waiting for.
    pub(super) fn update(&mut self, status: &RunState, delays: &[String], now: DateTime<Utc>) -> Vec<String> {
        if status.phase.is_final() {
            return Vec::new();
        }
        let (run, logs, environment) = (RunRef::default(), BTreeMap::new(), Environment::default());
        // The status of a test that is ending lacks its earlier sections.
        let section = status.current_section.as_ref().filter(|_| status.termination.is_none());
        let section = section.map(|section| CycleRecord::from_status(&run, section, &logs, &environment));
        let summary = SummaryRecord::from_status(run, status);
        let parts = section.map_or_default(|it| parts::find(&summary, &[&it], &status.findings));
        let mut lines = self.add_parts(&parts, now);
        for delay in delays {
            if self.delays.len() < MAX_DELAYS && self.delays.insert(text::pattern(delay)) {
                lines.push(row(DOUBTFUL, "waiting", "cluster", delay));
            }
        }
        let is_silent = now - *self.last_line_at.get_or_insert(now) >= MAX_SILENCE;
        if lines.is_empty() && is_silent && !self.has_progress_line {
            lines.push(format!("  ...      {}", printable(&describe_activity(status, now))));
        }
        if !lines.is_empty() {
            self.last_line_at = Some(now);
        }
        lines
    }

    fn add_parts(&mut self, parts: &[Part], now: DateTime<Utc>) -> Vec<String> {
        self.ended.retain(|name, _| parts.iter().any(|part| part.name == *name));
        let mut lines = Vec::new();
        for part in parts {
            let ended_at = *self.ended.entry(part.name.clone()).or_insert(now);
            if now - ended_at >= AFTERMATH && !self.printed.contains_key(&part.name) {
                lines.extend(self.add(part));
            }
        }
        lines
    }

    /// Returns the line of a part, unless it has one with the same mark.
    fn add(&mut self, Part { name, mark, result }: &Part) -> Option<String> {
        let style = match mark {
            Mark::Ok => GOOD,
            Mark::Failed => BAD,
            Mark::Warning | Mark::Unclear | Mark::Skipped => DOUBTFUL,
        };
        (self.printed.insert(name.clone(), *mark) != Some(*mark)).then(|| row(style, mark.as_str(), name, result))
    }

    /// Returns the remaining parts, the tables, and the findings. A handwritten run has no parts.
    pub(super) fn finish(&mut self, report: &Report, records: &RunRecords) -> Vec<String> {
        let test = sentences::test_result(report, records);
        let mut lines: Vec<String> = test.iter().flat_map(|test| &test.parts).filter_map(|it| self.add(it)).collect();
        if test.is_some() {
            lines.extend(describe_operations(report));
        }
        lines.extend(describe_dependencies(records));
        let (gaps, errors): (Vec<&Finding>, Vec<&Finding>) = report.findings.iter().partition(|it| it.kind.is_gap());
        let mut paragraphs: Vec<Vec<String>> = errors.into_iter().map(findings::styled_block).collect();
        paragraphs.extend(report.warnings.iter().map(findings::styled_warning));
        let has_findings = !paragraphs.is_empty();
        // Gaps are short, and share a paragraph.
        paragraphs.extend((!gaps.is_empty()).then(|| gaps.into_iter().flat_map(findings::styled_block).collect()));
        lines.extend(paragraphs.into_iter().flat_map(|paragraph| [String::new()].into_iter().chain(paragraph)));
        lines.extend(has_findings.then(String::new));
        lines
    }
}

fn row(style: Style, mark: &str, name: &str, result: &str) -> String {
    format!("  {style}{mark:<8}{style:#} {:<19} {}", printable(name), text::cut(&printable(result), MAX_RESULT))
}

/// Returns the table that compares the operations of a release.
fn describe_operations(report: &Report) -> Vec<String> {
    let table = report::operation_table(report);
    let titles = ["operation"].into_iter().chain(table.columns.iter().map(|title| &**title));
    align(titles, table.rows.into_iter().map(|row| [vec![row.name], row.cells].concat()).collect())
}

/// Returns the table that says what the service does without each dependency.
fn describe_dependencies(records: &RunRecords) -> Vec<String> {
    align(dependencies::TITLES.into_iter(), sentences::dependencies(records).into_iter().map(Vec::from).collect())
}

/// Returns an empty line and the lines of a table, or nothing if it has no rows.
fn align<'a>(titles: impl Iterator<Item = &'a str>, rows: Vec<Vec<String>>) -> Vec<String> {
    if rows.is_empty() {
        return Vec::new();
    }
    let cut = |cells: Vec<String>| cells.iter().map(|cell| text::cut(cell, MAX_RESULT)).collect();
    let rows: Vec<Vec<String>> = rows.into_iter().map(cut).collect();
    let table = crate::output::table::format_table(&Vec::from_iter(titles), &rows);
    [String::new()].into_iter().chain(table.lines().map(|line| format!("  {line}"))).collect()
}

/// Returns the last line of a test, or `None` for another run.
pub(super) fn closing_line(report: &Report, records: &RunRecords) -> Option<String> {
    let style = match report.verdict.phase {
        RunPhase::Succeeded => GOOD,
        RunPhase::Failed => BAD,
        _ => DOUBTFUL,
    };
    let (name, tally) = (sentences::verdict_name(report), sentences::test_result(report, records)?.tally);
    Some(format!("{style}{name}{style:#}: {tally}."))
}

/// Names the current part of a test, and its remaining time.
pub(super) fn describe_activity(status: &RunState, now: DateTime<Utc>) -> String {
    if status.termination.is_some() {
        return "finishing".into();
    }
    let phases = status.current_section.iter().flat_map(|section| &section.phases);
    let mut steps = phases.flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    let active = steps.rfind(|(_, step)| step.started_at.is_some() && step.state != StepState::Skipped);
    let name = active
        .zip(status.test_plan.as_ref())
        .map_or("start", |((phase, step), plan)| plan.part_of_step(&phase.name, &step.name).name());
    let planned = status.test_plan.as_ref().and_then(|plan| plan.duration).zip(status.started_at);
    let left = match planned.map(|(duration, started_at)| (started_at + duration.as_chrono() - now).as_seconds_f64()) {
        None => String::new(),
        Some(seconds) if seconds > 0.0 => format!("about {} left", format::duration(60.0 * (seconds / 60.0).ceil())),
        Some(_) => "the test takes longer than planned".into(),
    };
    format!("{name:<19} {left}").trim_end().to_owned()
}
