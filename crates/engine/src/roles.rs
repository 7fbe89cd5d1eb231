//! Roles of clusters: the cluster that a role names, and the swap after a cycle.

use crate::{Context, monitor};
use soak_api::{RunState, checkpoint::Outcome, names::event, spec::cluster::RoleSwapPolicy};
use soak_plan::{ObjectEventType, Plan, run::StepPlan};
use std::collections::BTreeMap;

/// Returns the name of the cluster on which a step acts. `None` stands for the operator's cluster.
pub(crate) fn step_cluster(step_plan: &StepPlan, roles: &BTreeMap<String, String>) -> Option<String> {
    step_plan.action.cluster().map(|name| resolve_role(name, roles))
}

/// Returns the cluster of a role. Any other name is the name of a cluster.
pub(crate) fn resolve_role(name: &str, roles: &BTreeMap<String, String>) -> String {
    roles.get(name).cloned().unwrap_or_else(|| name.to_owned())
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
