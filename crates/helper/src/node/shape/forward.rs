//! Decides what happens to each packet in the queue, until the fault must end.

use std::{
    collections::BTreeSet,
    io,
    net::SocketAddr,
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use super::{
    census::{self, Census},
    hangs::{self, Hangs},
    idle::IdleTimer,
    link::Link,
    packet::{Connection, Direction, Headers},
    queue::{Queue, Verdict},
    reset::Resets,
    table::Table,
};
use crate::sockets;
use soak_api::status::injection::{FaultFigures, MAX_REPORTED_PEERS, PeerTraffic};

/// Maximum time until the queue notices that it must stop.
const IDLE_TIME: Duration = Duration::from_millis(50);
/// Maximum number of packets that are read before others are accepted.
const MAX_BURST: usize = 64;

pub(super) struct Forwarder {
    table: Table,
    queue: Queue,
    /// Ports that say nothing about a peer, because they belong to its clients.
    client_ports: RangeInclusive<u16>,
    peers: BTreeSet<SocketAddr>,
    broken_packets: u64,
    /// Unset unless the traffic is counted.
    traffic: Option<Vec<PeerTraffic>>,
}

impl Forwarder {
    pub(super) const fn new(table: Table, queue: Queue, client_ports: RangeInclusive<u16>) -> Self {
        Self { table, queue, client_ports, peers: BTreeSet::new(), broken_packets: 0, traffic: None }
    }

    /// Accepts all packets for a while, and counts those of the connections that the pod has opened. `open` are the current ones.
    pub(super) fn count_traffic(&mut self, open: &[Connection]) -> io::Result<()> {
        let (mut census, start, ports) = (Census::default(), Instant::now(), self.client_ports.clone());
        let is_outgoing = |connection: &Connection| ports.contains(&connection.local.port());
        while start.elapsed() < census::DURATION {
            self.decide_burst(Some(start + census::DURATION), |_, headers| {
                if is_outgoing(&headers.connection) {
                    census.add_packet(headers.connection, start.elapsed());
                }
                Verdict::Accept
            })?;
        }
        self.traffic = Some(census.finish(open.iter().copied().filter(is_outgoing)));
        Ok(())
    }

    /// Sends the packets of some connections to the queue of a fault with dead connections.
    pub(super) fn add_dead(&self, connections: &[Connection]) -> io::Result<()> {
        self.table.add_dead(connections)
    }

    /// Passes packets through a link. At the end, accepts those that are left.
    pub(super) fn impair(mut self, mut link: Link, is_stopping: &dyn Fn() -> bool) -> io::Result<FaultFigures> {
        while !is_stopping() {
            self.wait_until(link.next_arrival())?;
            for _ in 0..MAX_BURST {
                let Some((packet, headers)) = self.queue.receive()? else { break };
                headers.inspect(|headers| self.record_peer(headers.connection));
                if !link.add(packet, Instant::now()) {
                    self.queue.decide(packet.id, Verdict::Drop)?;
                }
            }
            link.take_arrived(Instant::now()).map_or(Ok(()), |packet| self.queue.accept_until(packet.id))?;
        }
        link.last_held().map_or(Ok(()), |packet| self.queue.accept_until(packet.id))?;
        self.finish(link.figures())
    }

    /// Resets the open connections, and refuses new ones.
    pub(super) fn refuse(mut self, open: Vec<Connection>, is_stopping: &dyn Fn() -> bool) -> io::Result<FaultFigures> {
        let count = open.len();
        let mut resets = Resets::new(open);
        while !is_stopping() {
            resets.advance();
            self.decide_burst(resets.due_at(), |_, headers| refusal(headers))?;
        }
        self.finish_broken(count)
    }

    /// Drops the packets of the `open` connections, and of those whose idle time expires. At the end, resets them.
    pub(super) fn silence(
        mut self,
        open: Vec<Connection>,
        mut idle_timer: Option<IdleTimer>,
        is_stopping: &dyn Fn() -> bool,
    ) -> io::Result<FaultFigures> {
        let mut count = open.len();
        let mut dead = BTreeSet::from_iter(open);
        let (mut hangs, mut read_at) = (Hangs::default(), Instant::now());
        while !is_stopping() {
            if read_at.elapsed() >= hangs::INTERVAL && (!dead.is_empty() || idle_timer.is_some()) {
                read_at = Instant::now();
                if let Some(timer) = &mut idle_timer {
                    let mut expired = timer.find_expired(read_at)?;
                    expired.retain(|connection| dead.insert(*connection));
                    self.add_dead(&expired)?;
                    count += expired.len();
                }
                let waiting = sockets::connections().filter(sockets::Socket::is_waiting);
                let waiting = waiting.map(|socket| Connection { local: socket.local, remote: socket.remote });
                hangs.update(waiting.filter(|connection| dead.contains(connection)), read_at);
            }
            self.decide_burst(None, |table, headers| {
                // A new connection can get the ports of a dead one that the pod has given up.
                if headers.opens() && dead.remove(&headers.connection) {
                    _ = table.remove_dead(headers.connection);
                }
                if dead.contains(&headers.connection) { Verdict::Drop } else { Verdict::Accept }
            })?;
        }
        let hung_connections = hangs.count(Instant::now());
        let mut resets = Resets::new(dead.iter().copied());
        while let Some(due_at) = resets.due_at() {
            self.decide_burst(Some(due_at), |_, headers| {
                if dead.contains(&headers.connection) && !headers.opens() { refusal(headers) } else { Verdict::Accept }
            })?;
            resets.advance();
        }
        Ok(FaultFigures { hung_connections, ..self.finish_broken(count)? })
    }

    fn wait_until(&self, due_at: Option<Instant>) -> io::Result<()> {
        self.queue.wait(due_at.map_or(IDLE_TIME, |at| at.saturating_duration_since(Instant::now()).min(IDLE_TIME)))
    }

    /// Waits for packets until `due_at`, and decides about each one at once.
    fn decide_burst(
        &mut self,
        due_at: Option<Instant>,
        mut decide: impl FnMut(&Table, Headers) -> Verdict,
    ) -> io::Result<()> {
        self.wait_until(due_at)?;
        for _ in 0..MAX_BURST {
            let Some((packet, headers)) = self.queue.receive()? else { break };
            let verdict =
                headers.filter(|_| !packet.is_own).map_or(Verdict::Accept, |headers| decide(&self.table, headers));
            if let Some(headers) = headers.filter(|_| verdict != Verdict::Accept) {
                self.broken_packets += 1;
                self.record_peer(headers.connection);
            }
            self.queue.decide(packet.id, verdict)?;
        }
        Ok(())
    }

    fn record_peer(&mut self, Connection { local, mut remote }: Connection) {
        if !self.client_ports.contains(&local.port()) {
            remote.set_port(0);
        }
        if self.peers.len() < MAX_REPORTED_PEERS {
            self.peers.insert(remote);
        }
    }

    fn finish_broken(self, connections: usize) -> io::Result<FaultFigures> {
        let packets = Some(self.broken_packets);
        let connections = u64::try_from(connections).ok();
        self.finish(FaultFigures { packets, packets_dropped: packets, connections, ..FaultFigures::default() })
    }

    fn finish(self, figures: FaultFigures) -> io::Result<FaultFigures> {
        self.table.stop_queueing()?;
        while let Some((packet, _)) = self.queue.receive()? {
            self.queue.accept_until(packet.id)?;
        }
        let describe = |peer: &SocketAddr| if peer.port() == 0 { peer.ip().to_string() } else { peer.to_string() };
        let traffic = self.traffic.map_or_default(|traffic| census::add_rare_servers(traffic, &self.peers));
        Ok(FaultFigures { peers: self.peers.iter().map(describe).collect(), traffic, ..figures })
    }
}

/// Returns the verdict for a packet of a connection that must not exist. What the pod receives makes it answer, or ends the connection.
const fn refusal(headers: Headers) -> Verdict {
    match headers.direction {
        Direction::Sent if !headers.is_reset() => Verdict::Reset,
        Direction::Received if headers.opens() => Verdict::Reset,
        _ => Verdict::Accept,
    }
}
