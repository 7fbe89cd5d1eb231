//! Tests of runs that wait for a user or for another run.

pub(crate) mod hold;
pub(crate) mod mutex;
pub(crate) mod suspension;
