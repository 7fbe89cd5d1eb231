//! Tests with programs that take minutes to build. `cargo xtask test integrations` runs them.

mod argo_rollouts;
mod collector;
