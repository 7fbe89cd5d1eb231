//! Work before the first step of a run: its template, its plan, the validation and the baseline.
//!
//! This folder may use the context, the cache and the stored [`results`](super::results) of a run.

pub(crate) mod baseline;
pub(crate) mod plans;
pub(crate) mod template;
pub mod test;
pub(crate) mod validation;
