//! Containers and workers without enough CPU, which can explain a failure. The verdict stays.

use chrono::TimeDelta;

use super::format;
use crate::report::{analyze::failures::failure_periods, document::Report, records::RunRecords};
use soak_api::{
    checkpoint::{Evidence, Starvation, TimeRange},
    records::CycleRecord,
};

/// Time after a starvation in which its failures can show.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);
/// Number of requests of which one must start late to show that the workers lacked CPU.
const REQUESTS_PER_LATE_ONE: u64 = 100;

/// Returns the clause about a lack of CPU that can have failed the check of a load.
pub(crate) fn explain_check(report: &Report, run: &RunRecords, evidence: &Evidence) -> Option<String> {
    report.load_of(evidence.metric_name())?;
    let compared = evidence.compared_phases.first().map(|it| &it.phase);
    let phases = run.sections().flat_map(|section| &section.phases).filter(|phase| Some(&phase.name) == compared);
    let phases = phases.filter_map(|phase| Some(TimeRange { from: phase.started_at, until: phase.finished_at? }));
    let periods: Vec<TimeRange> = evidence.periods.iter().copied().chain(phases).collect();
    explain(run.sections(), &periods)
}

/// Returns the clause about workers that were too busy to send the load of a check in time.
pub(crate) fn explain_late_workers(report: &Report, evidence: &Evidence) -> Option<String> {
    let load = report.load_of(evidence.metric_name())?;
    let are_late = load.late > load.total.figures.requests / REQUESTS_PER_LATE_ONE;
    are_late.then(|| format!("the workers lacked CPU, and started {} late", format::counted(load.late, "request")))
}

/// Returns the clause about a lack of CPU that can have failed one of these sections.
pub(crate) fn explain_sections(sections: &[&CycleRecord]) -> Option<String> {
    sections.iter().find_map(|section| explain([*section].into_iter(), &failure_periods(section)))
}

/// Returns the clause about the longest starvation in one of the periods.
fn explain<'a>(sections: impl Iterator<Item = &'a CycleRecord>, periods: &[TimeRange]) -> Option<String> {
    let is_near = |it: &&Starvation| periods.iter().any(|period| covers(it, period));
    let all = sections.flat_map(|section| &section.monitors).flat_map(|monitor| &monitor.starvations);
    let Starvation { pod, share, is_throttled, .. } = all.filter(is_near).max_by_key(|it| it.until - it.from)?;
    let cause = if *is_throttled { "its CPU limit is too low" } else { "its node was overloaded" };
    let share = format::value((share * 100.0).round() / 100.0, "%");
    Some(format!(
        "pod {pod} was starved then: it waited for a processor up to {share} of its busy time, because {cause}"
    ))
}

/// Returns whether a starvation has lasted for a quarter of a period. A short one explains no long wait.
fn covers(starvation: &Starvation, period: &TimeRange) -> bool {
    let end = starvation.until.checked_add_signed(AFTERMATH).unwrap_or(starvation.until);
    end.min(period.until) - starvation.from.max(period.from) >= (period.until - period.from) / 4
}
