//! Parts that the controllers of schedules and searches share. Both own runs, and wait for their effects within the reconcile.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no controller.

mod cache;
mod owned_runs;
mod run_client;

use std::time::Duration;

pub(super) use cache::{BACKOFF, OwnerCache, Task};
pub(super) use owned_runs::OwnedRuns;
pub(super) use run_client::RunClient;

/// Maximum number of objects of a kind that are reconciled concurrently. One namespace gets at most half of them.
pub(super) const MAX_CONCURRENT_RECONCILES: usize = 16;
/// Delay before the next reconcile while the watch has not returned all runs.
pub(super) const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(100);
