//! Results of loads in records.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    MetricName,
    checkpoint::{LoadResults, LoadStatus},
    findings::{ContentResults, WriteResults},
    spec::load::GeneratorKind,
};
use soak_analysis::load::{Histogram, Point, Tally, path_of};

/// Number and latency of requests. Failed requests never lower the latency. It is unset if no request has succeeded.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Figures {
    /// Number of requests, including failed ones.
    pub requests: u64,
    /// Number of failed requests.
    pub failures: u64,
    /// Median latency.
    pub p50_seconds: Option<f64>,
    /// 95th percentile of the latency.
    pub p95_seconds: Option<f64>,
    /// 99th percentile of the latency.
    pub p99_seconds: Option<f64>,
    /// Highest latency.
    pub max_seconds: Option<f64>,
}

impl Figures {
    /// Returns the share of failed requests, or `None` without requests.
    pub fn failure_rate(&self) -> Option<f64> {
        (self.requests > 0).then(|| self.failures as f64 / self.requests as f64)
    }

    /// Returns the number of requests per second in a time, or `None` if the time is zero.
    pub fn rate(&self, seconds: f64) -> Option<f64> {
        Some(self.requests as f64 / seconds).filter(|rate| rate.is_finite())
    }
}

impl From<&Tally> for Figures {
    fn from(tally: &Tally) -> Self {
        let latency = tally.latency();
        let [p50_seconds, p95_seconds, p99_seconds, max_seconds] = [0.5, 0.95, 0.99, 1.0].map(|q| latency.quantile(q));
        Self { requests: tally.requests, failures: tally.failures, p50_seconds, p95_seconds, p99_seconds, max_seconds }
    }
}

/// Results of all requests of a load, or of those with one name. Percentiles are within 1 %.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RequestsRecord {
    /// Number and latency of the requests.
    #[serde(flatten)]
    pub figures: Figures,
    /// Number of failed requests by cause, such as `Timeout` or `HTTP503`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, u64>,
    /// Number of requests that have succeeded only because of `allowClientErrors`.
    #[serde(rename = "clientErrors", skip_serializing_if = "is_zero")]
    pub client_errors: u64,
    /// Number of requests that have succeeded with a redirect which `expectedStatus` doesn't list.
    #[serde(skip_serializing_if = "is_zero")]
    pub redirects: u64,
    /// Distribution of the latency.
    #[serde(skip_serializing_if = "Histogram::is_empty")]
    pub latency: Histogram,
}

impl From<&Tally> for RequestsRecord {
    fn from(tally: &Tally) -> Self {
        Self {
            figures: tally.into(),
            causes: tally.causes.clone(),
            client_errors: tally.client_errors,
            redirects: tally.redirects,
            latency: tally.latency(),
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Effect of a fault on the requests of a load. Percentiles are within 7 %.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultImpact {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step or injection.
    pub step: String,
    /// Number of requests that failed during or after the step.
    pub failed_requests: u64,
    /// Time from the injection to the last of these failures.
    pub failing_seconds: f64,
    /// Requests in the ten seconds before the step.
    pub before: Figures,
    /// Requests while the step injected the fault and waited for the recovery.
    pub during: Figures,
    /// Requests after the step, until no request had failed for ten seconds, the next fault started, or the section finished.
    pub after: Figures,
}

/// Requests of a load in a period. Percentiles are within 7 %.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PointRecord {
    /// Start of the period.
    pub from: DateTime<Utc>,
    /// Length of the period.
    pub seconds: f64,
    /// Requests that ended in the period.
    #[serde(flatten)]
    pub figures: Figures,
    /// Number of requests that were due but never started.
    pub dropped: u64,
}

impl From<&Point> for PointRecord {
    fn from(Point { from, until, tally, dropped }: &Point) -> Self {
        let seconds = until.saturating_sub(*from) as f64 / 1e3;
        let from = DateTime::from_timestamp_millis(*from).unwrap_or_default();
        Self { from, seconds, figures: tally.into(), dropped: *dropped }
    }
}

/// Results of a load, merged over its workers. Those of a cycle include the time since the previous section.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LoadRecord {
    /// Name of the load or of its step.
    pub name: String,
    /// `http`, `grpc`, `tcp`, `k6` or `locust`.
    #[schemars(with = "String")]
    pub generator: GeneratorKind,
    /// Number of workers.
    pub workers: u32,
    /// Time for which the load was requested, without warm-ups and suspensions.
    pub seconds: f64,
    /// Results of all requests.
    pub total: RequestsRecord,
    /// Results by the name of the request.
    pub by_name: BTreeMap<String, RequestsRecord>,
    /// Results of all methods of each path that has a name such as `POST /cart`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub by_path: BTreeMap<String, RequestsRecord>,
    /// Number of failed requests by the phase in which they failed. Failures between two cycles are not included.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub failures_by_phase: BTreeMap<String, u64>,
    /// Share of the requested load that was sent and reported, from 0 to 1.
    pub share: f64,
    /// Number of requests, or of iterations of a script, that were due but never started.
    pub dropped: u64,
    /// Number of requests that started over 100 ms late, because a worker was too busy.
    pub late: u64,
    /// Number of times that a request was sent again, because the server had not read it.
    pub resent: u64,
    /// Number of requests during the warm-up. Only the timeline includes them.
    pub warm_up_requests: u64,
    /// Number of workers that ended before the load did.
    pub lost_workers: u64,
    /// Most frequent text of the failures with the cause `Other`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub frequent_error: Option<String>,
    /// Description of a recent failed request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// Text of a recent exception of the script.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_exception: Option<String>,
    /// Whether no check, expression or threshold has read the results. Only set in summaries.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unjudged: bool,
    /// Whether the load expects no reply, so that a server that hangs fails no request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub expects_no_reply: bool,
    /// Effects of the faults. Only set in the records of sections.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultImpact>,
    /// Content of the responses. Only set in summaries, and with `checkResponses`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<Box<ContentResults>>,
    /// Writes that were read back, by their names. Only set in summaries.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writes: BTreeMap<String, WriteResults>,
    /// Requests over the whole run, in up to 200 periods. Only set in summaries.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub timeline: Vec<PointRecord>,
}

impl LoadRecord {
    /// Creates the record of some results of a load.
    pub fn new(load: &LoadStatus, results: &LoadResults) -> Self {
        let paths = results.requests.keys().filter_map(|name| path_of(name));
        Self {
            name: load.name.clone(),
            by_path: paths.map(|path| (path.to_owned(), (&results.select(Some(path))).into())).collect(),
            generator: load.generator,
            workers: load.workers,
            seconds: results.seconds(load.workers),
            total: (&results.total()).into(),
            by_name: results.requests.iter().map(|(name, tally)| (name.clone(), tally.into())).collect(),
            failures_by_phase: results.failures_by_phase.clone(),
            share: results.share(),
            dropped: results.dropped,
            late: results.late,
            resent: results.resent,
            warm_up_requests: results.warm_up,
            lost_workers: results.lost_workers,
            frequent_error: results.failure_messages.most_frequent().map(str::to_owned),
            last_error: results.last_error.clone(),
            last_exception: results.last_exception.clone(),
            unjudged: false,
            expects_no_reply: load.expects_no_reply,
            faults: Vec::new(),
            content: None,
            writes: BTreeMap::new(),
            timeline: Vec::new(),
        }
    }

    /// Creates the record of all results of a load.
    pub fn for_summary(load: &LoadStatus) -> Self {
        Self {
            unjudged: load.is_unjudged,
            timeline: load.timeline.points().iter().map(Into::into).collect(),
            ..Self::for_findings(load)
        }
    }

    /// Creates the part of that record from which the findings of a run are derived.
    pub fn for_findings(load: &LoadStatus) -> Self {
        Self { content: load.content.clone(), writes: load.writes.clone(), ..Self::new(load, &load.totals) }
    }

    /// Returns each name that a check or an expression can read, with its results. A path stands for all its methods.
    pub fn selections(&self) -> impl Iterator<Item = (&String, &RequestsRecord)> {
        self.by_name.iter().filter(|(name, _)| !self.by_path.contains_key(*name)).chain(&self.by_path)
    }

    /// Returns the results of all requests, and then those of each name.
    pub fn results(&self) -> impl Iterator<Item = (Option<&str>, &RequestsRecord)> {
        let named = self.selections().map(|(name, requests)| (Some(name.as_str()), requests));
        std::iter::once((None, &self.total)).chain(named)
    }

    /// Returns the results that a metric reads, if it belongs to this load.
    pub fn results_of(&self, metric: MetricName<'_>) -> Option<&RequestsRecord> {
        match metric {
            MetricName::Load { load, request, .. } if load == self.name => {
                self.results().find(|(name, _)| *name == request).map(|(_, requests)| requests)
            }
            _ => None,
        }
    }

    /// Removes the largest details.
    pub(in crate::records) fn forget_histograms(&mut self) {
        for requests in self.by_name.values_mut().chain(self.by_path.values_mut()) {
            requests.latency = Histogram::default();
        }
    }
}
