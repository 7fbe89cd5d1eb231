//! Table of nftables that sends the packets of the peers to a queue.
//!
//! The table belongs to its socket, so the kernel removes it if the helper is killed. Its first rule compares the time, so the fault also
//! ends if the helper is frozen.

use std::{collections::BTreeSet, io};

use chrono::{DateTime, Utc};
use netlink_packet_netfilter::{
    NetfilterProtoFamily::{Inet, Unspec},
    nftables::{
        ChainAttribute, ChainMessage, DataAttribute, Expressions, Hook, HookNumber, InetHookNumber, ListAttribute,
        NfTablesMessage, RuleAttribute, RuleMessage, SetAttribute, SetElementAttribute, SetElementList,
        SetElementMessage, SetMessage, TableAttribute, TableFlags, TableMessage,
    },
    none::ControlMessage,
};
use rtnetlink::packet_core::{NLM_F_APPEND, NLM_F_CREATE};
use rustix::io::Errno;

use super::{
    Break,
    expressions::{self as is, Condition, End},
    netlink::{Messages, Socket},
    packet::{Connection, Direction},
    traffic::Traffic,
};
use crate::node::dns;

/// Number of the subsystem in a batch.
const NFTABLES: u16 = 10;
/// Maximum number of changes in a batch, which must fit into the buffer of the socket.
const MAX_BATCH: usize = 128;
const QUEUE_CHAIN: &str = "queue";
/// Set with the ports of the dead connections.
const DEAD_SET: &str = "dead";
/// Priorities of the hooks. A packet that the queue accepts continues with the next hook.
const QUEUE_PRIORITY: u32 = 0;
const REJECT_PRIORITY: u32 = 1;
/// Mark of the packets that helpers send themselves. They pass the queue, so their socket is closed before it can swallow the answer.
pub(super) const OWN_MARK: u32 = 0x1000_0000;
/// Mark with which the queue requests a reset.
pub(super) const RESET_MARK: u32 = 0x1000_0001;

/// Content of a table.
pub(super) struct Rules<'a> {
    pub(super) traffic: &'a Traffic,
    pub(super) queue: u16,
    pub(super) includes_sent: bool,
    pub(super) breaks: Option<Break>,
    pub(super) until: DateTime<Utc>,
}

pub(super) struct Table {
    socket: Socket,
    name: String,
}

/// Returns whether the network of this thread has a table.
pub(super) fn exists(name: &str) -> io::Result<bool> {
    let mut request = Messages::default();
    request.add(
        Inet,
        0,
        0,
        NfTablesMessage::GetTable(TableMessage { attributes: vec![TableAttribute::Name(name.into())] }),
    );
    match Socket::open().and_then(|socket| socket.request(&request)) {
        Ok(()) => Ok(true),
        // A kernel without nftables has no table either.
        Err(error)
            if matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::INVAL | Errno::PROTONOSUPPORT)) =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Returns a function that explains why the kernel has refused a part of a fault.
pub(super) fn lacks(part: &'static str) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        if error.kind() == io::ErrorKind::PermissionDenied {
            return io::Error::other(format!(
                "the helper lacks the capability NET_ADMIN, or a policy denies it: {error}"
            ));
        }
        io::Error::other(format!("the kernel of the node lacks {part}: {error}"))
    }
}

impl Table {
    /// Creates the table. No packet is affected until all of it exists.
    pub(super) fn create(name: &str, rules: &Rules<'_>) -> io::Result<Self> {
        let this = Self { socket: Socket::open().map_err(lacks("the module nfnetlink"))?, name: name.into() };
        this.create_empty()?;
        let selection = if rules.breaks == Some(Break::Dead) {
            this.commit([this.dead_set()]).map_err(lacks("sets of nftables"))?;
            is::has_ports_in(DEAD_SET)
        } else {
            Condition::new()
        };
        let add_queue = |queue| this.commit([this.rule(QUEUE_CHAIN, selection.clone(), queue)]);
        add_queue(is::native_queue(rules.queue))
            .or_else(|_| add_queue(is::xtables_queue(rules.queue)))
            .map_err(lacks("the module nft_queue, or nft_compat with xt_NFQUEUE"))?;
        let directions: &[Direction] =
            if rules.includes_sent { &[Direction::Received, Direction::Sent] } else { &[Direction::Received] };
        let mut changes = Vec::new();
        let mut hooks = Vec::new();
        for direction in directions {
            if rules.breaks.is_some() {
                this.commit(this.reject_hook(*direction)).map_err(lacks("the module nft_reject_inet"))?;
            }
            let (chain, hook) = (format!("{direction:?}"), format!("{direction:?}Hook"));
            changes.extend(this.selection_chains(&chain, *direction, rules));
            hooks.push(this.hook(&hook, *direction, QUEUE_PRIORITY));
            hooks.push(this.rule(&hook, Condition::new(), is::jump(&chain)));
        }
        let committed =
            changes.chunks(MAX_BATCH).chain([&hooks[..]]).try_for_each(|batch| this.commit(batch.iter().cloned()));
        committed.map_err(|error| io::Error::other(format!("failed to create the rules of nftables: {error}")))?;
        Ok(this)
    }

    fn create_empty(&self) -> io::Result<()> {
        let name = TableAttribute::Name(self.name.clone());
        let attributes = vec![name.clone(), TableAttribute::Flags(TableFlags::Owner)];
        let Err(error) = self.commit([NfTablesMessage::NewTable(TableMessage { attributes }), self.chain(QUEUE_CHAIN)])
        else {
            return Ok(());
        };
        // One batch adds and deletes an ordinary table, so it can't remain.
        let ordinary = TableMessage { attributes: vec![name] };
        let has_tables =
            self.commit([NfTablesMessage::NewTable(ordinary.clone()), NfTablesMessage::DeleteTable(ordinary)]);
        Err(match has_tables {
            Ok(()) => lacks("tables of nftables that belong to a process, which Linux 5.12 has added")(error),
            Err(error) => lacks("the module nf_tables with the family inet")(error),
        })
    }

    /// Sends no further packets to the queue. Removing the table would drop those that it holds.
    pub(super) fn stop_queueing(&self) -> io::Result<()> {
        let attributes = vec![RuleAttribute::Table(self.name.clone()), RuleAttribute::Chain(QUEUE_CHAIN.into())];
        self.commit([NfTablesMessage::DeleteRule(RuleMessage { attributes })])
    }

    /// Sends the packets of connections to the queue of a fault with dead connections.
    pub(super) fn add_dead(&self, connections: &[Connection]) -> io::Result<()> {
        let add = |part| self.commit([NfTablesMessage::NewSetElement(self.dead_elements(part))]);
        connections.chunks(MAX_BATCH).try_for_each(add)
    }

    pub(super) fn remove_dead(&self, connection: Connection) -> io::Result<()> {
        self.commit([NfTablesMessage::DeleteSetElement(self.dead_elements(&[connection]))])
    }

    fn commit(&self, changes: impl IntoIterator<Item = NfTablesMessage>) -> io::Result<()> {
        let mut batch = Messages::default();
        batch.add(Unspec, NFTABLES, 0, ControlMessage::BatchBegin);
        for change in changes {
            let deletes = matches!(
                change,
                NfTablesMessage::DeleteRule(_) | NfTablesMessage::DeleteTable(_) | NfTablesMessage::DeleteSetElement(_)
            );
            batch.add(Inet, 0, if deletes { 0 } else { NLM_F_CREATE | NLM_F_APPEND }, change);
        }
        batch.add(Unspec, NFTABLES, 0, ControlMessage::BatchEnd);
        self.socket.request(&batch)
    }

    /// Returns the chain that selects the traffic of one direction, after the chains for its ports.
    fn selection_chains(&self, chain: &str, direction: Direction, rules: &Rules<'_>) -> Vec<NfTablesMessage> {
        let peers = &rules.traffic.peers;
        let port_lists: Vec<&Vec<u16>> =
            peers.iter().map(|(_, ports)| ports).collect::<BTreeSet<_>>().into_iter().collect();
        let mut changes = Vec::new();
        for (index, ports) in port_lists.iter().enumerate() {
            changes.extend(self.ports_chain(&format!("{chain}Ports{index}"), direction, ports));
        }
        changes.push(self.chain(chain));
        changes.extend(exceptions(direction, rules).into_iter().map(|it| self.rule(chain, it, is::leave_chain())));
        for (prefix, ports) in peers {
            let ports = format!("{chain}Ports{}", port_lists.partition_point(|it| *it < ports));
            changes.push(self.rule(chain, is::has_peer(direction, *prefix), is::jump(&ports)));
        }
        changes
    }

    /// Returns a chain that queues the packets that have one of the ports at either end.
    fn ports_chain(&self, name: &str, direction: Direction, ports: &[u16]) -> Vec<NfTablesMessage> {
        let has_port = |port: &u16| [End::Local, End::Remote].map(|end| is::has_port(direction, end, *port));
        let conditions = ports.iter().flat_map(has_port).chain(ports.is_empty().then(Condition::new));
        let rules = conditions.map(|condition| self.rule(name, condition, is::jump(QUEUE_CHAIN)));
        [self.chain(name)].into_iter().chain(rules).collect()
    }

    fn reject_hook(&self, direction: Direction) -> [NfTablesMessage; 2] {
        let name = format!("{direction:?}Reject");
        [
            self.hook(&name, direction, REJECT_PRIORITY),
            self.rule(&name, is::has_mark(RESET_MARK), is::reject_with_reset()),
        ]
    }

    fn dead_set(&self) -> NfTablesMessage {
        let (table, name) = (SetAttribute::Table(self.name.clone()), SetAttribute::Name(DEAD_SET.into()));
        NfTablesMessage::NewSet(SetMessage {
            attributes: vec![table, name, SetAttribute::KeyLen(4), SetAttribute::Id(1)],
        })
    }

    /// Returns the ports of each connection in the orders of both directions.
    fn dead_elements(&self, connections: &[Connection]) -> SetElementMessage {
        let orders = |it: &Connection| [[it.local.port(), it.remote.port()], [it.remote.port(), it.local.port()]];
        let element = |ports: [u16; 2]| {
            let key = DataAttribute::Value(ports.map(u16::to_be_bytes).concat());
            ListAttribute::Element(vec![SetElementAttribute::Key(key)])
        };
        let elements = SetElementList::Elements(connections.iter().flat_map(orders).map(element).collect());
        SetElementMessage {
            attributes: vec![SetElementList::Table(self.name.clone()), SetElementList::Set(DEAD_SET.into()), elements],
        }
    }

    fn chain(&self, name: &str) -> NfTablesMessage {
        let attributes = vec![ChainAttribute::Table(self.name.clone()), ChainAttribute::Name(name.into())];
        NfTablesMessage::NewChain(ChainMessage { attributes })
    }

    fn hook(&self, name: &str, direction: Direction, priority: u32) -> NfTablesMessage {
        let number = if direction == Direction::Received { InetHookNumber::LocalIn } else { InetHookNumber::LocalOut };
        let attributes = vec![
            ChainAttribute::Table(self.name.clone()),
            ChainAttribute::Name(name.into()),
            ChainAttribute::Hook(vec![Hook::Number(HookNumber::Inet(number)), Hook::Priority(priority)]),
            ChainAttribute::Type("filter".into()),
        ];
        NfTablesMessage::NewChain(ChainMessage { attributes })
    }

    fn rule(&self, chain: &str, condition: Condition, action: Expressions) -> NfTablesMessage {
        let expressions = RuleAttribute::Expressions(condition.into_iter().chain([action]).map(Into::into).collect());
        NfTablesMessage::NewRule(RuleMessage {
            attributes: vec![RuleAttribute::Table(self.name.clone()), RuleAttribute::Chain(chain.into()), expressions],
        })
    }
}

/// Returns the conditions of the packets that stay unaffected, whatever their peer is.
fn exceptions(direction: Direction, rules: &Rules<'_>) -> Vec<Condition> {
    let Traffic { except, except_servers, outgoing, .. } = rules.traffic;
    let mut all = vec![is::is_after(rules.until), is::is_loopback(direction)];
    // A packet that a service mesh has redirected to its proxy still has its first device.
    let loopback = ["127.0.0.0/8", "::1"].into_iter().filter_map(|range| range.parse().ok());
    all.extend(loopback.chain(except.iter().copied()).map(|range| is::has_peer(direction, range)));
    if outgoing.is_some() || rules.breaks.is_some() {
        all.push(is::is_not_tcp());
    }
    for (range, port) in except_servers {
        all.push(
            is::has_peer(direction, *range).into_iter().chain(is::has_port(direction, End::Remote, *port)).collect(),
        );
    }
    if let Some(ports) = outgoing {
        all.push(is::has_port(direction, End::Remote, dns::PORT));
        all.extend(is::has_local_port_outside(direction, &ports.range));
        all.extend(ports.servers.iter().map(|port| is::has_port(direction, End::Local, *port)));
    }
    all
}
