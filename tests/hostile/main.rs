//! Attacks by a hostile tenant or server, with one module per part of the operator that is attacked.
//!
//! Each test performs one attack of `docs/explanation/security.md` and succeeds if the attack fails. Tests that need a cluster use the one
//! in `SOAK_TEST_KUBECONFIG`. `cargo xtask test hostile` runs all of them and prints their measurements.
#![allow(clippy::unwrap_used, clippy::panic)]

mod addresses;
mod barrage;
mod egress;
mod expansion;
mod fairness;
mod fuzz;
mod identity;
mod memory;
mod neighbor;
mod nesting;
mod planning;
mod plugin;
mod probes;
mod records;
mod sizes;
mod steps;
#[path = "../support/mod.rs"]
mod support;
