//! Series of all schedules and all searches, within their limits.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus::{
    core::{Collector, Desc},
    proto::MetricFamily,
};

use super::families::{self, Exposition, Family, LimitExceeded, Sample};
use soak_api::status::search::{RunOutcome, SoakSearchStatus};
use soak_limits::fair::{FairPermit, FairSemaphore};

/// State of an object that owns runs.
pub(super) trait OwnerState: Clone + Send + Sync {
    /// Label with the name of the object.
    const LABEL: &str;
    const FAMILIES: &[&Family];

    fn samples(&self) -> impl Iterator<Item = Sample>;
}

/// State of a schedule. Times are in seconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ScheduleState {
    /// Scheduled time of the latest run.
    pub last_schedule: Option<f64>,
    /// Time at which the latest successful run finished.
    pub last_success: Option<f64>,
    /// Next scheduled time. It can be in the past if a due run does not exist yet.
    pub next_schedule: Option<f64>,
    /// Number of runs that have not finished.
    pub active: u32,
    /// Number of consecutive runs that did not succeed.
    pub consecutive_failures: u32,
    /// Final phase of the run that finished last.
    pub last_verdict: Option<&'static str>,
}

impl OwnerState for ScheduleState {
    const LABEL: &str = "schedule";
    const FAMILIES: &[&Family] = families::FOR_SCHEDULES;

    fn samples(&self) -> impl Iterator<Item = Sample> {
        let numbers = [
            (families::SCHEDULE_LAST, self.last_schedule),
            (families::SCHEDULE_LAST_SUCCESS, self.last_success),
            (families::SCHEDULE_NEXT, self.next_schedule),
            (families::SCHEDULE_ACTIVE, Some(self.active.into())),
            (families::SCHEDULE_FAILURES, Some(self.consecutive_failures.into())),
        ];
        let verdict = self.last_verdict.map(|verdict| families::SCHEDULE_VERDICT.sample(&[verdict], 1.0));
        numbers.into_iter().filter_map(|(family, value)| Some(family.sample(&[], value?))).chain(verdict)
    }
}

/// State of a search.
#[derive(Clone, Debug)]
pub struct SearchState {
    /// Question, phase and reason.
    labels: [String; 3],
    /// Number of runs with each of [`RunOutcome::ALL`].
    runs: [u32; 3],
    probability: Option<f64>,
}

impl SearchState {
    /// Returns the state that a status describes.
    pub fn of(status: &SoakSearchStatus) -> Self {
        let count = |outcome| status.runs.iter().map(|run| u32::from(run.outcome == Some(outcome))).sum();
        Self {
            labels: [status.question.as_str(), status.phase.as_str(), status.reason.as_str()].map(String::from),
            runs: RunOutcome::ALL.map(count),
            probability: status.answer.as_ref().and_then(|answer| answer.probability),
        }
    }
}

impl OwnerState for SearchState {
    const LABEL: &str = "search";
    const FAMILIES: &[&Family] = families::FOR_SEARCHES;

    fn samples(&self) -> impl Iterator<Item = Sample> {
        let info = families::SEARCH_INFO.sample(&self.labels.each_ref().map(String::as_str), 1.0);
        let runs = RunOutcome::ALL.into_iter().zip(self.runs);
        let runs = runs.map(|(outcome, count)| families::SEARCH_RUNS.sample(&[outcome.as_str()], f64::from(count)));
        runs.chain([info]).chain(self.probability.map(|it| families::SEARCH_PROBABILITY.sample(&[], it)))
    }
}

/// States by the namespace and the name of their object.
type States<S> = BTreeMap<(String, String), (S, FairPermit)>;

/// Series of all objects of one kind. Clones share them.
#[derive(Clone)]
pub(super) struct OwnerSeries<S> {
    states: Arc<Mutex<States<S>>>,
    permits: FairSemaphore,
    descs: Arc<[Desc]>,
}

impl<S: OwnerState> OwnerSeries<S> {
    pub(super) fn new(limit: usize) -> Self {
        let descs = S::FAMILIES.iter().map(|family| family.describe(S::LABEL)).collect();
        Self { states: Arc::default(), permits: FairSemaphore::new(limit), descs }
    }

    fn lock(&self) -> MutexGuard<'_, States<S>> {
        // Each update leaves the map consistent, so the data remains valid after a panic.
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set(&self, namespace: &str, name: &str, now: S) -> Result<(), LimitExceeded> {
        match self.lock().entry((namespace.to_owned(), name.to_owned())) {
            Entry::Occupied(mut known) => known.get_mut().0 = now,
            Entry::Vacant(new) => {
                new.insert((now, self.permits.try_acquire(namespace).ok_or(LimitExceeded)?));
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self, namespace: &str, name: &str) {
        self.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }

    pub(super) fn retain(&self, known: impl Fn(&str, &str) -> bool) {
        self.lock().retain(|(namespace, name), _| known(namespace, name));
    }
}

impl<S: OwnerState> Collector for OwnerSeries<S> {
    fn desc(&self) -> Vec<&Desc> {
        self.descs.iter().collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut exposition = Exposition::default();
        for ((namespace, name), (state, _)) in &*self.lock() {
            state.samples().for_each(|sample| exposition.add(namespace, (S::LABEL, name), sample));
        }
        exposition.finish()
    }
}
