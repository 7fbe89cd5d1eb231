//! Time from which the recovery from a crash counts: the last start of the container, or else the end of the outage around the crash.

use chrono::{DateTime, Utc};

use super::Outputs;
use crate::{
    Context,
    crashes::{self, AFTERMATH, CLOCK_TOLERANCE},
};
use soak_api::{
    checkpoint::{OutputValue, StepStatus},
    findings::Restart,
    spec::step::InjectStep,
};

/// Returns that time, or `None` while the outage or the kubelet's back-off lasts.
pub(super) fn find_start(
    injected_at: DateTime<Utc>,
    outputs: &Outputs,
    step: &mut StepStatus,
    context: &mut Context<'_>,
) -> Option<DateTime<Utc>> {
    let earliest = crashes::find_outage(step, context).map_or(Some(injected_at), crashes::find_end)?;
    let recovery = &mut step.experiment_mut().recovery;
    // A container that keeps crashing after that gets no further time.
    if let Some(from) = recovery.counted_from.filter(|from| *from > earliest + AFTERMATH) {
        return Some(from);
    }
    let started_at = outputs.get(InjectStep::CONTAINER_STARTED_AT).and_then(OutputValue::as_time);
    let from = match started_at.filter(|at| *at + CLOCK_TOLERANCE >= injected_at) {
        Some(at) => at.min(context.now).max(earliest),
        None if context.has_reached(earliest + Restart::BACK_OFF) => earliest + Restart::BACK_OFF,
        None => return None,
    };
    if recovery.counted_from.replace(from) != Some(from) {
        recovery.unready_seconds = None;
    }
    Some(from)
}
