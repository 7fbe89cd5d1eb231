//! Computes the statistic of a check, compares it with the thresholds, and explains the result.

use chrono::SubsecRound;

use super::{
    collect::{CheckSamples, Requests},
    counts_restarts, growth,
};
use crate::{Context, monitor, verdict::DEFAULT_CONFIDENCE};
use soak_analysis::{Baseline, Goal, Measurement, Range, Samples, Verdict, load::Histogram};
use soak_api::{
    RunState,
    checkpoint::{CheckResult, CheckStatus, ChecksState, Evidence, Origin, Outcome, OutputCycles},
    format,
    spec::{criteria::Statistic, step::InjectStep},
    text,
};
use soak_plan::{
    Plan,
    monitor::{MAX_PODS, MonitorPlan, PodSeries, RESTARTS, Source},
    run::{AcceptedPlan, CheckPlan, MetricSource},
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
    let evaluation = Evaluation {
        check,
        requests,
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
fn with_rounding(Range { min, max }: Range) -> Range {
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
}

impl From<Measurement> for Measured {
    fn from(measurement: Measurement) -> Self {
        Self { measurement, verdict: None, subject: String::new(), remark: String::new(), samples: None, worst: None }
    }
}

/// Inputs of one check.
struct Evaluation<'a> {
    check: &'a CheckPlan,
    samples: CheckSamples,
    /// Samples of a load, which are more precise than the sketch.
    requests: Option<Requests>,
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
        let CheckPlan { name, metric, statistic, min_samples, .. } = self.check;
        let CheckSamples { values, problems, .. } = &self.samples;
        let (values, verb) = self.find_sufficient_bounds(range).map_or((values, "is"), |bounds| (bounds, "is at most"));
        let counts_evaluations = self.monitor.is_some() && *statistic == Statistic::FailureRate;
        let mut count = if counts_evaluations { problems.count() } else { values.count() };
        let measured = self.measure(values, range).filter(|_| count >= *min_samples);
        let unmeasured = self.describe_unmeasured().unwrap_or_default();
        let (outcome, message) = match &measured {
            Some(measured @ Measured { measurement, subject, remark, samples, .. }) => {
                let (outcome, note) = self.decide(measured, range);
                count = samples.unwrap_or(count);
                let (value, required) = (self.describe_value(measurement, count), self.describe_range(range));
                (outcome, format!("{}{subject} {verb} {value}; must be {required}{note}{remark}", self.title()))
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
            unit: self.check.unit.to_owned(),
            subject: measured.as_ref().and_then(|it| it.worst.clone()),
            value: part(|it| it.value),
            low: part(|it| it.low),
            high: part(|it| it.high),
            min: finite(range.min),
            max: finite(range.max),
            samples: count,
            mean: is_baseline.then(|| finite(values.mean(self.confidence)?.value)).flatten(),
            origin: self.state.baseline.origins.get(&metric.name).filter(|_| is_baseline).cloned(),
            accepted: false,
        };
        CheckResult { status: CheckStatus { name: name.clone(), outcome, message }, evidence }
    }

    fn measure(&self, values: &Samples, range: Range) -> Option<Measured> {
        let (CheckSamples { divisors, problems, .. }, confidence) = (&self.samples, self.confidence);
        let measurement = match self.check.statistic {
            Statistic::Min => Measurement::exact(values.min()?),
            Statistic::Max if counts_restarts(self.check) => Measurement::exact(self.count_restarts()?),
            Statistic::Max => Measurement::exact(values.max()?),
            Statistic::Sum => Measurement::exact(values.sum()),
            Statistic::Mean => values.mean(confidence)?,
            Statistic::P50 | Statistic::P90 | Statistic::P95 | Statistic::P99 => {
                let q = self.check.statistic.quantile()?;
                match &self.requests {
                    Some(Requests::Latency(all)) => {
                        values.quantile_from(|q| all.quantile(q), Histogram::ERROR, q, confidence)?
                    }
                    _ => values.quantile(q, confidence)?,
                }
            }
            Statistic::Ratio => values.ratio(divisors, confidence)?,
            Statistic::FailureRate if self.monitor.is_some() => problems.share(confidence)?,
            Statistic::FailureRate | Statistic::TransientFailureRate => values.share(confidence)?,
            Statistic::GrowthPerHour => {
                let goal = Goal { range: with_rounding(range), confidence, needs_proof: self.needs_proof };
                let subjects = self.monitor.map(|monitor| {
                    let (_, mut subjects) = monitor::samples(monitor, self.status, &self.context.observations.monitors);
                    if let (MetricSource::Monitor(_), Some((start, _))) = (&self.check.metric.source, self.state.period)
                    {
                        subjects.discard_before(start.timestamp_millis());
                    }
                    subjects
                });
                return growth::measure(
                    self.check,
                    &values.series,
                    subjects.as_ref().map_or(&[], PodSeries::pods),
                    goal,
                );
            }
            Statistic::Change => return self.measure_change(values, range),
        };
        Some(measurement.into())
    }

    fn measure_change(&self, values: &Samples, range: Range) -> Option<Measured> {
        let (baseline, metric) = (&self.state.baseline, &self.check.metric.name);
        let means = baseline.means.get(metric)?;
        let measurement =
            values.change(Baseline { means, width: baseline.widths.get(metric).copied() }, self.confidence)?;
        let note = if baseline.omits_regression { " (without accepted regressions)" } else { "" };
        let subject = match &baseline.runs[..] {
            [run] => format!(" since run {run}{note}"),
            _ => format!(" since {} earlier runs{note}", means.len()),
        };
        // Each run can stay within the thresholds while the baseline follows a creep.
        let is_within = |change: f64| (range.min..=range.max).contains(&change);
        let mean = values.mean(self.confidence)?.value;
        let creep = baseline.origins.get(metric).and_then(|Origin { run, mean: first }| {
            let change = Some((mean - first) / first.abs()).filter(|it| it.is_finite() && !is_within(*it))?;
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
            (Verdict::Inconclusive, None) if is_explained => (Outcome::Inconclusive, String::new()),
            (Verdict::Inconclusive, None) => {
                let effort = self.describe_effort(measurement, range).unwrap_or_default();
                (Outcome::Inconclusive, format!("; the interval contains the threshold{effort}"))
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

    /// Returns the end of a message if too many samples are missing for a success.
    fn describe_gaps(&self) -> Option<String> {
        let Some((monitor, (start, end))) = self.monitor.zip(self.state.period) else {
            let unusable = Some(self.samples.problems.count()).filter(|count| *count > 0)?;
            let cause = match &self.check.metric.source {
                MetricSource::Output { name, .. } if name == InjectStep::TIME_TO_RECOVER => {
                    "the phase ended before the recovery"
                }
                _ => {
                    "the output was missing (the step failed, was killed, or lacked what the rest of its group returned) or invalid (must be one finite number or a histogram)"
                }
            };
            return Some(format!("; in {unusable} of the cycles, {cause}"));
        };
        if matches!(self.check.metric.source, MetricSource::Usage { .. }) && self.may_lack_pods(monitor) {
            return Some(format!("; pods may be missing, because the monitor keeps the resources of only {MAX_PODS}"));
        }
        let expected = u64::try_from((end.max(self.context.now) - start).num_milliseconds()).ok()?
            / monitor::bucket_width(monitor).max(1);
        let mut evaluations = self.samples.problems.count();
        if matches!(monitor.source, Source::PodUsage(_)) && self.check.statistic != Statistic::FailureRate {
            // An evaluation can report the restarts of a pod even if its CPU, memory and disk usage are unknown.
            evaluations = evaluations.min(self.samples.values.count());
        }
        if evaluations < expected / 2 {
            return Some(format!("; only {evaluations} of {expected} evaluations of the monitor had a result"));
        }
        (self.samples.values.count() == 0).then(|| "; the monitor found nothing to evaluate".into())
    }

    /// Returns whether a monitor may have dropped a pod that would change the outcome.
    fn may_lack_pods(&self, monitor: &MonitorPlan) -> bool {
        let (_, pods) = monitor::samples(monitor, self.status, &self.context.observations.monitors);
        // Of the pods that have ended, the monitor keeps those that are worst for these checks.
        let keeps_worst = self.check.statistic == Statistic::GrowthPerHour || counts_restarts(self.check);
        if keeps_worst { pods.is_crowded() } else { pods.pods().len() >= MAX_PODS }
    }

    fn explain_unknown(&self, count: u64) -> String {
        let (CheckPlan { metric, min_samples, .. }, baseline) = (self.check, &self.state.baseline);
        match self.check.statistic {
            _ if count == 0 && matches!(metric.source, MetricSource::Output { .. }) && self.check.per.is_none() => {
                let is_merged = metric.name.contains("/*");
                let subject = if is_merged { "the steps never all" } else { "the step never" };
                let was_omitted = self.state.output_cycles.get(&self.check.name).is_some_and(|it| it.omitted > 0);
                if self.samples.problems.count() == 0 && !was_omitted {
                    return "it has no samples yet, because the step has not run".into();
                }
                format!("{subject} returned this output as a number or a histogram")
            }
            _ if count == 0
                && let MetricSource::Load { load, .. } = &metric.source =>
            {
                let requests = self.status.load(load).into_iter().flat_map(|load| &load.totals.requests);
                let names: Vec<&str> = requests.filter(|(_, it)| it.successes() > 0).map(|(name, _)| &**name).collect();
                let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
                format!("it has no samples (names of successful requests: {})", text::cut(&names, text::MESSAGE))
            }
            _ if count < *min_samples => format!("it has {count} of {min_samples} required samples"),
            Statistic::Ratio => "the divisor is zero".into(),
            Statistic::Change if !baseline.means.contains_key(&metric.name) => {
                let cause = baseline.rejection.as_deref().unwrap_or("no earlier run has measured it");
                let gaps = self.describe_gaps().map(|gaps| format!("{gaps}; so this run doesn't become the baseline"));
                format!("{cause}{}", gaps.unwrap_or_default())
            }
            Statistic::Change => "it needs samples from 4 different times, and a baseline that is not zero".into(),
            _ if matches!(metric.source, MetricSource::Usage { .. }) => {
                "no pod has 10 samples between two restarts".into()
            }
            _ => "it needs samples from 10 different times".into(),
        }
    }

    fn title(&self) -> String {
        let CheckPlan { metric, per, statistic, .. } = self.check;
        let per = per.as_ref().map(|per| format!(" to {}", per.name)).unwrap_or_default();
        format!("{} of {}{per}", statistic.title(), metric.name)
    }

    /// Returns a text such as `1.8 s (1.6 s to 2.1 s, 240 samples)`.
    fn describe_value(&self, Measurement { value, low, high, .. }: &Measurement, count: u64) -> String {
        let has_interval = low < high && (low.is_finite() || high.is_finite());
        let interval = has_interval.then(|| self.describe_range(Range { min: *low, max: *high }) + ", ");
        let samples = if count == 1 { "sample" } else { "samples" };
        format!("{} ({}{count} {samples})", format::value(*value, self.check.unit), interval.unwrap_or_default())
    }

    fn describe_range(&self, Range { min, max }: Range) -> String {
        format::interval(min.is_finite().then_some(min), max.is_finite().then_some(max), self.check.unit)
    }
}
