//! Thread that keeps a fault active.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use soak_api::status::injection::FaultFigures;

pub(crate) struct Background {
    is_stopping: Arc<AtomicBool>,
    thread: JoinHandle<io::Result<FaultFigures>>,
}

impl Background {
    /// Starts `work`, whose argument tells it to revert the fault and to return.
    pub(crate) fn start(
        work: impl FnOnce(&dyn Fn() -> bool) -> io::Result<FaultFigures> + Send + 'static,
    ) -> io::Result<Self> {
        let is_stopping = Arc::<AtomicBool>::default();
        let flag = is_stopping.clone();
        let thread =
            thread::Builder::new().name("fault".into()).spawn(move || work(&|| flag.load(Ordering::Relaxed)))?;
        Ok(Self { is_stopping, thread })
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Ends the fault, and returns its figures.
    pub(crate) fn stop(self) -> io::Result<FaultFigures> {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.thread.join().unwrap_or_else(|_| Err(io::Error::other("the thread of the fault panicked")))
    }
}
