//! Pods whose logs, events and states a run keeps, and the objects of its snapshots.

use serde_json::json;

use super::{ClusterPlans, references::KnownNames};
use crate::{
    PlanError,
    monitor::{MonitorPlan, Source},
};
use soak_api::spec::{
    evidence::{EvidenceSpec, PodSelection, SnapshotSelection},
    selector,
};
use soak_expr::{VariableNames, check_json};

/// Returns the pods in `spec.evidence` and those of `podLogs` monitors, each with the path of its field. Also checks the snapshots.
pub(super) fn parse(
    spec: Option<&EvidenceSpec>,
    snapshots: &[SnapshotSelection],
    monitors: &[MonitorPlan],
    clusters: &ClusterPlans,
    names: &KnownNames<'_>,
) -> Result<Vec<(String, PodSelection)>, PlanError> {
    for (index, snapshot) in snapshots.iter().enumerate() {
        check_cluster(snapshot.cluster.as_deref(), clusters, &format!("spec.snapshots[{index}]"))?;
    }
    let mut all = Vec::new();
    for (index, pods) in spec.iter().flat_map(|spec| &spec.pods).enumerate() {
        let path = format!("spec.evidence.pods[{index}]");
        check_cluster(pods.cluster.as_deref(), clusters, &path)?;
        selector::parse(&pods.selector).map_err(|problem| PlanError::new(format!("{path}.selector"), problem))?;
        check_json(&json!(pods), &VariableNames::new(["run", "params"]))
            .map_err(|(field, error)| PlanError::expression(format!("{path}.{field}"), &error))?;
        names.check_json_references(&json!(pods), &path)?;
        all.push((path, pods.clone()));
    }
    for (index, monitor) in monitors.iter().enumerate() {
        let Source::PodLogs(logs) = &monitor.source else { continue };
        let (cluster, namespace, selector) = (monitor.cluster.clone(), logs.namespace.clone(), logs.selector.clone());
        let pods = PodSelection { cluster, namespace, selector, owner: logs.owner.clone() };
        if all.iter().all(|(_, known)| *known != pods) {
            all.push((format!("spec.monitors[{index}].podLogs"), pods));
        }
    }
    Ok(all)
}

fn check_cluster(name: Option<&str>, clusters: &ClusterPlans, path: &str) -> Result<(), PlanError> {
    if clusters.possible_clusters_or_default(name).is_empty() {
        return Err(PlanError::new(format!("{path}.cluster"), "must be a name in spec.clusters or spec.roles"));
    }
    Ok(())
}
