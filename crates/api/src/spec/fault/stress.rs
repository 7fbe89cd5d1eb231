//! `stress`: uses CPU, memory or disk on the node of a pod.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};

const QUANTITY: &str = "^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$";

/// Fault that uses CPU, memory or disk on the node of a pod. A separate pod in the namespace of the target generates the load. If the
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

/// Returns the number of bytes of a quantity such as `256Mi`, or `None` if it is invalid.
pub fn bytes(quantity: &str) -> Option<u64> {
    let unit = quantity.trim_start_matches(|c: char| c.is_ascii_digit());
    let factor = match unit {
        "k" => 1_000,
        "M" => 1_000_000,
        "G" => 1_000_000_000,
        "Ki" => 1 << 10,
        "Mi" => 1 << 20,
        "Gi" => 1 << 30,
        _ => return None,
    };
    quantity.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(factor)
}

impl FaultSpec for StressFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }
}
