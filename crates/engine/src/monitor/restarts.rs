//! Ends of containers with their reasons, as `podHealth` monitors report them.

use super::monitor_status;
use crate::{Context, crashes};
use soak_api::{
    RunState,
    checkpoint::{Alerts, SectionStatus},
    findings::Restart,
};
use soak_plan::monitor::MonitorObservation;

/// Stores the latest restarts. Whether the node was busy is decided at once, because the samples of that time don't last.
pub(super) fn store(monitor: &str, observation: &MonitorObservation, alerts: &mut Alerts, context: &Context<'_>) {
    if observation.restarts.is_empty() {
        return;
    }
    let stored = &mut monitor_status(alerts, monitor).restarts;
    for restart in &observation.restarts {
        // After a restart of the operator, the monitor reports the recent ones again.
        if !stored.iter().any(|known| (&known.pod, known.at) == (&restart.pod, restart.at)) {
            let is_injected = crashes::is_injected(restart, stored, context);
            stored.push(Restart {
                is_node_busy: context.overloads.explain_kill(restart),
                is_injected,
                ..restart.clone()
            });
        }
    }
    stored.sort_by(|one, other| (one.seen_at, &one.pod).cmp(&(other.seen_at, &other.pod)));
    stored.drain(..stored.len().saturating_sub(Restart::MAX));
}

/// Returns the restarts for the record of the current section.
pub fn restarts(status: &RunState, monitor: &str, section: &SectionStatus) -> Vec<Restart> {
    let Some(stored) = status.monitors().iter().find(|it| it.name == monitor) else { return Vec::new() };
    let is_own = |restart: &&Restart| {
        stored.recorded_until < Some(restart.seen_at) && section.finished_at.is_none_or(|end| restart.seen_at <= end)
    };
    stored.restarts.iter().filter(is_own).cloned().collect()
}
