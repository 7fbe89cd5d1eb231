//! Delays before failed tasks are tried again.

use std::{
    collections::HashMap,
    hash::Hash,
    time::{Duration, Instant},
};

pub(crate) use soak_api::Backoff;

/// Adds up to 25 % to a delay, so that objects that have failed together don't retry together.
pub(super) fn with_jitter(pause: Duration) -> Duration {
    pause + pause.mul_f64(fastrand::f64() / 4.0)
}

/// Tasks of one object that failed, with the number of consecutive failures and the time of the next try.
#[derive(Debug)]
pub(crate) struct FailedTasks<T>(HashMap<T, (u32, Instant)>);

impl<T> Default for FailedTasks<T> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<T: Eq + Hash> FailedTasks<T> {
    /// Records a failure. Returns the delay before the next try.
    pub(crate) fn record(&mut self, task: T, backoff: Backoff) -> Duration {
        let failures = self.0.get(&task).map_or(0, |(failures, _)| *failures).saturating_add(1);
        let pause = with_jitter(backoff.after(failures));
        self.0.insert(task, (failures, Instant::now() + pause));
        pause
    }

    /// Allows a task to start immediately, and forgets its failures.
    pub(crate) fn remove(&mut self, task: &T) {
        self.0.remove(task);
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns whether the next try of a task has to wait.
    pub(crate) fn is_backing_off(&self, task: &T) -> bool {
        self.0.get(task).is_some_and(|(_, due)| Instant::now() < *due)
    }

    /// Removes the tasks for which `keep` returns false. Its second argument is the time of the next try.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&T, Instant) -> bool) {
        self.0.retain(|task, (_, due)| keep(task, *due));
    }

    /// Returns the times of the next tries.
    pub(crate) fn due(&self) -> impl Iterator<Item = Instant> {
        self.0.values().map(|(_, due)| *due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_grows_to_maximum_with_consecutive_failures() {
        let backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };
        for (failures, seconds) in [(0, 1), (1, 1), (2, 2), (4, 8), (7, 60), (u32::MAX, 60)] {
            let (pause, expected) = (with_jitter(backoff.after(failures)), Duration::from_secs(seconds));
            assert!(pause >= expected && pause <= expected.mul_f64(1.25), "{failures} failures: {pause:?}");
        }
    }

    #[test]
    fn failed_task_waits_until_it_is_removed() {
        let mut tasks = FailedTasks::default();
        tasks.record("a", Backoff { first: Duration::from_secs(9), longest: Duration::from_secs(9) });
        assert!(tasks.is_backing_off(&"a") && !tasks.is_backing_off(&"b"));
        tasks.remove(&"a");
        assert!(!tasks.is_backing_off(&"a"));
        assert_eq!(tasks.due().count(), 0);
    }
}
