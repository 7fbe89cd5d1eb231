//! Circumstances that can explain a finding: starved pods, forced collections and late workers. They change no verdict, and only count if
//! they are large enough for the symptom.

use chrono::TimeDelta;

use crate::{Run, without_signals, words::counted};
use soak_api::{
    advice::Author,
    checkpoint::{Evidence, Starvation, TimeRange},
    findings::{Incident, IncidentKind, RestartCause},
    format,
    records::{Collection, CycleRecord},
};

/// Time after a starvation or a pause in which its failures can show.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);
/// Pause in seconds from which requests can time out.
const LONG_PAUSE: f64 = 1.0;
/// Shortest time for which a probe fails before a kill, with the defaults of Kubernetes.
const PROBE_TIME: TimeDelta = TimeDelta::seconds(20);
/// Number of requests of which one must start late to show that the workers lacked CPU.
const REQUESTS_PER_LATE_ONE: u64 = 100;

pub(crate) fn find_for_incident(run: &Run<'_>, incident: &Incident) -> Vec<String> {
    let mut periods = incident.periods.clone();
    match incident.kind {
        IncidentKind::Restart(RestartCause::LivenessProbe | RestartCause::StartupProbe) => {
            for period in &mut periods {
                period.from = period.from.checked_sub_signed(PROBE_TIME).unwrap_or(period.from);
            }
        }
        IncidentKind::Restart(_) | IncidentKind::LogMatch => return Vec::new(),
        IncidentKind::NoRecovery | IncidentKind::Alert | IncidentKind::Step => {}
    }
    let shortest = periods.iter().map(|period| (period.until - period.from).as_seconds_f64()).reduce(f64::min);
    let min_pause = LONG_PAUSE.max(shortest.unwrap_or(0.0) / 2.0);
    let found =
        starvation(run.sections, &periods).or_else(|| collection(run.sections, &periods, min_pause, run.author()));
    Vec::from_iter(found)
}

pub(crate) fn find_for_check(run: &Run<'_>, evidence: &Evidence) -> Vec<String> {
    let min_pause = match evidence.value {
        Some(seconds) if evidence.unit == "s" => seconds / 2.0,
        _ => LONG_PAUSE,
    };
    let load = run.load_of(evidence.metric_name());
    let starved = load.and_then(|_| {
        let compared = evidence.compared_phases.first().map(|it| &it.phase);
        let phases = run.sections.iter().flat_map(|it| &it.phases).filter(|phase| Some(&phase.name) == compared);
        let phases = phases.filter_map(|phase| Some(TimeRange { from: phase.started_at, until: phase.finished_at? }));
        starvation(run.sections, &evidence.periods.iter().copied().chain(phases).collect::<Vec<_>>())
    });
    let late = load.filter(|load| load.late > load.total.figures.requests / REQUESTS_PER_LATE_ONE);
    let late = late.map(|load| format!("the workers lacked CPU, and started {} late", counted(load.late, "request")));
    // A starved container is slow in its collections too, so starvation explains more.
    let full = (evidence.is_node_full && starved.is_none()).then(|| "the node had no idle CPU at that time".to_owned());
    let found = starved.or_else(|| collection(run.sections, &evidence.periods, min_pause, run.author())).or(late);
    full.into_iter().chain(found).collect()
}

/// Returns the clause about the longest starvation, if starvations cover at least half of most periods.
fn starvation(sections: &[&CycleRecord], periods: &[TimeRange]) -> Option<String> {
    let covers = |starvation: &Starvation, period: &TimeRange| {
        let end = starvation.until.checked_add_signed(AFTERMATH).unwrap_or(starvation.until);
        end.min(period.until) - starvation.from.max(period.from) >= (period.until - period.from) / 2
    };
    let all = sections.iter().flat_map(|section| &section.monitors).flat_map(|monitor| &monitor.starvations);
    let covered = periods.iter().filter_map(|period| all.clone().find(|it| covers(it, period)));
    let covered: Vec<&Starvation> = covered.collect();
    if 2 * covered.len() <= periods.len() {
        return None;
    }
    let Starvation { pod, share, is_throttled, .. } = covered.into_iter().max_by_key(|it| it.until - it.from)?;
    let cause = if *is_throttled { "its CPU limit is too low" } else { "its node had no idle CPU" };
    let share = format::value((share * 100.0).round() / 100.0, "%");
    Some(format!("pod {pod} was starved then: it waited up to {share} of its busy time, because {cause}"))
}

/// Returns the clause about the longest forced collection in one of the periods, if it has taken at least `min_seconds`.
pub fn collection(
    sections: &[&CycleRecord],
    periods: &[TimeRange],
    min_seconds: f64,
    author: Author,
) -> Option<String> {
    let is_near = |collection: &&Collection| {
        let reach = TimeDelta::milliseconds(collection.milliseconds.into()) + AFTERMATH;
        periods.iter().any(|period| collection.at <= period.until && period.from - collection.at <= reach)
    };
    let all = sections.iter().flat_map(|section| &section.monitors).flat_map(|monitor| &monitor.collections);
    let longest = all.filter(is_near).max_by_key(|collection| collection.milliseconds)?;
    let seconds = f64::from(longest.milliseconds) / 1e3;
    (seconds >= min_seconds).then(|| {
        format!(
            "a forced collection took {} in pod {} at that time, which {} avoids",
            format::duration(seconds),
            longest.pod,
            without_signals(author).word(author)
        )
    })
}
