//! Limits how many soaks share the machine, and spreads their starts.

use std::{
    num::NonZeroUsize,
    panic::resume_unwind,
    sync::mpsc::{self, Sender},
    thread,
    time::Duration,
};

/// Limits for jobs that run at the same time.
#[derive(Clone, Copy)]
pub struct Pace {
    pub at_once: NonZeroUsize,
    /// Shortest time between two starts. Services that restart together lose requests on a small machine.
    pub stagger: Duration,
}

/// Place of a running job. It becomes free also if the job panics.
struct Place(Sender<()>);

impl Drop for Place {
    fn drop(&mut self) {
        _ = self.0.send(());
    }
}

impl Pace {
    /// Starts the job for each item as soon as a place is free, and returns the results in the order of the items.
    pub fn run<T: Sync, R: Send>(self, items: &[T], job: impl Fn(&T) -> R + Sync) -> Vec<R> {
        let (sender, free_places) = mpsc::channel();
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for item in items {
                if !threads.is_empty() {
                    thread::sleep(self.stagger);
                }
                if threads.len() >= self.at_once.get() {
                    _ = free_places.recv();
                }
                let (place, job) = (Place(sender.clone()), &job);
                threads.push(scope.spawn(move || {
                    let _place = place;
                    job(item)
                }));
            }
            threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Barrier,
        atomic::{AtomicUsize, Ordering},
    };

    use super::*;

    #[test]
    fn long_job_keeps_only_its_own_place() {
        let (first_and_last, started) = (Barrier::new(2), AtomicUsize::new(0));
        let pace = Pace { at_once: NonZeroUsize::new(2).unwrap(), stagger: Duration::ZERO };
        let order = pace.run(&[0, 1, 2, 3], |&item| {
            let position = (item > 0).then(|| started.fetch_add(1, Ordering::SeqCst));
            if item == 0 || item == 3 {
                first_and_last.wait();
            }
            position
        });
        assert_eq!(order, [None, Some(0), Some(1), Some(2)]);
    }
}
