//! Tests whether the network plugin enforces a NetworkPolicy that denies all traffic of this pod. It needs no privileges.

use std::{
    io::{self, IoSliceMut},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket},
    os::fd::AsRawFd,
    thread,
};

use clap::Args;
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt, sockopt};

use super::ExitStatus;
use crate::node::{
    effect::{CLOSED_PORT, RESPONSE_TIME},
    prefix::Prefix,
};

/// Number of probes in a row that must not arrive. A single packet can get lost without any policy.
const BLOCKED_PROBES: u32 = 2;

/// Arguments of the canary.
#[derive(Clone, Debug, Args)]
pub struct Canary {
    /// Address of another pod.
    pub address: IpAddr,
    /// Maximum number of probes, one per second. The network plugin has that long to apply the policy.
    #[arg(long, default_value_t = 15)]
    pub probes: u32,
}

impl Canary {
    /// Returns [`ExitStatus::Success`] once the address is unreachable, and [`ExitStatus::NotStarted`] if it stays reachable.
    pub(super) fn run(&self) -> ExitStatus {
        let mut blocked = 0;
        for _ in 0..self.probes {
            match probe_arrives(self.address) {
                Ok(true) => {
                    blocked = 0;
                    // Linux reports a closed port at most once per second.
                    thread::sleep(RESPONSE_TIME);
                }
                Ok(false) if blocked + 1 == BLOCKED_PROBES => return ExitStatus::Success,
                Ok(false) => blocked += 1,
                Err(error) => {
                    eprintln!("failed to probe {}: {error}", self.address);
                    return ExitStatus::Failure;
                }
            }
        }
        ExitStatus::NotStarted
    }
}

/// Sends a packet to a closed port, and returns whether the host responds.
fn probe_arrives(address: IpAddr) -> io::Result<bool> {
    let socket = UdpSocket::bind((Prefix::all_addresses(address.is_ipv6()).address, 0))?;
    match address {
        IpAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4RecvErr, &true)?,
        IpAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6RecvErr, &true)?,
    }
    socket.set_read_timeout(Some(RESPONSE_TIME))?;
    socket.connect((address, CLOSED_PORT))?;
    socket.send(&[0])?;
    match socket.recv(&mut [0]) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
        // The firewall of kube-router rejects a packet with the same error as a closed port, but from the address of the node.
        Err(_) => Ok(sender_of_error(&socket)? == Some(address)),
    }
}

/// Returns the host that has reported the latest error of a socket.
fn sender_of_error(socket: &UdpSocket) -> io::Result<Option<IpAddr>> {
    let (mut packet, mut control) = ([0], [0; 256]);
    let mut packet = [IoSliceMut::new(&mut packet)];
    let message = recvmsg::<()>(socket.as_raw_fd(), &mut packet, Some(&mut control), MsgFlags::MSG_ERRQUEUE)?;
    Ok(message.cmsgs()?.find_map(|it| match it {
        ControlMessageOwned::Ipv4RecvErr(_, sender) => {
            Some(Ipv4Addr::from(sender?.sin_addr.s_addr.to_ne_bytes()).into())
        }
        ControlMessageOwned::Ipv6RecvErr(_, sender) => Some(Ipv6Addr::from(sender?.sin6_addr.s6_addr).into()),
        _ => None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canary_that_reaches_its_address_fails() {
        assert_eq!(Canary { address: Ipv4Addr::LOCALHOST.into(), probes: 2 }.run(), ExitStatus::NotStarted);
    }
}
