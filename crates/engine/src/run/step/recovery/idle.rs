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

/// Completes the effect of the injection. If its helpers have counted no dead connection, the pods have closed them or kept them alive, as
/// they should.
pub(super) fn complete(effect: &mut Effect, failed: Option<u64>, has_figures: bool) {
    effect.stale_requests = failed;
    if effect.peers.is_none() {
        let is_unknown = !has_figures && failed.is_none();
        effect.shortfall = is_unknown.then(|| "no helper has reported whether a connection has died".into());
    }
}
