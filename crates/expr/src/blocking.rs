//! Execution of slow work without blocking other tasks.
//!
//! An expression can use all of [`MAX_COST`](super::MAX_COST), which takes tenths of a second. The operator reconciles all runs on a few
//! threads, so it sets a runner that executes such work without blocking them.

use std::sync::OnceLock;

/// Executes the work exactly once before it returns.
pub type BlockingRunner = fn(&mut (dyn FnMut() + Send));

static RUNNER: OnceLock<BlockingRunner> = OnceLock::new();

/// Sets the runner for slow work. Only the first call has an effect.
pub fn set_runner(runner: BlockingRunner) {
    let _ = RUNNER.set(runner);
}

/// Executes work that can take long.
pub fn run_blocking<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let Some(runner) = RUNNER.get() else { return work() };
    let (mut work, mut result) = (Some(work), None);
    runner(&mut || result = work.take().map(|work| work()));
    result.expect("runners execute the work before they return")
}
