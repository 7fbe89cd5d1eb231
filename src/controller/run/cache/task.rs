//! Asynchronous tasks of a run and their results.

use std::time::Duration;

use chrono::{DateTime, Utc};

use soak_actions::steps::StepHandle;
use soak_api::checkpoint::{RecordRef, SavedPod, SectionKind};
use soak_plan::{
    MutexObservation, RecordObservation, StepKey, StepObservation, Validation,
    protocol::observations::MAX_OBSERVED_MESSAGE,
};

/// Asynchronous execution of an effect.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Task {
    /// Validate the spec with server-side dry runs.
    Validate,
    /// Start a step.
    Start(StepKey),
    /// Observe a step that an earlier process started.
    Resume(StepKey),
    /// Check that a step attempt has left no objects, or read a result that no watch has.
    ConfirmAbsent(StepKey),
    /// Stop a step.
    Stop(StepKey),
    /// Stop the containers of the pod with this UID.
    StopPod(String),
    /// Read the log of a pod that is deleted early.
    SavePod(StepKey),
    /// Delete the pod with this UID.
    DeletePod(String),
    /// Delete a tracked object.
    DeleteObject(String),
    /// Store the record of a section.
    Record(SectionKind, u32),
    /// Store the record of a section in a ConfigMap, because the object store is unavailable.
    StoreInConfigMap(SectionKind, u32),
    /// Upload pending records to the object store.
    Forward,
    /// Delete old records.
    Prune(Vec<u32>),
    /// Acquire the mutex of the run.
    AcquireMutex,
    /// Release the mutex of the run.
    ReleaseMutex,
    /// Store the summary.
    Summary,
    /// Send the notification with this ID.
    Notify(String),
    /// Send the active alerts again.
    RepeatAlerts,
    /// Delete the run.
    DeleteRun,
}

/// Result of a task.
pub enum TaskResult {
    /// The task succeeded and returned an observation.
    Reported(TaskOutput),
    /// The task succeeded without an observation.
    Done,
    /// The task failed. The operator retries it with a growing delay.
    Retry,
    /// Like `Retry`, but the server has asked for at least this delay.
    RetryAfter(Duration),
    /// The request was accepted and takes some time, or the cluster does not respond. The operator checks again after a
    /// few seconds.
    Pending(TaskOutput),
    /// The task failed and returned an observation. The operator retries it with a growing delay.
    Failed(TaskOutput),
}

/// Run attempt and spec to which the result of a validation applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidationKey {
    /// Number of the run attempt.
    pub attempt: u32,
    /// Digest of the spec.
    pub digest: String,
}

/// Observation that a task returned.
pub enum TaskOutput {
    Validation(ValidationKey, Validation),
    /// State of a step attempt, with a handle while it is active.
    Step(Box<(StepKey, StepObservation, Option<StepHandle>)>),
    /// State of the record of a section.
    Record((SectionKind, u32), RecordObservation),
    Summary(RecordObservation),
    Mutex(MutexObservation),
    /// Records that were uploaded to the object store, and the reason why the others were not.
    Forwarded(Vec<RecordRef>, Option<String>),
    /// A tracked object no longer exists.
    ObjectDeleted(String),
    /// A tracked object still exists for this reason.
    ObjectNotDeleted(String, String),
    /// The receiver has accepted or rejected the notification with this ID.
    NotificationSettled(String),
    /// The active alerts were sent again at this time.
    AlertsRepeated(DateTime<Utc>),
    /// Data for the record from the pod of a step attempt.
    SavedPod(Box<(StepKey, SavedPod)>),
}

impl TaskOutput {
    /// Shortens the message, which can quote a hostile server. Messages of steps were already shortened after their redaction.
    pub fn shorten(mut self) -> Self {
        if let Self::Validation(_, Validation::Invalid { message, .. } | Validation::NotYet { message, .. })
        | Self::Record(_, RecordObservation::Failing { message })
        | Self::Summary(RecordObservation::Failing { message })
        | Self::Mutex(MutexObservation::HeldBy(message))
        | Self::Forwarded(_, Some(message))
        | Self::ObjectNotDeleted(_, message) = &mut self
        {
            *message = soak_api::text::cut(message, MAX_OBSERVED_MESSAGE);
        }
        self
    }
}
