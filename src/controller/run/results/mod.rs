//! Results of a run: records, summary and provenance, without the values of Secrets.
//!
//! This folder may use the context, the cache and the [`files`](super::files) of a run, and `soak-store`.

pub(crate) mod definitions;
mod evidence;
pub(crate) mod history;
mod inspectors;
pub(crate) mod keepers;
pub(crate) mod logs;
pub(crate) mod provenance;
pub(crate) mod records;
pub(crate) mod stores;
pub(crate) mod summary;
