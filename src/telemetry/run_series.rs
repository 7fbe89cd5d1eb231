//! Metrics that have series for each run.
//!
//! The vectors of the `prometheus` crate identify a series by a hash of its concatenated label values. Run `c` in
//! namespace `ab` and run `bc` in namespace `a` would share a series, and users would see data of another namespace.
//! This module therefore stores the values by namespace and name, and converts them to metric families for each
//! request.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus::{
    core::{Collector, Desc},
    proto::{self, MetricFamily, MetricType},
};

use super::{
    load_series::{self, LoadSeries},
    metrics::Limits,
};
use soak_api::status::LoadStatus;
use soak_net::fair::{FairPermit, FairSemaphore};

/// Upper bounds in seconds. Phases can be short requests or restores that take hours.
pub(super) const PHASE_BUCKETS: [f64; 16] =
    [0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1200.0, 1800.0, 3600.0, 7200.0];

const RUN_LABELS: [&str; 2] = ["namespace", "run"];

/// Error for an update that was dropped because a limit for series was reached.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LimitExceeded;

/// Update of a gauge, counter or histogram of a run.
pub(super) enum Update<'a> {
    /// Starts the counters for these outcomes of cycles and severities of alerts at 0.
    Started(&'a [&'static str], &'a [&'static str]),
    CycleEnded(&'static str),
    CurrentCycle(f64),
    LastSuccess(f64),
    Phase(&'a str, f64),
    Output(&'a str, f64),
    AlertsFiring(&'static str, f64),
    AlertFired(&'static str),
    Loads(&'a [LoadStatus]),
}

#[derive(Default)]
struct PhaseHistogram {
    buckets: [u64; PHASE_BUCKETS.len()],
    sum: f64,
    count: u64,
}

#[derive(Default)]
struct Series {
    cycles: BTreeMap<&'static str, f64>,
    phases: BTreeMap<String, (PhaseHistogram, FairPermit)>,
    current_cycle: Option<f64>,
    last_success: Option<f64>,
    outputs: BTreeMap<String, f64>,
    firing: BTreeMap<&'static str, f64>,
    fired: BTreeMap<&'static str, f64>,
    loads: Vec<(LoadSeries, FairPermit)>,
}

/// Series by the namespace and the name of their run.
type Runs = BTreeMap<(String, String), (Series, FairPermit)>;

/// Series of all runs. Clones share them.
#[derive(Clone)]
pub(super) struct RunSeries {
    runs: Arc<Mutex<Runs>>,
    limits: Limits,
    run_permits: FairSemaphore,
    histogram_permits: FairSemaphore,
    families: Arc<[Family]>,
}

struct Family {
    desc: Desc,
    help: &'static str,
    kind: MetricType,
}

impl RunSeries {
    pub(super) fn new(limits: Limits) -> Self {
        let family = |name: &str, help: &'static str, kind, extra: Option<&str>| Family {
            desc: Desc::new(
                name.to_owned(),
                help.to_owned(),
                RUN_LABELS.into_iter().chain(extra).map(str::to_owned).collect(),
                std::collections::HashMap::new(),
            )
            .expect("names and labels are valid constants"),
            help,
            kind,
        };
        Self {
            runs: Arc::default(),
            limits,
            run_permits: FairSemaphore::new(limits.runs),
            histogram_permits: FairSemaphore::new(limits.histograms),
            families: [
                family(
                    "soak_cycles_total",
                    "Total number of finished cycles by outcome.",
                    MetricType::COUNTER,
                    Some("outcome"),
                ),
                family(
                    "soak_phase_duration_seconds",
                    "Duration of the phases of cycles, in seconds.",
                    MetricType::HISTOGRAM,
                    Some("phase"),
                ),
                family(
                    "soak_run_current_cycle",
                    "Number of the current cycle of a run, or 0 during the setup.",
                    MetricType::GAUGE,
                    None,
                ),
                family(
                    "soak_run_last_success_timestamp_seconds",
                    "Time at which the last successful cycle of a run finished, in seconds since 1970.",
                    MetricType::GAUGE,
                    None,
                ),
                family(
                    "soak_step_output",
                    "Numeric output of the last cycle of a run.",
                    MetricType::GAUGE,
                    Some("output"),
                ),
                family(
                    "soak_alerts_firing",
                    "Number of firing alerts of a run by severity.",
                    MetricType::GAUGE,
                    Some("severity"),
                ),
                family(
                    "soak_alerts_fired_total",
                    "Total number of alerts of a run that have fired, by severity.",
                    MetricType::COUNTER,
                    Some("severity"),
                ),
            ]
            .into_iter()
            .chain(load_series::FAMILIES.map(|(name, help, kind)| family(name, help, kind, Some("load"))))
            .collect(),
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

    pub(super) fn update(&self, namespace: &str, run: &str, update: &Update<'_>) -> Result<(), LimitExceeded> {
        let mut runs = self.lock();
        let (series, _) = match runs.entry((namespace.to_owned(), run.to_owned())) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                new.insert((Series::default(), self.run_permits.try_acquire(namespace).ok_or(LimitExceeded)?))
            }
        };
        match *update {
            Update::Started(outcomes, severities) => {
                for outcome in outcomes {
                    series.cycles.entry(*outcome).or_default();
                }
                for severity in severities {
                    series.fired.entry(*severity).or_default();
                }
            }
            Update::CycleEnded(outcome) => *series.cycles.entry(outcome).or_default() += 1.0,
            Update::CurrentCycle(cycle) => series.current_cycle = Some(cycle),
            Update::LastSuccess(at) => series.last_success = Some(at),
            Update::Phase(phase, seconds) => {
                let is_full = series.phases.len() >= self.limits.phases_per_run;
                let (histogram, _) = match series.phases.entry(phase.to_owned()) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(_) if is_full => return Err(LimitExceeded),
                    Entry::Vacant(new) => {
                        let permit = self.histogram_permits.try_acquire(namespace).ok_or(LimitExceeded)?;
                        new.insert((PhaseHistogram::default(), permit))
                    }
                };
                histogram.observe(seconds);
            }
            Update::AlertsFiring(severity, count) => {
                series.firing.insert(severity, count);
            }
            Update::AlertFired(severity) => *series.fired.entry(severity).or_default() += 1.0,
            Update::Loads(loads) => {
                series.loads.clear();
                for load in loads {
                    let permit = self.histogram_permits.try_acquire(namespace).ok_or(LimitExceeded)?;
                    series.loads.push((load.into(), permit));
                }
            }
            Update::Output(output, value) => {
                if series.outputs.len() >= self.limits.outputs_per_run && !series.outputs.contains_key(output) {
                    return Err(LimitExceeded);
                }
                series.outputs.insert(output.to_owned(), value);
            }
        }
        Ok(())
    }

    /// Removes the outputs of the last cycle. Outputs that the next cycle doesn't return must not appear to be current.
    pub(super) fn clear_outputs(&self, namespace: &str, run: &str) {
        if let Some((series, _)) = self.lock().get_mut(&(namespace.to_owned(), run.to_owned())) {
            series.outputs.clear();
        }
    }
}

impl PhaseHistogram {
    fn observe(&mut self, seconds: f64) {
        if let Some(bucket) = PHASE_BUCKETS.iter().position(|bound| seconds <= *bound) {
            self.buckets[bucket] += 1;
        }
        self.sum += seconds;
        self.count += 1;
    }

    fn model(&self) -> proto::Histogram {
        let mut cumulative = 0;
        let buckets = PHASE_BUCKETS.into_iter().zip(self.buckets).map(|(bound, count)| {
            cumulative += count;
            (bound, cumulative)
        });
        histogram(buckets, self.sum, self.count)
    }
}

/// Creates a histogram from upper bounds with their cumulative counts.
pub(super) fn histogram(buckets: impl IntoIterator<Item = (f64, u64)>, sum: f64, count: u64) -> proto::Histogram {
    let buckets = buckets.into_iter().map(|(bound, count)| {
        let mut bucket = proto::Bucket::default();
        bucket.set_upper_bound(bound);
        bucket.set_cumulative_count(count);
        bucket
    });
    let mut histogram = proto::Histogram::default();
    histogram.set_bucket(buckets.collect());
    histogram.set_sample_sum(sum);
    histogram.set_sample_count(count);
    histogram
}

/// Creates a metric with sorted labels, as the text format requires.
pub(super) fn sample(kind: MetricType, value: f64, labels: &[(&str, &str)]) -> proto::Metric {
    let mut pairs: Vec<_> = labels
        .iter()
        .map(|(name, value)| {
            let mut pair = proto::LabelPair::default();
            pair.set_name((*name).to_owned());
            pair.set_value((*value).to_owned());
            pair
        })
        .collect();
    pairs.sort();
    let mut metric = proto::Metric::from_label(pairs);
    match kind {
        MetricType::COUNTER => {
            let mut counter = proto::Counter::default();
            counter.set_value(value);
            metric.set_counter(counter);
        }
        MetricType::GAUGE => {
            let mut gauge = proto::Gauge::default();
            gauge.set_value(value);
            metric.set_gauge(gauge);
        }
        _ => {}
    }
    metric
}

/// Creates a metric family. Returns `None` without metrics, because the encoder rejects empty families.
pub(super) fn family(name: &str, help: &str, kind: MetricType, metrics: Vec<proto::Metric>) -> Option<MetricFamily> {
    if metrics.is_empty() {
        return None;
    }
    let mut family = MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(help.to_owned());
    family.set_field_type(kind);
    family.set_metric(metrics);
    Some(family)
}

impl Collector for RunSeries {
    fn desc(&self) -> Vec<&Desc> {
        self.families.iter().map(|family| &family.desc).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let runs = self.lock();
        let mut metrics = vec![Vec::new(); self.families.len()];
        for ((namespace, run), (series, _)) in &*runs {
            let labels = [(RUN_LABELS[0], namespace.as_str()), (RUN_LABELS[1], run.as_str())];
            let with = |name, value| [labels[0], labels[1], (name, value)];
            for (outcome, count) in &series.cycles {
                metrics[0].push(sample(MetricType::COUNTER, *count, &with("outcome", outcome)));
            }
            for (phase, (histogram, _)) in &series.phases {
                let mut metric = sample(MetricType::HISTOGRAM, 0.0, &with("phase", phase));
                metric.set_histogram(histogram.model());
                metrics[1].push(metric);
            }
            for (slot, value) in [(2, series.current_cycle), (3, series.last_success)] {
                metrics[slot].extend(value.map(|value| sample(MetricType::GAUGE, value, &labels)));
            }
            for (output, value) in &series.outputs {
                metrics[4].push(sample(MetricType::GAUGE, *value, &with("output", output)));
            }
            for (severity, count) in &series.firing {
                metrics[5].push(sample(MetricType::GAUGE, *count, &with("severity", severity)));
            }
            for (severity, count) in &series.fired {
                metrics[6].push(sample(MetricType::COUNTER, *count, &with("severity", severity)));
            }
            for (load, _) in &series.loads {
                metrics[7..].iter_mut().zip(load.samples(labels)).for_each(|(family, metric)| family.push(metric));
            }
        }
        drop(runs);
        self.families
            .iter()
            .zip(metrics)
            .filter_map(|(described, metrics)| family(&described.desc.fq_name, described.help, described.kind, metrics))
            .collect()
    }
}
