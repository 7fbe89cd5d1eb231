//! Checks that compare one phase with others of the same run. The difference between the others shows the noise.

use soak_api::{
    MetricName, RequestFigure, RunState,
    checkpoint::{CheckResult, CheckStatus, ComparedPhase, Evidence, FunctionTime, Outcome, PhaseCpu},
    format,
    spec::criteria::Statistic,
};
use soak_plan::run::{CheckPlan, ComparisonPlan, MetricSource};

/// Factor by which a change must exceed the difference between the other phases.
const NOISE_FACTOR: f64 = 2.0;

/// Values of the phases. If lower values are worse, they are negated.
struct Values {
    own: f64,
    /// Best, mean and worst value of the other phases.
    best: f64,
    mean: f64,
    worst: f64,
    /// Allowed change toward worse values, as a share.
    allowed: f64,
    min_difference: f64,
}

impl Values {
    #[expect(clippy::cast_precision_loss, reason = "there are few phases")]
    fn new(own: f64, others: &[ComparedPhase], sign: f64, allowed: f64, min_difference: f64) -> Self {
        let others = others.iter().map(|phase| sign * phase.value);
        Self {
            own: sign * own,
            best: others.clone().fold(f64::INFINITY, f64::min),
            mean: others.clone().sum::<f64>() / others.len() as f64,
            worst: others.fold(f64::NEG_INFINITY, f64::max),
            allowed: sign * allowed,
            min_difference,
        }
    }

    /// Returns the value up to which nothing is wrong, if the other phases had one value.
    fn limit(&self, other: f64) -> f64 {
        other + (self.allowed * other.abs()).max(self.min_difference)
    }

    fn outcome(&self) -> Outcome {
        let noise = NOISE_FACTOR * (self.worst - self.best);
        if !self.allowed.is_finite() || self.own <= self.limit(self.mean) {
            Outcome::Succeeded
        } else if self.own > self.limit(self.worst).max(self.worst + noise) {
            Outcome::Failed
        } else {
            Outcome::Inconclusive
        }
    }
}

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
    let Some(own) = evidence.value.filter(|_| own_status.outcome == Outcome::Succeeded) else {
        return result(Outcome::Inconclusive, own_status.message, evidence);
    };
    let mut others = Vec::new();
    for (phase, reference) in &comparison.references {
        let measured = measure(reference);
        match measured.evidence.value.filter(|_| measured.status.outcome == Outcome::Succeeded) {
            Some(value) => others.push(ComparedPhase { phase: phase.clone(), value }),
            None => return result(Outcome::Inconclusive, measured.status.message, evidence),
        }
    }
    let ComparisonPlan { change, min_difference, .. } = *comparison;
    let upward = Values::new(own, &others, 1.0, change.max, min_difference);
    let downward = Values::new(own, &others, -1.0, change.min, min_difference);
    let outcome = if own >= upward.mean { upward.outcome() } else { downward.outcome() };
    evidence.max = Some(upward.limit(upward.mean)).filter(|_| change.max.is_finite());
    evidence.min = Some(-downward.limit(downward.mean)).filter(|_| change.min.is_finite());
    let sentence = Sentence { check, comparison, status, own, others: &others, mean: upward.mean };
    let message = match outcome {
        Outcome::Failed => sentence.describe_change(),
        Outcome::Inconclusive => {
            format!("{}; the other phases differ too much to decide, so measure for longer", sentence.describe_values())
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
        format!("{title} of {metric} is {own} in the phase {phase}, against {}", others.join(" and "))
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
            (format!("the phase {}", self.comparison.phase), others.join(" and "))
        });
        let function = self.find_function().map(|it| format!(", mostly in {}", it.site())).unwrap_or_default();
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
        Some(match (split_tag(new), split_tag(old)) {
            (Some((repository, new)), Some((other, old))) if repository == other && new != old => {
                (format!("version {new}"), old.to_owned())
            }
            _ => (format!("image {new}"), old.to_owned()),
        })
    }

    /// Returns the function of the program that accounts for more than half of the additional CPU.
    #[expect(clippy::cast_precision_loss, reason = "there are few phases")]
    fn find_function(&self) -> Option<&FunctionTime> {
        let (own, others) = self.find_figures().filter(|_| self.check.metric.source.is_cpu_per_request())?;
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

/// Returns the repository and the tag of an image.
fn split_tag(image: &str) -> Option<(&str, &str)> {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'))
}
