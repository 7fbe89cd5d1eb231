//! Measures what a service does while one dependency is down. `soak-findings` has the rules that judge it.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Outputs, growth};
use crate::{Context, faults, loads::course};
use soak_api::{
    checkpoint::{OutputValue, StepStatus},
    findings::{Outage, RequestEffect, Uncertainty},
    spec::step::InjectStep,
};
use soak_plan::run::LoadRecovery;

/// Time by which the operator can notice that later than the Service does.
const NOTICE_TIME: TimeDelta = TimeDelta::seconds(2);
/// Median duration of requests from which their number can still grow at the end of an outage.
const LONG_WAIT_SECONDS: f64 = 5.0;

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
    if step.experiment().effect.outage.is_some() {
        return;
    }
    let targets = faults::target_pods(outputs);
    let unready = outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
    // The last probe can fail in the last second.
    if !targets.is_empty() && unready >= u32::try_from(targets.len()).ok().map(f64::from) {
        note_unready(step, context.now.min(until));
    }
    let health = context.loads.health.get(&recovery.load);
    let Some(health) = health.filter(|health| health.judged_until >= until.timestamp_millis()) else { return };
    let unready_at = step.experiment().effect.unready_at;
    let ready_until = unready_at.map_or(until, |at| until.min(at - NOTICE_TIME));
    let requests = course::find_effect(health, from, ready_until);
    // Each request that waits holds memory, but only until its timeout.
    let has_waiting_requests = match requests {
        RequestEffect::Succeed => false,
        RequestEffect::Slow { seconds } | RequestEffect::Fail { seconds, .. } => seconds >= LONG_WAIT_SECONDS,
        RequestEffect::Hang | RequestEffect::Unknown => true,
    };
    let outage = Outage {
        from,
        seconds: (until - from).as_seconds_f64(),
        requests,
        error: course::find_error(health, from, ready_until),
        unready_after_seconds: unready_at.map(|at| (at - from).as_seconds_f64().max(0.0)),
        growth: if has_waiting_requests { None } else { growth::find(&targets, from, until, context) },
    };
    let experiment = step.experiment_mut();
    experiment.effect.outage = Some(outage);
    let disturbance = context.disturbances.during([from, until].map(|at| at.timestamp_millis()).into());
    experiment.uncertainty = disturbance.map(|cause| Uncertainty::Disturbed(cause.into()));
}
