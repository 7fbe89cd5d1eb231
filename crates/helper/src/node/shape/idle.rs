//! Finds the connections that a NAT gateway would forget, because no packet has passed for too long.

use std::{
    collections::BTreeMap,
    io,
    time::{Duration, Instant},
};

use netlink_packet_sock_diag::constants::{TCP_CLOSE_WAIT, TCP_ESTABLISHED};

use super::{packet::Connection, traffic::Traffic};
use crate::tcp_info;

/// Latest packet of each open connection.
pub(super) struct IdleTimer {
    timeout: Duration,
    traffic: Traffic,
    /// Number of its packets, and the time at which that has changed.
    known: BTreeMap<Connection, (u32, Instant)>,
}

impl IdleTimer {
    pub(super) const fn new(timeout: Duration, traffic: Traffic) -> Self {
        Self { timeout, traffic, known: BTreeMap::new() }
    }

    /// Returns the connections that have had no packet for the timeout. The kernel has no time for the keep-alives of the other end, so
    /// only the time since the first call counts.
    pub(super) fn find_expired(&mut self, now: Instant) -> io::Result<Vec<Connection>> {
        let mut known = BTreeMap::new();
        for socket in tcp_info::read_sockets()? {
            let connection = Connection { local: socket.local, remote: socket.remote };
            if [TCP_ESTABLISHED, TCP_CLOSE_WAIT].contains(&socket.state) && self.traffic.contains(connection) {
                let unchanged = self.known.get(&connection).filter(|(segments, _)| *segments == socket.segments);
                known.insert(connection, unchanged.copied().unwrap_or((socket.segments, now)));
            }
        }
        self.known = known;
        let expired = self.known.iter().filter(|(_, (_, since))| now.duration_since(*since) >= self.timeout);
        Ok(expired.map(|(connection, _)| *connection).collect())
    }
}
