//! Corrections of measured time: outages, and clocks that were wrong.
//!
//! This folder may use no state machine.

pub(crate) mod clock_skew;
pub(crate) mod outages;
