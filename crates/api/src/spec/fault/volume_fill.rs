//! `volumeFill`: uses up the space of a volume.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec, stress::QUANTITY};

/// Fault that fills a volume of a pod, and keeps it full. An ephemeral container with the user of the target holds a file without a name,
/// so the space returns when that container ends. The volume must not share the file system of its node.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct VolumeFillFault {
    /// Name of the volume in the pod: a claim, or an `emptyDir` in memory with a `sizeLimit`. Required if the container has several.
    #[schemars(length(min = 1, max = 63))]
    pub volume: Option<String>,
    /// Name of the container that mounts the volume. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
    #[schemars(length(min = 1, max = 63))]
    pub container: Option<String>,
    /// Share of the volume that is in use during the fault, from 1 to 100. Defaults to 100.
    #[schemars(range(min = 1, max = 100))]
    pub used_percent: Option<u8>,
    /// Space that remains, such as `10Mi`. Must not be set together with `usedPercent`.
    #[schemars(regex(pattern = QUANTITY))]
    pub remaining: Option<String>,
}

impl FaultSpec for VolumeFillFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        (self.used_percent.is_some() && self.remaining.is_some())
            .then(|| ("remaining", "must not be set together with usedPercent".into()))
    }
}
