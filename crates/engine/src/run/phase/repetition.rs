//! Faults that repeat within a phase: entries of `injections` with an interval, and adaptive ones. Each repetition is a new attempt of the
//! same step. When the phase ends, the step describes all of them as one fault, from the first injection to the end of the last one.

use chrono::{DateTime, Utc};

use crate::{
    Context, SectionContext,
    run::{
        objects,
        step::{self, StepInput},
    },
};
use soak_analysis::content::MixUps;
use soak_api::{
    Reason,
    checkpoint::{OutputValue, Repetitions, StepState, StepStatus, TrackedObject},
    findings::{Effect, ExperimentResult},
    spec::step::InjectStep,
    status::injection::FaultFigures,
};

/// Resets a finished injection when its next repetition is due, and deletes its objects.
pub(super) fn restart_if_due(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    tracked: &mut [TrackedObject],
    section: &SectionContext<'_>,
    context: &mut Context<'_>,
) {
    let Some((timing, interval)) = input.plan.timing.and_then(|timing| Some((timing, timing.interval?))) else {
        return;
    };
    if !matches!(step.state, StepState::Succeeded | StepState::Skipped)
        || !timing.is_due(soak_plan::seed(context.run), section.key.cycle, &input.plan.path)
    {
        return;
    }
    let due_at = step.started_at.unwrap_or(context.now) + interval.as_chrono();
    let due_at = *step.repetitions.get_or_insert_default().next_at.get_or_insert(due_at);
    if section.suspended || !context.has_reached(due_at) {
        return;
    }
    restart(input, step, tracked, context);
}

/// Resets a finished step for its next fault, and deletes its objects.
pub(super) fn restart(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    tracked: &mut [TrackedObject],
    context: &Context<'_>,
) {
    objects::start_deletion_of_attempts(&input.key, step.attempt, tracked, context);
    let mut repetitions = step.repetitions.take().unwrap_or_default();
    (repetitions.next_at, repetitions.is_adaptive) = (None, input.plan.is_adaptive);
    add(step, &mut repetitions);
    *step = StepStatus { attempt: step.attempt, repetitions: Some(repetitions), ..step::new(input.plan) };
}

/// Replaces the result of the last repetition with that of all repetitions. A failed step keeps the times of the fault that failed.
pub(super) fn combine(step: &mut StepStatus, now: DateTime<Utc>) {
    let mut repetitions = step.repetitions.take().unwrap_or_default();
    let has_earlier_fault = repetitions.started_at.is_some();
    if has_earlier_fault && step.stop_requested_at.is_some() {
        // The end of the phase can come before the effect.
        step.outputs.remove(InjectStep::HAD_EFFECT);
        step.outputs.remove(InjectStep::SHORTFALL);
        step.experiment.iter_mut().for_each(|it| it.effect.shortfall = None);
    }
    add(step, &mut repetitions);
    if step.state == StepState::Failed {
        return step.outputs.extend(repetitions.outputs.remove_entry(InjectStep::INJECTIONS));
    }
    if repetitions.started_at.is_none() {
        return;
    }
    if step.state == StepState::Skipped {
        (step.state, step.reason, step.message) = (StepState::Succeeded, Reason::None, String::new());
    }
    (step.started_at, step.outputs) = (repetitions.started_at, repetitions.outputs);
    step.experiment = repetitions.experiment.or(step.experiment.take());
    step.running_at = step.fault().map(|fault| fault.injected_at);
    step.finished_at.get_or_insert(now);
    step.has_started |= has_earlier_fault;
}

/// Adds the fault of the current attempt, if it has one. The worst recovery and a missing effect win.
fn add(step: &StepStatus, repetitions: &mut Repetitions) {
    let Some(fault) = step.fault() else { return };
    repetitions.started_at = repetitions.started_at.or(step.started_at);
    let number = |name| step.outputs.get(name).and_then(OutputValue::as_number);
    let elapsed = step.failed_at().map_or(0.0, |end| (end - fault.injected_at).as_seconds_f64());
    repetitions.longest_seconds =
        repetitions.longest_seconds.max(number(InjectStep::TIME_TO_RECOVER).unwrap_or(elapsed));

    let count = repetitions.count();
    let outputs = &mut repetitions.outputs;
    let first = outputs.get(InjectStep::INJECTED_AT).and_then(OutputValue::as_time).unwrap_or(fault.injected_at);
    let had_no_effect = outputs.get(InjectStep::HAD_EFFECT) == Some(&OutputValue::Bool(false));
    let active = (fault.injected_at - first).as_seconds_f64() + number(InjectStep::ACTIVE_SECONDS).unwrap_or(0.0);
    let sum = |name: &&str| match (outputs.get(*name)?, step.outputs.get(*name)?) {
        (OutputValue::Integer(earlier), OutputValue::Integer(new)) => {
            Some(((*name).to_owned(), OutputValue::Integer(earlier.saturating_add(*new))))
        }
        _ => None,
    };
    let sums: Vec<_> = FaultFigures::COUNTS.iter().filter_map(sum).collect();
    outputs.extend(step.outputs.clone().into_iter().chain(sums));
    if let Some(new) = step.experiment.as_deref() {
        let combined =
            repetitions.experiment.take().map_or_else(|| new.clone(), |earlier| merge(*earlier, new.clone()));
        outputs.remove(InjectStep::SHORTFALL);
        outputs.extend(combined.outputs());
        repetitions.experiment = Some(combined.into());
    }
    outputs.insert(InjectStep::INJECTIONS.into(), OutputValue::Integer(count + 1));
    outputs.insert(InjectStep::INJECTED_AT.into(), OutputValue::Text(first.to_rfc3339()));
    outputs.insert(InjectStep::ACTIVE_SECONDS.into(), OutputValue::Number(active));
    if had_no_effect {
        outputs.insert(InjectStep::HAD_EFFECT.into(), OutputValue::Bool(false));
    }
    if let Some(recovery) = outputs.get_mut(InjectStep::TIME_TO_RECOVER) {
        *recovery = OutputValue::Number(repetitions.longest_seconds);
    }
}

/// Returns the result of two faults of one step. An uncertainty remains only if neither has a result.
fn merge(earlier: ExperimentResult, mut new: ExperimentResult) -> ExperimentResult {
    new.recovery.seconds = earlier.recovery.seconds.into_iter().chain(new.recovery.seconds).reduce(f64::max);
    // An earlier fault that found nothing to act on takes nothing from one that did.
    let has_found_peers = earlier.effect.peers.is_none() && new.effect.peers.is_some();
    new.effect = Effect {
        peers: new.effect.peers.or(earlier.effect.peers),
        shortfall: new.effect.shortfall.or(earlier.effect.shortfall.filter(|_| !has_found_peers)),
        hung_connections: new.effect.hung_connections.or(earlier.effect.hung_connections),
        stale_requests: new.effect.stale_requests.or(earlier.effect.stale_requests),
        mix_ups: MixUps::sum(new.effect.mix_ups.iter().chain(&earlier.effect.mix_ups)),
        unready_at: new.effect.unready_at,
        outage: new.effect.outage.or(earlier.effect.outage),
        hang: new.effect.hang.or(earlier.effect.hang),
    };
    if new.dependencies.is_empty() {
        new.dependencies = earlier.dependencies;
    }
    ExperimentResult { uncertainty: earlier.uncertainty.and(new.uncertainty), ..new }
}
