//! Differences between two states of an object, the merge that reverts them, and their field managers.
//!
//! This folder works on JSON, and may use no parsed spec.

pub mod fields;
pub mod managers;
pub(crate) mod merge;
pub(crate) mod unchanged_fields;
