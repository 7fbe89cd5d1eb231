//! Measurements of a cycle. The summary, checks, reports, comparisons and `series.jsonl` all get their values here.

use std::collections::HashMap;

use super::{CycleRecord, LoadRecord, PhaseRecord, StepRecord};
use crate::{
    MetricName, Reason, RequestFigure,
    checkpoint::{CpuCost, Outcome, OutputValue},
    outages,
    spec::{load::MAX_LOADS, monitor::MAX_USAGE_MONITORS, step::InjectStep},
    text::cut,
};
use soak_analysis::load::MAX_NAMES;

// Only forged records exceed these limits.
/// Maximum length of the name of a step or a phase in a metric, in bytes.
const MAX_NAME_BYTES: usize = 128;
/// Maximum number of outputs of a step.
const MAX_STEP_OUTPUTS: usize = 64;
/// Maximum number of outputs of a cycle.
const MAX_OUTPUTS: usize = 5_000;
/// Maximum total length of the strings among them, in bytes.
const MAX_TEXT_BYTES: usize = 256 << 10;

/// Values of one metric in one cycle.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetricValues {
    /// Name of the metric: `cycle`, `phases.NAME`, `steps.NAME.outputs.OUTPUT`, or one that starts with `loads.NAME`.
    pub metric: String,
    /// Values, each with the number of times that it occurred.
    pub values: Vec<(f64, u32)>,
    /// Longest possible durations, for those that the operator could not measure, for example because it was down.
    pub upper_bounds: Vec<f64>,
    /// Whether an output is neither a number, a boolean nor a histogram.
    pub is_invalid: bool,
}

impl MetricValues {
    /// Value that stands for `+Inf`, the last bucket of a histogram. It has a rank, but makes a mean meaningless.
    pub const UNBOUNDED: f64 = f32::MAX as f64;

    /// Returns the mean, or `None` without values.
    pub fn mean(&self) -> Option<f64> {
        Self::mean_of(&self.values)
    }

    /// Returns the mean of values with their counts.
    pub fn mean_of(values: &[(f64, u32)]) -> Option<f64> {
        let count: f64 = values.iter().map(|(_, count)| f64::from(*count)).sum();
        values.iter().map(|(value, times)| value * (f64::from(*times) / count)).reduce(|sum, part| sum + part)
    }
}

impl CycleRecord {
    /// Returns the duration of the cycle and of each phase if they succeeded, the outputs of the steps that ran, the results of the loads, and the
    /// CPU time for each request.
    ///
    /// A duration that a suspension has delayed doesn't count. A cycle whose fault had no effect has no measurements, because the values of an
    /// unaffected system would hide those under the fault.
    pub fn measurements(&self) -> Vec<MetricValues> {
        let mut all = Measurements::default();
        if self.failure.as_ref().is_some_and(|failure| failure.reason == Reason::NoEffect) {
            return all.list;
        }
        if self.outcome == Outcome::Succeeded {
            all.add_duration(MetricName::Cycle.to_string(), self.seconds, &self.phases);
        }
        for phase in &self.phases {
            // A phase whose condition is false succeeds without a step.
            if phase.outcome == Outcome::Succeeded && phase.steps.iter().any(|step| step.state.has_run()) {
                let metric = MetricName::Phase(&cut(&phase.name, MAX_NAME_BYTES)).to_string();
                all.add_duration(metric, phase.seconds, std::slice::from_ref(phase));
            }
        }
        let steps = self.phases.iter().flat_map(|phase| &phase.steps);
        steps.filter(|step| step.state.has_run()).for_each(|step| all.add_outputs(step));
        self.loads.iter().take(MAX_LOADS).for_each(|load| all.add_load(load));
        for (monitor, cost) in self.cpu.iter().take(MAX_USAGE_MONITORS) {
            let metric = MetricName::resource(&cut(monitor, MAX_NAME_BYTES), CpuCost::RESOURCE).to_string();
            all.entry(metric).values.extend(cost.per_request().map(|seconds| (seconds, 1)));
        }
        all.list
    }
}

/// Measurements in the order in which their metrics first occur. Steps of different phases can have the same name.
#[derive(Default)]
struct Measurements {
    list: Vec<MetricValues>,
    indexes: HashMap<String, usize>,
    outputs: usize,
    text_bytes: usize,
}

impl Measurements {
    fn entry(&mut self, metric: String) -> &mut MetricValues {
        let index = *self.indexes.entry(metric).or_insert_with_key(|metric| {
            self.list.push(MetricValues { metric: metric.clone(), ..MetricValues::default() });
            self.list.len() - 1
        });
        &mut self.list[index]
    }

    fn add_duration(&mut self, metric: String, seconds: Option<f64>, phases: &[PhaseRecord]) {
        let Some(seconds) = seconds.filter(|_| phases.iter().all(|phase| !phase.was_suspended)) else { return };
        let unknown = phases.iter().filter(|phase| phase.had_outage).map(|phase| phase.seconds.unwrap_or(seconds));
        if unknown.reduce(|sum, part| sum + part).is_some_and(|unknown| outages::hides(unknown, seconds)) {
            self.entry(metric).upper_bounds.push(seconds);
        } else {
            self.entry(metric).values.push((seconds, 1));
        }
    }

    fn add_load(&mut self, load: &LoadRecord) {
        let name = cut(&load.name, MAX_NAME_BYTES);
        for (request, requests) in load.results().take(2 * MAX_NAMES + 2) {
            let request = request.map(|request| cut(request, 2 * MAX_NAME_BYTES));
            let metric = |figure| MetricName::Load { load: &name, request: request.as_deref(), figure }.to_string();
            self.entry(metric(RequestFigure::Latency)).values.extend(requests.latency.short_values());
            for (figure, value) in [
                (RequestFigure::Rate, requests.figures.rate(load.seconds)),
                (RequestFigure::FailureRate, requests.figures.failure_rate()),
            ] {
                self.entry(metric(figure)).values.extend(value.map(|value| (value, 1)));
            }
        }
    }

    fn add_outputs(&mut self, step: &StepRecord) {
        let metric = |output: &str| MetricName::Output { step: &cut(&step.name, MAX_NAME_BYTES), output }.to_string();
        for (name, output) in step.outputs.iter().take(MAX_STEP_OUTPUTS) {
            self.outputs += 1;
            self.text_bytes += if let OutputValue::Text(text) = output { text.len() } else { 0 };
            if self.outputs > MAX_OUTPUTS || self.text_bytes > MAX_TEXT_BYTES {
                return;
            }
            let measurement = self.entry(metric(name));
            match read_output(output) {
                Some(values) => measurement.values.extend(values),
                None => measurement.is_invalid = true,
            }
        }
        // The slowest recoveries must not drop out of the samples.
        let injected_at = step.fault().map(|fault| fault.injected_at);
        let times =
            injected_at.zip(step.finished_at).filter(|_| !step.outputs.contains_key(InjectStep::TIME_TO_RECOVER));
        let Some(seconds) = times.map(|(from, to)| (to - from).as_seconds_f64()) else { return };
        if step.reason == Reason::NotRecovered {
            self.entry(metric(InjectStep::TIME_TO_RECOVER)).values.push((seconds, 1));
        } else if step.outcome == Some(Outcome::Succeeded) && step.fault().is_some_and(|fault| !fault.had_no_effect) {
            self.entry(metric(InjectStep::TIME_TO_RECOVER)).upper_bounds.push(seconds);
        }
    }
}

/// Returns the values of a number, a boolean, or a histogram such as `0.1:950,0.5:48,2:2`.
fn read_output(output: &OutputValue) -> Option<Vec<(f64, u32)>> {
    match output {
        OutputValue::Bool(value) => Some(vec![(f64::from(*value), 1)]),
        OutputValue::Text(histogram) => {
            let buckets = histogram.trim().split_terminator(',').map(read_bucket);
            buckets.filter(|bucket| bucket.is_none_or(|(_, count)| count > 0)).collect()
        }
        number => number.as_number().filter(|value| value.is_finite()).map(|value| vec![(value, 1)]),
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the count is in the range of the type")]
fn read_bucket(bucket: &str) -> Option<(f64, u32)> {
    let (value, count) = bucket.split_once(':').unwrap_or((bucket, "1"));
    let (value, count): (f64, f64) = (value.trim().parse().ok()?, count.trim().parse().ok()?);
    let is_valid = count == 0.0 || !value.is_nan() && count > 0.0 && count <= u32::MAX.into();
    is_valid.then(|| (value.clamp(-MetricValues::UNBOUNDED, MetricValues::UNBOUNDED), count.round() as u32))
}
