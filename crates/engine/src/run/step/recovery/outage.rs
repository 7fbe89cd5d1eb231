//! Measures what a service does while one dependency is down. `soak-findings` has the rules that judge it.

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    Outputs, growth,
    judgment::{CHECK_INTERVAL, find_health},
};
use crate::{Context, faults, loads::course};
use soak_api::{
    Duration,
    checkpoint::{LoadHealth, OutputValue, StepStatus},
    findings::{ExperimentKind, Outage, RequestEffect, Uncertainty},
    spec::step::InjectStep,
};
use soak_expr::{Scope, render_text};
use soak_plan::run::LoadRecovery;

/// Time by which the operator can notice that later than the Service does.
const NOTICE_TIME: TimeDelta = TimeDelta::seconds(2);
/// Median duration of requests from which their number can still grow at the end of an outage.
const LONG_WAIT_SECONDS: f64 = 5.0;

/// Time after the start of a hang from which the requests show its lasting effect. The first ones have reached their timeout by then.
const SETTLING_TIME: TimeDelta = TimeDelta::seconds(10);

/// Returns whether an outage can end: it has lasted for its `minDuration` and no memory is left to watch, or it endangers the node.
pub(super) fn has_shown_enough(
    recovery: &LoadRecovery,
    from: DateTime<Utc>,
    scope: &Scope,
    context: &mut Context<'_>,
) -> bool {
    let text = recovery.min_duration.as_ref().and_then(|text| render_text(text, scope).ok());
    let Some(minimum) = text.and_then(|text| text.parse::<Duration>().ok()) else { return false };
    if !context.has_reached(from + minimum.as_chrono()) {
        return growth::endangers_node(from, context);
    }
    context.wake(context.now + CHECK_INTERVAL);
    let requests = course::find_effect(&find_health(recovery, context), from, context.now);
    recovery.load.is_some() && has_waiting_requests(requests) || !growth::is_open(from, context)
}

/// Returns whether requests hold memory while they wait, which they do only until their timeout.
fn has_waiting_requests(requests: RequestEffect) -> bool {
    match requests {
        RequestEffect::Succeed | RequestEffect::JobsFinish | RequestEffect::JobsWait | RequestEffect::NoJobs => false,
        RequestEffect::Slow { seconds } | RequestEffect::Fail { seconds, .. } => seconds >= LONG_WAIT_SECONDS,
        RequestEffect::Hang | RequestEffect::Unknown => true,
    }
}

/// Returns the effect on the work of a queue worker, unless the requests have one.
fn find_effect(
    recovery: &LoadRecovery,
    health: &LoadHealth,
    from: DateTime<Utc>,
    until: DateTime<Utc>,
) -> RequestEffect {
    match (course::find_effect(health, from, until), health.jobs) {
        (RequestEffect::Succeed | RequestEffect::Unknown, Some(_)) => {
            // The jobs that have started before the outage can still finish in its first half.
            if course::has_finished_job(health, from + (until - from) / 2, until) {
                RequestEffect::JobsFinish
            } else {
                RequestEffect::JobsWait
            }
        }
        (RequestEffect::Succeed | RequestEffect::Unknown, None) if recovery.monitor.is_some() => RequestEffect::NoJobs,
        (requests, _) => requests,
    }
}

/// Returns the effect of a dependency that hangs. A short timeout delays the first requests, and then they end at their usual rate.
fn find_effect_of_hang(
    health: &LoadHealth,
    from: DateTime<Utc>,
    ready_until: DateTime<Utc>,
    until: DateTime<Utc>,
) -> RequestEffect {
    if course::has_many_timeouts(health, from, until) {
        return RequestEffect::Hang;
    }
    course::find_effect(health, from + SETTLING_TIME, ready_until)
}

/// Notes that no target is ready.
pub(super) fn note_unready(step: &mut StepStatus, now: DateTime<Utc>) {
    step.experiment_mut().effect.unready_at.get_or_insert(now);
}

/// Adds the measurements to the step of an outage that has ended with these `outputs`, as soon as the load has reported all of its time.
pub(super) fn complete(
    recovery: &LoadRecovery,
    step: &mut StepStatus,
    outputs: &Outputs,
    (from, until): (DateTime<Utc>, DateTime<Utc>),
    context: &Context<'_>,
) {
    if step.experiment().effect.outage.is_some() || step.experiment().effect.hang.is_some() {
        return;
    }
    let targets = faults::target_pods(outputs);
    let unready = outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
    // The last probe can fail in the last second.
    if !targets.is_empty() && unready >= u32::try_from(targets.len()).ok().map(f64::from) {
        note_unready(step, context.now.min(until));
    }
    let health = &find_health(recovery, context);
    if health.judged_until < until.timestamp_millis() {
        return;
    }
    let unready_at = step.experiment().effect.unready_at;
    let ready_until = unready_at.map_or(until, |at| until.min(at - NOTICE_TIME));
    let experiment = step.experiment_mut();
    let disturbance = context.disturbances.during([from, until].map(|at| at.timestamp_millis()).into());
    experiment.uncertainty = disturbance.map(|cause| Uncertainty::Disturbed(cause.into()));
    if recovery.kind == Some(ExperimentKind::Hang) {
        experiment.effect.hang = Some(find_effect_of_hang(health, from, ready_until, until));
        return;
    }
    let requests = find_effect(recovery, health, from, ready_until);
    experiment.effect.outage = Some(Outage {
        from,
        seconds: (until - from).as_seconds_f64(),
        requests,
        error: course::find_error(health, from, ready_until),
        unready_after_seconds: unready_at.map(|at| (at - from).as_seconds_f64().max(0.0)),
        growth: if has_waiting_requests(requests) { None } else { growth::find(&targets, from, until, context) },
    });
}
