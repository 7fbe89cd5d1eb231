//! Parsed checks.

use std::sync::Arc;

use chrono::NaiveDate;
use serde_json::Value;

use super::{
    CheckTime, ComparisonPlan,
    comparison::UNLIMITED,
    thresholds::{Scale, find_ambiguous_minutes},
};
use crate::{
    PlanError,
    monitor::{MonitorPlan, RESOURCES, RESTARTS, Source, resources},
    run::{LoadPlan, PhasePlan},
};
use soak_analysis::Range;
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CpuCost, quantity_name},
    spec::criteria::{AcceptedRegression, Check, Statistic},
    text,
    unit::Unit,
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
    /// One resource of the pods of a `podUsage` or `podLeaks` monitor.
    Usage {
        monitor: String,
        resource: String,
    },
    /// CPU time of all pods of a `podLeaks` monitor, with one sample for each request of the loads.
    CpuPerRequest(String),
    /// Requests of a load: those with one name, or all.
    Load {
        load: String,
        request: Option<String>,
        figure: LoadFigure,
    },
}

/// Part of the results of a load that a check reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadFigure {
    /// One sample per request, which is 1 if it has failed.
    Outcomes,
    /// One sample per request, in seconds.
    Latency,
    /// One sample per cycle, such as its rate.
    PerCycle,
    /// One sample per tick, which is its number of requests.
    Rate,
}

impl MetricSource {
    /// Returns whether the step of an output selects the step with a path. `GROUP/*` selects all members of a parallel group, or all items of
    /// a step with `forEach`.
    pub fn selects(selector: &str, path: &str) -> bool {
        selector
            .strip_suffix('*')
            .filter(|group| group.ends_with('/'))
            .map_or(selector == path, |group| path.starts_with(group))
    }

    /// Returns whether the samples are the CPU time of requests.
    pub const fn is_cpu_per_request(&self) -> bool {
        matches!(self, Self::CpuPerRequest(_))
    }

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
    pub unit: Unit,
    /// Whether the operator takes the samples, so that their unit is certain.
    has_fixed_unit: bool,
}

impl MetricPlan {
    /// Returns whether the measurement with a name belongs to the metric.
    pub fn includes(&self, measurement: &str) -> bool {
        match (&self.source, MetricName::parse(measurement)) {
            (MetricSource::Output { step, name }, MetricName::Output { step: path, output }) => {
                output == name && MetricSource::selects(step, path)
            }
            _ => measurement == self.name,
        }
    }
}

/// Turns the form that expressions use, such as `steps["load/a"].outputs`, into `steps.load/a.outputs`.
fn with_periods(metric: &str) -> String {
    metric.replace("[\"", ".").replace("['", ".").replace("\"]", "").replace("']", "")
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
    pub time: CheckTime,
    /// [Symbol](Unit::symbol) of the unit of the statistic.
    pub unit: &'static str,
    pub range: Range,
    pub min_samples: u64,
    pub accepted: Option<AcceptedPlan>,
    /// Comparison with other phases, which replaces `range`.
    pub comparison: Option<Box<ComparisonPlan>>,
    /// Warning about a threshold that can mean something else than intended.
    pub warning: Option<PlanError>,
}

impl CheckPlan {
    /// Returns the [name of the quantity](quantity_name) that the check measures.
    pub fn quantity(&self) -> String {
        quantity_name(&self.metric.name, self.time.of, &self.time.describe_filters())
    }

    /// Returns whether the check needs the time of each sample.
    pub fn is_timed(&self) -> bool {
        self.time.is_partial()
            || self.metric.source.is_cpu_per_request()
            || self.time.of.is_some() && self.statistic == Statistic::GrowthPerHour
    }
}

/// Parts of a run that have metrics.
#[derive(Clone, Copy)]
pub(super) struct Metrics<'a> {
    pub(super) phases: &'a [PhasePlan],
    pub(super) loads: &'a [Arc<LoadPlan>],
    pub(super) monitors: &'a [MonitorPlan],
}

impl Metrics<'_> {
    /// Parses a check. The metric `phases.*` results in one check per phase.
    pub(super) fn parse_check(self, check: &Check, path: &str) -> Result<Vec<CheckPlan>, PlanError> {
        if check.metric != ALL_PHASES {
            return Ok(vec![self.parse_single(check, check.name.clone(), &check.metric, path)?]);
        }
        let for_phase = |PhasePlan { name, .. }: &PhasePlan| {
            self.parse_single(check, format!("{}/{name}", check.name), &MetricName::Phase(name).to_string(), path)
        };
        self.phases.iter().map(for_phase).collect()
    }

    fn parse_single(self, check: &Check, name: String, metric: &str, path: &str) -> Result<CheckPlan, PlanError> {
        let Check {
            name: _,
            metric: _,
            per,
            statistic,
            unit: explicit_unit,
            min: _,
            max: _,
            min_samples,
            accept: _,
            of,
            window: _,
            during: _,
            outside: _,
            compared_with,
        } = check;
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{path}.{field}"), problem);
        let mut metric = self.find(metric).map_err(|problem| invalid("metric", &problem))?;
        if metric.has_fixed_unit && explicit_unit.is_some_and(|unit| unit != metric.unit) {
            return Err(invalid("unit", &format!("must be {:?} or unset for {}", metric.unit, metric.name)));
        }
        metric.unit = explicit_unit.unwrap_or(metric.unit);
        let per = per.as_deref().map(|per| self.find(per)).transpose().map_err(|problem| invalid("per", &problem))?;
        if per.is_some() != (*statistic == Statistic::Ratio) {
            return Err(invalid("per", "must be set for the statistic Ratio, and only for it"));
        }
        if let Some(problem) =
            per.iter().chain([&metric]).find_map(|it| self.explain_unsupported(&it.source, *statistic))
        {
            return Err(invalid("statistic", problem));
        }
        let time = CheckTime::parse(check, &mut metric, self.phases, path)?;
        let usual_samples = statistic.min_samples().max(of.map_or(0, |of| of.statistic().min_samples()));
        let (statistic, min_samples) = (*statistic, min_samples.unwrap_or(usual_samples).into());
        let (unit, range) = (metric.unit.symbol(), UNLIMITED);
        let plan = CheckPlan {
            name,
            metric,
            per,
            statistic,
            time,
            unit,
            range,
            min_samples,
            accepted: None,
            comparison: None,
            warning: None,
        };
        let Some(compared_with) = compared_with else { return self.add_thresholds(check, plan, path) };
        let comparison = ComparisonPlan::parse(check, compared_with, &plan, self.phases, path)?;
        Ok(CheckPlan { comparison: Some(Box::new(comparison)), ..plan })
    }

    fn add_thresholds(self, check: &Check, plan: CheckPlan, path: &str) -> Result<CheckPlan, PlanError> {
        let Check { statistic, unit: explicit_unit, min, max, accept, .. } = check;
        let CheckPlan { metric, per, .. } = &plan;
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{path}.{field}"), problem);
        let is_percentage = |threshold: &Value| threshold.as_str().is_some_and(|text| text.ends_with('%'));
        let is_rate = matches!(statistic, Statistic::FailureRate | Statistic::TransientFailureRate | Statistic::Change);
        let has_unit = per.is_none() && metric.unit != Unit::Number || *statistic == Statistic::GrowthPerHour;
        let needs_percentage = is_rate || !has_unit && min.iter().chain(max).any(is_percentage);
        let unit = if needs_percentage {
            Unit::Fraction
        } else if has_unit {
            metric.unit
        } else {
            Unit::Number
        };
        let scale = Scale { unit, needs_percentage };
        let range = scale.parse_range([min, max], UNLIMITED, path)?;
        if let Some(problem) = self.explain_unreachable_max(&metric.source, *statistic, range.max) {
            return Err(invalid("max", &problem));
        }
        let accepted =
            accept.as_ref().map(|it| parse_accepted(it, range, scale, &format!("{path}.accept"))).transpose()?;
        let is_certain =
            is_rate || per.is_some() || explicit_unit.is_some() || metric.has_fixed_unit && metric.unit == Unit::Number;
        let accepted_thresholds = accept.iter().flat_map(|it| [("accept.min", &it.min), ("accept.max", &it.max)]);
        let mut thresholds = [("min", min), ("max", max)].into_iter().chain(accepted_thresholds);
        let find_ambiguity = |threshold: &Value| match scale.find_ambiguity(threshold, &metric.name) {
            None if !metric.has_fixed_unit => find_ambiguous_minutes(threshold, &metric.name, unit),
            found => found,
        };
        let warning = if is_certain {
            None
        } else {
            thresholds.find_map(|(field, it)| Some(invalid(field, &find_ambiguity(it.as_ref()?)?)))
        };
        Ok(CheckPlan { unit: unit.symbol(), range, accepted, warning, ..plan })
    }

    /// Returns the metric with a name, or why it doesn't exist.
    fn find(self, name: &str) -> Result<MetricPlan, String> {
        // The schema doesn't apply to templates, and `phases.*` repeats the name for each phase.
        if name.len() > MAX_METRIC_BYTES {
            return Err(format!("must have at most {MAX_METRIC_BYTES} bytes"));
        }
        let name = &with_periods(name);
        let monitor = |name| find_named("monitor", name, self.monitors.iter(), |it| &it.name);
        let (source, fixed_unit) = match MetricName::parse(name) {
            MetricName::Load { load, request, figure } => {
                (self.find_load(load, request, figure)?, Some(Unit::from_name(name)))
            }
            MetricName::Outcomes => (MetricSource::Outcomes, Some(Unit::Number)),
            MetricName::Cycle => (MetricSource::Cycle, Some(Unit::Seconds)),
            MetricName::Phase(phase) => {
                find_named("phase", phase, self.phases.iter(), |it| &it.name)?;
                (MetricSource::Phase(phase.into()), Some(Unit::Seconds))
            }
            MetricName::Output { step, output } => {
                let steps = self.phases.iter().flat_map(|phase| &phase.steps);
                if !steps.clone().any(|it| MetricSource::selects(step, &it.path)) {
                    find_named("step", step, steps, |it| &it.path)?;
                }
                (MetricSource::Output { step: step.into(), name: output.into() }, None)
            }
            MetricName::Monitor { monitor: name, resource: None } => {
                let unit = match monitor(name)? {
                    MonitorPlan { source: Source::Http(_), value: None, .. } => Some(Unit::Milliseconds),
                    MonitorPlan { source, value: None, .. } if source.has_resources() => Some(Unit::Bytes),
                    _ => None,
                };
                (MetricSource::Monitor(name.into()), unit)
            }
            MetricName::Monitor { monitor: name, resource: Some(CpuCost::RESOURCE) } => {
                if !monitor(name)?.finds_leaks() || self.loads.is_empty() {
                    return Err(format!("{} requires a podLeaks monitor and a load", CpuCost::RESOURCE));
                }
                (MetricSource::CpuPerRequest(name.into()), Some(Unit::Seconds))
            }
            MetricName::Monitor { monitor: name, resource: Some(resource) } => {
                let unit = find_resource(monitor(name)?, resource)?;
                (MetricSource::Usage { monitor: name.into(), resource: resource.into() }, unit)
            }
            MetricName::Other(name)
                if let Some(load) = self.loads.iter().find(|load| name.split('.').nth(1) == Some(&load.name)) =>
            {
                let load = &load.name;
                return Err(format!(
                    "must be loads.{load} or loads.{load}.requests.NAME, or end in .latency, .rate or .failureRate"
                ));
            }
            MetricName::Other(_) => {
                return Err("must be cycle, cycles, phases.NAME, phases.*, steps.NAME.outputs.OUTPUT, loads.NAME, \
                            loads.NAME.latency, monitors.NAME or monitors.NAME.RESOURCE"
                    .into());
            }
        };
        let unit = fixed_unit.unwrap_or_else(|| Unit::from_name(name));
        Ok(MetricPlan { name: name.into(), source, unit, has_fixed_unit: fixed_unit.is_some() })
    }

    /// Returns the source of a metric of a load.
    fn find_load(self, load: &str, request: Option<&str>, figure: RequestFigure) -> Result<MetricSource, String> {
        let figure = match figure {
            RequestFigure::Outcomes => LoadFigure::Outcomes,
            RequestFigure::Latency => LoadFigure::Latency,
            RequestFigure::Rate | RequestFigure::FailureRate => LoadFigure::PerCycle,
        };
        // Only a script knows the names of its requests.
        if let (Some(common), Some(request)) =
            (find_named("load", load, self.loads.iter(), |it| &it.name)?.spec.built_in(), request)
        {
            find_named("request", request, common.requests.iter(), |it| it.name)?;
        }
        Ok(MetricSource::Load { load: load.into(), request: request.map(Into::into), figure })
    }

    /// Returns why a check of response times could not fail, even if the server never responds.
    fn explain_unreachable_max(self, source: &MetricSource, statistic: Statistic, max: f64) -> Option<String> {
        let is_limited = statistic.quantile().is_some() || [Statistic::Max, Statistic::Mean].contains(&statistic);
        if let MetricSource::Load { load, figure: LoadFigure::Latency, .. } = source {
            let plan = self.loads.iter().find(|it| it.name == *load)?;
            let (timeout, generator) = (plan.request_timeout()?, plan.spec.generator());
            return (is_limited && max.is_finite() && max >= timeout.as_std().as_secs_f64())
                .then(|| format!("must be below {timeout}, the {generator}.timeout of load {load}"));
        }
        let monitor = self.monitors.iter().find(|monitor| Some(&*monitor.name) == source.monitor())?;
        let is_duration = is_limited && matches!(monitor, MonitorPlan { source: Source::Http(_), value: None, .. });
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
            (MetricSource::Outcomes, FailureRate | TransientFailureRate)
            | (MetricSource::Load { figure: LoadFigure::Outcomes, .. }, FailureRate) => None,
            (MetricSource::Outcomes, _) => Some(
                "must be FailureRate or TransientFailureRate for the metric cycles; the metric cycle has their durations",
            ),
            (MetricSource::Load { figure: LoadFigure::Outcomes, .. }, _) => Some(
                "must be FailureRate for the requests of a load; add .latency or .rate to the metric for other statistics",
            ),
            (MetricSource::Load { figure: LoadFigure::Latency, .. } | MetricSource::CpuPerRequest(_), Ratio) => {
                Some("Ratio requires outputs or durations")
            }
            (MetricSource::Monitor(name), FailureRate) if has_alerts(name) => None,
            (_, FailureRate) => Some("FailureRate requires the metric cycles, loads.NAME or a monitor with alerts"),
            (_, TransientFailureRate) => Some("TransientFailureRate requires the metric cycles"),
            (_, Ratio) if source.monitor().is_some() => Some("Ratio requires outputs or durations"),
            (MetricSource::Usage { .. }, _) if statistic.quantile().is_some() => {
                Some("percentiles require the metric monitors.NAME; select the resource with the value of the monitor")
            }
            _ => None,
        }
    }
}

/// Returns the unit of a resource of a monitor if it is certain, or why the resource doesn't exist.
fn find_resource(monitor: &MonitorPlan, resource: &str) -> Result<Option<Unit>, String> {
    let known: Vec<String> = match &monitor.source {
        Source::PodUsage(_) => RESOURCES.map(String::from).into(),
        Source::PodLeaks(it) => resources(it).map(String::from).chain(["cpu".into(), RESTARTS.into()]).collect(),
        _ => {
            let name = &monitor.name;
            return Err(format!(
                "must be monitors.{name}, because only podUsage monitors and podLeaks monitors have resources"
            ));
        }
    };
    find_named("resource", resource, known.iter(), |it| it)?;
    Ok(match resource {
        "memory" | "disk" | "heap" => Some(Unit::Bytes),
        _ => (!resource.starts_with("gauges.")).then_some(Unit::Number),
    })
}

pub(super) fn find_named<'a, T>(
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
    scale: Scale,
    path: &str,
) -> Result<AcceptedPlan, PlanError> {
    let AcceptedRegression { reason, until, min, max } = accept;
    let until =
        until.parse().map_err(|_| PlanError::new(format!("{path}.until"), "must be a date such as 2027-01-31"))?;
    Ok(AcceptedPlan {
        reason: text::cut(reason, text::MESSAGE),
        until,
        range: scale.parse_range([min, max], usual, path)?,
    })
}
