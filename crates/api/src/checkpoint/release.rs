//! Data and results of the comparison of a release.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RunState;
use soak_analysis::release::Operation;

/// Requests of a load in the phases that are compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Operations {
    /// Requests by their name, and then by their phase.
    pub periods: BTreeMap<String, BTreeMap<String, Operation>>,
    /// Whether the first phase of the old version has ended.
    pub has_baseline: bool,
    /// Number of failed requests that count for no check, by their name.
    pub excused: BTreeMap<String, u64>,
}

/// Digests of images, by the reference in the spec of their pods.
pub type Images = BTreeMap<String, BTreeSet<String>>;

/// Pods that have served in a phase.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PhasePods {
    /// Images that they have run.
    pub images: Images,
    /// Smallest number of pods at one time.
    pub fewest: usize,
    /// Largest number of pods at one time.
    pub most: usize,
}

/// Images that the pods have run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Versions {
    /// Images before the first cycle.
    pub initial: Images,
    /// Pods of the compared phases.
    pub phases: BTreeMap<String, PhasePods>,
    /// Names of the pods with the old version, each with the time since which it is known to have it.
    pub old_pods: BTreeMap<String, DateTime<Utc>>,
}

/// Result of the comparison of the responses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ReleaseEvidence {
    /// Figures of each operation.
    pub operations: Vec<ComparedOperation>,
    /// Whether the release has changed a status or a shape. Other figures of such a release say little.
    pub breaks_responses: bool,
    /// Clauses about what the release has fixed, and about what was excused or accepted.
    pub remarks: Vec<String>,
    /// Parts that were not compared, each with its reason.
    pub gaps: Vec<String>,
}

/// Requests with one name in both versions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ComparedOperation {
    /// Method and path, or else the name of the request.
    pub title: String,
    /// Figures of all periods of the old version.
    pub old: OperationFigures,
    /// Figures of the release.
    pub new: OperationFigures,
    /// Result in a few words.
    pub result: String,
}

/// Figures of an operation with one version.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct OperationFigures {
    /// Number of requests by their status or by the cause of their failure, such as `HTTP200` or `Timeout`.
    pub outcomes: BTreeMap<String, u64>,
    /// Median latency of the successful requests.
    pub p50_seconds: Option<f64>,
    /// Their 95th percentile.
    pub p95_seconds: Option<f64>,
    /// Number of bodies whose shape was read.
    pub bodies: u64,
}

impl RunState {
    /// Returns the result of the comparison of the responses, if the run has one.
    pub fn release_evidence(&self) -> Option<&ReleaseEvidence> {
        self.check_results().iter().find_map(|result| result.evidence.release.as_deref())
    }
}
