//! State of a load and its workers. Times that are numbers are milliseconds since 1970, by the clocks of the workers.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::{Failure, SectionKind};
use crate::{
    findings::{ContentResults, WriteResults},
    format,
    spec::load::GeneratorKind,
};
use soak_analysis::load::{FailureMessages, OTHER, Tally, Threshold, TimeSpan, Timeline, Totals, Warning, select};

/// Maximum number of faults in a section for which the effect on a load is measured.
pub const MAX_FAULT_WINDOWS: usize = 64;

/// Results of a load in some period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LoadResults {
    /// Requests by name.
    pub requests: BTreeMap<String, Tally>,
    /// Number of failed requests by phase.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub failures_by_phase: BTreeMap<String, u64>,
    /// Number of requests, or of iterations of a script, that were started.
    pub started: u64,
    /// Number of those that were due but never started.
    pub dropped: u64,
    /// Number of requests that started late, because a worker was too busy.
    pub late: u64,
    /// Number of times that a request was sent again, because the server had not read it.
    pub resent: u64,
    /// Requests that have ended while a fault was active.
    pub in_faults: Totals,
    /// Number of requests during the warm-up. No other field includes them.
    pub warm_up: u64,
    /// Requests of the seconds with failures that followed a failed signal of an inspector. No other field includes them.
    pub excused: Totals,
    /// Number of workers that ended before the load did.
    pub lost_workers: u64,
    /// Total time for which workers have reported results.
    pub reported_milliseconds: u64,
    /// Total time for which workers should have reported results, but did not.
    pub missing_milliseconds: u64,
    /// Total time outside of faults in which the script of a worker has waited in vain for any response.
    pub unanswered_milliseconds: u64,
    /// Messages of the failures with the cause `Other`.
    #[serde(skip_serializing_if = "FailureMessages::is_empty")]
    pub failure_messages: FailureMessages,
    /// Description of a recent failed request.
    pub last_error: Option<String>,
    /// Text of a recent exception of the script.
    pub last_exception: Option<String>,
}

impl LoadResults {
    /// Adds the results of a later period.
    pub fn merge(&mut self, other: &Self) {
        for (name, tally) in &other.requests {
            self.requests.entry(name.clone()).or_default().merge(tally);
        }
        for (phase, failures) in &other.failures_by_phase {
            self.add_failures(phase, *failures);
        }
        for (total, added) in [
            (&mut self.started, other.started),
            (&mut self.dropped, other.dropped),
            (&mut self.late, other.late),
            (&mut self.resent, other.resent),
            (&mut self.warm_up, other.warm_up),
            (&mut self.unanswered_milliseconds, other.unanswered_milliseconds),
            (&mut self.lost_workers, other.lost_workers),
            (&mut self.reported_milliseconds, other.reported_milliseconds),
            (&mut self.missing_milliseconds, other.missing_milliseconds),
        ] {
            *total = total.saturating_add(added);
        }
        self.in_faults.merge(other.in_faults);
        self.excused.merge(other.excused);
        self.failure_messages.merge(&other.failure_messages);
        self.last_exception = other.last_exception.clone().or(self.last_exception.take());
        self.last_error = other.last_error.clone().or(self.last_error.take());
    }

    /// Counts requests that failed during a phase.
    pub fn add_failures(&mut self, phase: &str, failures: u64) {
        let total = self.failures_by_phase.entry(phase.to_owned()).or_default();
        *total = total.saturating_add(failures);
    }

    /// Returns the sum of all requests.
    pub fn total(&self) -> Tally {
        Tally::sum(self.requests.values())
    }

    /// Returns the requests that a name [selects](select), or all of them.
    pub fn select(&self, name: Option<&str>) -> Tally {
        select(&self.requests, name)
    }

    /// Returns the time for which a load with this number of workers was requested, in seconds.
    pub fn seconds(&self, workers: u32) -> f64 {
        (self.reported_milliseconds as f64 + self.missing_milliseconds as f64) / 1e3 / f64::from(workers.max(1))
    }

    /// Returns the share of the reported time in which a script got no response.
    pub fn unanswered_share(&self) -> f64 {
        (self.unanswered_milliseconds as f64 / self.reported_milliseconds.max(1) as f64).min(1.0)
    }

    /// Returns the share of the requested load that was sent and reported.
    pub fn share(&self) -> f64 {
        let share =
            |done: u64, missed: u64| if missed == 0 { 1.0 } else { done as f64 / (done as f64 + missed as f64) };
        share(self.started, self.dropped) * share(self.reported_milliseconds, self.missing_milliseconds)
    }
}

/// Pod that sends a part of a load.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Worker {
    /// Number among all workers of the run attempt, starting at 1. It determines the name of the pod.
    pub number: u32,
    /// Time at which the worker was added, or at which its latest ticks were counted.
    pub heard_at: DateTime<Utc>,
    /// Number of the last tick that the results include. It is stored together with them, so no tick counts twice.
    #[serde(default)]
    pub last_tick: u64,
    /// Requests up to that tick.
    #[serde(default)]
    pub totals: Totals,
    /// Time at which the operator started to stop the worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_requested_at: Option<DateTime<Utc>>,
}

/// Equal part of a load, which one worker at a time sends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Slot {
    /// Current worker.
    pub worker: Option<Worker>,
    /// End of the last tick. If the next one starts later, the time in between is missing. Unset while no load is expected.
    pub reported_until: Option<i64>,
    /// Number of consecutive workers that were lost soon after their start.
    pub losses: u32,
    /// Time from which the next worker can start.
    pub retry_at: Option<DateTime<Utc>>,
    /// Whether a worker has reached the end of the duration or the script.
    pub is_done: bool,
}

/// Attempt of a `load` step. It is stored as a list of its fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(SectionKind, u32, u32)", into = "(SectionKind, u32, u32)")]
pub struct LoadAttempt {
    /// Kind of the section.
    pub section: SectionKind,
    /// Number of the cycle. Zero for the setup and the cleanup.
    pub cycle: u32,
    /// Number of the step attempt.
    pub attempt: u32,
}

impl From<(SectionKind, u32, u32)> for LoadAttempt {
    fn from((section, cycle, attempt): (SectionKind, u32, u32)) -> Self {
        Self { section, cycle, attempt }
    }
}

impl From<LoadAttempt> for (SectionKind, u32, u32) {
    fn from(LoadAttempt { section, cycle, attempt }: LoadAttempt) -> Self {
        (section, cycle, attempt)
    }
}

/// Time in which a load is requested: all cycles of a run, or one attempt of a `load` step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Activation {
    /// Attempt of the step. Unset for a load in `spec.loads`.
    pub step: Option<LoadAttempt>,
    /// Parts of the load.
    pub slots: Vec<Slot>,
    /// Time at which the operator started the workers, at first or after a suspension.
    pub requested_at: DateTime<Utc>,
    /// Time at which the latest ticks were counted.
    pub updated_at: DateTime<Utc>,
    /// Latest time for which a record or a condition has waited. The results include all ticks until then.
    pub complete_until: Option<DateTime<Utc>>,
    /// Time from which stages and the duration count. A suspension moves it.
    pub origin: Option<i64>,
    /// End of the warm-up. Unset until the first tick.
    pub warm_until: Option<i64>,
    /// Time since which the run is suspended.
    pub paused_at: Option<DateTime<Utc>>,
    /// Whether the workers have started again after a suspension.
    pub was_paused: bool,
    /// Whether all workers have reported, the load works and the warm-up has ended.
    pub is_ready: bool,
    /// Reason why the load is not ready, or why a worker is missing.
    pub message: String,
    /// Failure that has ended the load.
    pub failure: Option<Failure>,
}

impl Activation {
    /// Returns the current workers.
    pub fn workers(&self) -> impl Iterator<Item = &Worker> {
        self.slots.iter().filter_map(|slot| slot.worker.as_ref())
    }
}

/// Requests around a fault of the current section, with coarse latencies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultWindow {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step or injection.
    pub step: String,
    /// Requests before the step.
    pub before: Tally,
    /// Requests while the step was active.
    pub during: Tally,
    /// Requests after the step.
    pub after: Tally,
    /// Times of the first and the last failure during or after the step.
    pub failing: Option<TimeSpan>,
    /// Whether a script has waited in vain for any response.
    pub was_unanswered: bool,
}

/// Time in which the run has disturbed the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LoadDisturbance {
    /// Fault as `PHASE/STEP`, or a phase.
    pub name: String,
    /// Start and end so far.
    pub time: TimeSpan,
    /// Pods that it replaces.
    pub replaces: Replaced,
}

/// Pods that a disturbance replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum Replaced {
    NoPod,
    SomePods,
    AllPods,
}

/// Time in which at least one worker has reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SampledTime {
    /// Length of the time.
    pub milliseconds: u64,
    /// End of the time.
    pub until: i64,
}

impl SampledTime {
    /// Adds the part of a period that is not included yet.
    pub fn add(&mut self, from: i64, until: i64) {
        self.milliseconds += (until - from.max(self.until)).max(0).unsigned_abs();
        self.until = self.until.max(until);
    }
}

/// State of a load. Its size depends on neither the rate nor the time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent, and checkpoints store them")]
pub struct LoadStatus {
    /// Name of the load or of its step.
    pub name: String,
    /// `http`, `grpc`, `tcp`, `k6` or `locust`.
    pub generator: GeneratorKind,
    /// Requested number of workers.
    pub workers: u32,
    /// Workers, while the load is requested or stopping.
    pub activation: Option<Activation>,
    /// Whether the last cycle has finished, so that a load in `spec.loads` is no longer requested.
    pub is_over: bool,
    /// Whether no check, expression or threshold reads the results.
    pub is_unjudged: bool,
    /// Number of cores that all workers have used in their latest ticks.
    pub cores: f64,
    /// Whether the load expects no reply, so that a server that hangs fails no request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub expects_no_reply: bool,
    /// Whether the first requests have shown that the load is set up correctly.
    pub has_worked: bool,
    /// Until then, whether a request with each name has succeeded.
    pub first_requests: BTreeMap<String, bool>,
    /// Results of the run attempt.
    pub totals: LoadResults,
    /// Results since the previous section has finished.
    pub section: LoadResults,
    /// Requests of the run attempt over time.
    pub timeline: Timeline,
    /// Requests of the last seconds.
    pub recent: Timeline,
    /// Requests around the faults of the current section.
    pub faults: Vec<FaultWindow>,
    /// Health of the last seconds. Unset unless a step waits for the recovery of the load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<Box<super::LoadHealth>>,
    /// Requests of the phases that are compared. Unset unless the run has a release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<Box<super::Operations>>,
    /// Content of the responses. Unset without `checkResponses`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<Box<ContentResults>>,
    /// Writes that are read back, by their names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writes: BTreeMap<String, WriteResults>,
    /// Latest faults and replacements of pods. The fate of a write can show long after its section. Only set for a load with writes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disturbances: Vec<LoadDisturbance>,
    /// Thresholds of a k6 script with their samples, by metric.
    pub thresholds: BTreeMap<String, Threshold>,
    /// Time that these samples cover.
    pub sampled: SampledTime,
    /// Problems of the script that the workers have noticed.
    pub warnings: BTreeSet<Warning>,
    /// User of the workers, if the default one can't read the script.
    pub user: Option<u32>,
    /// Reason why the last lost worker has ended.
    pub last_loss: Option<String>,
}

impl LoadStatus {
    /// Returns the time by which thresholds divide a counter. Version 0.1.0 has only stored the mean time of the workers.
    pub fn threshold_seconds(&self) -> f64 {
        (self.sampled.milliseconds as f64 / 1e3).max(self.totals.seconds(self.workers))
    }

    /// Returns whether more time can tell if the data of empty responses or of writes comes back.
    pub fn misses_data(&self) -> bool {
        self.content.as_ref().is_some_and(|it| it.awaits_return())
            || self.writes.values().any(|writes| writes.missing > 0)
    }

    /// Returns the number of workers that send requests.
    pub fn active_workers(&self) -> usize {
        self.activation.iter().flat_map(Activation::workers).filter(|worker| worker.last_tick > 0).count()
    }

    /// Describes the last seconds, as in `200 requests/s, 0.5 % failed, P99 12 ms`. Returns `None` if no worker sends requests.
    pub fn describe_recent(&self) -> Option<String> {
        if self.active_workers() == 0 {
            return None;
        }
        let recent = self.recent.total()?;
        let failed = format::value(recent.tally.failure_rate().unwrap_or(0.0), "%");
        let p99 = recent.tally.latency().quantile(0.99).map(|it| format!(", P99 {}", format::duration(it)));
        Some(format!("{} requests/s, {failed} failed{}", format::number(recent.rate()), p99.unwrap_or_default()))
    }

    /// Counts all requests under one name, and forgets the faults. Only forged ticks make the status so large that this is needed.
    pub(crate) fn drop_details(&mut self) {
        for results in [&mut self.totals, &mut self.section] {
            results.requests = BTreeMap::from([(OTHER.to_owned(), results.total())]);
        }
        self.thresholds.values_mut().for_each(Threshold::forget_distribution);
        self.operations.iter_mut().for_each(|operations| operations.periods.clear());
        (self.faults, self.timeline) = (Vec::new(), Timeline::default());
    }
}
