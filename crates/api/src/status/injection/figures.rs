//! Effect that a fault has had.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use soak_analysis::content::MixUps;

/// Maximum number of peers that a `network` fault reports for each target.
pub const MAX_REPORTED_PEERS: usize = 16;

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
    /// Traffic with the busiest peers before a fault with `countTraffic`. At most 12.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<PeerTraffic>,
    /// Number of dead connections on which the target had waited for more than 65s when the fault ended.
    pub hung_connections: Option<u64>,
    /// Name of the container of a service mesh that has opened the connections to these peers, or has accepted the clients.
    pub proxy: Option<String>,
    /// Peer whose pod was replaced by one with another address, to which the fault didn't apply.
    pub replaced_peer: Option<String>,
    /// Number of clients of a `clients` fault whose connection the target has accepted. Without any, the fault had no effect.
    pub clients: Option<u64>,
    /// Number of these clients that got a response which a proxy doesn't give by itself.
    pub responses: Option<u64>,
    /// Responses of a burst that had the data of another URL.
    pub mix_ups: Option<MixUps>,
    /// Reason why the last of the other clients has not arrived.
    pub error: Option<String>,
    /// Number of bytes that a `volumeFill` fault has used.
    pub filled_bytes: Option<u64>,
    /// Number of processes of the target that the kernel has killed for lack of memory during a `stress` fault.
    pub target_kills: Option<u64>,
    /// Number of times that the kernel has killed the process of the fault instead.
    pub stressor_kills: Option<u64>,
}

/// Traffic of a pod with one address.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PeerTraffic {
    /// IP address and port of the peer.
    pub peer: String,
    /// Name of its Service or pod with the port, if that is in the namespace of the target.
    pub name: Option<String>,
    /// Whether the address is that of a pod.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_pod: bool,
    /// Number of open connections.
    pub connections: u32,
    /// Percentage of the tenths of a second that had a packet.
    pub busy_percent: u32,
}

impl PeerTraffic {
    /// Maximum number of peers of one target.
    pub const MAX: usize = 12;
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
        let proxy = self.proxy.as_ref().map_or_default(|name| format!(" (through {name})"));
        Some(format!("{shown}{more}{proxy}"))
    }

    pub(super) fn add(self, other: &Self) -> Self {
        let sum =
            |field: fn(&Self) -> Option<u64>| [&self, other].into_iter().filter_map(field).reduce(u64::saturating_add);
        let peers: BTreeSet<&String> = self.peers.iter().chain(&other.peers).collect();
        Self {
            packets: sum(|it| it.packets),
            packets_delayed: sum(|it| it.packets_delayed),
            packets_dropped: sum(|it| it.packets_dropped),
            connections: sum(|it| it.connections),
            peers: peers.into_iter().cloned().collect(),
            // The connections of several pods must not add up.
            traffic: Vec::new(),
            hung_connections: sum(|it| it.hung_connections),
            proxy: self.proxy.clone().or_else(|| other.proxy.clone()),
            replaced_peer: self.replaced_peer.clone().or_else(|| other.replaced_peer.clone()),
            clients: sum(|it| it.clients),
            responses: sum(|it| it.responses),
            mix_ups: MixUps::sum(self.mix_ups.iter().chain(&other.mix_ups)),
            error: self.error.clone().or_else(|| other.error.clone()),
            filled_bytes: sum(|it| it.filled_bytes),
            target_kills: sum(|it| it.target_kills),
            stressor_kills: sum(|it| it.stressor_kills),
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
