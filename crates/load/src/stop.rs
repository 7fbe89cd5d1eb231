//! Reasons for which a worker stops early: a signal, or a deadline that the operator no longer moves.

use std::{fs, path::PathBuf, time::Duration};

use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::{Interval, interval},
};

use crate::recorder::milliseconds_since_1970;
use soak_load_config::Config;

/// Interval in which the deadline is read.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum time for requests and scripts to finish after a stop. The grace period of the pod is 30 s.
pub(crate) const GRACE_PERIOD: Duration = Duration::from_secs(20);

/// Source of requests to stop.
pub(crate) struct Stop {
    signal: Signal,
    checks: Interval,
    deadline_file: Option<PathBuf>,
}

impl Stop {
    pub fn new(config: &Config) -> Result<Self, String> {
        let signal = signal(SignalKind::terminate()).map_err(|error| format!("failed to handle signals: {error}"))?;
        Ok(Self { signal, checks: interval(CHECK_INTERVAL), deadline_file: config.deadline_file.clone() })
    }

    /// Waits until the worker must stop. Canceling the wait loses no signal.
    pub async fn requested(&mut self) {
        loop {
            tokio::select! {
                _ = self.signal.recv() => return,
                _ = self.checks.tick() => {}
            }
            let deadline =
                self.deadline_file.as_ref().and_then(|file| fs::read_to_string(file).ok()?.trim().parse().ok());
            if deadline.is_some_and(|seconds: i64| seconds <= milliseconds_since_1970() / 1_000) {
                return eprintln!("stopping, because the operator has not extended the deadline of this worker");
            }
        }
    }
}

/// Returns the time for which the load had run before this worker started.
pub(crate) fn elapsed_before(config: &Config) -> Duration {
    let elapsed = config.origin.map_or(0, |origin| milliseconds_since_1970() - origin);
    Duration::from_millis(elapsed.try_into().unwrap_or(0))
}
