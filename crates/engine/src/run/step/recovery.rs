//! Wait of an `inject` step until a load has recovered from its fault. Only the run sees the load, so the injection can't judge this.

mod crash;
mod growth;
mod hangs;
mod idle;
mod judgment;
mod outage;
mod sentence;

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{StepInput, is_stopping_after_failure, set_message, stop};
use crate::{Context, calls, crashes, faults, loads::health};
use judgment::{Judgment, Period, Targets, find_health, judge};
use soak_api::{
    Reason,
    checkpoint::{Failure, OutputValue, StepFault, StepState, StepStatus},
    findings::{ExperimentKind, ExperimentResult, Uncertainty},
    spec::{owner::Owner, step::InjectStep},
};
use soak_plan::{
    StepKey, StepResult,
    run::{LoadRecovery, RepairRole},
};

type Outputs = BTreeMap<String, OutputValue>;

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
    if outage::has_shown_enough(recovery, fault.injected_at, &input.scope, context) {
        return stop(input, step, context);
    }
    if !recovery.lasts_until_recovery() {
        return;
    }
    let from = fault.injected_at + recovery.pause.as_chrono();
    if stored_judgment(step).is_none() {
        let period = Period { from, until: from + recovery.timeout.as_chrono() };
        match judge(recovery, period, Targets { names: &[], is_unready }, step, context) {
            Judgment::Recovered(seconds) => step.experiment_mut().recovery.seconds = Some(seconds),
            Judgment::NotRecovered(symptom) => step.experiment_mut().recovery.symptom = Some(symptom),
            Judgment::Disturbed(cause) => step.experiment_mut().uncertainty = Some(Uncertainty::Disturbed(cause)),
            Judgment::Waiting | Judgment::Silent => return,
        }
    }
    let has_recovered = step.experiment().recovery.seconds.is_some();
    let is_open = if !recovery.is_examined || !has_recovered {
        false
    } else if recovery.kind == Some(ExperimentKind::IdleConnections) {
        !idle::examine(&find_health(recovery, context), from, step, context)
    } else {
        // The wait can take a minute, and a second one would say nothing new.
        let is_first = step.earlier_faults() == 0 && !has_occurred_before(&input.key, context);
        is_first && hangs::are_possible(&find_health(recovery, context), from, context)
    };
    if !is_open {
        stop(input, step, context);
    }
}

/// Returns whether an earlier cycle has had the fault of a step.
fn has_occurred_before(key: &StepKey, context: &Context<'_>) -> bool {
    let name = format!("{}/{}", key.phase, key.step);
    context.run.status.as_ref().is_some_and(|status| status.tested_faults.contains_key(&name))
}

fn stored_judgment(step: &StepStatus) -> Option<Judgment> {
    let ExperimentResult { recovery, uncertainty, effect, .. } = step.experiment();
    match (recovery.seconds, &recovery.symptom, uncertainty) {
        (Some(seconds), ..) => Some(Judgment::Recovered(seconds)),
        (_, Some(symptom), _) => Some(Judgment::NotRecovered(symptom.clone())),
        // After a disturbed outage, the next part still needs a recovered load.
        (.., Some(Uncertainty::Disturbed(cause))) if effect.outage.is_none() && effect.hang.is_none() => {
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
    let kind = input.plan.experiment_kind();
    if kind == Some(ExperimentKind::ReplaceDependency)
        && result.failure.take_if(|it| it.reason == Reason::NotRecovered).is_some()
    {
        let cause = "the new pods of the dependency didn't get ready".into();
        result.experiment_mut().uncertainty = Some(Uncertainty::Disturbed(cause));
        return Some(result);
    }
    let has_failed = result.failure.as_ref().is_some_and(|it| !(is_stopped && it.reason == Reason::Aborted));
    if has_failed {
        return Some(result);
    }
    let fault = StepFault::from_outputs(&result.outputs);
    let Some((recovery, fault)) = input.plan.load_recovery.as_ref().zip(fault) else { return Some(result) };
    // An outage that the step has ended itself is complete, and its recovery is still open.
    let is_cut_short =
        is_stopped && (recovery.min_duration.is_none() || input.cause.is_some() || is_stopping_after_failure(step));
    let period = find_period(input, recovery, fault, &result.outputs, step, context);
    if let Some(period) = period
        && recovery.is_outage()
        && !is_cut_short
    {
        outage::complete(recovery, step, &result.outputs, (fault.injected_at, period.from), context);
    }
    let unready = result.outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
    let targets = Targets { names: &faults::target_pods(&result.outputs), is_unready: unready > Some(0.0) };
    let judgment = stored_judgment(step)
        .or_else(|| Some(judge(recovery, period?, targets, step, context)))
        .unwrap_or(Judgment::Waiting);
    let subject = recovery.load.as_ref().map_or_else(|| "the service".into(), |load| format!("load {load}"));
    let own = step.experiment().clone();
    let experiment = result.experiment.get_or_insert_default();
    (experiment.kind, experiment.recovery, experiment.uncertainty) = (recovery.kind, own.recovery, own.uncertainty);
    (experiment.effect.unready_at, experiment.effect.outage, experiment.effect.hang) =
        (own.effect.unready_at, own.effect.outage, own.effect.hang);
    experiment.effect.peers = experiment.effect.peers.take().or_else(|| name_dependency(input, step, context));
    if kind == Some(ExperimentKind::IdleConnections) {
        let has_figures = result.outputs.contains_key(InjectStep::HAD_EFFECT);
        idle::complete(&mut experiment.effect, own.effect.stale_requests, has_figures);
    }
    match judgment {
        Judgment::Waiting if !is_cut_short => {
            step.outputs.extend(result.outputs.remove_entry(InjectStep::INJECTED_AT));
            step.running_at.get_or_insert(fault.injected_at);
            (step.has_started, step.ready) = (true, input.plan.background);
            set_message(step, Reason::None, &format!("waiting until {subject} has recovered"));
            return None;
        }
        // The shortfall of the injection explains more.
        Judgment::Waiting => {
            experiment.effect.shortfall.get_or_insert(format!("its phase ended before {subject} had recovered"));
        }
        Judgment::Silent => {
            result.outputs.insert(InjectStep::HAD_EFFECT.into(), OutputValue::Bool(false));
            let cause = match (&recovery.monitor, &recovery.load) {
                (None, Some(load)) => format!("load {load} sent no requests, so its recovery wasn't tested"),
                _ => "no inspector measured the connections, so the recovery wasn't tested".into(),
            };
            experiment.effect.shortfall.get_or_insert(cause);
        }
        Judgment::Disturbed(cause) => experiment.uncertainty = Some(Uncertainty::Disturbed(cause)),
        Judgment::Recovered(seconds) => {
            experiment.recovery.seconds = Some(seconds);
            note_missing_evidence(experiment, recovery, step, context);
        }
        Judgment::NotRecovered(symptom) => {
            let fault = faults::title(&step.name, experiment);
            let has_several = context.run.status.as_ref().is_some_and(|status| status.loads.len() > 1);
            let named = if has_several { recovery.load.as_deref() } else { None };
            let waited = period.map_or_default(|period| period.until - period.from);
            let message = sentence::not_recovered(named, &fault, &result.outputs, waited, &symptom);
            (experiment.recovery.symptom, experiment.uncertainty) = (Some(symptom), None);
            result.failure = Some(Failure { reason: Reason::NotRecovered, message, ..Failure::default() });
        }
    }
    Some(result)
}

/// Returns the dependency of a fault that doesn't act on connections itself.
fn name_dependency(input: &StepInput<'_>, step: &StepStatus, context: &Context<'_>) -> Option<String> {
    match input.plan.experiment_kind()? {
        ExperimentKind::Crash => crashes::find_outage(step, context)?.experiment().effect.peers.clone(),
        ExperimentKind::ReplaceDependency => {
            let owner =
                serde_json::from_value::<Owner>(input.plan.action.injection()?["target"]["owner"].clone()).ok()?;
            Some(format!("{}/{}", owner.kind.to_lowercase(), owner.name))
        }
        _ => None,
    }
}

/// Adds the shortfall of a fault from which nothing could have shown a recovery.
fn note_missing_evidence(
    experiment: &mut ExperimentResult,
    recovery: &LoadRecovery,
    step: &StepStatus,
    context: &Context<'_>,
) {
    let health = find_health(recovery, context);
    let is_noticed = health.unhealthy_at > step.started_at.map(|at| at.timestamp_millis());
    match (&recovery.monitor, &recovery.load) {
        _ if is_noticed || health.jobs.is_some() || experiment.kind == Some(ExperimentKind::IdleConnections) => {}
        (Some(monitor), _) => {
            if experiment.kind.is_some_and(ExperimentKind::is_of_network)
                && !calls::recovery::has_usual_traffic(monitor, context)
            {
                let cause = "the pods have no regular traffic with a dependency, so the recovery wasn't tested";
                experiment.effect.shortfall.get_or_insert(cause.into());
            }
        }
        (None, Some(load)) => note_unnoticed(experiment, load, context),
        (None, None) => {}
    }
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

/// Returns `None` while the time to recover from a crash hasn't started.
fn find_period(
    input: &StepInput<'_>,
    recovery: &LoadRecovery,
    fault: StepFault,
    outputs: &Outputs,
    step: &mut StepStatus,
    context: &mut Context<'_>,
) -> Option<Period> {
    let timeout = recovery.timeout.as_chrono();
    if recovery.kind == Some(ExperimentKind::Crash) {
        context.wake(context.now + judgment::CHECK_INTERVAL);
        let from = crash::find_start(fault.injected_at, outputs, step, context)?;
        return Some(Period { from, until: from + timeout });
    }
    // New pods of a careful repair or of a dependency must be ready first.
    let awaits_pods =
        input.plan.repair == Some(RepairRole::Replacement) || recovery.kind == Some(ExperimentKind::ReplaceDependency);
    let end = if awaits_pods { InjectStep::TIME_TO_RECOVER } else { InjectStep::ACTIVE_SECONDS };
    let active = outputs.get(end).and_then(OutputValue::as_number);
    let active =
        active.and_then(|seconds| TimeDelta::from_std(std::time::Duration::try_from_secs_f64(seconds).ok()?).ok());
    let ended_at = fault.injected_at + active.unwrap_or_default().min(TimeDelta::days(365));
    if !recovery.lasts_until_recovery() {
        return Some(Period { from: ended_at, until: ended_at + timeout });
    }
    // The reset at the end cures any client.
    let from = fault.injected_at + recovery.pause.as_chrono();
    let last_chance = (ended_at - TimeDelta::seconds(health::HEALTHY_SECONDS.into())).max(from);
    Some(Period { from, until: last_chance.min(from + timeout) })
}
