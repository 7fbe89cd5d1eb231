//! Series of all schedules, within their limit.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus::{
    core::{Collector, Desc},
    proto::MetricFamily,
};

use super::{
    families::{self, Exposition, LimitExceeded, Sample},
    metrics::Limits,
};
use soak_limits::fair::{FairPermit, FairSemaphore};

const LABEL: &str = "schedule";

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

impl ScheduleState {
    fn samples(self) -> impl Iterator<Item = Sample> {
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

/// States by the namespace and the name of their schedule.
type Schedules = BTreeMap<(String, String), (ScheduleState, FairPermit)>;

/// Series of all schedules. Clones share them.
#[derive(Clone)]
pub(super) struct ScheduleSeries {
    schedules: Arc<Mutex<Schedules>>,
    permits: FairSemaphore,
    descs: Arc<[Desc]>,
}

impl ScheduleSeries {
    pub(super) fn new(limits: Limits) -> Self {
        let descs = families::FOR_SCHEDULES.iter().map(|family| family.describe(LABEL)).collect();
        Self { schedules: Arc::default(), permits: FairSemaphore::new(limits.schedules), descs }
    }

    fn lock(&self) -> MutexGuard<'_, Schedules> {
        // Each update leaves the map consistent, so the data remains valid after a panic.
        self.schedules.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set(&self, namespace: &str, schedule: &str, now: ScheduleState) -> Result<(), LimitExceeded> {
        match self.lock().entry((namespace.to_owned(), schedule.to_owned())) {
            Entry::Occupied(mut known) => known.get_mut().0 = now,
            Entry::Vacant(new) => {
                new.insert((now, self.permits.try_acquire(namespace).ok_or(LimitExceeded)?));
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self, namespace: &str, schedule: &str) {
        self.lock().remove(&(namespace.to_owned(), schedule.to_owned()));
    }

    pub(super) fn retain(&self, known: impl Fn(&str, &str) -> bool) {
        self.lock().retain(|(namespace, schedule), _| known(namespace, schedule));
    }
}

impl Collector for ScheduleSeries {
    fn desc(&self) -> Vec<&Desc> {
        self.descs.iter().collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut exposition = Exposition::default();
        for ((namespace, schedule), (state, _)) in &*self.lock() {
            state.samples().for_each(|sample| exposition.add(namespace, (LABEL, schedule), sample));
        }
        exposition.finish()
    }
}
