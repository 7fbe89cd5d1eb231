//! `node`: cordons nodes, and can drain them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::spec::{selector, step::is_false};

/// Fault that cordons nodes, and can drain them. When it ends, the nodes are uncordoned, unless they were cordoned before.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeFault {
    /// Whether to evict the pods of the nodes, as `kubectl drain` does. Disruption budgets apply. Pods of DaemonSets, static pods, and pods
    /// in namespaces that don't allow injections are not evicted.
    #[serde(default, skip_serializing_if = "is_false")]
    pub drain: bool,
    /// Label selector for the pods to evict. Requires `drain`. Defaults to all pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "selector::schema")]
    pub pod_selector: Option<LabelSelector>,
}

impl FaultSpec for NodeFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Node"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        (self.pod_selector.is_some() && !self.drain).then(|| ("podSelector", "requires drain: true".into()))
    }
}
