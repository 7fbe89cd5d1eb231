//! Computes the statistic of a check, compares it with the thresholds, and explains the result.

use chrono::SubsecRound;

use super::{collect::CheckSamples, counts_restarts};
use crate::{Context, monitor, verdict::DEFAULT_CONFIDENCE};
use soak_analysis::{Measurement, Range, Samples, Series, Verdict, growth};
use soak_api::{
    criteria::Statistic,
    format,
    status::{CheckResult, CheckStatus, ChecksState, Evidence, Outcome, PodUsage, SoakRunStatus},
    step::InjectStep,
};
use soak_plan::{
    Plan,
    monitor::{MAX_PODS, MonitorPlan, RESTARTS, Source},
    plan::{AcceptedPlan, CheckPlan, MetricSource},
};

/// Relative error that sums of floating-point numbers can have.
const ROUNDING: f64 = 1e-12;

/// Returns the result of a check.
pub(super) fn evaluate(
    plan: &Plan,
    check: &CheckPlan,
    state: &ChecksState,
    status: &SoakRunStatus,
    context: &Context<'_>,
) -> CheckResult {
    let mut samples = CheckSamples::load(check, state);
    if let Some(period) = state.period {
        samples.add_monitor(check, context.observations, period, i64::MAX);
    }
    let evaluation = Evaluation {
        check,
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
    result
}

/// Returns the confidence that each of several intervals needs, so that all of them together have `confidence` (Bonferroni correction).
#[expect(clippy::cast_precision_loss, reason = "there are few intervals")]
fn divide_risk(confidence: f64, intervals: usize) -> f64 {
    1.0 - (1.0 - confidence) / intervals.max(1) as f64
}

/// Statistic of a check.
struct Measured {
    measurement: Measurement,
    /// Part of the message that names the pod or the baseline.
    subject: String,
    /// Number of samples, if the statistic uses only those of one pod.
    samples: Option<u64>,
}

/// Inputs of one check.
struct Evaluation<'a> {
    check: &'a CheckPlan,
    samples: CheckSamples,
    state: &'a ChecksState,
    status: &'a SoakRunStatus,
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
            Some(Measured { measurement, subject, samples }) => {
                let (outcome, note) = self.decide(measurement, range);
                count = samples.unwrap_or(count);
                let (value, required) = (self.describe_value(measurement, count), self.describe_range(range));
                (outcome, format!("{}{subject} {verb} {value}; must be {required}{note}", self.title()))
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
            value: part(|it| it.value),
            low: part(|it| it.low),
            high: part(|it| it.high),
            min: finite(range.min),
            max: finite(range.max),
            samples: count,
            mean: is_baseline.then(|| finite(values.mean(self.confidence)?.value)).flatten(),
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
                values.quantile(self.check.statistic.quantile()?, confidence)?
            }
            Statistic::Ratio => values.ratio(divisors, confidence)?,
            Statistic::FailureRate if self.monitor.is_some() => problems.share(confidence)?,
            Statistic::FailureRate | Statistic::TransientFailureRate => values.share(confidence)?,
            Statistic::GrowthPerHour => match &self.check.metric.source {
                MetricSource::Usage { resource, .. } => return self.measure_worst_pod(resource, range),
                _ => growth(&values.series, range, confidence)?,
            },
            Statistic::Change => {
                let earlier = self.state.baseline.means.get(&self.check.metric.name)?;
                let note = if self.state.baseline.omits_regression { " (without accepted regressions)" } else { "" };
                let subject = match &self.state.baseline.runs[..] {
                    [run] => format!(" since run {run}{note}"),
                    _ => format!(" since {} earlier runs{note}", earlier.len()),
                };
                return Some(Measured { measurement: values.change(earlier, confidence)?, subject, samples: None });
            }
        };
        Some(Measured { measurement, subject: String::new(), samples: None })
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

    /// Returns the growth of the pod with the worst outcome. The mean of several pods would hide the leak of one.
    fn measure_worst_pod(&self, resource: &str, range: Range) -> Option<Measured> {
        let (_, pods) = monitor::samples(self.monitor?, self.status, &self.context.observations.monitors);
        let confidence = divide_risk(self.confidence, pods.pods().len());
        let measure = |pod: &PodUsage<Series>| growth(pod.series.get(resource)?, range, confidence);
        let all: Vec<_> = pods.pods().iter().filter_map(|pod| Some((measure(pod)?, pod))).collect();
        let ignored = match pods.pods().len() - all.len() {
            0 => String::new(),
            count => format!(" ({count} of {} pods had too few samples)", pods.pods().len()),
        };
        let rank = |it: &Measurement| {
            let verdict = it.compare(range, self.needs_proof);
            (verdict == Verdict::Failed, verdict == Verdict::Inconclusive)
        };
        let (worst, pod) = all
            .into_iter()
            .max_by(|(one, _), (other, _)| rank(one).cmp(&rank(other)).then(one.value.total_cmp(&other.value)))?;
        let samples = Some(pod.series.get(resource)?.total()?.count.into());
        Some(Measured { measurement: worst, subject: format!(" in pod {}{ignored}", pod.pod), samples })
    }

    /// Returns the outcome. If the numbers alone don't explain it, also returns the end of the message.
    fn decide(&self, measurement: &Measurement, range: Range) -> (Outcome, String) {
        // The sum of 0.1, 0.1 and 0.1 must not exceed 0.3.
        let range = Range { min: range.min - range.min.abs() * ROUNDING, max: range.max + range.max.abs() * ROUNDING };
        let is_within = (range.min..=range.max).contains(&measurement.value);
        match (
            measurement.compare(range, self.needs_proof),
            self.describe_gaps().or_else(|| self.describe_worst_case(range)),
        ) {
            // The durations that were not measured could raise the sum to its minimum.
            (Verdict::Failed, _) if self.check.statistic == Statistic::Sum && measurement.value < range.min => {
                self.describe_unmeasured().map_or((Outcome::Failed, String::new()), |it| (Outcome::Inconclusive, it))
            }
            (Verdict::Failed, _) => (Outcome::Failed, String::new()),
            (_, Some(gaps)) => (Outcome::Inconclusive, gaps),
            (Verdict::Inconclusive, None) => (Outcome::Inconclusive, "; the interval contains the threshold".into()),
            (Verdict::Passed, None) if is_within => (Outcome::Succeeded, String::new()),
            (Verdict::Passed, None) => (Outcome::Succeeded, "; the difference is too small to measure".into()),
        }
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
        let Measured { measurement, .. } = self.measure(self.samples.worst_case.as_ref()?, range)?;
        self.describe_unmeasured().filter(|_| measurement.compare(range, self.needs_proof) != Verdict::Passed)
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
                    "the output was missing (the step failed or was killed) or invalid (must be a finite number or a histogram)"
                }
            };
            return Some(format!("; in {unusable} of the cycles, {cause}"));
        };
        if matches!(self.check.metric.source, MetricSource::Usage { .. })
            && monitor::samples(monitor, self.status, &self.context.observations.monitors).1.pods().len() >= MAX_PODS
        {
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

    fn explain_unknown(&self, count: u64) -> String {
        let (CheckPlan { metric, min_samples, .. }, baseline) = (self.check, &self.state.baseline);
        match self.check.statistic {
            _ if count == 0 && matches!(metric.source, MetricSource::Output { .. }) && self.check.per.is_none() => {
                "the step never returned this output as a number or a histogram".into()
            }
            _ if count < *min_samples => format!("it has {count} of {min_samples} required samples"),
            Statistic::Ratio => "the divisor is zero".into(),
            Statistic::Change if !baseline.means.contains_key(&metric.name) => {
                let cause = baseline.rejection.as_deref().unwrap_or("no earlier run has measured it");
                let gaps = self.describe_gaps().map(|gaps| format!("{gaps}; so this run doesn't become the baseline"));
                format!("{cause}{}", gaps.unwrap_or_default())
            }
            Statistic::Change => "it needs samples from 4 different times, and a baseline that is not zero".into(),
            _ if matches!(metric.source, MetricSource::Usage { .. }) => "no pod has 10 samples".into(),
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
