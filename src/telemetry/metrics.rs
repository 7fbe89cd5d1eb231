//! Prometheus metrics of the operator.
//!
//! The number of series is limited, because users choose the names of runs, phases and outputs.
//! `soak_dropped_metric_updates_total` counts the updates above a limit, so that users can distinguish "nothing happened" from
//! "not exported".

use std::{collections::BTreeMap, time::Duration};

use prometheus::{
    Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
    core::Collector,
};

use super::{
    families,
    owner_series::{OwnerSeries, ScheduleState, SearchState},
    run_series::{RunSeries, Timed, Update},
    run_state::RunView,
};
use soak_api::Reason;

/// Content type of [`Metrics::render`].
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Label of failures whose reason is not one of the operator's own ([`Reason::ALL`]). Servers of tenants can return any reason.
const OTHER: &str = "other";

/// Upper bounds in seconds. A reconcile consists of a few requests to the API server.
const RECONCILE_BUCKETS: [f64; 13] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0, 30.0];

/// Final phases of injections.
const FINAL_INJECTION_PHASES: [&str; 3] = ["Recovered", "Failed", "Skipped"];

/// Kinds of watches that can restart.
const WATCHES: [&str; 3] = ["pods", "secret", "shared"];

/// Kinds of the operator's resources.
const KINDS: [&str; 5] = ["FailureInjection", "SoakRun", "SoakSchedule", "SoakSearch", "SoakTemplate"];

/// Maximum numbers of exported series. Namespaces share the limits for runs, schedules and histograms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Runs that have their own series.
    pub runs: usize,
    /// Schedules that have their own series. Searches have the same limit.
    pub schedules: usize,
    /// Histograms of one run for its phases, for its steps, and for its faults.
    pub phases_per_run: usize,
    /// Phase histograms of all runs. With 19 lines each, they are the largest part of the response. All other histograms can have a
    /// quarter as many lines, and so can the series of checks, alerts, faults and loads.
    pub histograms: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { runs: 1_000, schedules: 1_000, phases_per_run: 64, histograms: 8_000 }
    }
}

/// Class of a reconcile error. Value of the label `class`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ErrorClass {
    /// The operator retries with a growing delay.
    Transient,
    /// Another client has changed the object. The operator reads it again.
    Conflict,
    /// A user has to change the object.
    Terminal,
    /// A bug in the operator.
    Panic,
}

/// Result of a status write. Value of the label `result`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum StatusWrite {
    Ok,
    /// Another client has changed the object.
    Conflict,
    Error,
}

impl ErrorClass {
    pub const ALL: [Self; 4] = [Self::Transient, Self::Conflict, Self::Terminal, Self::Panic];

    /// Returns the value of the label.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl StatusWrite {
    pub const ALL: [Self; 3] = [Self::Ok, Self::Conflict, Self::Error];

    /// Returns the value of the label.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Metrics of one operator process. Clones share their series.
///
/// Parameters of type `&'static str` have values from a fixed set. Users choose the values of type `&str`, so the
/// number of their series is limited.
#[derive(Clone)]
pub struct Metrics {
    registry: Registry,
    run_series: RunSeries,
    schedule_series: OwnerSeries<ScheduleState>,
    search_series: OwnerSeries<SearchState>,
    step_failures: IntCounterVec,
    runs: IntGaugeVec,
    reconcile_duration: Histogram,
    reconcile_errors: IntCounterVec,
    queue_depth: IntGauge,
    status_writes: IntCounterVec,
    unreadable_statuses: IntCounterVec,
    watch_restarts: IntCounterVec,
    injections_active: IntGauge,
    injections_revert_failed: IntGauge,
    injections: IntCounterVec,
    dropped: IntCounter,
}

impl std::fmt::Debug for Metrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

impl Metrics {
    /// Creates the metrics with the default [`Limits`]. `version` is the label of `soak_build_info`.
    pub fn new(version: &str) -> Self {
        Self::with_limits(version, Limits::default())
    }

    /// Creates the metrics with custom limits.
    pub fn with_limits(version: &str, limits: Limits) -> Self {
        let registry = Registry::new();
        let counters = |name: &str, help: &str, label: &str| {
            register(&registry, IntCounterVec::new(Opts::new(name, help), &[label]))
        };
        let gauges = |name: &str, help: &str, label: &str| {
            register(&registry, IntGaugeVec::new(Opts::new(name, help), &[label]))
        };
        let reconcile = HistogramOpts::new("soak_reconcile_duration_seconds", "Duration of a reconcile, in seconds.");
        gauges("soak_build_info", "Always 1. The label contains the version of the operator.", "version")
            .with_label_values(&[version])
            .set(1);
        let metrics = Self {
            run_series: register(&registry, Ok(RunSeries::new(limits))),
            schedule_series: register(&registry, Ok(OwnerSeries::new(limits.schedules))),
            search_series: register(&registry, Ok(OwnerSeries::new(limits.schedules))),
            step_failures: register(
                &registry,
                IntCounterVec::new(
                    Opts::new(
                        "soak_step_failures_total",
                        "Total number of failed step attempts by kind of step and reason, which is `other` if the operator doesn't define it.",
                    ),
                    &["kind", "reason"],
                ),
            ),
            runs: gauges("soak_runs", "Number of runs by phase.", "phase"),
            reconcile_duration: register(
                &registry,
                Histogram::with_opts(reconcile.buckets(RECONCILE_BUCKETS.to_vec())),
            ),
            reconcile_errors: counters(
                "soak_reconcile_errors_total",
                "Total number of failed reconciles by class of error.",
                "class",
            ),
            queue_depth: register(
                &registry,
                IntGauge::new("soak_reconcile_queue_depth", "Number of runs that wait for a reconcile."),
            ),
            status_writes: counters("soak_status_writes_total", "Total number of status writes by result.", "result"),
            unreadable_statuses: counters(
                "soak_unreadable_statuses_total",
                "Total number of reconciles that could not parse the status of their object, by kind of object.",
                "kind",
            ),
            watch_restarts: counters("soak_watch_restarts_total", "Total number of watch restarts by kind.", "kind"),
            injections_active: register(
                &registry,
                IntGauge::new("soak_injections_active", "Number of active injections."),
            ),
            injections_revert_failed: register(
                &registry,
                IntGauge::new(
                    "soak_injections_revert_failed",
                    "Number of injections whose fault the operator fails to revert.",
                ),
            ),
            injections: counters("soak_injections_total", "Total number of finished injections by phase.", "phase"),
            dropped: register(
                &registry,
                IntCounter::new(
                    "soak_dropped_metric_updates_total",
                    "Total number of metric updates that were dropped because a limit for series was reached.",
                ),
            ),
            registry,
        };
        // Alerts can't use the increase of a counter that appears with its first error, so these counters start at 0.
        for class in ErrorClass::ALL {
            metrics.reconcile_errors.with_label_values(&[class.as_str()]);
        }
        for result in StatusWrite::ALL {
            metrics.status_writes.with_label_values(&[result.as_str()]);
        }
        for phase in FINAL_INJECTION_PHASES {
            metrics.injections.with_label_values(&[phase]);
        }
        for kind in KINDS {
            metrics.unreadable_statuses.with_label_values(&[kind]);
        }
        for kind in WATCHES {
            metrics.watch_restarts.with_label_values(&[kind]);
        }
        metrics
    }

    /// Replaces the number of runs by phase.
    pub fn set_runs(&self, counts: &BTreeMap<&'static str, u64>) {
        self.runs.reset();
        for (phase, count) in counts {
            self.runs.with_label_values(&[*phase]).set(i64::try_from(*count).unwrap_or(i64::MAX));
        }
    }

    /// Returns whether a run has series.
    pub fn has_run(&self, namespace: &str, run: &str) -> bool {
        self.run_series.contains(namespace, run)
    }

    /// Starts the counters of a run at 0. `increase()` ignores the first sample of a series, so it would ignore the
    /// first failure otherwise.
    pub fn initialize_run(
        &self,
        namespace: &str,
        run: &str,
        outcomes: &[&'static str],
        severities: &[&'static str],
        steps: impl IntoIterator<Item = (&'static str, &'static str)>,
    ) {
        let outcomes = outcomes.iter().map(|outcome| (families::CYCLES_TOTAL, Some(*outcome)));
        let severities = severities.iter().map(|severity| (families::ALERTS_FIRED, Some(*severity)));
        for (family, label) in outcomes.chain(severities).chain([(families::STEP_FAILURES, None)]) {
            self.update(namespace, run, Update::Count(family, label, 0.0));
        }
        for (kind, reason) in steps {
            self.step_failures.with_label_values(&[kind, reason]);
        }
    }

    /// Replaces the series that follow from the status of a run. Its other series can be updated only after this.
    pub fn set_run(&self, namespace: &str, run: &str, state: RunView<'_>) {
        self.update(namespace, run, Update::State(state));
    }

    /// Replaces the name, the lowest and the highest latest sample of the monitors of a run.
    pub fn set_monitors(&self, namespace: &str, run: &str, monitors: &[(String, f64, f64)]) {
        // This repeats every few seconds, and `set_run` has counted a run beyond the limit.
        let _ = self.run_series.update(namespace, run, Update::Monitors(monitors));
    }

    /// Counts a finished cycle by outcome.
    pub fn record_cycle(&self, namespace: &str, run: &str, outcome: &'static str) {
        self.update(namespace, run, Update::Count(families::CYCLES_TOTAL, Some(outcome), 1.0));
    }

    /// Records the duration of a part of a run. Without a duration, only starts its histogram at 0.
    pub fn observe(&self, namespace: &str, run: &str, timed: Timed<'_>, seconds: Option<f64>) {
        self.update(namespace, run, Update::Observe(timed, seconds));
    }

    /// Counts an alert that has started to fire.
    pub fn record_alert(&self, namespace: &str, run: &str, severity: &'static str) {
        self.update(namespace, run, Update::Count(families::ALERTS_FIRED, Some(severity), 1.0));
    }

    /// Counts a failed step attempt.
    pub fn record_step_failure(&self, namespace: &str, run: &str, kind: &'static str, reason: &str) {
        self.update(namespace, run, Update::Count(families::STEP_FAILURES, None, 1.0));
        let label = Reason::ALL.iter().find(|(name, _)| *name == reason).map_or(OTHER, |(name, _)| *name);
        self.step_failures.with_label_values(&[kind, label]).inc();
    }

    /// Records the duration of a reconcile.
    pub fn observe_reconcile(&self, took: Duration) {
        self.reconcile_duration.observe(took.as_secs_f64());
    }

    /// Counts a failed reconcile.
    pub fn record_reconcile_error(&self, class: ErrorClass) {
        self.reconcile_errors.with_label_values(&[class.as_str()]).inc();
    }

    /// Counts a run as queued until the returned guard is dropped.
    pub fn count_queued_run(&self) -> impl Drop + use<> {
        struct Queued(IntGauge);
        impl Drop for Queued {
            fn drop(&mut self) {
                self.0.dec();
            }
        }
        self.queue_depth.inc();
        Queued(self.queue_depth.clone())
    }

    /// Counts a status write.
    pub fn record_status_write(&self, result: StatusWrite) {
        self.status_writes.with_label_values(&[result.as_str()]).inc();
    }

    /// Counts a status that the operator can't parse.
    pub fn record_unreadable_status<K: kube::Resource<DynamicType = ()>>(&self) {
        self.unreadable_statuses.with_label_values(&[K::kind(&())]).inc();
    }

    /// Sets the number of active injections, and of injections whose revert fails.
    pub fn set_injections(&self, active: usize, revert_failed: usize) {
        self.injections_active.set(i64::try_from(active).unwrap_or(i64::MAX));
        self.injections_revert_failed.set(i64::try_from(revert_failed).unwrap_or(i64::MAX));
    }

    /// Counts a finished injection by its final phase.
    pub fn record_injection(&self, phase: &'static str) {
        self.injections.with_label_values(&[phase]).inc();
    }

    /// Counts a restart of a watch.
    pub fn record_watch_restart(&self, kind: &'static str) {
        self.watch_restarts.with_label_values(&[kind]).inc();
    }

    /// Removes all series of a run after its deletion.
    pub fn remove_run(&self, namespace: &str, run: &str) {
        self.run_series.remove(namespace, run);
    }

    /// Removes the series of the runs for which `exists` returns false. Its arguments are the namespace and the name.
    pub fn retain_runs(&self, exists: impl Fn(&str, &str) -> bool) {
        self.run_series.retain(exists);
    }

    /// Replaces the metrics of a schedule.
    pub fn set_schedule(&self, namespace: &str, schedule: &str, state: ScheduleState) {
        if self.schedule_series.set(namespace, schedule, state).is_err() {
            self.dropped.inc();
        }
    }

    /// Removes all series of a schedule after its deletion.
    pub fn remove_schedule(&self, namespace: &str, schedule: &str) {
        self.schedule_series.remove(namespace, schedule);
    }

    /// Removes the series of schedules for which `known` returns false.
    pub fn retain_schedules(&self, known: impl Fn(&str, &str) -> bool) {
        self.schedule_series.retain(known);
    }

    /// Replaces the metrics of a search.
    pub fn set_search(&self, namespace: &str, search: &str, state: SearchState) {
        if self.search_series.set(namespace, search, state).is_err() {
            self.dropped.inc();
        }
    }

    /// Removes all series of a search after its deletion.
    pub fn remove_search(&self, namespace: &str, search: &str) {
        self.search_series.remove(namespace, search);
    }

    /// Removes the series of searches for which `known` returns false.
    pub fn retain_searches(&self, known: impl Fn(&str, &str) -> bool) {
        self.search_series.retain(known);
    }

    /// Adds the usual `process_` metrics of Prometheus clients, which exist only on Linux.
    #[must_use]
    pub fn with_process(self) -> Self {
        #[cfg(target_os = "linux")]
        // The only error is that they were already added.
        let _ = self.registry.register(Box::new(prometheus::process_collector::ProcessCollector::for_self()));
        self
    }

    /// Returns all metrics in the text format of Prometheus. Its type is [`CONTENT_TYPE`].
    pub fn render(&self) -> Result<String, prometheus::Error> {
        TextEncoder::new().encode_to_string(&self.registry.gather())
    }

    fn update(&self, namespace: &str, run: &str, update: Update<'_>) {
        if self.run_series.update(namespace, run, update).is_err() {
            self.dropped.inc();
        }
    }
}

fn register<C: Collector + Clone + 'static>(registry: &Registry, metric: prometheus::Result<C>) -> C {
    let metric = metric.expect("names and labels are valid constants");
    registry.register(Box::new(metric.clone())).expect("each name is registered once");
    metric
}

#[cfg(test)]
mod tests;
