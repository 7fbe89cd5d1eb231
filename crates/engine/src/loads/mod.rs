//! Loads: when their workers run, and how their ticks become results.
//!
//! A load in `spec.loads` and the load of a step differ only in when they are requested ([`Demand`]). [`workers`] keeps the requested
//! workers running, and [`ticks`] counts what they report. The status stores the results together with the number of each worker's last
//! tick, so a crash of the operator neither loses nor doubles a request. [`results`] passes them on to records and expressions, and
//! [`verdict`] judges them. [`operations`] keeps those that the comparison of a release needs, [`content`] the wrong responses,
//! and [`writes`] the fates of writes.
//!
//! This folder reads the steps in the state of a run, and can end the run. It uses no other folder.

mod content;
pub(crate) mod course;
pub(crate) mod health;
mod impact;
mod operations;
mod readiness;
mod responses;
mod results;
mod scripts;
mod ticks;
mod verdict;
mod workers;
mod writes;

use std::{collections::BTreeMap, sync::Arc};

use chrono::{DateTime, Utc};

use super::{Context, signals};
use soak_analysis::load::{MAX_NAMES, MAX_THRESHOLDS, OTHER, Tally, Tick};
use soak_api::{
    Reason, RunState,
    checkpoint::{
        Activation, Cause, LoadAttempt, LoadHealth, LoadResults, LoadStatus, PhaseStatus, SentSignal, Slot, StepState,
    },
};
use soak_expr::Condition;
use soak_plan::{
    Plan, StepKey, StepObservation, StepResult,
    run::{LoadPlan, ReleasePlan, StepPlan},
};

pub(super) use results::{describe_activity, variable};
pub(super) use ticks::find_failing_phase;
pub(super) use verdict::{Note, Unjudged, find_unjudged_failure, notes};

/// State of the loads, as the steps of the current phase see it.
#[derive(Default)]
pub(super) struct View {
    /// States of the `load` steps.
    pub steps: BTreeMap<StepKey, StepObservation>,
    /// Health of the loads of a test, and of those for whose recovery steps wait.
    pub health: BTreeMap<String, LoadHealth>,
    /// Whether a load is starting again after a suspension. No step starts until it is ready.
    pub are_resuming: bool,
    /// Time until which the results of all active loads are complete. Unset if no load is active.
    complete_until: Option<DateTime<Utc>>,
}

impl View {
    /// Returns whether conditions that were due at a time must wait for the ticks of that time.
    pub fn delays<'a>(&self, mut conditions: impl Iterator<Item = &'a Condition>, due_at: DateTime<Utc>) -> bool {
        !self.is_complete_at(due_at) && conditions.any(|it| it.references().any(|it| it.variable == "loads"))
    }

    fn is_complete_at(&self, time: DateTime<Utc>) -> bool {
        self.complete_until.is_none_or(|until| time <= until)
    }
}

/// Requested state of a load.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Demand {
    Send,
    /// The run is suspended, or a step pauses the loads.
    Pause,
    Stop,
}

/// One decision about an active load.
struct Decision<'a, 'c> {
    plan: &'a LoadPlan,
    step: &'a StepPlan,
    /// Release whose responses the load compares.
    release: Option<&'a ReleasePlan>,
    load: &'a mut LoadStatus,
    activation: &'a mut Activation,
    /// Results that this decision adds.
    added: LoadResults,
    /// Ticks that these results come from.
    ticks: Vec<Arc<Tick>>,
    /// Faults that have started in the current section.
    faults: &'a [impact::Fault],
    /// Signals of inspectors that have failed.
    signals: &'a [SentSignal],
    /// Phases that have started in the current section.
    phases: &'a [PhaseStatus],
    /// Number of further request names that the run can have.
    free_names: usize,
    /// Number of threshold conditions that the other loads leave to this one.
    free_conditions: usize,
    context: &'a mut Context<'c>,
}

/// Requests of one load that a decision has counted.
pub(crate) struct Counted<'a> {
    pub load: &'a str,
    pub results: LoadResults,
    /// Ticks that the results come from, oldest first. The results also include ticks that a node has rotated away.
    pub ticks: Vec<Arc<Tick>>,
    /// Second at which the last counted tick ended.
    pub until: Option<i64>,
    /// Whether no further requests follow.
    pub is_last: bool,
}

impl Counted<'_> {
    /// Hides the requests from the checks that select by time.
    pub(crate) fn clear(&mut self) {
        (self.results, self.ticks) = (LoadResults::default(), Vec::new());
    }
}

/// Advances all loads, and completes the results of a finished section.
pub(super) fn advance<'a>(plan: &'a Plan, status: &mut RunState, context: &mut Context<'_>) -> Vec<Counted<'a>> {
    context.loads = View::default();
    // The spec was changed. The pods of such a load are deleted as former workers.
    status.loads.retain(|load| plan.loads.iter().any(|it| it.name == load.name));
    if plan.loads.is_empty() {
        return Vec::new();
    }
    let counted = plan.loads.iter().filter_map(|load| advance_load(plan, load, status, context)).collect();
    let health = status.loads.iter().filter_map(|load| Some((load.name.clone(), *load.health.clone()?)));
    context.loads.health = health.collect();
    let finished_at = status.current_section.as_ref().filter(|it| it.loads.is_none()).and_then(|it| it.finished_at);
    if finished_at.is_some_and(|at| context.loads.is_complete_at(at)) {
        results::close_section(status);
    }
    counted
}

fn advance_load<'a>(
    plan: &Plan,
    load_plan: &'a LoadPlan,
    status: &mut RunState,
    context: &mut Context<'_>,
) -> Option<Counted<'a>> {
    let step = plan.load_step(&load_plan.name)?;
    let (key, demand) = find_demand(plan, load_plan, status, context);
    let attempt = key.as_ref().map(|key| LoadAttempt { section: key.section, cycle: key.cycle, attempt: key.attempt });
    let index = match status.loads.iter().position(|load| load.name == load_plan.name) {
        Some(index) => index,
        None if demand == Demand::Stop && key.is_none() => return None,
        None => {
            status.loads.push(new_status(plan, load_plan, status.test_plan.is_some()));
            status.loads.len() - 1
        }
    };
    let faults = impact::find_faults(plan, status);
    let free_names = free_names(plan, status);
    let others = status.loads.iter().filter(|load| load.name != load_plan.name);
    let used_conditions = scripts::count_conditions(others.flat_map(|load| load.thresholds.values()));
    let awaited = awaited_time(status);
    let load = &mut status.loads[index];
    load.is_unjudged = load.thresholds.is_empty() && !plan.judges(&load.name);
    let new = || Activation {
        step: attempt,
        slots: vec![Slot::default(); load_plan.workers as usize],
        requested_at: context.now,
        updated_at: context.now,
        ..Activation::default()
    };
    let mut activation = load.activation.take().or_else(|| (demand != Demand::Stop || key.is_some()).then(new))?;
    // The workers of an earlier attempt of the step must stop first.
    let (key, demand) = if activation.step == attempt { (key, demand) } else { (None, Demand::Stop) };
    let added = LoadResults::default();
    let mut decision = Decision {
        plan: load_plan,
        step,
        release: plan.release_of(&load_plan.name),
        load,
        activation: &mut activation,
        added,
        ticks: Vec::new(),
        faults: &faults,
        signals: status.alerts.as_ref().map_or(&[], |alerts| &alerts.signals),
        phases: status.current_section.as_ref().map_or(&[], |section| &section.phases),
        free_names,
        free_conditions: MAX_THRESHOLDS.saturating_sub(used_conditions),
        context,
    };
    let counted_until = decision.count_ticks(awaited);
    decision.check_workers();
    if demand == Demand::Send {
        decision.resume();
        decision.check_progress();
    }
    decision.meet(demand, &mut status.started_workers);
    let Decision { added, ticks, .. } = decision;
    if let Some(cores) = find_cores(&ticks, load.workers) {
        load.cores = cores;
    }
    load.totals.merge(&added);
    load.section.merge(&added);

    let has_workers = activation.workers().next().is_some();
    let is_done = activation.slots.iter().all(|slot| slot.is_done);
    let has_ended = !has_workers && (demand == Demand::Stop || activation.failure.is_some() || is_done);
    update_view(load, &activation, key.as_ref(), has_ended, &mut context.loads);
    let failure = if activation.step.is_none() { activation.failure.clone() } else { None };
    // A step must see the result first.
    let is_dropped = has_ended && key.is_none();
    load.activation = (!is_dropped).then_some(activation);
    // A script can exit because of the requests that don't count.
    let has_only_excused_failures = load.totals.excused.failures > 0 && load.totals.total().failures == 0;
    if let Some(failure) = failure {
        let load = load_plan.name.clone();
        let message = format!("load {load}: {}", failure.message);
        let cause = failure.cause.or(Cause::Load { load });
        match signals::describe_worst(status) {
            Some(signal) if has_only_excused_failures => {
                crate::terminate_for(
                    Cause::Signal,
                    status,
                    Reason::Inconclusive,
                    &format!("{signal}; {message}"),
                    context,
                );
            }
            _ => crate::terminate_for(cause, status, Reason::LoadFailed, &message, context),
        }
    }
    Some(Counted { load: &load_plan.name, results: added, ticks, until: counted_until, is_last: is_dropped })
}

/// Returns the cores that all workers have used, or `None` without ticks.
#[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
fn find_cores(ticks: &[Arc<Tick>], workers: u32) -> Option<f64> {
    let used: f64 = ticks.iter().map(|tick| tick.cpu as f64).sum();
    let time: f64 = ticks.iter().map(|tick| tick.until.saturating_sub(tick.from) as f64).sum();
    (time > 0.0).then(|| (100.0 * f64::from(workers) * used / time).round() / 100.0)
}

/// Returns what the run wants from a load, and the key of its step while that is live.
fn find_demand(
    plan: &Plan,
    load: &LoadPlan,
    status: &RunState,
    context: &mut Context<'_>,
) -> (Option<StepKey>, Demand) {
    let is_idle = find_end_of_idle_time(plan, status).is_some_and(|end| !context.has_reached(end));
    let is_paused = is_idle || status.suspended_at.is_some() || find_pause(plan, status).is_some();
    let send = if is_paused { Demand::Pause } else { Demand::Send };
    if plan.run_loads.iter().any(|step| step.path == load.name) {
        let is_over = status.termination.is_some() || status.load(&load.name).is_some_and(|load| load.is_over);
        return (None, if status.setup_completed && !is_over { send } else { Demand::Stop });
    }
    let find_step = || {
        let section = status.current_section.as_ref()?;
        let phase = section.phases.last()?;
        plan.step(section.section, &phase.name, &load.name)?.load.as_ref()?;
        let step = phase.steps.iter().find(|step| step.name == load.name && step.state.is_live())?;
        let key = section.step_key(status.attempt, phase, step);
        Some((Some(key), if step.state == StepState::Active { send } else { Demand::Stop }))
    };
    find_step().unwrap_or((None, Demand::Stop))
}

/// Returns the end of the pause with which an active fault begins.
fn find_end_of_idle_time(plan: &Plan, status: &RunState) -> Option<DateTime<Utc>> {
    let section = status.current_section.as_ref()?;
    let phase = section.phases.last()?;
    phase.steps.iter().filter(|step| step.state == StepState::Active).find_map(|step| {
        let recovery = plan.step(section.section, &phase.name, &step.name)?.load_recovery.as_ref()?;
        let pause = recovery.pause.as_chrono();
        (!pause.is_zero()).then_some(step.fault()?.injected_at + pause)
    })
}

/// Active `sleep` step that pauses the loads.
pub(crate) struct Pause {
    pub since: DateTime<Utc>,
    pub duration: soak_api::Duration,
    /// Whether it is part of a repair, in which the pods aren't expected to rest.
    pub is_repair: bool,
}

pub(crate) fn find_pause(plan: &Plan, status: &RunState) -> Option<Pause> {
    if status.loads.is_empty() {
        return None;
    }
    let section = status.current_section.as_ref()?;
    let phase = section.phases.last()?;
    phase.steps.iter().filter(|step| step.state == StepState::Active).find_map(|step| {
        let own = plan.step(section.section, &phase.name, &step.name).filter(|it| it.action.pauses_loads())?;
        Some(Pause { since: step.started_at?, duration: own.action.pause()?, is_repair: own.repair.is_some() })
    })
}

fn new_status(plan: &Plan, load: &LoadPlan, is_test: bool) -> LoadStatus {
    let requests = plan.request_names(load).into_iter().map(|name| (name.to_owned(), Tally::default())).collect();
    LoadStatus {
        name: load.name.clone(),
        generator: load.spec.generator(),
        workers: load.workers,
        expects_no_reply: load.spec.tcp.as_ref().is_some_and(|tcp| tcp.requests.iter().all(|it| it.expect.is_none())),
        health: (is_test || plan.awaits_recovery_of(&load.name)).then(Box::default),
        content: load.spec.checks_responses().then(Box::default),
        writes: writes::new(load.spec.writes()),
        totals: LoadResults { requests, ..LoadResults::default() },
        ..LoadStatus::default()
    }
}

fn free_names(plan: &Plan, status: &RunState) -> usize {
    let used = plan.loads.iter().map(|load| match status.load(&load.name) {
        Some(load) => load.totals.requests.keys().filter(|name| *name != OTHER).count(),
        None => plan.request_names(load).len(),
    });
    MAX_NAMES.saturating_sub(used.sum())
}

/// Returns the time until which the record of the section, or the conditions of a step, need the results.
fn awaited_time(status: &RunState) -> Option<DateTime<Utc>> {
    let section = status.current_section.as_ref()?;
    section.finished_at.or_else(|| section.phases.last()?.steps.iter().filter_map(|step| step.due_at).max())
}

fn update_view(load: &LoadStatus, activation: &Activation, key: Option<&StepKey>, has_ended: bool, view: &mut View) {
    if !has_ended {
        view.are_resuming |= activation.was_paused && !activation.is_ready && activation.failure.is_none();
        let until = activation.complete_until.unwrap_or_default();
        view.complete_until = Some(view.complete_until.map_or(until, |other| other.min(until)));
    }
    let message = activation.message.clone();
    let observation = if has_ended {
        let (failure, outputs) = (activation.failure.clone(), results::outputs(load));
        StepObservation::Finished(StepResult { failure, outputs, ..StepResult::default() })
    } else if activation.is_ready {
        StepObservation::Running { since: None, message }
    } else {
        StepObservation::Pending { reason: Reason::Starting, message }
    };
    view.steps.extend(key.map(|key| (key.clone(), observation)));
}

/// Returns whether all loads in `spec.loads` are ready for a cycle.
pub(super) fn are_ready(plan: &Plan, status: &RunState) -> bool {
    plan.run_loads
        .iter()
        .all(|step| status.load(&step.path).and_then(|it| it.activation.as_ref()).is_some_and(|it| it.is_ready))
}

/// Ends the loads after the last cycle. Returns whether they have stopped, so that their results are final.
pub(super) fn finish(status: &mut RunState) -> bool {
    status.loads.iter_mut().for_each(|load| load.is_over = true);
    have_stopped(status)
}

/// Returns whether the verdict waits for the last ticks.
pub(super) fn are_finishing(status: &RunState) -> bool {
    status.loads.iter().any(|load| load.is_over && load.activation.is_some())
}

pub(super) fn have_stopped(status: &RunState) -> bool {
    status.loads.iter().all(|load| load.activation.is_none())
}
