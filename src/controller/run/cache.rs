//! Cache of observations about a run between two reconciles. After a restart, the operator collects them again.

mod connections;
mod task;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::{DateTime, SubsecRound, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use parking_lot::Mutex;

use super::{
    files::{artifacts::Artifacts, streams::LogStreams},
    redaction::Redactor,
    workers::Workers,
};
use crate::controller::driver::{
    ReconcileFailures,
    backoff::{Backoff, FailedTasks},
};
use soak_actions::{monitors::Monitors, steps::StepHandle};
use soak_api::{
    SoakRun, SoakRunSpec,
    checkpoint::{MonitorStatus, PendingRecord, SentSignal},
};
use soak_limits::{clock, memory::CacheMemory};
use soak_plan::{Observations, StepKey, StepObservation, Validation, monitor::MonitorObservation};

pub use connections::Connections;
pub use task::{Task, TaskOutput, TaskResult, ValidationKey};

/// Delays after errors and failed tasks.
pub const BACKOFF: Backoff = Backoff { first: Duration::from_millis(500), longest: Duration::from_mins(1) };

/// Maximum delay between two checks of an operation that takes some time.
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum delay between two checks of a step that has no watch. The delay adds to the duration of the step.
const STEP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Time without failures after which the backoff of a task starts from the beginning.
const BACKOFF_RESET_AFTER: Duration = Duration::from_mins(2);
/// Time without observations of a step attempt after which the operator sends a request for its state.
pub const UNKNOWN_CHECK_DELAY: Duration = Duration::from_secs(5);
/// Time for which a step attempt without observations can't time out. Watches need some seconds after a restart.
pub const UNKNOWN_GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Observations of one step attempt.
#[derive(Clone, Default)]
pub struct StepCache {
    /// Result of the attempt, or the fact that it left no objects.
    pub final_observation: Option<StepObservation>,
    /// Handle of an active attempt.
    pub handle: Option<Arc<StepHandle>>,
    /// Reason why a running attempt has no handle yet, such as a kind that is not installed.
    pub waiting_message: Option<String>,
    /// Time since which there are no observations.
    pub unknown_since: Option<Instant>,
}

#[derive(Default)]
struct Inner {
    observed_since: Option<DateTime<Utc>>,
    latest: Option<Arc<SoakRun>>,
    attempt: u32,
    validation_started_at: Option<Instant>,
    validation: Option<(ValidationKey, Validation)>,
    /// Boxed, because a map allocates space for four entries, and most runs have only one.
    steps: HashMap<StepKey, Box<StepCache>>,
    /// Results of tasks, except those of the validation and of steps.
    results: Observations,
    step_file_bytes: Option<u64>,
    redactor: Option<(Instant, Redactor)>,
    running_tasks: HashSet<Task>,
    failed_tasks: FailedTasks<Task>,
    monitors: Option<Box<Monitors>>,
    resolved_spec: Option<(u32, Arc<SoakRunSpec>, CacheMemory)>,
}

impl Inner {
    /// Removes the observations of other run attempts.
    fn start_attempt(&mut self, attempt: u32) {
        let (running_tasks, redactor) = (std::mem::take(&mut self.running_tasks), self.redactor.take());
        // The spec was resolved before the attempt started.
        let resolved_spec = self.resolved_spec.take().filter(|(of, ..)| *of == attempt);
        // The first attempt can be validated before the first write.
        let validation = self.validation.take().filter(|(of, _)| of.attempt == attempt);
        // A later time would look like a restart of the operator.
        let observed_since = self.observed_since;
        *self = Self { observed_since, attempt, validation, redactor, running_tasks, resolved_spec, ..Self::default() };
    }
}

/// Cache of one run.
#[derive(Default)]
pub struct RunCache {
    inner: Mutex<Inner>,
    /// Connections to other clusters.
    pub connections: Connections,
    /// Logs that the operator follows.
    pub streams: LogStreams,
    /// Artifacts that the operator uploads.
    pub artifacts: Artifacts,
    /// Evidence from before the end of the current cycle.
    pub keepers: super::results::keepers::Keepers,
    /// Workers of loads that the operator follows.
    pub workers: Workers,
    pub planner: super::prepare::test::Planner,
    /// Lock of the task that reads the Secrets for the redactor.
    pub reading_secrets: tokio::sync::Mutex<()>,
    pub(crate) failures: ReconcileFailures,
}

impl AsRef<ReconcileFailures> for RunCache {
    fn as_ref(&self) -> &ReconcileFailures {
        &self.failures
    }
}

impl RunCache {
    /// Returns the time at which this process began to observe the run, with the same precision as the times in the status.
    pub fn observed_since(&self) -> DateTime<Utc> {
        *self.inner.lock().observed_since.get_or_insert_with(|| clock::now().trunc_subsecs(3))
    }

    /// Returns the run as the operator wrote it last, unless the watch has returned a newer version.
    pub fn latest(&self, cached: &ObjectMeta) -> Option<Arc<SoakRun>> {
        self.inner
            .lock()
            .latest
            .clone()
            .filter(|written| resource_version(&written.metadata) >= resource_version(cached))
    }

    /// Drops the parsed run if the watch cache contains the same version, because idle runs should need little memory.
    pub fn drop_parsed_run(&self, cached: &ObjectMeta) {
        let mut inner = self.inner.lock();
        if inner.latest.as_ref().is_some_and(|written| resource_version(&written.metadata) <= resource_version(cached))
        {
            inner.latest = None;
        }
    }

    /// Stores the run that a write returned. For a new run attempt, removes the observations of the previous one.
    pub fn record_write(&self, run: Arc<SoakRun>) {
        self.workers.retain(run.status.as_ref());
        let mut inner = self.inner.lock();
        let attempt = run.status.as_ref().map_or(0, |status| status.attempt);
        if attempt != inner.attempt {
            inner.start_attempt(attempt);
        }
        let pending = run.status.iter().flat_map(|status| &status.notifications.pending);
        inner.results.settled_notifications.retain(|id| pending.clone().any(|notification| notification.id == *id));
        inner.results.saved_pods.retain(|key, _| {
            let section = run.status.as_ref().and_then(|status| status.current_section.as_ref());
            let phases = section.filter(|it| (it.section, it.cycle) == (key.section, key.cycle)).map(|it| &it.phases);
            let mut steps = phases.into_iter().flatten().filter(|it| it.name == key.phase).flat_map(|it| &it.steps);
            steps.any(|step| step.name == key.step && step.saved_pod.is_none())
        });
        inner.latest = Some(run);
        if self.failures.has_errors() {
            // The API server accepts writes again, so failed tasks can be retried immediately.
            inner.failed_tasks.clear();
        }
    }

    /// Stores the run that the API server returned after a conflict.
    pub fn record_conflict(&self, stored: SoakRun) {
        self.inner.lock().latest = Some(Arc::new(stored));
    }

    /// Removes the result of a validation that has to be repeated. Otherwise, an outage of the API server could end a run that waits
    /// for a permission or an object.
    pub fn record_error(&self) {
        self.inner.lock().validation.take_if(|(_, answer)| matches!(answer, Validation::NotYet { .. }));
    }

    /// Returns the results of tasks. Includes the result of the validation only if it applies to `key`.
    pub fn observations(&self, key: &ValidationKey) -> Observations {
        let inner = self.inner.lock();
        let validation = inner.validation.as_ref().filter(|(of, _)| of == key).map(|(_, answer)| answer.clone());
        Observations { validation, ..inner.results.clone() }
    }

    /// Adds a failed request for a step or a tracked object to the outages of the run.
    pub fn record_failed_request(&self, sent_at: DateTime<Utc>) {
        self.inner.lock().results.failed_requests.add_failure(sent_at..clock::now());
    }

    /// Stores the reason if the object store has lost records.
    pub fn set_record_problem(&self, problem: Option<String>) {
        self.inner.lock().results.uploads.failure = problem;
    }

    /// Replaces the size of the logs and artifacts in the object store, and returns the previous one. `None` means that it is unknown.
    pub fn replace_step_file_bytes(&self, bytes: Option<u64>) -> Option<u64> {
        std::mem::replace(&mut self.inner.lock().step_file_bytes, bytes)
    }

    /// Returns the spec that the template resolved to in this run attempt, if it is cached.
    pub fn resolved_spec(&self, attempt: u32) -> Option<Arc<SoakRunSpec>> {
        self.inner.lock().resolved_spec.as_ref().filter(|(of, ..)| *of == attempt).map(|(_, spec, _)| spec.clone())
    }

    /// Stores the resolved spec of a run attempt and the memory that it uses.
    pub fn set_resolved_spec(&self, attempt: u32, spec: Arc<SoakRunSpec>, memory: CacheMemory) {
        self.inner.lock().resolved_spec = Some((attempt, spec, memory));
    }

    /// Drops the resolved spec. The operator can read it again.
    pub fn clear_resolved_spec(&self) {
        self.inner.lock().resolved_spec = None;
    }

    /// Returns the observations of the monitors, after `update` has started them or set their clusters. See [`Monitors::observations`].
    pub fn observe_monitors(
        &self,
        statuses: &[MonitorStatus],
        update: impl FnOnce(&mut Monitors),
    ) -> BTreeMap<String, MonitorObservation> {
        let mut inner = self.inner.lock();
        let monitors = inner.monitors.get_or_insert_default();
        update(monitors);
        monitors.observations(statuses)
    }

    /// Returns the signals of inspectors that have opened nothing so far.
    pub fn signals(&self) -> Vec<SentSignal> {
        self.inner.lock().monitors.as_ref().map_or_default(|monitors| monitors.signals())
    }

    /// Returns the observations of running monitors.
    pub fn monitor_observations(&self) -> BTreeMap<String, MonitorObservation> {
        self.inner.lock().monitors.as_ref().map_or_default(|monitors| monitors.observations(&[]))
    }

    /// Returns the latest samples of the monitors, if they are running. See [`Monitors::latest_samples`].
    pub fn latest_samples(&self) -> Option<Vec<(String, f64, f64)>> {
        self.inner.lock().monitors.as_ref().map(|monitors| monitors.latest_samples())
    }

    /// Requests an evaluation of a monitor.
    pub fn evaluate_monitor(&self, name: &str, after: DateTime<Utc>) {
        if let Some(monitors) = &self.inner.lock().monitors {
            monitors.request_evaluation(name, after);
        }
    }

    pub fn stop_monitors(&self) {
        self.inner.lock().monitors = None;
    }

    /// Returns the observations of a step attempt.
    pub fn step(&self, key: &StepKey) -> StepCache {
        self.inner.lock().steps.get(key).map_or_default(|step| (**step).clone())
    }

    /// Returns the redactor if it is not older than `within`.
    pub fn redactor(&self, within: Duration) -> Option<Redactor> {
        let inner = self.inner.lock();
        inner.redactor.as_ref().filter(|(since, _)| since.elapsed() < within).map(|(_, redactor)| redactor.clone())
    }

    /// Stores the redactor. An incomplete one expires after ten seconds.
    pub fn set_redactor(&self, redactor: Redactor, complete: bool) {
        let now = Instant::now();
        let since = if complete { Some(now) } else { now.checked_sub(Duration::from_secs(50)) };
        self.inner.lock().redactor = Some((since.unwrap_or(now), redactor));
    }

    /// Drops the redactor, because a finished run has no further output.
    pub fn drop_redactor(&self) {
        self.inner.lock().redactor = None;
    }

    /// Returns whether a task is running that will return an observation of the step attempt.
    pub fn is_busy(&self, key: &StepKey) -> bool {
        let inner = self.inner.lock();
        [Task::Start(key.clone()), Task::Resume(key.clone()), Task::ConfirmAbsent(key.clone())]
            .iter()
            .any(|task| inner.running_tasks.contains(task))
    }

    /// Drops the handle of a step attempt, so that the operator observes it again.
    pub fn drop_handle(&self, key: &StepKey) {
        if let Some(step) = self.inner.lock().steps.get_mut(key) {
            step.handle = None;
        }
    }

    /// Allows a task to start immediately.
    pub fn clear_backoff(&self, task: &Task) {
        self.inner.lock().failed_tasks.remove(task);
    }

    /// Ends all backoffs, because a server responds again.
    pub fn clear_all_backoffs(&self) {
        self.inner.lock().failed_tasks.clear();
        self.failures.clear();
    }

    /// Records whether there are observations of a step attempt. Returns how long its state has been unknown.
    pub fn update_unknown_duration(&self, key: &StepKey, is_unknown: bool) -> Duration {
        let mut inner = self.inner.lock();
        let step = inner.steps.entry(key.clone()).or_default();
        step.unknown_since = if is_unknown { step.unknown_since.or_else(|| Some(Instant::now())) } else { None };
        step.unknown_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Removes observations of finished steps, deleted objects and uploaded records. If another replica has started a new run attempt,
    /// also removes those of the previous attempt.
    ///
    /// After a restart of the operator, this also sets the run attempt, so that the first write doesn't look like a new
    /// attempt.
    pub fn retain(
        &self,
        attempt: u32,
        active_steps: &[StepKey],
        tracked_objects: &[String],
        pending: &[PendingRecord],
    ) {
        let mut inner = self.inner.lock();
        if inner.attempt == 0 {
            inner.attempt = attempt;
        } else if inner.attempt < attempt {
            inner.start_attempt(attempt);
        }
        inner.steps.retain(|key, _| active_steps.contains(key));
        inner.results.deleted_objects.retain(|name| tracked_objects.contains(name));
        inner.results.pending_deletions.retain(|name, _| tracked_objects.contains(name));
        inner.results.uploads.uploaded.retain(|done| pending.iter().any(|pending| pending.record == *done));
        let now = Instant::now();
        inner.failed_tasks.retain(|_, due| due + BACKOFF_RESET_AFTER > now);
    }

    /// Marks a task as running. Returns `false` if it is already running or in backoff.
    pub fn try_start(&self, task: &Task) -> bool {
        let mut inner = self.inner.lock();
        // The decision that requested the notification may be older than the result.
        let is_settled = matches!(task, Task::Notify(id) if inner.results.settled_notifications.contains(id));
        if is_settled || inner.failed_tasks.is_backing_off(task) || !inner.running_tasks.insert(task.clone()) {
            return false;
        }
        if let Task::Start(key) = task {
            // The old observations belong to an earlier try of the same attempt.
            inner.steps.remove(key);
        }
        if let Task::DeleteObject(name) = task {
            // The old result belongs to an earlier object with the same name.
            inner.results.deleted_objects.retain(|deleted| deleted != name);
        }
        if *task == Task::Validate {
            inner.validation_started_at = Some(Instant::now());
        }
        true
    }

    /// Returns whether a validation is running that started less than `within` ago.
    pub fn is_validating(&self, within: Duration) -> bool {
        let inner = self.inner.lock();
        inner.running_tasks.contains(&Task::Validate)
            && inner.validation_started_at.is_some_and(|at| at.elapsed() < within)
    }

    /// Stores the result of a task that started in the run attempt `attempt`, unless a later attempt has started.
    pub fn record_result(&self, attempt: u32, task: &Task, result: TaskResult) {
        let mut inner = self.inner.lock();
        let result = if attempt < inner.attempt { TaskResult::Done } else { result };
        inner.running_tasks.remove(task);
        inner.running_tasks.shrink_to_fit();
        let longest = match result {
            TaskResult::Pending(TaskOutput::Step(_)) => STEP_CHECK_INTERVAL,
            TaskResult::Pending(_) => MAX_CHECK_INTERVAL,
            // The run waits for these tasks, so a long delay would extend an outage.
            _ if matches!(task, Task::Start(_) | Task::Resume(_) | Task::ConfirmAbsent(_) | Task::Stop(_)) => {
                MAX_CHECK_INTERVAL
            }
            _ => BACKOFF.longest,
        };
        let first = if let TaskResult::RetryAfter(delay) = result { delay.max(BACKOFF.first) } else { BACKOFF.first };
        let (output, retry) = match result {
            TaskResult::Done => (None, false),
            TaskResult::Retry | TaskResult::RetryAfter(_) => (None, true),
            TaskResult::Reported(output) => {
                let retry = matches!(output, TaskOutput::Validation(_, Validation::NotYet { .. }));
                (Some(output), retry)
            }
            TaskResult::Failed(output) | TaskResult::Pending(output) => (Some(output), true),
        };
        match output.map(TaskOutput::shorten) {
            None => {}
            Some(TaskOutput::Validation(basis, validation)) => inner.validation = Some((basis, validation)),
            Some(TaskOutput::Step(observed)) => {
                let (key, observation, handle) = *observed;
                let step = inner.steps.entry(key).or_default();
                step.unknown_since = None;
                step.handle = handle.map(Arc::new).or(step.handle.take());
                step.waiting_message = match &observation {
                    StepObservation::Running { message, .. } if step.handle.is_none() => Some(message.clone()),
                    _ => None,
                };
                if !matches!(
                    observation,
                    StepObservation::Unknown
                        | StepObservation::Searching
                        | StepObservation::Pending { .. }
                        | StepObservation::Running { .. }
                        | StepObservation::NotReady { .. }
                ) {
                    step.final_observation = Some(observation);
                }
            }
            Some(TaskOutput::Record(section, observation)) => {
                (inner.results.record_section, inner.results.record) = (section, observation);
            }
            Some(TaskOutput::Summary(observation)) => inner.results.summary = observation,
            Some(TaskOutput::Mutex(observation)) => inner.results.mutex = observation,
            Some(TaskOutput::Forwarded(done, failure)) => {
                inner.results.uploads.uploaded.extend(done);
                inner.results.uploads.failure = failure;
            }
            Some(TaskOutput::ObjectDeleted(name)) => {
                inner.results.pending_deletions.remove(&name);
                inner.results.deleted_objects.push(name);
            }
            Some(TaskOutput::ObjectNotDeleted(name, reason)) => {
                inner.results.pending_deletions.insert(name, reason);
            }
            Some(TaskOutput::NotificationSettled(id)) => inner.results.settled_notifications.push(id),
            Some(TaskOutput::AlertsRepeated(at)) => inner.results.alerts_repeated_at = Some(at),
            Some(TaskOutput::SavedPod(saved)) => inner.results.saved_pods.extend([*saved]),
        }
        if retry {
            inner.failed_tasks.record(task.clone(), Backoff { first, longest: longest.max(first) });
        } else {
            inner.failed_tasks.remove(task);
        }
    }

    /// Returns the time until the next retry of a task or the next check of a step attempt without observations.
    /// Ignores retries and checks that were due at `decided_at`, because the decision has considered them.
    pub fn next_retry(&self, decided_at: Instant) -> Option<Duration> {
        let inner = self.inner.lock();
        let unknown = inner.steps.values().filter_map(|step| step.unknown_since);
        let checks = unknown.flat_map(|since| [since + UNKNOWN_CHECK_DELAY, since + UNKNOWN_GRACE_PERIOD]);
        let next = inner.failed_tasks.due().chain(checks).filter(|at| *at > decided_at).min()?;
        Some(next.saturating_duration_since(Instant::now()))
    }
}

/// Resource versions of the same resource are increasing numbers (KEP-5504).
fn resource_version(metadata: &ObjectMeta) -> u64 {
    metadata.resource_version.as_deref().and_then(|version| version.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::RunState;
    use soak_api::checkpoint::SectionKind;
    use soak_plan::RecordObservation;

    fn run(version: &str) -> Arc<SoakRun> {
        let mut run = SoakRun::new("x", soak_api::SoakRunSpec::default());
        run.metadata.resource_version = Some(version.into());
        Arc::new(run)
    }

    #[test]
    fn last_write_replaces_outdated_watch_cache() {
        let cache = RunCache::default();
        cache.record_write(run("12"));
        assert!(cache.latest(&run("9").metadata).is_some());
        cache.drop_parsed_run(&run("9").metadata);
        assert!(cache.latest(&run("12").metadata).is_some(), "the watch cache was outdated");
        assert!(cache.latest(&run("101").metadata).is_none());
        cache.drop_parsed_run(&run("12").metadata);
        assert!(cache.latest(&run("9").metadata).is_none());
    }

    #[test]
    fn validation_result_applies_to_one_attempt_and_spec() {
        let cache = RunCache::default();
        let basis = |attempt, digest: &str| ValidationKey { attempt, digest: digest.into() };
        let begins = |attempt| {
            let status = RunState { attempt, ..RunState::default() };
            Arc::new(SoakRun { status: Some(status), ..(*run("1")).clone() })
        };
        assert!(cache.try_start(&Task::Validate));
        assert!(cache.is_validating(Duration::from_hours(1)) && !cache.is_validating(Duration::ZERO));
        cache.record_result(
            1,
            &Task::Validate,
            TaskResult::Reported(TaskOutput::Validation(basis(1, "a"), Validation::Accepted)),
        );
        assert!(!cache.is_validating(Duration::from_hours(1)));
        cache.record_write(begins(1));
        assert_eq!(cache.observations(&basis(1, "a")).validation, Some(Validation::Accepted));
        assert_eq!(cache.observations(&basis(1, "b")).validation, None, "the spec has changed");
        assert_eq!(cache.observations(&basis(2, "a")).validation, None, "permissions may have changed");
        cache.record_write(begins(2));
        assert_eq!(cache.observations(&basis(1, "a")).validation, None);
    }

    #[test]
    fn failed_validation_is_repeated_after_outage() {
        let cache = RunCache::default();
        let basis = ValidationKey { attempt: 1, digest: "a".into() };
        let refused = Validation::NotYet { reason: "ServerUnavailable".into(), message: "no answer".into() };
        for (answer, kept) in [(refused, false), (Validation::Accepted, true)] {
            cache.record_result(
                1,
                &Task::Validate,
                TaskResult::Reported(TaskOutput::Validation(basis.clone(), answer.clone())),
            );
            assert_eq!(cache.observations(&basis).validation, Some(answer));
            cache.record_error();
            assert_eq!(cache.observations(&basis).validation.is_some(), kept);
        }
    }

    #[test]
    fn task_runs_once_at_a_time_and_backs_off_after_failure() {
        let cache = RunCache::default();
        assert!(cache.try_start(&Task::Summary));
        assert!(!cache.try_start(&Task::Summary));
        cache.record_result(1, &Task::Summary, TaskResult::Retry);
        assert!(!cache.try_start(&Task::Summary), "the task is in backoff");
        assert!(cache.next_retry(Instant::now()).is_some());
        cache.record_result(1, &Task::Summary, TaskResult::Done);
        assert!(cache.try_start(&Task::Summary));
    }

    #[test]
    fn backoff_that_ends_during_reconcile_causes_next_one() {
        let (cache, decided_at) = (RunCache::default(), Instant::now().checked_sub(Duration::from_secs(1)).unwrap());
        cache.inner.lock().failed_tasks.record(Task::Summary, Backoff { first: Duration::ZERO, ..BACKOFF });
        assert_eq!(cache.next_retry(decided_at), Some(Duration::ZERO));
        assert_eq!(cache.next_retry(Instant::now()), None, "the engine no longer requests the task");
    }

    #[test]
    fn recreated_object_does_not_count_as_deleted() {
        let cache = RunCache::default();
        let release = Task::DeleteObject("v1 ConfigMap n/own".into());
        let released =
            || cache.observations(&ValidationKey { attempt: 1, digest: String::new() }).deleted_objects.len();
        assert!(cache.try_start(&release));
        cache.record_result(1, &release, TaskResult::Reported(TaskOutput::ObjectDeleted("v1 ConfigMap n/own".into())));
        assert_eq!(released(), 1);
        assert!(cache.try_start(&release), "a later phase has created the object again");
        assert_eq!(released(), 0);
    }

    #[test]
    fn first_write_after_restart_keeps_observations() {
        let cache = RunCache::default();
        let (phase, step) = ("work".to_owned(), "load".to_owned());
        let key = StepKey { run_attempt: 1, section: SectionKind::Cycle, cycle: 1, phase, step, attempt: 1 };
        cache.retain(1, std::slice::from_ref(&key), &[], &[]);
        let absent = TaskOutput::Step(Box::new((key.clone(), StepObservation::Absent, None)));
        cache.record_result(1, &Task::ConfirmAbsent(key.clone()), TaskResult::Reported(absent));
        let mut written = (*run("7")).clone();
        written.status = Some(RunState { attempt: 1, ..RunState::default() });
        cache.record_write(Arc::new(written.clone()));
        assert_eq!(cache.step(&key).final_observation, Some(StepObservation::Absent));
        written.status = Some(RunState { attempt: 2, ..RunState::default() });
        cache.record_write(Arc::new(written));
        assert_eq!(cache.step(&key).final_observation, None, "a new run attempt has no observations");
    }

    #[test]
    fn unknown_duration_starts_with_first_unknown_observation() {
        let cache = RunCache::default();
        let (phase, step) = ("work".to_owned(), "load".to_owned());
        let key = StepKey { run_attempt: 1, section: SectionKind::Cycle, cycle: 1, phase, step, attempt: 1 };
        assert!(cache.update_unknown_duration(&key, true) < UNKNOWN_GRACE_PERIOD);
        assert!(
            cache.next_retry(Instant::now()).is_some_and(|next| next <= UNKNOWN_CHECK_DELAY),
            "nothing else requests a reconcile"
        );
        let since = Instant::now().checked_sub(UNKNOWN_GRACE_PERIOD);
        cache.inner.lock().steps.get_mut(&key).unwrap().unknown_since = since;
        assert!(cache.update_unknown_duration(&key, true) >= UNKNOWN_GRACE_PERIOD);
        assert_eq!(cache.update_unknown_duration(&key, false), Duration::ZERO);
    }

    /// With a stale result, the operator would count a cycle of the new run attempt without storing its record.
    #[test]
    fn rerun_by_other_replica_drops_results_of_earlier_attempt() {
        let cache = RunCache::default();
        let stored = || TaskResult::Reported(TaskOutput::Summary(RecordObservation::Stored { digest: "a".into() }));
        let summary = || cache.observations(&ValidationKey { attempt: 2, digest: String::new() }).summary;
        cache.retain(1, &[], &[], &[]);
        cache.record_result(1, &Task::Summary, stored());
        assert_ne!(summary(), RecordObservation::Missing);
        cache.retain(2, &[], &[], &[]);
        assert_eq!(summary(), RecordObservation::Missing);
        cache.record_result(1, &Task::Summary, stored());
        assert_eq!(summary(), RecordObservation::Missing, "the task has finished late");
    }

    #[test]
    fn attempt_that_failed_to_start_is_absent_and_backs_off() {
        let cache = RunCache::default();
        let (phase, step) = ("work".to_owned(), "load".to_owned());
        let key = StepKey { run_attempt: 1, section: SectionKind::Cycle, cycle: 1, phase, step, attempt: 1 };
        let begin = Task::Start(key.clone());
        assert!(cache.try_start(&begin));
        cache.record_result(
            1,
            &begin,
            TaskResult::Failed(TaskOutput::Step(Box::new((key.clone(), StepObservation::Absent, None)))),
        );
        assert!(!cache.try_start(&begin), "the task is in backoff");
        assert_eq!(
            cache.step(&key).final_observation,
            Some(StepObservation::Absent),
            "the observation remains until the next try"
        );
        cache.clear_backoff(&begin);
        assert!(cache.try_start(&begin));
        assert_eq!(cache.step(&key).final_observation, None);
    }

    #[test]
    fn long_messages_are_not_cached() {
        let (cache, output) = (RunCache::default(), TaskOutput::ObjectNotDeleted("a".into(), "f".repeat(1 << 20)));
        cache.record_result(1, &Task::DeleteObject("a".into()), TaskResult::Pending(output));
        assert!(cache.inner.lock().results.pending_deletions["a"].len() <= 4_096);
    }

    #[test]
    fn new_run_attempt_does_not_look_like_restart() {
        let cache = RunCache::default();
        cache.inner.lock().observed_since = Some(DateTime::UNIX_EPOCH);
        cache.retain(1, &[], &[], &[]);
        assert_eq!(cache.observed_since(), DateTime::UNIX_EPOCH);
    }

    #[test]
    fn backoff_of_pending_deletion_stays_short() {
        let (cache, decided_at) = (RunCache::default(), Instant::now());
        for _ in 0..10 {
            let pending = TaskResult::Pending(TaskOutput::ObjectNotDeleted("a".into(), "unreachable".into()));
            cache.record_result(0, &Task::DeleteObject("a".into()), pending);
        }
        let delay = cache.next_retry(decided_at).unwrap();
        assert!(delay < Duration::from_secs(10), "{delay:?}");
    }

    #[test]
    fn error_does_not_bring_back_older_run() {
        let metadata = |version: &str| ObjectMeta { resource_version: Some(version.into()), ..ObjectMeta::default() };
        let cache = RunCache::default();
        let spec = serde_json::from_str(r#"{"serviceAccountName": "soak"}"#).unwrap();
        cache.record_write(Arc::new(SoakRun { metadata: metadata("2"), spec, status: None }));
        cache.record_error();
        assert!(cache.latest(&metadata("1")).is_some());
    }

    #[test]
    fn task_waits_as_long_as_server_asks() {
        let (cache, task, before) = (RunCache::default(), Task::Notify("1-1".into()), Instant::now());
        cache.record_result(0, &task, TaskResult::RetryAfter(Duration::from_mins(10)));
        assert!(!cache.try_start(&task) && cache.next_retry(before) > Some(Duration::from_mins(9)));
    }
}
