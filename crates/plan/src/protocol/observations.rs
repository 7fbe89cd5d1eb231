//! Observations: cluster state that the controller passes to the engine.

use std::{collections::BTreeMap, sync::Arc};

use chrono::{DateTime, TimeDelta, Utc};

use crate::monitor::MonitorObservation;
use soak_analysis::load::Tick;
use soak_api::{
    Reason,
    checkpoint::{
        BaselineData, FailedPods, Failure, OutputValue, RecordRef, SavedPod, SectionKind, SentSignal, is_same_cluster,
    },
    findings::ExperimentResult,
    outages::Outages,
};

pub use soak_api::checkpoint::{ClusterObservation, StepKey};

/// Time that watches need to report the current state after an interruption. Until then, nothing times out.
pub const CATCH_UP_TIME: TimeDelta = TimeDelta::seconds(10);
/// Maximum length of the message of an observation, in bytes.
pub const MAX_OBSERVED_MESSAGE: usize = 4_096;

/// Result of a step attempt.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StepResult {
    /// Failure. Unset if the attempt succeeded.
    pub failure: Option<Failure>,
    pub outputs: BTreeMap<String, OutputValue>,
    /// Result of the experiment of an `inject` step. The engine completes it, and adds its outputs.
    pub experiment: Option<Box<ExperimentResult>>,
    /// Whether the step wrote what looks like further outputs, but they can't be read.
    pub has_unread_outputs: bool,
    /// Words next to which the step wrote what can be a value.
    pub mentions: Option<Box<Mentions>>,
    pub exit_code: Option<i32>,
    /// Time at which the step started to run, if the cluster reports it.
    pub running_at: Option<DateTime<Utc>>,
    /// Time at which the step finished, if the cluster reports it.
    pub finished_at: Option<DateTime<Utc>>,
    pub pod: Option<String>,
    pub node: Option<String>,
    /// Failed pods of a Job, even if the Job has succeeded.
    pub failed_pods: Option<Box<FailedPods>>,
    /// Reason and message if the step had nothing to do. It counts as skipped unless it failed.
    pub skipped: Option<Box<(Reason, String)>>,
}

/// Words in lowercase, each of which can be the name of an output in an unknown form.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mentions(pub std::collections::BTreeSet<String>);

impl Mentions {
    /// Returns whether one of the words is a name, in any case.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(&name.to_lowercase())
    }
}

impl StepResult {
    /// Returns the result of its experiment for a change.
    pub fn experiment_mut(&mut self) -> &mut ExperimentResult {
        self.experiment.get_or_insert_default()
    }

    /// Returns a success without outputs.
    pub fn succeeded() -> Self {
        Self::default()
    }

    /// Returns a failure of the system under test, which an immediate retry would repeat.
    pub fn failed(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        Self::with_failure(reason, message, false)
    }

    /// Returns a failure that a retry can resolve.
    pub fn transient(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        Self::with_failure(reason, message, true)
    }

    fn with_failure(reason: impl Into<Reason>, message: impl Into<String>, transient: bool) -> Self {
        let failure = Failure { reason: reason.into(), message: message.into(), transient, ..Failure::default() };
        Self { failure: Some(failure), ..Self::default() }
    }
}

/// State of the current attempt of a step.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum StepObservation {
    /// The state is not known yet: the step is being started, or the watch is not up to date. The engine waits.
    #[default]
    Unknown,
    /// The operator has just started to search for the attempt, for example after a restart. The step can't time out yet, because it may
    /// have finished in time.
    Searching,
    /// The attempt doesn't exist, and no request for it is in progress.
    Absent,
    /// A request to start the attempt has failed because of an outage. The step can safely start again.
    RequestFailed {
        message: String,
    },
    /// The attempt must start again, although no request has failed. Either its stored intent was too old, so that this process sent no
    /// request, or an `apply` step can continue after a deletion or a restart.
    NotStarted,
    /// The response to the request was lost, because the operator restarted or the connection broke. The request may have had an effect.
    ResultUnknown,
    /// The API server has rejected the object of the attempt for a reason that can pass, such as a quota. Nothing was created.
    Rejected {
        reason: Reason,
        message: String,
    },
    /// The pod exists, but is not running yet.
    Pending {
        reason: Reason,
        message: String,
    },
    Running {
        /// Time at which the step started, if the cluster reports it.
        since: Option<DateTime<Utc>>,
        /// Description of the state for which the step waits. Can be empty.
        message: String,
    },
    /// The step runs, but the next one must not start yet if this is a background step.
    NotReady {
        /// Time at which the step started, if the cluster reports it.
        since: Option<DateTime<Utc>>,
        /// Description of the state for which the next step waits.
        message: String,
    },
    Finished(StepResult),
}

/// Result of the server-side dry run of the whole spec, as the run's service account.
#[derive(Clone, Debug, PartialEq)]
pub enum Validation {
    Accepted,
    /// The spec is accepted, and the runs in `criteria.baseline` were read.
    AcceptedWithBaseline(Box<BaselineData>),
    Invalid {
        reason: Reason,
        message: String,
    },
    /// Something is missing that may still appear, such as a permission, a namespace or the API server itself.
    NotYet {
        reason: Reason,
        message: String,
    },
}

/// State of the record of a section, or of the summary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RecordObservation {
    #[default]
    Missing,
    /// The record is stored, and its content was verified.
    Stored { digest: String },
    /// The record is in a ConfigMap until the object store accepts it. Its content was verified.
    StoredInConfigMap { digest: String },
    /// The last attempt to store the record failed and will be repeated.
    Failing { message: String },
}

impl RecordObservation {
    /// Returns the digest if the record is stored.
    pub fn digest(&self) -> Option<&str> {
        match self {
            Self::Stored { digest } | Self::StoredInConfigMap { digest } => Some(digest),
            Self::Missing | Self::Failing { .. } => None,
        }
    }
}

/// State of the records that wait for the object store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UploadObservation {
    /// Records that are now in the object store.
    pub uploaded: Vec<RecordRef>,
    /// Last error of the object store.
    pub failure: Option<String>,
}

/// Pod of the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodObservation {
    pub name: String,
    pub uid: String,
    /// Step attempt of the pod, if its labels contain one.
    pub key: Option<StepKey>,
    /// Run attempt and number of a worker of a load.
    pub worker: Option<(u32, u32)>,
    pub terminated: bool,
    pub deleting: bool,
    /// Whether only containers that an admission webhook has added still run, and the pod was not requested to stop yet.
    pub has_leftover_containers: bool,
    /// Name of the cluster. Empty for the operator's cluster.
    pub cluster: String,
}

/// State of the pod of a worker.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum WorkerState {
    /// The operator is creating the pod, or searching for it.
    #[default]
    Unknown,
    /// The container has not started.
    Pending(Failure),
    /// The container has started, but its log can't be read.
    Unreadable(Failure),
    Running,
    /// The pod has ended or could not be created, and all ticks that its node still has were read.
    Ended(Failure),
}

/// Worker of a load.
#[derive(Clone, Debug, Default)]
pub struct WorkerObservation {
    pub state: WorkerState,
    /// Ticks in order. They include all that the stored status has not counted.
    pub ticks: Vec<Arc<Tick>>,
    /// Whether further ticks are read only after these are counted.
    pub is_full: bool,
    /// Whether the operator is stopping the worker.
    pub is_stopping: bool,
}

/// State of the mutex in `spec.mutex`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum MutexObservation {
    #[default]
    Unknown,
    Held,
    HeldBy(String),
    Free,
}

/// Cluster state that the controller passes to the engine for a decision.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// Plan of `spec.test`, if this process has planned it.
    pub test_plan: Option<Box<soak_api::status::test_plan::TestPlan>>,
    /// Time at which this process began to observe the run. All time before it counts as an outage.
    pub since: Option<DateTime<Utc>>,
    /// Periods in which the operator was paused, or its API server didn't answer.
    pub outages: Outages,
    /// Periods in which requests for the steps and objects of the run failed.
    pub failed_requests: Outages,
    /// Whether the spec was changed since the run attempt started. The plan is still that of the attempt, unless it is lost.
    pub spec_changed: bool,
    /// Steps that are running. A missing step counts as [`StepObservation::Unknown`].
    pub steps: BTreeMap<StepKey, StepObservation>,
    /// Steps whose state is not known yet, because a watch has not caught up or a create request has failed.
    pub outdated_steps: Vec<StepKey>,
    /// Result of [`Effect::Validate`](crate::Effect::Validate) for this run attempt.
    pub validation: Option<Validation>,
    /// Section and cycle to which [`record`](Self::record) belongs.
    pub record_section: (SectionKind, u32),
    pub record: RecordObservation,
    pub summary: RecordObservation,
    /// Records that wait for the object store.
    pub uploads: UploadObservation,
    /// Keys ([`object_key`](crate::object_key)) of tracked objects that no longer exist, or no longer belong to the run.
    pub deleted_objects: Vec<String>,
    /// Reasons why other tracked objects still exist after their deletion was requested, by the same keys.
    pub pending_deletions: BTreeMap<String, String>,
    /// Clusters by name. A missing cluster counts as reachable.
    pub clusters: BTreeMap<String, ClusterObservation>,
    pub mutex: MutexObservation,
    /// Monitors that were evaluated, by name.
    pub monitors: BTreeMap<String, MonitorObservation>,
    /// Signals of inspectors that have opened nothing so far.
    pub signals: Vec<SentSignal>,
    /// Workers of loads that the operator follows, by their number.
    pub workers: BTreeMap<u32, WorkerObservation>,
    /// IDs of the notifications that the receiver has accepted or rejected.
    pub settled_notifications: Vec<String>,
    /// Time at which this process last finished [`Effect::RepeatAlerts`](crate::Effect::RepeatAlerts).
    pub alerts_repeated_at: Option<DateTime<Utc>>,
    /// Results of [`Effect::SavePod`](crate::Effect::SavePod) that the status doesn't have yet.
    pub saved_pods: BTreeMap<StepKey, SavedPod>,
    /// Pods of the run. Empty while the watch is not up to date.
    pub pods: Vec<PodObservation>,
}

impl Observations {
    /// Returns whether a cluster name refers to the cluster with this ID. An unknown ID matches any cluster.
    pub fn refers_to_cluster(&self, name: &str, cluster_id: &str) -> bool {
        cluster_id.is_empty()
            || self.clusters.get(name).is_some_and(|cluster| is_same_cluster(&cluster.cluster_id, cluster_id))
    }

    /// Returns the state of a cluster if it is unreachable.
    pub fn unreachable_cluster(&self, name: &str) -> Option<&ClusterObservation> {
        self.clusters.get(name).filter(|cluster| !cluster.reachable)
    }
}
