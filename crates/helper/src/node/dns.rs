//! The few DNS messages that a helper needs to find its peers, and to check the effect of its fault.

use std::{fmt::Write, net::IpAddr};

pub(crate) const PORT: u16 = 53;

/// Types of records.
const ADDRESS: u8 = 1;
const ADDRESS_V6: u8 = 28;
const POINTER: u8 = 12;
const HEADER_BYTES: usize = 12;

fn query(name: &str, type_: u8) -> Vec<u8> {
    // The header asks for recursion, and announces one question.
    let mut message = vec![0x50, 0xa0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.') {
        message.push(u8::try_from(label.len()).unwrap_or_default());
        message.extend(label.as_bytes());
    }
    message.extend([0, 0, type_, 0, 1]);
    message
}

/// Returns a query that the DNS server of a cluster answers without asking another server.
pub(crate) fn lookup() -> Vec<u8> {
    query("kubernetes.default.svc.cluster.local", ADDRESS)
}

/// Returns the queries for the addresses of a name, of both versions of IP.
pub(crate) fn address_queries(name: &str) -> [Vec<u8>; 2] {
    [ADDRESS, ADDRESS_V6].map(|type_| query(name, type_))
}

/// Returns the addresses in a response.
pub(crate) fn addresses(response: &[u8]) -> Vec<IpAddr> {
    let count = response.get(7).copied().unwrap_or(0);
    let mut rest =
        response.get(HEADER_BYTES..).and_then(read_name).and_then(|(_, rest)| rest.get(4..)).unwrap_or_default();
    let read_record = |_| {
        let (head, data) = read_name(rest)?.1.split_first_chunk::<10>()?;
        let (data, next) = data.split_at_checked(u16::from_be_bytes([head[8], head[9]]).into())?;
        rest = next;
        Some(match head[..2] {
            [0, ADDRESS] => <[u8; 4]>::try_from(data).ok().map(IpAddr::from),
            [0, ADDRESS_V6] => <[u8; 16]>::try_from(data).ok().map(IpAddr::from),
            _ => None,
        })
    };
    (0..count).map_while(read_record).flatten().collect()
}

/// Returns the query for the name of an address.
pub(crate) fn reverse_lookup(address: IpAddr) -> Vec<u8> {
    let mut name = String::new();
    let _ = match address {
        IpAddr::V4(v4) => v4.octets().iter().rev().try_for_each(|byte| write!(name, "{byte}.")),
        IpAddr::V6(v6) => {
            v6.octets().iter().rev().try_for_each(|byte| write!(name, "{:x}.{:x}.", byte & 15, byte >> 4))
        }
    };
    query(&(name + if address.is_ipv4() { "in-addr.arpa" } else { "ip6.arpa" }), POINTER)
}

/// Returns whether a response has a result, which includes that the name doesn't exist. A cache whose server is blocked reports a failure.
pub(crate) fn is_answer(response: &[u8]) -> bool {
    response.get(3).is_some_and(|flags| matches!(flags & 15, 0 | 3))
}

/// Returns `NAMESPACE/NAME` if the response to a reverse lookup names a Service. The names of pods have one more label.
pub(crate) fn service_name(response: &[u8]) -> Option<String> {
    let (_, rest) = read_name(response.get(HEADER_BYTES..)?)?;
    // The type and class of the question precede the first record.
    let (_, record) = read_name(rest.get(4..)?)?;
    let (labels, _) = read_name(record.get(10..).filter(|_| record[..2] == [0, POINTER])?)?;
    let [name, namespace, b"svc", ..] = labels[..] else { return None };
    Some(format!("{}/{}", namespace.escape_ascii(), name.escape_ascii()))
}

/// Returns the labels of a name up to its end or a reference to an earlier name, and the following bytes.
fn read_name(mut bytes: &[u8]) -> Option<(Vec<&[u8]>, &[u8])> {
    let mut labels = Vec::new();
    loop {
        match bytes.split_first()? {
            (0, rest) => return Some((labels, rest)),
            (0xc0.., rest) => return Some((labels, rest.get(1..)?)),
            (length, rest) => {
                let (label, rest) = rest.split_at_checked(usize::from(*length))?;
                labels.push(label);
                bytes = rest;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reverse_lookup_tells_services_from_pods() {
        let question = reverse_lookup("10.96.0.7".parse().unwrap());
        assert!(question.ends_with(b"\x017\x010\x0296\x0210\x07in-addr\x04arpa\0\0\x0c\0\x01"));
        for (name, expected) in
            [("db.shop.svc.cluster.local", Some("shop/db")), ("db-0.db.shop.svc.cluster.local", None)]
        {
            let record = [0xc0, 12, 0, POINTER, 0, 1, 0, 0, 0, 30, 0, 0];
            let response = [&question, &record[..], &query(name, 0)[HEADER_BYTES..]].concat();
            assert_eq!(service_name(&response).as_deref(), expected);
            assert!((0..question.len() + 20).all(|length| service_name(&response[..length]).is_none()));
        }
    }
}
