//! Collects the samples of a check from cycles and monitors.

use chrono::{DateTime, Utc};

use crate::{faults, totals};
use soak_analysis::{Range, Samples, Series, Sketch};
use soak_api::{
    criteria::Statistic,
    names::reason,
    status::{ChecksState, Outcome, OutputValue, SectionStatus, StepState, StepStatus},
    step::InjectStep,
};
use soak_plan::{
    Observations,
    plan::{CheckPlan, MetricSource},
};

/// Samples of a check.
#[derive(Default)]
pub(super) struct CheckSamples {
    pub(super) values: Samples,
    /// Divisors of a ratio.
    pub(super) divisors: Samples,
    /// 1 for each unusable output, and for each evaluation of a monitor in which an alert condition was true. Other evaluations add 0.
    pub(super) problems: Samples,
    /// Samples of `values`, plus an upper bound for each duration that the operator could not measure. `None` if it measured all of them.
    pub(super) worst_case: Option<Samples>,
}

impl CheckSamples {
    pub(super) fn load(check: &CheckPlan, state: &ChecksState) -> Self {
        state.samples.get(&check.name).map_or_else(Self::default, |samples| Self::decode(samples))
    }

    /// Returns the samples that would remain after a restart of the operator.
    pub(super) fn load_provisional(check: &CheckPlan, state: &ChecksState) -> Self {
        let provisional = state.provisional_samples.get(&check.name);
        provisional.map_or_else(|| Self::load(check, state), |it| Self::decode(&it.samples))
    }

    fn decode(encoded: &[String]) -> Self {
        let mut all = encoded.iter().map(|text| Samples::from_text(text));
        let [values, divisors, problems] = std::array::from_fn(|_| all.next().unwrap_or_default());
        Self { values, divisors, problems, worst_case: all.next() }
    }

    pub(super) fn encode(&self) -> Vec<String> {
        let all = [&self.values, &self.divisors, &self.problems].into_iter().chain(&self.worst_case);
        all.map(Samples::to_text).collect()
    }

    /// Returns the number of thresholds, including accepted ones, that a `Min`, `Max` or `Sum` check has crossed. Other checks return 0.
    pub(super) fn crossed_thresholds(&self, check: &CheckPlan) -> usize {
        let is_crossed = |range: &Range| match check.statistic {
            Statistic::Min => self.values.min().is_some_and(|min| min < range.min),
            Statistic::Max => self.values.max().is_some_and(|max| max > range.max),
            Statistic::Sum => self.values.sum() > range.max,
            _ => false,
        };
        std::iter::once(check.range).chain(check.accepted.as_ref().map(|it| it.range)).filter(is_crossed).count()
    }

    /// Adds the values that a cycle has measured.
    pub(super) fn add_cycle(&mut self, check: &CheckPlan, cycle: &SectionStatus) {
        // The values of an unaffected system would hide those under the fault.
        if cycle.failure.as_ref().is_some_and(|failure| failure.reason == reason::NO_EFFECT) {
            return;
        }
        let at = cycle.started_at.timestamp_millis();
        let had_outage = check.per.iter().chain([&check.metric]).any(|it| includes_outage(&it.source, cycle));
        let divisors = check.per.as_ref().map(|per| read(&per.source, check.statistic, cycle));
        match (read(&check.metric.source, check.statistic, cycle), divisors) {
            (None, _) | (_, Some(None)) => self.problems.record(at, &Sketch::of(1.0)),
            (Some(values), None) => {
                let (values, mut unmeasured) = if had_outage {
                    (Sketch::default(), values)
                } else {
                    (values, read_unmeasured_recoveries(&check.metric.source, cycle))
                };
                if !unmeasured.is_empty() || self.worst_case.is_some() {
                    unmeasured.merge(&values);
                    self.worst_case.get_or_insert_with(|| self.values.clone()).record(at, &unmeasured);
                }
                self.values.record(at, &values);
            }
            // A cycle with only one of the two values would distort the ratio.
            (Some(values), Some(Some(divisors))) if had_outage || values.is_empty() || divisors.is_empty() => {}
            (Some(values), Some(Some(divisors))) => {
                let factor = match (check.metric.unit, check.per.as_ref().map(|per| per.unit)) {
                    ("s", Some("ms")) => 1_000.0,
                    ("ms", Some("s")) => 0.001,
                    _ => 1.0,
                };
                self.values.record(at, &Sketch::of(values.sum() * factor));
                self.divisors.record(at, &Sketch::of(divisors.sum()));
            }
        }
    }

    /// Adds the samples that a monitor has taken after `period`, up to `until` milliseconds after 1970.
    pub(super) fn add_monitor(
        &mut self,
        check: &CheckPlan,
        observations: &Observations,
        period: (DateTime<Utc>, DateTime<Utc>),
        until: i64,
    ) {
        let source = &check.metric.source;
        let Some(observation) = source.monitor().and_then(|name| observations.monitors.get(name)) else { return };
        let (start, from) = (period.0.timestamp_millis(), period.1.timestamp_millis());
        let merge = |samples: &mut Samples, new: &Series| {
            // A time interval that starts before the first cycle can have samples of the setup, when the system may not run yet.
            let first_end = start.saturating_add_unsigned(new.width().min(observation.interval_milliseconds));
            samples.series.merge_range(new, from.max(first_end - 1), until);
        };
        let needs_samples = check.statistic != Statistic::FailureRate;
        merge(&mut self.problems, if needs_samples { &observation.sampled_failures } else { &observation.failures });
        if let MetricSource::Usage { resource, .. } = source {
            let pods = observation.pods.pods().iter().filter_map(|pod| pod.series.get(resource));
            pods.for_each(|series| merge(&mut self.values, series));
        } else {
            let is_extreme = [Statistic::Min, Statistic::Max].contains(&check.statistic);
            merge(&mut self.values, if is_extreme { &observation.series } else { &observation.regular_series });
            let extra = observation.extra_sketches.iter().filter(|_| is_extreme);
            let new = observation.sketches.iter().chain(extra).filter(|(at, _)| from < *at && *at <= until);
            new.for_each(|(_, sketch)| self.values.sketch.merge(sketch));
        }
    }
}

/// Returns the values of a metric in a cycle, or `None` if an output is unusable.
fn read(source: &MetricSource, statistic: Statistic, cycle: &SectionStatus) -> Option<Sketch> {
    let value = match source {
        MetricSource::Outcomes => cycle.outcome.filter(|outcome| *outcome != Outcome::Inconclusive).map(|_| {
            f64::from(cycle.failure.as_ref().is_some_and(|it| it.transient || statistic == Statistic::FailureRate))
        }),
        MetricSource::Cycle => totals::cycle_seconds(cycle),
        MetricSource::Phase(name) => cycle.phases.iter().find(|it| it.name == *name).and_then(totals::phase_seconds),
        MetricSource::Output { step, name } => {
            // Steps of different phases can have the same name.
            let steps = cycle.phases.iter().flat_map(|phase| &phase.steps);
            let mut all = Sketch::default();
            for step in steps.filter(|it| it.name == *step && it.state.has_run()) {
                match step.outputs.get(name) {
                    Some(output) => all.merge(&read_output(output, statistic)?),
                    // A background step also succeeds if it was killed before it wrote its outputs.
                    None if step.state == StepState::Succeeded && step.exit_code.is_some_and(|code| code != 0) => {
                        return None;
                    }
                    // The slowest recoveries must not drop out of the samples.
                    None if name == InjectStep::TIME_TO_RECOVER => all.merge(&read_missing_recovery(step)?),
                    // Nothing else counts a tolerated failure, so the check would see only the good samples.
                    None if step.state == StepState::Failed && cycle.outcome == Some(Outcome::Succeeded) => {
                        return None;
                    }
                    None => {}
                }
            }
            return Some(all);
        }
        MetricSource::Monitor(_) | MetricSource::Usage { .. } => None,
    };
    Some(value.map(Sketch::of).unwrap_or_default())
}

/// Returns whether a metric is a duration that includes an outage of the operator.
fn includes_outage(source: &MetricSource, cycle: &SectionStatus) -> bool {
    cycle.phases.iter().filter(|phase| phase.had_outage).any(|phase| match source {
        MetricSource::Cycle => true,
        MetricSource::Phase(name) => phase.name == *name,
        _ => false,
    })
}

/// Returns how long an injection waited for a recovery that did not happen. Returns `None` if the phase of the step ended first.
fn read_missing_recovery(step: &StepStatus) -> Option<Sketch> {
    match totals::seconds_since_fault(step) {
        Some(seconds) if step.reason == reason::NOT_RECOVERED => Some(Sketch::of(seconds)),
        Some(_) if step.state == StepState::Succeeded && step.stop_requested_at.is_some() => None,
        _ => Some(Sketch::default()),
    }
}

/// Returns the longest possible time of each recovery that the operator could not measure, for example because it was down.
fn read_unmeasured_recoveries(source: &MetricSource, cycle: &SectionStatus) -> Sketch {
    let mut all = Sketch::default();
    if let MetricSource::Output { step, name } = source
        && name == InjectStep::TIME_TO_RECOVER
    {
        let is_unmeasured = |it: &&StepStatus| {
            it.name == *step
                && it.state == StepState::Succeeded
                && !faults::had_no_effect(it)
                && !it.outputs.contains_key(name)
        };
        let steps = cycle.phases.iter().flat_map(|phase| &phase.steps).filter(is_unmeasured);
        steps.filter_map(totals::seconds_since_fault).for_each(|seconds| all.merge(&Sketch::of(seconds)));
    }
    all
}

/// Returns the values of an output: a number, a boolean, or a histogram such as `0.1:950,0.5:48,2:2`.
fn read_output(output: &OutputValue, statistic: Statistic) -> Option<Sketch> {
    match output {
        OutputValue::Bool(value) => Some(Sketch::of(f64::from(*value))),
        OutputValue::Text(histogram) => read_histogram(histogram, statistic),
        number => number.as_number().map(Sketch::of),
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the count is in the range of the type")]
fn read_histogram(histogram: &str, statistic: Statistic) -> Option<Sketch> {
    let mut all = Sketch::default();
    for bucket in histogram.trim().split_terminator(',') {
        let (value, count) = bucket.split_once(':').unwrap_or((bucket, "1"));
        let (mut value, count): (f64, f64) = (value.trim().parse().ok()?, count.trim().parse().ok()?);
        // The last bucket can be `+Inf`. Its values have a rank, but no mean.
        if statistic.quantile().is_some() || statistic == Statistic::Max {
            value = value.clamp(f32::MIN.into(), f32::MAX.into());
        }
        if count != 0.0 && !(count > 0.0 && count <= u32::MAX.into() && all.record_many(value, count.round() as u32)) {
            return None;
        }
    }
    Some(all)
}
