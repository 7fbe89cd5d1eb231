//! Tests of times and timeouts.

pub(crate) mod clock_skew;
pub(crate) mod injection_timing;
mod long_runs;
pub(crate) mod long_steps;
mod outages;
