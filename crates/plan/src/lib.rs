//! Parsed specs, expressions, and the types in which the engine and the controllers exchange observations and effects.
//!
//! A spec is parsed once ([`Plan::parse`]). Afterwards, only the cluster can make it fail. Like the engine, this crate does no I/O
//! and reads no clock.

pub mod classify;
pub mod cron_schedule;
pub mod effect;
pub mod expr;
pub mod injection;
pub mod monitor;
pub mod names;
pub mod observations;
pub mod plan;
pub mod scope;
pub mod template;
pub mod trace;

pub use classify::FailureRules;
pub use effect::{Effect, ObjectEvent, ObjectEventType};
pub use names::{is_newer_than_status, object_key};
pub use observations::{
    ClusterObservation, MutexObservation, Observations, PodObservation, RecordObservation, StepKey, StepObservation,
    StepResult, UploadObservation, Validation, WorkerObservation, WorkerState,
};
pub use plan::{Plan, PlanError};
pub use scope::{explain_missing_output, scope, seed, step_scope};
