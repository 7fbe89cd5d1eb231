//! Sockets of the pod's network, from the tables of the kernel.

use std::{
    fs::File,
    io::{BufRead, BufReader},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    ops::RangeInclusive,
};

/// States of TCP, in the order of their numbers.
const STATES: [&str; 12] = [
    "",
    "ESTABLISHED",
    "SYN_SENT",
    "SYN_RECV",
    "FIN_WAIT1",
    "FIN_WAIT2",
    "TIME_WAIT",
    "CLOSE",
    "CLOSE_WAIT",
    "LAST_ACK",
    "LISTEN",
    "CLOSING",
];
const ESTABLISHED: usize = 1;
const LISTEN: usize = 10;
/// States in which a connection has a peer that knows it: `ESTABLISHED`, `FIN_WAIT1`, `CLOSE_WAIT` and `LAST_ACK`.
const CONNECTED: [usize; 4] = [1, 4, 8, 9];
/// Ports from which Linux chooses those of clients by default.
const DEFAULT_CLIENT_PORTS: RangeInclusive<u16> = 32_768..=60_999;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    protocol: Protocol,
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    state: usize,
    /// Whether the peer has not acknowledged all data.
    has_unsent_data: bool,
    pub(crate) inode: u64,
}

impl Socket {
    fn parse(protocol: Protocol, line: &str) -> Option<Self> {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let local = parse_address(fields.next()?)?;
        let remote = parse_address(fields.next()?)?;
        let state = usize::from_str_radix(fields.next()?, 16).ok()?;
        let has_unsent_data = !fields.next()?.starts_with("00000000:");
        Some(Self { protocol, local, remote, state, has_unsent_data, inode: fields.nth(4)?.parse().ok()? })
    }

    /// Returns whether the program has written data that didn't arrive, and hasn't closed the connection.
    pub(crate) const fn is_waiting(&self) -> bool {
        self.state == ESTABLISHED && self.has_unsent_data
    }

    /// Returns the peer and the state. The clients of a server have many addresses, so its port stands for them.
    pub(crate) fn describe(&self, server_ports: &[u16]) -> String {
        let state = STATES.get(self.state).unwrap_or(&"");
        match self.protocol {
            Protocol::Udp if self.remote.port() == 0 => "UDP without a peer".into(),
            Protocol::Udp => format!("UDP to {}", self.remote),
            Protocol::Tcp if self.state == LISTEN => "TCP (LISTEN)".into(),
            Protocol::Tcp if server_ports.contains(&self.local.port()) => {
                format!("TCP on port {} ({state})", self.local.port())
            }
            Protocol::Tcp => format!("TCP to {} ({state})", self.remote),
        }
    }

    /// Returns the address of the server to which the socket is connected.
    pub(crate) fn peer(&self, server_ports: &[u16]) -> Option<IpAddr> {
        let is_accepted = self.protocol == Protocol::Tcp && server_ports.contains(&self.local.port());
        if is_accepted || self.remote.port() == 0 { None } else { Some(self.remote.ip()) }
    }

    /// Returns the address at which a process of the pod reaches this server.
    pub(crate) fn address(&self) -> SocketAddr {
        let is_any = self.local.ip().is_unspecified();
        if is_any { (Ipv4Addr::LOCALHOST, self.local.port()).into() } else { self.local }
    }
}

fn parse_address(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let word = |index: usize| Some(u32::from_str_radix(address.get(8 * index..8 * index + 8)?, 16).ok()?.to_ne_bytes());
    let ip = if address.len() == 8 {
        IpAddr::from(word(0)?)
    } else {
        let bytes: [u8; 16] = [word(0)?, word(1)?, word(2)?, word(3)?].as_flattened().try_into().ok()?;
        Ipv6Addr::from(bytes).to_canonical()
    };
    Some((ip, u16::from_str_radix(port, 16).ok()?).into())
}

/// Returns the sockets of a protocol, in one list for each version of IP. The kernel writes a table while it is read.
fn tables(protocol: Protocol) -> impl Iterator<Item = impl Iterator<Item = Socket>> {
    let names = if protocol == Protocol::Tcp { ["tcp", "tcp6"] } else { ["udp", "udp6"] };
    let files = names.into_iter().filter_map(|name| File::open(format!("/proc/thread-self/net/{name}")).ok());
    files.map(move |file| {
        BufReader::new(file).lines().map_while(Result::ok).filter_map(move |it| Socket::parse(protocol, &it))
    })
}

pub(crate) fn all() -> impl Iterator<Item = Socket> {
    tables(Protocol::Tcp).chain(tables(Protocol::Udp)).flatten()
}

/// Returns the sockets that accept connections. They come first in their tables.
pub(crate) fn servers() -> Vec<Socket> {
    tables(Protocol::Tcp).flat_map(|table| table.take_while(|socket| socket.state == LISTEN)).collect()
}

/// Returns the open TCP connections.
pub(crate) fn connections() -> impl Iterator<Item = Socket> {
    tables(Protocol::Tcp).flatten().filter(|socket| CONNECTED.contains(&socket.state))
}

/// Returns the local ports that the kernel gives to connections that the pod opens.
pub(crate) fn client_ports() -> RangeInclusive<u16> {
    read_client_ports().unwrap_or(DEFAULT_CLIENT_PORTS)
}

/// Returns the number of local ports for connections to one peer.
pub(crate) fn local_ports() -> Option<f64> {
    read_client_ports().map(|range| f64::from(*range.end()) - f64::from(*range.start()) + 1.0)
}

fn read_client_ports() -> Option<RangeInclusive<u16>> {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let (low, high) = range.trim().split_once('\t')?;
    Some(low.parse().ok()?..=high.parse().ok()?)
}
