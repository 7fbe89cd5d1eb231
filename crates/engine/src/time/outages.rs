//! Consequences of outages: which durations are unknown ([`hides`]), and whether the operator's view is current.

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, roles};
use soak_api::{
    Reason, RunState,
    checkpoint::{SectionStatus, StepStatus},
    outages::{self, Outages, Period},
    spec::step::StartBehavior,
};
use soak_plan::{
    Effect,
    protocol::observations::CATCH_UP_TIME,
    run::{PhasePlan, StepPlan},
};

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
    for cluster in steps.filter_map(|step| observations.clusters.get(&roles::step_cluster(step, &run.roles)?)) {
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

/// Removes the result of [`judge_phase`] from a phase that still runs. Each decision judges it again, and storing the result would cost a
/// status write for each waiting run after a restart.
pub(crate) fn keep_only_final_judgment(section: &mut SectionStatus) {
    if let Some(phase) = section.phases.last_mut().filter(|it| it.outcome.or(section.outcome).is_none()) {
        phase.had_outage = false;
    }
}

/// Duration for which a successful check of a cluster remains valid.
const CHECK_VALIDITY: TimeDelta = TimeDelta::seconds(1);

/// Maximum time in which the operator notices that a cluster hangs.
pub(crate) const MAX_DETECTION_TIME: TimeDelta = TimeDelta::seconds(25);

/// Returns whether the watches of a reachable cluster may still show a state older than `at`. The watches of a cluster that
/// hangs keep their last state without an error, so this requests a check of the cluster if necessary.
pub(crate) fn may_be_behind(name: &str, at: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    let Some(cluster) = context.observations.clusters.get(name).filter(|cluster| cluster.reachable) else {
        return false;
    };
    if cluster.checked_at.is_some_and(|checked| checked + CHECK_VALIDITY < at) {
        context.request(Effect::CheckCluster(name.to_owned()));
        return true;
    }
    let outage = cluster.outages.latest().filter(|outage| outage.start <= at);
    outage.is_some_and(|outage| !context.has_reached((outage.end + CATCH_UP_TIME).min(at + MAX_DETECTION_TIME)))
}

/// Returns whether the operator doesn't know the current state of a running step.
pub(crate) fn is_outdated(step: &StepStatus, context: &Context<'_>) -> bool {
    context.observations.outdated_steps.iter().any(|key| key.step == step.name && key.attempt == step.attempt)
}
