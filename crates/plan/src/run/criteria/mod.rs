//! Parsed success criteria.

mod check_time;
mod checks;
mod comparison;
mod release;
mod thresholds;

use std::sync::Arc;

use super::{
    LoadPlan, PhasePlan, StepPlan, parse_fraction,
    references::{KnownNames, RESULTS, check_unique},
};
use crate::{
    PlanError,
    monitor::{MonitorPlan, Source},
};
use checks::Metrics;
use soak_api::{
    SoakRunSpec,
    findings::RulePolicy,
    spec::criteria::{Baseline, Coverage, Criteria, EarlyStop, MAX_CHECKS, MAX_COVERAGE, MAX_NOT_TESTED, Statistic},
};
use soak_expr::Condition;

pub(super) use check_time::link_log_monitors;
pub use check_time::{CheckTime, Period, TimeFilter};
pub use checks::{AcceptedPlan, CheckPlan, LoadFigure, MetricPlan, MetricSource};
pub use comparison::ComparisonPlan;
pub use release::{OperationPlan, ReleasePlan};

/// Maximum number of `promql` monitors whose time series the status keeps only for the report.
const MAX_UNCHECKED_QUERIES: usize = 4;

/// Parsed success criteria.
#[derive(Clone, Debug)]
pub struct CriteriaPlan {
    /// Minimum share of successful cycles. Unset if all cycles must succeed.
    pub min_success_rate: Option<f64>,
    /// Confidence of the success rate. Unset if the measured rate is compared directly.
    pub confidence: Option<f64>,
    /// When to end the run before its last cycle.
    pub early_stop: EarlyStop,
    pub checks: Vec<CheckPlan>,
    pub coverage: Vec<CoveragePlan>,
    pub baseline: Option<Box<Baseline>>,
    pub release: Option<ReleasePlan>,
    /// Parts of a soak that the spec leaves out.
    pub not_tested: Vec<String>,
    /// Changes to the results of the rules for warnings. Unset without any.
    pub policy: Option<RulePolicy>,
}

/// Parsed coverage condition.
#[derive(Clone, Debug)]
pub struct CoveragePlan {
    pub name: String,
    pub condition: Condition,
    pub min_cycles: u32,
}

impl CriteriaPlan {
    /// Returns whether the verdict depends on checks or coverage conditions.
    pub const fn has_checks(&self) -> bool {
        !self.checks.is_empty() || !self.coverage.is_empty() || self.release.is_some()
    }

    /// Returns the checks, and those that collect the samples of the phases with which they are compared.
    pub fn sampling_checks(&self) -> impl Iterator<Item = &CheckPlan> + Clone {
        let references = self.checks.iter().flat_map(|check| &check.comparison).flat_map(|it| &it.references);
        self.checks.iter().chain(references.map(|(_, check)| check))
    }

    /// Returns the names of all phases that checks compare.
    pub fn compared_phases(&self) -> Vec<&str> {
        let comparisons = self.checks.iter().flat_map(|check| &check.comparison);
        let phases = comparisons.flat_map(|it| it.references.iter().map(|(phase, _)| phase).chain([&it.phase]));
        phases.map(String::as_str).collect()
    }

    /// Returns the warnings about thresholds. The checks of `phases.*` share one.
    pub fn warnings(&self) -> Vec<&PlanError> {
        let mut warnings: Vec<_> = self.checks.iter().filter_map(|check| check.warning.as_ref()).collect();
        warnings.dedup_by_key(|warning| &warning.path);
        warnings
    }

    /// Parses the criteria, and marks the monitors whose samples they need.
    pub(super) fn parse(
        spec: &SoakRunSpec,
        coverage: Vec<CoveragePlan>,
        phases: &[PhasePlan],
        loads: &[Arc<LoadPlan>],
        monitors: &mut [MonitorPlan],
    ) -> Result<Self, PlanError> {
        let Criteria {
            min_success_rate,
            confidence,
            early_stop,
            checks: _,
            coverage: _,
            baseline,
            release,
            not_tested,
            fail_on_warnings,
            ignore,
        } = &spec.criteria;
        if not_tested.len() > MAX_NOT_TESTED {
            return Err(PlanError::new("spec.criteria.notTested", format!("must have at most {MAX_NOT_TESTED} items")));
        }
        let checks = parse_checks(&spec.criteria, Metrics { phases, loads, monitors })?;
        check_baseline(spec)?;
        let release = release.as_ref().map(|it| ReleasePlan::parse(it, &spec.loads, phases, monitors)).transpose()?;
        let mut unchecked_queries = 0;
        for monitor in monitors {
            monitor.is_checked |= checks.iter().any(|check| check.metric.source.monitor() == Some(&monitor.name));
            monitor.is_timed =
                checks.iter().any(|check| check.is_timed() && check.metric.source.monitor() == Some(&monitor.name));
            let source = MetricSource::Monitor(monitor.name.clone());
            monitor.keeps_subjects =
                checks.iter().any(|check| check.statistic == Statistic::GrowthPerHour && check.metric.source == source);
            if !monitor.keeps_subjects && matches!(monitor.source, Source::Promql(_)) {
                unchecked_queries += 1;
                monitor.keeps_subjects = unchecked_queries <= MAX_UNCHECKED_QUERIES;
            }
        }
        let parsed = Self {
            min_success_rate: parse_fraction(min_success_rate.as_deref(), "spec.criteria.minSuccessRate")?,
            confidence: parse_fraction(confidence.as_deref(), "spec.criteria.confidence")?,
            early_stop: *early_stop,
            checks,
            coverage,
            baseline: baseline.clone(),
            release,
            not_tested: not_tested.iter().map(|part| soak_api::text::cut(part, soak_api::text::MESSAGE)).collect(),
            policy: (*fail_on_warnings || !ignore.is_empty())
                .then(|| RulePolicy { fail_on_warnings: *fail_on_warnings, ignore: ignore.clone() }),
        };
        let rate = parsed.min_success_rate.is_some();
        let missing = match early_stop {
            EarlyStop::Sequential if !rate => Some("spec.criteria.minSuccessRate"),
            EarlyStop::Sequential if parsed.confidence.is_none() => Some("spec.criteria.confidence"),
            EarlyStop::WhenSettled if rate && spec.cycles.is_none() => {
                Some("spec.cycles, which determines the number of remaining cycles")
            }
            _ => None,
        };
        match missing {
            Some(missing) => {
                Err(PlanError::new("spec.criteria.earlyStop", format!("{early_stop:?} requires {missing}")))
            }
            None => Ok(parsed),
        }
    }
}

fn parse_checks(
    Criteria { checks, coverage, confidence, .. }: &Criteria,
    metrics: Metrics<'_>,
) -> Result<Vec<CheckPlan>, PlanError> {
    let names = checks.iter().map(|it| it.name.as_str()).chain(coverage.iter().map(|it| it.name.as_str()));
    check_unique("spec.criteria", names)?;
    let mut all = Vec::new();
    for (index, check) in checks.iter().enumerate() {
        let path = format!("spec.criteria.checks[{index}]");
        let mut parsed = metrics.parse_check(check, &path)?;
        for check in parsed.iter_mut().filter(|check| confidence.is_some() && check.is_unprovable()) {
            let problem = "can't succeed with spec.criteria.confidence, because no number of requests proves a rate of 0; \
                           use a threshold such as 0.01%, add a window, or remove the confidence";
            check.warning = Some(PlanError::new(format!("{path}.max"), problem));
        }
        all.extend(parsed);
        let references: usize = all.iter().flat_map(|check| &check.comparison).map(|it| it.references.len()).sum();
        if all.len() + references > MAX_CHECKS {
            let problem = format!(
                "must have at most {MAX_CHECKS} items; phases.* counts once for each phase, and so does comparedWith"
            );
            return Err(PlanError::new("spec.criteria.checks", problem));
        }
    }
    Ok(all)
}

impl CheckPlan {
    /// Returns whether the check allows no failed request, which no confidence interval can prove.
    pub fn is_unprovable(&self) -> bool {
        matches!(self.metric.source, MetricSource::Load { figure: LoadFigure::Outcomes, .. })
            && self.time.window.is_none()
            && self.range.max <= 0.0
    }
}

/// Marks the monitors that the conditions of phases, steps or the coverage read.
pub(super) fn mark_monitors<'a>(
    monitors: &mut [MonitorPlan],
    phases: impl Iterator<Item = &'a PhasePlan>,
    coverage: &'a [CoveragePlan],
) {
    let conditions =
        phases.flat_map(|phase| phase.when.iter().chain(phase.steps.iter().flat_map(StepPlan::conditions)));
    for condition in conditions.chain(coverage.iter().map(|it| &it.condition)) {
        for monitor in monitors.iter_mut() {
            monitor.is_checked |= monitor.is_read_by(condition);
        }
    }
}

/// Parses the coverage conditions, which can read all steps and injections of a cycle.
pub(super) fn parse_coverage(
    criteria: &Criteria,
    phases: &[PhasePlan],
    names: &mut KnownNames<'_>,
) -> Result<Vec<CoveragePlan>, PlanError> {
    if criteria.coverage.len() > MAX_COVERAGE {
        return Err(PlanError::new("spec.criteria.coverage", format!("must have at most {MAX_COVERAGE} items")));
    }
    phases.iter().flat_map(|phase| &phase.steps).for_each(|step| names.add_step(&step.path));
    let parse = |(index, Coverage { name, expression, min_cycles }): (usize, &Coverage)| {
        let path = format!("spec.criteria.coverage[{index}].expression");
        let condition = names.parse_condition(expression, &names.variables(&RESULTS), &path)?;
        Ok(CoveragePlan { name: name.clone(), condition, min_cycles: min_cycles.unwrap_or(1) })
    };
    criteria.coverage.iter().enumerate().map(parse).collect()
}

fn check_baseline(spec: &SoakRunSpec) -> Result<(), PlanError> {
    let is_needed = spec.criteria.checks.iter().any(|check| check.statistic == Statistic::Change);
    let problem = match spec.criteria.baseline.as_deref() {
        None if is_needed => "is required for the statistic Change",
        Some(_) if !is_needed => "requires a check with the statistic Change",
        Some(it) if it.run.iter().chain(&it.path).count() + usize::from(it.last_runs.is_some()) != 1 => {
            "exactly one of run, lastRuns and path is required"
        }
        Some(it) if it.path.is_some() && it.stored_run("").is_none() => "path must have the form RUN/UID/a1",
        Some(it) if it.path.is_some() && spec.results.object_store.is_none() => {
            "path requires spec.results.objectStore"
        }
        _ => return Ok(()),
    };
    Err(PlanError::new("spec.criteria.baseline", problem))
}
