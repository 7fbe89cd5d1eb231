//! Collects the samples of a check from cycles and monitors.

use chrono::{DateTime, Utc};

use soak_analysis::{
    Range, Samples, Series, Sketch,
    load::{Histogram, Tally},
};
use soak_api::{
    Reason,
    checkpoint::{ChecksState, LoadResults, Outcome, SectionStatus, StepState, StepStatus},
    records::MetricValues,
    spec::{criteria::Statistic, step::InjectStep},
    unit::Dimension,
};
use soak_plan::{
    Observations,
    run::{CheckPlan, LoadFigure, MetricPlan, MetricSource},
};

/// Samples of a check that has one for each request of a load.
pub(super) enum Requests {
    Outcomes(Tally),
    Latency(Histogram),
}

impl Requests {
    /// Returns the samples of a check in some results of a load, or `None` if the check doesn't read them.
    pub(super) fn select(check: &CheckPlan, name: &str, results: &LoadResults) -> Option<Self> {
        let MetricSource::Load { load, request, figure } = &check.metric.source else { return None };
        match figure {
            _ if load != name => None,
            LoadFigure::Outcomes => Some(Self::Outcomes(results.select(request.as_deref()))),
            LoadFigure::Latency => Some(Self::Latency(results.select(request.as_deref()).latency())),
            LoadFigure::PerCycle | LoadFigure::Rate => None,
        }
    }

    pub(super) fn sketch(&self) -> Sketch {
        match self {
            Self::Outcomes(tally) => tally.outcomes().collect(),
            Self::Latency(histogram) => histogram.short_values().collect(),
        }
    }
}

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

    /// Adds the values that a cycle has measured. Returns them, unless they are part of a ratio.
    pub(super) fn add_cycle(
        &mut self,
        check: &CheckPlan,
        cycle: &SectionStatus,
        measurements: &[MetricValues],
    ) -> Option<Sketch> {
        // Such a cycle has no measurements, so none are missing.
        if cycle.failure.as_ref().is_some_and(|failure| failure.reason == Reason::NoEffect) {
            return None;
        }
        let at = cycle.started_at.timestamp_millis();
        let read = |metric| read(metric, check.statistic, cycle, measurements);
        match (read(&check.metric), check.per.as_ref().map(|per| (per.unit, read(per)))) {
            (None, _) | (_, Some((_, None))) => self.problems.record(at, &Sketch::of(1.0)),
            (Some((values, mut bounds)), None) => {
                if !bounds.is_empty() || self.worst_case.is_some() {
                    bounds.merge(&values);
                    self.worst_case.get_or_insert_with(|| self.values.clone()).record(at, &bounds);
                }
                self.values.record(at, &values);
                return Some(values);
            }
            // A cycle with only one of the two values would distort the ratio.
            (Some((values, _)), Some((_, Some((divisors, _))))) if values.is_empty() || divisors.is_empty() => {}
            (Some((values, _)), Some((per, Some((divisors, _))))) => {
                let unit = check.metric.unit;
                let is_convertible = unit.dimension() == per.dimension() && unit.dimension() != Dimension::Number;
                let dividend = if is_convertible { per.express(unit.to_base(values.sum())) } else { values.sum() };
                self.values.record(at, &Sketch::of(dividend));
                self.divisors.record(at, &Sketch::of(divisors.sum()));
            }
        }
        None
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

/// Returns the values of a metric in a cycle, and upper bounds for those that were not measured. Returns `None` if an output is unusable.
fn read(
    metric: &MetricPlan,
    statistic: Statistic,
    cycle: &SectionStatus,
    measurements: &[MetricValues],
) -> Option<(Sketch, Sketch)> {
    match &metric.source {
        // The load has added these samples already.
        MetricSource::Load { figure: LoadFigure::Outcomes | LoadFigure::Latency, .. }
        | MetricSource::CpuPerRequest(_) => {
            return Some(Default::default());
        }
        MetricSource::Outcomes if cycle.outcome.is_some_and(|outcome| outcome != Outcome::Inconclusive) => {
            let has_failed =
                cycle.failure.as_ref().is_some_and(|it| it.transient || statistic == Statistic::FailureRate);
            return Some((Sketch::of(has_failed.into()), Sketch::default()));
        }
        MetricSource::Output { .. } if find_output(metric, cycle) == Some(Presence::Lost) => return None,
        _ => {}
    }
    let found = measurements.iter().filter(|it| metric.includes(&it.metric));
    let values = found.clone().flat_map(|it| it.values.iter().copied());
    let bounds = found.clone().flat_map(|it| &it.upper_bounds).map(|bound| (*bound, 1));
    let uses_ranks = statistic.quantile().is_some() || statistic == Statistic::Max;
    let is_unbounded = values.clone().any(|(value, _)| value.abs() >= MetricValues::UNBOUNDED);
    let is_usable = found.clone().all(|it| !it.is_invalid) && (uses_ranks || !is_unbounded);
    is_usable.then(|| (values.collect(), bounds.collect()))
}

/// State of an output in a cycle, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presence {
    Returned,
    /// The step had nothing to report, so the check judges the other cycles.
    Omitted,
    /// The value may have been a bad one, so the check would see only the good samples.
    Lost,
}

/// Returns the state of the output that a metric reads. Returns `None` if the metric is no output, or if no step had to return it.
pub(super) fn find_output(metric: &MetricPlan, cycle: &SectionStatus) -> Option<Presence> {
    let MetricSource::Output { step: selector, name: output } = &metric.source else { return None };
    let steps = cycle.phases.iter().flat_map(|phase| &phase.steps);
    let steps = steps.filter(|it| MetricSource::selects(selector, &it.name) && it.state.has_run());
    let returning: Vec<&str> = steps.clone().filter(|it| it.outputs.contains_key(output)).map(|it| &*it.name).collect();
    let presence = |step: &StepStatus| match step.state {
        _ if step.outputs.contains_key(output) => Some(Presence::Returned),
        // The measurements have a bound for an unknown recovery, unless the phase ended first.
        _ if output == InjectStep::TIME_TO_RECOVER => {
            let has_ended_first = step.state == StepState::Succeeded && step.stop_requested_at.is_some();
            (has_ended_first && step.fault().is_some()).then_some(Presence::Lost)
        }
        // A background step also succeeds if it was killed before it wrote its outputs.
        StepState::Succeeded if step.exit_code.is_some_and(|code| code != 0) => Some(Presence::Lost),
        // Steps of different phases can have the same name, and only one of them needs to have the output.
        StepState::Succeeded if returning.contains(&&*step.name) => None,
        // The members of a group report together, so a silent one has a problem.
        StepState::Succeeded if step.has_unread_outputs || !returning.is_empty() => Some(Presence::Lost),
        StepState::Succeeded => Some(Presence::Omitted),
        // Nothing else counts a tolerated failure.
        StepState::Failed if cycle.outcome == Some(Outcome::Succeeded) => Some(Presence::Lost),
        _ => None,
    };
    steps.filter_map(presence).max()
}
