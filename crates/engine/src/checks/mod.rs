//! Checks and coverage conditions, which evaluate what a run has measured in all of its cycles.
//!
//! After each cycle, [`collect`] adds the new samples to the status, and [`evaluate`] updates the results. [`baseline`] reads the summaries
//! of earlier runs before the run starts.

pub mod baseline;
mod collect;
mod evaluate;

use chrono::{DateTime, Utc};

use super::{Context, monitor};
use collect::CheckSamples;
use soak_api::{
    criteria::Statistic,
    status::{CheckResult, CheckStatus, ChecksState, Evidence, Outcome, SectionStatus, SoakRunStatus},
    text,
};
use soak_plan::{
    Plan,
    monitor::RESTARTS,
    plan::{CheckPlan, CoveragePlan, MetricSource},
    scope,
};

/// Adds the measurements of a finished cycle.
pub(super) fn add_cycle(plan: &Plan, cycle: &SectionStatus, status: &mut SoakRunStatus, context: &Context<'_>) {
    if !plan.criteria.has_checks() {
        return;
    }
    let mut state = status.checks.take().unwrap_or_default();
    let period = state.period.unwrap_or((cycle.started_at, cycle.started_at));
    let finished_at = cycle.finished_at.unwrap_or(context.now);
    for check in &plan.criteria.checks {
        let mut samples = CheckSamples::load(check, &state);
        samples.add_cycle(check, cycle);
        samples.add_monitor(check, context.observations, period, finished_at.timestamp_millis());
        samples.store(check, &mut state);
    }
    state.period = Some((period.0, finished_at));
    if !plan.criteria.coverage.is_empty() {
        let scope = scope::section_scope(plan, context.run, status, cycle);
        let scope = scope.with("monitors", monitor::variable(plan, status, context.observations));
        for CoveragePlan { name, condition, .. } in &plan.criteria.coverage {
            let (cycles, last_error) = state.coverage.entry(name.clone()).or_default();
            match condition.evaluate(&scope) {
                Ok(is_true) => *cycles += u32::from(is_true),
                Err(error) => *last_error = Some(text::cut(&error.to_string(), text::MESSAGE)),
            }
        }
    }
    status.checks = Some(state);
    update_results(plan, status, context);
}

/// Stores samples of monitors that fail a `Min` or `Max` check. Other samples are stored after the cycle, so a restart loses them.
pub(super) fn store_extremes(plan: &Plan, status: &mut SoakRunStatus, context: &Context<'_>) {
    for check in plan.criteria.checks.iter().filter(|it| matches!(it.statistic, Statistic::Min | Statistic::Max)) {
        let Some(monitor) = plan.monitors.iter().find(|it| check.metric.source.monitor() == Some(&it.name)) else {
            continue;
        };
        if counts_restarts(check) {
            monitor::store_restarts(monitor, status, context);
        } else if let Some(first_cycle_at) = status.alerts.as_ref().and_then(|alerts| alerts.first_cycle_at) {
            store_failing_sample(check, first_cycle_at, status.checks.get_or_insert_default(), context);
        }
    }
}

/// Stores the first sample outside of the thresholds of a check, and the first one outside of its accepted thresholds.
fn store_failing_sample(
    check: &CheckPlan,
    first_cycle_at: DateTime<Utc>,
    state: &mut ChecksState,
    context: &Context<'_>,
) {
    let mut new = CheckSamples::default();
    new.add_monitor(check, context.observations, state.period.unwrap_or((first_cycle_at, first_cycle_at)), i64::MAX);
    for range in std::iter::once(check.range).chain(check.accepted.as_ref().map(|accepted| accepted.range)) {
        let failing_sample = |samples: &CheckSamples| match check.statistic {
            Statistic::Min => samples.values.min().filter(|value| *value < range.min),
            _ => samples.values.max().filter(|value| *value > range.max),
        };
        let Some(value) = failing_sample(&new) else { continue };
        let mut stored = CheckSamples::load(check, state);
        if failing_sample(&stored).is_none() {
            // Pod usage is stored only as a series. A new sketch would take precedence over that series.
            if new.values.sketch.is_empty() {
                stored.values.series.record(context.now.timestamp_millis(), value);
            } else {
                stored.values.sketch.record(value);
            }
            stored.store(check, state);
        }
    }
}

/// Returns whether a check counts the restarts of each pod since the first sample of that pod.
fn counts_restarts(check: &CheckPlan) -> bool {
    check.statistic == Statistic::Max
        && matches!(&check.metric.source, MetricSource::Usage { resource, .. } if resource == RESTARTS)
}

/// Evaluates all checks, including the samples that monitors have taken since the latest cycle.
pub(super) fn update_results(plan: &Plan, status: &mut SoakRunStatus, context: &Context<'_>) {
    let Some(mut state) = status.checks.take() else { return };
    let checks = plan.criteria.checks.iter().map(|check| evaluate::evaluate(plan, check, &state, status, context));
    let coverage = plan.criteria.coverage.iter().map(|it| evaluate_coverage(it, &state, status.cycles.completed));
    state.results = checks.chain(coverage).collect();
    status.checks = Some(state);
}

fn evaluate_coverage(coverage: &CoveragePlan, state: &ChecksState, completed: u32) -> CheckResult {
    let CoveragePlan { name, condition, min_cycles } = coverage;
    let (cycles, error) = state.coverage.get(name).cloned().unwrap_or_default();
    let outcome = if cycles >= *min_cycles { Outcome::Succeeded } else { Outcome::Inconclusive };
    let error = error.filter(|_| cycles == 0).map(|error| format!("; latest error: {error}")).unwrap_or_default();
    let source = text::cut(condition.source(), text::MESSAGE);
    let message =
        format!("`{source}` was true in {cycles} of {completed} cycles; must be true in at least {min_cycles}{error}");
    let (value, min) = (Some(cycles.into()), Some((*min_cycles).into()));
    CheckResult {
        status: CheckStatus { name: name.clone(), outcome, message },
        evidence: Evidence { value, min, samples: completed.into(), ..Evidence::default() },
    }
}

/// Returns whether a check has failed that further cycles can't change.
pub(super) fn has_final_failure(plan: &Plan, status: &SoakRunStatus) -> bool {
    let is_final = |check: &CheckPlan, Evidence { value, min, max, .. }: &Evidence| {
        let exceeds = |value: Option<f64>| value.zip(*max).is_some_and(|(value, max)| value > max);
        match check.statistic {
            Statistic::Max => exceeds(*value),
            Statistic::Min => value.zip(*min).is_some_and(|(value, min)| value < min),
            // The rate is lowest if all remaining cycles succeed.
            _ if check.metric.source == MetricSource::Outcomes && plan.criteria.confidence.is_none() => {
                let counted = f64::from(status.cycles.succeeded + status.cycles.failed);
                exceeds(value.zip(plan.cycles).map(|(rate, all)| (rate * counted).round() / f64::from(all)))
            }
            _ => false,
        }
    };
    let mut results = plan.criteria.checks.iter().zip(status.check_results());
    results.any(|(check, result)| result.status.outcome == Outcome::Failed && is_final(check, &result.evidence))
}

/// Returns whether a check has measured its metric, but no earlier run has.
pub(super) fn lacks_baseline(Evidence { metric, mean, .. }: &Evidence, status: &SoakRunStatus) -> bool {
    mean.is_some() && status.checks.as_ref().is_some_and(|state| !state.baseline.means.contains_key(metric))
}
