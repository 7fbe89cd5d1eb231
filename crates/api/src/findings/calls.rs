//! State of the connections of pods after a fault.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// State of the pods of a service that hasn't recovered. It says more about the cause than the fault does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodState {
    /// Kind of the state.
    pub kind: PodStateKind,
    /// Name of the dependency, or else its old address.
    pub dependency: String,
    /// Number of the open connections to it, if all pods in this state have the same.
    pub connections: Option<u32>,
}

/// Kind of a [`PodState`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PodStateKind {
    /// The work hangs, and the connections are open and silent.
    Silent,
    /// Requests fail, and the pods open no new connection.
    NoNewConnection,
    /// A queue worker takes no jobs, although no connection hangs.
    Stopped,
    /// The pods try to connect to the address of a pod that was replaced.
    OldAddress,
    /// The replacement of one dependency has filled the pool for another one.
    Flooded,
}

/// Busy connections that no pod has opened again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LostConnections {
    /// Name of the dependency.
    pub dependency: String,
    /// Number of connections that each pod had before the faults.
    pub before: u32,
    /// Largest number that a pod has now.
    pub after: u32,
    /// Fault from which they are missing, as `PHASE/STEP`.
    pub fault: String,
    /// Time from which they are missing.
    pub since: DateTime<Utc>,
    /// ID of one of these inspections. Only the same container can show that they have returned.
    pub inspection: String,
}
