//! Observations that the controller passes to the engine, and effects that the engine requests, for injections.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use crate::{ObjectEvent, protocol::observations::MAX_OBSERVED_MESSAGE};
use soak_api::{
    FailureInjection, Reason,
    checkpoint::StepState,
    outages::Outages,
    status::injection::{FaultFigures, JournalEntry},
    text,
};

/// Result of [`InjectionEffect::FindTargets`].
#[derive(Clone, Debug, PartialEq)]
pub enum TargetSearch {
    /// Targets were selected. The API server accepts the fault, and no limit forbids it.
    Targets {
        /// An entry for each target, in a stable order. It contains the data that is needed to revert the fault.
        journal: Vec<JournalEntry>,
        /// Number of matching objects. Unset if the fault doesn't select objects.
        matched_targets: Option<u32>,
        /// Warning about a GitOps tool that may revert the fault.
        warning: Option<String>,
    },
    NoMatch {
        message: String,
    },
    /// The injection can't start yet, for example because the API server is unavailable, another injection claims a field, or too many
    /// injections are active.
    NotYet {
        reason: Reason,
        message: String,
    },
    /// The injection can't start, for example because a limit forbids it, a permission is missing, or the API server rejects a patch.
    Rejected {
        reason: Reason,
        message: String,
    },
}

/// State of a journal entry.
#[derive(Clone, Debug, PartialEq)]
pub enum EntryObservation {
    /// The fault exists.
    Injected {
        /// Time since which the fault exists.
        at: DateTime<Utc>,
        message: String,
    },
    /// The fault has created its object. The fault may not be active yet.
    Created {
        uid: String,
        state: Box<Self>,
    },
    /// The fault needs more time: its target is being deleted but still runs, or its pod waits for a node.
    Terminating {
        until: DateTime<Utc>,
        message: String,
    },
    /// The fault no longer exists, although this injection has not reverted it yet. As the result of a revert, another client has removed
    /// the changed field and may create it again with the value of the fault.
    Ended {
        /// Whether another client reverted the fault, rather than the target being replaced or restarted.
        by_client: bool,
        message: String,
    },
    /// Result of the check that [`JournalEntry::needs_check`] requires: how the fault has ended, if it has.
    Checked(Option<Box<Self>>),
    /// The fault was not injected, and never will be.
    NotInjected {
        reason: Reason,
        message: String,
    },
    /// The fault is incomplete and can't be completed. It must be reverted.
    Failed {
        reason: Reason,
        message: String,
    },
    /// The target has its previous state, which was verified.
    Reverted {
        message: String,
    },
    /// A helper has exited, and its fault has ended.
    HelperExited {
        at: DateTime<Utc>,
        /// Whether the processes of the target ended before the helper reverted the fault.
        has_lost_target: bool,
        figures: Option<Box<FaultFigures>>,
    },
    /// Another client has changed the target since the fault was injected. That change is kept.
    TargetModified {
        message: String,
    },
    TargetDeleted {
        message: String,
    },
    /// The fault can't be reverted.
    Irreversible {
        message: String,
    },
    /// The revert has failed, and the credentials were deleted or belong to a different cluster.
    ClusterChanged {
        message: String,
    },
    /// The fault is reverted, but its revision can be deleted only after the workload has replaced its pods.
    RollingBack {
        message: String,
    },
    /// The API server rejects the previous state, although the target has not changed. A user must act.
    Refused {
        message: String,
    },
    /// The last attempt failed and will be repeated.
    Retrying {
        message: String,
    },
}

impl EntryObservation {
    /// Returns the state of the fault, without the UID of a created object.
    pub fn state(&self) -> &Self {
        if let Self::Created { state, .. } = self { state } else { self }
    }

    /// Shortens the message, which can quote a hostile server. The observations of all targets are in memory together.
    #[must_use]
    pub fn shorten(mut self) -> Self {
        let message = match &mut self {
            Self::Created { uid, state } => {
                return Self::Created { uid: uid.clone(), state: Box::new(state.as_ref().clone().shorten()) };
            }
            Self::Checked(end) => return Self::Checked(end.take().map(|end| Box::new(end.shorten()))),
            Self::HelperExited { .. } => return self,
            Self::Injected { message, .. }
            | Self::Terminating { message, .. }
            | Self::Ended { message, .. }
            | Self::NotInjected { message, .. }
            | Self::Failed { message, .. }
            | Self::Reverted { message }
            | Self::TargetModified { message }
            | Self::TargetDeleted { message }
            | Self::Irreversible { message }
            | Self::ClusterChanged { message }
            | Self::RollingBack { message }
            | Self::Refused { message }
            | Self::Retrying { message } => message,
        };
        *message = text::cut(message, MAX_OBSERVED_MESSAGE);
        self
    }
}

/// Recovery of the system after a fault.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum RecoveryState {
    #[default]
    Unknown,
    Healthy {
        at: DateTime<Utc>,
        /// Latest time at which the system was certainly not healthy.
        unhealthy_at: Option<DateTime<Utc>>,
    },
    Unhealthy {
        message: String,
    },
    /// The system is healthy, but the fault may still affect the system.
    Unconfirmed {
        message: String,
    },
    /// The operator lacks credentials or a permission, or its watch has not caught up. This says nothing about the system.
    Unreadable {
        message: String,
    },
}

/// Cluster state that the controller passes to the engine for an injection.
#[derive(Clone, Debug, Default)]
pub struct InjectionObservations {
    /// Result of the last search for targets.
    pub search: Option<TargetSearch>,
    /// ID of the cluster in which targets were searched.
    pub cluster_id: String,
    /// States of journal entries by index.
    pub entries: BTreeMap<usize, EntryObservation>,
    /// Whether this reconcile has performed [`InjectionEffect::CheckFault`] after the deadline or an abort. An active fault has no state in `entries`.
    pub has_checked_fault: bool,
    /// Whether this reconcile has performed [`InjectionEffect::CheckEffect`] after that check.
    pub has_checked_effect: bool,
    /// Time at which the condition in `spec.effect` was true.
    pub effect_observed_at: Option<DateTime<Utc>>,
    pub recovery: RecoveryState,
    /// Start of this process. All time before it counts as an outage.
    pub since: Option<DateTime<Utc>>,
    /// Periods in which the operator was paused, or its API server didn't answer.
    pub outages: Outages,
    /// Periods in which requests for the injection failed.
    pub failed_requests: Outages,
    /// Description of another injection whose fault affected a target during the recovery, see [`find_overlap`](crate::injection::find_overlap).
    pub overlapping_injection: Option<String>,
    /// Reason why this injection must wait for another one, although its journal is stored. Both claim the same field, and the other one
    /// stored its journal first. Set only if no fault of this journal was ever attempted.
    pub yield_reason: Option<String>,
    /// Message of the kill switch. While it is set, no fault is injected and all faults are reverted.
    pub kill_switch: Option<String>,
    /// State of the step attempt that created the injection. Unset if that attempt is not running, or if the fault has ended.
    pub step: Option<StepState>,
    /// Whether the injection is being deleted, and its run has not yet recorded whether the fault remains.
    pub is_awaited: bool,
}

impl InjectionObservations {
    /// Returns the latest time at which the operator was not running or could not watch its cluster.
    pub fn resumed_at(&self) -> Option<DateTime<Utc>> {
        self.since.max(self.outages.ended_at())
    }

    /// Returns the time of the latest failed request, or [`resumed_at`](Self::resumed_at) if that is later.
    pub fn interrupted_at(&self) -> Option<DateTime<Utc>> {
        self.resumed_at().max(self.failed_requests.ended_at())
    }

    /// Returns whether an injection is aborted. A stopping step also counts, because it may no longer have permission to set `spec.abort`.
    pub fn is_aborted(&self, injection: &FailureInjection) -> bool {
        injection.spec.abort || self.step == Some(StepState::Stopping)
    }
}

/// Operation that the controller performs after it has stored the status.
///
/// The engine requests each effect with every decision until the observations show that it is done.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum InjectionEffect {
    AddFinalizer,
    RemoveFinalizer,
    /// Select targets and determine how to revert the fault, without changing anything.
    FindTargets,
    /// Inject the fault into the target of this journal entry, unless it already exists or must no longer be injected.
    Inject(usize),
    /// Check whether the fault on the target of this journal entry still exists.
    CheckFault(usize),
    /// Revert the fault on the target of this journal entry, and verify the result.
    Revert(usize),
    /// Evaluate the condition in `spec.effect`.
    CheckEffect,
    CheckRecovery,
    EmitEvent(ObjectEvent),
    /// Delete the injection after `spec.ttlAfterFinished`.
    Delete,
}
