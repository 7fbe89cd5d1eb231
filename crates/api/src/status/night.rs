//! Night of a schedule with `workloadSelector`: one test of each workload.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{checkpoint::RunPhase, spec::test::WorkloadRef};

/// Maximum number of workloads that a selector can match.
pub const MAX_WORKLOADS: usize = 250;
/// Maximum number of the errors and of the warnings of a workload.
pub const MAX_FINDINGS: usize = 4;
/// Number of earlier nights whose states are kept.
pub const EARLIER_NIGHTS: usize = 13;

/// Current or latest night. It has all that the next one needs to tell what has changed.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Night {
    /// End of the names of its runs.
    pub id: String,
    /// Scheduled time. Unset if a user has triggered the night.
    pub scheduled_at: Option<DateTime<Utc>>,
    /// Time at which the workloads were selected.
    pub started_at: DateTime<Utc>,
    /// Time from which each workload has its result.
    pub finished_at: Option<DateTime<Utc>>,
    /// Whether a user has triggered the night while the schedule was suspended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_suspension: bool,
    /// Whether its message was sent, or isn't needed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_notified: bool,
    /// Start times of the 13 nights before this one, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = EARLIER_NIGHTS))]
    pub earlier_nights: Vec<DateTime<Utc>>,
    /// Workloads that the selector matches, in the order of their turns.
    #[serde(default)]
    #[schemars(length(max = MAX_WORKLOADS))]
    pub workloads: Vec<WorkloadResult>,
}

/// State of a workload in a night.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum WorkloadState {
    /// The turn has not come yet.
    #[default]
    Waiting,
    /// The operator is about to create its run.
    Starting,
    /// The run is active.
    Running,
    /// The test has found no error.
    Succeeded,
    /// The test has found an error.
    Failed,
    /// The test was refused or is inconclusive, or the annotation is invalid.
    NotTested,
    /// The night has ended before its test.
    NotReached,
    /// No selector tests it.
    LeftOut,
}

/// Result of one workload.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WorkloadResult {
    /// Workload that the selector matches.
    pub workload_ref: WorkloadRef,
    /// State in this night: `Waiting`, `Starting`, `Running`, `Succeeded`, `Failed`, `NotTested`, `NotReached` or `LeftOut`.
    pub state: WorkloadState,
    /// States in the earlier nights, oldest first. Empty for a new workload.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = EARLIER_NIGHTS))]
    pub earlier_states: Vec<WorkloadState>,
    /// Time at which its latest test started, in any night.
    pub last_started_at: Option<DateTime<Utc>>,
    /// First new error or else the first error, with its fix, or the reason why the workload has no verdict.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Up to 4 errors that are not fixed yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_FINDINGS))]
    pub errors: Vec<OpenError>,
    /// IDs of the errors that this night has found to be fixed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_FINDINGS))]
    pub fixed: Vec<String>,
    /// IDs of up to 4 warnings of its latest verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_FINDINGS))]
    pub warnings: Vec<String>,
    /// Whether its test couldn't revert a fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_left_fault: bool,
}

/// Error that is not fixed yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OpenError {
    /// ID of the finding.
    pub id: String,
    /// Start of the night that has found it.
    pub since: DateTime<Utc>,
}

/// Reason why a workload that a selector matches gets no test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The workload isn't meant to have one.
    LeftOut(String),
    /// The workload should have one, but that can't start.
    Refused(String),
}

impl WorkloadState {
    /// Returns whether the workload has its turn.
    pub const fn is_active(self) -> bool {
        matches!(self, Self::Starting | Self::Running)
    }

    /// Returns the state in words.
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Waiting => "Waiting",
            Self::Starting | Self::Running => "Running",
            Self::Succeeded => "Succeeded",
            Self::Failed => "Failed",
            Self::NotTested => "Not tested",
            Self::NotReached => "Not reached",
            Self::LeftOut => "Left out",
        }
    }
}

impl Night {
    /// Returns the number of workloads in a state.
    pub fn count(&self, state: WorkloadState) -> usize {
        self.workloads.iter().filter(|workload| workload.state == state).count()
    }

    /// Returns the worst result. A night that has tested nothing is inconclusive.
    pub fn verdict(&self) -> RunPhase {
        let [succeeded, left_out] = [WorkloadState::Succeeded, WorkloadState::LeftOut].map(|state| self.count(state));
        if self.count(WorkloadState::Failed) > 0 {
            RunPhase::Failed
        } else if succeeded > 0 && succeeded + left_out == self.workloads.len() {
            RunPhase::Succeeded
        } else {
            RunPhase::Inconclusive
        }
    }

    /// Returns whether this night has found an error for the first time.
    pub fn is_new(&self, error: &OpenError) -> bool {
        error.since == self.started_at
    }

    /// Returns whether a result differs from that of the previous night. Without a workload, each night is news.
    pub fn has_change(&self) -> bool {
        let has_changed = |workload: &WorkloadResult| {
            workload.earlier_states.last() != Some(&workload.state)
                || workload.has_left_fault
                || !workload.fixed.is_empty()
                || workload.errors.iter().any(|error| self.is_new(error))
        };
        self.workloads.is_empty() || self.workloads.iter().any(has_changed)
    }
}
