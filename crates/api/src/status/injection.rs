//! Status of a `FailureInjection`. It contains the journal, which is stored before the fault is injected and has all data that is needed to
//! revert the fault.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Condition, Reason, status::condition::unobserved};

/// Maximum number of objects that one injection can affect.
pub const MAX_TARGETS: usize = 64;
/// Maximum number of peers that a `network` fault reports for each target.
pub const MAX_REPORTED_PEERS: usize = 16;

/// Phase of an injection.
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
pub enum InjectionPhase {
    /// The injection waits for its start time, or searches for its targets.
    #[default]
    Pending,
    /// The journal is stored, and the fault is being injected.
    Injecting,
    /// The fault is active.
    Injected,
    /// The fault is being reverted.
    Reverting,
    /// The fault is reverted, but the system has not recovered yet.
    Recovering,
    /// The fault is reverted, and the system has recovered.
    Recovered,
    /// The fault could not be injected or reverted, or the system did not recover in time.
    Failed,
    /// No fault was injected, because of a dry run, an abort or a missing target.
    Skipped,
}

impl InjectionPhase {
    /// All phases.
    pub const ALL: [Self; 8] = [
        Self::Pending,
        Self::Injecting,
        Self::Injected,
        Self::Reverting,
        Self::Recovering,
        Self::Recovered,
        Self::Failed,
        Self::Skipped,
    ];

    /// Returns whether the injection has finished. A finished injection doesn't change anymore.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Recovered | Self::Failed | Self::Skipped)
    }

    /// Returns whether the fault may exist.
    pub const fn is_active(self) -> bool {
        matches!(self, Self::Injecting | Self::Injected | Self::Reverting)
    }

    /// Returns whether the phase can change to `next`.
    pub const fn may_become(self, next: Self) -> bool {
        match self {
            Self::Pending => matches!(next, Self::Injecting | Self::Failed | Self::Skipped),
            // If another injection was the first to claim a field, this one waits again. It has not changed anything yet.
            Self::Injecting => matches!(next, Self::Injected | Self::Reverting | Self::Pending),
            Self::Injected => matches!(next, Self::Reverting),
            Self::Reverting => matches!(next, Self::Recovering | Self::Recovered | Self::Failed),
            Self::Recovering => matches!(next, Self::Recovered | Self::Failed),
            Self::Recovered | Self::Failed | Self::Skipped => false,
        }
    }

    /// Returns the name of the phase in the status.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Reference to an object with a certain UID.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// API version of the object.
    #[serde(default)]
    pub api_version: String,
    /// Kind of the object.
    #[serde(default)]
    pub kind: String,
    /// Namespace of the object. Empty for cluster-scoped objects.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name of the object.
    #[serde(default)]
    pub name: String,
    /// UID of the object. Empty if the object has no UID or doesn't exist yet.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

impl ObjectRef {
    /// Returns the kind, namespace and name for messages, such as `Pod db/etcd-0`.
    pub fn title(&self) -> String {
        let Self { api_version: _, kind, namespace, name, uid: _ } = self;
        if namespace.is_empty() { format!("{kind} {name}") } else { format!("{kind} {namespace}/{name}") }
    }
}

/// Field that a fault changes. If the field has the value of the fault already, `before` and `after` are equal.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FieldChange {
    /// JSON pointer (RFC 6901) to the field.
    pub path: String,
    /// Value before the fault. Unset if the field did not exist.
    pub before: Option<Value>,
    /// Value during the fault. Unset if the fault removes the field.
    pub after: Option<Value>,
    /// Number of other list items in which this field had the value of the fault before the injection. Unset for zero.
    pub similar_items: Option<std::num::NonZeroUsize>,
}

impl FieldChange {
    /// Creates the change of a field from its values before and during the fault. Null counts as a missing field, because the API
    /// server returns it for some empty lists, and the status can't store it.
    pub fn new(path: String, before: Option<Value>, after: Option<Value>) -> Self {
        let [before, after] = [before, after].map(|value| value.filter(|value| !value.is_null()));
        Self { path, before, after, similar_items: None }
    }
}

/// Object that a fault creates. Until its UID is known, a label with the UID of the injection identifies it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FaultObject {
    /// Reference to the object. The UID is set after the object was created.
    pub object: ObjectRef,
    /// Complete manifest of the object.
    pub manifest: Value,
}

/// Toxic of a Toxiproxy server, or a proxy that is disabled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ToxicRef {
    /// URL of the server's API.
    pub url: String,
    /// Name of the proxy.
    pub proxy: String,
    /// Toxic in the format of the server's API. Unset if the proxy is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub toxic: Option<Value>,
}

/// Task of a helper pod on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HelperTask {
    /// Namespace and name of the helper pod.
    pub pod: ObjectRef,
    /// Name of the node.
    pub node: String,
    /// ID of the container that the task affects, in the format of the pod status, such as `containerd://…`.
    pub container_id: String,
    /// Command-line arguments that select the action of the helper.
    pub arguments: Vec<String>,
    /// Whether the task has nothing to revert.
    #[serde(default)]
    pub one_shot: bool,
}

impl HelperTask {
    /// Returns whether the task changes the network, which belongs to the pod instead of a container.
    pub fn changes_network(&self) -> bool {
        self.arguments.first().is_some_and(|action| ["cut", "dns", "shape"].contains(&action.as_str()))
    }
}

/// Task of an ephemeral container that impairs or breaks the connections of its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkTask {
    /// Name of the ephemeral container.
    pub name: String,
    /// ID of the container of the application, whose liveness probe can fail. Empty if it doesn't run.
    #[serde(default)]
    pub container_id: String,
    /// Command-line arguments with the peers and the fault.
    pub arguments: Vec<String>,
}

/// Task of an ephemeral container that fills a volume of its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FillTask {
    /// Name of the ephemeral container.
    pub name: String,
    /// Name of the container whose user it has.
    pub container: String,
    /// Name of the volume.
    pub volume: String,
    /// Command-line arguments that say how full the volume becomes.
    pub arguments: Vec<String>,
}

/// Figures that a helper reports at its end.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultFigures {
    /// Number of packets that a `network` fault has seen. Without any, the fault had no effect.
    pub packets: Option<u64>,
    /// Number of these packets that were delayed.
    pub packets_delayed: Option<u64>,
    /// Number of these packets that were dropped.
    pub packets_dropped: Option<u64>,
    /// Number of open connections that a `network` fault has reset or silenced.
    pub connections: Option<u64>,
    /// Peers whose packets a `network` fault has affected, such as `db:5432`. At most 16.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<String>,
    /// Name of the container of a service mesh that has opened the connections to these peers, or has accepted the clients.
    pub proxy: Option<String>,
    /// Peer whose pod was replaced by one with another address, to which the fault didn't apply.
    pub replaced_peer: Option<String>,
    /// Number of clients of a `clients` fault whose connection the target has accepted. Without any, the fault had no effect.
    pub clients: Option<u64>,
    /// Number of these clients that got a response which a proxy doesn't give by itself.
    pub responses: Option<u64>,
    /// Reason why the last of the other clients has not arrived.
    pub error: Option<String>,
    /// Number of bytes that a `volumeFill` fault has used.
    pub filled_bytes: Option<u64>,
    /// Number of processes of the target that the kernel has killed for lack of memory during a `stress` fault.
    pub target_kills: Option<u64>,
    /// Number of times that the kernel has killed the process of the fault instead.
    pub stressor_kills: Option<u64>,
}

impl FaultFigures {
    /// Name of the output with [`target_kills`](Self::target_kills).
    pub const TARGET_KILLS: &str = "targetKills";
    /// Name of the output with [`stressor_kills`](Self::stressor_kills).
    pub const STRESSOR_KILLS: &str = "stressorKills";

    /// Names of the outputs that add up if a fault is repeated.
    pub const COUNTS: [&str; 7] = [
        "packets",
        "packetsDelayed",
        "packetsDropped",
        "connections",
        "clients",
        Self::TARGET_KILLS,
        Self::STRESSOR_KILLS,
    ];

    /// Returns the numbers that are set, with the names of their outputs.
    pub fn outputs(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        let Self {
            packets, packets_delayed, packets_dropped, connections, clients, target_kills, stressor_kills, ..
        } = *self;
        let counts = [packets, packets_delayed, packets_dropped, connections, clients, target_kills, stressor_kills];
        let all = Self::COUNTS.into_iter().zip(counts).chain([("filledBytes", self.filled_bytes)]);
        all.filter_map(|(name, value)| Some((name, value?)))
    }

    /// Returns the peers for a sentence, such as `db:5432, cache:6379`, or `None` without peers.
    pub fn describe_peers(&self) -> Option<String> {
        const SHOWN: usize = 3;
        let shown = self.peers.chunks(SHOWN).next()?.join(", ");
        let more = if self.peers.len() > SHOWN { " and others" } else { "" };
        let proxy = self.proxy.as_ref().map(|name| format!(" (connections of the proxy {name})")).unwrap_or_default();
        Some(format!("{shown}{more}{proxy}"))
    }

    fn add(self, other: &Self) -> Self {
        let sum =
            |field: fn(&Self) -> Option<u64>| [&self, other].into_iter().filter_map(field).reduce(u64::saturating_add);
        let peers: BTreeSet<&String> = self.peers.iter().chain(&other.peers).collect();
        Self {
            packets: sum(|it| it.packets),
            packets_delayed: sum(|it| it.packets_delayed),
            packets_dropped: sum(|it| it.packets_dropped),
            connections: sum(|it| it.connections),
            peers: peers.into_iter().cloned().collect(),
            proxy: self.proxy.clone().or_else(|| other.proxy.clone()),
            replaced_peer: self.replaced_peer.clone().or_else(|| other.replaced_peer.clone()),
            clients: sum(|it| it.clients),
            responses: sum(|it| it.responses),
            error: self.error.clone().or_else(|| other.error.clone()),
            filled_bytes: sum(|it| it.filled_bytes),
            target_kills: sum(|it| it.target_kills),
            stressor_kills: sum(|it| it.stressor_kills),
        }
    }
}

/// Action that reverts a fault on a target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "PascalCase", rename_all_fields = "camelCase")]
pub enum RevertAction {
    /// There is nothing to revert. The controller of a deleted target creates a new object.
    #[default]
    Nothing,
    /// Restore the previous values of fields.
    Fields {
        /// Subresource with the fields. Empty for the object itself.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        subresource: String,
        /// Fields to restore.
        fields: Vec<FieldChange>,
        /// Entries of `metadata.managedFields`, each with the fields that its manager loses through the fault.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        managers: Vec<Value>,
    },
    /// Create the deleted target again.
    Restore {
        /// Manifest of the target, with its field managers, but without the other fields that the API server sets.
        manifest: Value,
    },
    /// Delete an object that the fault has created.
    Created(FaultObject),
    /// Remove a toxic, or enable a proxy.
    Toxic(ToxicRef),
    /// Let the helper on the node revert its changes.
    Helper(HelperTask),
    /// End the ephemeral container that fills a volume.
    Fill(FillTask),
    /// End the ephemeral container of a network fault.
    Network(NetworkTask),
}

impl RevertAction {
    /// Returns whether the fault lasts until it is reverted. A killed pod or a single signal has nothing to revert.
    pub const fn lasts(&self) -> bool {
        !matches!(self, Self::Nothing | Self::Helper(HelperTask { one_shot: true, .. }))
    }

    /// Returns the arguments of the helper or the ephemeral container if the fault changes the network of a pod.
    pub fn network_arguments(&self) -> Option<&[String]> {
        match self {
            Self::Helper(task) if task.changes_network() => Some(&task.arguments),
            Self::Network(task) => Some(&task.arguments),
            _ => None,
        }
    }
}

/// Way in which a fault has done less than its spec says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Shortfall {
    /// No packet came from the peers.
    NoPacket,
    /// No client has reached a target.
    NoClient,
    /// The target had no peer, which the spec allows.
    NoPeer,
    /// The fault stopped applying, because a peer was replaced.
    PeerReplaced,
    /// The fault ended early with a target.
    TargetLost,
    /// The proxy of a service mesh has accepted the clients, and most of them got no response of the application.
    Proxied,
}

impl Shortfall {
    /// Returns whether the fault counts as having had no effect.
    pub const fn voids_fault(self) -> bool {
        matches!(self, Self::NoPacket | Self::NoClient | Self::PeerReplaced)
    }
}

/// State of a fault on a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum EntryState {
    /// The journal is stored. The fault may or may not exist.
    #[default]
    Planned,
    /// The fault was observed.
    Injected,
    /// The fault was reverted, and the operator has verified this.
    Reverted,
    /// Another client has changed the target since the injection. Its changes were kept.
    Superseded,
    /// The target was deleted, or replaced by an object with the same name.
    TargetDeleted,
    /// The fault was never injected.
    NotInjected,
    /// The fault remains, because its cluster can no longer be reached.
    LeftBehind,
}

impl EntryState {
    /// Returns whether the operator has finished its work on the target.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Reverted | Self::Superseded | Self::TargetDeleted | Self::NotInjected | Self::LeftBehind)
    }
}

/// Target of a fault, with the data that is needed to revert the fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JournalEntry {
    /// Object that the fault affects.
    pub target: ObjectRef,
    /// Action that reverts the fault.
    #[schemars(schema_with = "anything")]
    pub revert: RevertAction,
    /// State of the fault on the target. In the states `Planned`, `Injected` and `LeftBehind`, the fault may exist.
    #[serde(default)]
    pub state: EntryState,
    /// Time at which the fault was first observed.
    pub injected_at: Option<DateTime<Utc>>,
    /// Time at which the operator has verified that the fault no longer exists. For a helper on a node, time at which the helper exited.
    pub reverted_at: Option<DateTime<Utc>>,
    /// Latest observation of the target.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Safeguard that is missing because the injection lacks a permission.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub warning: String,
    /// Whether the operator must check that the fault still exists before it reverts the fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_check: bool,
    /// Whether the entry is no part of the fault, but tests before the fault that the cluster enforces NetworkPolicies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_canary: bool,
    /// Figures of the helper. Unset if the fault has none, or if its helper was lost.
    pub figures: Option<FaultFigures>,
}

fn anything(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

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
