//! Streams of logs, artifacts of steps, and their uploads.
//!
//! This folder may use the context of a run, the redaction and `soak-store`.

pub(crate) mod artifacts;
pub(crate) mod streams;
pub(crate) mod uploads;
