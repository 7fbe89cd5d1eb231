//! Series of all runs, within their limits.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus::{
    core::{Collector, Desc},
    proto::MetricFamily,
};

use super::{
    families::{self, Exposition, Family, LimitExceeded, Sample, Value},
    metrics::Limits,
    run_state::RunView,
};
use soak_limits::fair::{FairPermit, FairSemaphore};

/// Upper bounds in seconds. Phases can be short requests or restores that take hours.
const BUCKETS: [f64; 16] =
    [0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1200.0, 1800.0, 3600.0, 7200.0];
/// Number of lines of a histogram. One permit covers as many lines of other series.
const LINES_PER_PERMIT: usize = BUCKETS.len() + 3;
const LABEL: &str = "run";

/// Part of a run whose durations a histogram has.
#[derive(Clone, Copy, Debug)]
pub enum Timed<'a> {
    Cycle,
    Phase(&'a str),
    Step(&'a str),
    /// Recovery from the fault of a step.
    Recovery(&'a str),
}

/// Update of the series of a run.
#[derive(Clone, Copy)]
pub(super) enum Update<'a> {
    /// Adds to a counter. The labels of counters are constants.
    Count(&'static Family, Option<&'static str>, f64),
    /// Adds a duration in seconds to a histogram, or only creates the histogram.
    Observe(Timed<'a>, Option<f64>),
    State(RunView<'a>),
    /// Replaces the lowest and the highest sample of each monitor.
    Monitors(&'a [(String, f64, f64)]),
}

#[derive(Default)]
struct Histogram {
    buckets: [u64; BUCKETS.len()],
    sum: f64,
    count: u64,
}

/// Values by the name of their family and by their label.
type ByLabel<L, V> = BTreeMap<(&'static str, Option<L>), (&'static Family, V)>;

#[derive(Default)]
struct SeriesOfRun {
    counters: ByLabel<&'static str, f64>,
    histograms: ByLabel<String, (Histogram, FairPermit)>,
    state: Vec<Sample>,
    state_permits: Vec<FairPermit>,
    monitors: Vec<Sample>,
    /// Time at which the run finished, in milliseconds since 1970.
    finished_at: Option<i64>,
}

/// Series by the namespace and the name of their run.
type Runs = BTreeMap<(String, String), (SeriesOfRun, FairPermit)>;

/// Series of all runs. Clones share them.
#[derive(Clone)]
pub(super) struct RunSeries {
    runs: Arc<Mutex<Runs>>,
    limits: Limits,
    run_permits: FairSemaphore,
    /// Permits for the histograms of phases, for other histograms, and for the details of states. No kind can displace another.
    permits: [FairSemaphore; 3],
    descs: Arc<[Desc]>,
}

impl RunSeries {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            runs: Arc::default(),
            limits,
            run_permits: FairSemaphore::new(limits.runs),
            permits: [limits.histograms, limits.histograms / 4, limits.histograms / 4].map(FairSemaphore::new),
            descs: families::FOR_RUNS.iter().map(|family| family.describe(LABEL)).collect(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Runs> {
        // Each update leaves the map consistent, so the data remains valid after a panic.
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn contains(&self, namespace: &str, run: &str) -> bool {
        self.lock().contains_key(&(namespace.to_owned(), run.to_owned()))
    }

    pub(super) fn remove(&self, namespace: &str, run: &str) {
        self.lock().remove(&(namespace.to_owned(), run.to_owned()));
    }

    pub(super) fn retain(&self, exists: impl Fn(&str, &str) -> bool) {
        self.lock().retain(|(namespace, run), _| exists(namespace, run));
    }

    /// Updates the series of a run. Only its state can add a run.
    pub(super) fn update(&self, namespace: &str, run: &str, update: Update<'_>) -> Result<(), LimitExceeded> {
        let (mut runs, key) = (self.lock(), (namespace.to_owned(), run.to_owned()));
        if let Update::State(state) = update
            && !runs.contains_key(&key)
        {
            let permit = self.admit(&mut runs, namespace, state).ok_or(LimitExceeded)?;
            runs.insert(key.clone(), (SeriesOfRun::default(), permit));
        }
        let (series, _) = runs.get_mut(&key).ok_or(LimitExceeded)?;
        match update {
            Update::Count(family, label, amount) => {
                series.counters.entry((family.name(), label)).or_insert((family, 0.0)).1 += amount;
            }
            Update::Observe(timed, seconds) => {
                let histogram = self.histogram(series, namespace, timed).ok_or(LimitExceeded)?;
                if let Some(seconds) = seconds {
                    histogram.observe(seconds);
                }
            }
            Update::State(state) => return self.set_state(series, namespace, state),
            Update::Monitors(monitors) => {
                let bounds = monitors.iter().flat_map(|(name, min, max)| [(name, "min", *min), (name, "max", *max)]);
                series.monitors =
                    bounds.map(|(name, bound, value)| families::MONITOR_VALUE.sample(&[name, bound], value)).collect();
            }
        }
        Ok(())
    }

    /// Returns a permit for a new run. At the limit, it replaces the run of its namespace that finished first.
    fn admit(&self, runs: &mut Runs, namespace: &str, state: RunView<'_>) -> Option<FairPermit> {
        self.run_permits.try_acquire(namespace).or_else(|| {
            let own = runs.range((namespace.to_owned(), String::new())..).take_while(|((it, _), _)| it == namespace);
            let (finished_at, oldest) = own.filter_map(|(key, (series, _))| Some((series.finished_at?, key))).min()?;
            let is_newer = state.status.finished_at.is_none_or(|at| at.timestamp_millis() > finished_at);
            let oldest = is_newer.then(|| oldest.clone())?;
            runs.remove(&oldest).map(|(_, permit)| permit)
        })
    }

    fn histogram<'s>(
        &self,
        series: &'s mut SeriesOfRun,
        namespace: &str,
        timed: Timed<'_>,
    ) -> Option<&'s mut Histogram> {
        let (family, label, permits) = match timed {
            Timed::Phase(phase) => (families::PHASE_DURATION, Some(phase), &self.permits[0]),
            Timed::Cycle => (families::CYCLE_DURATION, None, &self.permits[1]),
            Timed::Step(step) => (families::STEP_DURATION, Some(step), &self.permits[1]),
            Timed::Recovery(step) => (families::RECOVERY_DURATION, Some(step), &self.permits[1]),
        };
        let count = series.histograms.keys().filter(|(name, _)| *name == family.name()).count();
        let (_, (histogram, _)) = match series.histograms.entry((family.name(), label.map(str::to_owned))) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if count >= self.limits.phases_per_run => return None,
            Entry::Vacant(new) => new.insert((family, (Histogram::default(), permits.try_acquire(namespace)?))),
        };
        Some(histogram)
    }

    fn set_state(&self, series: &mut SeriesOfRun, namespace: &str, state: RunView<'_>) -> Result<(), LimitExceeded> {
        series.finished_at = state.status.finished_at.map(|at| at.timestamp_millis());
        series.state = state.summary();
        series.state_permits.clear();
        if state.status.phase.is_final() {
            series.monitors.clear();
        }
        let mut lines = 0;
        for sample in state.details() {
            lines += sample.lines();
            if lines > series.state_permits.len() * LINES_PER_PERMIT {
                series.state_permits.push(self.permits[2].try_acquire(namespace).ok_or(LimitExceeded)?);
            }
            series.state.push(sample);
        }
        Ok(())
    }
}

impl Histogram {
    fn observe(&mut self, seconds: f64) {
        if let Some(bucket) = BUCKETS.iter().position(|bound| seconds <= *bound) {
            self.buckets[bucket] += 1;
        }
        self.sum += seconds;
        self.count += 1;
    }

    fn value(&self) -> Value {
        let mut cumulative = 0;
        let buckets = BUCKETS.into_iter().zip(self.buckets).map(|(bound, count)| {
            cumulative += count;
            (bound, cumulative)
        });
        Value::histogram(buckets, self.sum, self.count)
    }
}

impl Collector for RunSeries {
    fn desc(&self) -> Vec<&Desc> {
        self.descs.iter().collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut exposition = Exposition::default();
        for ((namespace, run), (series, _)) in &*self.lock() {
            let counters =
                series.counters.iter().map(|((_, label), (family, count))| family.sample(label.as_slice(), *count));
            let histograms = series.histograms.iter().map(|((_, label), (family, (histogram, _)))| {
                family.sample(label.as_deref().as_slice(), histogram.value())
            });
            for sample in series.state.iter().chain(&series.monitors).cloned().chain(counters).chain(histograms) {
                exposition.add(namespace, (LABEL, run), sample);
            }
        }
        exposition.finish()
    }
}
