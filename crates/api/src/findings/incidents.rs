//! Failures and faults of all sections of a run, with a limited size. They remain when the records of the cycles are deleted.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Dependency, Diagnosis, ExperimentKind, Finding, Lifecycle, LostConnections, Outage, PodState, RequestEffect,
    RestartCause, Uncertainty,
};
use crate::{
    Reason,
    checkpoint::{Cause, Runtime, SectionKind, TimeRange},
};
use soak_analysis::content::MixUps;

/// Failures and faults of all sections.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Incidents {
    /// Number of cycles that are included.
    pub cycles: u32,
    /// Number of those cycles that failed.
    pub failed_cycles: u32,
    /// First 24 different failures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Incident>,
    /// First 32 faults that were injected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultResult>,
    /// Servers that the targets of these faults have called, the busiest one first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
    /// Busy connections that the pods haven't opened again after a fault.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_connections: Vec<LostConnections>,
    /// Runtime of the containers that these faults have affected, if they were inspected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runtime: Option<Runtime>,
    /// Worst measurements of how the inspected containers start, stop and idle.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<Box<Lifecycle>>,
    /// Changes that the spec makes to the results of the rules. Unset without any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<RulePolicy>,
    /// Whether the criteria have decided the verdict. Otherwise, the run is active, or another event has ended it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub are_criteria_evaluated: bool,
    /// Reason why a test has ended early, because it couldn't prove anything more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ending: Option<Ending>,
    /// Findings and gaps that only the spec shows, such as a fault that was never due.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub from_spec: Vec<Finding>,
}

/// Reason why a test can't prove anything more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Ending {
    /// The load has sent no request.
    NoRequests,
    /// No operation has got a successful response. This is a status that they got instead.
    NoSuccess(Option<u16>),
    /// Most requests have got a 401 or a 403.
    Denied,
    /// Requests that had succeeded get a 401.
    Expired,
    /// Other programs have kept the service from being normal.
    BusyNode,
    /// Someone else has deleted or changed the workload.
    WorkloadChanged,
}

/// Fields of `spec.criteria` for warnings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RulePolicy {
    /// Whether warnings are errors.
    pub fail_on_warnings: bool,
    /// IDs or kinds that are accepted.
    pub ignore: Vec<String>,
}

/// Way in which a section has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum IncidentKind {
    /// A step or a phase has failed.
    #[default]
    Step,
    /// A load has not recovered from a fault.
    NoRecovery,
    /// A line of a log has matched a pattern.
    LogMatch,
    /// Another alert has fired.
    Alert,
    /// A container has ended.
    Restart(RestartCause),
}

/// All occurrences of one failure. Numbers in their messages can differ.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Incident {
    /// Way in which the sections have failed.
    pub kind: IncidentKind,
    /// Kind of these sections.
    pub section: SectionKind,
    /// Step, phase or alert that has failed them.
    pub source: Cause,
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Message of the latest occurrence.
    pub message: String,
    /// Exit code of the first container that has ended.
    pub exit_code: Option<i32>,
    /// Cause of the restart that the occurrences followed.
    pub follows: Option<RestartCause>,
    /// Whether other programs starved the pods at these times.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_busy: bool,
    /// Result of the careful repair after a missing recovery.
    pub diagnosis: Option<Diagnosis>,
    /// State of the pods at a missing recovery.
    pub state: Option<PodState>,
    /// Number of occurrences.
    pub times: u32,
    /// Number of sections with an occurrence.
    pub sections: u32,
    /// Number of the latest cycle with an occurrence.
    pub last_cycle: u32,
    /// Start of the first occurrence.
    pub first_at: DateTime<Utc>,
    /// Phase of the first occurrence.
    pub phase: Option<String>,
    /// Fault that was active then, as `PHASE/STEP`.
    pub fault: Option<String>,
    /// Times of the latest 16 occurrences.
    pub periods: Vec<TimeRange>,
    /// First 8 pods that were affected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<String>,
    /// Number of these sections that had each fault, by `PHASE/STEP`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub with_faults: BTreeMap<String, u32>,
    /// Faults that have started only after an occurrence, so that they can't be its cause.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub later_faults: BTreeSet<String>,
}

/// Step that injects a fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Fault {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step or injection.
    pub step: String,
    /// Kind of the fault, if it has its own advice.
    pub behavior: Option<ExperimentKind>,
    /// Servers whose connections it has affected.
    pub peers: Option<String>,
}

impl Fault {
    /// Returns the name of the step as `PHASE/STEP`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.phase, self.step)
    }
}

/// Results of all injections of one step.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultResult {
    /// Step of the fault.
    #[serde(flatten)]
    pub fault: Fault,
    /// Number of sections in which it was injected.
    pub times: u32,
    /// Maximum time until a load has recovered. Injections that did less than planned are left out.
    pub slowest_recovery_seconds: Option<f64>,
    /// Number of sections in which it did less.
    pub shortfalls: u32,
    /// Explanation for the latest one.
    pub shortfall: Option<String>,
    /// Number of requests that failed during or after it, by the name of their load.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_requests: BTreeMap<String, u64>,
    /// Dependency that an outage has affected, with its traffic right before.
    pub dependency: Option<Dependency>,
    /// Behavior of the service during the first outage.
    pub outage: Option<Outage>,
    /// Result of the requests while only that dependency has hung.
    pub hang: Option<RequestEffect>,
    /// Largest number of dead connections on which the pods have waited until the end of the fault.
    pub hung_connections: Option<u64>,
    /// Number of requests that have failed on connections that died while they were idle.
    pub stale_requests: Option<u64>,
    /// Responses of a burst that had the data of another URL.
    pub mix_ups: Option<MixUps>,
    /// Reason why the step has proved nothing. Unset as soon as one section has had a result.
    pub uncertainty: Option<Uncertainty>,
}
