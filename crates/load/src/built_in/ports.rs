//! Opens connections, and avoids the local ports whose last attempt got no reply.
//!
//! A node remembers for two minutes to which pod of a Service it has sent such an attempt. The next connection from that port would go
//! there too, and would fail long after the pod was replaced.

use std::{
    cell::RefCell,
    collections::HashMap,
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use rustix::{
    io::Errno,
    net::{AddressFamily, SocketType},
};
use tokio::net::TcpStream;

/// Time for which a port is avoided. It exceeds the default of `nf_conntrack_tcp_timeout_syn_sent`.
const AVOID_TIME: Duration = Duration::from_secs(130);
/// Number of ports that one connection skips. During a long outage, most ports can be affected.
const MAX_SKIPS: u32 = 4;

/// Local ports of the connections to one server.
#[derive(Default)]
pub(super) struct Ports {
    /// Time of the last attempt without a reply, by its port.
    unanswered: RefCell<HashMap<u16, Instant>>,
}

impl Ports {
    /// Connects to the first address that accepts it.
    pub async fn connect(&self, addresses: &[SocketAddr]) -> io::Result<TcpStream> {
        let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in addresses {
            result = self.connect_to(address).await;
            if result.is_ok() {
                break;
            }
        }
        result
    }

    async fn connect_to(&self, address: &SocketAddr) -> io::Result<TcpStream> {
        let (stream, port) = self.choose(|| start(address))?;
        let mut attempt = Attempt { ports: self, port, has_reply: false };
        let stream = TcpStream::from_std(stream)?;
        stream.writable().await?;
        let error = stream.take_error()?;
        attempt.has_reply = error.as_ref().is_none_or(|error| error.kind() == io::ErrorKind::ConnectionRefused);
        error.map_or(Ok(stream), Err)
    }

    /// Starts attempts until one has a usable port. The kernel only tells the port after it has sent the first packet.
    fn choose<T>(&self, mut start: impl FnMut() -> io::Result<(T, u16)>) -> io::Result<(T, u16)> {
        for _ in 0..MAX_SKIPS {
            let (stream, port) = start()?;
            match self.unanswered.borrow_mut().get_mut(&port) {
                // That packet can have renewed the memory of the node.
                Some(at) if at.elapsed() < AVOID_TIME => *at = Instant::now(),
                _ => return Ok((stream, port)),
            }
        }
        start()
    }
}

/// Starts to connect, and returns the socket with its local port.
fn start(address: &SocketAddr) -> io::Result<(std::net::TcpStream, u16)> {
    let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let stream = open(family)?;
    match rustix::net::connect(&stream, address) {
        Ok(()) | Err(Errno::INPROGRESS) => {}
        Err(error) => return Err(error.into()),
    }
    let port = stream.local_addr()?.port();
    Ok((stream, port))
}

#[cfg(target_os = "linux")]
fn open(family: AddressFamily) -> io::Result<std::net::TcpStream> {
    let flags = rustix::net::SocketFlags::CLOEXEC | rustix::net::SocketFlags::NONBLOCK;
    Ok(rustix::net::socket_with(family, SocketType::STREAM, flags, None)?.into())
}

/// On macOS, a new socket takes no flags, which costs two more system calls.
#[cfg(not(target_os = "linux"))]
fn open(family: AddressFamily) -> io::Result<std::net::TcpStream> {
    let stream = std::net::TcpStream::from(rustix::net::socket(family, SocketType::STREAM, None)?);
    rustix::io::fcntl_setfd(&stream, rustix::io::FdFlags::CLOEXEC)?;
    stream.set_nonblocking(true)?;
    Ok(stream)
}

/// Attempt to connect. A timeout drops it.
struct Attempt<'a> {
    ports: &'a Ports,
    port: u16,
    has_reply: bool,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.has_reply {
            self.ports.unanswered.borrow_mut().insert(self.port, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_port_without_reply_is_skipped() {
        let ports = Ports::default();
        let choose = |offered: &[u16]| {
            let mut offered = offered.iter().cycle();
            ports.choose(|| Ok(((), *offered.next().unwrap()))).unwrap().1
        };
        drop(Attempt { ports: &ports, port: 1, has_reply: false });
        drop(Attempt { ports: &ports, port: 2, has_reply: true });
        assert_eq!((choose(&[1, 2, 3]), choose(&[1])), (2, 1));
    }
}
