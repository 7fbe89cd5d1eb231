//! Status of the clusters of a run.

use crate::Context;
use soak_api::{
    Reason, RunState,
    checkpoint::{ClusterStatus, is_same_cluster},
    names::event,
    text,
};
use soak_plan::{ObjectEventType, Plan};

/// Updates the status of all clusters from the observations. A change of the latency alone is ignored, because it would cause a write
/// for each observation.
pub(crate) fn update_status(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    let is_configured = |name: &str| plan.clusters.items.iter().any(|cluster| cluster.name == name);
    status.clusters.retain(|cluster| is_configured(&cluster.name));
    for cluster in &plan.clusters.items {
        let Some(observation) = context.observations.clusters.get(&cluster.name) else { continue };
        // After a restart of the operator, the status remains until the cluster responds.
        if observation.reason == Reason::Connecting && status.clusters.iter().any(|old| old.name == cluster.name) {
            continue;
        }
        let new = ClusterStatus {
            name: cluster.name.clone(),
            reachable: observation.reachable,
            reason: observation.reason.clone(),
            message: text::cut(&observation.message, text::MESSAGE),
            version: observation.version.clone().map(|version| text::cut(&version, text::REASON)),
            latency_milliseconds: observation.latency_milliseconds,
            cluster_id: observation.cluster_id.clone(),
            last_transition_time: Some(context.now),
        };
        let Some(old) = status.clusters.iter_mut().find(|old| old.name == cluster.name) else {
            status.clusters.push(new);
            continue;
        };
        let is_unchanged = (old.reachable, &old.reason) == (new.reachable, &new.reason)
            && (new.version.is_none() || old.version == new.version)
            && (new.cluster_id.is_empty() || old.cluster_id == new.cluster_id);
        if is_unchanged {
            continue;
        }
        let reachability_changed = old.reachable != new.reachable;
        if !old.cluster_id.is_empty()
            && !new.cluster_id.is_empty()
            && !is_same_cluster(&old.cluster_id, &new.cluster_id)
        {
            let message = format!(
                "The credentials of {} now belong to another cluster; objects on the previous cluster may remain",
                cluster.name
            );
            context.emit_event(ObjectEventType::Warning, event::CLUSTER_CHANGED, message);
        }
        *old = ClusterStatus {
            last_transition_time: if reachability_changed {
                new.last_transition_time
            } else {
                old.last_transition_time
            },
            version: new.version.or(old.version.take()),
            cluster_id: if new.cluster_id.is_empty() { std::mem::take(&mut old.cluster_id) } else { new.cluster_id },
            ..new
        };
        if reachability_changed && old.reachable {
            context.emit_event(
                ObjectEventType::Normal,
                event::CLUSTER_REACHABLE,
                format!("Cluster {} is reachable", cluster.name),
            );
        } else if reachability_changed {
            let message = format!("Cluster {} is unreachable: {}", cluster.name, observation.message);
            context.emit_event(ObjectEventType::Warning, event::CLUSTER_UNREACHABLE, message);
        }
    }
}
