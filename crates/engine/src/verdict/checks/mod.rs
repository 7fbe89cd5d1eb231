//! Checks and coverage conditions, which evaluate what a run has measured in all of its cycles.
//!
//! After each cycle, [`collect`] adds the new samples to the status, and [`evaluate`] updates the results. [`baseline`] reads the summaries
//! of earlier runs before the run starts. For checks over time, [`timed`] adds each sample when it arrives, [`episodes`] selects them, and
//! [`window`] judges the worst period. [`leaks`] and [`cpu`] have the checks of `podLeaks` monitors, [`comparison`] those of phases,
//! and [`release`] those of `criteria.release`.
//!
//! This folder may use `soak-analysis`, and the samples of monitors and loads.

mod bad_seconds;
pub mod baseline;
mod collect;
mod comparison;
pub(crate) mod cpu;
mod disturbance;
pub(crate) mod episodes;
mod evaluate;
mod growth;
pub(crate) mod leaks;
pub(crate) mod release;
mod thresholds;
mod timed;
mod window;

use std::collections::btree_map::Entry;

use chrono::{DateTime, Utc};

use crate::{Context, loads, monitor};
use collect::{CheckSamples, Presence};
use soak_api::{
    RunState,
    checkpoint::{
        CheckResult, CheckStatus, ChecksState, Evidence, FailedRequests, LoadResults, Outcome, ProvisionalSamples,
        SectionStatus,
    },
    records::MetricValues,
    spec::criteria::Statistic,
    text,
};
use soak_plan::{
    Plan,
    monitor::RESTARTS,
    run::{CheckPlan, CoveragePlan, LoadFigure, MetricSource, scope},
};

/// Adds the measurements of a finished cycle.
pub(crate) fn add_cycle(
    plan: &Plan,
    cycle: &SectionStatus,
    measurements: &[MetricValues],
    status: &mut RunState,
    context: &Context<'_>,
) {
    if !plan.criteria.has_checks() && !plan.finds_leaks() && status.loads.iter().all(|load| load.thresholds.is_empty())
    {
        return;
    }
    let mut state = status.checks.take().unwrap_or_default();
    let period = state.period.unwrap_or((cycle.started_at, cycle.started_at));
    let finished_at = cycle.finished_at.unwrap_or(context.now);
    for check in &plan.criteria.checks {
        let mut samples = CheckSamples::load(check, &state);
        let values = samples.add_cycle(check, cycle, measurements);
        samples.add_monitor(check, context.observations, period, finished_at.timestamp_millis());
        state.samples.insert(check.name.clone(), samples.encode());
        count_output(check, cycle, &mut state);
        if let Some(values) = values.filter(|values| check.is_timed() && !check.time.is_partial() && !values.is_empty())
        {
            timed::add_cycle(check, cycle.started_at.timestamp_millis(), values, &mut state);
        }
    }
    state.provisional_samples.clear();
    state.period = Some((period.0, finished_at));
    if !plan.criteria.coverage.is_empty() {
        let scope = scope::section_scope(plan, context.run, status, cycle);
        let scope = scope.with("loads", loads::variable(plan, status, cycle));
        let scope = scope.with("monitors", monitor::variable(plan, None, status, cycle, context.observations));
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

/// Counts whether a cycle has the outputs that a check reads.
fn count_output(check: &CheckPlan, cycle: &SectionStatus, state: &mut ChecksState) {
    let metrics = check.per.iter().chain([&check.metric]);
    let Some(presence) = metrics.filter_map(|metric| collect::find_output(metric, cycle)).max() else { return };
    let cycles = state.output_cycles.entry(check.name.clone()).or_default();
    match presence {
        Presence::Returned => cycles.returned += 1,
        Presence::Omitted => cycles.omitted += 1,
        Presence::Lost => {}
    }
}

/// Adds the requests of loads and the evaluations of monitors to the checks. Requests that arrive after the last cycle still change the results.
pub(crate) fn add_recent(
    plan: &Plan,
    counted: &[loads::Counted<'_>],
    status: &mut RunState,
    context: &mut Context<'_>,
) {
    // An early end also ends the phase of a fault, while the requests that this fault has broken still fail.
    let in_phases = if is_test_cut_short(status) { &[] } else { counted };
    timed::add_recent(plan, in_phases, status, context);
    let has_settled = bad_seconds::add_recent(plan, in_phases, status, context);
    for (counted, at) in counted.iter().filter_map(|it| Some((it, it.until?))) {
        add_load(plan, counted.load, &counted.results, at, status);
    }
    if counted.iter().any(|it| it.is_last) && status.termination.is_some() && status.cycles.completed > 0 {
        update_results(plan, status, context);
    } else if has_settled && status.test_plan.is_some() && status.termination.is_none() {
        update_bad_requests(plan, status, context);
    }
}

fn is_test_cut_short(status: &RunState) -> bool {
    let is_complete = status.incidents.as_ref().is_some_and(|it| it.are_criteria_evaluated);
    status.test_plan.is_some() && status.termination.is_some() && !is_complete
}

/// Evaluates the checks of a test whose requests have failed or were slow. Its only cycle is long, and the user waits for each part.
fn update_bad_requests(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let Some(mut state) = status.checks.take() else { return };
    for check in &plan.criteria.checks {
        if !state.bad_seconds.contains_key(&check.name) {
            continue;
        }
        let result = judge(plan, check, &state, status, context);
        state.bad_seconds.entry(check.name.clone()).or_default().is_proven |=
            result.status.outcome == Outcome::Failed && result.evidence.is_certain();
        match state.results.iter_mut().find(|known| known.status.name == check.name) {
            Some(known) => *known = result,
            None => state.results.push(result),
        }
    }
    status.checks = Some(state);
}

/// Evaluates a check that compares no phases.
fn judge(plan: &Plan, check: &CheckPlan, state: &ChecksState, status: &RunState, context: &Context<'_>) -> CheckResult {
    let mut result =
        release::expiry::excuse(plan, check, status, evaluate::evaluate(plan, check, state, status, context));
    // A check of the whole time keeps no separate samples, but each part of a test must know its failed requests.
    if let MetricSource::Load { load, request: None, figure: LoadFigure::Outcomes } = &check.metric.source
        && let Some(load) = status
            .load(load)
            .filter(|_| status.test_plan.is_some() && !check.is_timed() && result.status.outcome == Outcome::Failed)
    {
        result.evidence.failed_requests =
            FailedRequests { by_cause: load.totals.total().causes, by_phase: load.totals.failures_by_phase.clone() };
    }
    bad_seconds::excuse(disturbance::excuse(check, result, status.signals()), state, status, context)
}

/// Adds the results that a load has had until a time. A cycle can take hours, so drifts and intervals need more samples than one per cycle.
fn add_load(plan: &Plan, name: &str, results: &LoadResults, at: i64, status: &mut RunState) {
    for check in plan.criteria.checks.iter().filter(|check| !check.is_timed()) {
        let Some(requests) = collect::Requests::select(check, name, results) else { continue };
        let state = status.checks.get_or_insert_default();
        let mut samples = CheckSamples::load(check, state);
        if let Some(mean) = requests.sketch().mean() {
            samples.values.series.record(at, mean);
        }
        state.samples.insert(check.name.clone(), samples.encode());
    }
}

/// Keeps the provisional samples of monitors that have restarted, because those monitors no longer have them.
pub(crate) fn restore_samples(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let Some(state) = &mut status.checks else { return };
    for check in &plan.criteria.checks {
        if let Entry::Occupied(entry) = state.provisional_samples.entry(check.name.clone())
            && Some(entry.get().watched_since) != watched_since(check, context)
        {
            state.samples.insert(check.name.clone(), entry.remove().samples);
        }
    }
}

/// Stores the samples of monitors before the cycle ends, so that they survive a restart of the operator. If `is_due` is false, stores only
/// samples that cross a threshold, because each change costs a status write.
pub(crate) fn store_samples(plan: &Plan, is_due: bool, status: &mut RunState, context: &Context<'_>) {
    let can_cross = |check: &CheckPlan| matches!(check.statistic, Statistic::Min | Statistic::Max | Statistic::Sum);
    for check in plan.criteria.checks.iter().filter(|check| is_due || can_cross(check)) {
        let Some(monitor) = plan.monitors.iter().find(|it| check.metric.source.monitor() == Some(&it.name)) else {
            continue;
        };
        if counts_restarts(check) {
            monitor::store_restarts(monitor, status, context);
        }
        let first_cycle_at = status.alerts.as_ref().and_then(|alerts| alerts.first_cycle_at);
        let Some((first_cycle_at, watched_since)) = first_cycle_at.zip(watched_since(check, context)) else { continue };
        let state = status.checks.get_or_insert_default();
        let period = state.period.unwrap_or((first_cycle_at, first_cycle_at));
        let mut samples = CheckSamples::load(check, state);
        samples.add_monitor(check, context.observations, period, i64::MAX);
        if is_due
            || samples.crossed_thresholds(check)
                > CheckSamples::load_provisional(check, state).crossed_thresholds(check)
        {
            let provisional = ProvisionalSamples { watched_since, samples: samples.encode() };
            state.provisional_samples.insert(check.name.clone(), provisional);
        }
    }
}

/// Returns the time at which this process started the monitor of a check.
fn watched_since(check: &CheckPlan, context: &Context<'_>) -> Option<DateTime<Utc>> {
    Some(context.observations.monitors.get(check.metric.source.monitor()?)?.watched_since)
}

/// Returns whether a check counts the restarts of each pod during the run.
fn counts_restarts(check: &CheckPlan) -> bool {
    check.statistic == Statistic::Max
        && matches!(&check.metric.source, MetricSource::Usage { resource, .. } if resource == RESTARTS)
}

/// Evaluates all checks, including the samples that monitors have taken since the latest cycle.
pub(crate) fn update_results(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let scripts = thresholds::evaluate(status);
    let Some(mut state) = status.checks.take().or_else(|| (!scripts.is_empty()).then(Box::default)) else { return };
    let release = release::evaluate(plan, status, state.versions.as_deref());
    let checks = plan.criteria.checks.iter().map(|check| {
        let measure = |check: &CheckPlan| evaluate::evaluate(plan, check, &state, status, context);
        if let Some(comparison) = &check.comparison {
            return release.qualify(comparison::evaluate(check, comparison, status, measure));
        }
        judge(plan, check, &state, status, context)
    });
    let coverage = plan.criteria.coverage.iter().map(|it| evaluate_coverage(it, &state, status.cycles.completed));
    let leaks = leaks::evaluate(plan, status, context.observations, context.now);
    let mut results: Vec<CheckResult> = checks.collect();
    results.extend(
        release.results.into_iter().chain(leaks).chain(cpu::spin::evaluate(status)).chain(coverage).chain(scripts),
    );
    state.results = results;
    status.checks = Some(state);
}

fn evaluate_coverage(coverage: &CoveragePlan, state: &ChecksState, completed: u32) -> CheckResult {
    let CoveragePlan { name, condition, min_cycles } = coverage;
    let (cycles, error) = state.coverage.get(name).cloned().unwrap_or_default();
    let outcome = if cycles >= *min_cycles { Outcome::Succeeded } else { Outcome::Inconclusive };
    let error = match error {
        Some(error) if cycles == 0 => format!("; latest error: {error}"),
        _ => String::new(),
    };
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
pub(crate) fn has_final_failure(plan: &Plan, status: &RunState) -> bool {
    let is_final = |check: &CheckPlan, Evidence { value, min, max, .. }: &Evidence| {
        let exceeds = |value: Option<f64>| value.zip(*max).is_some_and(|(value, max)| value > max);
        match check.statistic {
            _ if check.comparison.is_some() => false,
            _ if check.time.window.is_some() => true,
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
pub(crate) fn lacks_baseline(evidence: &Evidence, status: &RunState) -> bool {
    let baseline = status.checks.as_ref().map(|state| &state.baseline);
    evidence.mean.is_some() && baseline.is_some_and(|it| !it.is_lost && !it.means.contains_key(&evidence.quantity()))
}
