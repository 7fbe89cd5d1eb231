//! The few parts of a summary that an entry of a history keeps, so that its sentence names the same cause as the report.

use serde::{Deserialize, Serialize};

use crate::checkpoint::{CycleSummary, Outcome, RunPhase};
use crate::records::{AlertRecord, MonitorRecord, SectionSummary, SummaryRecord};

/// Maximum number of failed cycles in an entry.
const MAX_CYCLES: usize = 5;

/// Failures of a run, with their alerts and lines of logs.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EntryCauses {
    /// Result of the setup.
    pub setup: Option<SectionSummary>,
    /// Result of the cleanup.
    pub cleanup: Option<SectionSummary>,
    /// Latest failed cycles, oldest first.
    pub failed_cycles: Vec<CycleSummary>,
    /// Latest alert of each of these cycles that an alert has failed.
    pub alerts: Vec<AlertRecord>,
    /// Name, kind and first matched line of each monitor.
    pub monitors: Vec<MonitorRecord>,
}

impl EntryCauses {
    /// Returns the causes of a failed run.
    pub(super) fn of(summary: &SummaryRecord) -> Option<Self> {
        if summary.verdict.phase != RunPhase::Failed {
            return None;
        }
        let mut failed_cycles = summary.recent_cycles.clone();
        failed_cycles.retain(|cycle| cycle.outcome == Outcome::Failed);
        failed_cycles.drain(..failed_cycles.len().saturating_sub(MAX_CYCLES));
        let causes = failed_cycles.iter().filter_map(|cycle| Some(&cycle.failure.as_ref()?.cause));
        let alerts =
            causes.filter_map(|cause| summary.alerts.iter().rfind(|it| cause.is_alert(&it.monitor, &it.alert)));
        let mut alerts: Vec<AlertRecord> = alerts.cloned().collect();
        alerts.dedup();
        let compact = |monitor: &MonitorRecord| MonitorRecord {
            name: monitor.name.clone(),
            kind: monitor.kind,
            lines: monitor.lines.first().cloned().into_iter().collect(),
            ..MonitorRecord::default()
        };
        let monitors = summary.monitors.iter().map(compact).collect();
        Some(Self { setup: summary.setup.clone(), cleanup: summary.cleanup.clone(), failed_cycles, alerts, monitors })
    }
}
