//! Durations that outages make unknown. One rule applies to phases and to recoveries: [`hides`].

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, run::clusters};
use soak_api::{
    Reason, RunState,
    checkpoint::SectionStatus,
    outages::{self, Outages, Period},
    spec::step::StartBehavior,
};
use soak_plan::run::{PhasePlan, StepPlan};

/// Returns whether the outages within `period` make a duration unknown. The operator knows nothing about the time before `since`, when it
/// started, so all of that time counts as an outage.
pub(crate) fn hides(mut log: Outages, since: Option<DateTime<Utc>>, period: &Period, duration: TimeDelta) -> bool {
    log.add(period.start..since.unwrap_or(period.start));
    outages::hides(log.within(period).as_seconds_f64(), duration.as_seconds_f64())
}

/// Records whether the duration of the current phase is unknown. The outages of the operator count, and those of the clusters whose
/// steps the phase waits for.
pub(crate) fn judge_phase(plans: &[PhasePlan], section: &mut SectionStatus, run: &RunState, context: &Context<'_>) {
    let (Some(phase), observations) = (section.phases.last_mut(), context.observations) else { return };
    let period = phase.first_started_at..context.now.max(phase.first_started_at);
    let mut log = observations.outages.clone().and(&observations.failed_requests);
    // The fault of an injection can be the reason why its cluster doesn't answer.
    let is_awaited = |step: &&StepPlan| {
        let is_stopped = step.action.behavior().start == StartBehavior::StartsWorkload;
        (!step.background || is_stopped) && !step.action.runs_on_operator_cluster()
    };
    let steps = plans.iter().filter(|plan| plan.name == phase.name).flat_map(|plan| &plan.steps).filter(is_awaited);
    for cluster in steps.filter_map(|step| observations.clusters.get(&clusters::step_cluster(step, &run.roles)?)) {
        log = log.and(&cluster.outages);
        if let Some(since) = cluster.outages.ended_at().filter(|_| !cluster.reachable) {
            log.add(since..context.now);
        }
    }
    // The delay after lost attempts can be minutes, so the failed requests alone don't show it.
    for step in &phase.steps {
        let starts = step.previous_attempts.iter().skip(1).map(|next| next.started_at);
        let last = step.started_at.filter(|_| step.retry_at.is_none()).unwrap_or(context.now);
        for (attempt, next) in step.previous_attempts.iter().zip(starts.chain([last])) {
            if attempt.reason == Reason::AttemptLost {
                log.add(attempt.started_at..next);
            }
        }
    }
    // After the phase has finished, the cycle can still wait for its monitors and its objects.
    let is_final = phase.had_outage && phase.outcome.is_some();
    phase.had_outage = is_final || hides(log, observations.since, &period, period.end - period.start);
}
