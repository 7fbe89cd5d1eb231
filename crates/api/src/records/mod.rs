//! Records of sections and summaries of run attempts, as JSON with a bounded size.
//!
//! Each record names its schema and version in the field `schema`. `docs/schemas` has the JSON Schemas.
//!
//! This folder may use the checkpoint, from which records are created.

mod blame;
mod from_status;
mod history;
mod index;
mod meaning;
mod measurements;
mod parts;
mod record;
mod schedule;
mod summary;
mod text;

#[cfg(any(test, feature = "samples"))]
pub mod samples;

pub use blame::{Blame, BlameReader};
pub use history::{CycleHistory, FaultCounts, Period};
pub use index::{Index, IndexSchema, IndexedFile};
pub use meaning::{NO_WORK, WORKING_SET, find_untested, only_watches};
pub use measurements::MetricValues;
pub use parts::*;
pub use record::{
    ArtifactRecord, ArtifactsRecord, ContainerRecord, CycleRecord, CycleSchema, Environment, LogRecord, PhaseRecord,
    RunRef, SkippedFileRecord, StepRecord,
};
pub use schedule::*;
pub use summary::{MAX_IMAGES, MetricSummary, SectionSummary, SuccessRate, SummaryRecord, SummarySchema, Verdict};
pub use text::{MAX_RECORD_BYTES, RecordText, digest, schemas};
