//! Durations of the simulated operations, and the timers that measure them.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::Value;

use crate::objects::text;

/// Seconds after which a controller tries again.
pub const RETRY: f64 = 60.0;

/// Durations, and the share of switchovers that meet a transient problem.
#[derive(Args, Clone, Debug)]
pub struct Timing {
    /// Duration of a restore in seconds. A passive restore needs half of it, because the hub has most of the data.
    #[arg(long, default_value_t = 120.0)]
    pub restore: f64,
    /// Seconds until the next managed cluster connects to a hub.
    #[arg(long, default_value_t = 30.0)]
    pub connect: f64,
    /// Duration of a backup in seconds.
    #[arg(long, default_value_t = 120.0)]
    pub backup: f64,
    /// Seconds until a pod is ready.
    #[arg(long, default_value_t = 10.0)]
    pub pod: f64,
    /// Share of switchovers that meet a transient problem. The default, 7 of 46, was measured on real hubs.
    #[arg(long, default_value_t = 0.1522)]
    pub failure_rate: f64,
    /// Number that selects the first transient problem.
    #[arg(long, default_value_t = 1)]
    pub seed: usize,
    /// Divide all durations by 30.
    #[arg(long)]
    fast: bool,
}

/// Timers of running operations. An operation starts over unless each round asks for its timer.
pub struct Clock {
    pub now: DateTime<Utc>,
    pub timing: Timing,
    previous: BTreeMap<String, DateTime<Utc>>,
    current: BTreeMap<String, DateTime<Utc>>,
}

impl Clock {
    pub const fn new(timing: Timing) -> Self {
        Self { now: DateTime::UNIX_EPOCH, timing, previous: BTreeMap::new(), current: BTreeMap::new() }
    }

    pub fn start_round(&mut self, now: DateTime<Utc>) {
        (self.now, self.previous) = (now, std::mem::take(&mut self.current));
    }

    /// Returns whether an operation on an object has taken its time, in seconds of a real hub.
    pub fn has_finished(&mut self, operation: &str, object: &Value, seconds: f64) -> bool {
        let key = format!("{operation}/{}", text(object, "/metadata/uid"));
        let start = self.previous.get(&key).copied().unwrap_or(self.now);
        let has_finished =
            (self.now - start).as_seconds_f64() >= if self.timing.fast { seconds / 30.0 } else { seconds };
        if !has_finished {
            self.current.insert(key, start);
        }
        has_finished
    }
}
