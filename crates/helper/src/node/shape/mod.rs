//! Delays and drops the packets of a pod's peers, and breaks its connections. The kernel hands the packets to a queue, so this needs no netem.
//!
//! This folder may use the network of a pod, and its name servers.

mod census;
mod expressions;
mod forward;
mod hangs;
mod idle;
mod link;
mod netlink;
mod packet;
mod queue;
mod reset;
mod table;
mod traffic;

use std::{collections::BTreeSet, fmt, io, str::FromStr, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};
use clap::{Args, ValueEnum};

use crate::{
    Prefix,
    node::{background::Background, partition::table_id, resolv::Resolver},
    sockets,
};
use forward::Forwarder;
use idle::IdleTimer;
use link::Link;
use packet::Connection;
use queue::Queue;
use table::{Rules, Table};
use traffic::{ClientPorts, Traffic};

pub use link::Impairment;
pub(crate) use queue::Capacity;

/// Time that the rules need after the end of a fault, to reset its dead connections.
const RESET_TIME: TimeDelta = TimeDelta::seconds(2);
/// Variable in which the kubelet passes the address of the Kubernetes API to each container.
pub(crate) const API_HOST: &str = "KUBERNETES_SERVICE_HOST";

/// Way in which TCP connections break.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Break {
    /// Open connections are reset, and new ones are refused.
    Reset,
    /// Open connections go silent until they are reset at the end, and new ones work.
    Dead,
}

/// Arguments of the action.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct Shape {
    /// Address, CIDR range or host name, followed by ports with commas.
    #[arg(long = "peer")]
    pub peers: Vec<Peer>,
    /// Address or CIDR range that is not affected.
    #[arg(long)]
    pub except: Vec<Prefix>,
    /// Address or CIDR range, followed by its ports that are not affected.
    #[arg(long = "except-server")]
    pub except_servers: Vec<Peer>,
    /// Whether the packets to the peers are affected too.
    #[arg(long)]
    pub both_directions: bool,
    /// Whether only the TCP connections that the pod opens are affected, except those for DNS and the Kubernetes API.
    #[arg(long)]
    pub outgoing: bool,
    /// Way in which connections break. The impairment is then ignored.
    #[arg(long = "break")]
    pub breaks: Option<Break>,
    /// Time in milliseconds without a packet after which a connection dies. Without it, the open ones die at once.
    #[arg(long)]
    pub idle_ms: Option<u64>,
    /// Whether to count the traffic with each server before the fault starts.
    #[arg(long)]
    pub count_traffic: bool,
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
    /// Returns the time for which [`start`](Self::start) only counts packets.
    pub(crate) const fn counting_time(&self) -> Duration {
        if self.count_traffic { census::DURATION } else { Duration::ZERO }
    }

    /// Starts the fault in the network of this thread. `until` returns its latest end, and is called after names are resolved.
    pub(crate) async fn start(
        self,
        key: &str,
        resolver: &Resolver,
        capacity: Capacity,
        until: impl FnOnce() -> DateTime<Utc>,
    ) -> io::Result<Background> {
        let traffic = self.resolve(resolver).await?;
        let Self { breaks, impairment, both_directions, count_traffic, idle_ms, .. } = self;
        let number = 0x8000 | u16::try_from(table_id(key) & 0x7fff).unwrap_or(0);
        let splits = impairment.loss > 0.0 || impairment.bits_per_second.is_some();
        let queue = Queue::open(number, splits, capacity).map_err(table::lacks("the module nfnetlink_queue"))?;
        let extra = if breaks == Some(Break::Dead) { RESET_TIME } else { TimeDelta::zero() };
        let until = until().checked_add_signed(extra).unwrap_or(DateTime::<Utc>::MAX_UTC);
        let includes_sent = both_directions || breaks.is_some();
        let table =
            Table::create(&table_name(key), &Rules { traffic: &traffic, queue: number, includes_sent, breaks, until })?;
        let mut forwarder = Forwarder::new(table, queue, sockets::client_ports());
        let queue_open_connections = |forwarder: &Forwarder| {
            let open = open_connections(&traffic);
            if breaks == Some(Break::Dead) {
                forwarder.add_dead(&open)?;
            }
            io::Result::Ok(open)
        };
        if count_traffic {
            let open = queue_open_connections(&forwarder)?;
            forwarder.count_traffic(&open)?;
        }
        let open = if breaks.is_some() && idle_ms.is_none() { queue_open_connections(&forwarder)? } else { Vec::new() };
        let idle_timer = idle_ms.map(|milliseconds| IdleTimer::new(Duration::from_millis(milliseconds), traffic));
        Background::start(move |is_stopping| match breaks {
            None => forwarder.impair(Link::new(impairment, capacity, fastrand::Rng::new()), is_stopping),
            Some(Break::Reset) => forwarder.refuse(open, is_stopping),
            Some(Break::Dead) => forwarder.silence(open, idle_timer, is_stopping),
        })
    }

    async fn resolve(&self, resolver: &Resolver) -> io::Result<Traffic> {
        let ranges = async |host: &str| match host.parse() {
            Ok(range) => Ok(vec![range]),
            Err(_) => resolver.resolve(host).await.map(|all| all.into_iter().map(Prefix::from).collect()),
        };
        let mut traffic =
            Traffic { peers: BTreeSet::new(), except: self.except.clone(), except_servers: Vec::new(), outgoing: None };
        for Peer { host, ports } in &self.except_servers {
            for range in ranges(host).await? {
                traffic.except_servers.extend(ports.iter().map(|port| (range, *port)));
            }
        }
        for Peer { host, ports } in &self.peers {
            traffic.peers.extend(ranges(host).await?.into_iter().map(|range| (range, ports.clone())));
        }
        if self.outgoing {
            // A leader that can't renew its lease exits by design.
            if let Ok(host) = std::env::var(API_HOST) {
                traffic.except.extend(ranges(&host).await?);
            }
            let range = sockets::client_ports();
            let servers = sockets::servers().iter().map(|it| it.local.port()).filter(|it| range.contains(it)).collect();
            traffic.outgoing = Some(ClientPorts { range, servers });
        }
        Ok(traffic)
    }
}

fn open_connections(traffic: &Traffic) -> Vec<Connection> {
    let all = sockets::connections().map(|socket| Connection { local: socket.local, remote: socket.remote });
    all.filter(|connection| traffic.contains(*connection)).collect()
}
