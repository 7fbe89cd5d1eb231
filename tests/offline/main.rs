//! Tests of files in this repository that need no cluster.
#![allow(clippy::unwrap_used, clippy::panic)]

mod chart;
#[path = "../support/command_names.rs"]
mod command_names;
mod dashboards;
mod gitops;
mod pod_security;
mod reference;
#[path = "../support/release.rs"]
mod release;
mod releases;
mod upgrade;
