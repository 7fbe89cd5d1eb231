//! Checks from the network of a pod that a fault has an effect. Routes alone prove nothing, because a network plugin or a service mesh can
//! change the destination of a packet.
//!
//! All probes use UDP, because the proxy of a mesh accepts each TCP connection.

use std::{
    fs, io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use futures::future::join_all;
use tokio::{io::Interest, net::UdpSocket, time::timeout};

use super::{
    dns,
    partition::{self, Blockade},
    prefix::{Prefix, RouteAction},
};

/// Time for which a probe waits for a response.
pub(crate) const RESPONSE_TIME: Duration = Duration::from_secs(1);
/// Maximum number of addresses that get a probe.
const MAX_PROBES: usize = 64;
/// Port of the discard protocol. It is closed almost everywhere, so a host that gets a packet reports an error.
pub(crate) const CLOSED_PORT: u16 = 9;

/// Returns an error if one of these DNS servers still answers.
pub(crate) async fn check_lookups_fail(servers: &[IpAddr]) -> io::Result<()> {
    let query = dns::lookup();
    let responses = exchange_all(servers.iter().map(|server| ((*server, dns::PORT).into(), query.clone()))).await;
    let Some((server, _)) = responses.iter().find(|(_, it)| it.as_deref().is_ok_and(dns::is_answer)) else {
        return Ok(());
    };
    Err(io::Error::other(format!(
        "the DNS server {server} still answers, because it runs in the pod, or the network plugin or a service mesh redirects the queries; \
         remove dns.servers, or block the pods of the server with a network fault"
    )))
}

/// Returns an error if a blocked address still responds. Probes the first address of each range, and the gateway of the pod.
pub(super) async fn check_addresses_are_silent(blockade: &Blockade) -> io::Result<()> {
    let ranges = blockade.routes.iter().filter(|(range, action)| range.length > 0 && *action == RouteAction::Blocked);
    let addresses = partition::gateways().await?.into_iter().chain(ranges.filter_map(|(range, _)| range.first_host()));
    // A pod always reaches its own addresses.
    let remote = addresses.filter(|it| blockade.blocks(*it) && std::net::UdpSocket::bind((*it, 0)).is_err());
    let responses = exchange_all(remote.map(|address| ((address, CLOSED_PORT).into(), vec![0]))).await;
    let has_arrived = |response: &io::Result<_>| {
        response.as_ref().err().is_none_or(|it| it.kind() == io::ErrorKind::ConnectionRefused)
    };
    let Some((address, _)) = responses.iter().find(|(_, response)| has_arrived(response)) else { return Ok(()) };
    Err(io::Error::other(format!(
        "the pod still reaches {address}, because its network has rules that come before those of the fault; use mode: NetworkPolicy"
    )))
}

/// Returns an error if one of the ranges is the address of a Service that no route can block. Some network plugins, such as Cilium, replace
/// it with the address of a pod when a socket connects. They do this only for the ports of the Service, which a probe doesn't know.
pub(crate) async fn check_services_are_routed(ranges: &[Prefix], dns_server: IpAddr) -> io::Result<()> {
    let server = SocketAddr::from((dns_server, dns::PORT));
    if !is_replaced(server).await {
        return Ok(());
    }
    let addresses =
        ranges.iter().filter_map(|it| if it.contains(dns_server) { Some(dns_server) } else { it.first_host() });
    let responses = exchange_all(addresses.map(|address| (server, dns::reverse_lookup(address)))).await;
    let Some(service) = responses.iter().find_map(|(_, it)| dns::service_name(it.as_deref().ok()?)) else {
        return Ok(());
    };
    Err(io::Error::other(format!(
        "network.addresses has the address of Service {service}, which the network plugin replaces before a route can block it; \
         select the pods of the Service with peerSelector, or list their addresses"
    )))
}

/// Returns whether the kernel connects a socket to another address than requested. Only its table of sockets shows this.
async fn is_replaced(server: SocketAddr) -> bool {
    let Ok(socket) = connect(server).await else { return false };
    let table =
        fs::read_to_string(if server.is_ipv4() { "/proc/thread-self/net/udp" } else { "/proc/thread-self/net/udp6" });
    let peer = socket.local_addr().ok().zip(table.ok()).and_then(|(local, table)| find_peer(&table, local));
    peer.is_some_and(|peer| peer != table_entry(server))
}

/// Returns the remote address of a socket in a table of the kernel.
fn find_peer(table: &str, local: SocketAddr) -> Option<String> {
    let local = table_entry(local);
    table.lines().find_map(|line| {
        let mut addresses = line.split_whitespace().skip(1);
        (addresses.next()? == local).then(|| addresses.next().map(str::to_owned))?
    })
}

/// Formats an address as in the kernel's tables of sockets.
fn table_entry(address: SocketAddr) -> String {
    let bytes = match address.ip() {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    };
    let words: Vec<String> =
        bytes.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))).collect();
    format!("{}:{:04X}", words.concat(), address.port())
}

async fn connect(destination: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind((Prefix::all_addresses(destination.is_ipv6()).address, 0)).await?;
    socket.connect(destination).await?;
    Ok(socket)
}

/// Sends each packet to its destination, and returns the responses.
pub(crate) async fn exchange_all(
    packets: impl Iterator<Item = (SocketAddr, Vec<u8>)>,
) -> Vec<(IpAddr, io::Result<Vec<u8>>)> {
    let exchange = |(destination, packet): (SocketAddr, Vec<u8>)| async move {
        let response = async {
            let (socket, mut response) = (connect(destination).await?, [0; 512]);
            socket.send(&packet).await?;
            socket.ready(Interest::READABLE | Interest::ERROR).await?;
            if let Some(error) = socket.take_error()? {
                return Err(error);
            }
            socket.recv(&mut response).await.map(|length| response[..length].to_vec())
        };
        (destination.ip(), timeout(RESPONSE_TIME, response).await.unwrap_or_else(|elapsed| Err(elapsed.into())))
    };
    join_all(packets.take(MAX_PROBES).map(exchange)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn table_of_kernel_has_peer_of_socket() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let (address, table) = (server.local_addr().unwrap(), "/proc/thread-self/net/udp");
        let client = connect(address).await.unwrap();
        let peer = find_peer(&fs::read_to_string(table).unwrap(), client.local_addr().unwrap());
        assert_eq!(peer, Some(table_entry(address)));
        assert!(!is_replaced(address).await);
    }
}
