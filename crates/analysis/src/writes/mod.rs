//! Writes that a worker reads back: their tokens, the IDs and lists in the responses, and the results that leave the worker.
//!
//! This folder may use the results of loads.

mod ids;
mod lists;
mod results;
#[cfg(test)]
mod tests;
mod token;

pub use ids::IdSource;
pub use lists::{Item, Pager};
pub use results::{Audit, Fate, Untested, WriteTick};
pub use token::Tokens;

/// Placeholder for the unique string of a write.
pub const TOKEN: &str = "{token}";
/// Placeholder for the ID that the service has given to a write.
pub const ID: &str = "{id}";
