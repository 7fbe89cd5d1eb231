//! Provenance of a run, and snapshots of objects.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Version of a custom resource definition that the run uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CrdVersion {
    /// Name of the definition, such as `restores.velero.io`.
    pub name: String,
    /// API versions that are served.
    pub served: Vec<String>,
    /// Generation of the definition. Each change increases it.
    pub generation: i64,
    /// Labels and annotations that contain a version, such as `app.kubernetes.io/version`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub version_labels: BTreeMap<String, String>,
}

/// Data about who started a run, and with which spec and versions. It is stored before the first step.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Provenance {
    /// User or tool that requested the run: the annotation `soak.dev/requested-by`, or the field manager that last changed the spec.
    pub requested_by: String,
    /// Commit of the run's manifest, if an annotation contains it.
    pub commit: Option<String>,
    /// Annotations and labels of GitOps tools, and the one that contains the commit.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// Digest of all fields of the spec that must not change during the run attempt.
    pub spec_digest: String,
    /// Spec of the run attempt, with the fields of its template. Unset if it is larger than 64 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "anything")]
    pub spec: Option<Value>,
    /// Name of the template.
    pub template: Option<String>,
    /// Version of the operator.
    pub operator_version: String,
    /// Kubernetes version of the operator's cluster.
    pub kubernetes_version: String,
    /// Custom resource definitions of the kinds in the spec, if the operator can read them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crds: Vec<CrdVersion>,
    /// Time at which the data was written.
    pub written_at: DateTime<Utc>,
}

/// Event for which a snapshot is taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SnapshotTrigger {
    /// Before the first step of the run.
    #[default]
    Start,
    /// After a section that did not succeed.
    Failure,
    /// After the cleanup.
    End,
}

/// State of an object. It contains neither its spec nor its data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectState {
    /// API version and kind, such as `apps/v1 Deployment`.
    pub kind: String,
    /// Namespace of the object. Empty for cluster-scoped objects.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name of the object, or `CLUSTER/NAME` if the selection names a cluster.
    pub name: String,
    /// UID of the object.
    pub uid: String,
    /// Resource version of the object.
    pub resource_version: String,
    /// Generation of the object. Unset if its kind has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Whether the object is being deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleting: bool,
    /// Images of the object's containers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Environment variables in the pod template of a workload, by `CONTAINER/NAME`. Each has four digits of a digest instead of its
    /// value. Beyond 32 variables, the others share one. Unset for other objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variables: Option<std::collections::BTreeMap<String, String>>,
    /// Status of the object. If it is larger than 2 KiB, only its phase and conditions are stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "anything")]
    pub status: Option<Value>,
}

/// State of the objects that `spec.snapshots` selects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Snapshot {
    /// Event for which the snapshot was taken: `Start`, `Failure` or `End`.
    pub trigger: SnapshotTrigger,
    /// Time at which the snapshot was taken.
    pub at: DateTime<Utc>,
    /// State of each object.
    pub objects: Vec<ObjectState>,
    /// Whether objects are missing, because there were too many.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
    /// Errors because of which objects could not be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}

fn anything(_: &mut SchemaGenerator) -> Schema {
    json_schema!({})
}
