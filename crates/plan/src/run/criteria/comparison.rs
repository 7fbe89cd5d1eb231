//! Parsed field `comparedWith` of a check, which compares one phase with others of the same run.

use super::{CheckPlan, Period, TimeFilter, checks::find_named, thresholds::Scale};
use crate::{
    PlanError,
    run::{PhasePlan, references::check_unique},
};
use soak_analysis::Range;
use soak_api::{
    spec::criteria::{Check, ComparedWith, MAX_COMPARED_PHASES, Statistic},
    unit::{Dimension, Unit},
};

/// Range in which each value lies.
pub(super) const UNLIMITED: Range = Range { min: f64::NEG_INFINITY, max: f64::INFINITY };
/// Allowed increase if a check has no threshold.
const DEFAULT_MAX: f64 = 0.2;
/// Smallest differences of a latency in seconds, and of a size in bytes.
const MIN_LATENCY: f64 = 0.005;
const MIN_SIZE: f64 = 16.0 * 1_048_576.0;

/// Comparison of a phase with others.
#[derive(Clone, Debug)]
pub struct ComparisonPlan {
    /// Name of the phase that is judged.
    pub phase: String,
    /// Other phases, each with a check that only collects its samples.
    pub references: Vec<(String, CheckPlan)>,
    /// Allowed change, as a share of the value of the other phases.
    pub change: Range,
    /// Largest difference that fails nothing, in the unit of the metric.
    pub min_difference: f64,
}

impl ComparisonPlan {
    /// Parses the comparison of a check. `plan` is the check without it.
    pub(super) fn parse(
        check: &Check,
        ComparedWith { phases: names, min_difference }: &ComparedWith,
        plan: &CheckPlan,
        phases: &[PhasePlan],
        path: &str,
    ) -> Result<Self, PlanError> {
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{path}.{field}"), problem);
        let Some(phase) = check.during.as_ref().and_then(|during| during.phase.clone()) else {
            return Err(invalid("during.phase", "is required with comparedWith, and names the phase that is checked"));
        };
        let is_level = matches!(check.statistic, Statistic::Min | Statistic::Max | Statistic::Mean);
        if !is_level && check.statistic.quantile().is_none() {
            return Err(invalid("statistic", "must be Min, Max, Mean or a percentile with comparedWith"));
        }
        for (field, is_set) in [("window", check.window.is_some()), ("accept", check.accept.is_some())] {
            if is_set {
                return Err(invalid(field, "must be unset with comparedWith"));
            }
        }
        if !(1..=MAX_COMPARED_PHASES).contains(&names.len()) || names.contains(&phase) {
            let problem = format!("must have 1 to {MAX_COMPARED_PHASES} phases other than {phase}");
            return Err(invalid("comparedWith.phases", &problem));
        }
        check_unique(&format!("{path}.comparedWith.phases"), names.iter().map(String::as_str))?;
        let mut references = Vec::new();
        for name in names {
            find_named("phase", name, phases.iter(), |it| &it.name)
                .map_err(|it| invalid("comparedWith.phases", &it))?;
            references.push((name.clone(), during(plan, name)));
        }
        let change = if check.min.is_none() && check.max.is_none() {
            Range { max: DEFAULT_MAX, ..UNLIMITED }
        } else {
            let scale = Scale { unit: Unit::Fraction, needs_percentage: true };
            scale.parse_range([&check.min, &check.max], UNLIMITED, path)?
        };
        if change.min > 0.0 {
            return Err(invalid("min", "must be the allowed decrease with comparedWith, such as -20%"));
        }
        let min_difference = match min_difference {
            Some(threshold) => Scale { unit: plan.metric.unit, needs_percentage: false }
                .parse(threshold)
                .map_err(|expected| invalid("comparedWith.minDifference", &format!("must be {expected}")))?,
            None => default_difference(plan),
        };
        Ok(Self { phase, references, change, min_difference })
    }
}

impl CheckPlan {
    /// Returns whether the check only collects the samples of a phase with which another one is compared.
    pub fn is_reference(&self) -> bool {
        self.comparison.is_none() && self.range.min.is_infinite() && self.range.max.is_infinite()
    }
}

/// Returns a check that collects the same samples in another phase.
fn during(plan: &CheckPlan, phase: &str) -> CheckPlan {
    let mut reference = CheckPlan { name: format!("{}@{phase}", plan.name), ..plan.clone() };
    for TimeFilter { period, is_during } in &mut reference.time.filters {
        if *is_during && matches!(period, Period::Phase(_)) {
            *period = Period::Phase(phase.to_owned());
        }
    }
    reference
}

fn default_difference(plan: &CheckPlan) -> f64 {
    let unit = plan.metric.unit;
    match unit.dimension() {
        Dimension::Time if !plan.metric.source.is_cpu_per_request() => unit.express(MIN_LATENCY),
        Dimension::Size => unit.express(MIN_SIZE),
        _ => 0.0,
    }
}
