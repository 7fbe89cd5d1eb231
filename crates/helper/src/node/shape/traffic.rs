//! Traffic that a fault affects. The [table](super::table) has the same conditions as rules.

use std::{collections::BTreeSet, net::IpAddr, ops::RangeInclusive};

use super::packet::Connection;
use crate::{Prefix, node::dns};

pub(super) struct Traffic {
    /// Addresses with their ports. No port stands for all traffic.
    pub(super) peers: BTreeSet<(Prefix, Vec<u16>)>,
    pub(super) except: Vec<Prefix>,
    /// Addresses of servers that are not affected, each with its port.
    pub(super) except_servers: Vec<(Prefix, u16)>,
    /// Set if only the TCP connections that the pod opens are affected.
    pub(super) outgoing: Option<ClientPorts>,
}

/// Local ports of the connections that a pod opens. Connection tracking would know only those that start after the fault.
pub(super) struct ClientPorts {
    /// Ports from which the kernel chooses.
    pub(super) range: RangeInclusive<u16>,
    /// Ports in that range on which a server listens.
    pub(super) servers: BTreeSet<u16>,
}

impl Traffic {
    /// Returns whether the fault affects a TCP connection.
    pub(super) fn contains(&self, Connection { local, remote }: Connection) -> bool {
        let is_internal = |address: IpAddr| address.is_loopback() || address == local.ip();
        if is_internal(remote.ip()) || self.except.iter().any(|range| range.contains(remote.ip())) {
            return false;
        }
        if self.except_servers.iter().any(|(range, port)| range.contains(remote.ip()) && remote.port() == *port) {
            return false;
        }
        if let Some(ClientPorts { range, servers }) = &self.outgoing
            && (!range.contains(&local.port()) || servers.contains(&local.port()) || remote.port() == dns::PORT)
        {
            return false;
        }
        self.peers.iter().any(|(range, ports)| {
            let has_port = ports.is_empty() || ports.contains(&local.port()) || ports.contains(&remote.port());
            range.contains(remote.ip()) && has_port
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outgoing_traffic_spares_accepted_connections_loopback_dns_and_exceptions() {
        let traffic = Traffic {
            peers: [false, true].map(|v6| (Prefix::all_addresses(v6), Vec::new())).into(),
            except: vec!["10.96.0.1".parse().unwrap()],
            except_servers: vec![("10.0.0.9".parse().unwrap(), 6_443)],
            outgoing: Some(ClientPorts { range: 32_768..=60_999, servers: [50_051].into() }),
        };
        for (local, remote, expected) in [
            ("10.0.0.1:40000", "10.0.0.2:5432", true),
            ("10.0.0.1:40000", "10.0.0.9:6443", false),
            ("10.0.0.1:40000", "10.0.0.9:5432", true),
            ("[fd00::1]:40000", "[fd00::2]:5432", true),
            ("10.0.0.1:8080", "10.0.0.2:40000", false),
            ("10.0.0.1:50051", "10.0.0.2:40000", false),
            ("127.0.0.1:40000", "127.0.0.2:5432", false),
            ("10.0.0.1:40000", "10.0.0.1:5432", false),
            ("10.0.0.1:40000", "10.96.0.10:53", false),
            ("10.0.0.1:40000", "10.96.0.1:443", false),
        ] {
            let connection = Connection { local: local.parse().unwrap(), remote: remote.parse().unwrap() };
            assert_eq!(traffic.contains(connection), expected, "{connection:?}");
        }
    }
}
