//! Status of a `FailureInjection`.

mod figures;
mod journal;
mod phase;
mod revert;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Condition, Reason, status::condition::unobserved};

pub use figures::{FaultFigures, MAX_REPORTED_PEERS, PeerTraffic, Shortfall};
pub use journal::{EntryState, JournalEntry, ObjectRef};
pub use phase::InjectionPhase;
pub use revert::{FaultObject, FieldChange, FillTask, HelperTask, NetworkTask, RevertAction, ToxicRef};

/// Maximum number of objects that one injection can affect.
pub const MAX_TARGETS: usize = 64;

/// Status of an injection.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema, educe::Educe)]
#[educe(Default)]
#[serde(remote = "Self", rename_all = "camelCase")]
// The operator always writes the whole status. Without this, the API server tracks the owner of each field, which takes a fifth of the time of a write.
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct FailureInjectionStatus {
    /// Generation of the spec that the status describes, or -1 if the injection was not reconciled yet.
    #[serde(default = "unobserved")]
    #[educe(Default = unobserved())]
    pub observed_generation: i64,
    /// Phase of the injection. `Recovered`, `Failed` and `Skipped` are final.
    #[serde(default)]
    pub phase: InjectionPhase,
    /// Machine-readable reason for the phase, in CamelCase.
    #[serde(default)]
    pub reason: Reason,
    /// Current activity, or why the injection has ended.
    #[serde(default)]
    pub message: String,
    /// Conditions `Ready`, `Injected` and `Recovered`, and `Stalled` if the fault could not be reverted for some time.
    #[serde(default)]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Kind of the fault, with the name of the selected alternative if there is one, such as `scale (velero-down)`.
    #[serde(default)]
    pub fault: String,
    /// Summary of the affected objects, such as `Pod db/etcd-0 and 2 more`.
    #[serde(default)]
    pub target_summary: String,
    /// Objects that the fault affects. They are listed before anything is changed, also in a dry run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preview: Vec<ObjectRef>,
    /// Number of objects that match `spec.target`, of which `count` or `percent` selects some.
    pub matched_targets: Option<u32>,
    /// Affected objects, with the data that is needed to revert the fault. The journal is stored before the fault is injected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub journal: Vec<JournalEntry>,
    /// ID of the cluster, which contains the UID of its namespace `kube-system` and a digest of its URL and certificate authority.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// Time at which the operator first reconciled the injection.
    pub queued_at: Option<DateTime<Utc>>,
    /// Time at which the journal was stored.
    pub journaled_at: Option<DateTime<Utc>>,
    /// Time at which the fault was active on all targets.
    pub injected_at: Option<DateTime<Utc>>,
    /// Time at which the operator starts to revert the fault, unless it ends earlier.
    pub deadline: Option<DateTime<Utc>>,
    /// Time at which the operator started to revert the fault.
    pub revert_started_at: Option<DateTime<Utc>>,
    /// Time at which the fault was reverted on all targets.
    pub reverted_at: Option<DateTime<Utc>>,
    /// Time at which the condition in `spec.effect` was first true.
    pub effect_observed_at: Option<DateTime<Utc>>,
    /// Time at which the system had recovered.
    pub recovered_at: Option<DateTime<Utc>>,
    /// Time at which the injection finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Time between the start of the fault and the recovery, in seconds. Unset if the injection ended early.
    pub time_to_recover_seconds: Option<f64>,
    /// Time between the start of the fault and the recovery, such as `3.2s`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub time_to_recover: String,
    /// Whether downtime or failed requests of the operator make the time to recover unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub had_outage: bool,
    /// Machine-readable reason why the fault was reverted before the end of its duration, such as `Aborted`.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub termination_reason: Reason,
    /// Way in which the fault has done less than its spec says: `NoPacket`, `NoClient`, `NoPeer`, `PeerReplaced`, `TargetLost` or `Proxied`.
    pub shortfall: Option<Shortfall>,
    /// Error that caused the injection to fail. If the injection was aborted before it started, the error that blocked its start.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub failure_message: String,
}

impl FailureInjectionStatus {
    /// Returns the sums of the figures of all targets.
    pub fn figures(&self) -> FaultFigures {
        self.journal.iter().filter_map(|entry| entry.figures.as_ref()).fold(FaultFigures::default(), FaultFigures::add)
    }

    /// Returns a clause that explains the shortfall.
    pub fn describe_shortfall(&self) -> Option<String> {
        Some(match self.shortfall? {
            Shortfall::NoPacket => {
                "the target received no packet from the peers; check the peers and their ports".into()
            }
            Shortfall::NoClient => {
                let error = self.figures().error.unwrap_or_else(|| "the worker did not finish".into());
                format!("no client is known to have reached the target: {error}")
            }
            Shortfall::NoPeer => "the target had no connection that the fault could affect".into(),
            Shortfall::PeerReplaced => {
                let peer = self.figures().replaced_peer.unwrap_or_default();
                format!("it stopped applying when the peer {peer} was replaced by a pod with another address")
            }
            Shortfall::Proxied => {
                let proxy = self.figures().proxy.unwrap_or_default();
                format!(
                    "the proxy {proxy} accepts the clients itself, so it wasn't tested whether they reach the application"
                )
            }
            Shortfall::TargetLost => {
                let lost = self.journal.iter().find(|entry| entry.state == EntryState::TargetDeleted)?;
                format!("it ended early, together with {}", lost.target.title())
            }
        })
    }

    /// Returns whether the helpers of all targets have reported that no packet came from the peers.
    pub fn saw_no_packet(&self) -> bool {
        self.figures().packets == Some(0) && self.journal.iter().all(|entry| entry.figures.is_some())
    }
}
