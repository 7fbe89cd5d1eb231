//! Content of responses: finds those with the data of another request, and those that have become empty.
//!
//! A body is a set of *facts*, of which only hashes are kept. A [`Checker`] learns the facts of the URLs of one operation, and compares
//! later responses with them. A mere change is never reported. The [`Content`] of a tick has the results.
//!
//! This folder may use the results of loads, and the names of fields in `release`.

mod checker;
mod facts;
mod known;
mod results;
#[cfg(test)]
mod tests;

pub use checker::{Checker, Learned, MIN_SAMPLES, Outcome, UrlId};
pub use facts::MAX_BYTES;
pub use results::{Content, Empty, MixUps};
