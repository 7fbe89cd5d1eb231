//! Steps as test cases, for CI systems.
//!
//! This folder may use the data of a report.

pub(crate) mod cases;
pub(crate) mod ctrf;
pub(crate) mod junit;
