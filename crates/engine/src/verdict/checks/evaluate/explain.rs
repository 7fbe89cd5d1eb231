//! Parts of the message of a check: its value, and why it has none or can't succeed.

use super::{
    super::{counts_restarts, timed, window},
    Evaluation,
};
use crate::monitor;
use soak_analysis::{Measurement, Range};
use soak_api::{
    format,
    spec::{criteria::Statistic, step::InjectStep},
    text,
};
use soak_plan::{
    monitor::{MAX_PODS, MonitorPlan},
    run::{CheckPlan, MetricSource},
};

impl Evaluation<'_> {
    /// Returns the end of a message if too many samples are missing for a success.
    pub(super) fn describe_gaps(&self) -> Option<String> {
        if let Some(count @ 1..) =
            self.timed.as_ref().filter(|_| self.check.time.is_partial()).map(|it| it.unplaced_failures)
        {
            return Some(format!(
                "; the time of {count} failed requests is unknown, because a node has rotated the log of a worker"
            ));
        }
        let Some((monitor, (start, end))) = self.monitor.zip(self.state.period) else {
            let unusable = self.samples.problems.count();
            if unusable == 0 {
                let cycles = self.state.output_cycles.get(&self.check.name)?;
                let advice = "; most cycles lack the output, so let the step return it in each cycle, or skip the step with `when`";
                return (cycles.omitted > cycles.returned).then(|| advice.into());
            }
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
        // A check over time reads each evaluation, which has all pods.
        let reads_pods = matches!(self.check.metric.source, MetricSource::Usage { .. }) && self.timed.is_none();
        if reads_pods && self.may_lack_pods(monitor) {
            return Some(format!("; pods may be missing, because the monitor keeps the resources of only {MAX_PODS}"));
        }
        let expected = u64::try_from((end.max(self.context.now) - start).num_milliseconds()).ok()?
            / monitor::bucket_width(monitor).max(1);
        let mut evaluations = self.samples.problems.count();
        // The check of the judged phase reports the gaps of the run.
        if self.check.is_reference() {
            return None;
        }
        if monitor.source.has_resources() && self.check.statistic != Statistic::FailureRate {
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

    pub(super) fn explain_unknown(&self, count: u64) -> String {
        let (CheckPlan { metric, min_samples, .. }, baseline) = (self.check, &self.state.baseline);
        match self.check.statistic {
            _ if count == 0 && !self.check.time.filters.is_empty() && self.samples.values.count() > 0 => {
                "that time has no samples; a latency needs a successful request, and the 10 s after a fault are not calm".into()
            }
            _ if count > 0 && let Some(cause) = self.timed.as_ref().and_then(|it| window::explain_missing(self.check, it)) => cause,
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
            Statistic::Change if !baseline.means.contains_key(&self.check.quantity()) => {
                let cause = baseline.rejection.as_deref().unwrap_or("no earlier run has measured it");
                let gaps = self.describe_gaps().map(|gaps| format!("{gaps}; so this run doesn't become the baseline"));
                format!("{cause}{}", gaps.unwrap_or_default())
            }
            Statistic::Change => "it needs samples from 4 different times, and a baseline that is not zero".into(),
            _ if self.check.time.of.is_some() => format!("it needs 10 groups of {} samples", timed::block_size(self.check)),
            _ if matches!(metric.source, MetricSource::Usage { .. }) => {
                "no pod has 10 samples between two restarts".into()
            }
            _ => "it needs samples from 10 different times".into(),
        }
    }

    pub(super) fn title(&self) -> String {
        let CheckPlan { per, statistic, .. } = self.check;
        let per = per.as_ref().map_or_default(|per| format!(" to {}", per.name));
        format!("{} of {}{per}", statistic.title(), self.check.quantity())
    }

    /// Returns a text such as `1.8 s (1.6 s to 2.1 s, 240 samples)`.
    pub(super) fn describe_value(&self, Measurement { value, low, high, .. }: &Measurement, count: u64) -> String {
        let is_share = [Statistic::FailureRate, Statistic::TransientFailureRate].contains(&self.check.statistic);
        // An interval that covers most of the possible values says nothing.
        let has_interval = low < high && (low.is_finite() || high.is_finite()) && !(is_share && high - low > 0.75);
        let interval = has_interval.then(|| self.describe_range(Range { min: *low, max: *high }) + ", ");
        let samples = if count == 1 { "sample" } else { "samples" };
        format!("{} ({}{count} {samples})", format::value(*value, self.check.unit), interval.unwrap_or_default())
    }

    pub(super) fn describe_range(&self, Range { min, max }: Range) -> String {
        format::interval(min.is_finite().then_some(min), max.is_finite().then_some(max), self.check.unit)
    }
}
