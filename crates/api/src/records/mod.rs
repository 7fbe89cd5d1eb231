//! Records of sections and summaries of run attempts, as JSON with a bounded size.
//!
//! Each record names its schema and version in the field `schema`. `docs/schemas` has the JSON Schemas.
//!
//! This folder may use the checkpoint, from which records are created.

mod blame;
mod bound;
mod entry;
mod entry_causes;
mod evidence;
mod from_status;
mod history;
mod index;
mod inspection;
mod load;
mod meaning;
mod measurements;
mod monitor;
mod provenance;
mod record;
mod recurrence;
mod schema;
mod summary;
mod text;

#[cfg(any(test, feature = "samples"))]
pub mod samples;
#[cfg(test)]
mod text_tests;

pub use blame::{Blame, BlameReader};
pub use entry::{FailureKind, HistoryEntry, MAX_ENTRY_BYTES};
pub use entry_causes::EntryCauses;
pub use evidence::{EventRecord, EvidenceRecord, MatchedLine, PodContainerRecord, PodRecord};
pub use history::{CycleHistory, FaultCounts, Period};
pub use index::{Index, IndexSchema, IndexedFile};
pub use inspection::{Collection, InspectionRecord, ProfileRecord, Profiling, SiteRecord};
pub use load::{FaultImpact, Figures, LoadRecord, PointRecord, RequestsRecord};
pub use meaning::{NO_WORK, WORKING_SET, describe_untested, find_untested, only_watches};
pub use measurements::MetricValues;
pub use monitor::{AlertRecord, BucketRecord, MonitorRecord, SeriesRecord};
pub use provenance::{CrdVersion, ObjectState, Provenance, Snapshot, SnapshotTrigger};
pub use record::{
    ArtifactRecord, ArtifactsRecord, ContainerRecord, CycleRecord, CycleSchema, Environment, LogRecord, PhaseRecord,
    RunRef, SkippedFileRecord, StepRecord,
};
pub use recurrence::{EarlierRun, InputChange, InputKind, Occurrence, Recurrence};
pub use schema::schemas;
pub use summary::{MAX_IMAGES, MetricSummary, SectionSummary, SuccessRate, SummaryRecord, SummarySchema, Verdict};
pub use text::{MAX_RECORD_BYTES, RecordText, digest};
