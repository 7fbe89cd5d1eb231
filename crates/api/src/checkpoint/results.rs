//! Results of the finished sections of a run: counts, distributions and the records that are stored.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Failure, Outcome, is_zero, section::SectionKind};
use soak_analysis::Series;

/// Number of cycles by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CycleCounts {
    /// Number of finished cycles. A cycle counts after its record is stored.
    pub completed: u32,
    /// Number of successful cycles.
    pub succeeded: u32,
    /// Number of failed cycles.
    pub failed: u32,
    /// Number of cycles that were stopped before they had a result.
    pub inconclusive: u32,
    /// Number of failed cycles since the last successful one.
    pub consecutive_failures: u32,
    /// Number of failed cycles whose failure was transient.
    #[serde(default)]
    pub transient_failures: u32,
    /// Number of failed cycles whose failure occurred during an injected fault or the recovery from it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failures_during_faults: u32,
}

/// Summary of a finished cycle.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "CycleSummary")]
pub struct CycleSummary {
    /// Number of the cycle.
    pub number: u32,
    /// Outcome of the cycle: `Succeeded`, `Failed` or `Inconclusive`.
    pub outcome: Outcome,
    /// Reason and message of the failure, as `REASON: MESSAGE`. Empty if the cycle succeeded.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Failure of the cycle. Unset if it succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// Time at which the cycle started.
    pub started_at: DateTime<Utc>,
    /// Duration of the cycle in milliseconds.
    pub duration_milliseconds: i64,
    /// Digest of the record.
    pub digest: String,
}

/// Distribution of a duration in seconds, or of a numeric output, over all cycles.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Metric {
    /// Name of the metric: `cycle`, `phases.NAME` or `steps.NAME.outputs.OUTPUT`.
    pub name: String,
    /// Sketch of the distribution, encoded as a string.
    pub sketch: String,
    /// Mean of each cycle over time, encoded as a string.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub series: String,
}

impl Metric {
    /// Number of time intervals of the series.
    const BUCKETS: usize = 24;

    /// Returns the series. One that can't be parsed starts again.
    pub fn series(&self) -> Series {
        Series::from_text(&self.series, Self::BUCKETS)
            .filter(|it| !it.is_empty())
            .unwrap_or_else(|| Series::new(Self::BUCKETS, 1_000))
    }
}

/// Identifies the record of a section within a run attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct RecordRef {
    /// Kind of the section: `Setup`, `Cycle` or `Cleanup`.
    pub section: SectionKind,
    /// Number of the cycle. Zero for the setup and the cleanup.
    pub cycle: u32,
}

/// Record in a ConfigMap that is not in the object store yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingRecord {
    /// Section and cycle of the record.
    #[serde(flatten)]
    pub record: RecordRef,
    /// Digest of the record. Tenants can replace the ConfigMap, but not the status. Empty if format 1 has stored the record.
    #[serde(default)]
    pub digest: String,
}

/// Stored records of a run attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredRecords {
    /// Numbers of the successful cycles whose records are stored, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub succeeded: Vec<u32>,
    /// Numbers of the other cycles whose records are stored, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<u32>,
    /// Digest of the summary. Unset until it is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Records in ConfigMaps that are not in the object store yet, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_upload: Vec<PendingRecord>,
}
