//! Threads outside the runtime, so that a long expression of one tenant delays no other work.

use std::{num::NonZero, panic::resume_unwind, thread, time::Duration};

use rustix::process::nice;
use tokio::runtime::{Handle, RuntimeFlavor};

use soak_limits::{LIMITS, fair::NAMESPACE};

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

/// Runs a long operation on a thread with a low priority, so that reconciles don't wait for a processor. Another
/// thread executes the other tasks of the current thread in this time.
pub(super) fn run_with_low_priority(work: &mut (dyn FnMut() + Send)) {
    let runtime = Handle::try_current().ok().filter(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread);
    // A long operation can contain further long operations. Its thread has no runtime, so they don't wait for a second
    // permit.
    let Some(runtime) = runtime else { return work() };
    tokio::task::block_in_place(|| {
        let namespace = NAMESPACE.try_with(Clone::clone).unwrap_or_default();
        let _processor = runtime.block_on(LIMITS.long_operations.acquire(&namespace));
        let work = || {
            // If the priority can't be lowered, the operation runs with the normal priority.
            let _ = nice(LOW_PRIORITY);
            work();
        };
        thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| resume_unwind(panic));
    });
}
