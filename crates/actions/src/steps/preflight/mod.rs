//! Checks of steps before the first cycle: permissions, references and server-side dry runs.
//!
//! This folder may use the kinds of steps. It changes nothing in a cluster.

pub(crate) mod dry_run;
pub(crate) mod permissions;
pub(crate) mod validate;
