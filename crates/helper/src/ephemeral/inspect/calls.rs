//! Connections that the pod has opened, with their traffic. The kernel tells any process of the pod.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use chrono::Utc;
use netlink_packet_sock_diag::constants::{TCP_ESTABLISHED, TCP_LISTEN, TCP_SYN_SENT};

use crate::{
    node::{dns, shape::API_HOST},
    tcp_info::{Socket, read_sockets},
};
use soak_api::checkpoint::{CallCounts, CallSample, ServerCalls};

/// Compares the connections of each sample with those of the previous one.
#[derive(Default)]
pub(super) struct CallMeter {
    /// Time of the previous sample.
    at: Option<i64>,
    /// Packets of each connection at that time, by its local and its remote address.
    known: BTreeMap<(SocketAddr, SocketAddr), u32>,
}

impl CallMeter {
    /// Returns the sample since the previous call.
    pub(super) fn take(&mut self) -> Option<CallSample> {
        let api = std::env::var(API_HOST).ok().and_then(|host| host.parse().ok());
        self.add(&read_sockets().ok()?, api, Utc::now().timestamp_millis())
    }

    /// Like a fault of the network, it leaves out DNS and the Kubernetes API at the address `api`.
    fn add(&mut self, sockets: &[Socket], api: Option<IpAddr>, now: i64) -> Option<CallSample> {
        let listening = sockets.iter().filter(|socket| socket.state == TCP_LISTEN);
        let own_ports: BTreeSet<u16> = listening.map(|socket| socket.local.port()).collect();
        let is_call = |Socket { local, remote, .. }: &&Socket| {
            let is_internal = remote.ip().is_loopback() || remote.ip() == local.ip();
            !own_ports.contains(&local.port()) && !is_internal && remote.port() != dns::PORT && Some(remote.ip()) != api
        };
        let mut servers: BTreeMap<SocketAddr, CallCounts> = BTreeMap::new();
        let mut known = BTreeMap::new();
        for socket in sockets.iter().filter(is_call) {
            let key = (socket.local, socket.remote);
            let counts = servers.entry(socket.remote).or_default();
            *counts = counts.plus(count(socket, self.known.get(&key).copied()));
            known.insert(key, socket.packets);
        }
        self.known = known;
        servers.retain(|_, counts| *counts != CallCounts::default());
        let describe = |(address, counts)| ServerCalls { address, service: None, counts };
        let mut servers: Vec<ServerCalls> = servers.into_iter().map(describe).collect();
        servers.sort_by_key(|server| Reverse((server.counts.open, server.counts.packets)));
        servers.truncate(CallSample::MAX_SERVERS);
        Some(CallSample { from: self.at.replace(now)?, until: now, servers })
    }
}

/// Counts one socket. `earlier` is the number of its packets at the previous sample, if it existed then.
fn count(socket: &Socket, earlier: Option<u32>) -> CallCounts {
    let is_open = socket.state == TCP_ESTABLISHED;
    let packets = if is_open { socket.packets.wrapping_sub(earlier.unwrap_or(0)) } else { 0 };
    CallCounts {
        open: is_open.into(),
        busy: (earlier.is_some() && packets > 0).into(),
        waiting: (is_open && packets == 0 && socket.awaits_response).into(),
        new: earlier.is_none().into(),
        connecting: (socket.state == TCP_SYN_SENT).into(),
        packets,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn socket(port: u16, remote: &str, state: u8, packets: u32) -> Socket {
        let local = ([10, 0, 0, 2], port).into();
        Socket { local, remote: remote.parse().unwrap(), state, packets, awaits_response: true, segments: 0 }
    }

    #[test]
    fn sample_has_only_connections_that_pod_has_opened_to_dependencies() {
        let sockets = |packets| {
            vec![
                socket(8080, "0.0.0.0:0", TCP_LISTEN, 0),
                socket(8080, "10.0.0.9:40000", TCP_ESTABLISHED, packets),
                socket(40001, "10.96.0.1:443", TCP_ESTABLISHED, packets),
                socket(40002, "127.0.0.1:6060", TCP_ESTABLISHED, packets),
                socket(40003, "10.0.0.3:5432", TCP_ESTABLISHED, packets),
                socket(40004, "10.0.0.3:5432", TCP_ESTABLISHED, 7),
            ]
        };
        let (mut meter, api) = (CallMeter::default(), "10.96.0.1".parse().ok());
        assert_eq!(meter.add(&sockets(u32::MAX), api, 1_000), None);
        let later = [sockets(9), vec![socket(40005, "10.0.0.3:5432", TCP_SYN_SENT, 0)]].concat();
        let counts: Vec<_> = meter.add(&later, api, 6_000).unwrap().servers.iter().map(|it| it.counts).collect();
        assert_eq!(counts, [CallCounts { open: 2, busy: 1, waiting: 1, new: 1, connecting: 1, packets: 10 }]);
    }
}
