//! State of monitors and alerts.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::spec::monitor::{AlertPolicy, Severity};

/// Maximum number of alerts in the status.
pub const MAX_ALERTS: usize = 32;
/// Maximum number of resolved alerts that remain in the status after their cycle is recorded.
pub const RECENT_ALERTS: usize = 8;

/// State of an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AlertState {
    /// The condition is true, but not for long enough yet.
    Pending,
    /// The alert is firing.
    Firing,
    /// The alert has ended.
    Resolved,
}

/// Alert of one rule for one subject.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Alert {
    /// Name of the monitor.
    pub monitor: String,
    /// Name of the alert rule, or `MonitorFailed` if the monitor can't be evaluated.
    pub alert: String,
    /// Object, pod or time series that the alert is about.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// Severity of the alert.
    pub severity: Severity,
    /// Effect of the alert on the run.
    pub policy: AlertPolicy,
    /// State of the alert.
    pub state: AlertState,
    /// Time since which the condition is true.
    pub since: DateTime<Utc>,
    /// Time at which the alert started to fire.
    pub fired_at: Option<DateTime<Utc>>,
    /// Time since which the condition is false, while the alert continues to fire.
    pub clear_since: Option<DateTime<Utc>>,
    /// Time at which the alert ended.
    pub resolved_at: Option<DateTime<Utc>>,
    /// Observation that caused the alert.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
}

/// Resource usage of a pod, with one series for each resource. `S` is the format of the series.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodUsage<S> {
    /// Name of the pod. If the monitor has a `cluster`, it starts with the name of the cluster.
    pub pod: String,
    /// UID of the pod. A pod that replaces another one can have the same name, but not the same UID.
    pub uid: String,
    /// Time at which the pod was created.
    pub created_at: Option<DateTime<Utc>>,
    /// Memory limit in bytes. Unset if the pod has none, or if it has several containers without a common limit.
    pub memory_limit: Option<u64>,
    /// Samples of `cpu` in cores, `memory` and `disk` in bytes, and `restarts`. A `podLeaks` monitor has its own resources.
    pub series: BTreeMap<String, S>,
}

impl<S> PodUsage<S> {
    /// Returns the same pod with its series in another format.
    pub fn map<T>(&self, convert: impl Fn(&S) -> T) -> PodUsage<T> {
        let series = self.series.iter().map(|(resource, series)| (resource.clone(), convert(series))).collect();
        PodUsage {
            pod: self.pod.clone(),
            uid: self.uid.clone(),
            created_at: self.created_at,
            memory_limit: self.memory_limit,
            series,
        }
    }
}

/// State of a monitor.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MonitorStatus {
    /// Name of the monitor.
    pub name: String,
    /// Number of alerts that have fired.
    #[serde(default)]
    pub fired: u32,
    /// Time for which the monitor has failed since the first cycle started, in milliseconds. The operator adds the duration of a failure
    /// when the failure ends. The value doesn't include downtime of the operator.
    #[serde(default)]
    pub failed_milliseconds: i64,
    /// Time up to which the operator has counted failures in `failedMilliseconds`.
    pub failed_until: Option<DateTime<Utc>>,
    /// Samples since the start of the run, reduced to a limited number and encoded as a string.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub series: String,
    /// Whether the monitor has had a sample. `series` lacks those of the latest time interval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_samples: bool,
    /// Whether an evaluation has found a subject, such as a pod. Unset before the first one with a result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_subjects: Option<bool>,
    /// Builds that the pods of a `podHealth` monitor ran before the first cycle.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub builds: super::Images,
    /// Time of the last sample in `series`.
    pub series_end: Option<DateTime<Utc>>,
    /// Time at which the latest recorded section finished.
    pub recorded_until: Option<DateTime<Utc>>,
    /// End time of the latest condition that was checked for a missed alert.
    pub alerted_until: Option<DateTime<Utc>>,
    /// Samples of each pod of a `podUsage` monitor, or of each subject of another monitor, encoded like `series`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<PodUsage<String>>,
    /// Inspections of a `podLeaks` monitor that can decide its check: the worst one and the longest one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub inspections: Vec<super::Inspection>,
    /// First resource that a `podLeaks` monitor can't measure although its check needs it, with the cause.
    #[schemars(skip)]
    pub obstacle: Option<String>,
    /// Effect of faults on the pods of a `podLeaks` monitor. Set when the first fault starts.
    #[schemars(skip)]
    pub residues: Option<Box<super::Residues>>,
    /// Traffic of the pods of a `podLeaks` monitor with their dependencies. Set when the first fault starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub usual_calls: Option<Box<super::UsualCalls>>,
    /// CPU of the pods of a `podLeaks` monitor in the phases that are compared or profiled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub phases: Vec<super::PhaseCpu>,
    /// Worst container of a `podLeaks` monitor while the loads were paused.
    #[schemars(skip)]
    pub idle: Option<super::IdleCpu>,
    /// Images of the version before a release. A `podLeaks` monitor measures their containers, but doesn't judge them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub old_images: Vec<String>,
    /// Latest ends of the containers of a `podHealth` monitor.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub restarts: Vec<crate::findings::Restart>,
    /// Workload of a `podHealth` monitor with `watchChanges`, as it was at the start.
    #[schemars(skip)]
    pub workload: Option<WorkloadState>,
}

/// Identity of the workload that a run has set out to test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkloadState {
    /// UID of the workload. Empty if it doesn't exist.
    pub uid: String,
    /// Whether it should have pods.
    #[serde(rename = "hasReplicas")]
    pub has_replicas: bool,
    /// Image of each container, by its name.
    pub images: BTreeMap<String, String>,
    /// Digest of each other part of its pod template, by a description such as `the container app`.
    pub template: BTreeMap<String, String>,
}

/// State of all monitors.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Alerts {
    /// Number of alerts that are firing, and of all that have fired, such as `1 firing, 4 in total`.
    #[serde(default)]
    pub summary: String,
    /// Pending, firing and recently resolved alerts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<Alert>,
    /// Time at which the first cycle started.
    pub first_cycle_at: Option<DateTime<Utc>>,
    /// Time at which the next cycle started to wait for an evaluation of the monitors.
    pub cycle_due_at: Option<DateTime<Utc>>,
    /// Time at which the next status write is due. If the operator is down at this time, its downtime counts from this time.
    pub renew_at: Option<DateTime<Utc>>,
    /// Time for which no monitor ran since the first cycle started, because the operator was down, in milliseconds.
    #[serde(default)]
    pub downtime_milliseconds: i64,
    /// Whether alerts are missing, because there were too many.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
    /// Description of the first alert that fails the run.
    pub failure: Option<String>,
    /// That alert.
    #[serde(default)]
    pub failure_cause: super::Cause,
    /// State of each monitor.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors: Vec<MonitorStatus>,
    /// Signals of inspectors that have failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub signals: Vec<super::SentSignal>,
}
