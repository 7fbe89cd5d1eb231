//! Results of checks, and the data from which they are computed.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LeakEvidence, Outcome, RunPhase, RunState, SampledTime};
use crate::{
    MetricName,
    spec::criteria::{Percentile, Statistic},
};
use soak_analysis::{
    load::add_cause,
    window::{Batch, Windows},
};

/// Outcome of a check or a coverage condition, with its explanation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CheckStatus {
    /// Name of the check or the coverage condition.
    pub name: String,
    /// Outcome over all completed cycles.
    pub outcome: Outcome,
    /// Measured value, confidence interval, number of samples and threshold, in one sentence.
    pub message: String,
}

/// Result of a check or a coverage condition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CheckResult {
    /// Outcome and explanation, as in the status of the run.
    #[serde(flatten)]
    pub status: CheckStatus,
    /// Numbers on which the outcome is based.
    #[serde(flatten)]
    pub evidence: Evidence,
}

/// Numbers on which the outcome of a check is based. They have the unit of the metric, except for rates and changes, where 1 means 100 %.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent fields of stored records")]
pub struct Evidence {
    /// Name of the metric. Empty for a coverage condition.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub metric: String,
    /// Statistic that was checked. Unset for a coverage condition.
    pub statistic: Option<Statistic>,
    /// Percentile whose change or growth was checked. Unset for the mean.
    pub of: Option<Percentile>,
    /// Time whose samples count, such as `outside of faults`. Empty for all time.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub during: String,
    /// Worst window, to which the numbers belong. Only set for a check with a window.
    pub window: Option<TimeRange>,
    /// Up to 12 periods whose samples have failed the check, worst first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub periods: Vec<TimeRange>,
    /// Unit of the numbers, such as `s`, or `B` for bytes. Empty for plain numbers.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// Pod or time series with the worst growth. Only set for the statistic `GrowthPerHour`.
    pub subject: Option<String>,
    /// Value of the statistic, or number of cycles in which the coverage condition was true. Unset if there are too few samples.
    pub value: Option<f64>,
    /// Lower end of the confidence interval. Unset if there are too few samples.
    pub low: Option<f64>,
    /// Upper end of the confidence interval. Unset if there are too few samples.
    pub high: Option<f64>,
    /// Smallest allowed value.
    pub min: Option<f64>,
    /// Largest allowed value.
    pub max: Option<f64>,
    /// Number of samples.
    pub samples: u64,
    /// Mean of the samples or the percentile in `of`, which later runs use as their baseline. Only set for the statistic `Change`.
    pub mean: Option<f64>,
    /// Name and mean of the run that started the baseline. Later runs pass it on, so that a slow creep stays visible. Only set for the
    /// statistic `Change`.
    pub origin: Option<Origin>,
    /// Whether the check has succeeded only because of an accepted regression.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepted: bool,
    /// Result of the search for leaks. Only set for the check of a `podLeaks` monitor.
    pub leak: Option<Box<LeakEvidence>>,
    /// Operations of a release. Only set for the check `release/responses`.
    pub release: Option<Box<super::ReleaseEvidence>>,
    /// Values of the phase that is judged, and then of those in `comparedWith`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub compared_phases: Vec<ComparedPhase>,
    /// Whether the value is the CPU that a container has used while the loads were paused, in cores.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_idle_cpu: bool,
    /// Whether the check is inconclusive because other programs starved the pods while its requests were slow.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_busy: bool,
    /// Whether the node had no idle CPU while most of the slow requests waited, although that doesn't excuse them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_full: bool,
    /// Change by someone else that makes the check inconclusive, such as the restart of a dependency.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disturbance: Option<String>,
    /// Phases of a test whose slow or failed requests don't count, for one of these reasons.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub excused_phases: Vec<String>,
    /// Failed requests in the time of `during`. Only set for a failed check of the failure rate of a load, without a window.
    #[serde(skip_serializing_if = "FailedRequests::is_empty")]
    pub failed_requests: FailedRequests,
}

/// Numbers of the failed requests that a check has counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FailedRequests {
    /// Numbers by cause, such as `Timeout`.
    pub by_cause: BTreeMap<String, u64>,
    /// Numbers by the phase in which the requests failed. Failures between two cycles are not included.
    pub by_phase: BTreeMap<String, u64>,
}

impl FailedRequests {
    /// Returns whether no request has failed.
    pub fn is_empty(&self) -> bool {
        self.by_cause.is_empty()
    }

    /// Adds the requests of a later time.
    pub fn merge(&mut self, other: &Self) {
        for (cause, count) in &other.by_cause {
            add_cause(&mut self.by_cause, cause, *count);
        }
        for (phase, count) in &other.by_phase {
            let total = self.by_phase.entry(phase.clone()).or_default();
            *total = total.saturating_add(*count);
        }
    }
}

/// Value of a statistic during one phase.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ComparedPhase {
    /// Name of the phase.
    pub phase: String,
    /// Value of the statistic.
    pub value: f64,
}

impl Evidence {
    /// Returns whether further cycles are unlikely to change the failure of the check.
    pub fn is_certain(&self) -> bool {
        let is_extreme = match self.statistic {
            Some(Statistic::Max) => self.max.is_some() && self.value > self.max,
            Some(Statistic::Min) => self.value < self.min,
            Some(Statistic::FailureRate) => self.max.is_some_and(|max| max <= 0.0),
            _ => false,
        };
        let is_defect = self.leak.is_some() || self.is_idle_cpu || self.breaks_responses();
        self.compared_phases.is_empty() && (is_extreme || is_defect || self.window.is_some())
    }

    /// Returns the parsed name of the metric.
    pub fn metric_name(&self) -> MetricName<'_> {
        MetricName::parse(&self.metric)
    }

    /// Returns the [name of the quantity](quantity_name) that the check has measured.
    pub fn quantity(&self) -> String {
        quantity_name(&self.metric, self.of, &self.during)
    }

    /// Returns whether a release has changed a status or a shape. That explains failed requests, and any change of its costs.
    pub fn breaks_responses(&self) -> bool {
        self.release.as_ref().is_some_and(|release| release.breaks_responses)
    }

    /// Returns whether the numbers describe only a part of the run's time.
    pub const fn is_partial(&self) -> bool {
        self.window.is_some() || !self.during.is_empty()
    }
}

/// Returns the name of a metric with its percentile and its time, such as `P99 of loads.shop.latency outside of faults`. Baselines are
/// stored under this name.
pub fn quantity_name(metric: &str, of: Option<Percentile>, during: &str) -> String {
    let of = of.map_or_default(|of| format!("{of:?} of "));
    format!("{of}{metric} {during}").trim_end().to_owned()
}

/// Time from a start to an end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TimeRange {
    /// Start of the time.
    pub from: DateTime<Utc>,
    /// End of the time.
    pub until: DateTime<Utc>,
}

/// First run of a baseline.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Origin {
    /// Name of the run.
    pub run: String,
    /// Mean of the metric in the run.
    pub mean: f64,
}

/// Measurements of the earlier runs with which a run is compared.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BaselineData {
    /// Names of the runs, newest first.
    pub runs: Vec<String>,
    /// Mean or percentile and number of samples in each run, by [quantity](quantity_name).
    pub means: BTreeMap<String, Vec<(f64, u64)>>,
    /// Largest distance between two samples of a run, by metric. Summaries have none for monitors.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub widths: BTreeMap<String, f64>,
    /// First run of the baseline, by metric.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub origins: BTreeMap<String, Origin>,
    /// Reason why the newest of the rejected runs can't be used.
    pub rejection: Option<String>,
    /// Whether the mean of a run excludes an accepted regression.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub omits_regression: bool,
    /// Whether the summary of the newest rejected run is missing, damaged or not written yet. If true, the current run doesn't become the baseline.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lost: bool,
}

/// Samples of a check, including those that its monitor has taken in the current cycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProvisionalSamples {
    /// Time at which the operator started the monitor. The monitor has the same samples in memory until it restarts.
    pub watched_since: DateTime<Utc>,
    /// Encoded samples.
    pub samples: Vec<String>,
}

/// Number of cycles in which a step has returned the output of a check, and in which it has succeeded without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputCycles {
    /// Number of cycles with the output.
    pub returned: u32,
    /// Number of cycles without it.
    pub omitted: u32,
}

/// Samples of a check for which their time matters. The size doesn't depend on the length of the run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TimedSamples {
    /// Time of the latest evaluation of the monitor that the check has read, in milliseconds since 1970.
    pub read_until: i64,
    /// Time that the samples cover.
    pub time: SampledTime,
    /// All samples.
    pub total: Batch,
    /// Encoded series of their means, or of their percentiles for a growth.
    pub series: String,
    /// Samples that are too few for the next percentile of that series.
    pub block: Batch,
    /// Latest and worst windows.
    pub windows: Windows,
    /// Number of failed requests whose time is unknown.
    pub unplaced_failures: u64,
    /// Failed requests among the samples of a failure rate.
    #[serde(skip_serializing_if = "FailedRequests::is_empty")]
    pub failed_requests: FailedRequests,
}

/// Time of a phase or of a fault, in milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Episode {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step or injection of a fault.
    pub step: Option<String>,
    /// Start of the phase or of the step.
    pub from: i64,
    /// Time from which the fault was active.
    pub injected_at: Option<i64>,
    /// End of the phase or of the step. Unset while it is active.
    pub until: Option<i64>,
}

/// State of all checks and coverage conditions of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ChecksState {
    /// Start of the first cycle and end of the latest one. `samples` covers this time.
    pub period: Option<(DateTime<Utc>, DateTime<Utc>)>,
    /// Encoded samples by the name of their check.
    pub samples: BTreeMap<String, Vec<String>>,
    /// Samples that replace those in `samples` if the operator restarts during the current cycle.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub provisional_samples: BTreeMap<String, ProvisionalSamples>,
    /// Samples of the checks for which their time matters, by the name of their check.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub timed_samples: BTreeMap<String, TimedSamples>,
    /// Latest phases and faults that checks select. Samples arrive late, and a step forgets its times when it starts again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub episodes: Vec<Episode>,
    /// Seconds in which the requests of a load have missed a check, by the name of the check.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub bad_seconds: BTreeMap<String, super::BadSeconds>,
    /// Cycles with and without the output, by the name of its check.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub output_cycles: BTreeMap<String, OutputCycles>,
    /// Number of cycles in which each coverage condition was true, with its latest error.
    pub coverage: BTreeMap<String, (u32, Option<String>)>,
    /// Images that the pods have run. Only set if a monitor proves the versions of a release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub versions: Option<Box<super::Versions>>,
    /// Measurements of earlier runs.
    pub baseline: BaselineData,
    /// Latest results.
    pub results: Vec<CheckResult>,
}

impl RunState {
    /// Returns whether the run is inconclusive, but joins the baseline because all of its changes are within their thresholds. A baseline
    /// of only successful runs would stay small and too fast.
    pub fn joins_baseline(&self) -> bool {
        let all = self.check_results().iter().map(|it| &it.evidence);
        let mut changes = all.filter(|it| it.statistic == Some(Statistic::Change)).peekable();
        let is_within = |it: &Evidence| {
            let meets = |value: f64| it.min.is_none_or(|min| min <= value) && it.max.is_none_or(|max| value <= max);
            it.mean.is_some() && it.value.is_some_and(meets)
        };
        self.phase == RunPhase::Inconclusive && changes.peek().is_some() && changes.all(is_within)
    }
}
