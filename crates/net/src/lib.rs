//! Connections to clusters, HTTP servers and record stores, and the clock.
//!
//! This crate does not depend on steps and faults. Start reading in [`cluster`].

pub mod cluster;
pub mod request;
