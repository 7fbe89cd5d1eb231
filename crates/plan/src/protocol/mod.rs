//! Observations that controllers pass to the engine, and effects that the engine requests.
//!
//! This folder contains data. It may use the parsed specs, but decides nothing.

pub mod effect;
pub mod injection;
pub mod observations;
