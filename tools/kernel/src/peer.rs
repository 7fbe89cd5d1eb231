//! Servers on the node that return what they get, and their clients in the pod.

use std::{
    fs,
    io::{self, Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use rustix::net::sockopt;

use crate::{TIMEOUT, pod};

pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
pub const ECHO_PORT: u16 = 7;
pub const DNS_PORT: u16 = 53;
/// Time after which a response counts as lost.
const SILENCE: Duration = Duration::from_secs(2);

/// Starts the servers.
pub fn serve() -> io::Result<()> {
    fs::write("/etc/resolv.conf", format!("nameserver {ADDRESS}\n"))?;
    for port in [ECHO_PORT, DNS_PORT] {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port))?;
        thread::spawn(move || {
            let mut packet = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut packet) {
                _ = socket.send_to(&packet[..length], client);
            }
        });
    }
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, ECHO_PORT))?;
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || io::copy(&mut &stream, &mut &stream));
        }
    });
    Ok(())
}

/// Sends UDP packets, and returns the number of responses.
pub fn count_responses(port: u16, packets: usize) -> io::Result<usize> {
    let socket = pod::open_socket(|| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)))?;
    socket.set_read_timeout(Some(SILENCE))?;
    thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..packets {
                // A blocked route can refuse the packet, which then gets no response either.
                _ = socket.send_to(&[0], (ADDRESS, port));
                thread::sleep(Duration::from_millis(5));
            }
        });
        Ok((0..packets).take_while(|_| socket.recv(&mut [0]).is_ok()).count())
    })
}

/// TCP connection that the pod has opened.
pub struct Connection(TcpStream);

impl Connection {
    pub fn open() -> io::Result<Self> {
        pod::open_socket(|| TcpStream::connect_timeout(&(ADDRESS, ECHO_PORT).into(), SILENCE)).map(Self)
    }

    /// Sends bytes, and returns the time until as many have returned.
    pub fn exchange(&self, bytes: usize) -> io::Result<Duration> {
        let started = Instant::now();
        thread::scope(|scope| {
            scope.spawn(|| (&self.0).write_all(&vec![0; bytes]));
            self.receive(bytes, TIMEOUT)
        })?;
        Ok(started.elapsed())
    }

    /// Sends a keep-alive in each second without traffic.
    pub fn keep_alive(&self) -> io::Result<()> {
        sockopt::set_tcp_keepidle(&self.0, Duration::from_secs(1))?;
        sockopt::set_tcp_keepintvl(&self.0, Duration::from_secs(1))?;
        Ok(sockopt::set_socket_keepalive(&self.0, true)?)
    }

    /// Sends a byte, and returns whether neither a response nor an error follows.
    pub fn is_silent(&self) -> bool {
        let response = (&self.0).write_all(&[0]).and_then(|()| self.receive(1, SILENCE));
        response.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Returns whether a reset arrives while the client sends nothing.
    pub fn is_reset(&self) -> bool {
        self.receive(1, TIMEOUT).is_err_and(|error| error.kind() == io::ErrorKind::ConnectionReset)
    }

    fn receive(&self, bytes: usize, timeout: Duration) -> io::Result<()> {
        self.0.set_read_timeout(Some(timeout))?;
        (&self.0).read_exact(&mut vec![0; bytes])
    }
}
