//! Wait of a careful repair after its pause. It shows whether the same pods serve the load normally again.

use chrono::TimeDelta;

use crate::Context;
use soak_api::checkpoint::StepStatus;
use soak_plan::{StepObservation, StepResult};

/// Time within which the load must be healthy, in which new connections open and pods get ready.
const START_TIME: TimeDelta = TimeDelta::seconds(15);
/// Time for which it must stay so.
const HEALTHY_TIME: TimeDelta = TimeDelta::seconds(30);
/// Time after which a load that has sent too little, or a workload that isn't ready, counts as not cured.
const TIMEOUT: TimeDelta = TimeDelta::seconds(75);

/// Returns the result of the step, or `None` while it must wait. The observation says whether the workload is ready.
pub(super) fn judge(
    load: &str,
    step: &StepStatus,
    observation: &StepObservation,
    context: &mut Context<'_>,
) -> Option<StepResult> {
    let started_at = step.started_at?;
    let (start, latest) = (started_at.timestamp_millis(), (started_at + START_TIME).timestamp_millis());
    let health = context.loads.health.get(load);
    let (healthy_since, judged_until) = health.map_or((None, 0), |it| (it.healthy_since, it.judged_until));
    let is_ready = matches!(observation, StepObservation::Finished(result) if result.failure.is_none());
    let is_cured = match healthy_since.filter(|since| *since <= latest) {
        Some(since) if is_ready && judged_until - since.max(start) >= HEALTHY_TIME.num_milliseconds() => true,
        None if judged_until > latest => false,
        _ if context.has_reached(started_at + TIMEOUT) => false,
        _ => return None,
    };
    let mut result = StepResult::succeeded();
    result.experiment_mut().recovery.is_cured = is_cured;
    Some(result)
}
