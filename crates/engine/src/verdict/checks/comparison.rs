//! Checks that compare one phase with others of the same run. The difference between the others shows the noise.

use soak_analysis::{Verdict, release::Allowance};
use soak_api::{
    MetricName, RequestFigure, RunState,
    checkpoint::{CheckResult, CheckStatus, ComparedPhase, Evidence, FunctionTime, Outcome, PhaseCpu},
    format,
    spec::criteria::Statistic,
};
use soak_plan::run::{CheckPlan, ComparisonPlan, MetricSource};

/// Returns the result of a check. `measure` returns the result of a check without thresholds.
pub(super) fn evaluate(
    check: &CheckPlan,
    comparison: &ComparisonPlan,
    status: &RunState,
    measure: impl Fn(&CheckPlan) -> CheckResult,
) -> CheckResult {
    let CheckResult { status: own_status, mut evidence } = measure(check);
    let result = |outcome, message, evidence| CheckResult {
        status: CheckStatus { name: check.name.clone(), outcome, message },
        evidence,
    };
    let (Outcome::Succeeded, Some(own)) = (own_status.outcome, evidence.value) else {
        return result(Outcome::Inconclusive, own_status.message, evidence);
    };
    let mut others = Vec::new();
    for (phase, reference) in &comparison.references {
        let measured = measure(reference);
        match (measured.status.outcome, measured.evidence.value) {
            (Outcome::Succeeded, Some(value)) => others.push(ComparedPhase { phase: phase.clone(), value }),
            _ => return result(Outcome::Inconclusive, measured.status.message, evidence),
        }
    }
    let ComparisonPlan { change, min_difference, .. } = *comparison;
    let values: Vec<f64> = others.iter().map(|phase| phase.value).collect();
    // If lower values are worse, they are negated.
    let negated: Vec<f64> = values.iter().map(|value| -value).collect();
    let [upward, downward] = [change.max, -change.min].map(|share| Allowance { share, difference: min_difference });
    let outcome = match (upward.judge(own, &values), downward.judge(-own, &negated)) {
        (Verdict::Failed, _) | (_, Verdict::Failed) => Outcome::Failed,
        (Verdict::Passed, Verdict::Passed) => Outcome::Succeeded,
        _ => Outcome::Inconclusive,
    };
    evidence.max = change.max.is_finite().then(|| upward.limit(&values));
    evidence.min = change.min.is_finite().then(|| -downward.limit(&negated));
    let sentence = Sentence { check, comparison, status, own, others: &others, mean: mean(&values) };
    let message = match outcome {
        Outcome::Failed => sentence.describe_change(),
        Outcome::Inconclusive if own > values[0] && values.last() >= Some(&own) => {
            let subject = if sentence.name_versions().is_some() { "the old version" } else { "the system" };
            format!("{}; {subject} hasn't recovered after that period", sentence.describe_values())
        }
        Outcome::Inconclusive => {
            format!(
                "{}; the other periods differ too much to decide, so measure for longer",
                sentence.describe_values()
            )
        }
        Outcome::Succeeded => {
            format!(
                "{}; must be {}",
                sentence.describe_values(),
                format::interval(evidence.min, evidence.max, check.unit)
            )
        }
    };
    others.insert(0, ComparedPhase { phase: comparison.phase.clone(), value: own });
    result(outcome, message, Evidence { compared_phases: others, ..evidence })
}

#[expect(clippy::cast_precision_loss, reason = "there are few phases")]
fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// Parts of the message of a comparison.
struct Sentence<'a> {
    check: &'a CheckPlan,
    comparison: &'a ComparisonPlan,
    status: &'a RunState,
    own: f64,
    others: &'a [ComparedPhase],
    /// Mean of the other phases.
    mean: f64,
}

impl Sentence<'_> {
    fn format(&self, value: f64) -> String {
        format::value(value, self.check.unit)
    }

    fn describe_values(&self) -> String {
        let others: Vec<String> =
            self.others.iter().map(|it| format!("{} in {}", self.format(it.value), it.phase)).collect();
        let (title, metric) = (self.check.statistic.title(), &self.check.metric.name);
        let (own, phase) = (self.format(self.own), &self.comparison.phase);
        format!("{title} of {metric} is {own} in the period {phase}, against {}", others.join(" and "))
    }

    /// Returns a text such as `version 1.43 needs 31 % more CPU per request than 1.42 (2.1 ms against 1.6 ms)`.
    fn describe_change(&self) -> String {
        let share = (self.own - self.mean).abs() / self.mean.abs();
        let amount =
            if share.is_finite() { format!("{} % ", format::number((share * 100.0).round())) } else { String::new() };
        let (more, higher) = if self.own > self.mean { ("more", "higher") } else { ("less", "lower") };
        let statistic = match self.check.statistic {
            statistic if statistic == Statistic::P50 || statistic.quantile().is_none() => {
                statistic.title().to_lowercase()
            }
            statistic => statistic.title().to_owned(),
        };
        let change = match (&self.check.metric.source, MetricName::parse(&self.check.metric.name)) {
            (MetricSource::CpuPerRequest(_), _) => format!("needs {amount}{more} CPU per request"),
            (_, MetricName::Monitor { resource: Some("cpu"), .. }) => format!("needs {amount}{more} CPU"),
            (_, MetricName::Monitor { resource: Some(resource), .. }) => format!("needs {amount}{more} {resource}"),
            (_, MetricName::Load { request: None, figure: RequestFigure::Latency, .. }) => {
                format!("has a {amount}{higher} {statistic} latency")
            }
            (_, metric) => format!("has a {amount}{higher} {statistic} of {metric}"),
        };
        let (subject, other) = self.name_versions().unwrap_or_else(|| {
            let others: Vec<&str> = self.others.iter().map(|it| it.phase.as_str()).collect();
            (format!("the period {}", self.comparison.phase), others.join(" and "))
        });
        let function = self.find_function().map_or_default(|it| format!(", mostly in {}", it.site()));
        format!(
            "{subject} {change} than {other} ({} against {}){function}",
            self.format(self.own),
            self.format(self.mean)
        )
    }

    /// Returns the figures of the judged phase and of the others, from the monitor of the metric or else from any one.
    fn find_figures(&self) -> Option<(&PhaseCpu, Vec<&PhaseCpu>)> {
        let own = match MetricName::parse(&self.check.metric.name) {
            MetricName::Monitor { monitor, .. } => Some(monitor),
            _ => None,
        };
        let mut monitors = self.status.monitors().iter().filter(|it| own.is_none_or(|name| name == it.name));
        let phases = &monitors.find(|monitor| !monitor.phases.is_empty())?.phases;
        let find = |name: &str| phases.iter().find(|it| it.phase == name);
        Some((find(&self.comparison.phase)?, self.others.iter().map(|it| find(&it.phase)).collect::<Option<_>>()?))
    }

    /// Returns the names of both versions, if the judged phase had another image than the others.
    fn name_versions(&self) -> Option<(String, String)> {
        let (own, others) = self.find_figures()?;
        let (new, old) = (own.image.as_str(), others.first()?.image.as_str());
        if new == old || new.is_empty() || old.is_empty() || others.iter().any(|other| other.image != old) {
            return None;
        }
        Some(super::release::name_versions(new, old))
    }

    /// Returns the function of the program that accounts for more than half of the additional CPU.
    #[expect(clippy::cast_precision_loss, reason = "there are few phases")]
    fn find_function(&self) -> Option<&FunctionTime> {
        if !self.check.metric.source.is_cpu_per_request() {
            return None;
        }
        let (own, others) = self.find_figures()?;
        let increase = |measure: &dyn Fn(&PhaseCpu) -> Option<f64>| {
            let before: f64 = others.iter().map(|phase| measure(phase)).sum::<Option<f64>>()?;
            Some(measure(own)? - before / others.len() as f64)
        };
        let total = increase(&|phase| phase.cost.per_request()).filter(|total| *total > 0.0)?;
        let functions = own.profile.functions.iter().filter(|function| !function.is_generic);
        let increases = functions.filter_map(|it| Some((it, increase(&|phase| phase.per_request(it))?)));
        let (function, largest) = increases.max_by(|one, other| one.1.total_cmp(&other.1))?;
        (largest > total / 2.0).then_some(function)
    }
}
