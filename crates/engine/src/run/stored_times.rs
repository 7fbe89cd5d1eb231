//! Corrects the times of a run that were written by an operator whose clock was ahead.

use crate::{
    backoff,
    run::{
        clock_skew::{limit, limit_all},
        section, step,
    },
};
use chrono::{DateTime, TimeDelta, Utc};
use soak_api::{
    RunState,
    checkpoint::{PhaseStatus, StepStatus},
};
use soak_plan::{
    Plan,
    run::{PhasePlan, StepPlan},
};

/// Corrects all times in the status of a run that affect its decisions.
pub(crate) fn correct(plan: &Plan, status: &mut RunState, now: DateTime<Utc>) {
    limit_all([&mut status.queued_at, &mut status.started_at, &mut status.suspended_at], now);
    limit_all(status.tracked_objects.iter_mut().map(|object| &mut object.deletion_requested_at), now);
    if let Some(ending) = &mut status.termination {
        limit(&mut ending.at, now);
    }
    limit_all([&mut status.next_cycle_at], now + plan.cooldown.as_chrono());
    if let (Some(hold), Some(duration)) = (&mut status.hold, plan.hold_on_failure) {
        limit(&mut hold.until, now + duration.as_chrono());
    }
    if let Some(alerts) = &mut status.alerts {
        limit_all(alerts.monitors.iter_mut().flat_map(|it| [&mut it.series_end, &mut it.recorded_until]), now);
        limit_all([&mut alerts.first_cycle_at, &mut alerts.cycle_due_at], now);
        limit_all([&mut alerts.renew_at], now + crate::monitor::MAX_RENEWAL_INTERVAL);
        for alert in &mut alerts.items {
            limit(&mut alert.since, now);
            limit_all([&mut alert.clear_since], now);
        }
    }
    let Some(section) = &mut status.current_section else { return };
    limit(&mut section.started_at, now);
    let latest_deadline = now + section::timeout(plan, section).as_chrono();
    limit(&mut section.deadline, latest_deadline);
    limit_all([&mut section.finished_at], now);
    for phase in &mut section.phases {
        if let Some(plan) = plan.section(section.section).iter().find(|plan| plan.name == phase.name) {
            correct_phase(plan, phase, now);
        }
    }
}

fn correct_phase(plan: &PhasePlan, phase: &mut PhaseStatus, now: DateTime<Utc>) {
    limit(&mut phase.first_started_at, now);
    limit(&mut phase.started_at, now);
    limit_all([&mut phase.finished_at, &mut phase.delayed_at], now);
    if let (Some(deadline), Some(timeout)) = (&mut phase.deadline, plan.timeout) {
        limit(deadline, now + timeout.as_chrono());
    }
    for (step_plan, step) in plan.steps.iter().zip(&mut phase.steps) {
        correct_step(step_plan, step, now);
    }
}

fn correct_step(step_plan: &StepPlan, step: &mut StepStatus, now: DateTime<Utc>) {
    limit_all([&mut step.started_at, &mut step.running_at, &mut step.stop_requested_at, &mut step.blocked_at], now);
    limit_all([&mut step.due_at], now);
    if let Some((repetitions, interval)) = step.repetitions.as_mut().zip(step_plan.timing.and_then(|it| it.interval)) {
        limit_all([&mut repetitions.next_at], now + interval.as_chrono());
    }
    if let Some(at) = &mut step.retry_at {
        let retry = step_plan.retry.as_ref().map_or(TimeDelta::zero(), |retry| retry.backoff.as_chrono());
        let pause = backoff(retry, step.failed_attempts).max(backoff(TimeDelta::seconds(1), step.lost_attempts));
        limit(at, now + if step.blocked_at.is_some() { pause.max(step::REJECTION_DELAY.1) } else { pause });
    }
}
