//! Delays and drops the packets that a pod receives from its peers. The kernel hands them to a queue, so this needs no netem.
//!
//! This folder may use the network of a pod, and its name servers.

mod link;
mod netlink;
mod queue;
mod table;

use std::{
    fmt, io,
    str::FromStr,
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use clap::Args;

use crate::{
    Prefix,
    node::{background::Background, partition::table_id, resolv::Resolver},
};
use link::Link;
use queue::Queue;
use soak_api::status::injection::FaultFigures;
use table::{Table, Traffic};

pub use link::Impairment;

/// Maximum time until the queue notices that it must stop.
const IDLE_TIME: Duration = Duration::from_millis(50);
/// Maximum number of packets that are read before others are accepted.
const MAX_BURST: usize = 64;

/// Arguments of the action.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct Shape {
    /// Address, CIDR range or host name, followed by ports with commas.
    #[arg(long = "peer")]
    pub peers: Vec<Peer>,
    /// Address or CIDR range that is not affected.
    #[arg(long)]
    pub except: Vec<Prefix>,
    /// Whether the packets to the peers are affected too.
    #[arg(long)]
    pub both_directions: bool,
    #[command(flatten)]
    pub impairment: Impairment,
}

/// Other end of the traffic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Peer {
    /// Address, CIDR range or host name.
    pub host: String,
    /// Ports at either end. Empty for all traffic.
    pub ports: Vec<u16>,
}

impl FromStr for Peer {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split(',');
        Ok(Self {
            host: parts.next().unwrap_or_default().into(),
            ports: parts.map(str::parse).collect::<Result<_, _>>()?,
        })
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host)?;
        self.ports.iter().try_for_each(|port| write!(f, ",{port}"))
    }
}

fn table_name(key: &str) -> String {
    format!("soak-{:x}", table_id(key))
}

/// Returns whether the fault exists in the network of this thread.
pub(crate) fn is_active(key: &str) -> io::Result<bool> {
    table::exists(&table_name(key))
}

impl Shape {
    /// Starts the fault in the network of this thread. It ends at `until` at the latest.
    pub(crate) async fn start(self, key: &str, resolver: &Resolver, until: DateTime<Utc>) -> io::Result<Background> {
        let mut traffic = Traffic { peers: [].into(), except: self.except, includes_sent: self.both_directions, until };
        for Peer { host, ports } in self.peers {
            let ranges = match host.parse() {
                Ok(range) => vec![range],
                Err(_) => resolver.resolve(&host).await?.into_iter().map(Prefix::from).collect(),
            };
            traffic.peers.extend(ranges.into_iter().map(|range| (range, ports.clone())));
        }
        let Impairment { loss, bits_per_second, .. } = self.impairment;
        let number = 0x8000 | u16::try_from(table_id(key) & 0x7fff).unwrap_or(0);
        let queue = Queue::open(number, loss > 0.0 || bits_per_second.is_some()).map_err(|error| {
            io::Error::other(format!("the kernel of the node lacks the module nfnetlink_queue: {error}"))
        })?;
        let table = Table::create(&table_name(key), number, &traffic)?;
        let link = Link::new(self.impairment, fastrand::Rng::new());
        Background::start(move |is_stopping| forward(&table, &queue, link, is_stopping))
    }
}

/// Passes packets through the link until the fault must end. Then accepts those that are left.
fn forward(table: &Table, queue: &Queue, mut link: Link, is_stopping: &dyn Fn() -> bool) -> io::Result<FaultFigures> {
    while !is_stopping() {
        queue.wait(
            link.next_arrival().map_or(IDLE_TIME, |at| at.saturating_duration_since(Instant::now()).min(IDLE_TIME)),
        )?;
        for _ in 0..MAX_BURST {
            let Some(packet) = queue.receive()? else { break };
            if !link.add(packet, Instant::now()) {
                queue.drop_packet(packet.id)?;
            }
        }
        link.take_arrived(Instant::now()).map_or(Ok(()), |packet| queue.accept_until(packet.id))?;
    }
    link.last_held().map_or(Ok(()), |packet| queue.accept_until(packet.id))?;
    table.stop_queueing()?;
    while let Some(packet) = queue.receive()? {
        queue.accept_until(packet.id)?;
    }
    Ok(link.figures())
}
