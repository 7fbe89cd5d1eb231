//! Findings and gaps of a run, and the data from which `soak-findings` derives them.
//!
//! This folder may use the checkpoint.

mod calls;
mod content;
mod dependency;
mod diagnosis;
mod experiment;
mod incidents;
mod lifecycle;
mod outage;
mod restart;
mod writes;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checkpoint::Cause;

pub use calls::{LostConnections, PodState, PodStateKind};
pub use content::{ContentResults, EmptyResponses, LastingEmptiness};
pub use dependency::Dependency;
pub use diagnosis::Diagnosis;
pub use experiment::{Before, Effect, ExperimentGroup, ExperimentKind, ExperimentResult, Recovery, Uncertainty};
pub use incidents::{Ending, Fault, FaultResult, Incident, IncidentKind, Incidents, RulePolicy};
pub use lifecycle::{Files, FirstProcess, KeepAlive, Lifecycle, OversizedHeap, Start, Stop, StopEnd};
pub use outage::{Outage, OutageGrowth, RequestEffect};
pub use restart::{ContainerEnd, Probes, Restart, RestartCause};
pub use writes::{AffectedWrites, WriteResults};

/// Maximum number of findings and gaps in the status, and that of its warnings.
pub const MAX_STATUS_FINDINGS: usize = 12;

/// Kind of a finding or a gap. `docs/reference/findings.md` has a section for each.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
pub enum FindingKind {
    /// A load has not recovered from a fault.
    NoRecovery,
    /// A resource keeps growing.
    Leak,
    /// A fault leaves a resource behind each time.
    Residue,
    /// A container stays busy without requests.
    Spin,
    /// A container has ended by itself, or for an unknown reason.
    Crash,
    /// A container has reached its memory limit, or its runtime the limit of the heap.
    OutOfMemory,
    /// The kubelet has killed a container because a probe failed.
    KilledByProbe,
    /// The readiness probe has removed all pods from their Service, although their requests succeeded.
    RemovedByProbe,
    /// A successful response has the data of another request, or stays empty after a fault.
    WrongResponse,
    /// Warning: successful responses are empty while a dependency is down.
    EmptySuccess,
    /// A write that the service has acknowledged is gone.
    LostWrite,
    /// A write was stored several times.
    DuplicateWrite,
    /// A pool has handed out connections that died while they were idle.
    StaleConnections,
    /// Warning: the recovery from a long outage takes minutes.
    SlowRecovery,
    /// Warning: a write can't be read right after its success.
    DelayedWrite,
    /// Warning: the memory grows for as long as a dependency is down.
    GrowingQueue,
    /// Warning: requests wait on dead connections without a timeout.
    HungRequests,
    /// Warning: requests do without a dependency that is down, but time out while it hangs.
    BlockingDependency,
    /// Warning: a busy connection has no successor after a fault.
    StoppedConsumer,
    /// Warning: the start takes much of the time that the liveness probe allows.
    SlowStart,
    /// Warning: a container is killed at the end of its grace period.
    IgnoredSigterm,
    /// Warning: the server closes idle connections before its load balancer does.
    ShortKeepAlive,
    /// Warning: the heap may grow beyond the memory limit of its container.
    OversizedHeap,
    /// Warning: the requests leave files behind.
    GrowingFiles,
    /// Warning: the heap grows steadily at one site, but too slowly for the run to decide.
    SlowLeak,
    /// Warning: the disruption budgets let no drain evict a pod.
    BlockedDrain,
    /// A line of a log has matched a pattern.
    LogMatch,
    /// Too many requests have failed.
    LostRequests,
    /// A figure is worse than in another phase or in earlier runs.
    Regression,
    /// A release responds differently.
    ChangedResponse,
    /// Another check has failed.
    CheckFailed,
    /// Another alert has fired.
    AlertFired,
    /// A step or a phase has failed.
    StepFailed,
    /// Gap that prevents a success: other programs took the CPU while the pods were slow.
    BusyNode,
    /// Gap that prevents a success: a required load, fault or monitor didn't work.
    Incomplete,
    /// Gap that prevents a success: a check or the cycles have too little data.
    Undecided,
    /// Gap: a resource has risen, but too rarely to prove a defect.
    Unproven,
    /// Gap: a part of the system wasn't tested.
    NotTested,
    /// Kind that only a newer release knows.
    #[default]
    #[serde(other)]
    Other,
}

impl FindingKind {
    /// All kinds.
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Returns whether the run couldn't test something. All other kinds say that the system is wrong.
    pub const fn is_gap(self) -> bool {
        self.prevents_success() || matches!(self, Self::Unproven | Self::NotTested)
    }

    /// Returns whether this is a gap that makes a run inconclusive.
    pub const fn prevents_success(self) -> bool {
        matches!(self, Self::BusyNode | Self::Incomplete | Self::Undecided)
    }

    /// Returns the name in statuses and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Error or warning about the system under test, or something that the run set out to test and couldn't.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Finding {
    /// Name that is the same in the next run, such as `no-recovery/dead-connections`.
    pub id: String,
    /// Kind of the finding or the gap.
    pub kind: FindingKind,
    /// One claim with its figures.
    pub message: String,
    /// Fault as `PHASE/STEP`, or else the phase, in which it first occurred.
    pub during: Option<String>,
    /// Time at which it first occurred.
    pub first_at: Option<DateTime<Utc>>,
    /// Consequences, and circumstances that can be an explanation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// Change to the system or the run that removes it.
    pub fix: String,
    /// Way to allow it.
    pub skip: Option<String>,
    /// Shortest command that tests just this again. Only set in a test.
    pub repeat: Option<String>,
    /// Step, phase, alert, check or load that shows it.
    pub source: Cause,
}
