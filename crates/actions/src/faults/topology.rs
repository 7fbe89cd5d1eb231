//! Chooses one node or zone among those of the matching pods.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Node;
use kube::{Api, ResourceExt, api::DynamicObject};

use super::{FaultContext, InjectionError};
use soak_api::{Reason, spec::failureinjection::Topology};
use soak_net::cluster::{error::ApiFailure, object::is_path_segment};

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// Node of a pod, and its zone if the pod has the label.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    node: String,
    zone: Option<String>,
}

impl Place {
    /// Returns `None` for a pod that is not scheduled.
    pub(super) fn of(pod: &DynamicObject) -> Option<Self> {
        let node = pod.data["spec"]["nodeName"].as_str().filter(|name| is_path_segment(name))?.to_owned();
        Some(Self { node, zone: pod.labels().get(ZONE_LABEL).filter(|zone| is_path_segment(zone)).cloned() })
    }
}

/// Returns the names of the pods in a random node or zone. Each has the same chance, however many pods it has.
pub(super) async fn choose_group(
    ctx: &FaultContext<'_>,
    topology: Topology,
    pods: BTreeMap<Place, Vec<String>>,
) -> Result<Vec<String>, InjectionError> {
    let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (Place { node, zone }, names) in pods {
        let group = match (topology, zone) {
            (Topology::Node, _) => node,
            (Topology::Zone, Some(zone)) => zone,
            (Topology::Zone, None) => read_zone(ctx, &node).await?,
        };
        groups.entry(group).or_default().extend(names);
    }
    let chosen = soak_plan::injection::choose(ctx.seed, groups.keys().cloned().collect(), 1);
    Ok(chosen.first().and_then(|group| groups.remove(group)).unwrap_or_default())
}

async fn read_zone(ctx: &FaultContext<'_>, node: &str) -> Result<String, InjectionError> {
    let found = Api::<Node>::all(ctx.client()?).get_metadata(node).await.map_err(ApiFailure::from)?;
    found.labels().get(ZONE_LABEL).cloned().ok_or_else(|| {
        let message = format!("spec.target.groupBy: node {node} has no label {ZONE_LABEL}; add it, or group by Node");
        InjectionError::permanent(Reason::InvalidSpec, message)
    })
}
