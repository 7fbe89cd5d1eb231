//! Cache of failed tasks of a schedule or search between two reconciles. After a restart, the operator tries these tasks
//! immediately.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::controller::driver::{
    ReconcileFailures,
    backoff::{Backoff, FailedTasks},
};
use soak_api::Reason;
use soak_engine::schedule::Problem;

/// Delays after errors and failed tasks.
pub(crate) const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };

/// Task of a schedule or search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Task {
    Validate,
    Create,
    Abort(String),
    Delete(String),
    Remember(String),
    Notify,
    /// List the workloads of a night, or start the test of one.
    Night,
}

#[derive(Default)]
struct Inner {
    failed_tasks: FailedTasks<Task>,
    problems: HashMap<Task, Problem>,
}

/// Cache of one schedule or search.
#[derive(Default)]
pub struct OwnerCache(Mutex<Inner>, ReconcileFailures);

impl AsRef<ReconcileFailures> for OwnerCache {
    fn as_ref(&self) -> &ReconcileFailures {
        &self.1
    }
}

impl OwnerCache {
    /// Removes all failures if the spec has changed, because they don't apply to the new spec.
    pub(crate) fn reset_if_changed(&self, generation: i64, observed: i64) {
        if generation != observed {
            self.retain_tasks(&[]);
        }
    }

    /// Returns whether a failed task is in backoff.
    pub(crate) fn is_backing_off(&self, task: &Task) -> bool {
        self.0.lock().failed_tasks.is_backing_off(task)
    }

    /// Records the failure of a task. Returns whether the problem is new.
    pub(crate) fn record_failure(&self, task: Task, problem: Problem) -> bool {
        let mut inner = self.0.lock();
        inner.failed_tasks.record(task.clone(), BACKOFF);
        inner.problems.insert(task, problem.clone()) != Some(problem)
    }

    pub(crate) fn record_success(&self, task: &Task) {
        let mut inner = self.0.lock();
        inner.failed_tasks.remove(task);
        inner.problems.remove(task);
    }

    /// Returns the problem of a failed task.
    pub(crate) fn problem(&self, task: &Task) -> Option<Problem> {
        self.0.lock().problems.get(task).cloned()
    }

    /// Returns a problem with the deletion or abortion of runs.
    pub(crate) fn upkeep_problem(&self) -> Option<Problem> {
        let inner = self.0.lock();
        let mut problems = inner.problems.iter();
        problems.find(|(task, _)| matches!(task, Task::Abort(_) | Task::Delete(_))).map(|(_, problem)| problem.clone())
    }

    /// Returns a problem with the history that only a user can end.
    pub(crate) fn history_problem(&self) -> Option<Problem> {
        let inner = self.0.lock();
        let mut problems = inner.problems.iter().filter(|(task, _)| matches!(task, Task::Remember(_)));
        problems.find(|(_, problem)| problem.reason == Reason::InfrastructureError).map(|(_, problem)| problem.clone())
    }

    /// Removes the failures of tasks that are no longer requested.
    pub(crate) fn retain_tasks(&self, requested: &[Task]) {
        let mut inner = self.0.lock();
        inner.failed_tasks.retain(|task, _| requested.contains(task));
        inner.problems.retain(|task, _| requested.contains(task));
    }

    /// Returns the time until the next retry.
    pub(crate) fn next_retry(&self) -> Option<Duration> {
        let now = Instant::now();
        self.0.lock().failed_tasks.due().map(|due| due.saturating_duration_since(now)).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_counts_only_for_the_spec_that_failed() {
        let cache = OwnerCache::default();
        let problem = Problem { reason: "InvalidSpec".into(), message: "refused".into() };
        assert!(cache.record_failure(Task::Validate, problem.clone()));
        cache.reset_if_changed(1, 1);
        assert!(cache.is_backing_off(&Task::Validate));
        assert!(!cache.record_failure(Task::Validate, problem.clone()), "the problem is the same");
        assert_eq!(cache.problem(&Task::Validate), Some(problem));
        cache.reset_if_changed(2, 1);
        assert!(!cache.is_backing_off(&Task::Validate), "the new spec is validated immediately");
        assert_eq!(cache.problem(&Task::Validate), None);
    }
}
