//! Queue in which the kernel holds packets until the helper accepts or drops them. The helper sees only their headers.

use std::{io, time::Duration};

use netlink_packet_netfilter::{NetfilterMessageInner, NetfilterProtoFamily, NetfilterSubsystem};
use rtnetlink::packet_core::{DefaultNla, NetlinkBuffer, NlasIterator, parse_u32_be};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    net::sockopt::{set_socket_recv_buffer_size, set_socket_recv_buffer_size_force},
};

use super::{
    netlink::{HEADER_BYTES, Messages, Socket},
    packet::{COPIED_BYTES, Direction, Headers, Packet},
    table::{OWN_MARK, RESET_MARK},
};

// Names and numbers of `linux/netfilter/nfnetlink_queue.h`.
const SUBSYS_QUEUE: u8 = 3;
const MSG_PACKET: u8 = 0;
const MSG_VERDICT: u8 = 1;
const MSG_CONFIG: u8 = 2;
const MSG_VERDICT_BATCH: u8 = 3;
const PACKET_HDR: u16 = 1;
const VERDICT_HDR: u16 = 2;
const MARK: u16 = 3;
const PAYLOAD: u16 = 10;
const CAP_LEN: u16 = 13;
const CFG_CMD: u16 = 1;
const CFG_PARAMS: u16 = 2;
const CFG_QUEUE_MAXLEN: u16 = 3;
const CFG_MASK: u16 = 4;
const CFG_FLAGS: u16 = 5;
const CMD_BIND: u8 = 1;
const COPY_PACKET: u8 = 2;
const F_FAIL_OPEN: u32 = 1;
const F_GSO: u32 = 4;
const DROP: u32 = 0;
const ACCEPT: u32 = 1;
const HOOK_LOCAL_OUT: u8 = 3;

/// Limits of the packets that the kernel holds. Further ones are dropped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(super) packets: u32,
    pub(super) bytes: u32,
}

impl Capacity {
    pub(crate) const ON_NODE: Self = Self { packets: 65_536, bytes: 32 << 20 };
    /// The memory of an ephemeral container counts for its pod.
    pub(crate) const IN_POD: Self = Self { packets: 4_096, bytes: 4 << 20 };
}

pub(super) struct Queue {
    socket: Socket,
    number: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Accept,
    Drop,
    /// The sender gets a reset.
    Reset,
}

impl Queue {
    /// Opens a queue. With `splits`, the kernel splits packets that it has joined, so that they have the size that they have on a wire.
    pub(super) fn open(number: u16, splits: bool, capacity: Capacity) -> io::Result<Self> {
        let this = Self { socket: Socket::open()?, number };
        // This buffer has the packets that the helper hasn't seen yet. A pod with its own users can't exceed the limit of the node.
        let buffer_bytes = capacity.bytes as usize / 4;
        set_socket_recv_buffer_size_force(&this.socket.0, buffer_bytes)
            .or_else(|_| set_socket_recv_buffer_size(&this.socket.0, buffer_bytes))?;
        // An overloaded helper must not add a loss that nothing has requested.
        let flags = (if splits { F_FAIL_OPEN } else { F_FAIL_OPEN | F_GSO }).to_be_bytes().to_vec();
        let settings = [
            (CFG_CMD, vec![CMD_BIND, 0, 0, 0]),
            (CFG_PARAMS, vec![0, 0, 0, COPIED_BYTES, COPY_PACKET]),
            (CFG_QUEUE_MAXLEN, (2 * capacity.packets).to_be_bytes().to_vec()),
            (CFG_MASK, flags.clone()),
            (CFG_FLAGS, flags),
        ];
        this.socket.request(&this.message(MSG_CONFIG, settings))?;
        Ok(this)
    }

    /// Waits until a packet arrives, or a time has passed.
    pub(super) fn wait(&self, time: Duration) -> io::Result<()> {
        let time = Timespec::try_from(time).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(&self.socket.0, PollFlags::IN)], Some(&time)) {
            Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the next packet, or `None` if it would have to wait.
    pub(super) fn receive(&self) -> io::Result<Option<(Packet, Option<Headers>)>> {
        let mut buffer = [0; 512];
        while let Some(message) = self.socket.receive(&mut buffer)? {
            if NetlinkBuffer::new(message).message_type() == u16::from_be_bytes([SUBSYS_QUEUE, MSG_PACKET]) {
                return Ok(Some(parse(message.get(HEADER_BYTES + 4..).unwrap_or_default())));
            }
        }
        Ok(None)
    }

    pub(super) fn decide(&self, id: u32, verdict: Verdict) -> io::Result<()> {
        let code = if verdict == Verdict::Drop { DROP } else { ACCEPT };
        let mark = (verdict == Verdict::Reset).then(|| (MARK, RESET_MARK.to_be_bytes().to_vec()));
        self.socket.send(&self.message(MSG_VERDICT, [verdict_header(code, id)].into_iter().chain(mark)))
    }

    /// Accepts a packet, and all earlier ones.
    pub(super) fn accept_until(&self, id: u32) -> io::Result<()> {
        self.socket.send(&self.message(MSG_VERDICT_BATCH, [verdict_header(ACCEPT, id)]))
    }

    fn message(&self, message_type: u8, attributes: impl IntoIterator<Item = (u16, Vec<u8>)>) -> Messages {
        let attributes = attributes.into_iter().map(|(kind, value)| DefaultNla::new(kind, value)).collect();
        let inner =
            NetfilterMessageInner::Other { subsys: NetfilterSubsystem::Other(SUBSYS_QUEUE), message_type, attributes };
        let mut messages = Messages::default();
        messages.add(NetfilterProtoFamily::Unspec, self.number, 0, inner);
        messages
    }
}

fn verdict_header(code: u32, id: u32) -> (u16, Vec<u8>) {
    (VERDICT_HDR, [code, id].map(u32::to_be_bytes).concat())
}

/// Reads the attributes of a message about a packet. The kernel sends its hook before its bytes.
fn parse(attributes: &[u8]) -> (Packet, Option<Headers>) {
    let mut packet = Packet { id: 0, bytes: 0, is_own: false };
    let mut direction = Direction::Received;
    let mut headers = None;
    for attribute in NlasIterator::new(attributes).map_while(Result::ok) {
        let value = attribute.value();
        let number = value.get(..4).and_then(|bytes| parse_u32_be(bytes).ok()).unwrap_or(0);
        match attribute.kind() {
            PACKET_HDR => {
                packet.id = number;
                if value.get(6) == Some(&HOOK_LOCAL_OUT) {
                    direction = Direction::Sent;
                }
            }
            MARK => packet.is_own = number == OWN_MARK,
            // Only a packet that is longer than its copy has this attribute.
            CAP_LEN => packet.bytes = number,
            PAYLOAD => {
                packet.bytes = packet.bytes.max(value.len().try_into().unwrap_or(0));
                headers = Headers::parse(direction, value);
            }
            _ => {}
        }
    }
    (packet, headers)
}
