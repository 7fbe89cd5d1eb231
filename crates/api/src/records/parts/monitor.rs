//! Alerts and samples of monitors in records.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Collection, InspectionRecord, MatchedLine, Profiling};
use crate::{
    checkpoint::{Alert, AlertState, PhaseCpu, PodUsage, Starvation, Waits},
    findings::Restart,
    spec::monitor::{AlertPolicy, MonitorKind, Severity},
};
use soak_analysis::{Bucket, Series};

/// Alert that fired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AlertRecord {
    /// Name of the monitor.
    pub monitor: String,
    /// Name of the alert rule, or `MonitorFailed` if the monitor could not be evaluated.
    pub alert: String,
    /// Object, pod or time series that the alert is about.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// Severity of the alert.
    pub severity: Severity,
    /// Effect of the alert on the run.
    pub policy: AlertPolicy,
    /// Time at which the condition became true.
    pub since: DateTime<Utc>,
    /// Time at which the alert started to fire.
    pub fired_at: DateTime<Utc>,
    /// Time at which the alert ended. Unset if it was still firing when the record was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<DateTime<Utc>>,
    /// Observation that caused the alert.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
}

impl AlertRecord {
    /// Returns the record of an alert, or `None` if it has not fired.
    pub fn of(alert: &Alert) -> Option<Self> {
        let Alert {
            monitor,
            alert,
            subject,
            severity,
            policy,
            state,
            since,
            fired_at,
            clear_since: _,
            resolved_at,
            cause,
        } = alert.clone();
        if state == AlertState::Pending {
            return None;
        }
        Some(Self { monitor, alert, subject, severity, policy, since, fired_at: fired_at?, resolved_at, cause })
    }
}

/// Samples of a time interval. It is stored as a list of its fields.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "StoredBucket", into = "StoredBucket")]
#[schemars(inline)]
pub struct BucketRecord {
    /// Start of the interval in milliseconds since 1970.
    pub start: i64,
    /// Number of samples.
    pub count: u32,
    /// Smallest sample.
    pub min: f32,
    /// Mean of the samples.
    pub mean: f32,
    /// Largest sample.
    pub max: f32,
}

type StoredBucket = (i64, u32, f32, f32, f32);

impl From<StoredBucket> for BucketRecord {
    fn from((start, count, min, mean, max): StoredBucket) -> Self {
        Self { start, count, min, mean, max }
    }
}

impl From<BucketRecord> for StoredBucket {
    fn from(BucketRecord { start, count, min, mean, max }: BucketRecord) -> Self {
        (start, count, min, mean, max)
    }
}

/// Samples of one resource of a pod, or of one time series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SeriesRecord {
    /// Length of each time interval in milliseconds.
    pub width_milliseconds: u64,
    /// Time intervals with samples, in the format of the `buckets` of the monitor.
    pub buckets: Vec<BucketRecord>,
}

impl From<&Series> for SeriesRecord {
    fn from(series: &Series) -> Self {
        let width = i64::try_from(series.width()).unwrap_or(i64::MAX);
        let record = |&Bucket { index, count, min, mean, max }| BucketRecord {
            start: index.saturating_mul(width),
            count,
            min,
            mean,
            max,
        };
        Self { width_milliseconds: series.width(), buckets: series.buckets().iter().map(record).collect() }
    }
}

/// Samples of a monitor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MonitorRecord {
    /// Name of the monitor.
    pub name: String,
    /// Source of the samples: `resource`, `podHealth`, `podUsage`, `podLeaks`, `podLogs`, `promql` or `http`.
    #[schemars(with = "String")]
    pub kind: MonitorKind,
    /// Number of samples.
    pub samples: u64,
    /// Number of alerts that have fired since the start of the run.
    pub fired: u32,
    /// Length of each time interval in milliseconds.
    pub width_milliseconds: u64,
    /// Time intervals with samples, oldest first. Each one is a list of its start in milliseconds since 1970, the number of samples, the
    /// minimum, the mean and the maximum.
    pub buckets: Vec<BucketRecord>,
    /// Samples of each pod of a `podUsage` or `podLeaks` monitor.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<PodUsage<SeriesRecord>>,
    /// Samples of single time series or objects, by their names. Set for `promql` monitors and for monitors whose growth is checked.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub series: BTreeMap<String, SeriesRecord>,
    /// First five lines that matched a pattern of a `podLogs` monitor.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<MatchedLine>,
    /// Up to three containers of a `podLeaks` monitor, worst first. Only in the summary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inspections: Vec<InspectionRecord>,
    /// Up to 256 garbage collections that a `podLeaks` monitor has forced. Only in the records of sections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub collections: Vec<Collection>,
    /// Up to 256 CPU profiles that a `podLeaks` monitor has taken. Only in the records of sections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub profilings: Vec<Profiling>,
    /// Up to 64 times in which a container of a `podLeaks` monitor lacked CPU. Only in the records of sections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub starvations: Vec<Starvation>,
    /// CPU of the pods of a `podLeaks` monitor in up to 8 phases that are compared or profiled. Only in the summary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub phases: Vec<PhaseCpu>,
    /// Places at which up to two pods of a `podLeaks` monitor waited when a load failed to recover. Only in the records of sections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<Waits>,
    /// Up to 16 ends of the containers of a `podHealth` monitor, with their reasons. Only in the records of sections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restarts: Vec<Restart>,
}
