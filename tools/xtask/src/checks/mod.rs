//! Groups of `cargo xtask test`.

pub(crate) mod audit;
pub(crate) mod faults;
mod installation;
mod integrations;
mod kernel;
pub(crate) mod linters;
pub(crate) mod mutants;
mod nodes;
mod queue;
pub(crate) mod suite;
mod summary;
pub(crate) mod text;
mod windows;
