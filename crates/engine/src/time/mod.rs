//! Corrections of measured time: outages, delayed starts, and clocks that were wrong.
//!
//! This folder reads the state of a run, and changes only its times and their flags. It uses no other folder.

pub(crate) mod clock_skew;
pub(crate) mod delays;
pub(crate) mod outages;
