//! Pods of the system under test whose logs, events and states a run keeps after a failure.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{
    connection::NamedSecret,
    owner::Owner,
    selector::{self, LabelSelector},
};

/// Data about the system under test that the records keep after a failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct EvidenceSpec {
    /// Pods whose logs, events and states are kept. The pods of `podLogs` monitors are always included.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4))]
    pub pods: Vec<PodSelection>,
    /// Secrets whose values are redacted. The operator also redacts the Secrets that the pods use if it can read them, but checks the permission
    /// only for those in this list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub redact: Vec<NamedSecret>,
}

/// Selection of pods.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct PodSelection {
    /// Role or cluster of the pods. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Namespace of the pods. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the pods. Defaults to all pods.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Workload that the pods must also belong to. Defaults to any.
    pub owner: Option<Owner>,
}

/// Selection of objects of one kind for snapshots.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotSelection {
    /// Role or cluster of the objects. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Kind and names of the objects.
    #[serde(flatten)]
    pub objects: super::monitor::ResourceMonitor,
}
