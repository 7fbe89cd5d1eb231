//! Threads outside the runtime, so that a long expression of one tenant delays no other work.

use std::{num::NonZero, thread, time::Duration};

use rustix::process::nice;
use tokio::runtime::Handle;

use soak_limits::LIMITS;

/// Returns the default number of worker threads. With two per processor, threads remain for reverts while others parse large inputs.
pub(super) fn default_workers() -> usize {
    2 * thread::available_parallelism().map_or(1, NonZero::get).max(2)
}

/// Wakes an idle worker thread several times per second. If the worker that polls sockets and timers starts a long task, tokio does not
/// wake another worker. One tenant could then block all reverts and the health probes.
pub(super) fn keep_workers_awake(runtime: Handle) {
    const INTERVAL: Duration = Duration::from_millis(250);
    thread::spawn(move || {
        loop {
            thread::sleep(INTERVAL);
            runtime.spawn(async {});
        }
    });
}

/// Increment of the nice value of these threads. Compared with other threads, they get a tenth of the processor time.
const LOW_PRIORITY: i32 = 10;

/// Runs a long operation on a thread with a low priority, so that reconciles don't wait for a processor.
pub(super) fn run_with_low_priority(work: &mut (dyn FnMut() + Send)) {
    // If the priority can't be lowered, the operation runs with the normal priority.
    LIMITS.long_operations.run(|| _ = nice(LOW_PRIORITY), work);
}
