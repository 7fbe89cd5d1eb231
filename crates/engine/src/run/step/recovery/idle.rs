//! Counts the requests that fail after an idle time, in which the connections without traffic have died.

use chrono::{DateTime, Utc};

use super::hangs::FIRST_TIMEOUT;
use crate::{
    Context,
    evidence::parts,
    loads::{course, health::Symptom},
};
use soak_api::{
    checkpoint::{LoadHealth, StepStatus},
    findings::{Effect, Uncertainty},
};

/// Notes the failures since the end of the idle time. Returns false until the first requests have reached their timeout.
pub(super) fn examine(health: &LoadHealth, from: DateTime<Utc>, step: &mut StepStatus, context: &Context<'_>) -> bool {
    let first_at = course::find_first_request(health, from).unwrap_or(from);
    if health.judged_until < (first_at + FIRST_TIMEOUT).timestamp_millis() {
        return false;
    }
    let Some(failed) = course::count_unusual_failures(health, from) else { return true };
    let cause = course::find_error(health, from, context.now);
    let symptom = cause.map_or(Symptom::Hanging, |cause| Symptom::Failures { share: 1.0, cause });
    match parts::find_excuse(&symptom, health.judged_until, context) {
        Some(cause) => step.experiment_mut().uncertainty = Some(Uncertainty::Disturbed(cause)),
        None => step.experiment_mut().effect.stale_requests = Some(failed),
    }
    true
}

/// Completes the effect of the injection. If no connection has died, the pods have closed them or kept them alive, as they should.
pub(super) fn complete(effect: &mut Effect, failed: Option<u64>) {
    effect.stale_requests = failed;
    effect.shortfall.take_if(|_| effect.peers.is_none());
}
