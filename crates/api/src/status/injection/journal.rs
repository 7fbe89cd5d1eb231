//! Journal of an injection. It is stored before the fault is injected.

use chrono::{DateTime, Utc};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::{FaultFigures, RevertAction};

/// Reference to an object with a certain UID.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// API version of the object.
    #[serde(default)]
    pub api_version: String,
    /// Kind of the object.
    #[serde(default)]
    pub kind: String,
    /// Namespace of the object. Empty for cluster-scoped objects.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name of the object.
    #[serde(default)]
    pub name: String,
    /// UID of the object. Empty if the object has no UID or doesn't exist yet.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

impl ObjectRef {
    /// Returns the kind, namespace and name for messages, such as `Pod db/etcd-0`.
    pub fn title(&self) -> String {
        let Self { api_version: _, kind, namespace, name, uid: _ } = self;
        if namespace.is_empty() { format!("{kind} {name}") } else { format!("{kind} {namespace}/{name}") }
    }
}

/// State of a fault on a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum EntryState {
    /// The journal is stored. The fault may or may not exist.
    #[default]
    Planned,
    /// The fault was observed.
    Injected,
    /// The fault was reverted, and the operator has verified this.
    Reverted,
    /// Another client has changed the target since the injection. Its changes were kept.
    Superseded,
    /// The target was deleted, or replaced by an object with the same name.
    TargetDeleted,
    /// The fault was never injected.
    NotInjected,
    /// The fault remains, because its cluster can no longer be reached.
    LeftBehind,
}

impl EntryState {
    /// Returns whether the operator has finished its work on the target.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Reverted | Self::Superseded | Self::TargetDeleted | Self::NotInjected | Self::LeftBehind)
    }
}

/// Target of a fault, with the data that is needed to revert the fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JournalEntry {
    /// Object that the fault affects.
    pub target: ObjectRef,
    /// Action that reverts the fault.
    #[schemars(schema_with = "anything")]
    pub revert: RevertAction,
    /// State of the fault on the target. In the states `Planned`, `Injected` and `LeftBehind`, the fault may exist.
    #[serde(default)]
    pub state: EntryState,
    /// Time at which the fault was first observed.
    pub injected_at: Option<DateTime<Utc>>,
    /// Time at which the operator has verified that the fault no longer exists. For a helper on a node, time at which the helper exited.
    pub reverted_at: Option<DateTime<Utc>>,
    /// Latest observation of the target.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Safeguard that is missing because the injection lacks a permission.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub warning: String,
    /// Whether the operator must check that the fault still exists before it reverts the fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_check: bool,
    /// Whether the entry is no part of the fault, but tests before the fault that the cluster enforces NetworkPolicies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_canary: bool,
    /// Revision of a Deployment before the fault changed its pod template.
    pub revision: Option<u64>,
    /// Figures of the helper. Unset if the fault has none, or if its helper was lost.
    pub figures: Option<FaultFigures>,
}

fn anything(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}
