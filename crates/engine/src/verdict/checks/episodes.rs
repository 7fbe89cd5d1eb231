//! Times of phases and faults, and the samples that belong to them.
//!
//! A sample that may belong to either side of a boundary counts for neither. So a fault dilutes no check of the calm time, and the calm time
//! no check of the fault. The exception is a failure near a fault, which counts for the fault.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::timed::Moment;
use crate::Context;
use soak_api::{
    RunState,
    checkpoint::{Episode, SectionStatus, StepFault, TimeRange},
};
use soak_plan::{
    Plan, StepObservation,
    monitor::MonitorPlan,
    run::{Period, TimeFilter},
};

/// Maximum number of finished episodes.
const MAX_EPISODES: usize = 64;
/// Time after the step of a fault in which the system can still feel it, in milliseconds. A Service, for example, needs time to use a ready pod.
const AFTERMATH: i64 = 10_000;

/// Returns the times in which the lines of `podLogs` monitors don't match, by the name of their monitor.
pub fn ignored_times(plan: &Plan, status: &RunState) -> BTreeMap<String, Vec<TimeRange>> {
    let episodes = status.checks.as_ref().map_or(&[][..], |checks| &checks.episodes);
    let time = |millis: i64| DateTime::from_timestamp_millis(millis).unwrap_or(DateTime::<Utc>::MAX_UTC);
    let range = |it: &Episode| TimeRange {
        from: time(it.from),
        until: time(it.until.map_or(i64::MAX, |until| until.saturating_add(AFTERMATH))),
    };
    let of_monitor = |monitor: &MonitorPlan| {
        let is_ignored =
            |it: &&Episode| monitor.ignored_periods.iter().any(|period| period.includes(&it.phase, it.step.as_deref()));
        (monitor.name.clone(), episodes.iter().filter(is_ignored).map(range).collect())
    };
    plan.monitors.iter().filter(|monitor| !monitor.ignored_periods.is_empty()).map(of_monitor).collect()
}

/// Brings the episodes that checks and monitors select up to date.
pub(super) fn update(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let periods = plan.criteria.sampling_checks().flat_map(|check| &check.time.filters).map(|filter| &filter.period);
    let periods = periods.chain(plan.monitors.iter().flat_map(|monitor| &monitor.ignored_periods));
    let needs_faults = plan.monitors.iter().any(|monitor| monitor.has_default_policy);
    if periods.clone().next().is_none() && !needs_faults {
        return;
    }
    let mut current = status.current_section.as_ref().map_or(Vec::new(), |it| find(plan, status, it, context));
    current.retain(|it| {
        needs_faults && it.step.is_some()
            || periods.clone().any(|period| period.includes(&it.phase, it.step.as_deref()))
    });
    let episodes = &mut status.checks.get_or_insert_default().episodes;
    let is_same = |one: &Episode, other: &Episode| one.phase == other.phase && one.step == other.step;
    for open in episodes.iter_mut().filter(|it| it.until.is_none()) {
        match current.iter().find(|it| is_same(it, open) && it.from == open.from) {
            Some(new) => (open.injected_at, open.until) = (new.injected_at.or(open.injected_at), new.until),
            None => open.until = Some(context.now.timestamp_millis()),
        }
    }
    for new in current {
        // At the end of its phase, a repeated injection has the start of its first fault again.
        if !episodes.iter().any(|known| is_same(known, &new) && known.from >= new.from) {
            episodes.push(new);
        }
    }
    episodes.retain(|it| it.step.is_none() || it.until.is_none() || it.injected_at.is_some());
    let mut ends: Vec<i64> = episodes.iter().filter_map(|it| it.until).collect();
    ends.sort_unstable();
    if let Some(oldest) = ends.iter().rev().nth(MAX_EPISODES) {
        episodes.retain(|it| it.until.is_none_or(|until| until > *oldest));
    }
}

/// Returns the phases and faults of the current section.
fn find(plan: &Plan, status: &RunState, section: &SectionStatus, context: &Context<'_>) -> Vec<Episode> {
    let millis = |time: DateTime<Utc>| time.timestamp_millis();
    let mut found = Vec::new();
    for phase in &section.phases {
        let (from, until) = (millis(phase.first_started_at), phase.finished_at.map(millis));
        found.push(Episode { phase: phase.name.clone(), step: None, from, injected_at: None, until });
        for step in &phase.steps {
            let is_fault =
                plan.step(section.section, &phase.name, &step.name).is_some_and(|it| it.action.injection().is_some());
            let Some(started_at) = step.started_at.filter(|_| is_fault) else { continue };
            // A step has its outputs only at its end.
            let injected_at = match context.observations.steps.get(&section.step_key(status.attempt, phase, step)) {
                Some(StepObservation::Running { since: Some(since), .. }) => Some(*since),
                Some(StepObservation::Finished(result)) => {
                    StepFault::from_outputs(&result.outputs).map(|it| it.injected_at)
                }
                _ => step.fault().map(|fault| fault.injected_at),
            };
            found.push(Episode {
                phase: phase.name.clone(),
                step: Some(step.name.clone()),
                from: millis(started_at),
                injected_at: injected_at.map(millis),
                until: step.finished_at.map(millis),
            });
        }
    }
    found
}

/// Place of a moment relative to a period.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Outside,
    Edge,
    Inside,
}

/// Returns whether a moment meets a condition of a check.
pub(super) fn selects(TimeFilter { period, is_during }: &TimeFilter, episodes: &[Episode], moment: &Moment) -> bool {
    let own = episodes.iter().filter(|it| period.includes(&it.phase, it.step.as_deref()));
    match own.map(|episode| locate(episode, moment)).max().unwrap_or(Place::Outside) {
        Place::Outside => !is_during,
        Place::Edge => *is_during && moment.has_failed && !matches!(period, Period::Phase(_)),
        Place::Inside => *is_during,
    }
}

/// A request belongs to the phase in which it has started, and to each fault that it has met.
fn locate(episode: &Episode, Moment { time, origin, .. }: &Moment) -> Place {
    let (from, until) = (episode.from, episode.until.unwrap_or(i64::MAX));
    let (is_inside, is_near) = match episode.step {
        None => (from <= origin.first && origin.last < until, from <= origin.last && origin.first < until),
        Some(_) => (
            episode.injected_at.is_some_and(|at| at <= time.last) && origin.first <= until,
            from <= time.last && origin.first <= until.saturating_add(AFTERMATH),
        ),
    };
    match (is_inside, is_near) {
        (true, _) => Place::Inside,
        (false, true) => Place::Edge,
        (false, false) => Place::Outside,
    }
}
