//! Tests of checks and verdicts.

pub(crate) mod checks;
pub(crate) mod verdicts;
