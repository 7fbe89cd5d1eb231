//! Metric families that have series for each run, schedule or search.
//!
//! The vectors of the `prometheus` crate identify a series by a hash of its concatenated label values. Run `c` in namespace `ab` and run
//! `bc` in namespace `a` would share a series, and users would see data of another namespace. So `run_series` and `owner_series` store
//! the values by namespace and name, and convert them to metric families for each request.

use std::collections::{BTreeMap, HashMap};

use prometheus::{
    core::Desc,
    proto::{self, MetricFamily, MetricType},
};

/// Metric with all of its series.
pub(super) struct Family {
    name: &'static str,
    help: &'static str,
    kind: MetricType,
    /// Labels besides those of the run or schedule.
    labels: &'static [&'static str],
}

/// Declares families, and a list of them.
macro_rules! families {
    ($list:ident: $($constant:ident = $kind:ident $name:literal [$($label:literal),*] $help:literal;)*) => {
        $(pub(super) const $constant: &Family =
            &Family { name: $name, help: $help, kind: MetricType::$kind, labels: &[$($label),*] };)*
        pub(super) const $list: &[&Family] = &[$($constant),*];
    };
}

families! { FOR_RUNS:
    INFO = GAUGE "soak_run_info" ["phase", "reason", "schedule"]
        "Always 1. The labels contain the phase of a run, its reason, and the schedule that has started the run.";
    START = GAUGE "soak_run_start_timestamp_seconds" [] "Time at which a run started, in seconds since 1970.";
    END = GAUGE "soak_run_end_timestamp_seconds" [] "Time at which a run finished, in seconds since 1970.";
    CURRENT_CYCLE = GAUGE "soak_run_current_cycle" [] "Number of the current cycle of a run, or 0 during the setup.";
    LAST_SUCCESS = GAUGE "soak_run_last_success_timestamp_seconds" []
        "Time at which the last successful cycle of a run finished, in seconds since 1970.";
    CYCLES = GAUGE "soak_run_cycles" ["outcome"] "Number of finished cycles of the current run attempt by outcome.";
    CYCLES_TOTAL = COUNTER "soak_cycles_total" ["outcome"] "Total number of finished cycles by outcome.";
    STEP_FAILURES = COUNTER "soak_run_step_failures_total" [] "Total number of failed step attempts of a run.";
    FAULT_ACTIVE = GAUGE "soak_run_fault_active" ["fault"]
        "1 while a step or injection of a run injects its fault or waits for the recovery, and otherwise 0.";
    CYCLE_DURATION = HISTOGRAM "soak_cycle_duration_seconds" [] "Duration of the successful cycles of a run, in seconds.";
    PHASE_DURATION = HISTOGRAM "soak_phase_duration_seconds" ["phase"] "Duration of the phases of cycles, in seconds.";
    STEP_DURATION = HISTOGRAM "soak_step_duration_seconds" ["step"] "Duration of the successful step attempts in cycles, in seconds.";
    RECOVERY_DURATION = HISTOGRAM "soak_recovery_duration_seconds" ["fault"]
        "Time from the start of a fault until the system has recovered, in seconds.";
    OUTPUT = GAUGE "soak_step_output" ["output"] "Output of the last cycle of a run: a number, or a boolean as 0 or 1.";
    TEST = GAUGE "soak_test_verdict_timestamp_seconds" ["workload", "verdict"]
        "Time at which a run with spec.test finished, in seconds since 1970. The labels contain its workload and its final phase.";
    TEST_FINDING = GAUGE "soak_test_finding" ["workload", "finding"]
        "Always 1. The labels contain the workload of a finished run with spec.test, and the ID of one of its findings.";
    TEST_WARNING = GAUGE "soak_test_warning" ["workload", "warning"]
        "Always 1. The labels contain the workload of a finished run with spec.test, and the ID of one of its warnings.";
    WARNINGS = GAUGE "soak_warnings" ["kind"] "Number of warnings of a run by their kind, among the 12 in its status.";
    FINDINGS = GAUGE "soak_findings" ["kind"] "Number of findings of a run by their kind, among the 12 entries of its status.";
    GAPS = GAUGE "soak_gaps" ["kind"] "Number of gaps of a run by their kind, among the 12 entries of its status.";
    CHECK_OUTCOME = GAUGE "soak_check_outcome" ["check", "outcome"] "Always 1. The label contains the latest outcome of a check.";
    CHECK_VALUE = GAUGE "soak_check_value" ["check"] "Latest value of a check, in the unit of its metric. For rates and changes, 1 means 100 %.";
    CHECK_THRESHOLD = GAUGE "soak_check_threshold" ["check", "bound"] "Threshold of a check in the unit of its value. The bound is `min` or `max`.";
    CHECK_UNIT = GAUGE "soak_check_unit_factor" ["check", "unit"]
        "Factor that converts the value and the thresholds of a check to the unit in the label: `seconds`, `bytes`, `ratio` or `number`.";
    MONITOR_VALUE = GAUGE "soak_monitor_value" ["monitor", "bound"]
        "Lowest (`min`) and highest (`max`) sample in the latest evaluation of a monitor.";
    ALERT_FIRING = GAUGE "soak_alert_firing" ["monitor", "alert", "severity"] "Number of subjects for which an alert of a monitor is firing.";
    ALERTS_FIRING = GAUGE "soak_alerts_firing" ["severity"] "Number of firing alerts of a run by severity.";
    ALERTS_FIRED = COUNTER "soak_alerts_fired_total" ["severity"] "Total number of alerts of a run that have fired, by severity.";
    LOAD_REQUESTS = COUNTER "soak_load_requests_total" ["load"] "Total number of requests of a load, including failed ones.";
    LOAD_FAILURES = COUNTER "soak_load_failed_requests_total" ["load"] "Total number of failed requests of a load.";
    LOAD_DROPPED = COUNTER "soak_load_dropped_requests_total" ["load"]
        "Total number of requests of a load, or of iterations of its script, that were due but never started.";
    LOAD_LOST_WORKERS = COUNTER "soak_load_lost_workers_total" ["load"] "Total number of workers that ended before their load did.";
    LOAD_WORKERS = GAUGE "soak_load_workers" ["load"] "Number of workers of a load that send requests.";
    LOAD_RATE = GAUGE "soak_load_requests_per_second" ["load"] "Number of requests per second of a load in the last ten seconds.";
    LOAD_DURATION = HISTOGRAM "soak_load_request_duration_seconds" ["load"] "Duration of the requests of a load, in seconds.";
}

// The names follow the metrics of kube-state-metrics for `CronJob`.
families! { FOR_SCHEDULES:
    SCHEDULE_LAST = GAUGE "soak_schedule_last_schedule_timestamp_seconds" []
        "Scheduled time of the latest run of a schedule, in seconds since 1970.";
    SCHEDULE_LAST_SUCCESS = GAUGE "soak_schedule_last_success_timestamp_seconds" []
        "Time at which the latest successful run of a schedule finished, in seconds since 1970.";
    SCHEDULE_NEXT = GAUGE "soak_schedule_next_schedule_timestamp_seconds" []
        "Next scheduled time of a schedule, in seconds since 1970. It is in the past while a due run does not exist.";
    SCHEDULE_ACTIVE = GAUGE "soak_schedule_active_runs" [] "Number of runs of a schedule that have not finished.";
    SCHEDULE_FAILURES = GAUGE "soak_schedule_consecutive_failures" [] "Number of consecutive runs of a schedule that did not succeed.";
    SCHEDULE_VERDICT = GAUGE "soak_schedule_last_verdict" ["verdict"]
        "Always 1. The label contains the final phase of the run of a schedule that finished last.";
}

families! { FOR_SEARCHES:
    SEARCH_INFO = GAUGE "soak_search_info" ["question", "phase", "reason"]
        "Always 1. The labels contain the question of a search, its phase and its reason.";
    SEARCH_RUNS = GAUGE "soak_search_runs" ["outcome"] "Number of finished runs of a search by outcome.";
    SEARCH_PROBABILITY = GAUGE "soak_search_answer_probability" [] "Probability that the best answer of a search is right, from 0 to 1.";
}

/// Some scrapers overwrite `namespace` with that of the operator, but none sets `run_namespace`.
const NAMESPACE_LABELS: [&str; 2] = ["namespace", "run_namespace"];

/// Error for an update that was dropped because a limit for series was reached.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LimitExceeded;

impl Family {
    pub(super) const fn name(&self) -> &'static str {
        self.name
    }

    /// Describes the family for the registry. `owner` is the label with the name of the run or schedule.
    pub(super) fn describe(&self, owner: &str) -> Desc {
        let labels = NAMESPACE_LABELS.iter().chain([&owner]).chain(self.labels).map(|label| (*label).to_owned());
        Desc::new(self.name.into(), self.help.into(), labels.collect(), HashMap::new())
            .expect("names and labels are valid constants")
    }

    /// Returns a series of this family. `labels` has a value for each label besides those of the run or schedule.
    pub(super) fn sample(&'static self, labels: &[&str], value: impl Into<Value>) -> Sample {
        Sample { family: self, labels: labels.iter().map(|label| (*label).into()).collect(), value: value.into() }
    }
}

/// Value of a series.
#[derive(Clone)]
pub(super) enum Value {
    Number(f64),
    Histogram(Box<proto::Histogram>),
}

impl From<f64> for Value {
    fn from(number: f64) -> Self {
        Self::Number(number)
    }
}

impl Value {
    /// Creates a histogram from upper bounds with their cumulative counts.
    pub(super) fn histogram(buckets: impl IntoIterator<Item = (f64, u64)>, sum: f64, count: u64) -> Self {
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
        Self::Histogram(histogram.into())
    }
}

/// Series without the labels of its run or schedule.
#[derive(Clone)]
pub(super) struct Sample {
    family: &'static Family,
    labels: Box<[Box<str>]>,
    value: Value,
}

impl Sample {
    /// Returns the number of lines in a response.
    pub(super) fn lines(&self) -> usize {
        match &self.value {
            Value::Number(_) => 1,
            Value::Histogram(histogram) => histogram.get_bucket().len() + 3,
        }
    }
}

/// Families with the series that were added so far.
#[derive(Default)]
pub(super) struct Exposition(BTreeMap<&'static str, (&'static Family, Vec<proto::Metric>)>);

impl Exposition {
    /// Adds a series. `owner` is the label with the name of the run or schedule.
    pub(super) fn add(&mut self, namespace: &str, owner: (&str, &str), Sample { family, labels, value }: Sample) {
        let own = family.labels.iter().copied().zip(labels.iter().map(AsRef::as_ref));
        let pairs = NAMESPACE_LABELS.map(|label| (label, namespace)).into_iter().chain([owner]).chain(own);
        let mut pairs: Vec<_> = pairs
            .map(|(name, value)| {
                let mut pair = proto::LabelPair::default();
                pair.set_name(name.to_owned());
                pair.set_value(value.to_owned());
                pair
            })
            .collect();
        // The text format requires sorted labels.
        pairs.sort();
        let mut metric = proto::Metric::from_label(pairs);
        match value {
            Value::Histogram(histogram) => metric.set_histogram(*histogram),
            Value::Number(number) if family.kind == MetricType::COUNTER => {
                let mut counter = proto::Counter::default();
                counter.set_value(number);
                metric.set_counter(counter);
            }
            Value::Number(number) => {
                let mut gauge = proto::Gauge::default();
                gauge.set_value(number);
                metric.set_gauge(gauge);
            }
        }
        self.0.entry(family.name).or_insert((family, Vec::new())).1.push(metric);
    }

    pub(super) fn finish(self) -> Vec<MetricFamily> {
        let convert = |(family, metrics): (&Family, _)| {
            let mut converted = MetricFamily::default();
            converted.set_name(family.name.to_owned());
            converted.set_help(family.help.to_owned());
            converted.set_field_type(family.kind);
            converted.set_metric(metrics);
            converted
        };
        self.0.into_values().map(convert).collect()
    }
}
