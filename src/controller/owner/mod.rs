//! Parts that the controllers of schedules and searches share. Both own runs, and wait for their effects within the reconcile.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no controller.

mod cache;
mod owned_runs;
mod run_client;
mod store;

use std::time::Duration;

use kube::ResourceExt;

use super::{
    driver::{self, Turn},
    watched::{Cached, Watched},
};
use soak_limits::fair::FairSemaphore;

pub(super) use cache::{BACKOFF, OwnerCache, Task};
pub(super) use owned_runs::OwnedRuns;
pub(super) use run_client::RunClient;
pub(super) use store::reflect;

/// Maximum number of objects of a kind that are reconciled concurrently. One namespace gets at most half of them.
pub(super) const MAX_CONCURRENT_RECONCILES: usize = 16;
/// Delay before the next reconcile while the watch has not returned all runs.
pub(super) const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits for one of the permits, and for the memory of the object's spec.
pub(super) async fn acquire_turn<K: Watched>(permits: &FairSemaphore, cached: &Cached<K>) -> Turn {
    let namespace = cached.namespace().unwrap_or_default();
    let permit = permits.acquire(&namespace).await;
    let memory = driver::acquire_spec_memory(&namespace, cached.parsed_size()).await;
    Turn { namespace, _permits: vec![permit, memory] }
}
