//! Parsed phases and steps, with the steps that other fields add to them.

pub(super) mod fault_loads;
pub(super) mod for_each;
pub(super) mod injections;
pub(super) mod phase;
mod repairs;
pub(super) mod step;
pub(super) mod timeouts;

pub use fault_loads::{LoadRecovery, clients_faults};
pub use for_each::StepItem;
pub use phase::{PhasePlan, StepGroup};
pub use repairs::RepairRole;
pub use step::{AssertionPlan, InjectionTiming, StepPlan};
