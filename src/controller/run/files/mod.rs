//! Logs and artifacts of steps, and their uploads.
//!
//! This folder may use the context and the cache of a run, and `soak-store`.

pub(crate) mod artifacts;
pub(crate) mod logs;
pub(crate) mod streams;
pub(crate) mod uploads;
