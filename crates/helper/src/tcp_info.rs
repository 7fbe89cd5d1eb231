//! Counters and times of the TCP sockets in the network of this thread. The kernel tells any process, as it tells `ss`.

use std::{io, net::SocketAddr};

use netlink_packet_sock_diag::{
    SockDiagMessage,
    constants::{AF_INET, AF_INET6, IPPROTO_TCP},
    inet::{ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags, nlas::Nla},
};
use rtnetlink::packet_core::{NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with};

/// Maximum number of sockets that are read. A pod with more has no samples.
const MAX_SOCKETS: usize = 50_000;

/// TCP socket of the pod.
#[derive(Clone, Copy)]
pub(crate) struct Socket {
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    pub(crate) state: u8,
    /// Number of packets with data that have arrived at either end. It can wrap around.
    pub(crate) packets: u32,
    /// Whether the program has sent the last data.
    pub(crate) awaits_response: bool,
    /// Number of all packets in both directions, with acknowledgments and keep-alives. It can wrap around.
    pub(crate) segments: u32,
}

pub(crate) fn read_sockets() -> io::Result<Vec<Socket>> {
    let mut all = Vec::new();
    read_family(AF_INET, SocketId::new_v4(), &mut all)?;
    read_family(AF_INET6, SocketId::new_v6(), &mut all)?;
    Ok(all)
}

fn read_family(family: u8, socket_id: SocketId, all: &mut Vec<Socket>) -> io::Result<()> {
    let kernel = socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, Some(netlink::SOCK_DIAG))?;
    // A server can have very many sockets in TIME_WAIT.
    let states = StateFlags::all() - StateFlags::TIME_WAIT;
    let request = InetRequest { family, protocol: IPPROTO_TCP, extensions: ExtensionFlags::INFO, states, socket_id };
    let mut request = NetlinkMessage::from(SockDiagMessage::InetRequest(request));
    request.header.flags = NLM_F_REQUEST | NLM_F_DUMP;
    request.finalize();
    let mut buffer = vec![0; 1 << 15];
    request.serialize(&mut buffer);
    send(&kernel, &buffer[..request.buffer_len()], SendFlags::empty())?;
    while all.len() <= MAX_SOCKETS {
        let (length, _) = recv(&kernel, &mut buffer[..], RecvFlags::empty())?;
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            let message = NetlinkMessage::<SockDiagMessage>::deserialize(rest).map_err(io::Error::other)?;
            match message.payload {
                NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(response)) => {
                    all.push(Socket::from(&*response));
                }
                NetlinkPayload::Error(error) => return Err(error.into()),
                _ => return Ok(()),
            }
            rest = rest.get(message.header.length as usize..).unwrap_or_default();
        }
    }
    Err(io::Error::other("the pod has too many sockets"))
}

impl From<&InetResponse> for Socket {
    fn from(InetResponse { header, nlas }: &InetResponse) -> Self {
        let info = nlas.iter().find_map(|nla| if let Nla::TcpInfo(info) = nla { Some(info) } else { None });
        let id = &header.socket_id;
        Self {
            local: (id.source_address.to_canonical(), id.source_port).into(),
            remote: (id.destination_address.to_canonical(), id.destination_port).into(),
            state: header.state,
            packets: info.map_or(0, |info| info.data_segs_in.wrapping_add(info.delivered)),
            // The kernel reports the times since the last data.
            awaits_response: info.is_some_and(|info| info.unacked > 0 || info.last_data_sent < info.last_data_recv),
            segments: info.map_or(0, |info| info.segs_in.wrapping_add(info.segs_out)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[test]
    fn kernel_counts_packets_of_both_directions() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut server, address) = listener.accept().unwrap();
        let packets = || read_sockets().unwrap().iter().find(|it| it.local == address).unwrap().packets;
        let before = packets();
        client.write_all(b"a").unwrap();
        server.write_all(b"b").unwrap();
        server.read_exact(&mut [0]).unwrap();
        server.write_all(b"c").unwrap();
        client.read_exact(&mut [0; 2]).unwrap();
        assert!(packets() >= before + 2);
    }
}
