//! Resolution and swaps of roles, and the status of clusters.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, monitor};
use soak_api::{
    Reason, RunState,
    checkpoint::{ClusterStatus, Outcome, is_same_cluster},
    names::event,
    spec::cluster::RoleSwapPolicy,
    text,
};
use soak_plan::{Effect, ObjectEventType, Plan, protocol::observations::CATCH_UP_TIME, run::StepPlan};

/// Duration for which a successful check of a cluster remains valid.
const CHECK_VALIDITY: TimeDelta = TimeDelta::seconds(1);
/// Maximum time in which the operator notices that a cluster hangs.
pub(crate) const MAX_DETECTION_TIME: TimeDelta = TimeDelta::seconds(25);

/// Returns the name of the cluster on which a step acts. `None` stands for the operator's cluster.
pub(crate) fn step_cluster(step_plan: &StepPlan, roles: &BTreeMap<String, String>) -> Option<String> {
    step_plan.action.cluster().map(|name| resolve_role(name, roles))
}

/// Returns the cluster of a role. Any other name is the name of a cluster.
pub(crate) fn resolve_role(name: &str, roles: &BTreeMap<String, String>) -> String {
    roles.get(name).cloned().unwrap_or_else(|| name.to_owned())
}

/// Returns whether the watches of a reachable cluster may still show a state older than `at`. The watches of a cluster that
/// hangs keep their last state without an error, so this requests a check of the cluster if necessary.
pub(crate) fn may_be_behind(name: &str, at: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    let Some(cluster) = context.observations.clusters.get(name).filter(|cluster| cluster.reachable) else {
        return false;
    };
    if cluster.checked_at.is_some_and(|checked| checked + CHECK_VALIDITY < at) {
        context.request(Effect::CheckCluster(name.to_owned()));
        return true;
    }
    let outage = cluster.outages.latest().filter(|outage| outage.start <= at);
    outage.is_some_and(|outage| !context.has_reached((outage.end + CATCH_UP_TIME).min(at + MAX_DETECTION_TIME)))
}

/// Swaps the roles after a cycle if the policy requires it.
///
/// The same write counts the cycle and swaps the roles, so a crash can't repeat the swap.
pub(crate) fn swap_roles(plan: &Plan, outcome: Outcome, status: &mut RunState, context: &mut Context<'_>) {
    let swaps = match plan.clusters.role_swap_policy {
        RoleSwapPolicy::Never => false,
        RoleSwapPolicy::AfterSuccess => outcome == Outcome::Succeeded,
        RoleSwapPolicy::AfterEveryCycle => outcome != Outcome::Inconclusive,
    };
    if !swaps {
        return;
    }
    swap_clusters(&mut status.roles);
    status.role_swaps += 1;
    monitor::resolve_obsolete_alerts(plan, status, context);
    // A constant message lets Kubernetes combine the events of a long run into a series.
    context.emit_event(ObjectEventType::Normal, event::ROLES_SWAPPED, "Swapped the clusters of the two roles");
}

/// Swaps the clusters of two roles. Does nothing for any other number of roles.
fn swap_clusters(roles: &mut BTreeMap<String, String>) {
    let mut clusters = roles.values_mut();
    if let (Some(one), Some(two), None) = (clusters.next(), clusters.next(), clusters.next()) {
        std::mem::swap(one, two);
    }
}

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
