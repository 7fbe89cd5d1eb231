//! Parsed checks.

use chrono::NaiveDate;
use serde_json::Value;

use super::{PhasePlan, PlanError};
use crate::{
    expr::parse_quantity,
    monitor::{MonitorPlan, RESOURCES, Source},
};
use soak_analysis::Range;
use soak_api::{
    Duration,
    criteria::{AcceptedRegression, Check, Statistic},
    format, text,
};

/// Metric that stands for one check per phase.
const ALL_PHASES: &str = "phases.*";
/// Maximum length of the name of a metric in bytes.
const MAX_METRIC_BYTES: usize = 200;

/// Origin of the samples of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetricSource {
    /// Outcomes of cycles.
    Outcomes,
    /// Durations of successful cycles.
    Cycle,
    /// Durations of a phase when it succeeds.
    Phase(String),
    Output {
        step: String,
        name: String,
    },
    Monitor(String),
    /// One resource of the pods of a `podUsage` monitor.
    Usage {
        monitor: String,
        resource: String,
    },
}

impl MetricSource {
    /// Returns the name of the monitor that takes the samples.
    pub fn monitor(&self) -> Option<&str> {
        match self {
            Self::Monitor(monitor) | Self::Usage { monitor, .. } => Some(monitor),
            _ => None,
        }
    }
}

/// Metric that exists in the run.
#[derive(Clone, Debug)]
pub struct MetricPlan {
    pub name: String,
    pub source: MetricSource,
    /// Unit of the samples, see [`format::value`].
    pub unit: &'static str,
}

/// Parsed accepted regression.
#[derive(Clone, Debug)]
pub struct AcceptedPlan {
    pub reason: String,
    /// Last day on which a run can start with this range.
    pub until: NaiveDate,
    pub range: Range,
}

/// Parsed check.
#[derive(Clone, Debug)]
pub struct CheckPlan {
    pub name: String,
    pub metric: MetricPlan,
    /// Divisor of a ratio.
    pub per: Option<MetricPlan>,
    pub statistic: Statistic,
    /// Unit of the statistic, see [`format::value`].
    pub unit: &'static str,
    pub range: Range,
    pub min_samples: u64,
    pub accepted: Option<AcceptedPlan>,
}

/// Parts of a run that have metrics.
#[derive(Clone, Copy)]
pub(super) struct Metrics<'a> {
    pub(super) phases: &'a [PhasePlan],
    pub(super) monitors: &'a [MonitorPlan],
}

impl Metrics<'_> {
    /// Parses a check. The metric `phases.*` results in one check per phase.
    pub(super) fn parse_check(self, check: &Check, path: &str) -> Result<Vec<CheckPlan>, PlanError> {
        if check.metric != ALL_PHASES {
            return Ok(vec![self.parse_single(check, check.name.clone(), &check.metric, path)?]);
        }
        let for_phase = |PhasePlan { name, .. }: &PhasePlan| {
            self.parse_single(check, format!("{}/{name}", check.name), &format!("phases.{name}"), path)
        };
        self.phases.iter().map(for_phase).collect()
    }

    fn parse_single(self, check: &Check, name: String, metric: &str, path: &str) -> Result<CheckPlan, PlanError> {
        let Check { name: _, metric: _, per, statistic, min, max, min_samples, accept } = check;
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{path}.{field}"), problem);
        let metric = self.find(metric).map_err(|problem| invalid("metric", &problem))?;
        let per = per.as_deref().map(|per| self.find(per)).transpose().map_err(|problem| invalid("per", &problem))?;
        if per.is_some() != (*statistic == Statistic::Ratio) {
            return Err(invalid("per", "must be set for the statistic Ratio, and only for it"));
        }
        if let Some(problem) =
            per.iter().chain([&metric]).find_map(|it| self.explain_unsupported(&it.source, *statistic))
        {
            return Err(invalid("statistic", problem));
        }
        let is_percentage = |threshold: &Value| threshold.as_str().is_some_and(|text| text.ends_with('%'));
        let unit = match statistic {
            Statistic::FailureRate | Statistic::TransientFailureRate | Statistic::Change => "%",
            Statistic::GrowthPerHour => metric.unit,
            _ if per.is_none() && !metric.unit.is_empty() => metric.unit,
            _ if min.iter().chain(max).any(is_percentage) => "%",
            _ => "",
        };
        let unlimited = Range { min: f64::NEG_INFINITY, max: f64::INFINITY };
        let range = parse_range([min, max], unlimited, unit, path)?;
        if let Some(problem) = self.explain_unreachable_max(&metric.source, *statistic, range.max) {
            return Err(invalid("max", &problem));
        }
        let accepted =
            accept.as_ref().map(|it| parse_accepted(it, range, unit, &format!("{path}.accept"))).transpose()?;
        let min_samples = min_samples.unwrap_or(statistic.min_samples()).into();
        Ok(CheckPlan { name, metric, per, statistic: *statistic, unit, range, min_samples, accepted })
    }

    /// Returns the metric with a name, or why it doesn't exist.
    fn find(self, name: &str) -> Result<MetricPlan, String> {
        // The schema doesn't apply to templates, and `phases.*` repeats the name for each phase.
        if name.len() > MAX_METRIC_BYTES {
            return Err(format!("must have at most {MAX_METRIC_BYTES} bytes"));
        }
        let parts: Vec<&str> = name.splitn(3, '.').collect();
        let output = name.strip_prefix("steps.").and_then(|rest| rest.rsplit_once(".outputs."));
        let monitor = |name| find_named("monitor", name, self.monitors.iter(), |it| &it.name);
        let (source, unit) = match (&parts[..], output) {
            (["cycles"], _) => (MetricSource::Outcomes, ""),
            (["cycle"], _) => (MetricSource::Cycle, "s"),
            (&["phases", phase], _) => {
                find_named("phase", phase, self.phases.iter(), |it| &it.name)?;
                (MetricSource::Phase(phase.into()), "s")
            }
            (_, Some((step, output))) => {
                find_named("step", step, self.phases.iter().flat_map(|phase| &phase.steps), |it| &it.path)?;
                (MetricSource::Output { step: step.into(), name: output.into() }, format::unit_of(output))
            }
            (&["monitors", name], _) => {
                let unit = match monitor(name)? {
                    MonitorPlan { source: Source::Http(_), value: None, .. } => "ms",
                    MonitorPlan { source: Source::PodUsage(_), value: None, .. } => "B",
                    _ => format::unit_of(name),
                };
                (MetricSource::Monitor(name.into()), unit)
            }
            (&["monitors", name, resource], _) => {
                if !matches!(monitor(name)?.source, Source::PodUsage(_)) {
                    return Err(format!("must be monitors.{name}, because only podUsage monitors have resources"));
                }
                find_named("resource", resource, RESOURCES.iter(), |it| it)?;
                let unit = if matches!(resource, "memory" | "disk") { "B" } else { "" };
                (MetricSource::Usage { monitor: name.into(), resource: resource.into() }, unit)
            }
            _ => {
                return Err(
                    "must be cycle, cycles, phases.NAME, phases.*, steps.NAME.outputs.OUTPUT, monitors.NAME or \
                            monitors.NAME.RESOURCE"
                        .into(),
                );
            }
        };
        Ok(MetricPlan { name: name.into(), source, unit })
    }

    /// Returns why a check of response times could not fail, even if the server never responds.
    fn explain_unreachable_max(self, source: &MetricSource, statistic: Statistic, max: f64) -> Option<String> {
        let monitor = self.monitors.iter().find(|monitor| Some(&*monitor.name) == source.monitor())?;
        let is_duration = matches!(monitor, MonitorPlan { source: Source::Http(_), value: None, .. })
            && (statistic.quantile().is_some() || [Statistic::Max, Statistic::Mean].contains(&statistic));
        let timeout = monitor.request_timeout().as_secs_f64() * 1_000.0;
        (is_duration && max.is_finite() && max >= timeout).then(|| {
            format!(
                "must be below {timeout}ms, the timeout of monitor {}; the timeout is 90% of the monitor's interval, but at most 9s",
                monitor.name
            )
        })
    }

    /// Returns why a statistic can't be computed from a metric.
    fn explain_unsupported(self, source: &MetricSource, statistic: Statistic) -> Option<&'static str> {
        use Statistic::{FailureRate, Ratio, TransientFailureRate};
        let has_alerts = |name: &str| self.monitors.iter().any(|it| it.name == name && it.rules.len() > 1);
        match (source, statistic) {
            (MetricSource::Outcomes, FailureRate | TransientFailureRate) => None,
            (MetricSource::Outcomes, _) => Some(
                "must be FailureRate or TransientFailureRate for the metric cycles; the metric cycle has their durations",
            ),
            (MetricSource::Monitor(name), FailureRate) if has_alerts(name) => None,
            (_, FailureRate) => Some("FailureRate requires the metric cycles or a monitor with alerts"),
            (_, TransientFailureRate) => Some("TransientFailureRate requires the metric cycles"),
            (_, Ratio) if source.monitor().is_some() => Some("Ratio requires outputs or durations"),
            (MetricSource::Usage { .. }, _) if statistic.quantile().is_some() => {
                Some("percentiles require the metric monitors.NAME; select the resource with the value of the monitor")
            }
            _ => None,
        }
    }
}

fn find_named<'a, T>(
    kind: &str,
    name: &str,
    all: impl Iterator<Item = &'a T> + Clone,
    name_of: fn(&T) -> &str,
) -> Result<&'a T, String> {
    all.clone().find(|it| name_of(it) == name).ok_or_else(|| {
        let known = all.map(name_of).collect::<Vec<_>>().join(", ");
        format!("{kind} {name} does not exist (available: {})", if known.is_empty() { "none" } else { &known })
    })
}

fn parse_accepted(
    accept: &AcceptedRegression,
    usual: Range,
    unit: &str,
    path: &str,
) -> Result<AcceptedPlan, PlanError> {
    let AcceptedRegression { reason, until, min, max } = accept;
    let until =
        until.parse().map_err(|_| PlanError::new(format!("{path}.until"), "must be a date such as 2027-01-31"))?;
    Ok(AcceptedPlan {
        reason: text::cut(reason, text::MESSAGE),
        until,
        range: parse_range([min, max], usual, unit, path)?,
    })
}

fn parse_range([min, max]: [&Option<Value>; 2], default: Range, unit: &str, path: &str) -> Result<Range, PlanError> {
    if min.is_none() && max.is_none() {
        return Err(PlanError::new(path, "min or max is required"));
    }
    let parse = |threshold: &Option<Value>, field: &str, default: f64| {
        let parsed = threshold.as_ref().map_or(Ok(default), |threshold| parse_threshold(threshold, unit));
        parsed.map_err(|expected| PlanError::new(format!("{path}.{field}"), format!("must be {expected}")))
    };
    let range = Range { min: parse(min, "min", default.min)?, max: parse(max, "max", default.max)? };
    if range.min > range.max {
        return Err(PlanError::new(format!("{path}.min"), "must not be larger than max"));
    }
    Ok(range)
}

/// Returns a threshold in the unit of its check, or the accepted values. The unit decides whether `5m` is five minutes or 0.005.
fn parse_threshold(threshold: &Value, unit: &str) -> Result<f64, &'static str> {
    let text = threshold.as_str().unwrap_or_default();
    let number = threshold.as_f64().or_else(|| text.parse().ok());
    let (value, expected) = match unit {
        // A number such as 5 would mean 500 %, so the check could never fail.
        "%" => {
            let share = text.strip_suffix('%').and_then(|percent| format!("{}e-2", percent.trim()).parse().ok());
            (share.or(number.filter(|number| *number == 0.0)), "a percentage such as 5%")
        }
        "s" | "ms" => {
            let duration = text.parse::<Duration>().ok().map(|it| it.as_std() * if unit == "s" { 1 } else { 1_000 });
            (number.or(duration.map(|it| it.as_secs_f64())), "a duration such as 2s or 1500ms")
        }
        "B" => (number.or_else(|| parse_quantity(text)), "a quantity such as 10Mi"),
        _ => (
            number.or_else(|| parse_quantity(text)),
            "a number or a quantity; a duration requires a metric whose name ends in Seconds or Milliseconds",
        ),
    };
    value.filter(|value: &f64| value.is_finite()).ok_or(expected)
}
