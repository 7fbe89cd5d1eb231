//! Counts the ordinary traffic of a pod with each server, before a fault changes it.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

use super::packet::Connection;
use soak_api::status::injection::PeerTraffic;

/// Time for which packets are counted.
pub(super) const DURATION: Duration = Duration::from_secs(2);
/// Number of equal parts of that time. A probe fills one or two of them, and the requests of a load most.
const SLOTS: u32 = 20;
/// Maximum number of servers that are counted.
const MAX_SERVERS: usize = 1_024;

#[derive(Default)]
pub(super) struct Census(BTreeMap<SocketAddr, Server>);

#[derive(Default)]
struct Server {
    connections: u32,
    /// Numbers of the slots that had a packet.
    slots: BTreeSet<u128>,
}

impl Census {
    fn server(&mut self, address: SocketAddr) -> Option<&mut Server> {
        (self.0.len() < MAX_SERVERS || self.0.contains_key(&address)).then(|| self.0.entry(address).or_default())
    }

    /// Adds a packet, with the time since the start.
    pub(super) fn add_packet(&mut self, connection: Connection, elapsed: Duration) {
        if let Some(server) = self.server(connection.remote).filter(|_| elapsed < DURATION) {
            server.slots.insert(elapsed.as_millis() / (DURATION / SLOTS).as_millis());
        }
    }

    /// Returns the busiest servers. One with an idle connection counts too.
    pub(super) fn finish(mut self, open: impl Iterator<Item = Connection>) -> Vec<PeerTraffic> {
        for connection in open {
            if let Some(server) = self.server(connection.remote) {
                server.connections += 1;
            }
        }
        let describe = |(address, server): (SocketAddr, Server)| PeerTraffic {
            peer: address.to_string(),
            name: None,
            is_pod: false,
            connections: server.connections,
            busy_percent: u32::try_from(server.slots.len()).unwrap_or(SLOTS) * 100 / SLOTS,
        };
        let mut all: Vec<PeerTraffic> = self.0.into_iter().map(describe).collect();
        all.sort_by_key(|it| Reverse((it.busy_percent, it.connections)));
        all.truncate(PeerTraffic::MAX);
        all
    }
}

/// Adds the servers that the pod has only called after the count, as it does when an entry of its cache expires.
pub(super) fn add_rare_servers(mut traffic: Vec<PeerTraffic>, peers: &BTreeSet<SocketAddr>) -> Vec<PeerTraffic> {
    for peer in peers.iter().filter(|peer| peer.port() != 0).map(SocketAddr::to_string) {
        if traffic.len() < PeerTraffic::MAX && traffic.iter().all(|known| known.peer != peer) {
            traffic.push(PeerTraffic { peer, ..PeerTraffic::default() });
        }
    }
    traffic
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_traffic_outranks_burst_with_more_packets_and_idle_connection() {
        let to = |port| Connection { local: ([10, 0, 0, 1], 40_000).into(), remote: ([10, 0, 0, 2], port).into() };
        let mut census = Census::default();
        (0..40).for_each(|number| census.add_packet(to(1), number * Duration::from_millis(50)));
        (0..90).for_each(|number| census.add_packet(to(2), number * Duration::from_millis(1)));
        let found = census.finish([to(3), to(3), to(1)].into_iter());
        let found: Vec<_> = found.iter().map(|it| (&*it.peer, it.connections, it.busy_percent)).collect();
        assert_eq!(found, [("10.0.0.2:1", 1, 100), ("10.0.0.2:2", 0, 5), ("10.0.0.2:3", 2, 0)]);
    }
}
