//! Functions and operators that expressions can use.
//!
//! This folder may use the budget of an evaluation, but not the static checks.

pub(crate) mod environment;
pub(crate) mod operands;
pub(crate) mod pattern;
pub(crate) mod quantity;
pub(crate) mod readiness;
