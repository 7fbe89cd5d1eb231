//! Summary of a run attempt.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    AlertRecord, CycleHistory, Environment, EvidenceRecord, LoadRecord, MonitorRecord, Provenance, Recurrence, RunRef,
    SeriesRecord, Snapshot,
};
use crate::{
    Reason,
    checkpoint::{Cause, CheckResult, CycleCounts, CycleSummary, Failure, Outcome, RunPhase},
    findings::{Finding, Incidents},
    spec::criteria::Percentile,
};

/// Maximum number of tested images.
pub const MAX_IMAGES: usize = 32;

/// Version of [`SummaryRecord`]. Fields can be added within a version, but not changed or removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SummarySchema {
    /// First version.
    #[default]
    #[serde(rename = "soak.dev/summary-record/v1")]
    V1,
}

/// Verdict of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self")]
#[schemars(rename = "Verdict")]
pub struct Verdict {
    /// Final phase of the run.
    pub phase: RunPhase,
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable description of the cause.
    pub message: String,
    /// Part of the run that has decided the verdict.
    #[serde(default)]
    pub cause: Cause,
}

/// Share of successful cycles among those that succeeded or failed, with its confidence interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SuccessRate {
    /// Success rate, from 0 to 1.
    pub rate: f64,
    /// Lower bound of the confidence interval.
    pub lower: f64,
    /// Upper bound of the confidence interval.
    pub upper: f64,
    /// Confidence of the interval, such as 0.95.
    pub confidence: f64,
}

/// Statistics of a duration in seconds, or of an output that is a number, a boolean or a histogram.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetricSummary {
    /// Name of the metric: `cycle`, `phases.NAME`, `steps.NAME.outputs.OUTPUT`, or one that starts with `loads.NAME`.
    pub name: String,
    /// Number of values.
    pub count: u64,
    /// Mean of the values.
    pub mean: f64,
    /// Smallest value.
    pub min: f64,
    /// Largest value.
    pub max: f64,
    /// Median.
    pub p50: f64,
    /// 90th percentile.
    pub p90: f64,
    /// 95th percentile.
    pub p95: f64,
    /// 99th percentile.
    pub p99: f64,
    /// Maximum relative error of the percentiles.
    pub relative_error: f64,
    /// Mean of each cycle over the whole run, in up to 24 time intervals. Unset for the latency of a load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub series: Option<SeriesRecord>,
}

impl MetricSummary {
    /// Returns a percentile, or else the mean.
    pub const fn statistic(&self, percentile: Option<Percentile>) -> f64 {
        match percentile {
            None => self.mean,
            Some(Percentile::P50) => self.p50,
            Some(Percentile::P90) => self.p90,
            Some(Percentile::P95) => self.p95,
            Some(Percentile::P99) => self.p99,
        }
    }

    pub(super) fn is_finite(&self) -> bool {
        [self.mean, self.min, self.max, self.p50, self.p90, self.p95, self.p99, self.relative_error]
            .iter()
            .all(|value| value.is_finite())
    }
}

/// Result of the setup or the cleanup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SectionSummary {
    /// Outcome of the section.
    pub outcome: Outcome,
    /// Cause if the section did not succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
}

/// Summary of a run attempt. It is written last, when the verdict is final.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "SummaryRecord")]
pub struct SummaryRecord {
    /// Name and version of the schema.
    pub schema: SummarySchema,
    /// Run to which the summary belongs.
    pub run: RunRef,
    /// Verdict of the run.
    pub verdict: Verdict,
    /// Time at which the run attempt started.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the run attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Duration of the run attempt in seconds, including suspended time.
    pub seconds: Option<f64>,
    /// Number of cycles by outcome.
    pub cycles: CycleCounts,
    /// Share of successful cycles. Unset if no cycle succeeded or failed.
    pub success_rate: Option<SuccessRate>,
    /// Share of successful cycles, ignoring cycles with transient failures. Unset if no cycle had one.
    pub success_rate_without_transient: Option<SuccessRate>,
    /// Number of times that the roles have swapped.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub role_swaps: u32,
    /// Statistics of durations and numeric outputs over all cycles. Metrics without values are omitted.
    pub metrics: Vec<MetricSummary>,
    /// Results of checks and coverage conditions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckResult>,
    /// Parts of a soak that the spec leaves out, as `spec.criteria.notTested` names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// Plan of the run, if it is a test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<Box<crate::status::test_plan::TestPlan>>,
    /// Findings and gaps, the most important one first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Warnings, which don't change the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
    /// Failures and faults of all sections. Unset in the summaries of older releases.
    pub incidents: Option<Incidents>,
    /// Last ten cycles, oldest first.
    pub recent_cycles: Vec<CycleSummary>,
    /// Outcomes and faults of all cycles.
    #[serde(default, skip_serializing_if = "CycleHistory::is_empty")]
    pub history: CycleHistory,
    /// State of the pods in `spec.evidence` at the end of a failed run.
    pub evidence: Option<EvidenceRecord>,
    /// Result of the setup. Unset if the run has none.
    pub setup: Option<SectionSummary>,
    /// Result of the cleanup. Unset if the run has none.
    pub cleanup: Option<SectionSummary>,
    /// Whether details are missing, because the summary was too large.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
    /// Digest of the complete summary. Only set if details are missing.
    pub full_digest: Option<String>,
    /// Data about who started the run, and with which spec and versions.
    pub provenance: Option<Provenance>,
    /// State of the objects in `spec.snapshots` at the start and the end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<Snapshot>,
    /// Latest alerts that fired, oldest first. `monitors` contains the number of all alerts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<AlertRecord>,
    /// Samples of the monitors during the whole run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors: Vec<MonitorRecord>,
    /// Results of the loads during the whole run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub loads: Vec<LoadRecord>,
    /// Name of the schedule that has created the run.
    pub schedule: Option<String>,
    /// Images of the pods in `spec.evidence` at the end of a schedule's run, with their digests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Comparison with the earlier runs of the schedule. Only set for a failed run.
    pub recurrence: Option<Recurrence>,
    /// Versions, parameters and roles of the run.
    pub environment: Environment,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
const fn is_zero(value: &u32) -> bool {
    *value == 0
}

impl SummaryRecord {
    /// Returns the images that a run records regardless of its verdict: those of its pods, or else those of its last snapshot.
    pub fn tested_images(&self) -> Vec<String> {
        let objects = self.snapshots.last().into_iter().flat_map(|snapshot| &snapshot.objects);
        let images: BTreeSet<&String> = if self.images.is_empty() {
            objects.flat_map(|object| &object.images).collect()
        } else {
            self.images.iter().collect()
        };
        images.into_iter().take(MAX_IMAGES).cloned().collect()
    }

    /// Removes numbers that JSON can't represent, such as the mean of a metric without values.
    pub(super) fn keep_finite(&mut self) {
        self.metrics.retain(MetricSummary::is_finite);
        self.seconds = self.seconds.filter(|seconds| seconds.is_finite());
        for rate in [&mut self.success_rate, &mut self.success_rate_without_transient] {
            *rate = rate.filter(|rate| {
                [rate.rate, rate.lower, rate.upper, rate.confidence].iter().all(|value| value.is_finite())
            });
        }
    }
}
