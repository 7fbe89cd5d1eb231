//! Tests of files in this repository that need no cluster.
#![allow(clippy::unwrap_used, clippy::panic)]

mod chart;
mod dashboards;
mod format_1;
mod gitops;
mod pull_request;
mod reference;
mod releases;
mod upgrade;
