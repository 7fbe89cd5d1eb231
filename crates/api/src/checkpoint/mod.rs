//! State of a `SoakRun`. It contains all data that the engine needs to continue a run after a crash.
//!
//! The size is limited. The status contains the steps of one section (up to [`MAX_STEPS`]), ten recent cycles, [`MAX_METRICS`]
//! distributions and [`MAX_TRACKED_OBJECTS`] tracked objects. The engine shortens long strings.
//!
//! This folder may use the specs, the records and `stored`. Users read none of its fields directly.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Condition;
use crate::{
    Reason,
    findings::{Finding, Incidents},
    records::{CycleHistory, SuccessRate},
    spec::step::DeleteAfter,
    status::condition::unobserved,
    stored::is_earlier_digest,
};

mod busy_node;
mod calls;
mod cause;
mod check;
mod cluster;
mod cpu;
pub(crate) mod encoding;
mod inspection;
mod load;
mod load_health;
mod monitor;
mod notification;
mod reading;
mod release;
mod residue;
mod results;
mod section;
mod signal;

pub use busy_node::{AfterRepair, BadSeconds};
pub use calls::{CallCounts, CallSample, ServerCalls, UsualCalls, UsualTraffic};
pub use cause::Cause;
pub use check::{
    BaselineData, CheckResult, CheckStatus, ChecksState, ComparedPhase, Episode, Evidence, FailedRequests, Origin,
    OutputCycles, ProvisionalSamples, TimeRange, TimedSamples, quantity_name,
};
pub use cluster::{ClusterObservation, ClusterStatus, MutexStatus, is_same_cluster};
pub use cpu::{CpuCost, CpuProfile, CpuSample, FunctionTime, IdleCpu, IdleState, PhaseCpu, Starvation};
pub use encoding::{CheckpointError, LATEST_VERSION};
pub use inspection::{
    Frame, Gap, GapCause, Inspection, LeakEvidence, NextStep, Resource, ResourceSeries, Runtime, Site, SlowLeak,
    SmallestLeak, Track, Unmeasured,
};
pub use load::{
    Activation, FaultWindow, LoadAttempt, LoadDisturbance, LoadResults, LoadStatus, MAX_FAULT_WINDOWS, Replaced,
    SampledTime, Slot, Worker,
};
pub use load_health::{Denial, JobProgress, LoadHealth, LoadSecond, NormalOperation, SecondCounts};
pub use monitor::{Alert, AlertState, Alerts, MAX_ALERTS, MonitorStatus, PodUsage, RECENT_ALERTS, WorkloadState};
pub use notification::{Notification, NotificationKind, NotificationState};
pub use reading::{Reading, SiteChange, WaitGroup, Waits};
pub use release::{ComparedOperation, Images, OperationFigures, Operations, PhasePods, ReleaseEvidence, Versions};
pub use residue::{CalmChange, EndedFault, Ledger, Residue, ResidueEvidence, Residues, Rise, RisenSite};
pub use section::{
    FailedPods, Failure, FailureClass, OutputValue, PhaseStatus, PreviousAttempt, Repetitions, SavedPod, SectionKind,
    SectionStatus, StepFault, StepKey, StepState, StepStatus,
};
pub use signal::{SentSignal, SignalOutcome};

pub use results::{CycleCounts, CycleSummary, Metric, PendingRecord, RecordRef, StoredRecords};

/// Maximum number of steps in a spec, including the members of parallel groups.
pub const MAX_STEPS: usize = 256;
/// Maximum number of durations and outputs whose distributions are stored.
pub const MAX_METRICS: usize = 48;
/// Maximum number of outputs of the last cycle that the status keeps for the metrics.
pub const MAX_LAST_OUTPUTS: usize = 32;
/// Maximum number of objects that a run tracks at the same time.
pub const MAX_TRACKED_OBJECTS: usize = 64;
/// Maximum number of injections that a run keeps because their faults remain.
pub const MAX_UNREVERTED_INJECTIONS: usize = 5;
/// Number of recent cycles in the status.
pub const RECENT_CYCLES: usize = 10;
/// Maximum size of the outputs of a step as JSON, in bytes. The kubelet keeps no more of a termination message.
pub const MAX_OUTPUT_BYTES: usize = 4_096;

/// Phase of a run.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::IntoStaticStr,
)]
pub enum RunPhase {
    /// The run has not started.
    #[default]
    Pending,
    /// The API server validates the spec in a dry run.
    Validating,
    /// The setup is running.
    SettingUp,
    /// A cycle is running.
    Running,
    /// The run waits for its next cycle.
    CoolingDown,
    /// The cleanup is running.
    CleaningUp,
    /// The run has met its criteria.
    Succeeded,
    /// The run has not met its criteria, or could not be executed.
    Failed,
    /// The run has ended without enough data for a verdict.
    Inconclusive,
    /// The run was aborted or deleted.
    Aborted,
}

impl RunPhase {
    /// All phases.
    pub const ALL: [Self; 10] = [
        Self::Pending,
        Self::Validating,
        Self::SettingUp,
        Self::Running,
        Self::CoolingDown,
        Self::CleaningUp,
        Self::Succeeded,
        Self::Failed,
        Self::Inconclusive,
        Self::Aborted,
    ];

    /// Returns whether the run has finished. Only a rerun changes a finished run.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Inconclusive | Self::Aborted)
    }

    /// Returns whether the phase can change to `next` (S2). Final phases change only if `spec.rerunToken` changes.
    pub const fn may_become(self, next: Self) -> bool {
        match self {
            // One decision can start and finish the validation.
            Self::Pending => matches!(next, Self::Validating) || Self::Validating.may_become(next),
            Self::Validating => matches!(next, Self::SettingUp | Self::Running) || next.is_final(),
            // One decision can start and finish a cleanup that has no steps.
            Self::SettingUp | Self::CoolingDown => matches!(next, Self::Running | Self::CleaningUp) || next.is_final(),
            Self::Running => matches!(next, Self::CoolingDown | Self::CleaningUp) || next.is_final(),
            Self::CleaningUp => next.is_final(),
            Self::Succeeded | Self::Failed | Self::Inconclusive | Self::Aborted => {
                matches!(next, Self::Pending | Self::Validating | Self::Failed | Self::Inconclusive)
            }
        }
    }

    /// Returns the name of the phase in the status.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Outcome of a section, phase or step.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr,
)]
pub enum Outcome {
    /// Everything that is required has succeeded.
    Succeeded,
    /// Something that is required has failed.
    Failed,
    /// There is no result, for example because the run was aborted.
    Inconclusive,
}

impl Outcome {
    /// Returns the name of the outcome in statuses and records.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Object that a step created and that the operator deletes when its scope ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrackedObject {
    /// API version of the object.
    pub api_version: String,
    /// Kind of the object.
    pub kind: String,
    /// Namespace of the object. Empty for cluster-scoped objects.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Name of the cluster. Empty for the operator's cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// ID of the cluster, which contains the UID of its namespace `kube-system` and a digest of its URL and certificate authority.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster_id: String,
    /// Secret and key with the kubeconfig of the cluster, such as `hub-a/kubeconfig`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub secret: String,
    /// Scope after which the object is deleted.
    pub delete_after: DeleteAfter,
    /// Time at which the operator first tried to delete the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_requested_at: Option<DateTime<Utc>>,
    /// Whether a `delete` step has deleted the object. The operator still tracks it, because a client can restore it from a backup.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted_by_step: bool,
}

impl TrackedObject {
    /// Returns whether the object is a `FailureInjection`.
    pub fn is_injection(&self) -> bool {
        self.kind == "FailureInjection" && self.api_version.starts_with(crate::names::GROUP)
    }

    /// Returns whether the object is a `PersistentVolumeClaim`.
    pub fn is_claim(&self) -> bool {
        self.kind == "PersistentVolumeClaim" && self.api_version == "v1"
    }
}

/// Suspension of a run after a failed cycle, whose objects stay for inspection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// Number of the failed cycle.
    pub cycle: u32,
    /// Time at which the run continues.
    pub until: DateTime<Utc>,
    /// Value of `spec.resumeToken` when the cycle failed. The run continues when the value changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resume_token: Option<String>,
}

/// Cause for the end of a run. It doesn't change after it is set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
pub struct Termination {
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable description of the cause.
    pub message: String,
    /// Part of the run that has ended it.
    #[serde(default)]
    pub cause: Cause,
    /// Time at which the cause was set.
    pub at: DateTime<Utc>,
}

/// Complete state of a run. `status/run.rs` defines how it is stored.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, educe::Educe)]
#[educe(Default)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts of the stored format")]
pub struct RunState {
    /// Generation of the spec that the status describes, or -1 if the run was not reconciled yet.
    #[educe(Default = unobserved())]
    pub observed_generation: i64,
    /// Phase of the run.
    pub phase: RunPhase,
    /// Machine-readable reason for the phase, in CamelCase.
    pub reason: Reason,
    /// Current activity, or why the run has ended.
    pub message: String,
    /// Conditions `Succeeded`, `Completed`, `Reconciling`, `Stalled`, `Alerting` and `RecordsStored`.
    pub conditions: Vec<Condition>,
    /// Number of the run attempt, starting at 1. Each rerun increases it.
    pub attempt: u32,
    /// Value of `spec.rerunToken` when the run attempt started.
    pub rerun_token: Option<String>,
    /// Digest of all fields of the spec that must not change during the run attempt.
    pub spec_digest: String,
    /// Whether format 1 has computed `spec_digest`, so that it differs from today's digest of the same spec.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_earlier_digest: bool,
    /// Time at which the run attempt started.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the run attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Time at which the operator first reconciled the run attempt.
    pub queued_at: Option<DateTime<Utc>>,
    /// Time since which the run is suspended.
    pub suspended_at: Option<DateTime<Utc>>,
    /// Total duration of earlier suspensions in milliseconds.
    pub suspended_milliseconds: i64,
    /// Set after a failed cycle, until its objects are deleted.
    pub hold: Option<Hold>,
    /// Whether the API server has accepted the spec.
    pub validated: bool,
    /// Whether the setup has succeeded, or the run has none.
    pub setup_completed: bool,
    /// Steps of the finished setup, which the expressions of later sections can read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub setup_steps: Vec<StepStatus>,
    /// Number of cycles by outcome.
    pub cycles: CycleCounts,
    /// Start of the first cycle, while all cycles have failed with the same infrastructure error.
    pub failing_since: Option<DateTime<Utc>>,
    /// Number of cycles that failed with an infrastructure error.
    #[serde(skip_serializing_if = "is_zero")]
    pub infrastructure_failures: u32,
    /// Number of completed cycles and of all cycles, such as `12/20`.
    pub progress: String,
    /// Current cycle, phase and step, such as `13 activation/restore`.
    pub current_step: String,
    /// Share of successful cycles with its confidence interval, such as `0.950 (0.764-0.991)`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub success_rate: String,
    /// Figures of `success_rate`.
    pub success: Option<SuccessRate>,
    /// Current cluster of each role.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, String>,
    /// Number of times that the roles have swapped.
    #[serde(skip_serializing_if = "is_zero")]
    pub role_swaps: u32,
    /// State of each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<ClusterStatus>,
    /// Mutex of the run. Set when the run first requests it.
    pub mutex: Option<MutexStatus>,
    /// Setup, cycle or cleanup that is running, or whose record is not stored yet.
    pub current_section: Option<SectionStatus>,
    /// Time at which the next cycle starts.
    pub next_cycle_at: Option<DateTime<Utc>>,
    /// Cause for the end of the run. Set before the cleanup.
    pub termination: Option<Termination>,
    /// Failure of the cleanup.
    pub cleanup_failure: Option<Failure>,
    /// Names of the injections whose faults remain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreverted_injections: Vec<String>,
    /// Whether an earlier run attempt has left a fault behind. The run still owns that injection.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_earlier_fault: bool,
    /// Number of cycles that have tested each fault, by `PHASE/STEP`. A fault appears after its step has started for the first time.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tested_faults: BTreeMap<String, u32>,
    /// Faults that later cycles skip, by `PHASE/STEP`: those whose targets were replaced, and adaptive ones that would show nothing new.
    #[serde(rename = "unrecoveredFaults", skip_serializing_if = "BTreeSet::is_empty")]
    pub settled_faults: BTreeSet<String>,
    /// Consequences of careful repairs that didn't help. Unset before the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after_repair: Option<AfterRepair>,
    /// Plan of `spec.test`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_plan: Option<Box<crate::status::test_plan::TestPlan>>,
    /// Copy of `spec.criteria.notTested`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// Number of cycles in which a step had the reason `NoOverlap`.
    pub cycles_without_overlap: u32,
    /// Monitors whose `policy` was unset when the run attempt started. The digest of the spec doesn't tell that from `Record`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub monitors_with_default_policy: Vec<String>,
    /// Number of inconclusive cycles in which steps ran.
    #[serde(skip_serializing_if = "is_zero")]
    pub cycles_without_proof: u32,
    /// Whether the cleanup has finished, or the run has none.
    pub cleanup_completed: bool,
    /// Objects that the operator deletes when their scope ends.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tracked_objects: Vec<TrackedObject>,
    /// Last ten cycles, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recent_cycles: Vec<CycleSummary>,
    /// Distributions of durations and numeric outputs over all cycles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub metrics: Vec<Metric>,
    /// Outcomes and faults of all cycles.
    #[serde(skip_serializing_if = "CycleHistory::is_empty")]
    pub history: CycleHistory,
    /// Failures and faults of the finished sections.
    pub incidents: Option<Box<Incidents>>,
    /// Most important findings and gaps so far.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Most important warnings so far.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
    /// State of checks and coverage conditions.
    pub checks: Option<Box<ChecksState>>,
    /// Stored records of the run attempt.
    pub records: StoredRecords,
    /// Alerts of monitors.
    pub alerts: Option<Alerts>,
    /// Time at which the last successful cycle finished.
    pub succeeded_at: Option<DateTime<Utc>>,
    /// Numbers and booleans that the last cycle has returned, by `STEP.OUTPUT`. At most [`MAX_LAST_OUTPUTS`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub last_outputs: BTreeMap<String, f64>,
    /// Loads that have started.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub loads: Vec<LoadStatus>,
    /// Number of workers that the loads have started.
    #[serde(skip_serializing_if = "is_zero")]
    pub started_workers: u32,
    /// Notifications that the receiver has not accepted yet.
    #[serde(skip_serializing_if = "NotificationState::is_empty")]
    pub notifications: NotificationState,
    /// Reason why the state could not be restored. The other fields then contain only the readable part of the status.
    #[serde(skip)]
    pub checkpoint_error: Option<CheckpointError>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
pub(crate) const fn is_zero(value: &u32) -> bool {
    *value == 0
}

impl RunState {
    /// Returns whether any run attempt has left a fault behind. Only a user may delete such a run, because its injections have the old values.
    pub const fn has_left_fault(&self) -> bool {
        self.has_earlier_fault || !self.unreverted_injections.is_empty()
    }

    /// Returns the step attempts that may be running in a cluster.
    pub fn live_steps(&self) -> Vec<StepKey> {
        let Some(section) = &self.current_section else { return Vec::new() };
        let steps = section.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
        let live = steps.filter(|(_, step)| step.state.is_live());
        live.map(|(phase, step)| section.step_key(self.attempt, phase, step)).collect()
    }

    /// Returns whether the run attempt has a stored spec, given the text and today's digest of that spec.
    pub fn has_spec(&self, text: &str, digest: &str) -> bool {
        self.spec_digest == digest || self.has_earlier_digest && is_earlier_digest(text, &self.spec_digest)
    }

    /// Returns the part of the run that has ended it.
    pub fn cause(&self) -> Cause {
        self.termination.as_ref().map_or(Cause::Other, |termination| termination.cause.clone())
    }

    /// Returns the last failed cycle among the recent ones.
    pub fn last_failed_cycle(&self) -> Option<&CycleSummary> {
        self.recent_cycles.iter().rfind(|cycle| cycle.outcome == Outcome::Failed)
    }

    /// Returns the states of the monitors.
    pub fn monitors(&self) -> &[MonitorStatus] {
        self.alerts.as_ref().map_or(&[], |alerts| &alerts.monitors)
    }

    /// Returns the signals of inspectors that have failed.
    pub fn signals(&self) -> &[SentSignal] {
        self.alerts.as_ref().map_or(&[], |alerts| &alerts.signals)
    }

    /// Returns when the last successful cycle finished. Older releases stored this only for the recent cycles.
    pub fn last_success_at(&self) -> Option<DateTime<Utc>> {
        let recent = self.recent_cycles.iter().rfind(|cycle| cycle.outcome == Outcome::Succeeded);
        let recent = recent.and_then(|it| {
            it.started_at.checked_add_signed(chrono::TimeDelta::try_milliseconds(it.duration_milliseconds)?)
        });
        self.succeeded_at.max(recent)
    }

    /// Returns the state of a load, if it has started.
    pub fn load(&self, name: &str) -> Option<&LoadStatus> {
        self.loads.iter().find(|load| load.name == name)
    }

    /// Returns the current workers of all loads.
    pub fn workers(&self) -> impl Iterator<Item = &Worker> {
        self.loads.iter().flat_map(|load| &load.activation).flat_map(Activation::workers)
    }

    /// Returns the latest results of the checks, followed by those of the coverage conditions.
    pub fn check_results(&self) -> &[CheckResult] {
        self.checks.as_ref().map_or(&[], |checks| &checks.results)
    }
}
