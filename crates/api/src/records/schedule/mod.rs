//! History of a schedule, which outlives its runs.

mod entry;
mod entry_causes;
mod recurrence;

pub use entry::{FailureKind, HistoryEntry, MAX_ENTRY_BYTES};
pub use entry_causes::EntryCauses;
pub use recurrence::{EarlierRun, InputChange, InputKind, Occurrence, Recurrence};
