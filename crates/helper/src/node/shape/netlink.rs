//! Socket for the netfilter subsystems of the kernel.

use std::{io, os::fd::OwnedFd};

use netlink_packet_netfilter::{NetfilterHeader, NetfilterMessage, NetfilterMessageInner, NetfilterProtoFamily};
use rtnetlink::packet_core::{NLM_F_REQUEST, NLMSG_ERROR, NetlinkBuffer, NetlinkMessage, parse_i32};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with};

/// Length of the header of each message.
pub(super) const HEADER_BYTES: usize = 16;

/// Socket in the network of the thread that has opened it.
pub(super) struct Socket(pub(super) OwnedFd);

/// Encoded messages, which the kernel gets together.
#[derive(Default)]
pub(super) struct Messages(Vec<u8>);

impl Messages {
    /// Adds a message. `resource` is the number of a queue or of a subsystem.
    pub(super) fn add(
        &mut self,
        family: NetfilterProtoFamily,
        resource: u16,
        flags: u16,
        inner: impl Into<NetfilterMessageInner>,
    ) {
        let mut message = NetlinkMessage::from(NetfilterMessage::new(NetfilterHeader::new(family, 0, resource), inner));
        message.header.flags = NLM_F_REQUEST | flags;
        message.finalize();
        let start = self.0.len();
        self.0.resize(start + message.buffer_len(), 0);
        message.serialize(&mut self.0[start..]);
    }
}

impl Socket {
    pub(super) fn open() -> io::Result<Self> {
        Ok(Self(socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, Some(netlink::NETFILTER))?))
    }

    pub(super) fn send(&self, messages: &Messages) -> io::Result<()> {
        Ok(send(&self.0, &messages.0, SendFlags::empty()).map(drop)?)
    }

    /// Sends messages, and returns the first error. The kernel has responded when the call returns.
    pub(super) fn request(&self, messages: &Messages) -> io::Result<()> {
        self.send(messages)?;
        let (mut buffer, mut result) = ([0; 8_192], Ok(()));
        while let Some(response) = self.receive(&mut buffer)? {
            // An error quotes its request, so it can be longer than the buffer.
            let is_error = NetlinkBuffer::new(response).message_type() == NLMSG_ERROR;
            if let Some(Ok(code @ ..0)) =
                response.get(HEADER_BYTES..HEADER_BYTES + 4).filter(|_| is_error).map(parse_i32)
            {
                result = result.and(Err(io::Error::from_raw_os_error(-code)));
            }
        }
        result
    }

    /// Returns the next message, or `None` if it would have to wait.
    pub(super) fn receive<'a>(&self, buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
        loop {
            match recv(&self.0, &mut *buffer, RecvFlags::DONTWAIT) {
                Ok((length, _)) => return Ok(Some(&buffer[..length])),
                Err(rustix::io::Errno::AGAIN) => return Ok(None),
                // The kernel has let packets pass, because the buffer was full.
                Err(rustix::io::Errno::NOBUFS | rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}
