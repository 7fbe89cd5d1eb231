//! Parsed clusters and roles.

use std::collections::{BTreeMap, BTreeSet};

use super::{MonitorPlan, PhasePlan, references::check_unique};
use crate::PlanError;
use soak_api::{
    SoakRunSpec,
    spec::{
        cluster::{RoleSwapPolicy, SecretKeyRef},
        step::Action,
    },
};

/// Cluster on which steps can act.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterPlan {
    pub name: String,
    /// Secret with the kubeconfig. Unset for the operator's cluster.
    pub secret_ref: Option<SecretKeyRef>,
    /// Whether steps can run pods on the cluster.
    pub runs_pods: bool,
}

/// Clusters and roles of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterPlans {
    /// Clusters in the order of the spec.
    pub items: Vec<ClusterPlan>,
    /// Initial cluster of each role.
    pub roles: BTreeMap<String, String>,
    pub role_swap_policy: RoleSwapPolicy,
}

impl ClusterPlans {
    pub(super) fn parse(spec: &SoakRunSpec) -> Result<Self, PlanError> {
        check_unique("spec.clusters", spec.clusters.iter().map(|cluster| cluster.name.as_str()))?;
        let known: BTreeSet<&str> = spec.clusters.iter().map(|cluster| cluster.name.as_str()).collect();
        for (role, cluster) in &spec.roles {
            let path = format!("spec.roles.{role}");
            if !is_valid_role(role) {
                return Err(PlanError::new(path, "must have at most 40 lowercase letters, digits and hyphens"));
            }
            if known.contains(role.as_str()) {
                return Err(PlanError::new(path, "a role must not have the name of a cluster"));
            }
            if !known.contains(cluster.as_str()) {
                return Err(PlanError::new(path, format!("cluster {cluster} is not in spec.clusters")));
            }
        }
        if spec.role_swap_policy != RoleSwapPolicy::Never {
            let clusters: BTreeSet<&String> = spec.roles.values().collect();
            if spec.roles.len() != 2 || clusters.len() != 2 {
                return Err(PlanError::new(
                    "spec.roles",
                    "exactly two roles can swap, and they must have different clusters",
                ));
            }
        }
        let items = spec
            .clusters
            .iter()
            .map(|cluster| ClusterPlan {
                name: cluster.name.clone(),
                secret_ref: cluster.kubeconfig_secret_ref.clone(),
                runs_pods: false,
            })
            .collect();
        Ok(Self { items, roles: spec.roles.clone(), role_swap_policy: spec.role_swap_policy })
    }

    /// Checks the cluster names in steps, and marks the clusters on which pods can run.
    pub(super) fn check_steps<'p>(&mut self, phases: impl Iterator<Item = &'p PhasePlan>) -> Result<(), PlanError> {
        for step in phases.flat_map(|phase| &phase.steps) {
            let Some(name) = step.action.cluster() else { continue };
            let possible = self.resolve(name, || format!("{}.{}.cluster", step.field, step.action.kind()))?;
            if matches!(step.action, Action::Pod(_)) {
                for cluster in self.items.iter_mut().filter(|cluster| possible.contains(&cluster.name)) {
                    cluster.runs_pods = true;
                }
            }
        }
        Ok(())
    }

    /// Checks the cluster names in monitors.
    pub(super) fn check_monitors(&self, monitors: &[MonitorPlan]) -> Result<(), PlanError> {
        for (index, monitor) in monitors.iter().enumerate() {
            if let Some(name) = &monitor.cluster {
                self.resolve(name, || format!("spec.monitors[{index}].cluster"))?;
            }
        }
        Ok(())
    }

    /// Returns the clusters to which a name can refer, or an error if the name is unknown.
    fn resolve(&self, name: &str, path: impl FnOnce() -> String) -> Result<Vec<String>, PlanError> {
        let possible = self.possible_clusters(name);
        if possible.is_empty() {
            let clusters = self.items.iter().map(|cluster| cluster.name.as_str());
            let known: Vec<&str> = self.roles.keys().map(String::as_str).chain(clusters).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(PlanError::new(path(), format!("{name} is neither a role nor a cluster (available: {known})")));
        }
        Ok(possible)
    }

    /// Returns the secret with the kubeconfig of a cluster, or `None` for the operator's cluster.
    pub fn secret_ref(&self, name: &str) -> Option<&SecretKeyRef> {
        self.items.iter().find(|cluster| cluster.name == name)?.secret_ref.as_ref()
    }

    /// Returns the clusters to which the name of a role or cluster can refer during the run.
    pub fn possible_clusters(&self, name: &str) -> Vec<String> {
        match self.roles.get(name) {
            Some(first) if self.role_swap_policy == RoleSwapPolicy::Never => vec![first.clone()],
            Some(_) => self.roles.values().cloned().collect(),
            None => self.items.iter().filter(|it| it.name == name).map(|it| it.name.clone()).collect(),
        }
    }

    /// Returns the clusters to which a name can refer. Without a name, this is the operator's cluster, whose name is empty.
    pub fn possible_clusters_or_default(&self, name: Option<&str>) -> Vec<String> {
        name.map_or_else(|| vec![String::new()], |name| self.possible_clusters(name))
    }
}

fn is_valid_role(text: &str) -> bool {
    let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=40).contains(&text.len()) && text.chars().all(inner) && !text.starts_with('-') && !text.ends_with('-')
}
