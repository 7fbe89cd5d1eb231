//! Collects the samples of the checks for which their time matters: those with a window, with filters, or of the growth of a percentile.
//!
//! Each tick of a load, evaluation of a monitor and cycle is one [`Moment`]. The status has its samples together with the mark up to which
//! their source was read, so a restart of the operator neither loses nor doubles one that was stored.

#![expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "counts and times are far below 2^53"
)]

use super::{cpu, episodes, window};
use crate::{
    Context,
    loads::{Counted, find_failing_phase},
};
use soak_analysis::{
    Samples, Series, Sketch,
    load::{Tally, Tick, TimeSpan},
    window::Batch,
};
use soak_api::{
    RunState,
    checkpoint::{ChecksState, Episode, FailedRequests, PhaseStatus, TimedSamples},
    spec::criteria::Statistic,
};
use soak_plan::{
    Plan,
    monitor::{Evaluation, MonitorObservation},
    run::{CheckPlan, LoadFigure, MetricSource},
};

/// Factor by which a block of requests exceeds the minimum for its percentile. With fewer, the percentile would often miss a slow tail.
const REQUESTS_FACTOR: u64 = 5;

/// Samples that arrive together. Times are milliseconds since 1970.
pub(super) struct Moment {
    pub(super) time: TimeSpan,
    /// Time in which the failed requests have started, or else the slowest one. A timeout ends long after its cause.
    pub(super) origin: TimeSpan,
    pub(super) has_failed: bool,
    batch: Batch,
    failed_requests: FailedRequests,
}

impl Moment {
    fn instant(at: i64, samples: Sketch) -> Self {
        Self::span([at, at].into(), samples)
    }

    fn span(time: TimeSpan, samples: Sketch) -> Self {
        Self {
            time,
            origin: time,
            has_failed: false,
            batch: samples.into(),
            failed_requests: FailedRequests::default(),
        }
    }

    fn from_tick(tick: &Tick, request: Option<&str>, figure: LoadFigure, phases: &[PhaseStatus]) -> Self {
        let tally: Tally = soak_analysis::load::select(&tick.requests, request);
        let (time, has_failed) = (TimeSpan::from([tick.from, tick.until]), tally.failures > 0);
        let (ends, latencies) =
            if has_failed { (tick.failing.unwrap_or(time), &tally.failed) } else { (time, &tally.succeeded) };
        let longest = (latencies.quantile(1.0).unwrap_or(0.0) * 1e3) as i64;
        let origin = [ends.first, ends.last].map(|end| end.saturating_sub(longest)).into();
        let mut failed_requests = FailedRequests::default();
        if has_failed && figure == LoadFigure::Outcomes {
            failed_requests.by_cause.clone_from(&tally.causes);
            failed_requests.by_phase.extend(find_failing_phase(phases, tick).map(|it| (it.to_owned(), tally.failures)));
        }
        let (origin, batch) = match figure {
            LoadFigure::Latency => (origin, tally.into()),
            LoadFigure::Outcomes => (origin, tally.outcomes().collect::<Sketch>().into()),
            LoadFigure::Rate | LoadFigure::PerCycle => (time, Sketch::of(tally.requests as f64).into()),
        };
        Self { time, origin, has_failed, batch, failed_requests }
    }

    /// Returns one sample for each request, so that their mean is all CPU time divided by all requests.
    #[expect(clippy::cast_sign_loss, reason = "counts are positive")]
    fn from_cpu(&cpu::Usage { time, cost }: &cpu::Usage) -> Option<Self> {
        let samples: Sketch = [(cost.per_request()?, cost.requests.ceil() as u32)].into_iter().collect();
        Some(Self::span(time, samples))
    }

    /// Returns `None` if the check doesn't count the evaluation.
    fn from_evaluation(check: &CheckPlan, evaluation: &Evaluation) -> Option<Self> {
        let Evaluation { at, is_regular, has_failed, samples, usage } = evaluation;
        let samples = match (&check.metric.source, check.statistic) {
            (_, Statistic::FailureRate) => Sketch::of((*has_failed)?.into()),
            (_, statistic) if !is_regular && ![Statistic::Min, Statistic::Max].contains(&statistic) => return None,
            (MetricSource::Usage { resource, .. }, _) => usage.get(resource)?.clone(),
            _ => samples.clone(),
        };
        Some(Self { has_failed: *has_failed == Some(true), ..Self::instant(*at, samples) })
    }
}

/// Adds the new ticks of loads and evaluations of monitors.
pub(super) fn add_recent(plan: &Plan, counted: &[Counted<'_>], status: &mut RunState, context: &Context<'_>) {
    episodes::update(plan, status, context);
    let first_cycle_at =
        if status.termination.is_none() { status.alerts.as_ref().and_then(|it| it.first_cycle_at) } else { None };
    let cpu = cpu::add_recent(plan, counted, status, context);
    let phases = status.current_section.as_ref().map_or(&[][..], |section| &section.phases);
    for check in plan.criteria.sampling_checks().filter(|check| check.is_timed()) {
        let (state, source) = (status.checks.get_or_insert_default(), &check.metric.source);
        let samples = state.timed_samples.entry(check.name.clone()).or_default();
        let moments = if let MetricSource::Load { load, request, figure } = source {
            let counted = counted.iter().find(|it| it.load == load && *figure != LoadFigure::PerCycle);
            counted.map(|counted| read_load(counted, request.as_deref(), *figure, phases, samples))
        } else if let MetricSource::CpuPerRequest(monitor) = source {
            cpu.get(monitor.as_str()).map(|usage| Moment::from_cpu(usage).into_iter().collect())
        } else {
            let observation = source.monitor().and_then(|name| context.observations.monitors.get(name));
            observation.zip(first_cycle_at).map(|(observation, start)| {
                let period = [start, context.now].map(|time| time.timestamp_millis()).into();
                read_monitor(check, observation, period, samples)
            })
        };
        add(check, &moments.unwrap_or_default(), state);
    }
}

/// Returns whether a tick belongs to the time of a check.
pub(super) fn selects_tick(
    check: &CheckPlan,
    tick: &Tick,
    request: Option<&str>,
    figure: LoadFigure,
    all: &[Episode],
) -> bool {
    let moment = Moment::from_tick(tick, request, figure, &[]);
    check.time.filters.iter().all(|filter| episodes::selects(filter, all, &moment))
}

fn read_load(
    counted: &Counted<'_>,
    request: Option<&str>,
    figure: LoadFigure,
    phases: &[PhaseStatus],
    samples: &mut TimedSamples,
) -> Vec<Moment> {
    let failures =
        |tallies: &mut dyn Iterator<Item = &Tally>| tallies.map(|it| it.failures).fold(0, u64::saturating_add);
    let placed = failures(&mut counted.ticks.iter().flat_map(|tick| tick.requests.values()));
    let unplaced = failures(&mut counted.results.requests.values()).saturating_sub(placed);
    samples.unplaced_failures = samples.unplaced_failures.saturating_add(unplaced);
    counted
        .ticks
        .iter()
        .filter(|tick| !tick.is_down)
        .map(|tick| Moment::from_tick(tick, request, figure, phases))
        .collect()
}

/// Returns the unread evaluations within a period. Each stands for the time since the previous one.
fn read_monitor(
    check: &CheckPlan,
    observation: &MonitorObservation,
    period: TimeSpan,
    samples: &mut TimedSamples,
) -> Vec<Moment> {
    // The clock can have been set back.
    samples.read_until = samples.read_until.min(period.last);
    samples.time.until = samples.time.until.min(period.last);
    let interval = i64::try_from(observation.interval_milliseconds).unwrap_or(i64::MAX);
    let since = samples.read_until.max(period.first);
    let unread = observation.recent.iter().flat_map(|recent| recent.after(since)).filter(|it| it.at <= period.last);
    let moments = unread.filter_map(|evaluation| {
        let (mut moment, at) = (Moment::from_evaluation(check, evaluation)?, evaluation.at);
        let previous = std::mem::replace(&mut samples.read_until, at);
        let has_gap = at.saturating_sub(previous) / 2 > interval;
        moment.time.first = if has_gap { at.saturating_sub(interval).max(period.first) } else { previous };
        Some(moment)
    });
    moments.collect()
}

/// Adds the values of a cycle that has started at a time.
pub(super) fn add_cycle(check: &CheckPlan, at: i64, values: Sketch, state: &mut ChecksState) {
    add(check, &[Moment::instant(at, values)], state);
}

fn add(check: &CheckPlan, moments: &[Moment], state: &mut ChecksState) {
    let is_selected =
        |moment: &&Moment| check.time.filters.iter().all(|it| episodes::selects(it, &state.episodes, moment));
    let mut selected = moments.iter().filter(is_selected).peekable();
    if selected.peek().is_none() {
        return;
    }
    let samples = state.timed_samples.entry(check.name.clone()).or_default();
    let (mut series, rule) = (decode_series(samples), window::rule(check));
    for Moment { time, batch, failed_requests, .. } in selected {
        let before = samples.time.milliseconds;
        samples.time.add(time.first, time.last);
        samples.total.merge(batch);
        samples.failed_requests.merge(failed_requests);
        if let Some(rule) = &rule {
            samples.windows.add(*time, samples.time.milliseconds - before, batch, rule);
        } else if let Some(value) = next_value(check, batch, &mut samples.block) {
            series.record(time.last, value);
        }
    }
    samples.series = series.to_text();
}

/// Returns the next value of the series: the mean of a batch, or the percentile of a block that the batch has filled.
fn next_value(check: &CheckPlan, batch: &Batch, block: &mut Batch) -> Option<f64> {
    let (Statistic::GrowthPerHour, Some(of)) = (check.statistic, check.time.of) else { return batch.mean() };
    block.merge(batch);
    (block.count() >= block_size(check)).then(|| std::mem::take(block).quantile(of.quantile()))?
}

/// Returns the number of samples that make one value for the growth of a percentile.
pub(super) fn block_size(check: &CheckPlan) -> u64 {
    let has_requests = matches!(check.metric.source, MetricSource::Load { figure: LoadFigure::Latency, .. });
    u64::from(check.time.of.map_or(1, |of| of.statistic().min_samples()))
        * if has_requests { REQUESTS_FACTOR } else { 1 }
}

fn decode_series(samples: &TimedSamples) -> Series {
    Series::from_text(&samples.series, Samples::BUCKETS).unwrap_or_else(|| Samples::default().series)
}

/// Returns the samples in the form that all checks have. As there, requests have no latency unless one has succeeded.
pub(super) fn to_samples(samples: &TimedSamples) -> Samples {
    if samples.total.latency().is_some_and(|latency| latency.is_empty()) {
        return Samples::default();
    }
    Samples { sketch: samples.total.sketch().into_owned(), series: decode_series(samples) }
}
