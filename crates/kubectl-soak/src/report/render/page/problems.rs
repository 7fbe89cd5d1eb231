//! Each failed check and group of failures with its chart, the preceding fault, and the logs of that time.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use minijinja::{Value, context, value::Serde};

use super::{plots::Plots, tables::failure_row};
use crate::report::{
    analyze::fault_periods,
    document::{FailureGroup, Report},
    records::{self, RunRecords},
    render::charts::phases::{self, section_title},
    sentences::{
        cause::{self, Problem, Subject},
        evidence, format,
    },
};
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CheckResult, Outcome},
    records::{CycleRecord, PointRecord},
};

/// Number of failed cycles in the chart of a group.
const DRAWN_CYCLES: usize = 4;
/// Maximum number of problems that show their evidence. The records have that of all sections.
const MAX_EVIDENCE: usize = 8;

/// Returns the variables of the template for each problem.
pub(super) fn describe(report: &Report, run: &RunRecords, plots: &Plots<'_>, names: &[&str]) -> Vec<Value> {
    let mut shown = BTreeSet::new();
    let describe = |Problem { sentence, subject }: Problem<'_>| {
        let (own, (caption, chart), section, at) = match &subject {
            Subject::Check(check) => {
                let (own, (section, at)) = (
                    context! { check => &check.status.name, message => &check.status.message },
                    worst_moment(report, run, check),
                );
                (own, plots.draw_check(check), section, at)
            }
            Subject::Residue(check, residue) => {
                (context! { check => &check.status.name }, plots.draw_residue(check, residue), None, None)
            }
            Subject::Group(group, sections) => {
                let latest = sections.last().copied();
                (
                    failure_row(group),
                    draw_cycles(run, sections, names),
                    latest,
                    latest.and_then(|it| failure_time(group, it)),
                )
            }
            Subject::Unstored(_) => (context! {}, Default::default(), None, None),
        };
        let summary = run.summary.as_ref().filter(|_| matches!(subject, Subject::Check(_) | Subject::Residue(..)));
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
        let period = match &subject {
            Subject::Check(check) => check.evidence.periods.first().map(|it| [it.from, it.until]),
            Subject::Residue(..) | Subject::Group(..) | Subject::Unstored(_) => None,
        };
        let period = period.or_else(|| section.and_then(|it| Some([it.started_at, it.finished_at?])));
        let is_shown = !blocks.is_empty() && shown.len() < MAX_EVIDENCE && shown.insert(source.clone());
        context! {
            sentence, caption, source,
            chart => Value::from_safe_string(chart),
            fault => section.zip(at).and_then(|(section, at)| preceding_fault(section, at)),
            period => period.map(|times| times.map(|at| at.timestamp_millis()).to_vec()),
            has_evidence => !blocks.is_empty(),
            evidence => Value::from(Serde(if is_shown { blocks } else { Vec::new() })),
            ..own
        }
    };
    cause::problems(report, run).into_iter().map(describe).collect()
}

/// Draws the latest failed sections of a group, and a successful cycle for comparison.
fn draw_cycles(run: &RunRecords, sections: &[&CycleRecord], names: &[&str]) -> (String, String) {
    let mut rows = sections[sections.len().saturating_sub(DRAWN_CYCLES)..].to_vec();
    let last = rows.last().map_or(0, |section| section.cycle);
    let successful = run.cycles.iter().filter(|cycle| cycle.outcome == Outcome::Succeeded && last > 0);
    rows.extend(successful.min_by_key(|cycle| cycle.cycle.abs_diff(last)));
    rows.sort_by_key(|section| section.cycle);
    ("Phases, with the faults below them".to_owned(), phases::draw_phases(&rows, names))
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
    let own = check.evidence.periods.first().filter(|_| check.evidence.is_partial());
    let at = own
        .map(|it| it.from + (it.until - it.from) / 2)
        .or_else(of_load)
        .or_else(|| Some(run.monitor_of(MetricName::parse(metric))?.lines.first()?.at));
    (at.and_then(|at| run.sections().find(|it| it.started_at <= at && it.finished_at.is_some_and(|end| at <= end))), at)
}

/// Describes the last fault of a section that started before a time.
fn preceding_fault(section: &CycleRecord, at: DateTime<Utc>) -> Option<String> {
    let fault = fault_periods::faults(section).filter(|fault| fault.from <= at).max_by_key(|fault| fault.from)?;
    Some(format!("{}, {} earlier", fault.name, format::duration((at - fault.from).as_seconds_f64())))
}
