//! Parsed injections, and the observations and effects that the controller exchanges with the engine.

mod claims;
pub mod fields;
pub mod managers;
mod merge;
mod observations;
mod plan;
mod unchanged_fields;

pub use claims::{
    ActiveInjection, Claim, claims, find_conflict, find_deleted_owner, find_overlap, find_restoring_injection,
};
pub use observations::{EntryObservation, InjectionEffect, InjectionObservations, RecoveryState, TargetSearch};
pub use plan::{InjectionPlan, ProbePlan, SystemState, TargetCount, TargetPlan, choose, draw};
