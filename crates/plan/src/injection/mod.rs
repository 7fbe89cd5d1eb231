//! Parsed injections, and the observations and effects that the controller exchanges with the engine.
//!
//! This folder may use `soak-expr` and [`patch`](crate::patch).

mod claims;
mod forbidden_times;
mod network;
mod plan;

pub use claims::{
    ActiveInjection, Claim, claims, find_conflict, find_deleted_owner, find_overlap, find_restoring_injection,
};
pub use forbidden_times::ForbiddenTime;
pub use network::NetworkMechanism;
pub use plan::{InjectionPlan, ProbePlan, SystemState, TargetCount, TargetPlan, choose, draw};
