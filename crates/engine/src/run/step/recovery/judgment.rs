//! Decides whether a service is normal again: its load is healthy, its pods are ready, and a queue worker does its work.

use std::borrow::Cow;

use chrono::{DateTime, TimeDelta, Utc};

use crate::{
    Context, calls,
    evidence::parts,
    loads::health::{self, Symptom, Work},
};
use soak_analysis::load::TimeSpan;
use soak_api::{
    checkpoint::{LoadHealth, StepStatus},
    findings::{ExperimentKind, Recovery},
};
use soak_plan::run::LoadRecovery;

/// Time by which the ticks of a load that sends can be late.
const TICK_DELAY: TimeDelta = TimeDelta::seconds(30);
/// Time in milliseconds for which a test waits beyond the timeout while others disturb the service. Dead connections last a little longer.
const MAX_EXTENSION: i64 = 45_000;
/// Time in milliseconds after which a Service sends requests to a pod that has got ready.
const ROUTING_TIME: i64 = 3_000;
/// Maximum number of kinds of symptoms that a step keeps.
const MAX_SYMPTOM_KINDS: usize = 4;
/// Time between two decisions without a load. A sample doesn't wake the run.
pub(super) const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(1);

pub(super) enum Judgment {
    Waiting,
    /// The service has recovered after this many seconds.
    Recovered(f64),
    /// The timeout has passed, and this is still wrong.
    NotRecovered(String),
    /// Others have kept the service from recovering in time, in this way.
    Disturbed(String),
    /// The load or the inspectors have reported too little for a judgment.
    Silent,
}

/// Time in which a service must recover.
#[derive(Clone, Copy)]
pub(super) struct Period {
    pub(super) from: DateTime<Utc>,
    pub(super) until: DateTime<Utc>,
}

/// Targets of a fault.
#[derive(Clone, Copy)]
pub(super) struct Targets<'a> {
    /// Names of the pods, as far as they are known.
    pub(super) names: &'a [&'a str],
    pub(super) is_unready: bool,
}

/// Returns the health of the load. Without a load, no request can be wrong.
pub(super) fn find_health<'a>(recovery: &LoadRecovery, context: &'a Context<'_>) -> Cow<'a, LoadHealth> {
    let Some(load) = &recovery.load else {
        let judged_until = context.now.timestamp_millis();
        return Cow::Owned(LoadHealth { healthy_since: Some(0), judged_until, ..LoadHealth::default() });
    };
    context.loads.health.get(load).map_or_default(Cow::Borrowed)
}

pub(super) fn judge(
    recovery: &LoadRecovery,
    period: Period,
    targets: Targets<'_>,
    step: &mut StepStatus,
    context: &mut Context<'_>,
) -> Judgment {
    if recovery.load.is_none() {
        context.wake(context.now + CHECK_INTERVAL);
    }
    let health = find_health(recovery, context);
    let (from, until) = (period.from.timestamp_millis(), period.until.timestamp_millis());
    let window = 1_000 * i64::from(health::HEALTHY_SECONDS);
    let seconds = |at: i64| TimeDelta::milliseconds(at - from).as_seconds_f64();
    let is_crash = recovery.kind == Some(ExperimentKind::Crash);
    let work = match (health::judge_jobs(&health, from), &recovery.monitor) {
        (Work::Normal, Some(monitor)) => {
            calls::recovery::judge(monitor, period.from, if is_crash { targets.names } else { &[] }, context)
        }
        (work, _) => work,
    };
    let recovered_at =
        health.healthy_since.map(|since| since.max(from)).filter(|at| at + window <= health.judged_until);
    let unready = step.experiment().recovery.unready_seconds;
    // The other pods keep the load healthy until the target gets requests again.
    let is_covered = is_crash || recovery.spares_pods && unready.is_some();
    let unready = unready.unwrap_or(0.0);
    let is_untried = is_covered && seconds(health.judged_until - window - ROUTING_TIME) < unready;
    let is_waiting = targets.is_unready || work != Work::Normal;
    if is_waiting && (recovered_at.is_some() || is_crash || recovery.spares_pods) {
        step.experiment_mut().recovery.unready_seconds = Some(seconds(health.judged_until));
    }
    match recovered_at {
        Some(_) if is_waiting => {}
        Some(_) if is_untried => return Judgment::Waiting,
        Some(at) if at > until && step.experiment().recovery.extended_at.is_some() => {
            return Judgment::Disturbed(
                context.disturbances.during([from, at].into()).unwrap_or(parts::STARVED).into(),
            );
        }
        // After an outage of the operator, the ticks can show a recovery that came too late.
        Some(at) if at > until => return Judgment::NotRecovered("it had not recovered yet".into()),
        Some(at) => return Judgment::Recovered(seconds(at).max(unready)),
        None => {}
    }
    let is_unknown = work == Work::Unknown && !targets.is_unready;
    let symptom =
        health::find_symptom(&health).or(if let Work::Missing(symptom) = work { Some(symptom) } else { None });
    if let Some(symptom) = symptom.as_ref().filter(|_| health.judged_until >= from + window) {
        note_symptom(step, symptom);
    }
    if health.judged_until >= until + window {
        if is_unknown && symptom.is_none() {
            return Judgment::Silent;
        }
        let is_replacement = recovery.kind == Some(ExperimentKind::ReplaceDependency);
        let own = &mut step.experiment_mut().recovery;
        own.state = symptom.as_ref().and_then(|symptom| calls::state::find(symptom, is_replacement, context));
        return judge_timeout(symptom.as_ref(), [from, until].into(), health.judged_until, own, context);
    }
    let silent_at = context.resumed_at().map_or(period.until, |at| at.max(period.until)) + TICK_DELAY;
    if context.has_reached(silent_at) { Judgment::Silent } else { Judgment::Waiting }
}

/// Judges a load that hasn't recovered in its time. While others explain that, a test waits to see whether it recovers without them.
fn judge_timeout(
    symptom: Option<&Symptom>,
    time: TimeSpan,
    judged_until: i64,
    recovery: &mut Recovery,
    context: &Context<'_>,
) -> Judgment {
    let overloads = &context.overloads;
    let is_slow_like_new_pods = symptom.is_some_and(Symptom::is_delay) && overloads.excuses_delay(time);
    let is_starved = if context.test_plan().is_some() {
        // Without a symptom, the load is just getting healthy, or a pod isn't ready.
        let is_excused = symptom
            .map_or(recovery.extended_at.is_some(), |it| parts::find_excuse(it, judged_until, context).is_some());
        if is_excused && judged_until < time.last + MAX_EXTENSION {
            recovery.extended_at = DateTime::from_timestamp_millis(judged_until);
            return Judgment::Waiting;
        }
        if let Some(cause) = context.disturbances.during([judged_until, judged_until].into()) {
            return Judgment::Disturbed(cause.into());
        }
        parts::is_starved(symptom.unwrap_or(&Symptom::Hanging), judged_until, context)
    } else {
        overloads.explain(None, time, symptom.map_or(f64::INFINITY, Symptom::delay))
    };
    recovery.is_node_busy = is_starved || is_slow_like_new_pods;
    Judgment::NotRecovered(symptom.map_or_else(|| "requests succeed".into(), |symptom| symptom.describe(true)))
}

fn note_symptom(step: &mut StepStatus, symptom: &Symptom) {
    let kinds = &mut step.experiment_mut().recovery.symptom_kinds;
    kinds.retain(|known| known != symptom.kind());
    kinds.push(symptom.kind().into());
    kinds.drain(..kinds.len().saturating_sub(MAX_SYMPTOM_KINDS));
}
