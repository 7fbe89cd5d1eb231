//! Time in which the operator could not start the steps of a phase. The system under test doesn't cause it, so it extends the timeouts.

use chrono::{DateTime, TimeDelta, Utc};

use super::outages;
use crate::{Context, attempt_key};
use soak_api::{
    Reason,
    checkpoint::{PhaseStatus, SectionStatus, StepState, StepStatus},
    spec::step::{Awaits, Runner},
};
use soak_plan::{
    StepKey, StepObservation,
    run::{PhasePlan, StepPlan},
};

/// Time within which a step usually starts.
pub(crate) const USUAL_START_TIME: TimeDelta = TimeDelta::seconds(5);
/// Maximum time to wait for a step to start after a timeout has expired.
const START_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Extends the deadlines by the time during which the operator could not start steps.
pub(crate) fn extend_deadlines(
    plans: &[PhasePlan],
    section: &mut SectionStatus,
    key: &StepKey,
    is_suspended: bool,
    context: &mut Context<'_>,
) {
    let Some(phase) = section.phases.last_mut() else { return };
    let Some(plan) = plans.iter().find(|plan| plan.name == phase.name && phase.outcome.is_none()) else { return };
    let (mut has_delayed_step, mut has_other_step, mut waits_for_system) = (false, false, false);
    for (step_plan, status) in plan.steps.iter().zip(&phase.steps).filter(|(_, status)| is_unfinished(status)) {
        let observation = context.observations.steps.get(&attempt_key(plan, status, key));
        let step =
            UnfinishedStep { plan: step_plan, status, observation: observation.unwrap_or(&StepObservation::Unknown) };
        let is_delayed = step.starting_since(context).is_some_and(|since| {
            phase.delayed_at.is_some() || status.lost_attempts > 0 || context.has_reached(since + USUAL_START_TIME)
        });
        if step.is_awaited() {
            has_delayed_step |= is_delayed;
            has_other_step |= !is_delayed;
            waits_for_system |= step.waits_for_system();
        }
    }
    if has_delayed_step && !has_other_step && !is_suspended {
        let changes = phase.steps.iter().flat_map(|step| [step.started_at, step.finished_at]).flatten();
        let since = changes.fold(phase.started_at.max(context.now - USUAL_START_TIME), Ord::max);
        phase.delayed_at.get_or_insert(since.min(context.now));
    } else if let Some(since) = phase.delayed_at.take().filter(|_| !waits_for_system) {
        for deadline in phase.deadline.iter_mut().chain([&mut section.deadline]).filter(|at| since < **at) {
            *deadline += context.now - since;
        }
    }
}

/// Returns whether to postpone an expired timeout. The delayed steps may still start, which extends the `deadline`.
pub(crate) fn delays_timeout(phase: &PhaseStatus, deadline: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    phase.delayed_at.is_some_and(|since| since < deadline)
        && phase.steps.iter().all(|step| step.state.is_final() || step.reason != Reason::ClusterUnreachable)
        && !context.has_reached(deadline + START_TIMEOUT)
}

/// Returns whether the API server can delay the start of a step. The response time of an HTTP server is a property of the system under test.
pub(crate) fn starts_through_api_server(step: &StepPlan) -> bool {
    !matches!(step.action.behavior().runner, Runner::Engine | Runner::Server)
}

/// Returns whether a step is running or waiting for an attempt.
fn is_unfinished(step: &StepStatus) -> bool {
    !step.state.is_final() && (step.started_at.is_some() || step.blocked_at.is_some() || step.due_at.is_some())
}

struct UnfinishedStep<'a> {
    plan: &'a StepPlan,
    status: &'a StepStatus,
    observation: &'a StepObservation,
}

impl UnfinishedStep<'_> {
    /// Returns whether the phase can't continue without the step.
    fn is_awaited(&self) -> bool {
        self.status.state == StepState::Stopping || self.plan.timing.is_none() && !self.status.ready
    }

    /// Returns whether a `wait` or `apply` step still waits for its object. The phase would then have waited even without the delay.
    fn waits_for_system(&self) -> bool {
        self.plan.action.behavior().awaits != Awaits::Work
            && matches!(self.observation, StepObservation::Running { .. })
    }

    /// Returns the time at which the operator began trying to start the step, or `None` if the API server has responded.
    fn starting_since(&self, context: &Context<'_>) -> Option<DateTime<Utc>> {
        let status = self.status;
        if status.state == StepState::Waiting {
            return match status.blocked_at {
                Some(since) => (status.reason == Reason::ClusterUnreachable).then_some(since),
                None => status.started_at.filter(|_| status.lost_attempts > 0),
            };
        }
        let is_starting = match (&self.plan.action, self.observation) {
            _ if !starts_through_api_server(self.plan) => false,
            (
                _,
                StepObservation::Absent
                | StepObservation::RequestFailed { .. }
                | StepObservation::NotStarted
                | StepObservation::ResultUnknown,
            ) => true,
            // The injection exists, but its requests fail.
            (action, StepObservation::Pending { .. }) if action.injection().is_some() => return status.started_at,
            _ if outages::is_outdated(status, context) => true,
            (_, observation) => matches!(observation, StepObservation::Unknown | StepObservation::Searching),
        };
        status.started_at.filter(|_| is_starting && status.running_at.is_none())
    }
}
