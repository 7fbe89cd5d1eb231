//! Kinds of faults, one in each file. A kind returns a journal entry for each target.
//!
//! This folder may use the ways to [`revert`](super::revert).

mod clients;
pub(crate) mod delete;
pub(crate) mod dns;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod patch;
pub(crate) mod pod_kill;
pub(crate) mod process;
pub(crate) mod resource;
pub(crate) mod scale;
pub(crate) mod stress;
pub(crate) mod toxiproxy;
pub(crate) mod volume_fill;
