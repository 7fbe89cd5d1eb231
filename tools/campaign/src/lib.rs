//! Fault campaign: the operator runs behind a proxy that injects scripted faults, and a checker examines the results.
//!
//! A *session* runs the reference workload once in a new namespace. It records the operator's requests in the proxy, and all versions of
//! the objects with an independent watch. The checker examines both histories without code of the operator. A *campaign* runs many
//! sessions, whose scripts depend only on their seeds (docs/development/reliability.md).

pub mod api;
pub mod campaign;
pub mod checker;
pub mod history;
pub mod injections;
pub mod names;
pub mod process;
pub mod proxy;
pub mod script;
pub mod session;
pub mod state;
pub mod stream;
pub mod targets;
pub mod tls;
pub mod user;
pub mod watcher;
pub mod workload;
