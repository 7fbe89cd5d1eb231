//! Mechanisms that inject, check and revert the fault that a journal entry describes. Several kinds share each of them.
//!
//! This folder may use the context of a fault.

mod canary;
pub(crate) mod container;
pub(crate) mod created;
pub(crate) mod deletion;
pub(crate) mod dose;
pub(crate) mod fields;
pub(crate) mod fill;
pub(crate) mod helper;
pub(crate) mod helper_pod;
pub(crate) mod network_container;
pub(crate) mod network_policy;
pub(crate) mod restore;
pub(crate) mod revisions;
pub(crate) mod rollback;
pub(crate) mod toxic;
