//! Wait of an `inject` step until a load has recovered from its fault. Only the run sees the load, so the injection can't judge this.

mod growth;
mod hangs;
mod outage;
mod sentence;

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{StepInput, set_message, stop};
use crate::{
    Context, faults,
    loads::health::{self, Symptom},
};
use soak_api::{
    Reason,
    checkpoint::{Failure, LoadHealth, OutputValue, StepFault, StepState, StepStatus},
    findings::Dependency,
    spec::step::InjectStep,
};
use soak_plan::{
    StepResult,
    run::{LoadRecovery, RepairRole, Trouble},
};

/// Time by which the ticks of a load that sends can be late.
const TICK_DELAY: TimeDelta = TimeDelta::seconds(30);

/// Output with the time for which a healthy load has waited for a target, until the result replaces it.
const UNREADY_SECONDS: &str = "unreadySeconds";

/// Maximum number of kinds of symptoms that a step keeps.
const MAX_SYMPTOM_KINDS: usize = 4;

type Outputs = BTreeMap<String, OutputValue>;

enum Judgment {
    Waiting,
    /// The load has recovered after this many seconds.
    Recovered(f64),
    /// The timeout has passed, and this is still wrong.
    NotRecovered(String),
    /// The load has not sent enough for a judgment.
    Silent,
}

/// Time in which a load must recover.
#[derive(Clone, Copy)]
struct Period {
    from: DateTime<Utc>,
    until: DateTime<Utc>,
}

/// Ends a fault that lasts until the recovery, once that is decided. Its outputs keep the judgment until the result arrives.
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
    if !recovery.trouble.lasts_until_recovery() {
        return;
    }
    if !step.outputs.contains_key(InjectStep::LOAD_RECOVERY) {
        let period = Period { from: fault.injected_at, until: fault.injected_at + recovery.timeout.as_chrono() };
        let (name, value) = match judge(recovery, period, is_unready, step, context) {
            Judgment::Recovered(seconds) => (InjectStep::LOAD_RECOVERY, OutputValue::Number(seconds)),
            Judgment::NotRecovered(symptom) => (InjectStep::LOAD_SYMPTOM, OutputValue::Text(symptom)),
            Judgment::Waiting | Judgment::Silent => return,
        };
        step.outputs.insert(name.into(), value);
    }
    // The wait takes a minute, and a second one would say nothing new.
    let is_first = input.key.cycle <= 1 && step.earlier_faults() == 0;
    let is_examined = recovery.is_examined && is_first && step.outputs.contains_key(InjectStep::LOAD_RECOVERY);
    let health = context.loads.health.get(&recovery.load).filter(|_| is_examined);
    if !health.is_some_and(|health| hangs::are_possible(health, fault.injected_at)) {
        stop(input, step, context);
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
        outage::complete(recovery, step, &mut result.outputs, (fault.injected_at, period.from), context);
    }
    let unready = result.outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
    let judgment = match (step.outputs.get(InjectStep::LOAD_RECOVERY), step.outputs.get(InjectStep::LOAD_SYMPTOM)) {
        (Some(OutputValue::Number(seconds)), _) => Judgment::Recovered(*seconds),
        (_, Some(OutputValue::Text(symptom))) => Judgment::NotRecovered(symptom.clone()),
        _ => judge(recovery, period, unready > Some(0.0), step, context),
    };
    let load = &recovery.load;
    match judgment {
        Judgment::Waiting if !is_stopped => {
            step.outputs.extend(result.outputs.remove_entry(InjectStep::INJECTED_AT));
            step.running_at.get_or_insert(fault.injected_at);
            (step.has_started, step.ready) = (true, input.plan.background);
            set_message(step, Reason::None, &format!("waiting until load {load} has recovered"));
            return None;
        }
        Judgment::Waiting => add_shortfall(&mut result, format!("its phase ended before load {load} had recovered")),
        Judgment::Silent => {
            result.outputs.insert(InjectStep::HAD_EFFECT.into(), OutputValue::Bool(false));
            add_shortfall(&mut result, format!("load {load} sent no requests, so its recovery wasn't tested"));
        }
        Judgment::Recovered(seconds) => {
            result.outputs.insert(InjectStep::LOAD_RECOVERY.into(), OutputValue::Number(seconds));
            let unhealthy_at = context.loads.health.get(load).and_then(|it| it.unhealthy_at);
            let was_noticed = unhealthy_at > step.started_at.map(|at| at.timestamp_millis());
            // A service whose requests use a dependency and notice nothing tolerates the fault.
            let is_tolerated = result.outputs.contains_key(InjectStep::PEERS)
                && Dependency::read(&result.outputs).iter().any(|dependency| dependency.is_used);
            if !was_noticed
                && !is_tolerated
                && matches!(recovery.trouble, Trouble::Connections(_) | Trouble::OtherNetwork)
            {
                // The shortfall of the injection says why, for example that the target has no connection.
                let cause = match result.outputs.get(InjectStep::SHORTFALL) {
                    Some(OutputValue::Text(shortfall)) => shortfall.clone(),
                    _ => format!("load {load} never noticed it"),
                };
                let message = format!(
                    "{cause}, so the recovery wasn't tested; if the service has dependencies, send a request that needs them"
                );
                result.outputs.insert(InjectStep::SHORTFALL.into(), OutputValue::Text(message));
            }
        }
        Judgment::NotRecovered(symptom) => {
            let fault = faults::title(recovery.trouble, &step.name, &result.outputs);
            let has_several = context.run.status.as_ref().is_some_and(|status| status.loads.len() > 1);
            let named = has_several.then_some(load.as_str());
            let message = sentence::not_recovered(named, &fault, &result.outputs, period.until - period.from, &symptom);
            result.outputs.insert(InjectStep::LOAD_SYMPTOM.into(), OutputValue::Text(symptom));
            for name in [InjectStep::BUSY_NODE, InjectStep::SYMPTOM_KINDS] {
                result.outputs.extend(step.outputs.remove_entry(name));
            }
            result.failure = Some(Failure { reason: Reason::NotRecovered, message, ..Failure::default() });
        }
    }
    Some(result)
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
    if !recovery.trouble.lasts_until_recovery() {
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
            step.outputs.insert(UNREADY_SECONDS.into(), OutputValue::Number(seconds(health.judged_until)));
        }
        // After an outage of the operator, the ticks can show a recovery that came too late.
        Some(at) if at > until => return Judgment::NotRecovered("it had not recovered yet".into()),
        Some(at) => {
            let unready = step.outputs.get(UNREADY_SECONDS).and_then(OutputValue::as_number);
            return Judgment::Recovered(seconds(at).max(unready.unwrap_or(0.0)));
        }
        None => {}
    }
    let symptom = health::find_symptom(health);
    if let Some(symptom) = symptom.as_ref().filter(|_| health.judged_until >= from + window) {
        note_symptom(step, symptom);
    }
    if health.judged_until >= until + window {
        let delay = if let Some(Symptom::Slow { p95, .. }) = symptom { p95 } else { f64::INFINITY };
        let (overloads, time) = (&context.overloads, [from, until].into());
        if overloads.explain(None, time, delay)
            || symptom.as_ref().is_some_and(Symptom::is_delay) && overloads.excuses_delay(time)
        {
            step.outputs.insert(InjectStep::BUSY_NODE.into(), OutputValue::Bool(true));
        }
        return Judgment::NotRecovered(sentence::symptom(symptom));
    }
    let silent_at = context.resumed_at().map_or(period.until, |at| at.max(period.until)) + TICK_DELAY;
    if context.has_reached(silent_at) { Judgment::Silent } else { Judgment::Waiting }
}

/// Returns the kinds of symptoms that the load of a step has had, the latest one last.
pub(crate) fn symptom_kinds(step: &StepStatus) -> Vec<&str> {
    match step.outputs.get(InjectStep::SYMPTOM_KINDS) {
        Some(OutputValue::Text(kinds)) => kinds.split(',').collect(),
        _ => Vec::new(),
    }
}

fn note_symptom(step: &mut StepStatus, symptom: &Symptom) {
    let kind = symptom.kind();
    let mut kinds = symptom_kinds(step);
    kinds.retain(|known| *known != kind);
    kinds.push(kind);
    let latest = kinds[kinds.len().saturating_sub(MAX_SYMPTOM_KINDS)..].join(",");
    step.outputs.insert(InjectStep::SYMPTOM_KINDS.into(), OutputValue::Text(latest));
}

/// Adds a shortfall, unless the injection has one that explains more.
fn add_shortfall(result: &mut StepResult, message: String) {
    result.outputs.entry(InjectStep::SHORTFALL.into()).or_insert(OutputValue::Text(message));
}
