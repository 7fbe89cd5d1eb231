//! The kubectl plugin `kubectl soak` and the reports on runs.

mod cluster;
pub mod commands;
mod input;
mod output;
pub mod report;
