//! Operations that the engine requests.

use chrono::{DateTime, Utc};

use super::observations::StepKey;
use soak_api::checkpoint::{Notification, PendingRecord, TrackedObject};

/// Type of a Kubernetes event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ObjectEventType {
    Normal,
    Warning,
}

/// Kubernetes event for the reconciled object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObjectEvent {
    pub type_: ObjectEventType,
    pub reason: String,
    pub message: String,
}

/// Operation that the controller performs after it has stored the status.
///
/// Except for [`StartStep`](Effect::StartStep) and [`EmitEvent`](Effect::EmitEvent), the engine requests each effect with every decision
/// until the observations show that it is done. The controller doesn't start an effect that is already in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    AddFinalizer,
    RemoveFinalizer,
    /// Validate the whole spec with a server-side dry run, as the run's service account.
    Validate,
    /// Start this step attempt. The engine requests this once for each recorded intent, and again only for steps that can be repeated.
    StartStep(StepKey),
    /// Make sure that the objects of this running step are watched.
    ObserveStep(StepKey),
    /// Stop this step attempt, and keep its log and outputs.
    StopStep(StepKey),
    /// Stop the remaining containers of a pod whose step attempt has finished, and keep its logs.
    StopPod {
        name: String,
        /// UID, used as a precondition.
        uid: String,
        /// Name of the cluster. Empty for the operator's cluster.
        cluster: String,
    },
    /// Read what the record needs from the pod of this finished step attempt, so that the pod can be deleted early.
    SavePod(StepKey),
    /// Delete a pod whose step is recorded, or that is no longer needed.
    DeletePod {
        name: String,
        /// UID, used as a precondition.
        uid: String,
        /// Name of the cluster. Empty for the operator's cluster.
        cluster: String,
    },
    /// Delete an object that a step created, if it still belongs to the run.
    DeleteObject(TrackedObject),
    /// Acquire the mutexes with these names in their order, until another active run holds one.
    AcquireMutex(Vec<String>),
    /// Release those of the mutexes with these names that the run holds.
    ReleaseMutex(Vec<String>),
    /// Check whether the cluster with this name responds.
    CheckCluster(String),
    /// Evaluate the monitor with this name once. The engine needs its state at this time or later.
    EvaluateMonitor(String, DateTime<Utc>),
    /// Create the worker with this number unless it has existed, and read its ticks.
    RunWorker(u32),
    /// Stop the worker with this number, and keep its log.
    StopWorker(u32),
    StoreRecord,
    /// Store the record of the current section in a ConfigMap, because the object store doesn't accept it.
    StoreRecordInConfigMap,
    /// Upload these records from their ConfigMaps to the object store, in this order.
    UploadRecords(Vec<PendingRecord>),
    /// Delete the records of these cycles of the current run attempt.
    DeleteRecords(Vec<u32>),
    StoreSummary,
    EmitEvent(ObjectEvent),
    /// Send a notification to the server in `spec.notifications`.
    Notify(Notification),
    /// Send these notifications again, because Alertmanager forgets its alerts when it restarts.
    RepeatAlerts(Vec<Notification>),
    /// Delete the run after `spec.ttlAfterFinished`.
    DeleteRun,
}
