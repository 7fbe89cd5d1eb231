//! Access to the objects of steps, which several kinds share.
//!
//! This folder may use the context of a step, but no kind.

pub(crate) mod create;
pub(crate) mod manifest;
pub(crate) mod object;
pub(crate) mod tracked_objects;
