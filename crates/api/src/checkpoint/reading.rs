//! Single samples of an inspector. Unlike the course of a resource, they are exact enough to compare the times before and after a fault.

use std::net::IpAddr;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Frame, Resource};

/// Sample of one resource.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    /// Resource that was measured.
    pub resource: Resource,
    /// Start of the measurement in milliseconds since 1970, by the clock of the node.
    pub at: i64,
    /// Sum of all sites, except for ignored ones.
    pub total: f64,
    /// Sites that have changed most since a reading last had them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<SiteChange>,
}

impl Reading {
    /// Maximum number of changes.
    pub const MAX_CHANGES: usize = 36;
}

/// Change of the part of a resource that a site holds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteChange {
    /// Name of the site.
    pub site: String,
    /// Change in the unit of the resource.
    pub amount: f64,
    /// Change of the number of objects, for a class of a JVM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objects: Option<f64>,
    /// Whether the site belongs to the runtime.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_generic: bool,
    /// Address in the name of a site of sockets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<IpAddr>,
}

/// Places at which a program waits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Waits {
    /// Name of the pod.
    pub pod: String,
    /// Time of the sample.
    pub at: DateTime<Utc>,
    /// Largest groups of sockets with the same peer and state.
    pub connections: Vec<WaitGroup>,
    /// Largest groups of goroutines, or of the threads of a JVM, that are in the same function.
    pub stacks: Vec<WaitGroup>,
}

impl Waits {
    /// Maximum number of groups of each kind.
    pub const MAX_GROUPS: usize = 5;
}

/// Sockets, goroutines or threads of the same kind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct WaitGroup {
    /// Peer and state, or function.
    pub name: String,
    /// Size of the group.
    pub count: f64,
    /// Most frequent stack, innermost frame first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<Frame>,
    /// Address in the name of a group of sockets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<IpAddr>,
}
