//! Inspections of containers in records.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SeriesRecord;
use crate::checkpoint::{Frame, Inspection, Resource, ResourceSeries, Runtime, Site};

/// Resources of a container between two restarts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct InspectionRecord {
    /// Name of the pod.
    pub pod: String,
    /// Number of restarts before the inspection.
    pub restarts: u64,
    /// Runtime of the program.
    pub runtime: Runtime,
    /// Whether the kernel has killed the container for lack of memory.
    pub ran_out_of_memory: bool,
    /// Course of each resource.
    pub profiles: Vec<ProfileRecord>,
}

/// Course of one resource, and of the sites that have grown most.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProfileRecord {
    /// Name of the resource, such as `heap` or `gauges.queue_length`.
    pub resource: Resource,
    /// First sample.
    pub first: f64,
    /// Latest sample.
    pub last: f64,
    /// Highest possible value.
    pub limit: Option<f64>,
    /// All samples, without ignored sites.
    pub series: SeriesRecord,
    /// Up to 10 sites that have grown most, in this order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteRecord>,
    /// Latest reason why samples are missing.
    pub problem: Option<String>,
}

/// Function, class, file or peer that holds a part of a resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SiteRecord {
    /// Name of the site.
    pub name: String,
    /// Largest stack that leads to the site, innermost frame first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<Frame>,
    /// Part of the resource in the first profile.
    pub first: f64,
    /// Part of the resource in the latest profile.
    pub last: f64,
}

/// Garbage collection that an inspector has forced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Collection {
    /// Name of the pod.
    pub pod: String,
    /// Start of the collection.
    pub at: DateTime<Utc>,
    /// Time until the inspector had its result. The program may have paused for that long.
    pub milliseconds: u32,
}

/// Time in which an inspector has taken a CPU profile.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Profiling {
    /// Name of the pod.
    pub pod: String,
    /// Start of the profile.
    pub at: DateTime<Utc>,
    /// Duration of the profile.
    pub milliseconds: u32,
}

impl From<&Inspection> for InspectionRecord {
    fn from(inspection: &Inspection) -> Self {
        let site = |Site { name, stack, track, .. }: &Site| SiteRecord {
            name: name.clone(),
            stack: stack.clone(),
            first: track.first,
            last: track.last,
        };
        let profile =
            |ResourceSeries { resource, total, limit, sites, gap, has_had_peer: _ }: &ResourceSeries| ProfileRecord {
                resource: resource.clone(),
                first: total.first,
                last: total.last,
                limit: *limit,
                series: SeriesRecord::from(&total.series),
                sites: sites.iter().map(site).collect(),
                problem: gap.as_ref().map(|gap| gap.message.clone()),
            };
        Self {
            pod: inspection.pod.clone(),
            restarts: inspection.restarts,
            runtime: inspection.runtime,
            ran_out_of_memory: inspection.ran_out_of_memory,
            profiles: inspection.all_series.iter().map(profile).collect(),
        }
    }
}
