//! Execution of steps, faults and monitors.
//!
//! Each kind of step or fault has its own file. These functions only execute what the engine decides. Start reading in [`steps`].
//!
//! This crate may use `soak-plan`, `soak-net` and `soak-helper`, but not the engine.

pub mod connection;
mod declared_containers;
mod dry_run;
mod ephemeral;
pub mod evidence;
pub mod faults;
mod injection_error;
mod injection_limits;
mod log_lines;
pub mod monitors;
mod pull_secrets;
pub mod steps;

pub use dry_run::try_pod;
