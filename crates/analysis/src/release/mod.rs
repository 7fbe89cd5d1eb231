//! Comparison of a release with the version before it. That version is measured more than once, and its periods show the noise.
//!
//! An [`Allowance`] compares one figure. [`compare`] applies it to the statuses and latencies of an [`Operation`], and also compares the
//! [`Shape`] of its bodies.
//!
//! This folder may use the results of loads.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

mod allowance;
mod comparison;
mod operation;
mod reader;
mod shape;

#[cfg(test)]
mod tests;

pub use allowance::Allowance;
pub use comparison::{Change, Comparison, Gap, MIN_REQUESTS, compare};
pub use operation::{Operation, Responses, is_about_operation};
pub(crate) use reader::is_name;
pub use shape::{Kind, Shape};
