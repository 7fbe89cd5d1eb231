//! Statuses as the API server stores them. Users and their tools read these fields.
//!
//! This folder may use the [`checkpoint`](crate::checkpoint), from which the status of a run is derived.

pub mod condition;
pub mod injection;
pub mod night;
pub mod run;
pub mod search;
pub mod test_plan;
