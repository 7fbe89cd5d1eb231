//! Steps, faults and monitors, and the programs that they run in pods.
//!
//! Each kind of step or fault has its own file. These functions only execute what the engine decides. Start reading in [`steps`].

mod declared_containers;
pub mod faults;
pub mod monitors;
pub mod steps;
