//! Line that a worker prints once per second. The operator reads it from the log of the pod.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{MAX_NAMES, MAX_THRESHOLDS, Tally, Threshold, is_default};

/// Requests of one worker that have ended within about a second. Times are milliseconds since 1970, by the clock of the worker's node.
///
/// A worker can outlive the version of the operator that started it, so fields can be added, but not changed.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tick {
    /// Number of the tick, starting at 1.
    pub number: u64,
    pub from: i64,
    pub until: i64,
    /// Requests by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub requests: BTreeMap<String, Tally>,
    /// Number of requests and of failed ones since the worker started. They keep the counts complete if the node rotates the log before the
    /// operator has read it.
    pub totals: (u64, u64),
    /// Number of requests, or of iterations of a script, that were started.
    #[serde(skip_serializing_if = "is_default")]
    pub started: u64,
    /// Number of requests, or of iterations of a script, that were due but never started.
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: u64,
    /// Number of requests that started late, because the worker was too busy.
    #[serde(skip_serializing_if = "is_default")]
    pub late: u64,
    /// Times of the first and the last failure.
    pub failing: Option<(i64, i64)>,
    /// Description of the first failure.
    pub error: Option<String>,
    /// Whether the script has failed, and has not started again yet.
    #[serde(skip_serializing_if = "is_default")]
    pub is_down: bool,
    /// Thresholds of a k6 script with their samples, by metric.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub thresholds: BTreeMap<String, Threshold>,
    /// Set in the last tick.
    pub end: Option<End>,
}

/// Reason why a worker exits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The duration or the script has ended.
    Finished,
    /// The worker has received a signal, or has reached its deadline.
    Stopped,
    /// The load can't be sent. Another worker would fail in the same way.
    Failed(String),
}

impl Tick {
    /// Start of each line with a tick. The rest is JSON.
    pub const PREFIX: &str = "soak-load/v1 ";
    /// Maximum length of a request name, a cause, a metric or a condition, in bytes.
    pub const MAX_NAME_BYTES: usize = 100;
    /// Maximum length of a message in bytes.
    pub const MAX_MESSAGE_BYTES: usize = 600;
    /// Latest time that a tick can have, which is in the year 2248.
    const MAX_TIME: i64 = 1 << 43;

    /// Returns the sum of all requests.
    pub fn total(&self) -> Tally {
        Tally::sum(self.requests.values())
    }

    /// Returns whether the tick is within the limits of a worker. A tenant's image can print any line.
    pub fn is_valid(&self) -> bool {
        let causes = self.requests.values().flat_map(|tally| tally.causes.keys());
        let conditions = self.thresholds.values().flat_map(|threshold| &threshold.conditions);
        let mut names = self.requests.keys().chain(causes).chain(self.thresholds.keys()).chain(conditions.clone());
        let mut times = [self.from, self.until].into_iter().chain(self.failing.into_iter().flat_map(<[i64; 2]>::from));
        let failure = if let Some(End::Failed(message)) = &self.end { Some(message) } else { None };
        self.requests.len() <= MAX_NAMES + 1
            && conditions.count().max(self.thresholds.len()) <= MAX_THRESHOLDS
            && self.thresholds.values().all(|threshold| threshold.samples.causes.is_empty())
            && names.all(|name| name.len() <= Self::MAX_NAME_BYTES)
            && self.error.iter().chain(failure).all(|message| message.len() <= Self::MAX_MESSAGE_BYTES)
            && times.all(|time| (0..Self::MAX_TIME).contains(&time))
            && self.from <= self.until
    }
}
