//! Commands that run the examples and check their results.

pub(crate) mod ci_soak;
pub(crate) mod example;
pub(crate) mod first_soak;
pub(crate) mod hub_switchover;
pub(crate) mod manifests;
pub(crate) mod raft;
pub(crate) mod web_service;
