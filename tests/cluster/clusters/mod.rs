//! Runs, monitors and injections that use several clusters.
//!
//! The second cluster is the same API server, but the operator reaches it with a kubeconfig for another service account.

mod faults;
mod fixture;
mod monitors;
mod outage;
mod runs;
