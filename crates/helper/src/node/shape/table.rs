//! Table of nftables that sends the packets of the peers to a queue.
//!
//! The table belongs to its socket, so the kernel removes it if the helper is killed. Its first rule compares the time, so the fault also
//! ends if the helper is frozen.

use std::{collections::BTreeSet, io, net::IpAddr};

use chrono::{DateTime, Utc};
use ipnet::IpNet;
use netlink_packet_netfilter::{
    NetfilterProtoFamily::{Inet, Unspec},
    nftables::{
        Bitwise, ChainAttribute, ChainMessage, Cmp, DataAttribute, Expressions, Hook, HookNumber, Immediate,
        InetHookNumber, Meta, MetaKey, NfTablesMessage, Operator, Payload, Register, RuleAttribute, RuleMessage,
        TableAttribute, TableFlags, TableMessage, Verdict, VerdictAttribute,
    },
    none::ControlMessage,
};
use rtnetlink::packet_core::{DefaultNla, NLM_F_APPEND, NLM_F_CREATE};
use rustix::io::Errno;

use super::netlink::{Messages, Socket};
use crate::Prefix;

/// Number of the subsystem in a batch.
const NFTABLES: u16 = 10;
/// Maximum number of changes in a batch, which must fit into the buffer of the socket.
const MAX_BATCH: usize = 128;
/// The loopback device always has index 1.
const LOOPBACK: u32 = 1;
/// Bases of offsets in a packet.
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;
const QUEUE_CHAIN: &str = "queue";

/// Traffic that goes to the queue.
pub(super) struct Traffic {
    /// Addresses with their ports. No port stands for all traffic.
    pub(super) peers: BTreeSet<(Prefix, Vec<u16>)>,
    pub(super) except: Vec<Prefix>,
    pub(super) includes_sent: bool,
    pub(super) until: DateTime<Utc>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Received,
    Sent,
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

impl Table {
    /// Creates the table. No packet is affected until all of it exists.
    pub(super) fn create(name: &str, queue: u16, traffic: &Traffic) -> io::Result<Self> {
        let needs = |feature: &'static str| {
            move |error: io::Error| io::Error::other(format!("the kernel of the node lacks {feature}: {error}"))
        };
        let this = Self { socket: Socket::open().map_err(needs("netfilter"))?, name: name.into() };
        let attributes = vec![TableAttribute::Name(name.into()), TableAttribute::Flags(TableFlags::Owner)];
        this.commit([NfTablesMessage::NewTable(TableMessage { attributes }), this.chain(QUEUE_CHAIN, None)])
            .map_err(needs("nftables of Linux 5.12 or later"))?;
        let add_queue = |expression| this.commit([this.rule(QUEUE_CHAIN, vec![expression])]);
        add_queue(native_queue(queue))
            .or_else(|_| add_queue(xtables_queue(queue)))
            .map_err(needs("the module nft_queue, or nft_compat with xt_NFQUEUE"))?;
        let directions =
            [Direction::Received, Direction::Sent].into_iter().take(1 + usize::from(traffic.includes_sent));
        let (mut changes, mut hooks) = (Vec::new(), Vec::new());
        let port_lists: Vec<&Vec<u16>> =
            traffic.peers.iter().map(|(_, ports)| ports).collect::<BTreeSet<_>>().into_iter().collect();
        for (index, ports) in port_lists.iter().enumerate() {
            changes.extend(this.ports_chain(&format!("ports{index}"), ports));
        }
        for direction in directions {
            let chain = format!("{direction:?}");
            changes.push(this.chain(&chain, None));
            let excluded = [is_after(traffic.until), is_loopback(direction)].into_iter();
            let excluded = excluded.chain(traffic.except.iter().map(|prefix| has_peer(direction, *prefix)));
            changes.extend(
                excluded.map(|condition| this.rule(&chain, [condition, vec![verdict(Verdict::Return, None)]].concat())),
            );
            for (prefix, ports) in &traffic.peers {
                let ports = format!("ports{}", port_lists.partition_point(|it| *it < ports));
                changes.push(this.rule(&chain, [has_peer(direction, *prefix), vec![jump(&ports)]].concat()));
            }
            let hook = format!("{chain}Hook");
            hooks.extend([this.chain(&hook, Some(direction)), this.rule(&hook, vec![jump(&chain)])]);
        }
        let committed =
            changes.chunks(MAX_BATCH).chain([&hooks[..]]).try_for_each(|batch| this.commit(batch.iter().cloned()));
        committed.map_err(|error| io::Error::other(format!("failed to create the rules of nftables: {error}")))?;
        Ok(this)
    }

    /// Sends no further packets to the queue. Removing the table would drop those that it holds.
    pub(super) fn stop_queueing(&self) -> io::Result<()> {
        let attributes = vec![RuleAttribute::Table(self.name.clone()), RuleAttribute::Chain(QUEUE_CHAIN.into())];
        self.commit([NfTablesMessage::DeleteRule(RuleMessage { attributes })])
    }

    fn commit(&self, changes: impl IntoIterator<Item = NfTablesMessage>) -> io::Result<()> {
        let mut batch = Messages::default();
        batch.add(Unspec, NFTABLES, 0, ControlMessage::BatchBegin);
        for change in changes {
            let flags = if matches!(change, NfTablesMessage::DeleteRule(_)) { 0 } else { NLM_F_CREATE | NLM_F_APPEND };
            batch.add(Inet, 0, flags, change);
        }
        batch.add(Unspec, NFTABLES, 0, ControlMessage::BatchEnd);
        self.socket.request(&batch)
    }

    /// Returns a chain that queues the packets that have one of the ports at either end.
    fn ports_chain(&self, name: &str, ports: &[u16]) -> Vec<NfTablesMessage> {
        let has_port = |port: &u16| {
            [0, 2].map(|offset| vec![load(TRANSPORT_HEADER, offset, 2), compare(Operator::Equal, &port.to_be_bytes())])
        };
        let conditions = ports.iter().flat_map(has_port).chain(ports.is_empty().then(Vec::new));
        let rules = conditions.map(|condition| self.rule(name, [condition, vec![jump(QUEUE_CHAIN)]].concat()));
        [self.chain(name, None)].into_iter().chain(rules).collect()
    }

    fn chain(&self, name: &str, hook: Option<Direction>) -> NfTablesMessage {
        let mut attributes = vec![ChainAttribute::Table(self.name.clone()), ChainAttribute::Name(name.into())];
        if let Some(direction) = hook {
            let number =
                if direction == Direction::Received { InetHookNumber::LocalIn } else { InetHookNumber::LocalOut };
            let hook = vec![Hook::Number(HookNumber::Inet(number)), Hook::Priority(0)];
            attributes.extend([ChainAttribute::Hook(hook), ChainAttribute::Type("filter".into())]);
        }
        NfTablesMessage::NewChain(ChainMessage { attributes })
    }

    fn rule(&self, chain: &str, expressions: Vec<Expressions>) -> NfTablesMessage {
        let expressions = RuleAttribute::Expressions(expressions.into_iter().map(Into::into).collect());
        NfTablesMessage::NewRule(RuleMessage {
            attributes: vec![RuleAttribute::Table(self.name.clone()), RuleAttribute::Chain(chain.into()), expressions],
        })
    }
}

fn is_after(time: DateTime<Utc>) -> Vec<Expressions> {
    // Source and destination register, the conversion to the order of the network, and the sizes.
    let to_big_endian = other("byteorder", [1_u32, 1, 1, 8, 8].map(|it| it.to_be_bytes().to_vec()));
    let nanoseconds = time.timestamp_nanos_opt().unwrap_or(i64::MAX);
    vec![meta(MetaKey::TimeNs), to_big_endian, compare(Operator::GreaterThan, &nanoseconds.to_be_bytes())]
}

fn is_loopback(direction: Direction) -> Vec<Expressions> {
    let device = if direction == Direction::Received { MetaKey::Iif } else { MetaKey::Oif };
    vec![meta(device), compare(Operator::Equal, &LOOPBACK.to_ne_bytes())]
}

fn has_peer(direction: Direction, Prefix { address, length }: Prefix) -> Vec<Expressions> {
    let bytes = |address: IpAddr| match address {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    };
    // The destination follows the source in both headers.
    let (family, source, size) = if address.is_ipv4() { (2_u8, 12, 4) } else { (10, 8, 16) };
    let mask = IpNet::new(address, length).map_or(address, |range| range.netmask());
    let masked = Expressions::Bitwise(vec![
        Bitwise::SourceRegister(Register::Reg1),
        Bitwise::DestinationRegister(Register::Reg1),
        Bitwise::Length(size),
        Bitwise::Mask(DataAttribute::Value(bytes(mask))),
        Bitwise::Xor(DataAttribute::Value(vec![0; size as usize])),
    ]);
    let peer = load(NETWORK_HEADER, if direction == Direction::Received { source } else { source + size }, size);
    vec![
        meta(MetaKey::Nfproto),
        compare(Operator::Equal, &[family]),
        peer,
        masked,
        compare(Operator::Equal, &bytes(address)),
    ]
}

/// Returns the expression `queue` for one queue, which lets packets pass if the queue doesn't exist.
fn native_queue(number: u16) -> Expressions {
    other("queue", [number, 1, 1].map(|it| it.to_be_bytes().to_vec()))
}

/// Returns revision 3 of the target `NFQUEUE`, with the same settings.
fn xtables_queue(number: u16) -> Expressions {
    other(
        "target",
        [b"NFQUEUE\0".to_vec(), 3_u32.to_be_bytes().to_vec(), [number, 1, 1, 0].map(u16::to_ne_bytes).concat()],
    )
}

/// Returns an expression whose attributes are numbered from 1.
fn other(name: &str, values: impl IntoIterator<Item = Vec<u8>>) -> Expressions {
    let attributes = (1..).zip(values).map(|(kind, value)| DefaultNla::new(kind, value)).collect();
    Expressions::Other { expression_type: name.into(), attributes }
}

fn meta(key: MetaKey) -> Expressions {
    Expressions::Meta(vec![Meta::DestinationRegister(Register::Reg1), Meta::Key(key)])
}

fn load(base: u32, offset: u32, length: u32) -> Expressions {
    Expressions::Payload(vec![
        Payload::DestinationRegister(Register::Reg1),
        Payload::Base(base),
        Payload::Offset(offset),
        Payload::Len(length),
    ])
}

fn compare(operator: Operator, value: &[u8]) -> Expressions {
    Expressions::Cmp(vec![
        Cmp::SourceRegister(Register::Reg1),
        Cmp::Op(operator),
        Cmp::Data(DataAttribute::Value(value.into())),
    ])
}

fn jump(chain: &str) -> Expressions {
    verdict(Verdict::Jump, Some(chain))
}

fn verdict(code: Verdict, chain: Option<&str>) -> Expressions {
    let attributes =
        [VerdictAttribute::Code(code)].into_iter().chain(chain.map(|name| VerdictAttribute::Chain(name.into())));
    Expressions::Immediate(vec![
        Immediate::DestinationRegister(Register::Verdict),
        Immediate::Data(DataAttribute::Verdict(attributes.collect())),
    ])
}
