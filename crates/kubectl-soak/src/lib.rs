//! The kubectl plugin `kubectl soak` and the reports on runs.
//!
//! This crate may use `soak-plan`, `soak-store`, `soak-net` and `soak-load`, but neither the engine nor the actions.

mod access;
mod archive;
mod cluster;
pub mod commands;
mod credentials;
mod error;
mod init;
mod input;
mod output;
pub mod report;
