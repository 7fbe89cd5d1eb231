//! Metrics over the cycles.

use std::collections::HashMap;

use soak_api::{
    MetricName,
    records::{CycleRecord, MetricValues},
    unit::Unit,
};

/// Maximum number of metrics. Runs have fewer outputs, but tenants can forge records, and the report has statistics and a plot for each metric.
const MAX_SERIES: usize = 5_000;

/// Values of one metric in the order of the cycles.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CycleSeries {
    /// Name of the metric: `cycle`, `phases.NAME` or `steps.NAME.outputs.OUTPUT`.
    pub name: String,
    /// Number of the cycle for each value.
    pub cycles: Vec<u32>,
    /// Start of the cycle for each value, in hours since the first cycle.
    pub hours: Vec<f64>,
    /// Value of each cycle, or the mean of its values.
    pub values: Vec<f64>,
    /// All values with their counts, in ascending order. A histogram has many values in each cycle.
    pub distribution: Vec<(f64, u32)>,
    /// Cycles in which the duration is unknown, each with the longest that it can have been.
    pub unknown: Vec<(u32, f64)>,
}

impl CycleSeries {
    /// Returns the values in ascending order.
    pub fn sorted(&self) -> Vec<f64> {
        let mut values = self.values.clone();
        values.sort_unstable_by(f64::total_cmp);
        values
    }

    /// Returns the number of values in all cycles.
    pub fn count(&self) -> u64 {
        self.distribution.iter().map(|(_, count)| u64::from(*count)).sum()
    }

    /// Returns whether a cycle has several values.
    pub fn has_histograms(&self) -> bool {
        self.count() > self.values.len() as u64
    }

    /// Returns the `q` quantile of all values by nearest rank, as checks define it.
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    pub fn quantile(&self, q: f64) -> Option<f64> {
        let (rank, mut seen) = ((q * self.count() as f64).ceil(), 0.0);
        let reaches_rank = |(_, count): &&(f64, u32)| {
            seen += f64::from(*count);
            seen >= rank
        };
        self.distribution.iter().find(reaches_rank).map(|(value, _)| *value)
    }

    /// Returns the mean of all values.
    pub fn mean(&self) -> Option<f64> {
        MetricValues::mean_of(&self.distribution)
    }

    /// Returns the values by run if the series combines several runs. The numbers of the cycles start again with each run.
    pub fn runs(&self) -> Vec<&[f64]> {
        let mut rest = self.values.as_slice();
        let runs = self.cycles.chunk_by(|cycle, next| cycle < next);
        runs.map(|run| rest.split_off(..run.len()).unwrap_or_default()).collect()
    }

    /// Returns whether the metric is the duration of the cycle or of a phase.
    pub fn is_own_duration(&self) -> bool {
        matches!(MetricName::parse(&self.name), MetricName::Cycle | MetricName::Phase(_))
    }

    /// Sorts the distribution, and joins equal values. The latencies of a load have the same few hundred values in each cycle.
    fn compact(&mut self) {
        self.distribution.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
        self.distribution.dedup_by(|(value, count), (kept, total)| {
            let sum = total.checked_add(*count).filter(|_| value.to_bits() == kept.to_bits());
            sum.map(|sum| *total = sum).is_some()
        });
    }

    pub fn unit(&self) -> &'static str {
        unit(&self.name)
    }
}

/// Returns the unit of a metric, or an empty string. The suffix of an output's name determines the unit, as in checks.
pub(crate) fn unit(metric: &str) -> &'static str {
    match metric.split('.').next() {
        Some("cycle" | "phases") => "s",
        Some("steps" | "loads") => Unit::from_name(metric).symbol(),
        _ => "",
    }
}

/// Returns the measurements of a run by metric: the durations of cycles and of phases, and then the outputs.
pub fn series(cycles: &[CycleRecord]) -> Vec<CycleSeries> {
    let (mut all, mut indexes) = (Vec::<CycleSeries>::new(), HashMap::new());
    for cycle in cycles {
        let hours = (cycle.started_at - cycles[0].started_at).as_seconds_f64() / 3_600.0;
        for measurement in cycle.measurements() {
            let mean = measurement.mean().filter(|mean| mean.is_finite());
            let has_data = mean.is_some() || !measurement.upper_bounds.is_empty();
            if has_data && all.len() < MAX_SERIES && !indexes.contains_key(&measurement.metric) {
                indexes.insert(measurement.metric.clone(), all.len());
                all.push(CycleSeries { name: measurement.metric.clone(), ..CycleSeries::default() });
            }
            let Some(series) = indexes.get(&measurement.metric).map(|index| &mut all[*index]) else { continue };
            series.unknown.extend(measurement.upper_bounds.iter().map(|bound| (cycle.cycle, *bound)));
            let Some(mean) = mean else { continue };
            series.cycles.push(cycle.cycle);
            series.hours.push(hours);
            series.values.push(mean);
            series.distribution.extend(measurement.values);
            if series.cycles.len().is_multiple_of(256) {
                series.compact();
            }
        }
    }
    all.retain(|series| !series.values.is_empty());
    all.iter_mut().for_each(CycleSeries::compact);
    all.sort_by_key(|series| (series.name != "cycle", !series.is_own_duration()));
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn suffix_of_output_name_determines_unit() {
        let names = ["phases.a", "steps.a.outputs.lagSeconds", "steps.a.outputs.rps", "checks.lag-seconds"];
        assert_eq!(names.map(super::unit), ["s", "s", "", ""]);
    }
}
