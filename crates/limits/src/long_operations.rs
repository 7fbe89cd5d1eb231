//! Work that needs a CPU for a long time, such as a slow expression or the plan of a test.

use std::{panic::resume_unwind, thread, time::Instant};

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::fair::{FairSemaphore, NAMESPACE};
use soak_api::limits::STACK;

/// Threads for long operations. Only such a thread has a permit. It has no runtime, so it can't wait for a second one.
pub struct LongOperations {
    threads: FairSemaphore,
    /// Start times of the running operations.
    running: Mutex<Vec<Instant>>,
}

impl LongOperations {
    /// Creates a limit of this number of threads for all namespaces together.
    pub fn new(threads: usize) -> Self {
        Self { threads: FairSemaphore::new(threads), running: Mutex::default() }
    }

    /// Executes work on its own thread, as soon as the namespace of the current task gets one. Another thread executes the other tasks of
    /// the current thread in this time. `prepare` runs first on the new thread.
    ///
    /// Outside of the runtime, and so within another long operation, the current thread executes the work at once.
    pub fn run(&self, prepare: fn(), work: &mut (dyn FnMut() + Send)) {
        let runtime = Handle::try_current().ok().filter(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread);
        let Some(runtime) = runtime else { return work() };
        tokio::task::block_in_place(|| {
            let namespace = NAMESPACE.try_with(Clone::clone).unwrap_or_default();
            let _permit = runtime.block_on(self.threads.acquire(&namespace));
            let _running = Running::start(self);
            let work = || {
                prepare();
                work();
            };
            let result = thread::scope(|scope| {
                let thread = thread::Builder::new().stack_size(STACK).spawn_scoped(scope, work);
                thread.expect("the process can start a thread").join()
            });
            result.unwrap_or_else(|panic| resume_unwind(panic));
        });
    }

    /// Returns the start time of the oldest running operation.
    pub fn oldest_start(&self) -> Option<Instant> {
        self.running.lock().iter().min().copied()
    }
}

/// Entry of a running operation. Dropping it removes the entry.
struct Running<'a> {
    operations: &'a LongOperations,
    started_at: Instant,
}

impl<'a> Running<'a> {
    fn start(operations: &'a LongOperations) -> Self {
        let started_at = Instant::now();
        operations.running.lock().push(started_at);
        Self { operations, started_at }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let mut running = self.operations.running.lock();
        if let Some(index) = running.iter().position(|at| *at == self.started_at) {
            running.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::task::JoinSet;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_nested_operations_finish() {
        let operations = Arc::new(LongOperations::new(2));
        let tasks: JoinSet<bool> = (0..200)
            .map(|_| {
                let operations = operations.clone();
                async move {
                    let mut is_listed = false;
                    let mut inner = || is_listed = operations.oldest_start().is_some();
                    operations.run(|| {}, &mut || operations.run(|| {}, &mut inner));
                    is_listed
                }
            })
            .collect();
        assert_eq!(tasks.join_all().await, [true; 200]);
        assert_eq!(operations.oldest_start(), None);
    }
}
