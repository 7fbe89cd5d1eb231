//! Entry in the history of a schedule. It outlives its run.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::EntryCauses;
use crate::records::{Environment, MetricSummary, RunRef, SuccessRate, SummaryRecord, Verdict, text::json};
use crate::{
    ObjectStore, Reason,
    checkpoint::{Cause, CheckResult, CycleCounts, RunPhase},
    findings::{Finding, MAX_STATUS_FINDINGS},
    text,
};

/// Maximum length of an entry in bytes.
pub const MAX_ENTRY_BYTES: usize = 64 << 10;
/// Maximum length of a message in bytes.
const MAX_MESSAGE: usize = 600;
/// Maximum number of environment variables.
const MAX_VARIABLES: usize = 100;

/// Compact form of a finished run. Fields can be added, but not changed or removed.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HistoryEntry {
    /// Run attempt that has finished.
    pub run: RunRef,
    /// Time at which the run was created. It orders the history.
    pub created_at: DateTime<Utc>,
    /// Time at which the run attempt started. Unset if it ended before its first step.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the run attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Verdict of the run.
    pub verdict: Verdict,
    /// Number of cycles by outcome.
    pub cycles: CycleCounts,
    /// Share of successful cycles.
    pub success_rate: Option<SuccessRate>,
    /// Results of checks and coverage conditions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckResult>,
    /// Most important findings and gaps, without their details. Empty in the entries of older releases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Most important warnings, without their details.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
    /// Statistics of the metrics, without their course within the run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub metrics: Vec<MetricSummary>,
    /// Parameters and versions. Unset if the run has no summary.
    pub environment: Option<Environment>,
    /// Images of the system under test. Empty if they are unknown.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Digests of the environment variables of the workloads in the last snapshot. Unset if they are unknown.
    pub variables: Option<BTreeMap<String, String>>,
    /// Probes, hooks and limits of a test's workload, and the options of that test. Empty if they are unknown.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// Failures that explain a failed run. Unset in the entries of older releases.
    pub causes: Option<EntryCauses>,
    /// Place of the records. Unset for ConfigMaps, which are deleted with the run.
    pub object_store: Option<ObjectStore>,
}

/// Identity of a failure over several runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind<'a> {
    /// A part of the run is the cause.
    Part(&'a Cause),
    /// No single part of the run is the cause.
    Reason(&'a Reason),
}

impl From<&SummaryRecord> for HistoryEntry {
    fn from(summary: &SummaryRecord) -> Self {
        let compact = |check: &CheckResult| {
            let mut check = check.clone();
            check.status.message = text::cut(&check.status.message, MAX_MESSAGE);
            check.evidence.periods.clear();
            check.evidence.release.iter_mut().for_each(|release| release.operations.clear());
            for residue in check.evidence.leak.iter_mut().flat_map(|leak| &mut leak.residues) {
                residue.message = text::cut(&residue.message, MAX_MESSAGE);
            }
            check
        };
        let shorten = |all: &[Finding]| {
            all.iter().take(MAX_STATUS_FINDINGS).map(|it| Finding { details: Vec::new(), ..it.clone() }).collect()
        };
        let message = text::cut(&text::without_colors(&summary.verdict.message), MAX_MESSAGE);
        Self {
            run: summary.run.clone(),
            created_at: summary.started_at.unwrap_or_default(),
            started_at: summary.started_at,
            finished_at: summary.finished_at,
            verdict: Verdict { message, ..summary.verdict.clone() },
            cycles: summary.cycles.clone(),
            success_rate: summary.success_rate,
            checks: summary.checks.iter().map(compact).collect(),
            findings: shorten(&summary.findings),
            warnings: shorten(&summary.warnings),
            metrics: summary.metrics.iter().map(|metric| MetricSummary { series: None, ..metric.clone() }).collect(),
            environment: Some(summary.environment.clone()).filter(|it| *it != Environment::default()),
            images: summary.tested_images(),
            variables: find_variables(summary),
            settings: summary.test.as_ref().map_or_default(|plan| plan.settings.clone()),
            causes: EntryCauses::of(summary),
            object_store: None,
        }
    }
}

fn find_variables(summary: &SummaryRecord) -> Option<BTreeMap<String, String>> {
    let objects = summary.snapshots.last()?.objects.iter();
    let mut workloads = objects.filter_map(|object| Some((&object.name, object.variables.as_ref()?))).peekable();
    workloads.peek()?;
    let all = workloads.flat_map(|(workload, all)| {
        all.iter().map(move |(name, digest)| (format!("{workload}/{name}"), digest.clone()))
    });
    Some(all.take(MAX_VARIABLES).collect())
}

impl HistoryEntry {
    /// Returns the parts of the summary that trends, baselines and the first sentence need.
    pub fn to_summary(&self) -> SummaryRecord {
        let EntryCauses { setup, cleanup, failed_cycles, alerts, monitors } = self.causes.clone().unwrap_or_default();
        SummaryRecord {
            setup,
            cleanup,
            recent_cycles: failed_cycles,
            alerts,
            monitors,
            run: self.run.clone(),
            verdict: self.verdict.clone(),
            started_at: Some(self.started_at.unwrap_or(self.created_at)),
            finished_at: self.finished_at,
            cycles: self.cycles.clone(),
            success_rate: self.success_rate,
            metrics: self.metrics.clone(),
            checks: self.checks.clone(),
            findings: self.findings.clone(),
            warnings: self.warnings.clone(),
            environment: self.environment.clone().unwrap_or_default(),
            images: self.images.clone(),
            ..SummaryRecord::default()
        }
    }

    /// Returns one line of JSON with at most [`MAX_ENTRY_BYTES`]. A longer entry first loses the metrics that no check reads.
    pub fn into_line(mut self) -> String {
        self.metrics.retain(MetricSummary::is_finite);
        loop {
            let line = json(&self);
            if line.len() < MAX_ENTRY_BYTES || !self.drop_detail() {
                return line + "\n";
            }
        }
    }

    /// Removes the least important detail. Returns whether there was one.
    fn drop_detail(&mut self) -> bool {
        let is_checked = |metric: &MetricSummary| self.checks.iter().any(|it| it.evidence.metric == metric.name);
        if let Some(index) = self.metrics.iter().rposition(|metric| !is_checked(metric)) {
            self.metrics.remove(index);
            return true;
        }
        if self.environment.as_ref().is_some_and(|it| json(it).len() > MAX_ENTRY_BYTES / 2) {
            self.environment = None;
            return true;
        }
        self.causes.take().is_some()
            || self.images.pop().is_some()
            || self.metrics.pop().is_some()
            || self.checks.pop().is_some()
            || self.warnings.pop().is_some()
            || self.findings.pop().is_some()
    }

    /// Returns whether the run has tested the system, and has succeeded.
    pub fn is_success(&self) -> bool {
        self.verdict.phase == RunPhase::Succeeded && self.verdict.reason != Reason::DryRunSucceeded
    }

    /// Returns the findings of a failed run, without its gaps.
    pub fn defects(&self) -> impl Iterator<Item = &Finding> {
        let all = if self.verdict.phase == RunPhase::Failed { &self.findings[..] } else { &[] };
        all.iter().filter(|finding| !finding.kind.is_gap())
    }

    /// Returns whether this run has the first finding of another one. Entries without findings are compared by the cause of their verdicts.
    pub fn shares_failure_of(&self, other: &Self) -> bool {
        match other.defects().next() {
            Some(first) if self.defects().next().is_some() => self.defects().any(|it| it.id == first.id),
            _ => self.failure().is_some() && self.failure() == other.failure(),
        }
    }

    /// Returns the kind of the failure, or `None` unless the run has failed.
    pub fn failure(&self) -> Option<FailureKind<'_>> {
        (self.verdict.phase == RunPhase::Failed).then_some(match &self.verdict.cause {
            Cause::Other => FailureKind::Reason(&self.verdict.reason),
            cause => FailureKind::Part(cause),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        checkpoint::{CheckStatus, Evidence, Outcome},
        records::samples,
    };

    #[test]
    fn long_entry_keeps_checked_metrics_and_parameters() {
        let mut summary = samples::summary();
        let metric = |index| MetricSummary { name: format!("steps.s.outputs.o{index}"), ..MetricSummary::default() };
        summary.metrics.extend((0..600).map(metric));
        summary.checks.push(CheckResult {
            status: CheckStatus { name: "last".into(), outcome: Outcome::Succeeded, message: String::new() },
            evidence: Evidence { metric: metric(599).name, ..Evidence::default() },
        });
        let line = HistoryEntry::from(&summary).into_line();
        assert!(line.len() <= MAX_ENTRY_BYTES && line.lines().count() == 1);
        let read = serde_json::from_str::<HistoryEntry>(&line).unwrap().to_summary();
        assert_eq!((read.metrics.first(), read.metrics.last()), (summary.metrics.first(), summary.metrics.last()));
        assert_eq!(
            (read.verdict, read.checks, read.environment),
            (summary.verdict, summary.checks, summary.environment)
        );
    }
}
