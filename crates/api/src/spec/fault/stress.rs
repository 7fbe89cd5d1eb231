//! `stress`: uses CPU, memory or disk on the node of a pod, or within the limits of its container.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};

pub(super) const QUANTITY: &str = "^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$";

/// Resources that a `stress` fault competes for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StressScope {
    /// Resources of the target's node.
    Node,
    /// Limits of the target's container.
    Container,
}

/// Fault that uses CPU, memory or disk on the node of a pod, or within the limits of its container. For the node, a separate pod in the namespace of the target generates the load. If the
/// default limits of the namespace are too low for the load, or a quota requires limits, the pod gets limits that fit. If the operator is down, the pod terminates by
/// itself up to a minute after the duration.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.cpuWorkers) || has(self.memory) || has(self.ephemeralStorage)",
    "at least one of cpuWorkers, memory and ephemeralStorage is required"
))]
pub struct StressFault {
    /// Resources that the load competes for. `Node` (default): those of the target's node. `Container`: the limits of the target's
    /// container, so that the kernel throttles it or kills a process for lack of memory. Requires a helper pod on the node.
    pub scope: Option<StressScope>,
    /// Name of the container for the scope `Container`. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
    #[schemars(length(min = 1, max = 63))]
    pub container: Option<String>,
    /// Number of threads that use CPU time, from 1 to 256.
    #[schemars(range(min = 1, max = 256))]
    pub cpu_workers: Option<u32>,
    /// Amount of memory to use, such as `256Mi`.
    #[schemars(regex(pattern = QUANTITY))]
    pub memory: Option<String>,
    /// Amount of the node's ephemeral storage to use, such as `1Gi`.
    #[schemars(regex(pattern = QUANTITY))]
    pub ephemeral_storage: Option<String>,
}

impl FaultSpec for StressFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        if self.scope != Some(StressScope::Container) {
            return self.container.is_some().then(|| ("container", "requires scope: Container".into()));
        }
        self.ephemeral_storage.is_some().then(|| {
            ("ephemeralStorage", "requires scope: Node; to fill a volume of the target, use volumeFill".into())
        })
    }
}
