//! `network`: cuts pods off from other pods or addresses.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::spec::selector;

/// Mechanism that blocks the connections of a pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PartitionMode {
    /// Routes in the network of the pod, which a helper pod on the node adds. The administrator must enable these helpers.
    #[default]
    Node,
    /// NetworkPolicy. The network plugin of the cluster must enforce policies.
    NetworkPolicy,
}

/// Fault that cuts pods off from other pods, from IP addresses, or from the whole network. It drops the packets that the pods send, so
/// connections time out in both directions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct NetworkFault {
    /// Mechanism that blocks the connections. `Node` (default): routes that a helper pod on the node adds. `NetworkPolicy`: a
    /// NetworkPolicy, which the network plugin of the cluster must enforce. It can't isolate one of several pods with the same labels.
    #[serde(default)]
    pub mode: PartitionMode,
    /// Label selector for pods in the target's namespace. The target can't reach them, except through the address of a Service. To block
    /// this address too, add it to `addresses`. Without `peerSelector` and `addresses`, the target can't reach any address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "selector::schema")]
    pub peer_selector: Option<LabelSelector>,
    /// Number of pods that `peerSelector` selects at random, from 1 to 1,000. Defaults to all matching pods. Only for the mode `Node`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000))]
    pub peer_count: Option<u32>,
    /// IP addresses and CIDR ranges that the target can't reach, such as `10.0.0.7` or `10.1.0.0/16`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 64)))]
    pub addresses: Vec<String>,
    /// IP addresses and CIDR ranges that remain reachable, such as the address of the node for probes. Must not be set together with
    /// `peerSelector` or `addresses`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 64)))]
    pub except: Vec<String>,
}

impl NetworkFault {
    /// Returns whether the fault blocks all addresses.
    pub fn isolates(&self) -> bool {
        self.peer_selector.is_none() && self.addresses.is_empty()
    }
}

impl FaultSpec for NetworkFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        if self.peer_count.is_some() && self.peer_selector.is_none() {
            return Some(("peerCount", "requires peerSelector".into()));
        }
        if !self.except.is_empty() && !self.isolates() {
            return Some(("except", "must not be set together with peerSelector or addresses".into()));
        }
        if self.except.iter().any(|range| range == "0.0.0.0/0") {
            return Some(("except", "must not contain 0.0.0.0/0; to block only IPv6, set addresses to ::/0".into()));
        }
        if self.mode == PartitionMode::NetworkPolicy && self.peer_count.is_some() {
            return Some((
                "peerCount",
                "requires mode: Node, because a NetworkPolicy applies to all pods with the same labels".into(),
            ));
        }
        None
    }
}
