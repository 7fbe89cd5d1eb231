//! Packets that the pod of the target receives. Those that answer its own failed attempts to connect bring it no work.

use std::fs;

/// Number of answers of DNS that one attempt can need: two types of addresses, in up to six search domains.
const MAX_LOOKUPS: f64 = 12.0;

/// Counters of the network namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Packets {
    /// Packets of all interfaces but loopback, which has the requests of the inspector.
    external: f64,
    loopback: f64,
    /// Datagrams of UDP, such as the answers of DNS.
    datagrams: f64,
    /// Attempts to connect with TCP that have failed, on any interface.
    pub(super) failed_connects: f64,
}

impl Packets {
    pub(super) fn read() -> Self {
        let read = |file| fs::read_to_string(file).unwrap_or_default();
        Self::parse(&read("/proc/net/dev"), &read("/proc/net/snmp"))
    }

    fn parse(interfaces: &str, protocols: &str) -> Self {
        let received = |is_loopback: bool| {
            let all = interfaces.lines().filter_map(|line| line.split_once(':'));
            let selected = all.filter(|(name, _)| (name.trim() == "lo") == is_loopback);
            selected.filter_map(|(_, counts)| counts.split_whitespace().nth(1)?.parse::<f64>().ok()).sum()
        };
        // Each protocol has a line with names, and one with values.
        let count = |protocol: &str, name: &str| {
            let mut lines = protocols.lines().filter_map(|line| line.strip_prefix(protocol));
            let mut fields = lines.next()?.split_whitespace().zip(lines.next()?.split_whitespace());
            fields.find(|(known, _)| *known == name)?.1.parse().ok()
        };
        Self {
            external: received(false),
            loopback: received(true),
            datagrams: count("Udp:", "InDatagrams").unwrap_or(0.0),
            failed_connects: count("Tcp:", "AttemptFails").unwrap_or(0.0),
        }
    }

    /// Returns the increase since an earlier reading.
    pub(super) fn since(self, earlier: Self) -> Self {
        Self {
            external: (self.external - earlier.external).max(0.0),
            loopback: (self.loopback - earlier.loopback).max(0.0),
            datagrams: (self.datagrams - earlier.datagrams).max(0.0),
            failed_connects: (self.failed_connects - earlier.failed_connects).max(0.0),
        }
    }

    /// Returns the number of packets that can have brought work. A failed attempt gets one refusal, and the answers to its lookups.
    pub(super) fn with_work(self) -> f64 {
        // On loopback, both the attempt and its refusal are received.
        let refusals = (self.failed_connects - self.loopback / 2.0).max(0.0);
        (self.external - refusals - self.datagrams.min(MAX_LOOKUPS * refusals)).max(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_read_by_name() {
        let interfaces =
            "Inter-|   Receive\n face |bytes packets errs\n    lo: 900 70 0\n  eth0:12345678901 12 0\n  net1: 80 3 0\n";
        let protocols = "Tcp: ActiveOpens AttemptFails\nTcp: 9 4\nUdp: InDatagrams NoPorts\nUdp: 2 0\nUdpLite: InDatagrams\nUdpLite: 0\n";
        let expected = Packets { external: 15.0, loopback: 70.0, datagrams: 2.0, failed_connects: 4.0 };
        assert_eq!(Packets::parse(interfaces, protocols), expected);
    }

    #[test]
    fn replies_to_failed_attempts_bring_no_work() {
        for (name, [external, loopback, datagrams, failed_connects], expected) in [
            ("refused address", [5_000.0, 0.0, 0.0, 5_000.0], 0),
            ("refused name", [4_500.0, 0.0, 4_000.0, 500.0], 0),
            ("queue", [400.0, 0.0, 0.0, 0.0], 400),
            ("queue of datagrams", [400.0, 0.0, 400.0, 0.0], 400),
            ("queue, and a collector that is down", [600.0, 0.0, 0.0, 200.0], 400),
            ("queue, and a sidecar that is down", [400.0, 800.0, 0.0, 400.0], 400),
        ] {
            let work = Packets { external, loopback, datagrams, failed_connects }.with_work();
            assert_eq!(work.to_string(), expected.to_string(), "{name}");
        }
    }
}
