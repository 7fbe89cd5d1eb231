//! Faults of processes, networks and resources. The tests observe the effect on the target, and that it ends with the fault.

mod connections;
mod effect;
pub mod fixture;
pub mod node;
mod pressure;
mod slow_network;
mod toxiproxy;
