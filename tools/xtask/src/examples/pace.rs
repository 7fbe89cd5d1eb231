//! Limits how many soaks share the machine, and spreads their starts.

use std::{
    fs,
    num::NonZeroUsize,
    panic::resume_unwind,
    sync::mpsc::{self, Sender},
    thread::{self, ScopedJoinHandle},
    time::Duration,
};

/// Limits for jobs that run at the same time.
#[derive(Clone, Copy)]
pub struct Pace {
    pub at_once: NonZeroUsize,
    /// Shortest time between two starts. Services that restart together lose requests on a small machine.
    pub stagger: Duration,
    /// Number of cores that must be idle before a job joins others. No service recovers in time on a saturated machine.
    pub idle_cores: f64,
}

/// Place of a running job. It becomes free also if the job panics.
struct Place(Sender<()>);

impl Drop for Place {
    fn drop(&mut self) {
        _ = self.0.send(());
    }
}

impl Pace {
    /// Starts the job for each item as soon as the limits allow it, and returns the results in the order of the items.
    pub fn run<T: Sync, R: Send>(self, items: &[T], job: impl Fn(&T) -> R + Sync) -> Vec<R> {
        let (sender, free_places) = mpsc::channel();
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for item in items {
                if threads.len() >= self.at_once.get() {
                    _ = free_places.recv();
                }
                while !threads.iter().all(ScopedJoinHandle::is_finished) {
                    if measure_idle_cores(self.stagger).is_none_or(|cores| cores >= self.idle_cores) {
                        break;
                    }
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

/// Waits for some time, and returns the average number of idle cores in it, if the system reports it.
fn measure_idle_cores(time: Duration) -> Option<f64> {
    let idle_seconds = || fs::read_to_string("/proc/uptime").ok()?.split_whitespace().nth(1)?.parse::<f64>().ok();
    let before = idle_seconds();
    thread::sleep(time);
    Some((idle_seconds()? - before?).max(0.0) / time.as_secs_f64())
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
        let pace = Pace { at_once: NonZeroUsize::new(2).unwrap(), stagger: Duration::from_millis(1), idle_cores: 0.0 };
        let order = pace.run(&[0, 1, 2, 3], |&item| {
            let position = (item > 0).then(|| started.fetch_add(1, Ordering::SeqCst));
            if item == 0 || item == 3 {
                first_and_last.wait();
            }
            position
        });
        assert_eq!(order, [None, Some(0), Some(1), Some(2)]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn busy_machine_runs_one_job_at_a_time() {
        let running = AtomicUsize::new(0);
        let pace = Pace { at_once: NonZeroUsize::MAX, stagger: Duration::from_millis(1), idle_cores: f64::INFINITY };
        let others = pace.run(&[(); 3], |()| {
            let others = running.fetch_add(1, Ordering::SeqCst);
            thread::sleep(Duration::from_millis(20));
            running.fetch_sub(1, Ordering::SeqCst);
            others
        });
        assert_eq!(others, [0; 3]);
    }
}
