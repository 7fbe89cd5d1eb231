//! Finds the dead connections on which a program waits without a timeout.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use super::packet::Connection;

/// Time after which a program with any of the usual timeouts, of up to a minute, has closed its connection.
const LONGEST_WAIT: Duration = Duration::from_secs(65);
/// Time between two readings of the sockets.
pub(super) const INTERVAL: Duration = Duration::from_secs(1);

/// Time since which the program has waited on each connection.
#[derive(Default)]
pub(super) struct Hangs(BTreeMap<Connection, Instant>);

impl Hangs {
    /// Replaces the connections that have data which didn't arrive.
    pub(super) fn update(&mut self, waiting: impl Iterator<Item = Connection>, now: Instant) {
        self.0 = waiting.map(|connection| (connection, self.0.get(&connection).copied().unwrap_or(now))).collect();
    }

    /// Returns the number of connections that have outlasted the usual timeouts, if there are any.
    pub(super) fn count(&self, now: Instant) -> Option<u64> {
        let count = self.0.values().filter(|since| now.duration_since(**since) > LONGEST_WAIT).count();
        u64::try_from(count).ok().filter(|count| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_hangs_unless_program_has_closed_it_or_used_it_late() {
        let from = |port| Connection { local: ([10, 0, 0, 1], port).into(), remote: ([10, 0, 0, 2], 5_432).into() };
        let (mut hangs, start) = (Hangs::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        hangs.update([from(1), from(2)].into_iter(), at(1));
        hangs.update([from(1), from(3)].into_iter(), at(61));
        assert_eq!((hangs.count(at(62)), hangs.count(at(75))), (None, Some(1)));
    }
}
