//! Handling of outages in the duration and the timeouts of a phase.
//!
//! Outages are downtime and failed requests of the operator. The system under test doesn't cause them.

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use crate::{
    Context,
    run::{phase::attempt_key, step},
};
use soak_api::{
    checkpoint::{PhaseStatus, SectionStatus, StepState, StepStatus},
    names::reason,
    spec::step::{Awaits, Runner},
};
use soak_plan::{
    StepKey, StepObservation,
    run::{PhasePlan, StepPlan, classify::is_outage},
};

/// Time within which a step usually starts. A longer delay counts as an outage.
const USUAL_START_TIME: TimeDelta = TimeDelta::seconds(5);
/// Maximum time to wait for a step to start after a timeout has expired.
const START_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Time that kubelets and controllers may need to reconnect after an outage of the API server.
pub(crate) const RECONNECT_TIME: TimeDelta = TimeDelta::minutes(1);

/// Records an outage in the current phase. Extends the deadlines by the time during which the operator could not start steps.
pub(crate) fn record(
    plans: &[PhasePlan],
    section: &mut SectionStatus,
    key: &StepKey,
    is_suspended: bool,
    context: &mut Context<'_>,
) {
    let Some(phase) = section.phases.last_mut() else { return };
    let outage_at = context.resumed_at().max(context.observations.request_failed_at);
    phase.had_outage |= outage_at.is_some_and(|at| phase.first_started_at < at.trunc_subsecs(3));
    let Some(plan) = plans.iter().find(|plan| plan.name == phase.name && phase.outcome.is_none()) else { return };
    let (mut has_delayed_step, mut has_other_step, mut waits_for_system) = (false, false, false);
    for (step_plan, status) in plan.steps.iter().zip(&phase.steps).filter(|(_, status)| is_unfinished(status)) {
        let observation = context.observations.steps.get(&attempt_key(plan, status, key));
        let step =
            UnfinishedStep { plan: step_plan, status, observation: observation.unwrap_or(&StepObservation::Unknown) };
        let is_delayed = step.starting_since(context).is_some_and(|since| {
            phase.delayed_at.is_some() || status.lost_attempts > 0 || context.has_reached(since + USUAL_START_TIME)
        });
        phase.had_outage |= is_delayed || step.has_outage(context) || step.may_wait_for_reconnect(context);
        if step.is_awaited() {
            // A new watch is outdated until its first list is complete.
            phase.had_outage |= step::is_outdated(status, context)
                && status.started_at.is_some_and(|at| context.has_reached(at + USUAL_START_TIME));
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

/// Returns whether a wait for monitors or watches counts as an outage.
pub(crate) fn is_evaluation_late(due_at: DateTime<Utc>, waits_for_system: bool, context: &mut Context<'_>) -> bool {
    context.outdated_until().is_some() || !waits_for_system && context.has_reached(due_at + USUAL_START_TIME)
}

/// Returns whether to postpone an expired timeout. The delayed steps may still start, which extends the `deadline`.
pub(crate) fn delays_timeout(phase: &PhaseStatus, deadline: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    phase.delayed_at.is_some_and(|since| since < deadline)
        && phase.steps.iter().all(|step| step.state.is_final() || step.reason != reason::CLUSTER_UNREACHABLE)
        && !context.has_reached(deadline + START_TIMEOUT)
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
                Some(since) => (status.reason == reason::CLUSTER_UNREACHABLE).then_some(since),
                None => status.started_at.filter(|_| status.lost_attempts > 0),
            };
        }
        let is_starting = match (&self.plan.action, self.observation) {
            // The response time of an HTTP server is a property of the system under test.
            (action, _) if matches!(action.behavior().runner, Runner::Engine | Runner::Server) => false,
            (
                _,
                StepObservation::Absent
                | StepObservation::RequestFailed { .. }
                | StepObservation::NotStarted
                | StepObservation::ResultUnknown,
            ) => true,
            // The injection exists, but its requests fail.
            (action, StepObservation::Pending { .. }) if action.injection().is_some() => return status.started_at,
            _ if step::is_outdated(status, context) => true,
            (_, observation) => matches!(observation, StepObservation::Unknown | StepObservation::Searching),
        };
        status.started_at.filter(|_| is_starting && status.running_at.is_none())
    }

    /// Returns whether a request of the step has failed, or the phase waits for the step while the step's cluster is unreachable.
    fn has_outage(&self, context: &Context<'_>) -> bool {
        let is_active = self.status.state == StepState::Active && !self.plan.action.is_internal();
        let has_failed_request = match self.observation {
            StepObservation::Finished(result) => result.had_outage,
            StepObservation::Absent | StepObservation::RequestFailed { .. } | StepObservation::ResultUnknown => {
                is_active
            }
            _ => false,
        };
        // An injection reports its outages itself, because its fault can make the cluster unreachable.
        let needs_cluster =
            self.status.state.is_live() && self.is_awaited() && !self.plan.action.runs_on_operator_cluster();
        let waits_for_cluster =
            self.status.state == StepState::Waiting && is_outage(&self.status.reason) && self.is_awaited();
        has_failed_request || waits_for_cluster || needs_cluster && self.has_cluster_outage(context)
    }

    /// Returns whether the step started soon after an outage of the operator's API server and is slow.
    fn may_wait_for_reconnect(&self, context: &Context<'_>) -> bool {
        let needs_controllers = !self.plan.action.is_internal() && self.plan.action.behavior().runner != Runner::Server;
        let times = self.status.started_at.zip(context.observations.reconnected_at);
        needs_controllers
            && self.is_awaited()
            && times.is_some_and(|(started_at, outage_at)| {
                started_at < outage_at + RECONNECT_TIME && started_at + USUAL_START_TIME < context.now
            })
    }

    /// Returns whether the step's cluster has been unavailable at any time since the attempt started.
    fn has_cluster_outage(&self, context: &Context<'_>) -> bool {
        let cluster = self.status.cluster.as_ref().and_then(|name| context.observations.clusters.get(name));
        let outage_end = cluster.and_then(|cluster| cluster.outage.as_ref()).map(|outage| outage.end.trunc_subsecs(3));
        outage_end > self.status.started_at || step::describe_lost_cluster(self.status, context).is_some()
    }
}
