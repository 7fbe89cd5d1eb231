//! Data model of `summary.json`.
//!
//! This folder may use the records of `soak-api`.

mod loads;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use soak_api::{
    MetricName,
    checkpoint::{Cause, CheckResult, CycleCounts, Outcome, RunPhase, SectionKind},
    findings::Finding,
    records::{
        AlertRecord, Environment, FaultCounts, LoadRecord, Provenance, Recurrence, RunRef, SuccessRate, Verdict,
    },
    spec::criteria::Statistic,
};

pub use loads::{BadPeriod, Decay, FaultReport, LoadReport};

/// Version of the report format. Within a version, fields can be added, but not changed or removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ReportSchema {
    /// The first version.
    #[default]
    #[serde(rename = "soak.dev/report/v1")]
    V1,
}

/// Estimated value with its confidence interval.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Estimate {
    /// Estimated value.
    pub value: f64,
    /// Lower end of the interval. Unset if there are too few values.
    pub low: Option<f64>,
    /// Upper end of the interval. Unset if there are too few values.
    pub high: Option<f64>,
}

/// Direction in which a metric drifts over the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DriftDirection {
    /// The values increase.
    Rising,
    /// The values decrease.
    Falling,
    /// The values changed only at the start, as during a warm-up.
    Settled,
    /// No drift was detected. The interval of `perHour` limits the possible drift.
    NotDetected,
    /// There are too few values.
    #[default]
    InsufficientData,
}

/// Drift of a metric over the run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DriftReport {
    /// Direction of the drift.
    pub direction: DriftDirection,
    /// Change per hour, in the unit of the metric.
    pub per_hour: Option<Estimate>,
    /// Length of the last part of the run, in which `perHour` was measured. Unset for the whole run.
    pub hours: Option<f64>,
    /// Length of the whole series.
    pub observed_hours: Option<f64>,
    /// Step that explains the change, so that `perHour` predicts nothing.
    pub step: Option<LevelStep>,
    /// Change over the whole run or over `hours`, as a fraction of the mean.
    pub growth: Option<f64>,
    /// P-value of the drift.
    pub p_value: Option<f64>,
    /// P-value after correction for the number of metrics.
    pub adjusted: Option<f64>,
}

/// Sudden change from one level to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LevelStep {
    /// Value before the step.
    pub before: f64,
    /// Value after the step.
    pub after: f64,
}

/// Statistics of one metric. If records were deleted, they come from the summary, and have no intervals and no outliers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetricReport {
    /// Name of the metric: `cycle`, `phases.NAME`, `steps.NAME.outputs.OUTPUT`, or one that starts with `loads.NAME`.
    pub name: String,
    /// Unit of the values, such as `s`, `ms`, `B` for bytes, `MiB` or `percent`. Empty for plain numbers.
    pub unit: String,
    /// Number of values.
    pub count: usize,
    /// Mean of the values.
    pub mean: f64,
    /// Smallest value.
    pub min: f64,
    /// Largest value.
    pub max: f64,
    /// Median.
    pub p50: Estimate,
    /// 90th percentile.
    pub p90: Estimate,
    /// 95th percentile.
    pub p95: Estimate,
    /// 99th percentile.
    pub p99: Estimate,
    /// Numbers of the first 50 cycles whose value is an outlier, which means that it lies outside Tukey's fences.
    pub outliers: Vec<u32>,
    /// Drift over the run.
    pub drift: DriftReport,
}

/// Result of the comparison of a metric with the baseline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum ChangeVerdict {
    /// The values are higher, and the difference is larger than usual between runs of the same version.
    Higher,
    /// The values are lower, and the difference is larger than usual between runs of the same version.
    Lower,
    /// The values show neither that the runs differ nor that they are the same.
    Unclear,
    /// The values differ by less than 5 %.
    Same,
    /// There are too few values.
    #[default]
    InsufficientData,
}

/// Comparison of one metric with the baseline.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ComparisonReport {
    /// Name of the metric.
    pub name: String,
    /// Unit of the values, such as `s`, `ms`, `B` for bytes, `MiB` or `percent`. Empty for plain numbers.
    pub unit: String,
    /// Number of cycles with a value in the baseline.
    pub count_before: usize,
    /// Number of cycles with a value in the run.
    pub count_after: usize,
    /// Median of the baseline.
    pub before: Option<f64>,
    /// Median of the run.
    pub after: Option<f64>,
    /// Mean of the baseline. Each run counts once, and so does each cycle of a run.
    pub mean_before: Option<f64>,
    /// Difference between the means in the unit of the metric.
    pub shift: Option<Estimate>,
    /// Shift as a fraction of the mean of the baseline.
    pub relative: Option<f64>,
    /// Probability that a value of the run is larger than a value of the baseline (A12).
    pub superiority: Option<f64>,
    /// Probability of a difference of at least this size between runs of the same version.
    pub p_value: Option<f64>,
    /// P-value after correction for the number of metrics.
    pub adjusted: Option<f64>,
    /// Result of the comparison.
    pub verdict: ChangeVerdict,
    /// Worst one of up to three values that cause most of the shift, and so prove nothing.
    pub outlier: Option<f64>,
}

/// Comparison with another run or with several combined runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BaselineReport {
    /// Run that serves as the baseline.
    pub run: RunRef,
    /// Number of cycles by outcome.
    pub cycles: CycleCounts,
    /// P-value of Fisher's exact test for a difference between the failure rates of both runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub success_p_value: Option<f64>,
    /// Differences between the environments. Each entry has a name, the earlier value and the new value.
    pub differences: Vec<(String, String, String)>,
    /// Compared metrics. Changed metrics come first.
    pub metrics: Vec<ComparisonReport>,
}

/// Failures with the same step, reason and message. Numbers in the message can differ.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailureGroup {
    /// Section in which the failures occurred.
    pub section: SectionKind,
    /// Name of the phase.
    pub phase: String,
    /// Name of the failed step. Empty if the phase failed for another reason.
    pub step: String,
    /// Machine-readable reason in CamelCase.
    pub reason: String,
    /// Message of the latest failure.
    pub message: String,
    /// Part of the run that has failed.
    #[serde(default)]
    pub cause: Cause,
    /// Name of the injection during whose fault or recovery the failures occurred.
    pub injection: Option<String>,
    /// Number of failures in the stored records.
    pub count: usize,
    /// Fraction of the cycles that failed in this way. Unset if records are missing.
    pub share: Option<Estimate>,
    /// Numbers of the latest 50 failed cycles.
    pub cycles: Vec<u32>,
    /// Start time of the latest failed step.
    pub started_at: Option<DateTime<Utc>>,
    /// Number of attempts of the latest failed step.
    pub attempts: u32,
    /// Pod of the latest failed step.
    pub pod: Option<String>,
    /// Node of the latest failed step.
    pub node: Option<String>,
    /// Exit code of the latest failed step.
    pub exit_code: Option<i32>,
    /// Last lines of the log of the latest failed step.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub log: String,
    /// Command that repeats the latest failed step.
    pub reproduce: Option<String>,
    /// Artifacts of the latest failed step. The paths are relative to the directory of the run attempt in the object store.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub artifacts: Vec<String>,
    /// Artifacts that have a copy under the same path in the directory of the report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copied_artifacts: Vec<String>,
}

/// Step that has failed or was retried.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StepReport {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step.
    pub step: String,
    /// Number of cycles in which the step finished.
    pub ended: usize,
    /// Number of cycles in which the step failed.
    pub failed: usize,
    /// Number of cycles in which the step succeeded after a retry.
    pub retried: usize,
    /// Whether the step succeeded in a cycle after it had failed in an earlier one.
    #[serde(default)]
    pub intermittent: bool,
    /// Fraction of the cycles in which the step failed. Unset if records are missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<Estimate>,
}

/// Correlation of failures with a property of the cycles.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DependenceReport {
    /// Property that correlates with the failures: `hour`, `roles`, `injection` or `node`.
    pub on: String,
    /// Value of the property, such as `02:00 UTC` or `primary hub-a, secondary hub-b`.
    pub group: String,
    /// Number of failures with this value.
    pub failed: u64,
    /// Number of cycles or steps with this value.
    pub trials: u64,
    /// Number of failures with other values.
    pub other_failed: u64,
    /// Number of cycles or steps with other values.
    pub other_trials: u64,
    /// P-value of Fisher's exact test.
    pub p_value: f64,
    /// P-value after correction for the number of values.
    pub adjusted: f64,
}

/// Fault over the whole run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultSummary {
    /// Cycles with the fault.
    #[serde(flatten)]
    pub counts: FaultCounts,
    /// Number of cycles without the fault that succeeded or failed.
    pub other_cycles: u32,
    /// Number of those cycles that failed.
    pub other_failed_cycles: u32,
    /// Whether the times to recover show only the end of the fault: the injection has no `recovery`, or most requests still failed after it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_recovery: bool,
    /// Median time to recover.
    pub median_recovery_seconds: Option<f64>,
    /// Maximum time to recover.
    pub max_recovery_seconds: Option<f64>,
    /// Median time from the revert to the recovery, in the stored cycles. The other times start at the injection.
    pub median_after_revert_seconds: Option<f64>,
}

/// Fault that was not injected in any stored record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MissingFault {
    /// Name of the phase.
    pub phase: String,
    /// Name of the injection or of the `inject` step.
    pub step: String,
    /// Reason and message of the last attempt. Empty if the fault was never due, or the run was stopped first.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
}

/// Usage of one resource by a pod.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UsageReport {
    /// Name of the `podUsage` monitor.
    pub monitor: String,
    /// Name of the pod.
    pub pod: String,
    /// UID of the pod. A pod that replaces another one is listed separately.
    pub uid: String,
    /// `cpu` in cores, `memory` and `disk` in bytes, or `restarts`.
    pub resource: String,
    /// Mean of the samples.
    pub mean: f64,
    /// Largest sample.
    pub max: f64,
    /// Mean of the latest samples.
    pub last: f64,
    /// Drift over the run. Only for `memory` and `disk`.
    pub drift: Option<DriftReport>,
    /// Limit of the pod in bytes. Only for `memory`.
    pub limit: Option<f64>,
    /// Hours from the last sample until the usage reaches the limit, if it continues to grow. At most a year.
    pub hours_to_limit: Option<f64>,
}

/// Drift of the samples of a monitor, or of one of its time series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MonitorReport {
    /// Name of the monitor.
    pub monitor: String,
    /// Name of the time series or the object. Empty for the samples of all together.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub series: String,
    /// Unit of the samples, as for metrics.
    pub unit: String,
    /// Drift over the run.
    pub drift: DriftReport,
}

/// Report on one run attempt.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Version of the report format.
    pub schema: ReportSchema,
    /// Reported run attempt.
    pub run: RunRef,
    /// Verdict of the run. The phase is `Running` until the run has finished.
    pub verdict: Verdict,
    /// Cause of the verdict with its counts, in one sentence.
    #[serde(default)]
    pub cause: String,
    /// Findings and then gaps, the most important one first.
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// Warnings, which don't change the verdict.
    #[serde(default)]
    pub warnings: Vec<Finding>,
    /// Comparison with the earlier runs of the schedule. Only set for a failed run of a schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recurrence: Option<Recurrence>,
    /// Whether the run has failed because of its spec or its environment, so that it says nothing about the system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_verdict: bool,
    /// Usual parts of a soak that a successful run lacks, such as `no fault`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// Summary of the success rate in one or two sentences.
    pub summary: String,
    /// Start time of the run attempt.
    pub started_at: Option<DateTime<Utc>>,
    /// End time of the run attempt.
    pub finished_at: Option<DateTime<Utc>>,
    /// Duration of the run attempt in seconds.
    pub seconds: Option<f64>,
    /// Number of cycles by outcome.
    pub cycles: CycleCounts,
    /// Number of cycles with a valid record. Failures and comparisons include only these cycles.
    pub stored: usize,
    /// Number of stored cycles in which an outage has made a duration unknown.
    #[serde(default)]
    pub cycles_with_outage: usize,
    /// Names of records that were skipped because they were modified or can't be read.
    pub corrupt_records: Vec<String>,
    /// Fraction of the cycles that succeeded. Inconclusive cycles are not counted.
    pub success_rate: Option<SuccessRate>,
    /// Results of checks and coverage conditions, as in the status of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckResult>,
    /// Largest adjusted p-value of a finding. All findings together have a probability of 0.05 for a false alarm.
    #[serde(default)]
    pub significance: f64,
    /// Statistics of durations, and of outputs that are numbers, booleans or histograms.
    pub metrics: Vec<MetricReport>,
    /// Groups of similar failures, most frequent first.
    pub failures: Vec<FailureGroup>,
    /// Groups of failures that made their section inconclusive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inconclusive_failures: Vec<FailureGroup>,
    /// Groups of failures that did not fail their cycle, because a retry succeeded, a Job replaced its pod, or `continueOnFailure` is set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerated_failures: Vec<FailureGroup>,
    /// Steps that have failed or were retried.
    pub steps: Vec<StepReport>,
    /// Faults that were injected, with the outcomes of their cycles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultSummary>,
    /// Images of the objects in the snapshots and of the pods in the evidence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Faults of the spec that were not injected in any section that still has a record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_faults: Vec<MissingFault>,
    /// Significant correlations of failures with the hour, the roles, injections and nodes.
    pub correlations: Vec<DependenceReport>,
    /// Comparison with the baseline.
    pub baseline: Option<BaselineReport>,
    /// Latest alerts of the monitors, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<AlertRecord>,
    /// Results of the loads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub loads: Vec<LoadReport>,
    /// Names of the monitors that had no sample in the whole run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors_without_samples: Vec<String>,
    /// Drifts of the samples of monitors, except for the resource usage of pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors: Vec<MonitorReport>,
    /// Resource usage of pods, from `podUsage` monitors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usage: Vec<UsageReport>,
    /// Provenance of the run. Unset until the run has finished.
    pub provenance: Option<Provenance>,
    /// Versions and parameters of the run.
    pub environment: Environment,
}

impl Report {
    /// Returns the comparison of the responses of a release.
    pub(crate) fn release(&self) -> Option<&soak_api::checkpoint::ReleaseEvidence> {
        self.checks.iter().find_map(|check| check.evidence.release.as_deref())
    }

    /// Returns the command that finds the first bad value of the parameter that has changed.
    pub fn search(&self) -> Option<&str> {
        self.recurrence.as_ref()?.search.as_deref()
    }

    /// Returns the results of the load that a metric belongs to.
    pub(crate) fn load_of(&self, metric: MetricName<'_>) -> Option<&LoadRecord> {
        let MetricName::Load { load, .. } = metric else { return None };
        self.loads.iter().map(|it| &it.results).find(|it| it.name == load)
    }

    /// Returns whether a check has evaluated this statistic without failing. A finding about it would contradict the verdict.
    pub(crate) fn allows(&self, metric: MetricName<'_>, statistic: Statistic) -> bool {
        let mut checks =
            self.checks.iter().filter(|it| it.status.outcome != Outcome::Failed && it.evidence.value.is_some());
        checks.any(|it| it.evidence.quantity() == metric.to_string() && it.evidence.statistic == Some(statistic))
    }

    /// Returns the metrics that tables and findings show. A load has its own, because a mean over cycles would be another number for the
    /// same quantity.
    pub(crate) fn shown_metrics(&self) -> impl Iterator<Item = &MetricReport> {
        self.metrics.iter().filter(|metric| MetricName::parse(&metric.name).figure().is_none())
    }

    /// Returns whether a check of this statistic has failed.
    pub(crate) fn has_failed(&self, metric: MetricName<'_>, statistic: Statistic) -> bool {
        let mut checks = self.checks.iter().filter(|it| it.status.outcome == Outcome::Failed);
        checks.any(|it| it.evidence.metric_name() == metric && it.evidence.statistic == Some(statistic))
    }
}

/// Returns the JSON Schema of [`Report`] with the name of its file in `docs/schemas`.
pub fn schema() -> (&'static str, String) {
    let schema = schemars::generate::SchemaSettings::draft2020_12().into_generator().into_root_schema_for::<Report>();
    let mut text = serde_json::to_string_pretty(&schema).unwrap_or_default();
    text.push('\n');
    ("report.v1.json", text)
}

/// Returns whether the run has succeeded.
pub fn has_succeeded(report: &Report) -> bool {
    report.verdict.phase == RunPhase::Succeeded
}
