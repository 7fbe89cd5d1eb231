//! Commands that run the examples and check their results.

pub(crate) mod batch;
pub(crate) mod bugs;
pub(crate) mod ci_soak;
pub(crate) mod etcd_restart;
pub(crate) mod example;
pub(crate) mod first_soak;
pub(crate) mod generated_soak;
pub(crate) mod hub_switchover;
pub(crate) mod leaks;
pub(crate) mod manifests;
pub(crate) mod nights;
pub(crate) mod others;
mod pace;
pub(crate) mod raft;
pub(crate) mod real_faults;
pub(crate) mod release;
pub(crate) mod search;
pub(crate) mod soak;
pub(crate) mod web_service;

/// Names that `cargo xtask example` accepts.
pub const NAMES: [&str; 7] = [
    etcd_restart::NAME,
    raft::NAME,
    ci_soak::NAME,
    hub_switchover::NAME,
    web_service::NAME,
    search::NAME,
    nights::NAME,
];
