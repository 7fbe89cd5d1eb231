//! Seconds in which the requests of a load were beyond the threshold of a check. If a [busy node](crate::busy_node) or a change by
//! others explains most of them, the check is inconclusive.

use super::timed;
use crate::{
    Context,
    loads::{Counted, find_failing_phase},
};
use soak_analysis::load::{Tally, Tick, cause};
use soak_api::{
    RunState,
    checkpoint::{BadSeconds, CheckResult, ChecksState, Evidence, Outcome},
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

/// Wait in seconds from which a starved pod of a test can also have refused requests, and the time for which it still does.
const REFUSING_DELAY: f64 = 5.0;
const REFUSING_TIME: i64 = 10_000;

/// Adds the new ticks of loads. Returns whether that has settled a second.
pub(super) fn add_recent(plan: &Plan, counted: &[Counted<'_>], status: &mut RunState, context: &Context<'_>) -> bool {
    let is_test = status.test_plan.is_some();
    if !plan.finds_leaks() && !plan.watches_changes() && !is_test || counted.iter().all(|it| it.ticks.is_empty()) {
        return false;
    }
    let phases = status.current_section.as_ref().filter(|_| is_test).map_or(&[][..], |section| &section.phases);
    let state = status.checks.get_or_insert_default();
    let mut has_settled = false;
    for check in plan.criteria.checks.iter().filter(|check| check.comparison.is_none()) {
        let MetricSource::Load { load, request, figure } = &check.metric.source else { continue };
        for tick in counted.iter().filter(|it| it.load == load).flat_map(|it| &it.ticks) {
            let second = tick.until.div_euclid(1_000);
            if let Some(delay) = find_delay(check, tick, request.as_deref(), *figure)
                && timed::selects_tick(check, tick, request.as_deref(), *figure, &state.episodes)
            {
                let seconds = state.bad_seconds.entry(check.name.clone()).or_default();
                let known = seconds.open.entry(second).or_default();
                *known = known.max(delay);
                seconds.phases.extend(find_failing_phase(phases, tick).map(|phase| (second, phase.to_owned())));
            }
            if let Some(seconds) = state.bad_seconds.get_mut(&check.name) {
                let before = seconds.all;
                settle(seconds, second - SAMPLE_DELAY, context);
                has_settled |= seconds.all > before;
            }
        }
    }
    has_settled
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
fn settle(seconds: &mut BadSeconds, until: i64, context: &Context<'_>) {
    let (later, overloads) = (seconds.open.split_off(&until), &context.overloads);
    for (second, delay) in std::mem::replace(&mut seconds.open, later) {
        let end = second.saturating_mul(1_000);
        let time = [end.saturating_sub((delay.clamp(1.0, 600.0) * 1e3) as i64), end].into();
        let is_starved = if delay > 0.0 {
            overloads.explain(None, time, delay) || overloads.is_node_crowded(time)
        } else {
            // A starved pod fails its readiness probe, and the Service then refuses requests at once.
            context.test_plan().is_some() && overloads.explain(None, [end - REFUSING_TIME, end].into(), REFUSING_DELAY)
        };
        let disturbance = context.disturbances.during(time);
        let is_excused = is_starved || disturbance.is_some();
        seconds.disturbance = seconds.disturbance.take().or(disturbance.map(str::to_owned));
        seconds.all += 1;
        if is_excused {
            seconds.starved += 1;
        } else if delay > 0.0 && overloads.is_node_full(time) {
            seconds.on_full_node += 1;
        }
        if let Some(phase) = seconds.phases.remove(&second) {
            *seconds.balances.entry(phase).or_default() += if is_excused { 1 } else { -1 };
        }
    }
}

/// Returns whether others explain the failure of a check. If it allows no failed request, that must hold for each phase of a test.
fn is_excused(seconds: &BadSeconds, evidence: &Evidence, context: &Context<'_>) -> bool {
    let allows_none = evidence.statistic == Some(Statistic::FailureRate) && evidence.max.is_some_and(|max| max <= 0.0);
    if allows_none && !seconds.balances.is_empty() {
        return seconds.balances.values().all(|balance| *balance > 0);
    }
    2 * count_excused(seconds, context) > seconds.all
}

const fn count_excused(seconds: &BadSeconds, context: &Context<'_>) -> u64 {
    seconds.starved + if context.overloads.has_control() { seconds.on_full_node } else { 0 }
}

/// Makes a failed check inconclusive if others explain its bad seconds. Until a test ends, only the settled seconds can prove a failure.
pub(super) fn excuse(
    mut result: CheckResult,
    state: &ChecksState,
    status: &RunState,
    context: &Context<'_>,
) -> CheckResult {
    let Some(settled) = state.bad_seconds.get(&result.status.name).filter(|_| result.status.outcome == Outcome::Failed)
    else {
        return result;
    };
    let mut seconds = settled.clone();
    settle(&mut seconds, i64::MAX, context);
    let CheckResult { status: own, evidence } = &mut result;
    let is_explained = !seconds.is_proven && is_excused(&seconds, evidence, context);
    let is_active_test =
        status.test_plan.is_some() && status.termination.is_none() && !status.loads.iter().any(|load| load.is_over);
    let is_open = is_active_test && !seconds.is_proven && (settled.all == 0 || is_excused(settled, evidence, context));
    let phases = seconds.balances.iter().filter(|(_, balance)| is_explained || **balance > 0);
    evidence.excused_phases = phases.map(|(phase, _)| phase.clone()).collect();
    evidence.disturbance.clone_from(&seconds.disturbance);
    evidence.is_node_full = !is_explained && 2 * (seconds.on_full_node + seconds.starved) > seconds.all;
    if is_explained {
        let [excused, all] = [count_excused(&seconds, context), seconds.all].map(soak_findings::words::count);
        let cause = seconds.disturbance.as_deref().unwrap_or("the node was overloaded");
        own.message = format!("{}; {cause} in {excused} of {all} such seconds", own.message);
        evidence.is_node_busy = seconds.disturbance.is_none();
    } else if evidence.failed_requests.by_phase.keys().any(|phase| !evidence.excused_phases.contains(phase)) {
        evidence.failed_requests.by_phase.retain(|phase, _| !evidence.excused_phases.contains(phase));
    }
    if is_explained || is_open {
        own.outcome = Outcome::Inconclusive;
    }
    result
}
