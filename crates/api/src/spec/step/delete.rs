//! `delete`: deletes an object, and by default waits until it no longer exists.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{Behavior, ResourceRef, StepSpec, default_true};

/// Object to delete.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeleteStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Object to delete.
    pub object_ref: ResourceRef,
    /// Whether to wait until the object no longer exists. Defaults to `true`.
    #[serde(default = "default_true")]
    pub wait: bool,
    /// Whether the step succeeds if the object doesn't exist. Defaults to `true`.
    #[serde(default = "default_true")]
    pub ignore_not_found: bool,
}

impl StepSpec for DeleteStep {
    const BEHAVIOR: Behavior = Behavior::WRITE;

    fn deleted_object(&self) -> Option<&ResourceRef> {
        Some(&self.object_ref)
    }

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }
}
