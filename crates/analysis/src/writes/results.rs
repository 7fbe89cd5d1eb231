//! Results that leave a worker. They have times and counts, but no ID. Times are milliseconds since 1970.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::load::{Tick, is_default};

/// Writes with one name in one tick.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WriteTick {
    /// Number of writes that the service has acknowledged.
    #[serde(skip_serializing_if = "is_default")]
    pub acknowledged: u32,
    /// Number of acknowledged writes that the worker has deleted, or that were gone.
    #[serde(skip_serializing_if = "is_default")]
    pub removed: u32,
    /// Number of this worker's writes that have been missing for a while, if it has changed.
    pub missing: Option<u32>,
    /// Time at which the newest job was sent that has just finished.
    pub finished_job: Option<i64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub audits: Vec<Audit>,
    /// Reason why the worker has stopped these writes.
    pub untested: Option<Untested>,
}

/// Fact about one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audit {
    /// Time at which it was sent.
    pub at: i64,
    pub fate: Fate,
}

/// Result of the reads of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// The read right after a success other than 202 has missed it, and a later one has found it.
    Delayed,
    /// The write still exists.
    Kept,
    /// A read has found the write, and it has disappeared since.
    Vanished,
    /// The write is a minute old, and a read has found it right after one that missed it.
    Alternating,
    /// The write is at least a minute old, and no read has ever found it.
    Lost,
    /// The list has had this number of items with its token.
    Listed(u8),
}

/// Reason why writes can't be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Untested {
    /// The service has rejected them with this status.
    Rejected(u16),
    /// No read has returned them.
    Unreadable,
}

impl WriteTick {
    /// Maximum number of writes that a worker follows at the same time.
    pub const MAX_OPEN: usize = 1_000;

    pub(crate) fn is_valid(&self) -> bool {
        self.audits.len() <= 3 * Self::MAX_OPEN
            && self.finished_job.is_none_or(Tick::is_time)
            && self.audits.iter().all(|audit| Tick::is_time(audit.at))
    }
}
