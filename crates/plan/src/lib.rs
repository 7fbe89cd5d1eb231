//! Parsed specs, and the types in which the engine and the controllers exchange observations and effects.
//!
//! A spec is parsed once ([`Plan::parse`]). Afterwards, only the cluster can make it fail. Like the engine, this crate does no I/O
//! and reads no clock.
//!
//! This crate may use `soak-expr`, `soak-analysis` and `soak-api`.

mod error;
pub mod injection;
pub mod monitor;
pub mod patch;
pub mod permissions;
pub mod protocol;
pub mod run;
pub mod schedule;
pub mod search;

pub use error::PlanError;
pub use protocol::effect::{Effect, ObjectEvent, ObjectEventType};
pub use protocol::observations::{
    ClusterObservation, MutexObservation, Observations, PodObservation, RecordObservation, StepKey, StepObservation,
    StepResult, UploadObservation, Validation, WorkerObservation, WorkerState,
};
pub use run::Plan;
pub use run::classify::FailureRules;
pub use run::names::{is_newer_than_status, object_key};
pub use run::scope::{explain_missing_output, scope, seed, step_scope};
