//! `network`: cuts pods off from their peers, breaks their connections, or delays and drops the packets from them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::{
    Duration,
    spec::{selector, step::is_false},
};

/// Maximum delay, including its jitter.
const MAX_DELAY: Duration = Duration::from_secs(60);

/// Mechanism that blocks the connections of a pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PartitionMode {
    /// Routes in the network of the pod, which a helper pod on the node adds. The administrator must enable these helpers.
    #[default]
    Node,
    /// NetworkPolicy. The network plugin of the cluster must enforce policies.
    NetworkPolicy,
    /// Rules in the network of the pod, which an ephemeral container with the capability `NET_ADMIN` adds. The namespace must allow that.
    EphemeralContainer,
}

/// Effect on the connections with the peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ConnectionFault {
    /// Packets are dropped in both directions, and flow again after the fault.
    Stall,
    /// Open TCP connections are reset, and new ones are refused.
    Reset,
    /// Open TCP connections go silent, and new ones work. The revert resets those that remain.
    Dead,
}

/// Service whose addresses and pods are peers.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeerService {
    /// Name of the Service.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// Namespace of the Service. Defaults to that of the target.
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
}

/// Fault that impairs the traffic of pods with their peers, or with all addresses if it names no peer. `delay`, `jitter`, `loss` and
/// `bandwidth` apply to the packets that the pods receive. Without them or `connections`, the fault drops the packets that the pods send,
/// so connections time out in both directions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct NetworkFault {
    /// Mechanism that blocks the connections. `Node` (default): a helper pod on the node adds routes, or a packet queue if the fault
    /// has `connections`, `delay`, `jitter`, `loss`, `bandwidth`, `outgoing`, `peerService`, `peerHosts` or `ports`. `EphemeralContainer`:
    /// a container with only the capability `NET_ADMIN` adds that queue, without a helper on the node. `NetworkPolicy`: a
    /// NetworkPolicy, which the network plugin of the cluster must enforce. It can't isolate one of several pods with the same labels.
    #[serde(default)]
    pub mode: PartitionMode,
    /// Way in which connections break. `Stall`: packets are dropped in both directions. `Reset`: open TCP connections are reset, and new
    /// ones are refused. `Dead`: open TCP connections go silent until the revert resets them, and new ones work. Must not be set together
    /// with `delay`, `jitter`, `loss` or `bandwidth`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections: Option<ConnectionFault>,
    /// Time without any packet, not even a keep-alive, after which a connection goes silent, as behind a NAT gateway. Requires
    /// `connections: Dead`. Without it, all open connections go silent at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_for: Option<Duration>,
    /// Whether the peers are those of all TCP connections that the pod opens. Excludes loopback, DNS, the Kubernetes API, the pods of the same
    /// workload, and the connections that the pod accepts. Must not be set together with other peers.
    #[serde(default, skip_serializing_if = "is_false")]
    pub outgoing: bool,
    /// Whether the cycle can succeed although the fault has affected no packet, as for a pod that calls nothing. The verdict then says so.
    #[serde(default, skip_serializing_if = "is_false")]
    pub allow_no_peers: bool,
    /// Whether to count the traffic with each peer for 2s before the fault starts. Requires `connections`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub count_traffic: bool,
    /// Label selector for peers in the target's namespace. It doesn't include the address of their Service, for which `peerService` exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "selector::schema")]
    pub peer_selector: Option<LabelSelector>,
    /// Number of pods that `peerSelector` selects at random, from 1 to 1,000. Defaults to all matching pods. Not for the mode `NetworkPolicy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000))]
    pub peer_count: Option<u32>,
    /// Service that is a peer, with the pods behind it on all their ports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_service: Option<PeerService>,
    /// Host names of peers, such as `db.example.com`. They are resolved as in the target, when the fault starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 253)))]
    pub peer_hosts: Vec<String>,
    /// IP addresses and CIDR ranges of peers, such as `10.0.0.7` or `10.1.0.0/16`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 64)))]
    pub addresses: Vec<String>,
    /// IP addresses and CIDR ranges that the fault doesn't affect, such as the address of the node for probes. Must not be set together
    /// with peers other than `outgoing`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 64)))]
    pub except: Vec<String>,
    /// TCP and UDP ports of the peers or of the target to which the fault is limited. Defaults to all traffic.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(range(min = 1, max = 65_535)))]
    pub ports: Vec<u16>,
    /// Time by which each packet is late, such as `200ms`. A round trip takes longer by this time. At most 1m.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<Duration>,
    /// Largest random change of the delay in both directions. Packets keep their order. At most `delay`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Duration>,
    /// Share of the packets that are dropped at random, such as `10%`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 12))]
    pub loss: Option<String>,
    /// Highest rate at which packets arrive, in `kbit`, `Mbit` or `Gbit` per second, such as `8Mbit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub bandwidth: Option<String>,
}

impl NetworkFault {
    /// Returns whether the fault names no peer, so that it affects all addresses.
    pub fn isolates(&self) -> bool {
        self.peer_selector.is_none()
            && self.peer_service.is_none()
            && self.peer_hosts.is_empty()
            && self.addresses.is_empty()
    }

    /// Returns the first field that impairs packets.
    pub fn impairment_field(&self) -> Option<&'static str> {
        first_set([
            ("delay", self.delay.is_some()),
            ("jitter", self.jitter.is_some()),
            ("loss", self.loss.is_some()),
            ("bandwidth", self.bandwidth.is_some()),
        ])
    }

    /// Returns the first field that neither routes nor a NetworkPolicy can express, so that the helper must queue packets.
    pub fn queue_field(&self) -> Option<&'static str> {
        self.impairment_field().or(first_set([
            ("connections", self.connections.is_some()),
            ("outgoing", self.outgoing),
            ("peerService", self.peer_service.is_some()),
            ("peerHosts", !self.peer_hosts.is_empty()),
            ("ports", !self.ports.is_empty()),
        ]))
    }

    /// Returns the share of `loss` from 0 to 1, or `None` if it is unset or invalid.
    pub fn loss_share(&self) -> Option<f64> {
        let percent: f64 = self.loss.as_deref()?.strip_suffix('%')?.trim_end().parse().ok()?;
        (0.0..=100.0).contains(&percent).then_some(percent / 100.0)
    }

    /// Returns `bandwidth` in bits per second, or `None` if it is unset or invalid.
    pub fn bits_per_second(&self) -> Option<f64> {
        let text = self.bandwidth.as_deref()?.to_ascii_lowercase();
        let (number, factor) =
            [("kbit", 1e3), ("mbit", 1e6), ("gbit", 1e9)].into_iter().find_map(|(unit, factor)| {
                Some((text.trim_end_matches("/s").strip_suffix(unit)?.trim_end().parse::<f64>().ok()?, factor))
            })?;
        Some(number * factor).filter(|rate| (1e3..=1e11).contains(rate))
    }

    fn find_queue_problem(&self) -> Option<(&'static str, &'static str)> {
        let [delay, jitter] = [self.delay, self.jitter].map(|it| it.unwrap_or(Duration::ZERO));
        let is_host = |name: &String| {
            let is_label = |label: &str| {
                (1..64).contains(&label.len())
                    && label.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
            };
            !name.starts_with('-') && name.strip_suffix('.').unwrap_or(name).split('.').all(is_label)
        };
        let problems = [
            (
                self.mode == PartitionMode::NetworkPolicy,
                self.queue_field()?,
                "requires mode: Node or EphemeralContainer, because a NetworkPolicy can't express it",
            ),
            (
                self.connections.is_some() && self.impairment_field().is_some(),
                "connections",
                "must not be set together with delay, jitter, loss or bandwidth; use two faults",
            ),
            (
                self.outgoing && !self.isolates(),
                "outgoing",
                "must not be set together with other peers; to spare some, use except or ports",
            ),
            (delay > MAX_DELAY, "delay", "must be at most 1m"),
            (jitter > delay, "jitter", "must be at most the delay"),
            (
                self.loss.is_some() && self.loss_share().is_none(),
                "loss",
                "must be a percentage from 0% to 100%, such as 10%",
            ),
            (
                self.bandwidth.is_some() && self.bits_per_second().is_none(),
                "bandwidth",
                "must be a rate from 1kbit to 100Gbit, such as 8Mbit",
            ),
            (
                !self.peer_hosts.iter().all(is_host),
                "peerHosts",
                "must be host names such as db.example.com, without a scheme or a port; use ports for the port",
            ),
        ];
        problems.into_iter().find_map(|(is_found, field, problem)| is_found.then_some((field, problem)))
    }
}

fn first_set<const N: usize>(fields: [(&'static str, bool); N]) -> Option<&'static str> {
    fields.into_iter().find_map(|(name, is_set)| is_set.then_some(name))
}

impl FaultSpec for NetworkFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        if self.peer_count.is_some() && self.peer_selector.is_none() {
            return Some(("peerCount", "requires peerSelector".into()));
        }
        if self.count_traffic && self.connections.is_none() {
            return Some(("countTraffic", "requires connections".into()));
        }
        if self.idle_for.is_some() && self.connections != Some(ConnectionFault::Dead) {
            return Some(("idleFor", "requires connections: Dead".into()));
        }
        if !self.except.is_empty() && !self.isolates() {
            return Some((
                "except",
                "must not be set together with peerSelector or addresses, or with other peers".into(),
            ));
        }
        if self.except.iter().any(|range| range == "0.0.0.0/0") {
            return Some(("except", "must not contain 0.0.0.0/0; to block only IPv6, set addresses to ::/0".into()));
        }
        if self.mode == PartitionMode::NetworkPolicy && self.peer_count.is_some() {
            return Some((
                "peerCount",
                "requires mode: Node, because a NetworkPolicy applies to all pods with the same labels".into(),
            ));
        }
        self.find_queue_problem().map(|(field, problem)| (field, problem.into()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn invalid_impairment_names_its_field() {
        for (fault, field) in [
            (
                json!({"delay": "200ms", "jitter": "20ms", "loss": "0.5 %", "bandwidth": "1.5Mbit/s", "peerHosts": ["db.example.com."]}),
                None,
            ),
            (json!({"mode": "NetworkPolicy", "loss": "1%"}), Some("loss")),
            (json!({"mode": "NetworkPolicy", "connections": "Reset"}), Some("connections")),
            (
                json!({"mode": "EphemeralContainer", "connections": "Dead", "outgoing": true, "except": ["10.0.0.1"]}),
                None,
            ),
            (json!({"connections": "Stall", "delay": "1s"}), Some("connections")),
            (json!({"outgoing": true, "peerHosts": ["db"]}), Some("outgoing")),
            (json!({"delay": "200m"}), Some("delay")),
            (json!({"delay": "1s", "countTraffic": true}), Some("countTraffic")),
            (json!({"jitter": "20ms"}), Some("jitter")),
            (json!({"loss": "0.1"}), Some("loss")),
            (json!({"loss": "NaN%"}), Some("loss")),
            (json!({"bandwidth": "8Mbps"}), Some("bandwidth")),
            (json!({"peerHosts": ["db:5432"]}), Some("peerHosts")),
            (json!({"peerService": {"name": "db"}, "except": ["10.0.0.1"]}), Some("except")),
        ] {
            let problem = serde_json::from_value::<NetworkFault>(fault.clone()).unwrap().problem();
            assert_eq!(problem.map(|(field, _)| field), field, "{fault}");
        }
    }
}
