//! Tests of times and timeouts.

mod claims;
pub(crate) mod clock_skew;
pub(crate) mod injection_timing;
mod long_runs;
pub(crate) mod long_steps;
mod outages;
mod repeated_injections;
