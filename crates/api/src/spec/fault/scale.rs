//! `scale`: changes the number of replicas of objects.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};

/// Fault that changes `spec.replicas` of objects. The objects must have this field.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScaleFault {
    /// Number of replicas during the fault, from 0 to 10,000.
    #[schemars(range(max = 10_000))]
    pub replicas: u32,
}

impl FaultSpec for ScaleFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = None;

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }
}
