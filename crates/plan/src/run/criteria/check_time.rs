//! Parsed fields of a check that concern time: `window`, `during`, `outside` and `of`.

use super::{LoadFigure, MetricPlan, MetricSource, checks::find_named};
use crate::{
    PlanError,
    monitor::{RESTARTS, Source},
    run::{PhasePlan, Plan},
};
use soak_api::{
    Duration, MetricName, RequestFigure,
    spec::criteria::{Check, During, Faults, Outside, Percentile, Statistic},
};

/// Shortest window. Workers report once per second.
const MIN_WINDOW: Duration = Duration::from_secs(1);

/// Recurring part of a run's time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Period {
    Phase(String),
    /// Faults of the steps with a name, or of the members of such a group.
    Fault(String),
    AnyFault,
}

impl Period {
    /// Returns whether this is the time of a phase, or that of the fault of a step.
    pub fn includes(&self, phase: &str, step: Option<&str>) -> bool {
        match (self, step) {
            (Self::Phase(name), None) => name == phase,
            (Self::Fault(name), Some(step)) => {
                MetricSource::selects(name, step) || step.split_once('/').is_some_and(|(group, _)| group == name)
            }
            (Self::AnyFault, Some(_)) => true,
            _ => false,
        }
    }
}

/// Condition on the time of a sample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeFilter {
    pub period: Period,
    /// Whether samples count during the period instead of outside of it.
    pub is_during: bool,
}

/// Way in which a check treats time.
#[derive(Clone, Debug, Default)]
pub struct CheckTime {
    pub window: Option<Duration>,
    /// Conditions that the time of a sample must all meet.
    pub filters: Vec<TimeFilter>,
    /// Percentile whose change or growth is checked.
    pub of: Option<Percentile>,
}

impl CheckTime {
    /// Returns whether the check describes only a part of the run's time.
    pub const fn is_partial(&self) -> bool {
        self.window.is_some() || !self.filters.is_empty()
    }

    /// Describes the filters, as in `during the phase peak and outside of faults`.
    pub fn describe_filters(&self) -> String {
        let excluded = self.filters.iter().map(|filter| match filter {
            TimeFilter { period: Period::Phase(name), is_during: false } => Some(name.as_str()),
            _ => None,
        });
        if let Some(names) = excluded.collect::<Option<Vec<_>>>()
            && let [first @ .., last] = &names[..]
            && !first.is_empty()
        {
            return format!("outside of the phases {} and {last}", first.join(", "));
        }
        let describe = |TimeFilter { period, is_during }: &TimeFilter| {
            let relation = if *is_during { "during" } else { "outside of" };
            match period {
                Period::Phase(name) => format!("{relation} the phase {name}"),
                Period::Fault(name) => format!("{relation} the fault {name}"),
                Period::AnyFault => format!("{relation} faults"),
            }
        };
        self.filters.iter().map(describe).collect::<Vec<_>>().join(" and ")
    }

    /// Parses the fields, and selects the samples of each second for the rate of a load.
    pub(super) fn parse(
        check: &Check,
        metric: &mut MetricPlan,
        phases: &[PhasePlan],
        path: &str,
    ) -> Result<Self, PlanError> {
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{path}.{field}"), problem);
        let Check { statistic, of, window, during, outside, .. } = check;
        let mut filters = Vec::new();
        for (field, periods) in
            [("during", during.as_ref().map(during_filters)), ("outside", outside.as_ref().map(outside_filters))]
        {
            let Some(periods) = periods else { continue };
            if periods.is_empty() {
                let fields = if field == "during" { "phase, injection or faults" } else { "phase or injection" };
                return Err(invalid(field, &format!("{fields} is required")));
            }
            for filter in periods {
                check_exists(&filter, phases)
                    .map_err(|(name, problem)| invalid(&format!("{field}.{name}"), &problem))?;
                filters.push(filter);
            }
        }
        let is_trend = matches!(statistic, Statistic::Change | Statistic::GrowthPerHour);
        let is_usage = matches!(metric.source, MetricSource::Usage { .. });
        for (is_wrong, field, problem) in [
            (
                of.is_some() && !is_trend,
                "of",
                "requires the statistic Change or GrowthPerHour; to limit a percentile, make it the statistic",
            ),
            (
                of.is_some() && is_usage,
                "of",
                "requires the metric monitors.NAME; select the resource with the value of the monitor",
            ),
            (window.is_some() && is_trend, "window", "must be unset for the statistics Change and GrowthPerHour"),
            (window.is_some_and(|window| window < MIN_WINDOW), "window", "must be at least 1s"),
            (
                during.as_ref().is_some_and(|it| it.injection.is_some() && it.faults.is_some()),
                "during",
                "only one of injection and faults is allowed",
            ),
        ] {
            if is_wrong {
                return Err(invalid(field, problem));
            }
        }
        let fields = [("window", window.is_some()), ("during", during.is_some()), ("outside", outside.is_some())];
        if let Some((field, _)) = fields.into_iter().find(|(_, is_set)| *is_set) {
            select_timed_source(metric, *statistic).map_err(|problem| invalid(field, problem))?;
        }
        Ok(Self { window: *window, filters, of: *of })
    }
}

fn during_filters(During { phase, injection, faults }: &During) -> Vec<TimeFilter> {
    let named = phase.clone().map(Period::Phase).into_iter().chain(injection.clone().map(Period::Fault));
    let faults = faults.map(|faults| TimeFilter { period: Period::AnyFault, is_during: faults == Faults::Any });
    named.map(|period| TimeFilter { period, is_during: true }).chain(faults).collect()
}

fn outside_filters(Outside { phase, phases, injection }: &Outside) -> Vec<TimeFilter> {
    let named = phase.iter().chain(phases).cloned().map(Period::Phase).chain(injection.clone().map(Period::Fault));
    named.map(|period| TimeFilter { period, is_during: false }).collect()
}

/// Gives each `podLogs` monitor the periods in its field `outside`.
pub(in crate::run) fn link_log_monitors(mut plan: Plan) -> Result<Plan, PlanError> {
    for (index, monitor) in plan.monitors.iter_mut().enumerate() {
        let Source::PodLogs(logs) = &monitor.source else { continue };
        let Some(filters) = logs.outside.as_ref().map(outside_filters) else { continue };
        let path = format!("spec.monitors[{index}].podLogs.outside");
        if filters.is_empty() {
            return Err(PlanError::new(path, "phase or injection is required"));
        }
        for filter in filters {
            check_exists(&filter, &plan.phases)
                .map_err(|(field, problem)| PlanError::new(format!("{path}.{field}"), problem))?;
            monitor.ignored_periods.push(filter.period);
        }
    }
    Ok(plan)
}

/// Checks that the run has the period of a filter. The error has the name of the field.
fn check_exists(filter: &TimeFilter, phases: &[PhasePlan]) -> Result<(), (&'static str, String)> {
    let faults = phases.iter().flat_map(|phase| &phase.steps).filter(|step| step.action.injection().is_some());
    let has_fault = faults.clone().any(|step| filter.period.includes("", Some(&step.path)));
    match &filter.period {
        Period::Phase(name) => {
            find_named("phase", name, phases.iter(), |it| &it.name).map(drop).map_err(|it| ("phase", it))
        }
        Period::Fault(name) if !has_fault => {
            find_named("injection", name, faults, |it| &it.path).map(drop).map_err(|it| ("injection", it))
        }
        Period::AnyFault if filter.is_during && !has_fault => {
            Err(("faults", "Any requires an entry in spec.injections or an inject step".into()))
        }
        Period::Fault(_) | Period::AnyFault => Ok(()),
    }
}

/// Checks that each sample of a metric has its own time.
fn select_timed_source(metric: &mut MetricPlan, statistic: Statistic) -> Result<(), &'static str> {
    match &mut metric.source {
        MetricSource::Load { figure: figure @ LoadFigure::PerCycle, .. } => {
            *figure = LoadFigure::Rate;
            (MetricName::parse(&metric.name).figure() == Some(RequestFigure::Rate) && statistic == Statistic::Mean).then_some(()).ok_or(
                "requires the statistic Mean for .rate; for failures, use loads.NAME with the statistic FailureRate",
            )
        }
        MetricSource::Usage { resource, .. } if resource == RESTARTS || statistic == Statistic::GrowthPerHour => Err(
            "must be unset for the restarts and the growth of pods, because each pod is checked over its whole life",
        ),
        MetricSource::Load { .. }
        | MetricSource::Monitor(_)
        | MetricSource::Usage { .. }
        | MetricSource::CpuPerRequest(_) => Ok(()),
        MetricSource::Outcomes | MetricSource::Cycle | MetricSource::Phase(_) | MetricSource::Output { .. } => {
            Err("requires a metric of a load or a monitor, because other metrics have one value for each cycle")
        }
    }
}
