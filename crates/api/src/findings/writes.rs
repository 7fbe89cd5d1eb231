//! Writes that a load has read back.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use soak_analysis::writes::Untested;

/// Results of the writes with one name.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct WriteResults {
    /// Method and path, such as `POST /items`.
    pub title: String,
    /// Whether each write is a job, which must finish.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_job: bool,
    /// Reason why they couldn't be checked.
    pub untested: Option<Untested>,
    /// Number of writes that the service has acknowledged.
    pub acknowledged: u64,
    /// Number of those that were deleted, or were gone.
    pub removed: u64,
    /// Number of those that no read has found yet.
    pub missing: u32,
    /// Number of those that were still there at their last read.
    pub kept: u64,
    /// Greatest age of these.
    pub kept_seconds: f64,
    /// Number of these that were older than a replacement of all pods.
    pub kept_by_new_pods: u64,
    /// Number of writes that have vanished, or never appeared, without a fault or new pods. The service may delete items by itself.
    pub expired: u64,
    /// Writes around a fault that no read has ever found.
    pub lost: Option<AffectedWrites>,
    /// Writes that have vanished while pods were replaced.
    pub wiped: Option<AffectedWrites>,
    /// Smallest age of these.
    pub wiped_seconds: Option<f64>,
    /// Whether a write that is newer than these was still there.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_newer: bool,
    /// Old writes that one read has missed and the next one has found.
    pub alternating: Option<AffectedWrites>,
    /// Writes that the read right after their success has missed.
    pub delayed: Option<AffectedWrites>,
    /// Number of writes without a fault that the list has shown.
    pub listed: u64,
    /// Largest number of items that one of these had in the list.
    pub usual_items: u8,
    /// Writes around a fault by their number of items in the list, if that is above one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<(u8, AffectedWrites)>,
}

/// Writes with the same fate.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct AffectedWrites {
    /// Number of writes.
    pub count: u64,
    /// Time of the first one.
    pub first_at: DateTime<Utc>,
    /// Fault as `PHASE/STEP`, or the phase, that has affected the first one.
    pub during: Option<String>,
}

impl AffectedWrites {
    /// Returns the sum of both, with the earlier first write.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        let count = self.count.saturating_add(other.count);
        Self { count, ..if self.first_at <= other.first_at { self } else { other } }
    }
}

impl WriteResults {
    /// Number of writes from which a fate is no accident, such as a deletion by a colleague.
    const MIN_COUNT: u64 = 3;
    /// Number of listed writes from which their number of items is usual.
    const MIN_LISTED: u64 = 10;

    /// Returns the writes that were never stored, if others were and none has disappeared for another reason.
    pub fn certain_losses(&self) -> Option<&AffectedWrites> {
        self.lost.as_ref().filter(|_| self.expired == 0 && self.kept > 0)
    }

    /// Returns the writes that only the replaced pods had. Others must have reached the same age, and newer ones must be there.
    pub fn certain_wipe(&self) -> Option<&AffectedWrites> {
        let is_certain = self.expired == 0 && self.has_newer && self.wiped_seconds <= Some(self.kept_seconds);
        self.wiped
            .as_ref()
            .filter(|wiped| is_certain && wiped.count >= Self::MIN_COUNT.max(self.kept_by_new_pods.saturating_mul(4)))
    }

    /// Returns the writes that only some pods have.
    pub fn certain_alternation(&self) -> Option<&AffectedWrites> {
        self.alternating.as_ref().filter(|writes| writes.count >= Self::MIN_COUNT)
    }

    /// Returns whether the list has shown enough writes to tell a duplicate.
    pub const fn can_show_duplicates(&self) -> bool {
        self.listed >= Self::MIN_LISTED
    }

    /// Returns the writes with more items than any without a fault.
    pub fn duplicates(&self) -> Option<AffectedWrites> {
        let unusual = self.copies.iter().filter(|(items, _)| *items > self.usual_items);
        unusual.map(|(_, writes)| writes.clone()).reduce(AffectedWrites::join).filter(|_| self.can_show_duplicates())
    }
}
