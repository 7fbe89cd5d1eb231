//! Data that is needed to revert each kind of fault.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ObjectRef;

/// Action that reverts a fault on a target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "PascalCase", rename_all_fields = "camelCase")]
pub enum RevertAction {
    /// There is nothing to revert. The controller of a deleted target creates a new object.
    #[default]
    Nothing,
    /// Restore the previous values of fields.
    Fields {
        /// Subresource with the fields. Empty for the object itself.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        subresource: String,
        /// Fields to restore.
        fields: Vec<FieldChange>,
        /// Entries of `metadata.managedFields`, each with the fields that its manager loses through the fault.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        managers: Vec<Value>,
    },
    /// Create the deleted target again.
    Restore {
        /// Manifest of the target, with its field managers, but without the other fields that the API server sets.
        manifest: Value,
    },
    /// Delete an object that the fault has created.
    Created(FaultObject),
    /// Remove a toxic, or enable a proxy.
    Toxic(ToxicRef),
    /// Let the helper on the node revert its changes.
    Helper(HelperTask),
    /// End the ephemeral container that fills a volume.
    Fill(FillTask),
    /// End the ephemeral container of a network fault.
    Network(NetworkTask),
}

impl RevertAction {
    /// Returns whether the fault lasts until it is reverted. A killed pod or a single signal has nothing to revert.
    pub const fn lasts(&self) -> bool {
        !matches!(self, Self::Nothing | Self::Helper(HelperTask { one_shot: true, .. }))
    }

    /// Returns the arguments of the helper or the ephemeral container if the fault changes the network of a pod.
    pub fn network_arguments(&self) -> Option<&[String]> {
        match self {
            Self::Helper(task) if task.changes_network() => Some(&task.arguments),
            Self::Network(task) => Some(&task.arguments),
            _ => None,
        }
    }
}

/// Field that a fault changes. If the field has the value of the fault already, `before` and `after` are equal.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FieldChange {
    /// JSON pointer (RFC 6901) to the field.
    pub path: String,
    /// Value before the fault. Unset if the field did not exist.
    pub before: Option<Value>,
    /// Value during the fault. Unset if the fault removes the field.
    pub after: Option<Value>,
    /// Number of other list items in which this field had the value of the fault before the injection. Unset for zero.
    pub similar_items: Option<std::num::NonZeroUsize>,
}

impl FieldChange {
    /// Creates the change of a field from its values before and during the fault. Null counts as a missing field, because the API
    /// server returns it for some empty lists, and the status can't store it.
    pub fn new(path: String, before: Option<Value>, after: Option<Value>) -> Self {
        let [before, after] = [before, after].map(|value| value.filter(|value| !value.is_null()));
        Self { path, before, after, similar_items: None }
    }
}

/// Object that a fault creates. Until its UID is known, a label with the UID of the injection identifies it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FaultObject {
    /// Reference to the object. The UID is set after the object was created.
    pub object: ObjectRef,
    /// Complete manifest of the object.
    pub manifest: Value,
}

/// Toxic of a Toxiproxy server, or a proxy that is disabled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ToxicRef {
    /// URL of the server's API.
    pub url: String,
    /// Name of the proxy.
    pub proxy: String,
    /// Toxic in the format of the server's API. Unset if the proxy is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub toxic: Option<Value>,
}

/// Task of a helper pod on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HelperTask {
    /// Namespace and name of the helper pod.
    pub pod: ObjectRef,
    /// Name of the node.
    pub node: String,
    /// ID of the container that the task affects, in the format of the pod status, such as `containerd://…`.
    pub container_id: String,
    /// Command-line arguments that select the action of the helper.
    pub arguments: Vec<String>,
    /// Whether the task has nothing to revert.
    #[serde(default)]
    pub one_shot: bool,
}

impl HelperTask {
    /// Returns whether the task changes the network, which belongs to the pod instead of a container.
    pub fn changes_network(&self) -> bool {
        self.arguments.first().is_some_and(|action| ["cut", "dns", "shape"].contains(&action.as_str()))
    }
}

/// Task of an ephemeral container that impairs or breaks the connections of its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkTask {
    /// Name of the ephemeral container.
    pub name: String,
    /// ID of the container of the application, whose liveness probe can fail. Empty if it doesn't run.
    #[serde(default)]
    pub container_id: String,
    /// Command-line arguments with the peers and the fault.
    pub arguments: Vec<String>,
}

/// Task of an ephemeral container that fills a volume of its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FillTask {
    /// Name of the ephemeral container.
    pub name: String,
    /// Name of the container whose user it has.
    pub container: String,
    /// Name of the volume.
    pub volume: String,
    /// Command-line arguments that say how full the volume becomes.
    pub arguments: Vec<String>,
}
