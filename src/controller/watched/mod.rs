//! Compact form of the operator's own resources in the caches of its watches.
//!
//! This folder may use no controller.

pub(crate) mod cached_object;
pub(crate) mod cached_run;
pub(crate) mod content;
pub(crate) mod raw_json;
