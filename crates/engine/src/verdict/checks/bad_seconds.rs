//! Seconds in which the requests of a load were beyond the threshold of a check. If a [busy node](crate::busy_node) explains most of them,
//! the check is inconclusive.

use super::timed;
use crate::{Context, busy_node::Overloads, loads::Counted};
use soak_analysis::load::{Tally, Tick, cause};
use soak_api::{
    RunState,
    checkpoint::{BadSeconds, CheckResult, ChecksState, Outcome},
    spec::criteria::Statistic,
};
use soak_plan::{
    Plan,
    run::{CheckPlan, LoadFigure, MetricSource},
};

/// Time within which the samples of the CPU have arrived, in seconds.
const SAMPLE_DELAY: i64 = 30;
/// Time in seconds after which an error can be a timeout of the service itself, such as that of its pool.
const OWN_TIMEOUT: f64 = 1.0;

/// Adds the new ticks of loads. Only inspectors tell whether a node was busy.
pub(super) fn add_recent(plan: &Plan, counted: &[Counted<'_>], status: &mut RunState, context: &Context<'_>) {
    if !plan.finds_leaks() || counted.iter().all(|it| it.ticks.is_empty()) {
        return;
    }
    let state = status.checks.get_or_insert_default();
    for check in plan.criteria.checks.iter().filter(|check| check.comparison.is_none()) {
        let MetricSource::Load { load, request, figure } = &check.metric.source else { continue };
        for tick in counted.iter().filter(|it| it.load == load).flat_map(|it| &it.ticks) {
            let second = tick.until.div_euclid(1_000);
            if let Some(delay) = find_delay(check, tick, request.as_deref(), *figure)
                && timed::selects_tick(check, tick, request.as_deref(), *figure, &state.episodes)
            {
                let known = state.bad_seconds.entry(check.name.clone()).or_default().open.entry(second).or_default();
                *known = known.max(delay);
            }
            if let Some(seconds) = state.bad_seconds.get_mut(&check.name) {
                settle(seconds, second - SAMPLE_DELAY, &context.overloads);
            }
        }
    }
}

/// Returns the longest wait in a tick that misses a check, or zero if its requests have failed at once.
fn find_delay(check: &CheckPlan, tick: &Tick, request: Option<&str>, figure: LoadFigure) -> Option<f64> {
    let tally: Tally = soak_analysis::load::select(&tick.requests, request);
    match (figure, check.statistic) {
        (_, Statistic::Change | Statistic::GrowthPerHour) => None,
        (LoadFigure::Latency, _) => {
            let longest = [&tally.succeeded, &tally.failed].into_iter().filter_map(|it| it.quantile(1.0));
            longest.reduce(f64::max).filter(|seconds| *seconds > check.metric.unit.to_base(check.range.max))
        }
        (LoadFigure::Outcomes, _) if tally.failures > 0 => {
            let timeouts = tally.causes.get(cause::TIMEOUT).copied().unwrap_or(0);
            let longest = tally.failed.quantile(1.0);
            let has_waited = timeouts > tally.failures / 2 || longest >= Some(OWN_TIMEOUT);
            if has_waited { longest } else { Some(0.0) }
        }
        _ => None,
    }
}

/// Counts the open seconds before a time.
#[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
fn settle(seconds: &mut BadSeconds, until: i64, overloads: &Overloads) {
    let later = seconds.open.split_off(&until);
    for (second, delay) in std::mem::replace(&mut seconds.open, later) {
        let end = second.saturating_mul(1_000);
        let time = [end.saturating_sub((delay.clamp(1.0, 600.0) * 1e3) as i64), end].into();
        seconds.all += 1;
        if delay > 0.0 && (overloads.explain(None, time, delay) || overloads.is_node_crowded(time)) {
            seconds.starved += 1;
        } else if delay > 0.0 && overloads.is_node_full(time) {
            seconds.on_full_node += 1;
        }
    }
}

/// Makes a failed check inconclusive if other programs starved the pods in most of its bad seconds.
pub(super) fn excuse(mut result: CheckResult, state: &ChecksState, overloads: &Overloads) -> CheckResult {
    let Some(mut seconds) = state.bad_seconds.get(&result.status.name).cloned() else { return result };
    settle(&mut seconds, i64::MAX, overloads);
    let excused = seconds.starved + if overloads.has_control() { seconds.on_full_node } else { 0 };
    if result.status.outcome == Outcome::Failed && 2 * excused > seconds.all {
        let [starved, all] = [excused, seconds.all].map(soak_findings::words::count);
        result.status.outcome = Outcome::Inconclusive;
        result.status.message =
            format!("{}; the node was overloaded in {starved} of {all} such seconds", result.status.message);
        result.evidence.is_node_busy = true;
    }
    result
}
