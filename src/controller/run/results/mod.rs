//! Results of a run: records, summary and provenance, without the values of Secrets.
//!
//! This folder may use the context and the cache of a run, and `soak-store`.

pub(crate) mod provenance;
pub(crate) mod records;
pub(crate) mod redaction;
pub(crate) mod stores;
pub(crate) mod summary;
