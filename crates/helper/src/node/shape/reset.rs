//! Resets open connections at both ends, also idle ones, without a raw socket.
//!
//! TCP answers a `SYN` for an open connection with an `ACK` that has its current sequence numbers (RFC 5961). So the helper sends a `SYN`
//! in the name of the peer, and the table rejects that `ACK`. It then sends one in the name of the pod, whose kernel no longer knows the
//! connection, and rejects the `ACK` of the peer. Otherwise, a database would keep an idle session for hours.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    os::fd::AsRawFd,
    time::{Duration, Instant},
};

use nix::{
    errno::Errno,
    sys::socket::{AddressFamily, SockFlag, SockType, SockaddrStorage, bind, connect, setsockopt, socket, sockopt},
};

use super::{packet::Connection, table::OWN_MARK};

/// Time after which a connection is checked again.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// Number of attempts for one connection. The kernel answers only one `SYN` in half a second.
const ATTEMPTS: u32 = 60;
/// Maximum number of connections whose packets enter the queue at once.
const MAX_BURST: usize = 32;

/// Connections that still need a reset, in the order of their next attempts.
#[derive(Default)]
pub(super) struct Resets(VecDeque<Attempt>);

struct Attempt {
    connection: Connection,
    number: u32,
    due_at: Instant,
}

impl Resets {
    pub(super) fn new(connections: impl IntoIterator<Item = Connection>) -> Self {
        let due_at = Instant::now();
        Self(connections.into_iter().map(|connection| Attempt { connection, number: 1, due_at }).collect())
    }

    /// Returns the time of the next attempt, or `None` if no connection is left.
    pub(super) fn due_at(&self) -> Option<Instant> {
        self.0.front().map(|attempt| attempt.due_at)
    }

    /// Makes the attempts that are due.
    pub(super) fn advance(&mut self) {
        let now = Instant::now();
        for _ in 0..MAX_BURST {
            let Some(Attempt { connection, number, .. }) = self.0.pop_front_if(|it| it.due_at <= now) else { return };
            // The kernel refuses the addresses as long as the socket of the pod exists.
            if send_syn(connection.local, connection.remote) == Err(Errno::EADDRNOTAVAIL) && number < ATTEMPTS {
                _ = send_syn(connection.remote, connection.local);
                self.0.push_back(Attempt { connection, number: number + 1, due_at: now + RETRY_DELAY });
            }
        }
    }
}

/// Sends the first packet of a connection from any address.
fn send_syn(from: SocketAddr, to: SocketAddr) -> nix::Result<()> {
    let family = if from.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    let socket = socket(family, SockType::Stream, SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC, None)?;
    setsockopt(&socket, sockopt::IpTransparent, &true)?;
    setsockopt(&socket, sockopt::Mark, &OWN_MARK)?;
    // Only a socket in repair can have a port that is in use, as when the pod and its peer both listen on 8080.
    setsockopt(&socket, sockopt::TcpRepair, &1)?;
    bind(socket.as_raw_fd(), &SockaddrStorage::from(from))?;
    setsockopt(&socket, sockopt::TcpRepair, &0)?;
    match connect(socket.as_raw_fd(), &SockaddrStorage::from(to)) {
        Err(Errno::EINPROGRESS) => Ok(()),
        result => result,
    }
}
