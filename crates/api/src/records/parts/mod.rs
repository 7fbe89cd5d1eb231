//! Parts that the records of sections and the summary share.

mod evidence;
mod inspection;
mod load;
mod monitor;
mod provenance;

pub use evidence::{EventRecord, EvidenceRecord, MatchedLine, PodContainerRecord, PodRecord};
pub use inspection::{Collection, InspectionRecord, ProfileRecord, Profiling, SiteRecord};
pub use load::{FaultImpact, Figures, LoadRecord, PointRecord, RequestsRecord};
pub use monitor::{AlertRecord, BucketRecord, MonitorRecord, SeriesRecord};
pub use provenance::{CrdVersion, ObjectState, Provenance, Snapshot, SnapshotTrigger};
