//! Metrics of the loads of runs. They come from the totals in the status, so they continue after a restart of the operator.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use prometheus::proto::{self, MetricType};

use super::run_series::{histogram, sample};
use soak_api::status::LoadStatus;

/// Upper bounds of the latency in seconds.
const BUCKETS: [f64; 14] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0];

/// Name, description and type of each family, in the order of [`LoadSeries::samples`]. Each has the label `load`.
pub(super) const FAMILIES: [(&str, &str, MetricType); 7] = [
    ("soak_load_requests_total", "Total number of requests of a load, including failed ones.", MetricType::COUNTER),
    ("soak_load_failed_requests_total", "Total number of failed requests of a load.", MetricType::COUNTER),
    (
        "soak_load_dropped_requests_total",
        "Total number of requests of a load, or of iterations of its script, that were due but never started.",
        MetricType::COUNTER,
    ),
    ("soak_load_lost_workers_total", "Total number of workers that ended before their load did.", MetricType::COUNTER),
    ("soak_load_workers", "Number of workers of a load that send requests.", MetricType::GAUGE),
    (
        "soak_load_requests_per_second",
        "Number of requests per second of a load in the last ten seconds.",
        MetricType::GAUGE,
    ),
    ("soak_load_request_duration_seconds", "Duration of the requests of a load, in seconds.", MetricType::HISTOGRAM),
];

/// Values of one load.
#[derive(Clone)]
pub(super) struct LoadSeries {
    name: String,
    numbers: [f64; 6],
    latency: proto::Histogram,
}

impl From<&LoadStatus> for LoadSeries {
    fn from(load: &LoadStatus) -> Self {
        let (total, workers) = (load.totals.total(), load.active_workers());
        let rate = load.recent.total().filter(|_| workers > 0).map_or(0.0, |recent| recent.rate());
        let [requests, failures, dropped, lost] =
            [total.requests, total.failures, load.totals.dropped, load.totals.lost_workers].map(|count| count as f64);
        // Buckets must never shrink, so they have all requests as they were measured.
        let mut all = total.succeeded;
        all.merge(&total.failed);
        let at_most =
            |bound| all.middles().take_while(|(value, _)| *value <= bound).fold(0, |sum, it| it.1.saturating_add(sum));
        let latency = histogram(BUCKETS.map(|bound| (bound, at_most(bound))), all.sum(), all.count());
        Self { name: load.name.clone(), numbers: [requests, failures, dropped, lost, workers as f64, rate], latency }
    }
}

impl LoadSeries {
    /// Returns one metric for each family, with the labels of the run.
    pub(super) fn samples(&self, [namespace, run]: [(&str, &str); 2]) -> Vec<proto::Metric> {
        let labels = [namespace, run, ("load", &self.name)];
        let mut latency = sample(MetricType::HISTOGRAM, 0.0, &labels);
        latency.set_histogram(self.latency.clone());
        FAMILIES
            .iter()
            .zip(self.numbers)
            .map(|((.., kind), value)| sample(*kind, value, &labels))
            .chain([latency])
            .collect()
    }
}
