//! The rule of a test: a part counts only if the service was normal before it, the part has happened, and the service was normal after it.
//!
//! [`start`] proves that there is something to test, [`parts`] applies the rule to each step, and [`changes`] notices what others do.
//!
//! This folder may use the health of the loads, and can end the run.

pub(crate) mod changes;
pub(crate) mod parts;
mod start;

use crate::{Context, terminate, terminate_for};
use soak_api::{Reason, RunState, findings::Ending};
use soak_plan::Plan;

/// Reason why a run can't prove anything more.
struct End {
    ending: Ending,
    message: String,
}

/// Ends a run that can't prove anything more. An error that is already certain still fails it.
pub(crate) fn check(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    if status.termination.is_some() || status.loads.iter().any(|load| load.is_over) {
        return;
    }
    let end = changes::find_changed_workload(plan, status, context).or_else(|| start::find_end(plan, status, context));
    let Some(End { ending, message }) = end else { return };
    if let Some(error) = status.findings.iter().find(|it| status.test_plan.is_some() && !it.kind.is_gap()).cloned() {
        let message = format!("{}; the test has ended early, because {message}", error.message);
        return terminate_for(error.source, status, Reason::FailurePolicyExceeded, &message, context);
    }
    status.incidents.get_or_insert_default().ending = Some(ending);
    terminate(status, Reason::Inconclusive, &message, context);
}
