//! Clusters on which a run acts, roles and mutexes.

use kube::KubeSchema;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// Maximum number of clusters of a run.
pub const MAX_CLUSTERS: u32 = 16;
/// Maximum number of roles of a run.
const MAX_ROLES: u32 = 16;

/// Reference to a key of a Secret in the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key in the data of the Secret. Defaults to `kubeconfig`.
    #[serde(default = "default_key")]
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

fn default_key() -> String {
    "kubeconfig".into()
}

/// Cluster on which steps can act.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSpec {
    /// Name of the cluster. Roles, steps, injections and monitors refer to it.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Secret with the kubeconfig of the cluster. The run's service account needs permission to `get`, `list` and `watch` it. If unset, the
    /// name refers to the operator's cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubeconfig_secret_ref: Option<SecretKeyRef>,
}

/// Policy for swapping the clusters of two roles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RoleSwapPolicy {
    /// The roles keep their clusters.
    #[default]
    Never,
    /// The roles swap after each successful cycle.
    AfterSuccess,
    /// The roles swap after each cycle that succeeds or fails, but not after an inconclusive one.
    AfterEveryCycle,
}

impl RoleSwapPolicy {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
    pub(crate) fn is_never(&self) -> bool {
        *self == Self::Never
    }
}

pub(crate) fn roles_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "additionalProperties": {"type": "string", "minLength": 1, "maxLength": 40},
        "maxProperties": MAX_ROLES,
    })
}

/// Mutex that only one run at a time can hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct MutexSpec {
    /// Name of the mutex. Runs in the same namespace with the same mutex execute one at a time.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
}
