//! `sleep` steps, which end after their duration, or earlier with their condition.

use chrono::TimeDelta;

use super::{StepInput, explain, fail, result::finish_attempt};
use crate::{Context, evidence};
use soak_api::{
    Duration, Reason,
    checkpoint::{StepState, StepStatus},
};
use soak_plan::{StepResult, protocol::observations::CATCH_UP_TIME};

/// Time between two evaluations of the condition. Neither the time nor a sample wakes the run.
const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(2);

pub(super) fn observe(input: &StepInput<'_>, step: &mut StepStatus, duration: Duration, context: &mut Context<'_>) {
    let plan = input.plan;
    step.ready |= plan.background;
    if step.state == StepState::Stopping {
        return finish_attempt(input, step, StepResult::succeeded(), context);
    }
    let mut ends_at = step.started_at.unwrap_or(context.now) + duration.as_chrono();
    if let Some(until) = &plan.until {
        context.wake(context.now + CHECK_INTERVAL);
        // After a restart, the monitors and the loads lack their latest results for a moment.
        let is_current = context.resumed_at().is_none_or(|at| at + CATCH_UP_TIME <= context.now);
        match until.evaluate(&input.scope) {
            Ok(true) if is_current => ends_at = ends_at.min(context.now),
            Ok(_) => {}
            Err(error) => {
                let message = format!("until: {}", explain(&error, &input.scope));
                return fail(step, Reason::InvalidExpression, &message, context.now);
            }
        }
    }
    let is_prolonged = plan.action.pauses_loads() && context.prolongs_pause;
    if context.has_reached(ends_at)
        && !is_prolonged
        && let Some(result) = evidence::parts::finish_pause(&input.key.phase, plan, ends_at, context)
    {
        finish_attempt(input, step, result, context);
    }
}
