//! One round of all controllers of a hub. It decides without I/O.

use serde_json::json;

use crate::{
    clusters,
    objects::{Change, Hub, Kind, phase},
    problems::Problems,
    restores, schedules,
    timing::Clock,
    velero,
};

/// State of the simulation that the objects don't have.
pub struct Simulation {
    pub clock: Clock,
    pub problems: Problems,
}

impl Simulation {
    /// Returns the changes to `hub`.
    pub fn reconcile(&mut self, hub: &Hub, other: &Hub) -> Vec<Change> {
        let Self { clock, problems } = self;
        let mut changes = Vec::from_iter(problems.reconcile(hub, other, clock));
        changes.extend(restores::reconcile(hub, problems.is_busy(hub), clock));
        changes.extend(schedules::reconcile(hub, clock));
        changes.extend(velero::reconcile(hub, other, clock));
        changes.extend(clusters::reconcile(hub, other, clock));
        changes.extend(start_pods(hub, clock));
        changes
    }
}

/// Starts pods, as the kubelet does.
fn start_pods(hub: &Hub, clock: &mut Clock) -> Vec<Change> {
    let conditions =
        ["PodScheduled", "Initialized", "ContainersReady", "Ready"].map(|it| json!({"type": it, "status": "True"}));
    hub.all(Kind::Pod)
        .filter(|pod| phase(pod) != "Running" && clock.has_finished("start", pod, clock.timing.pod))
        .filter_map(|pod| Change::status(Kind::Pod, pod, json!({"phase": "Running", "conditions": conditions})))
        .collect()
}
