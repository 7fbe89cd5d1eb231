//! Wait of an `inject` step until a load has recovered from its fault. Only the run sees the load, so the injection can't judge this.

mod growth;
mod hangs;
mod outage;
mod sentence;

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{StepInput, set_message, stop};
use crate::{
    Context,
    evidence::parts,
    faults,
    loads::health::{self, Symptom},
};
use soak_analysis::load::TimeSpan;
use soak_api::{
    Reason,
    checkpoint::{Failure, LoadHealth, OutputValue, StepFault, StepState, StepStatus},
    findings::{ExperimentKind, ExperimentResult, Recovery, Uncertainty},
    spec::step::InjectStep,
};
use soak_plan::{
    StepResult,
    run::{LoadRecovery, RepairRole},
};

/// Time by which the ticks of a load that sends can be late.
const TICK_DELAY: TimeDelta = TimeDelta::seconds(30);

/// Time in milliseconds for which a test waits beyond the timeout while others disturb the service. Dead connections last a little longer.
const MAX_EXTENSION: i64 = 45_000;
/// Maximum number of kinds of symptoms that a step keeps.
const MAX_SYMPTOM_KINDS: usize = 4;

type Outputs = BTreeMap<String, OutputValue>;

enum Judgment {
    Waiting,
    /// The load has recovered after this many seconds.
    Recovered(f64),
    /// The timeout has passed, and this is still wrong.
    NotRecovered(String),
    /// Others have kept the load from recovering in time, in this way.
    Disturbed(String),
    /// The load has not sent enough for a judgment.
    Silent,
}

/// Time in which a load must recover.
#[derive(Clone, Copy)]
struct Period {
    from: DateTime<Utc>,
    until: DateTime<Utc>,
}

/// Ends a fault that lasts until the recovery, once that is decided. Its status keeps the judgment until the result arrives.
pub(super) fn watch_active_fault(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    is_unready: bool,
    context: &mut Context<'_>,
) {
    let (Some(recovery), StepState::Active, Some(fault)) = (&input.plan.load_recovery, step.state, step.fault()) else {
        return;
    };
    if recovery.is_outage() && is_unready {
        outage::note_unready(step, context.now);
    }
    if !recovery.lasts_until_recovery() {
        return;
    }
    if stored_judgment(step).is_none() {
        let period = Period { from: fault.injected_at, until: fault.injected_at + recovery.timeout.as_chrono() };
        match judge(recovery, period, is_unready, step, context) {
            Judgment::Recovered(seconds) => step.experiment_mut().recovery.seconds = Some(seconds),
            Judgment::NotRecovered(symptom) => step.experiment_mut().recovery.symptom = Some(symptom),
            Judgment::Disturbed(cause) => step.experiment_mut().uncertainty = Some(Uncertainty::Disturbed(cause)),
            Judgment::Waiting | Judgment::Silent => return,
        }
    }
    // The wait takes a minute, and a second one would say nothing new.
    let is_first = input.key.cycle <= 1 && step.earlier_faults() == 0;
    let is_examined = recovery.is_examined && is_first && step.experiment().recovery.seconds.is_some();
    let health = context.loads.health.get(&recovery.load).filter(|_| is_examined);
    if !health.is_some_and(|health| hangs::are_possible(health, fault.injected_at)) {
        stop(input, step, context);
    }
}

fn stored_judgment(step: &StepStatus) -> Option<Judgment> {
    let ExperimentResult { recovery, uncertainty, effect, .. } = step.experiment();
    match (recovery.seconds, &recovery.symptom, uncertainty) {
        (Some(seconds), ..) => Some(Judgment::Recovered(seconds)),
        (_, Some(symptom), _) => Some(Judgment::NotRecovered(symptom.clone())),
        // After a disturbed outage, the next part still needs a recovered load.
        (.., Some(Uncertainty::Disturbed(cause))) if effect.outage.is_none() => {
            Some(Judgment::Disturbed(cause.clone()))
        }
        _ => None,
    }
}

/// Adds the recovery to the result of an injection that has ended. Returns `None` while the step must wait.
pub(super) fn complete(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    mut result: StepResult,
    context: &mut Context<'_>,
) -> Option<StepResult> {
    let is_stopped = step.state == StepState::Stopping;
    let has_failed = result.failure.as_ref().is_some_and(|it| !(is_stopped && it.reason == Reason::Aborted));
    if has_failed {
        return Some(result);
    }
    let fault = StepFault::from_outputs(&result.outputs);
    let Some((recovery, fault)) = input.plan.load_recovery.as_ref().zip(fault) else { return Some(result) };
    let period = period(input, recovery, fault, &result.outputs);
    if recovery.is_outage() && !is_stopped {
        outage::complete(recovery, step, &result.outputs, (fault.injected_at, period.from), context);
    }
    let unready = result.outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
    let judgment = stored_judgment(step).unwrap_or_else(|| judge(recovery, period, unready > Some(0.0), step, context));
    let (load, own) = (&recovery.load, step.experiment().clone());
    let experiment = result.experiment.get_or_insert_default();
    (experiment.kind, experiment.recovery, experiment.uncertainty) = (recovery.kind, own.recovery, own.uncertainty);
    (experiment.effect.unready_at, experiment.effect.outage) = (own.effect.unready_at, own.effect.outage);
    match judgment {
        Judgment::Waiting if !is_stopped => {
            step.outputs.extend(result.outputs.remove_entry(InjectStep::INJECTED_AT));
            step.running_at.get_or_insert(fault.injected_at);
            (step.has_started, step.ready) = (true, input.plan.background);
            set_message(step, Reason::None, &format!("waiting until load {load} has recovered"));
            return None;
        }
        // The shortfall of the injection explains more.
        Judgment::Waiting => {
            experiment.effect.shortfall.get_or_insert(format!("its phase ended before load {load} had recovered"));
        }
        Judgment::Silent => {
            result.outputs.insert(InjectStep::HAD_EFFECT.into(), OutputValue::Bool(false));
            experiment
                .effect
                .shortfall
                .get_or_insert(format!("load {load} sent no requests, so its recovery wasn't tested"));
        }
        Judgment::Disturbed(cause) => experiment.uncertainty = Some(Uncertainty::Disturbed(cause)),
        Judgment::Recovered(seconds) => {
            experiment.recovery.seconds = Some(seconds);
            let unhealthy_at = context.loads.health.get(load).and_then(|it| it.unhealthy_at);
            if unhealthy_at <= step.started_at.map(|at| at.timestamp_millis()) {
                note_unnoticed(experiment, load, context);
            }
        }
        Judgment::NotRecovered(symptom) => {
            let fault = faults::title(&step.name, experiment);
            let has_several = context.run.status.as_ref().is_some_and(|status| status.loads.len() > 1);
            let named = has_several.then_some(load.as_str());
            let message = sentence::not_recovered(named, &fault, &result.outputs, period.until - period.from, &symptom);
            (experiment.recovery.symptom, experiment.uncertainty) = (Some(symptom), None);
            result.failure = Some(Failure { reason: Reason::NotRecovered, message, ..Failure::default() });
        }
    }
    Some(result)
}

/// Adds the shortfall of a network fault that the load hasn't noticed. A service whose requests use the dependency tolerates the fault.
fn note_unnoticed(experiment: &mut ExperimentResult, load: &str, context: &Context<'_>) {
    let is_tolerated =
        experiment.effect.peers.is_some() && experiment.dependencies.iter().any(|dependency| dependency.is_used);
    if is_tolerated || !experiment.kind.is_some_and(ExperimentKind::is_of_network) {
        return;
    }
    let subject = if context.test_plan().is_some() { "the load".into() } else { format!("load {load}") };
    // The shortfall of the injection says why, for example that the target has no connection.
    let cause = experiment.effect.shortfall.take().unwrap_or_else(|| format!("{subject} never noticed it"));
    experiment.effect.shortfall = Some(format!(
        "{cause}, so the recovery wasn't tested; if the service has dependencies, send a request that needs them"
    ));
}

fn period(input: &StepInput<'_>, recovery: &LoadRecovery, fault: StepFault, outputs: &Outputs) -> Period {
    // The new pods of a careful repair have as much time as the old ones had, from when they are ready.
    let is_control = input.plan.repair == Some(RepairRole::Replacement);
    let end = if is_control { InjectStep::TIME_TO_RECOVER } else { InjectStep::ACTIVE_SECONDS };
    let active = outputs.get(end).and_then(OutputValue::as_number);
    let active =
        active.and_then(|seconds| TimeDelta::from_std(std::time::Duration::try_from_secs_f64(seconds).ok()?).ok());
    let ended_at = fault.injected_at + active.unwrap_or_default().min(TimeDelta::days(365));
    let timeout = recovery.timeout.as_chrono();
    if !recovery.lasts_until_recovery() {
        return Period { from: ended_at, until: ended_at + timeout };
    }
    // The reset at the end cures any client.
    let last_chance = (ended_at - TimeDelta::seconds(health::HEALTHY_SECONDS.into())).max(fault.injected_at);
    Period { from: fault.injected_at, until: last_chance.min(fault.injected_at + timeout) }
}

fn judge(
    recovery: &LoadRecovery,
    period: Period,
    is_unready: bool,
    step: &mut StepStatus,
    context: &mut Context<'_>,
) -> Judgment {
    let unknown = LoadHealth::default();
    let health = context.loads.health.get(&recovery.load).unwrap_or(&unknown);
    let (from, until) = (period.from.timestamp_millis(), period.until.timestamp_millis());
    let window = 1_000 * i64::from(health::HEALTHY_SECONDS);
    let seconds = |at: i64| TimeDelta::milliseconds(at - from).as_seconds_f64();
    let recovered_at =
        health.healthy_since.map(|since| since.max(from)).filter(|at| at + window <= health.judged_until);
    match recovered_at {
        Some(_) if is_unready => {
            step.experiment_mut().recovery.unready_seconds = Some(seconds(health.judged_until));
        }
        Some(at) if at > until && step.experiment().recovery.extended_at.is_some() => {
            return Judgment::Disturbed(
                context.disturbances.during([from, at].into()).unwrap_or(parts::STARVED).into(),
            );
        }
        // After an outage of the operator, the ticks can show a recovery that came too late.
        Some(at) if at > until => return Judgment::NotRecovered("it had not recovered yet".into()),
        Some(at) => {
            let unready = step.experiment().recovery.unready_seconds;
            return Judgment::Recovered(seconds(at).max(unready.unwrap_or(0.0)));
        }
        None => {}
    }
    let symptom = health::find_symptom(health);
    if let Some(symptom) = symptom.as_ref().filter(|_| health.judged_until >= from + window) {
        note_symptom(step, symptom);
    }
    if health.judged_until >= until + window {
        return judge_timeout(
            symptom.as_ref(),
            [from, until].into(),
            health.judged_until,
            &mut step.experiment_mut().recovery,
            context,
        );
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
