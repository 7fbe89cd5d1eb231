//! Counts and latencies of requests.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use super::{Histogram, is_default};

/// Maximum number of request names in a worker, and in all loads of a run.
pub const MAX_NAMES: usize = 32;
/// Name under which requests count if there are too many names.
pub const OTHER: &str = "other";
/// Name under which exceptions of a script count as failed requests.
pub const SCRIPT: &str = "script";
/// Maximum number of causes in a tally. Further ones count as [`cause::OTHER`].
pub(crate) const MAX_CAUSES: usize = 12;

/// Causes of failed requests. An unexpected status has a cause such as `HTTP503`.
pub mod cause {
    pub const TIMEOUT: &str = "Timeout";
    pub const CONNECTION_REFUSED: &str = "ConnectionRefused";
    pub const CONNECTION_CLOSED: &str = "ConnectionClosed";
    pub const DNS: &str = "DNS";
    pub const TLS: &str = "TLS";
    pub const UNEXPECTED_RESPONSE: &str = "UnexpectedResponse";
    /// The worker has no token of OAuth 2.
    pub const TOKEN: &str = "Token";
    /// A script has thrown an exception.
    pub const EXCEPTION: &str = "Exception";
    pub const OTHER: &str = "Other";

    /// Returns the cause for an unexpected status.
    pub fn status(code: u16) -> String {
        format!("HTTP{code}")
    }

    /// Returns the status of HTTP that a cause stands for.
    pub fn to_status(cause: &str) -> Option<u16> {
        cause.strip_prefix("HTTP")?.parse().ok()
    }

    /// Names of the status codes of gRPC.
    const GRPC_CODES: [&str; 17] = [
        "OK",
        "Canceled",
        "Unknown",
        "InvalidArgument",
        "DeadlineExceeded",
        "NotFound",
        "AlreadyExists",
        "PermissionDenied",
        "ResourceExhausted",
        "FailedPrecondition",
        "Aborted",
        "OutOfRange",
        "Unimplemented",
        "Internal",
        "Unavailable",
        "DataLoss",
        "Unauthenticated",
    ];

    /// Returns the cause for a status code of gRPC.
    pub fn grpc(code: u16) -> String {
        format!("GRPC{code}")
    }

    /// Returns the status code of gRPC that a cause stands for.
    pub fn to_grpc_code(cause: &str) -> Option<u16> {
        cause.strip_prefix("GRPC")?.parse().ok()
    }

    /// Returns the status code of gRPC with a name such as `NotFound` or `NOT_FOUND`.
    pub fn find_grpc_code(name: &str) -> Option<u16> {
        let name = name.to_ascii_lowercase().replace('_', "").replace("cancelled", "canceled");
        (0..).zip(GRPC_CODES).find(|(_, known)| known.eq_ignore_ascii_case(&name)).map(|(code, _)| code)
    }

    /// Returns a cause with the name of its code, such as `GRPC14 Unavailable`.
    pub fn describe(cause: &str) -> String {
        let name = (0..).zip(GRPC_CODES).find(|(code, _)| grpc(*code) == cause);
        name.map_or_else(|| cause.to_owned(), |(_, name)| format!("{cause} {name}"))
    }
}

/// Requests that have ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tally {
    /// Number of requests, including failed ones.
    pub requests: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub failures: u64,
    /// Number of successful requests of the built-in generator that got a redirect, and have no `expectedStatus`.
    #[serde(skip_serializing_if = "is_default")]
    pub redirects: u64,
    /// Number of requests that have succeeded only because of `allowClientErrors`.
    #[serde(rename = "clientErrors", skip_serializing_if = "is_default")]
    pub client_errors: u64,
    /// Number of those whose status was 401 or 403.
    #[serde(skip_serializing_if = "is_default")]
    pub denied: u64,
    /// Number of failed requests by cause.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, u64>,
    /// Latencies of successful requests.
    #[serde(skip_serializing_if = "Histogram::is_empty")]
    pub succeeded: Histogram,
    /// Latencies of failed requests.
    #[serde(skip_serializing_if = "Histogram::is_empty")]
    pub failed: Histogram,
}

impl Tally {
    /// Adds a request. It has failed if it has a cause.
    pub fn record(&mut self, latency: Duration, cause: Option<&str>) {
        self.requests += 1;
        let Some(cause) = cause else { return self.succeeded.record(latency) };
        self.failures += 1;
        self.failed.record(latency);
        add_cause(&mut self.causes, cause, 1);
    }

    /// Adds the requests of another tally.
    pub fn merge(&mut self, other: &Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.failures = self.failures.saturating_add(other.failures);
        self.redirects = self.redirects.saturating_add(other.redirects);
        self.client_errors = self.client_errors.saturating_add(other.client_errors);
        self.denied = self.denied.saturating_add(other.denied);
        self.succeeded.merge(&other.succeeded);
        self.failed.merge(&other.failed);
        other.causes.iter().for_each(|(cause, count)| add_cause(&mut self.causes, cause, *count));
    }

    /// Removes the failed requests with some causes, and returns their number. Their latencies stay while other failures do.
    pub fn remove_failures(&mut self, is_removed: impl Fn(&str) -> bool) -> u64 {
        let removed = self.causes.extract_if(.., |cause, _| is_removed(cause));
        let count = removed.fold(0_u64, |sum, (_, count)| sum.saturating_add(count)).min(self.failures);
        (self.requests, self.failures) = (self.requests.saturating_sub(count), self.failures - count);
        if self.failures == 0 {
            self.failed = Histogram::default();
        }
        count
    }

    /// Returns the sum of several tallies.
    pub fn sum<'a>(tallies: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        tallies.into_iter().for_each(|tally| sum.merge(tally));
        sum
    }

    /// Returns whether each successful request got a status from 400 to 499.
    pub const fn has_only_client_errors(&self) -> bool {
        self.client_errors > 0 && self.client_errors >= self.successes()
    }

    /// Returns whether a server has responded with HTTP, but never with a status below 400 or one that the request expects.
    pub fn was_always_rejected(&self) -> bool {
        let is_rejection = |cause: &String| cause::to_status(cause).is_some_and(|status| status >= 400);
        self.client_errors >= self.successes() && (self.client_errors > 0 || self.causes.keys().any(is_rejection))
    }

    /// Returns the number of successful requests.
    pub const fn successes(&self) -> u64 {
        self.requests.saturating_sub(self.failures)
    }

    /// Returns the number of the successful requests that got a redirect or a client error which the spec doesn't list.
    pub const fn tolerated(&self) -> u64 {
        self.redirects.saturating_add(self.client_errors)
    }

    /// Returns the number of the other successful requests.
    pub const fn plain_successes(&self) -> u64 {
        self.successes().saturating_sub(self.tolerated())
    }

    /// Counts all successful requests as failed, with a cause.
    pub fn fail_all(&mut self, cause: &str) {
        let count = self.successes();
        add_cause(&mut self.causes, cause, count);
        self.failed.merge(&std::mem::take(&mut self.succeeded));
        (self.failures, self.redirects, self.client_errors, self.denied) = (self.requests, 0, 0, 0);
    }

    /// Returns the share of failed requests, or `None` without requests.
    pub fn failure_rate(&self) -> Option<f64> {
        (self.requests > 0).then(|| self.failures as f64 / self.requests as f64)
    }

    /// Returns 0 for the successful requests and 1 for the failed ones, each with its count.
    pub fn outcomes(&self) -> impl Iterator<Item = (f64, u32)> {
        split_count(0.0, self.successes()).chain(split_count(1.0, self.failures))
    }

    /// Returns the latencies. Each percentile is the larger one of all requests and of the successful ones, so that neither a refused
    /// connection nor a timeout improves it. Without a successful request, the result is empty.
    pub fn latency(&self) -> Histogram {
        if self.failed.is_empty() || self.succeeded.is_empty() {
            return self.succeeded.clone();
        }
        let mut all = self.succeeded.clone();
        all.merge(&self.failed);
        all.at_least(&self.succeeded)
    }

    /// Returns a smaller tally without causes, and with [coarse](Histogram::coarse) latencies.
    #[must_use]
    pub fn coarse(&self) -> Self {
        Self { causes: BTreeMap::new(), succeeded: self.succeeded.coarse(), failed: self.failed.coarse(), ..*self }
    }
}

/// Repeats a value whose count needs more than 32 bits. Only forged counts need more than 1,000 parts.
pub(super) fn split_count(value: f64, count: u64) -> impl Iterator<Item = (f64, u32)> {
    let starts = (0..count).step_by(u32::MAX as usize).take(1_000);
    starts.map(move |start| (value, u32::try_from(count - start).unwrap_or(u32::MAX)))
}

/// Counts failed requests by their cause. Causes beyond the maximum number count as [`cause::OTHER`].
pub fn add_cause(causes: &mut BTreeMap<String, u64>, cause: &str, count: u64) {
    let has_room = causes.len() < MAX_CAUSES || causes.contains_key(cause);
    let total = causes.entry(if has_room { cause } else { cause::OTHER }.to_owned()).or_default();
    *total = total.saturating_add(count);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the tally of successful requests that take 1 to 100 ms, and of 100 failed ones.
    fn with_failures(milliseconds: u64) -> Tally {
        let mut tally = Tally::default();
        for number in 1..=100 {
            tally.record(Duration::from_millis(number), None);
            tally.record(Duration::from_millis(milliseconds), Some(cause::TIMEOUT));
        }
        tally
    }

    #[test]
    fn failed_requests_never_improve_percentiles() {
        let p90 = |tally: Tally| tally.latency().quantile(0.9).unwrap();
        assert!((p90(with_failures(0)) / 0.09 - 1.0).abs() < 0.01, "refused connections take no time");
        assert!((p90(with_failures(5_000)) / 5.0 - 1.0).abs() < 0.01, "timeouts are the slowest requests");
    }

    #[test]
    fn causes_beyond_limit_count_as_other() {
        let mut tally = Tally::default();
        (400..500).for_each(|code| tally.record(Duration::ZERO, Some(&cause::status(code))));
        assert_eq!((tally.causes.len(), tally.causes.values().sum::<u64>()), (MAX_CAUSES + 1, 100));
    }

    #[test]
    fn outcomes_of_month_at_high_rate_are_complete() {
        let tally = Tally { requests: 26_000_000_000, failures: 7, ..Tally::default() };
        assert_eq!(tally.outcomes().map(|(_, count)| u64::from(count)).sum::<u64>(), tally.requests);
    }

    #[test]
    fn only_statuses_of_http_are_rejections() {
        for (causes, expected) in [
            (&[Some("HTTP404"), Some("Timeout")][..], true),
            (&[Some("HTTP404"), None], false),
            (&[Some("HTTP302")], false),
            (&[Some("GRPC5"), Some("ConnectionRefused")], false),
        ] {
            let mut tally = Tally::default();
            for cause in causes {
                tally.record(Duration::ZERO, *cause);
            }
            assert_eq!(tally.was_always_rejected(), expected, "{causes:?}");
        }
    }
}
