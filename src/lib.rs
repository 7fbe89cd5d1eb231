//! Controllers, telemetry and process of the operator.
//!
//! A controller observes the cluster, asks the engine for a decision, stores the status and performs the effects. Start
//! reading in `controller/driver/machine.rs`. `docs/development/architecture.md` shows how the crates depend on each other.

pub mod controller;
pub mod process;
pub mod telemetry;
