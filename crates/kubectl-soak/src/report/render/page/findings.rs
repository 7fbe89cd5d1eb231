//! Each finding with its advice and its evidence: a chart, the preceding fault, and the logs of that time.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use minijinja::{Value, context, value::Serde};

use super::{MAX_GROUPS, plots::Plots, tables::failure_row};
use crate::report::{
    analyze::{failures, fault_periods, leaks},
    document::{FailureGroup, Report},
    records::{self, RunRecords},
    render::charts::phases::{self, section_title},
    sentences::{evidence, format},
};
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{Cause, CheckResult, Outcome, ResidueEvidence},
    findings::{Finding, FindingKind},
    records::{CycleRecord, PointRecord},
};
use soak_findings::words::sentence;

/// Number of failed cycles in the chart of a group.
const DRAWN_CYCLES: usize = 4;
/// Maximum number of findings that show their evidence. The records have that of all sections.
const MAX_EVIDENCE: usize = 8;

/// Part of the records that shows a finding.
enum Subject<'a> {
    Check(&'a CheckResult),
    Residue(&'a CheckResult, &'a ResidueEvidence),
    /// A group with its stored sections, oldest first.
    Group(&'a FailureGroup, Vec<&'a CycleRecord>),
    /// The records of the finding were deleted.
    Unstored,
}

/// Returns the subjects of a finding. A step can have failed in several ways, each with its own log.
fn subjects<'a>(report: &'a Report, run: &'a RunRecords, finding: &Finding) -> Vec<Subject<'a>> {
    if let Cause::Check { check } = &finding.source
        && let Some(check) = report.checks.iter().find(|it| it.status.name == *check)
    {
        let mut residues = leaks::residues(check).filter(|it| finding.during.as_ref() == Some(&it.step));
        return match residues.next() {
            Some(residue) if finding.kind == FindingKind::Residue => vec![Subject::Residue(check, residue)],
            _ => vec![Subject::Check(check)],
        };
    }
    let groups = report.failures.iter().take(MAX_GROUPS).filter(|group| group.cause == finding.source);
    let groups = groups.take(if finding.kind == FindingKind::StepFailed { MAX_GROUPS } else { 1 });
    let all: Vec<_> = groups.map(|group| Subject::Group(group, failures::sections_of(run, group))).collect();
    if all.is_empty() { vec![Subject::Unstored] } else { all }
}

/// Returns the variables of the template for a finding or a gap, without its evidence.
pub(super) fn words(finding: &Finding) -> Value {
    let Finding { id, kind, message, details, fix, skip, repeat, first_at, .. } = finding;
    context! { id, skip, repeat,
        explain => soak_findings::words::explain_command(*kind),
        prevents_success => kind.prevents_success(),
        sentence => sentence(message),
        details => details.iter().map(|detail| sentence(detail)).collect::<Vec<_>>(),
        fix => sentence(fix),
        first_at => first_at.map(|at| at.format("%Y-%m-%d %H:%M:%S UTC").to_string()),
    }
}

/// Returns the variables of the template for each finding.
pub(super) fn describe(report: &Report, run: &RunRecords, plots: &Plots<'_>, names: &[&str]) -> Vec<Value> {
    let mut page = Page { report, run, plots, names, shown: BTreeSet::new() };
    let describe = |finding: &Finding| {
        let subjects = subjects(report, run, finding);
        let parts: Vec<Value> = subjects.iter().map(|subject| page.describe(finding, subject)).collect();
        context! { parts, ..words(finding) }
    };
    report.findings.iter().filter(|finding| !finding.kind.is_gap()).map(describe).collect()
}

struct Page<'a, 'p> {
    report: &'a Report,
    run: &'a RunRecords,
    plots: &'a Plots<'p>,
    names: &'a [&'a str],
    /// Sections whose evidence is on the page already.
    shown: BTreeSet<String>,
}

impl Page<'_, '_> {
    fn describe(&mut self, finding: &Finding, subject: &Subject<'_>) -> Value {
        let Self { report, run, plots, names, .. } = *self;
        // The kubelet drops the events of later restarts, and the first line says most.
        let first = finding.first_at.and_then(|at| Some((section_at(run, at)?, at))).unzip();
        let (own, (caption, chart), (section, at)) = match subject {
            Subject::Check(check) => {
                (context! { check => &check.status.name }, plots.draw_check(check), worst_moment(report, run, check))
            }
            Subject::Residue(check, residue) => {
                (context! { check => &check.status.name }, plots.draw_residue(check, residue), (None, None))
            }
            Subject::Group(group, sections) if matches!(group.cause, Cause::Alert { .. }) && first.0.is_some() => {
                (failure_row(group), draw_cycles(run, sections, names), first)
            }
            Subject::Group(group, sections) => {
                let latest = sections.last().copied();
                let at = latest.and_then(|it| failure_time(group, it));
                (failure_row(group), draw_cycles(run, sections, names), (latest, at))
            }
            Subject::Unstored => (context! {}, Default::default(), first),
        };
        let summary =
            if matches!(subject, Subject::Check(_) | Subject::Residue(..)) { run.summary.as_ref() } else { None };
        let (source, blocks) = match (section.filter(|it| it.evidence.is_some() || summary.is_none()), summary) {
            (Some(section), _) => (
                format!("in {}", section_title(section)),
                evidence::blocks(section.evidence.as_ref(), &section.monitors),
            ),
            (None, Some(summary)) => {
                ("at the end of the run".to_owned(), evidence::blocks(summary.evidence.as_ref(), &summary.monitors))
            }
            (None, None) => (String::new(), Vec::new()),
        };
        let period = match subject {
            Subject::Check(check) => check.evidence.periods.first().map(|it| [it.from, it.until]),
            Subject::Residue(..) | Subject::Group(..) | Subject::Unstored => None,
        };
        let period = period.or_else(|| section.and_then(|it| Some([it.started_at, it.finished_at?])));
        let is_shown = !blocks.is_empty() && self.shown.len() < MAX_EVIDENCE && self.shown.insert(source.clone());
        context! {
            caption, source,
            chart => Value::from_safe_string(chart),
            fault => section.zip(at).and_then(|(section, at)| preceding_fault(section, at)),
            period => period.map(|times| times.map(|at| at.timestamp_millis()).to_vec()),
            has_evidence => !blocks.is_empty(),
            evidence => Value::from(Serde(if is_shown { blocks } else { Vec::new() })),
            ..own
        }
    }
}

fn section_at(run: &RunRecords, at: DateTime<Utc>) -> Option<&CycleRecord> {
    run.sections().find(|it| it.started_at <= at && it.finished_at.is_some_and(|end| at <= end))
}

/// Draws the latest failed sections of a group, and a successful cycle for comparison.
fn draw_cycles(run: &RunRecords, sections: &[&CycleRecord], names: &[&str]) -> (String, String) {
    let mut rows = sections[sections.len().saturating_sub(DRAWN_CYCLES)..].to_vec();
    let last = rows.last().map_or(0, |section| section.cycle);
    let successful = run.cycles.iter().filter(|cycle| cycle.outcome == Outcome::Succeeded && last > 0);
    rows.extend(successful.min_by_key(|cycle| cycle.cycle.abs_diff(last)));
    rows.sort_by_key(|section| section.cycle);
    ("Course of the run, with the faults below it".to_owned(), phases::draw_phases(&rows, names))
}

fn failure_time(group: &FailureGroup, section: &CycleRecord) -> Option<DateTime<Utc>> {
    let mut steps = section.phases.iter().filter(|phase| phase.name == group.phase).flat_map(|phase| &phase.steps);
    let alert = section.alerts.iter().find(|it| group.cause.is_alert(&it.monitor, &it.alert));
    alert.map(|it| it.since).or_else(|| steps.find(|step| step.name == group.step)?.finished_at).or(section.finished_at)
}

/// Returns the stored section and the time at which the load of a check was worst, or at which a line first matched.
fn worst_moment<'a>(
    report: &Report,
    run: &'a RunRecords,
    check: &CheckResult,
) -> (Option<&'a CycleRecord>, Option<DateTime<Utc>>) {
    let metric = &check.evidence.metric;
    let of_load = || {
        let load = report.load_of(MetricName::parse(metric))?;
        let points = &records::summarized(run).find(|it| it.name == load.name)?.timeline;
        let severity = |it: &PointRecord| {
            if MetricName::parse(metric).figure() == Some(RequestFigure::Latency) {
                it.figures.p99_seconds
            } else {
                it.figures.failure_rate()
            }
            .unwrap_or(0.0)
        };
        let worst = points.iter().max_by(|one, other| severity(one).total_cmp(&severity(other)))?;
        worst.from.checked_add_signed(
            chrono::TimeDelta::from_std(std::time::Duration::try_from_secs_f64(worst.seconds).ok()?).ok()?,
        )
    };
    let own = if check.evidence.is_partial() { check.evidence.periods.first() } else { None };
    let at = own
        .map(|it| it.from + (it.until - it.from) / 2)
        .or_else(of_load)
        .or_else(|| Some(run.monitor_of(MetricName::parse(metric))?.lines.first()?.at));
    (at.and_then(|at| section_at(run, at)), at)
}

/// Describes the last fault of a section that started before a time.
fn preceding_fault(section: &CycleRecord, at: DateTime<Utc>) -> Option<String> {
    let fault = fault_periods::faults(section).filter(|fault| fault.from <= at).max_by_key(|fault| fault.from)?;
    Some(format!("{}, {} earlier", fault.name, format::duration((at - fault.from).as_seconds_f64())))
}
