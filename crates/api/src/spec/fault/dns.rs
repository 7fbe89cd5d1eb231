//! `dns`: lets the DNS lookups of pods time out.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};

/// Fault that lets the DNS lookups of pods time out. Existing connections continue to work. A helper pod on the node blocks port 53,
/// and verifies that the name servers no longer answer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DnsFault {
    /// IP addresses of the name servers to block. Defaults to all name servers of the pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 64)))]
    pub servers: Vec<String>,
}

impl FaultSpec for DnsFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }
}
