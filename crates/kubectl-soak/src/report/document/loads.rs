//! Loads in `summary.json`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DriftReport;
use soak_api::{
    checkpoint::TimeRange,
    records::{FaultImpact, LoadRecord},
    spec::criteria::Statistic,
};

/// Results of a load over the whole run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoadReport {
    /// Results of all requests, without the timeline.
    pub results: LoadRecord,
    /// Effects of the faults in the stored records. The fault with the most failed requests comes first.
    pub faults: Vec<FaultReport>,
    /// Period in which the latency was furthest above its usual value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_period: Option<BadPeriod>,
    /// The same for the share of failed requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_period: Option<BadPeriod>,
    /// Percentile of the latency that rises most over the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decay: Option<Decay>,
}

/// Period in which a figure of a load was at least three times as high as usual. Percentiles are within 7 %.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct BadPeriod {
    /// Time of the period.
    #[serde(flatten)]
    pub time: TimeRange,
    /// Percentile of the latency, or `FailureRate`.
    pub statistic: Statistic,
    /// Highest value in the period, in seconds or as a fraction.
    pub worst: f64,
    /// Median of the values of the whole run.
    pub usual: f64,
    /// Number of further such periods.
    pub others: usize,
}

/// Rise of the latency of a load until the end of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Decay {
    /// Percentile of the latency.
    pub statistic: Statistic,
    /// Rise of the percentile, in seconds.
    pub drift: DriftReport,
}

/// Effect of one fault on a load, over all of its injections.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultReport {
    /// Number of injections under this load.
    pub injections: u32,
    /// Number of injections that made requests fail.
    pub injections_with_failures: u32,
    /// Total number of failed requests.
    pub failed_requests: u64,
    /// Longest time from an injection to its last failed request.
    pub longest_failing_seconds: f64,
    /// Injection with the most failed requests, or with the highest latency.
    pub worst: FaultImpact,
    /// Cycle of this injection.
    pub worst_cycle: u32,
}
