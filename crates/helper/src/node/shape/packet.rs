//! Packets in the queue, and what their headers say.

use std::net::{IpAddr, SocketAddr};

/// Numbers of the protocols with ports.
pub(super) const TCP: u8 = 6;
const UDP: u8 = 17;
/// Number of bytes at the start of a packet that include the flags of TCP, unless it has long options of IP.
pub(super) const COPIED_BYTES: u8 = 56;

const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Received,
    Sent,
}

/// Both ends of a connection. The ports are 0 if the protocol has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Connection {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Packet {
    /// Number that increases with each packet.
    pub(super) id: u32,
    pub(super) bytes: u32,
    /// Whether a helper has sent the packet.
    pub(super) is_own: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Headers {
    pub(super) direction: Direction,
    pub(super) connection: Connection,
    /// Flags of TCP, or 0 for other protocols.
    flags: u8,
}

impl Headers {
    /// Reads the start of an IP packet.
    pub(super) fn parse(direction: Direction, bytes: &[u8]) -> Option<Self> {
        let v4 = |at: usize| Some(IpAddr::from(*bytes.get(at..)?.first_chunk::<4>()?));
        let v6 = |at: usize| Some(IpAddr::from(*bytes.get(at..)?.first_chunk::<16>()?));
        let (source, destination, protocol, length) = match bytes.first()? >> 4 {
            4 => (v4(12)?, v4(16)?, bytes[9], 4 * usize::from(bytes[0] & 0x0f)),
            6 => (v6(8)?, v6(24)?, bytes[6], 40),
            _ => return None,
        };
        let transport = bytes.get(length..).filter(|_| [TCP, UDP].contains(&protocol)).unwrap_or_default();
        let port =
            |at: usize| transport.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |it| u16::from_be_bytes(*it));
        let (source, destination) = (SocketAddr::new(source, port(0)), SocketAddr::new(destination, port(2)));
        let connection = match direction {
            Direction::Sent => Connection { local: source, remote: destination },
            Direction::Received => Connection { local: destination, remote: source },
        };
        let flags = transport.get(13).copied().filter(|_| protocol == TCP).unwrap_or(0);
        Some(Self { direction, connection, flags })
    }

    /// Returns whether the packet is the first one of a TCP connection.
    pub(super) const fn opens(self) -> bool {
        self.flags & (SYN | ACK) == SYN
    }

    pub(super) const fn is_reset(self) -> bool {
        self.flags & RST != 0
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;

    use super::*;

    fn tcp(flags: u8) -> Vec<u8> {
        [&40_000_u16.to_be_bytes()[..], &5_432_u16.to_be_bytes(), &[0; 9], &[flags]].concat()
    }

    #[test]
    fn headers_of_both_families_have_ends_and_flags() {
        let v4 = [&[0x45, 0, 0, 0, 0, 0, 0, 0, 64, TCP, 0, 0, 10, 0, 0, 1, 10, 0, 0, 2][..], &tcp(SYN)].concat();
        let sent = Headers::parse(Direction::Sent, &v4).unwrap();
        assert_eq!((sent.connection.remote.to_string(), sent.opens()), ("10.0.0.2:5432".into(), true));
        let [source, destination] = [1, 2].map(|last| Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, last).octets());
        let v6 = [&[0x60, 0, 0, 0, 0, 0, TCP, 64][..], &source, &destination, &tcp(SYN | ACK)].concat();
        let received = Headers::parse(Direction::Received, &v6).unwrap();
        assert_eq!((received.connection.remote.to_string(), received.opens()), ("[fd00::1]:40000".into(), false));
        assert!(v6.len() <= COPIED_BYTES.into());
        for length in 0..v6.len() {
            assert_eq!(Headers::parse(Direction::Sent, &v6[..length]).is_some(), length >= 40);
        }
    }
}
