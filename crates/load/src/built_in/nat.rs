//! Notices connections to a public address that time out. A NAT gateway has few ports, and each closed connection blocks one for minutes.

use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

use crate::recorder::Recorder;
use soak_analysis::load::{Warning, is_public};

/// Time after which an unanswered attempt counts as a timeout. The first packet is sent again after a second.
const MIN_WAIT: Duration = Duration::from_millis(900);

/// Attempt to connect that has not succeeded yet. A timeout drops it.
pub(super) struct Attempt<'a> {
    /// Unset if the attempt needs no warning.
    recorder: Option<&'a Recorder>,
    started_at: Instant,
}

impl<'a> Attempt<'a> {
    pub(super) fn start(recorder: Option<&'a Recorder>, mut addresses: impl Iterator<Item = IpAddr>) -> Self {
        let recorder = if addresses.any(is_public) { recorder } else { None };
        Self { recorder, started_at: Instant::now() }
    }

    pub(super) fn succeed(mut self) {
        self.recorder = None;
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if let Some(recorder) = self.recorder
            && self.started_at.elapsed() >= MIN_WAIT
        {
            recorder.warn(Warning::PublicConnectionTimeout);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_timeout_of_public_address_causes_warning() {
        for (address, seconds, has_succeeded, warns) in [
            ("20.1.2.3", 1, false, true),
            ("20.1.2.3", 1, true, false),
            ("20.1.2.3", 0, false, false),
            ("10.96.0.7", 1, false, false),
        ] {
            let recorder = Recorder::new(&[], |_| {});
            let mut attempt = Attempt::start(Some(&recorder), [address.parse().unwrap()].into_iter());
            attempt.started_at -= Duration::from_secs(seconds);
            if has_succeeded {
                attempt.succeed();
            } else {
                drop(attempt);
            }
            recorder.update(|tick| assert_eq!(!tick.warnings.is_empty(), warns, "{address} {seconds}"));
        }
    }
}
