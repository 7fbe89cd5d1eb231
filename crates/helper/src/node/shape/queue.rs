//! Queue in which the kernel holds packets until the helper accepts or drops them. The helper sees only their sizes.

use std::{io, time::Duration};

use netlink_packet_netfilter::{NetfilterMessageInner, NetfilterProtoFamily, NetfilterSubsystem};
use rtnetlink::packet_core::{DefaultNla, NetlinkBuffer, NlasIterator, parse_u32_be};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    net::sockopt::set_socket_recv_buffer_size_force,
};

use super::netlink::{HEADER_BYTES, Messages, Socket};

// Names and numbers of `linux/netfilter/nfnetlink_queue.h`.
const SUBSYS_QUEUE: u8 = 3;
const MSG_PACKET: u8 = 0;
const MSG_VERDICT: u8 = 1;
const MSG_CONFIG: u8 = 2;
const MSG_VERDICT_BATCH: u8 = 3;
const PACKET_HDR: u16 = 1;
const VERDICT_HDR: u16 = 2;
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

/// Maximum number of packets in the queue.
pub(super) const MAX_PACKETS: u32 = 65_536;
/// Size of the buffer for the packets that the helper hasn't seen yet, in bytes.
const BUFFER_BYTES: usize = 8 << 20;

pub(super) struct Queue {
    socket: Socket,
    number: u16,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Packet {
    /// Number that increases with each packet.
    pub(super) id: u32,
    pub(super) bytes: u32,
}

impl Queue {
    /// Opens a queue. With `splits`, the kernel splits packets that it has joined, so that they have the size that they have on a wire.
    pub(super) fn open(number: u16, splits: bool) -> io::Result<Self> {
        let this = Self { socket: Socket::open()?, number };
        set_socket_recv_buffer_size_force(&this.socket.0, BUFFER_BYTES)?;
        // An overloaded helper must not add a loss that nothing has requested.
        let flags = (if splits { F_FAIL_OPEN } else { F_FAIL_OPEN | F_GSO }).to_be_bytes().to_vec();
        let settings = [
            (CFG_CMD, vec![CMD_BIND, 0, 0, 0]),
            // The kernel tells the size of a packet only if it copies a part of it.
            (CFG_PARAMS, vec![0, 0, 0, 1, COPY_PACKET]),
            (CFG_QUEUE_MAXLEN, (2 * MAX_PACKETS).to_be_bytes().to_vec()),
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
    pub(super) fn receive(&self) -> io::Result<Option<Packet>> {
        let mut buffer = [0; 512];
        while let Some(message) = self.socket.receive(&mut buffer)? {
            if NetlinkBuffer::new(message).message_type() == u16::from_be_bytes([SUBSYS_QUEUE, MSG_PACKET]) {
                let mut packet = Packet { id: 0, bytes: 0 };
                for attribute in
                    NlasIterator::new(message.get(HEADER_BYTES + 4..).unwrap_or_default()).map_while(Result::ok)
                {
                    let number = attribute.value().get(..4).and_then(|bytes| parse_u32_be(bytes).ok()).unwrap_or(0);
                    match attribute.kind() {
                        PACKET_HDR => packet.id = number,
                        CAP_LEN => packet.bytes = number,
                        _ => {}
                    }
                }
                return Ok(Some(packet));
            }
        }
        Ok(None)
    }

    pub(super) fn drop_packet(&self, id: u32) -> io::Result<()> {
        self.decide(MSG_VERDICT, DROP, id)
    }

    /// Accepts a packet, and all earlier ones.
    pub(super) fn accept_until(&self, id: u32) -> io::Result<()> {
        self.decide(MSG_VERDICT_BATCH, ACCEPT, id)
    }

    fn decide(&self, message_type: u8, verdict: u32, id: u32) -> io::Result<()> {
        self.socket.send(&self.message(message_type, [(VERDICT_HDR, [verdict, id].map(u32::to_be_bytes).concat())]))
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
