//! Computes the statistic of a check, compares it with the thresholds, and explains the result.

mod explain;

use chrono::SubsecRound;

use super::{
    collect::{CheckSamples, Requests},
    counts_restarts, growth, timed, window,
};
use crate::{Context, monitor, verdict::DEFAULT_CONFIDENCE};
use soak_analysis::{Baseline, Goal, Measurement, Range, Samples, Verdict, load::Histogram};
use soak_api::{
    RunState,
    checkpoint::{
        CheckResult, CheckStatus, ChecksState, Evidence, FailedRequests, Origin, Outcome, OutputCycles, TimeRange,
        TimedSamples,
    },
    format,
    spec::criteria::Statistic,
};
use soak_plan::{
    Plan,
    monitor::{MonitorPlan, PodSeries, RESTARTS},
    run::{AcceptedPlan, CheckPlan, LoadFigure, MetricSource},
};

/// Relative error that sums of floating-point numbers can have.
const ROUNDING: f64 = 1e-12;
/// Highest number of cycles that a message recommends.
const MAX_USEFUL_CYCLES: f64 = 100_000.0;

/// Returns the result of a check.
pub(super) fn evaluate(
    plan: &Plan,
    check: &CheckPlan,
    state: &ChecksState,
    status: &RunState,
    context: &Context<'_>,
) -> CheckResult {
    let mut samples = CheckSamples::load(check, state);
    if let Some(period) = state.period {
        samples.add_monitor(check, context.observations, period, i64::MAX);
    }
    let requests = status.loads.iter().find_map(|load| Requests::select(check, &load.name, &load.totals));
    if let Some(requests) = &requests {
        samples.values.sketch = requests.sketch();
    }
    let timed = check.is_timed().then(|| state.timed_samples.get(&check.name).cloned().unwrap_or_default());
    let evaluation = Evaluation {
        check,
        latency: match (&timed, requests) {
            (Some(timed), _) => timed.total.latency(),
            (None, Some(Requests::Latency(all))) => Some(all),
            (None, _) => None,
        },
        timed,
        samples,
        state,
        status,
        context,
        monitor: plan.monitors.iter().find(|it| Some(it.name.as_str()) == check.metric.source.monitor()),
        confidence: divide_risk(plan.criteria.confidence.unwrap_or(DEFAULT_CONFIDENCE), plan.criteria.checks.len()),
        needs_proof: plan.criteria.confidence.is_some(),
    };
    let mut result = evaluation.compare(check.range);
    let has_missed = result.status.outcome != Outcome::Succeeded && result.evidence.value.is_some();
    if let Some(AcceptedPlan { reason, until, range }) = check.accepted.as_ref().filter(|_| has_missed) {
        let note = if status.started_at.unwrap_or(context.now).date_naive() <= *until {
            result = evaluation.compare(*range);
            result.evidence.accepted = result.status.outcome == Outcome::Succeeded;
            format!("; this threshold is accepted until {until}: {reason}")
        } else {
            format!("; the accepted regression expired on {until}: {reason}")
        };
        result.status.message.push_str(&note);
    }
    if let Some(OutputCycles { returned: returned @ 1.., omitted: omitted @ 1.. }) =
        state.output_cycles.get(&check.name)
    {
        let note = format!("; {returned} of {} cycles had the output", returned + omitted);
        result.status.message.push_str(&note);
    }
    if let Some(warning) = &check.warning {
        result.status.message.extend(["; warning: ", &warning.problem]);
    }
    result
}

/// Returns the confidence that each of several intervals needs, so that all of them together have `confidence` (Bonferroni correction).
#[expect(clippy::cast_precision_loss, reason = "there are few intervals")]
fn divide_risk(confidence: f64, intervals: usize) -> f64 {
    1.0 - (1.0 - confidence) / intervals.max(1) as f64
}

/// Widens a range, so that the sum of 0.1, 0.1 and 0.1 doesn't exceed 0.3.
pub(super) fn with_rounding(Range { min, max }: Range) -> Range {
    Range { min: min - min.abs() * ROUNDING, max: max + max.abs() * ROUNDING }
}

/// Statistic of a check.
pub(super) struct Measured {
    pub(super) measurement: Measurement,
    /// Verdict, if it doesn't follow from the measurement alone.
    pub(super) verdict: Option<Verdict>,
    /// Part of the message that names the pod or the baseline.
    pub(super) subject: String,
    /// End of the message.
    pub(super) remark: String,
    /// Number of samples, if the statistic uses only those of one pod.
    pub(super) samples: Option<u64>,
    /// Name of that pod or series.
    pub(super) worst: Option<String>,
    /// Time of the worst window.
    pub(super) window: Option<TimeRange>,
}

impl From<Measurement> for Measured {
    fn from(measurement: Measurement) -> Self {
        Self {
            measurement,
            verdict: None,
            subject: String::new(),
            remark: String::new(),
            samples: None,
            worst: None,
            window: None,
        }
    }
}

/// Inputs of one check.
struct Evaluation<'a> {
    check: &'a CheckPlan,
    samples: CheckSamples,
    /// Samples that replace those if their time matters.
    timed: Option<TimedSamples>,
    /// Latencies of a load, which are more precise than the sketch.
    latency: Option<Histogram>,
    state: &'a ChecksState,
    status: &'a RunState,
    context: &'a Context<'a>,
    monitor: Option<&'a MonitorPlan>,
    confidence: f64,
    /// Whether the whole interval must be within the thresholds.
    needs_proof: bool,
}

impl Evaluation<'_> {
    fn compare(&self, range: Range) -> CheckResult {
        let CheckPlan { name, metric, statistic, time, min_samples, .. } = self.check;
        let (CheckSamples { values, problems, .. }, selected) =
            (&self.samples, self.timed.as_ref().map(timed::to_samples));
        let values = selected.as_ref().unwrap_or(values);
        let (values, verb) = self.find_sufficient_bounds(range).map_or((values, "is"), |bounds| (bounds, "is at most"));
        let mut count = if self.counts_evaluations() { problems.count() } else { values.count() };
        let measured = self.measure(values, range).filter(|_| count >= *min_samples);
        let unmeasured = self.describe_unmeasured().unwrap_or_default();
        let (outcome, message) = match &measured {
            Some(measured @ Measured { measurement, subject, remark, samples, .. }) => {
                let (outcome, note) = self.decide(measured, range);
                count = samples.unwrap_or(count);
                let (value, required) = (self.describe_value(measurement, count), self.describe_range(range));
                // A check that only measures a phase has no thresholds.
                let is_limited = range.min.is_finite() || range.max.is_finite();
                let required = if is_limited { format!("; must be {required}") } else { String::new() };
                (outcome, format!("{}{subject} {verb} {value}{required}{note}{remark}", self.title()))
            }
            None => (
                Outcome::Inconclusive,
                format!("{} is unknown: {}{unmeasured}", self.title(), self.explain_unknown(count)),
            ),
        };
        let finite = |number: f64| number.is_finite().then_some(number);
        let part = |select: fn(&Measurement) -> f64| measured.as_ref().and_then(|it| finite(select(&it.measurement)));
        let is_baseline = *statistic == Statistic::Change && count >= *min_samples && self.describe_gaps().is_none();
        let evidence = Evidence {
            metric: metric.name.clone(),
            statistic: Some(*statistic),
            of: time.of,
            during: time.describe_filters(),
            window: measured.as_ref().and_then(|it| it.window),
            periods: match measured.as_ref().filter(|_| outcome == Outcome::Failed) {
                Some(Measured { window: Some(window), .. }) => vec![*window],
                Some(it) => window::find_periods(
                    self.check,
                    if self.counts_evaluations() { problems } else { values },
                    it,
                    range,
                ),
                None => Vec::new(),
            },
            unit: self.check.unit.to_owned(),
            subject: measured.as_ref().and_then(|it| it.worst.clone()),
            value: part(|it| it.value),
            low: part(|it| it.low),
            high: part(|it| it.high),
            min: finite(range.min),
            max: finite(range.max),
            samples: count,
            mean: is_baseline.then(|| finite(self.compared_value(values)?.value)).flatten(),
            origin: self.state.baseline.origins.get(&self.check.quantity()).filter(|_| is_baseline).cloned(),
            accepted: false,
            failed_requests: self.failed_requests(outcome),
            ..Evidence::default()
        };
        CheckResult { status: CheckStatus { name: name.clone(), outcome, message }, evidence }
    }

    /// Returns the requests that have failed a check of the failure rate in a part of the time. A window has only some of them.
    fn failed_requests(&self, outcome: Outcome) -> FailedRequests {
        let is_whole_rate = self.check.statistic == Statistic::FailureRate && self.check.time.window.is_none();
        match &self.timed {
            Some(timed) if outcome == Outcome::Failed && is_whole_rate => timed.failed_requests.clone(),
            _ => FailedRequests::default(),
        }
    }

    /// Returns whether the samples are the outcomes of all evaluations of a monitor.
    fn counts_evaluations(&self) -> bool {
        self.monitor.is_some() && self.check.statistic == Statistic::FailureRate && self.timed.is_none()
    }

    fn quantile(&self, values: &Samples, q: f64) -> Option<Measurement> {
        match &self.latency {
            Some(all) => values.quantile_from(|q| all.quantile(q), Histogram::ERROR, q, self.confidence),
            None => values.quantile(q, self.confidence),
        }
    }

    /// Returns the mean or the percentile that a `Change` compares.
    fn compared_value(&self, values: &Samples) -> Option<Measurement> {
        self.check.time.of.map_or_else(|| values.mean(self.confidence), |of| self.quantile(values, of.quantile()))
    }

    fn measure(&self, values: &Samples, range: Range) -> Option<Measured> {
        let (CheckSamples { divisors, problems, .. }, confidence) = (&self.samples, self.confidence);
        let measurement = match self.check.statistic {
            _ if self.check.time.window.is_some() => return window::measure(self.check, self.timed.as_ref()?, range),
            _ if matches!(self.check.metric.source, MetricSource::Load { figure: LoadFigure::Rate, .. }) => {
                let time = std::time::Duration::from_millis(self.timed.as_ref()?.time.milliseconds);
                Measurement::exact(Some(values.sum() / time.as_secs_f64()).filter(|rate| rate.is_finite())?)
            }
            Statistic::Min => Measurement::exact(values.min()?),
            Statistic::Max if counts_restarts(self.check) => Measurement::exact(self.count_restarts()?),
            Statistic::Max => Measurement::exact(values.max()?),
            Statistic::Sum => Measurement::exact(values.sum()),
            Statistic::Mean => values.mean(confidence)?,
            Statistic::P50 | Statistic::P90 | Statistic::P95 | Statistic::P99 => {
                self.quantile(values, self.check.statistic.quantile()?)?
            }
            Statistic::Ratio => values.ratio(divisors, confidence)?,
            Statistic::FailureRate if self.counts_evaluations() => problems.share(confidence)?,
            Statistic::FailureRate | Statistic::TransientFailureRate => values.share(confidence)?,
            Statistic::GrowthPerHour => {
                let goal = Goal { range: with_rounding(range), confidence, needs_proof: self.needs_proof };
                let subjects = self.monitor.filter(|_| self.timed.is_none()).map(|monitor| {
                    let (_, mut subjects) = monitor::samples(monitor, self.status, &self.context.observations.monitors);
                    if let (MetricSource::Monitor(_), Some((start, _))) = (&self.check.metric.source, self.state.period)
                    {
                        subjects.discard_before(start.timestamp_millis());
                    }
                    subjects
                });
                let subjects = subjects.as_ref().map_or(&[][..], PodSeries::pods);
                return growth::measure(self.check, self.monitor, &values.series, subjects, goal);
            }
            Statistic::Change => return self.measure_change(values, range),
        };
        Some(measurement.into())
    }

    fn measure_change(&self, values: &Samples, range: Range) -> Option<Measured> {
        let (baseline, metric) = (&self.state.baseline, &self.check.quantity());
        let means = baseline.means.get(metric)?;
        let (earlier, own) =
            (Baseline { means, width: baseline.widths.get(metric).copied() }, self.compared_value(values)?);
        let measurement = match self.check.time.of {
            Some(_) => earlier.change_of(&own, self.confidence)?,
            None => values.change(earlier, self.confidence)?,
        };
        let note = if baseline.omits_regression { " (without accepted regressions)" } else { "" };
        let subject = match &baseline.runs[..] {
            [run] => format!(" since run {run}{note}"),
            _ => format!(" since {} earlier runs{note}", means.len()),
        };
        // Each run can stay within the thresholds while the baseline follows a creep.
        let is_within = |change: f64| (range.min..=range.max).contains(&change);
        let creep = baseline.origins.get(metric).and_then(|Origin { run, mean: first }| {
            let change = Some((own.value - first) / first.abs()).filter(|it| it.is_finite() && !is_within(*it))?;
            Some(format!("; since run {run}, which started the baseline, the change is {}", format::value(change, "%")))
        });
        let remark = creep.filter(|_| is_within(measurement.value)).unwrap_or_default();
        Some(Measured { subject, remark, ..measurement.into() })
    }

    /// Returns the highest number of restarts that a pod has had since its first sample. All restarts count if the pod was created
    /// after the first cycle started.
    fn count_restarts(&self) -> Option<f64> {
        let (_, pods) = monitor::samples(self.monitor?, self.status, &self.context.observations.monitors);
        let start = self.state.period.map(|(start, _)| start.trunc_subsecs(0));
        let restarts = pods.pods().iter().filter_map(|pod| {
            let total = pod.series.get(RESTARTS)?.total()?;
            let is_new = pod.created_at.zip(start).is_some_and(|(created_at, start)| created_at >= start);
            Some(f64::from(if is_new { total.max } else { total.max - total.min }))
        });
        restarts.max_by(f64::total_cmp)
    }

    fn verdict(&self, measured: &Measured, range: Range) -> Verdict {
        if self.needs_proof && self.check.is_unprovable() && range.max <= 0.0 {
            return if measured.measurement.value > 0.0 { Verdict::Failed } else { Verdict::Inconclusive };
        }
        measured.verdict.unwrap_or_else(|| measured.measurement.compare(with_rounding(range), self.needs_proof))
    }

    /// Returns the outcome. If the numbers alone don't explain it, also returns the end of the message.
    fn decide(&self, measured: &Measured, range: Range) -> (Outcome, String) {
        let (measurement, rounded) = (&measured.measurement, with_rounding(range));
        let is_within = (rounded.min..=rounded.max).contains(&measurement.value);
        let is_explained = measured.verdict.is_some() && !measured.remark.is_empty();
        match (self.verdict(measured, range), self.describe_gaps().or_else(|| self.describe_worst_case(range))) {
            // The durations that were not measured could raise the sum to its minimum.
            (Verdict::Failed, _) if self.check.statistic == Statistic::Sum && measurement.value < range.min => {
                self.describe_unmeasured().map_or((Outcome::Failed, String::new()), |it| (Outcome::Inconclusive, it))
            }
            (Verdict::Failed, _) => (Outcome::Failed, String::new()),
            (_, Some(gaps)) => (Outcome::Inconclusive, gaps),
            (Verdict::Inconclusive, None) if is_explained || self.check.is_unprovable() => {
                (Outcome::Inconclusive, String::new())
            }
            (Verdict::Inconclusive, None) if let Some(outlier) = measurement.outlier => {
                let outlier = format::value(outlier, self.check.metric.unit.symbol());
                (
                    Outcome::Inconclusive,
                    format!("; the change rests on at most three samples, such as {outlier}, which prove nothing"),
                )
            }
            (Verdict::Inconclusive, None) => {
                let effort = self.describe_effort(measurement, range).unwrap_or_default();
                (Outcome::Inconclusive, format!("; the interval contains the threshold{effort}"))
            }
            (Verdict::Passed, None)
                if self.needs_proof && measurement.low < measurement.high && self.reads_outcomes_of_load() =>
            {
                (Outcome::Succeeded, "; the interval doesn't cover outages that the run never saw".into())
            }
            (Verdict::Passed, None) if is_within || is_explained => (Outcome::Succeeded, String::new()),
            (Verdict::Passed, None) => (Outcome::Succeeded, "; the difference is too small to measure".into()),
        }
    }

    /// Returns the end of a message with the number of cycles that would make the interval narrow enough.
    fn describe_effort(&self, measurement: &Measurement, range: Range) -> Option<String> {
        let cycles = measurement.effort_to_decide(range)? * f64::from(self.status.cycles.completed);
        Some(if cycles <= MAX_USEFUL_CYCLES {
            let runs = if self.check.statistic == Statistic::Change { " in each run" } else { "" };
            format!("; a decision needs about {} cycles{runs}", format::number(cycles.ceil()))
        } else {
            "; the value is too close to the threshold for more cycles to decide".into()
        })
    }

    const fn reads_outcomes_of_load(&self) -> bool {
        matches!(self.check.metric.source, MetricSource::Load { figure: LoadFigure::Outcomes, .. })
    }

    /// Returns whether the metric is the duration of a cycle or phase.
    const fn is_duration(&self) -> bool {
        matches!(self.check.metric.source, MetricSource::Cycle | MetricSource::Phase(_))
    }

    /// Returns the upper bounds of all durations if too few durations were measured, but even the bounds are within the maximum.
    fn find_sufficient_bounds(&self, range: Range) -> Option<&Samples> {
        let CheckSamples { values, worst_case, .. } = &self.samples;
        let lacks_samples = self.is_duration() && values.count() < self.check.min_samples;
        let is_limit =
            !range.min.is_finite() && ![Statistic::Change, Statistic::GrowthPerHour].contains(&self.check.statistic);
        worst_case.as_ref().filter(|_| lacks_samples && is_limit && self.describe_worst_case(range).is_none())
    }

    /// Returns the end of a message if the durations that were not measured could change the outcome.
    fn describe_worst_case(&self, range: Range) -> Option<String> {
        let worst_case = self.measure(self.samples.worst_case.as_ref()?, range)?;
        self.describe_unmeasured().filter(|_| self.verdict(&worst_case, range) != Verdict::Passed)
    }

    /// Returns the end of a message with the number of durations that were not measured.
    fn describe_unmeasured(&self) -> Option<String> {
        let count = self.samples.worst_case.as_ref()?.count().saturating_sub(self.samples.values.count());
        Some(if self.is_duration() {
            format!(
                "; in {count} of the cycles, the duration is unknown, because the operator was down or its requests to an API server failed"
            )
        } else {
            format!("; {count} of the recoveries could not be measured, and may have taken too long")
        })
    }
}
