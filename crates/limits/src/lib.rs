//! Limits that tenants share, so that none of them can use up the operator, and the clock.
//!
//! This crate may use `soak-api`, for the sizes of objects. It sends no requests.

pub mod clock;
pub mod fair;
pub mod log_limit;
pub mod memory;
