//! Servers that a service calls, as the traffic before a network fault shows them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{checkpoint::OutputValue, status::injection::PeerTraffic};

/// Percentage of the time with packets from which the traffic follows the load. Probes and keep-alives stay far below it.
const BUSY_PERCENT: u32 = 50;
/// Maximum number of addresses in the outputs of a step, whose size is limited.
const MAX_ADDRESSES: usize = 16;

/// Service or pod with one of its ports, or else all other addresses with one port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Dependency {
    /// Name such as `db:5432`, or `port 443`.
    pub name: String,
    /// Largest number of connections that one pod had open.
    pub connections: u32,
    /// Whether its traffic was as steady as the requests of a load.
    pub is_used: bool,
    /// Whether the pods call the addresses of its pods, and not that of a Service.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_direct: bool,
}

/// Traffic of all pods with one dependency.
#[derive(Clone, Default)]
struct Group {
    port: u16,
    addresses: BTreeSet<IpAddr>,
    connections: u32,
    busy_percent: u32,
    is_direct: bool,
}

impl Dependency {
    /// Maximum number of dependencies that a later step can select by their rank.
    pub const MAX_RANK: u64 = 8;
    /// Name of the output with the addresses of all dependencies, separated by commas.
    pub const ALL_ADDRESSES: &str = "dependencyAddresses";

    /// Name of the output with the number of dependencies that have a rank.
    pub const COUNT: &str = "dependencyCount";

    /// Returns the name of the output with the port of a dependency. The busiest one has the rank 1.
    pub fn port_output(rank: u64) -> String {
        format!("dependency{rank}Port")
    }

    /// Returns the name of the output with its addresses, separated by commas.
    pub fn addresses_output(rank: u64) -> String {
        format!("dependency{rank}Addresses")
    }

    /// Returns the name of the output that exists only if it had no packet right before the fault, as behind a cache.
    pub fn idle_output(rank: u64) -> String {
        format!("dependency{rank}Idle")
    }

    /// Returns the dependencies for the traffic of each target of a fault, the busiest one first.
    pub fn find<'a>(pods: impl Iterator<Item = &'a [PeerTraffic]>) -> Vec<Self> {
        let describe = |(name, group): (String, Group)| Self {
            name,
            connections: group.connections,
            is_used: group.busy_percent >= BUSY_PERCENT,
            is_direct: group.is_direct,
        };
        rank(pods).into_iter().map(describe).collect()
    }

    /// Returns the outputs with which later steps select these dependencies.
    pub fn outputs<'a>(pods: impl Iterator<Item = &'a [PeerTraffic]>) -> Vec<(String, OutputValue)> {
        let ranked = rank(pods);
        if ranked.is_empty() {
            return Vec::new();
        }
        // Each dependency gets its first address before any gets its second one.
        let nth = |index: usize| ranked.iter().filter_map(move |(_, group)| group.addresses.iter().nth(index));
        let listed: Vec<&IpAddr> = (0..MAX_ADDRESSES).flat_map(nth).take(MAX_ADDRESSES).collect();
        let join = |is_wanted: &dyn Fn(&IpAddr) -> bool| {
            let wanted: BTreeSet<String> = listed.iter().filter(|it| is_wanted(it)).map(ToString::to_string).collect();
            Vec::from_iter(wanted).join(",")
        };
        let mut all = vec![(Self::ALL_ADDRESSES.to_owned(), join(&|_| true))];
        let mut count = 0;
        for (rank, (_, group)) in (1..=Self::MAX_RANK).zip(&ranked) {
            count += 1;
            all.push((Self::port_output(rank), group.port.to_string()));
            all.extend((group.busy_percent == 0).then(|| (Self::idle_output(rank), true.to_string())));
            all.push((Self::addresses_output(rank), join(&|address| group.addresses.contains(address))));
        }
        let strings = all.into_iter().map(|(name, text)| (name, OutputValue::Text(text)));
        strings.chain([(Self::COUNT.to_owned(), OutputValue::Integer(count))]).collect()
    }
}

/// Returns the dependencies of some pods with their names, the busiest one first.
fn rank<'a>(pods: impl Iterator<Item = &'a [PeerTraffic]>) -> Vec<(String, Group)> {
    let mut all: BTreeMap<String, Group> = BTreeMap::new();
    for (name, own) in pods.flat_map(group) {
        let known = all.entry(name).or_insert_with(|| own.clone());
        known.addresses.extend(own.addresses);
        known.connections = known.connections.max(own.connections);
        known.busy_percent = known.busy_percent.max(own.busy_percent);
        known.is_direct |= own.is_direct;
    }
    let mut ranked = Vec::from_iter(all);
    ranked.sort_by_key(|(_, group)| Reverse((group.busy_percent.min(BUSY_PERCENT), group.connections)));
    ranked.truncate(PeerTraffic::MAX);
    ranked
}

/// Returns the dependencies of one pod by their names.
fn group(traffic: &[PeerTraffic]) -> BTreeMap<String, Group> {
    let mut all: BTreeMap<String, Group> = BTreeMap::new();
    for PeerTraffic { peer, name, is_pod, connections, busy_percent } in traffic {
        let Ok(peer) = peer.parse::<SocketAddr>() else { continue };
        let group = all.entry(name.clone().unwrap_or_else(|| format!("port {}", peer.port()))).or_default();
        group.port = peer.port();
        group.is_direct |= is_pod;
        group.addresses.insert(peer.ip());
        group.connections = group.connections.saturating_add(*connections);
        group.busy_percent = group.busy_percent.saturating_add(*busy_percent);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkpoint::MAX_OUTPUT_BYTES;

    fn traffic(peer: &str, name: Option<&str>, connections: u32, busy_percent: u32) -> PeerTraffic {
        PeerTraffic { is_pod: false, peer: peer.into(), name: name.map(str::to_owned), connections, busy_percent }
    }

    #[test]
    fn addresses_are_grouped_by_service_or_port_and_ranked_by_traffic() {
        let one = [
            traffic("10.96.0.1:8080", Some("flags:8080"), 9, 5),
            traffic("10.1.0.1:5432", Some("db:5432"), 3, 30),
            traffic("10.1.0.2:5432", Some("db:5432"), 2, 30),
            traffic("192.0.2.1:443", None, 1, 100),
        ];
        let other = [traffic("10.1.0.1:5432", Some("db:5432"), 4, 100), traffic("192.0.2.2:443", None, 1, 100)];
        let outputs = BTreeMap::from_iter(Dependency::outputs([&one[..], &other].into_iter()));
        let found: Vec<_> = Dependency::find([&one[..], &other].into_iter())
            .into_iter()
            .map(|it| (it.name, it.connections, it.is_used))
            .collect();
        assert_eq!(found, [("db:5432".into(), 5, true), ("port 443".into(), 1, true), ("flags:8080".into(), 9, false)]);
        assert_eq!(outputs[Dependency::COUNT], OutputValue::Integer(3));
        assert_eq!(outputs["dependency2Port"], OutputValue::Text("443".into()));
        assert_eq!(outputs["dependency2Addresses"], OutputValue::Text("192.0.2.1,192.0.2.2".into()));
        assert!(!outputs.contains_key("dependency4Port") && Dependency::outputs([&[][..]].into_iter()).is_empty());
    }

    #[test]
    fn largest_outputs_leave_room_for_others_of_their_step() {
        let peer = |number: usize| {
            let address = format!("[fd00:aaaa:bbbb:cccc:dddd:eeee:ffff:{:x}]:65535", 0x1000 + number);
            traffic(&address, Some(&format!("{:a>48}", number % 20)), u32::MAX, 1)
        };
        let all: Vec<PeerTraffic> = (0..200).map(peer).collect();
        let outputs = BTreeMap::from_iter(Dependency::outputs(all.chunks(PeerTraffic::MAX)));
        let bytes = serde_json::json!(outputs).to_string().len();
        assert!(bytes + 900 < MAX_OUTPUT_BYTES, "{bytes}");
    }
}
