//! Line that a worker prints once per second. The operator reads it from the log of the pod.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU32,
};

use serde::{Deserialize, Serialize};

use super::{FailureMessages, MAX_NAMES, MAX_THRESHOLDS, Tally, Threshold, Warning, is_default};
use crate::{content::Content, release::Responses, writes::WriteTick};

/// Requests of one worker that have ended within about a second. Times are milliseconds since 1970, by the clock of the worker's node.
///
/// A worker can outlive the version of the operator that started it, so fields can be added, but not changed.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tick {
    /// Number of the tick, starting at 1.
    pub number: u64,
    pub from: i64,
    pub until: i64,
    /// Requests by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub requests: BTreeMap<String, Tally>,
    /// Statuses and shapes by the name of their request. Only set if the run compares a release.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub responses: BTreeMap<String, Responses>,
    /// Checks of the content of the responses. Only set if the load asks for them.
    pub content: Option<Box<Content>>,
    /// Writes that the worker reads back, by their names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writes: BTreeMap<String, WriteTick>,
    /// First redirect or client error with which a request has succeeded, by the name of that request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tolerated: BTreeMap<String, Tolerated>,
    /// Requests since the worker started. They keep the counts complete if the node rotates the log before the operator has read it.
    pub totals: Totals,
    /// Number of requests, or of iterations of a script, that were started.
    #[serde(skip_serializing_if = "is_default")]
    pub started: u64,
    /// Number of requests, or of iterations of a script, that were due but never started.
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: u64,
    /// Number of requests that started late, because the worker was too busy.
    #[serde(skip_serializing_if = "is_default")]
    pub late: u64,
    /// Number of times that a request was sent again, because the server had not read it.
    #[serde(skip_serializing_if = "is_default")]
    pub resent: u64,
    /// Milliseconds in which a script has waited in vain for any response. They end in this tick, and can start long before it.
    #[serde(skip_serializing_if = "is_default")]
    pub unanswered: u64,
    /// CPU time of the worker and its script in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub cpu: u64,
    /// Times of the first and the last failure.
    pub failing: Option<TimeSpan>,
    /// Description of the first failure, or the error in the log of a script that has sent no request.
    pub error: Option<String>,
    /// Messages of the failures with the cause `Other`.
    #[serde(skip_serializing_if = "FailureMessages::is_empty")]
    pub messages: FailureMessages,
    /// Text of the first exception of a script.
    pub exception: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub warnings: BTreeSet<Warning>,
    /// Owner of the script's files, if the user of the worker can't read them. The worker has then done nothing.
    pub needs_user: Option<NonZeroU32>,
    /// Whether the script has failed, and has not started again yet. Only workers of version 0.1.0 set it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_down: bool,
    /// Thresholds of a k6 script with their samples, by metric.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub thresholds: BTreeMap<String, Threshold>,
    /// Set in the last tick.
    pub end: Option<End>,
}

/// Redirect or client error with which a request has succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tolerated {
    pub status: u16,
    /// Target of a redirect. It lacks the query, which can have secrets.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub location: String,
}

/// Number of requests. It is stored as a list of both fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 2]", into = "[u64; 2]")]
pub struct Totals {
    /// Number of requests, including failed ones.
    pub requests: u64,
    pub failures: u64,
}

impl Totals {
    /// Adds other requests.
    pub const fn merge(&mut self, other: Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.failures = self.failures.saturating_add(other.failures);
    }
}

impl From<[u64; 2]> for Totals {
    fn from([requests, failures]: [u64; 2]) -> Self {
        Self { requests, failures }
    }
}

impl From<Totals> for [u64; 2] {
    fn from(Totals { requests, failures }: Totals) -> Self {
        [requests, failures]
    }
}

/// Times of the first and the last event, in milliseconds since 1970. It is stored as a list of both fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[i64; 2]", into = "[i64; 2]")]
pub struct TimeSpan {
    pub first: i64,
    pub last: i64,
}

impl TimeSpan {
    /// Returns the shortest span that contains both.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self { first: self.first.min(other.first), last: self.last.max(other.last) }
    }
}

impl From<[i64; 2]> for TimeSpan {
    fn from([first, last]: [i64; 2]) -> Self {
        Self { first, last }
    }
}

impl From<TimeSpan> for [i64; 2] {
    fn from(TimeSpan { first, last }: TimeSpan) -> Self {
        [first, last]
    }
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

    /// Returns the start of a name that fits into a tick.
    pub fn cut_name(name: &str) -> &str {
        &name[..name.floor_char_boundary(Self::MAX_NAME_BYTES)]
    }

    /// Returns the start of a message that fits into a tick.
    pub fn cut_message(message: &str) -> String {
        message[..message.floor_char_boundary(Self::MAX_MESSAGE_BYTES)].to_owned()
    }

    pub(crate) fn is_time(time: i64) -> bool {
        (0..Self::MAX_TIME).contains(&time)
    }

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
        self.requests.len().max(self.responses.len()).max(self.writes.len()) <= MAX_NAMES + 1
            && self.responses.iter().all(|(name, it)| name.len() <= Self::MAX_NAME_BYTES && it.is_valid())
            && conditions.count().max(self.thresholds.len()) <= MAX_THRESHOLDS
            && self.thresholds.values().all(Threshold::is_valid)
            && self.messages.is_valid()
            && self.writes.values().all(WriteTick::is_valid)
            && self.content.iter().all(|content| content.is_valid())
            && self
                .tolerated
                .iter()
                .all(|(name, it)| self.requests.contains_key(name) && it.location.len() <= Self::MAX_NAME_BYTES)
            && names.all(|name| name.len() <= Self::MAX_NAME_BYTES)
            && self
                .error
                .iter()
                .chain(&self.exception)
                .chain(failure)
                .all(|message| message.len() <= Self::MAX_MESSAGE_BYTES)
            && times.all(Self::is_time)
            && self.from <= self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_tick_keeps_its_form() {
        let text = r#"{"number":1,"from":2,"until":5,"totals":[9,1],"failing":[3,4]}"#;
        let tick: Tick = serde_json::from_str(text).unwrap();
        assert_eq!(tick.totals, Totals { requests: 9, failures: 1 });
        assert_eq!(tick.failing, Some(TimeSpan { first: 3, last: 4 }));
        assert_eq!(serde_json::to_string(&tick).unwrap(), text);
    }
}
