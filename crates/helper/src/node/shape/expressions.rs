//! Expressions of nftables, from which the rules of a fault are built.

use std::{net::IpAddr, ops::RangeInclusive};

use chrono::{DateTime, Utc};
use ipnet::IpNet;
use netlink_packet_netfilter::nftables::{
    Bitwise, Cmp, DataAttribute, Expressions, Immediate, Meta, MetaKey, Operator, Payload, Register, Verdict,
    VerdictAttribute,
};
use rtnetlink::packet_core::DefaultNla;

use super::packet::{Direction, TCP};
use crate::Prefix;

/// The loopback device always has index 1.
const LOOPBACK: u32 = 1;
/// Bases of offsets in a packet.
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;

/// Expressions that end their rule unless a packet matches.
pub(super) type Condition = Vec<Expressions>;

/// End of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Local,
    Remote,
}

pub(super) fn is_after(time: DateTime<Utc>) -> Condition {
    // Source and destination register, the conversion to the order of the network, and the sizes.
    let to_big_endian = other("byteorder", [1_u32, 1, 1, 8, 8].map(|it| it.to_be_bytes().to_vec()));
    let nanoseconds = time.timestamp_nanos_opt().unwrap_or(i64::MAX);
    vec![meta(MetaKey::TimeNs), to_big_endian, compare(Operator::GreaterThan, &nanoseconds.to_be_bytes())]
}

pub(super) fn is_loopback(direction: Direction) -> Condition {
    let device = if direction == Direction::Received { MetaKey::Iif } else { MetaKey::Oif };
    vec![meta(device), compare(Operator::Equal, &LOOPBACK.to_ne_bytes())]
}

pub(super) fn is_not_tcp() -> Condition {
    vec![meta(MetaKey::L4Proto), compare(Operator::NotEqual, &[TCP])]
}

pub(super) fn has_mark(mark: u32) -> Condition {
    vec![meta(MetaKey::Mark), compare(Operator::Equal, &mark.to_ne_bytes())]
}

pub(super) fn has_peer(direction: Direction, Prefix { address, length }: Prefix) -> Condition {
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

pub(super) fn has_port(direction: Direction, end: End, port: u16) -> Condition {
    vec![load_port(direction, end), compare(Operator::Equal, &port.to_be_bytes())]
}

/// Returns the conditions for a local port below a range, and for one above it.
pub(super) fn has_local_port_outside(direction: Direction, range: &RangeInclusive<u16>) -> [Condition; 2] {
    [(Operator::LessThan, range.start()), (Operator::GreaterThan, range.end())]
        .map(|(operator, port)| vec![load_port(direction, End::Local), compare(operator, &port.to_be_bytes())])
}

/// Returns the condition that a set has the source port followed by the destination port.
pub(super) fn has_ports_in(set: &str) -> Condition {
    let lookup = other("lookup", [format!("{set}\0").into_bytes(), 1_u32.to_be_bytes().to_vec()]);
    vec![load(TRANSPORT_HEADER, 0, 4), lookup]
}

/// Returns the expression `queue` for one queue, which lets packets pass if the queue doesn't exist.
pub(super) fn native_queue(number: u16) -> Expressions {
    other("queue", [number, 1, 1].map(|it| it.to_be_bytes().to_vec()))
}

/// Returns revision 3 of the target `NFQUEUE`, with the same settings.
pub(super) fn xtables_queue(number: u16) -> Expressions {
    other(
        "target",
        [b"NFQUEUE\0".to_vec(), 3_u32.to_be_bytes().to_vec(), [number, 1, 1, 0].map(u16::to_ne_bytes).concat()],
    )
}

/// Returns the expression that drops a TCP packet, and answers it with a reset.
pub(super) fn reject_with_reset() -> Expressions {
    other("reject", [1_u32.to_be_bytes().to_vec()])
}

pub(super) fn jump(chain: &str) -> Expressions {
    verdict(Verdict::Jump, Some(chain))
}

pub(super) fn leave_chain() -> Expressions {
    verdict(Verdict::Return, None)
}

fn verdict(code: Verdict, chain: Option<&str>) -> Expressions {
    let attributes =
        [VerdictAttribute::Code(code)].into_iter().chain(chain.map(|name| VerdictAttribute::Chain(name.into())));
    Expressions::Immediate(vec![
        Immediate::DestinationRegister(Register::Verdict),
        Immediate::Data(DataAttribute::Verdict(attributes.collect())),
    ])
}

/// Returns an expression whose attributes are numbered from 1.
fn other(name: &str, values: impl IntoIterator<Item = Vec<u8>>) -> Expressions {
    let attributes = (1..).zip(values).map(|(kind, value)| DefaultNla::new(kind, value)).collect();
    Expressions::Other { expression_type: name.into(), attributes }
}

fn meta(key: MetaKey) -> Expressions {
    Expressions::Meta(vec![Meta::DestinationRegister(Register::Reg1), Meta::Key(key)])
}

fn load_port(direction: Direction, end: End) -> Expressions {
    let is_source = (direction == Direction::Sent) == (end == End::Local);
    load(TRANSPORT_HEADER, if is_source { 0 } else { 2 }, 2)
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
