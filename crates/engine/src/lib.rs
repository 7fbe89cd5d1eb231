//! State machines that decide what a run, an injection, a schedule or a search does next.
//!
//! [`decide`] receives the parsed spec ([`Plan`]), the status, the [`Observations`] and the time. It returns the new status,
//! the [`Effect`]s to perform after that status is stored, and the time of the next decision. This crate does no I/O, reads no
//! clock and uses no random numbers, so tests can set the time and every observation.
//!
//! Start reading in [`run`], which advances through sections. A section advances through phases, and a phase through attempts of
//! steps.
//!
//! This crate may use `soak-plan`, `soak-expr`, `soak-findings`, `soak-analysis` and `soak-api`.

mod busy_node;
mod calls;
mod crashes;
mod evidence;
mod faults;
pub mod injection;
pub mod monitor;
mod roles;
pub mod schedule;
pub mod search;
mod signals;
mod time;

mod loads;
mod run;
mod verdict;

#[cfg(test)]
mod tests;

use chrono::{DateTime, TimeDelta, Utc};
use std::collections::BTreeMap;

use soak_api::{
    Backoff, Condition, ConditionStatus, Reason, RunState, SoakRun,
    checkpoint::{Cause, CheckpointError, Failure, StepStatus, Termination},
    status::{condition, test_plan::TestPlan},
    text,
};
use soak_expr::Scope;
use soak_plan::{
    Effect, ObjectEvent, ObjectEventType, Observations, Plan, PlanError, StepKey, Validation, monitor::MonitorPlan,
    protocol::observations::CATCH_UP_TIME, run::PhasePlan,
};

pub use run::planning::{Obstacle, Planning};
pub use verdict::checks::{baseline, leaks::inspections};
pub use verdict::{FinalStatus, Summary, final_status, summarize};

/// Next status of an object and the effects to perform.
#[derive(Clone, Debug)]
pub struct Decision<S = RunState, E = Effect> {
    /// Status to store. The write must use the resourceVersion of the object for which the decision was made.
    pub status: S,
    /// Effects to perform after the status is stored.
    pub effects: Vec<E>,
    /// Time of the next decision if nothing else changes.
    pub wake_at: Option<DateTime<Utc>>,
}

/// Decides what a run does next.
///
/// The decision is idempotent: with the returned status and the same observations, the status stays the same. A status that
/// equals the stored one needs no write.
pub fn decide(
    plan: Result<&Plan, &PlanError>,
    run: &SoakRun,
    observations: &Observations,
    now: DateTime<Utc>,
) -> Decision {
    let mut status = run.status.clone().unwrap_or_default();
    let mut context = Context::new(run, observations, now);
    match (status.checkpoint_error.clone(), plan) {
        (Some(CheckpointError::Newer(_)), _) => run::conditions::require_upgrade(&mut status, &context),
        (Some(CheckpointError::Unreadable), _) if !status.phase.is_final() => {
            run::fail_unreadable(&mut status, &mut context);
        }
        (_, Ok(plan)) => run::advance(plan, &mut status, &mut context),
        (_, Err(error)) => run::reject_spec(error, &mut status, &mut context),
    }
    run::notifications::update(&mut status, &mut context);
    Decision { status, effects: context.effects, wake_at: context.wake_at }
}

/// Decides what a run does while its template, or the permission to read it, is missing.
pub fn wait_for_template(
    run: &SoakRun,
    missing: &ObjectEvent,
    observations: Observations,
    now: DateTime<Utc>,
) -> Decision {
    let validation = Validation::NotYet { reason: missing.reason.as_str().into(), message: missing.message.clone() };
    let observations = Observations { validation: Some(validation), ..observations };
    let mut status = run.status.clone().unwrap_or_default();
    let mut context = Context::new(run, &observations, now);
    run::wait_for_template(missing, &mut status, &mut context);
    run::notifications::update(&mut status, &mut context);
    Decision { status, effects: context.effects, wake_at: context.wake_at }
}

/// Decides what a run does while its `spec.test` has no plan.
pub fn wait_for_plan(run: &SoakRun, planning: &Planning, observations: Observations, now: DateTime<Utc>) -> Decision {
    let not_yet = |it: &Obstacle| Validation::NotYet { reason: it.reason.clone(), message: it.message.clone() };
    let observations = Observations { validation: planning.obstacle.as_ref().map(not_yet), ..observations };
    let mut status = run.status.clone().unwrap_or_default();
    let mut context = Context::new(run, &observations, now);
    run::planning::wait(planning, &mut status, &mut context);
    run::notifications::update(&mut status, &mut context);
    Decision { status, effects: context.effects, wake_at: context.wake_at }
}

/// Returns the number of the run attempt that the next decision belongs to.
pub fn run_attempt(run: &SoakRun) -> u32 {
    let Some(status) = &run.status else { return 1 };
    let is_rerun = status.phase.is_final() && status.rerun_token != run.spec.rerun_token;
    status.attempt + u32::from(status.queued_at.is_none() || is_rerun)
}

/// Number of conditions of steps after which a decision ends. Each can take a second, and a decision that takes minutes is discarded.
const MAX_CONDITIONS: usize = 32;

/// Inputs and results of one decision. All state machines of a run share it.
struct Context<'a> {
    run: &'a SoakRun,
    observations: &'a Observations,
    now: DateTime<Utc>,
    effects: Vec<Effect>,
    wake_at: Option<DateTime<Utc>>,
    /// Size of all outputs of the current section as JSON.
    output_bytes: usize,
    /// Number of conditions of steps that this decision has evaluated.
    evaluated_conditions: usize,
    /// State of the loads, as their steps and conditions see it.
    loads: loads::View,
    /// Whether a `sleep` step that pauses the loads must continue.
    prolongs_pause: bool,
    /// Times in which other programs have starved the pods.
    overloads: busy_node::Overloads,
    /// Times in which others have disturbed the service.
    disturbances: evidence::changes::Disturbances,
}

impl<'a> Context<'a> {
    fn new(run: &'a SoakRun, observations: &'a Observations, now: DateTime<Utc>) -> Self {
        Self {
            run,
            observations,
            now,
            effects: Vec::new(),
            wake_at: None,
            output_bytes: 0,
            evaluated_conditions: 0,
            loads: loads::View::default(),
            prolongs_pause: false,
            overloads: busy_node::Overloads::default(),
            disturbances: evidence::changes::Disturbances::default(),
        }
    }

    /// Returns the plan of the run if it is a test. The status has it before the first step starts.
    fn test_plan(&self) -> Option<&'a TestPlan> {
        self.run.status.as_ref()?.test_plan.as_deref()
    }

    /// Requests an effect, unless it was requested already.
    fn request(&mut self, effect: Effect) {
        if !self.effects.contains(&effect) {
            self.effects.push(effect);
        }
    }

    /// Schedules the next decision for `at` or earlier.
    fn wake(&mut self, at: DateTime<Utc>) {
        self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// Returns whether `at` has passed. Otherwise, schedules a decision for that time.
    fn has_reached(&mut self, at: DateTime<Utc>) -> bool {
        let reached = at <= self.now;
        if !reached {
            self.wake(at);
        }
        reached
    }

    /// Returns the time until which observations can be older than an outage of the API server, unless it has passed.
    fn outdated_until(&self) -> Option<DateTime<Utc>> {
        self.observations.outages.ended_at().map(|at| at + CATCH_UP_TIME).filter(|until| *until > self.now)
    }

    /// Returns the time at which the latest restart of the operator, or the latest outage of its API server, ended.
    fn resumed_at(&self) -> Option<DateTime<Utc>> {
        self.observations.since.max(self.observations.outages.ended_at())
    }

    /// Counts conditions that are about to be evaluated. Returns false if the next decision must evaluate them.
    fn may_evaluate(&mut self, conditions: usize) -> bool {
        if conditions > 0 && self.evaluated_conditions >= MAX_CONDITIONS {
            self.wake(self.now);
            return false;
        }
        self.evaluated_conditions += conditions;
        true
    }

    fn emit_event(&mut self, type_: ObjectEventType, reason: &str, message: impl Into<String>) {
        self.effects.push(Effect::EmitEvent(ObjectEvent { type_, reason: reason.into(), message: message.into() }));
    }

    fn is_deleting(&self) -> bool {
        self.run.metadata.deletion_timestamp.is_some()
    }
}

/// Sets a condition. The time of its last transition changes only with its status.
fn set_condition(
    conditions: &mut Vec<Condition>,
    type_: &str,
    status: ConditionStatus,
    reason: &Reason,
    message: &str,
    generation: i64,
    now: DateTime<Utc>,
) {
    let new = Condition {
        type_: type_.into(),
        status,
        observed_generation: generation,
        last_transition_time: now,
        reason: reason.to_string(),
        message: text::cut(message, 1_024),
    };
    condition::set(conditions, new);
}

/// Returns the delay before the next attempt. It starts with `first` and doubles with each failure, up to five minutes.
fn backoff(first: TimeDelta, failures: u32) -> TimeDelta {
    let backoff = Backoff { first: first.to_std().unwrap_or_default(), longest: std::time::Duration::from_mins(5) };
    TimeDelta::from_std(backoff.after(failures)).unwrap_or_default()
}

/// Sets the reason for which the run ends, unless the run has one already.
pub(crate) fn terminate(status: &mut RunState, reason: impl Into<Reason>, message: &str, context: &Context<'_>) {
    terminate_for(Cause::Other, status, reason.into(), message, context);
}

/// Does the same as [`terminate`] if one part of the run is the cause.
pub(crate) fn terminate_for(cause: Cause, status: &mut RunState, reason: Reason, message: &str, context: &Context<'_>) {
    if status.termination.is_none() {
        status.termination = Some(Termination { reason, message: text::cut(message, 1_024), cause, at: context.now });
    }
}

/// Data of the current section that its phases need.
pub(crate) struct SectionContext<'a> {
    /// Key of the section. Phase, step and attempt are empty.
    pub key: StepKey,
    pub scope: &'a Scope,
    pub roles: &'a BTreeMap<String, String>,
    pub monitors: &'a [MonitorPlan],
    /// Faults of the current phase that are skipped or repeated.
    pub changes: run::phase::adaptive::Changes,
    /// Whether the phase uses `scope`.
    pub evaluates_expressions: bool,
    /// Failure for which the section must stop.
    pub stop_reason: Option<&'a Failure>,
    /// Whether the run is suspended, so that no steps start.
    pub suspended: bool,
}

/// Returns the key of a step's current attempt.
pub(crate) fn attempt_key(plan: &PhasePlan, step: &StepStatus, section: &StepKey) -> StepKey {
    StepKey { phase: plan.name.clone(), step: step.name.clone(), attempt: step.attempt, ..section.clone() }
}
