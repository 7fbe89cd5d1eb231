//! Results of loads. Workers print them as [`Tick`]s, and the engine adds them up. Each type can be merged, so the totals don't depend on
//! the number of workers or on the order of their ticks.
//!
//! This folder may use the rest of the crate.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

mod address;
mod condition;
mod histogram;
mod messages;
mod names;
mod tally;
mod threshold;
mod tick;
mod timeline;
mod values;
mod warning;

pub use address::is_public;
pub use histogram::Histogram;
pub use messages::FailureMessages;
pub use names::{path_of, select, with_method};
pub(crate) use tally::MAX_CAUSES;
pub use tally::{MAX_NAMES, OTHER, SCRIPT, Tally, add_cause, cause};
pub use threshold::{Judgment, MAX_THRESHOLDS, Threshold};
pub use tick::{End, Tick, TimeSpan, Tolerated, Totals};
pub use timeline::{Point, Timeline};
pub use values::Values;
pub use warning::Warning;

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
