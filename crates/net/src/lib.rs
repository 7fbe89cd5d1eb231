//! Connections to clusters and HTTP servers.
//!
//! This crate may use `soak-limits` and `soak-api`. It knows no steps and no faults. Start reading in [`cluster`].

pub mod cluster;
pub mod isolation;
pub mod networks;
pub mod request;
