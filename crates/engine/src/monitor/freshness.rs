//! Waits for an evaluation of a monitor, so that no cycle or condition is judged by an old one.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{can_fail_cycle, resolve_cluster};
use crate::{Context, SectionContext, time::outages};
use soak_api::{Reason, RunState, checkpoint::AlertState, spec::monitor::AlertPolicy};
use soak_expr::Condition;
use soak_plan::{Effect, Plan, monitor::MonitorPlan, protocol::observations::CATCH_UP_TIME};

/// Maximum time that a cycle or a condition waits for an evaluation of its monitors.
const EVALUATION_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Returns whether a cycle whose phases finished at `finished_at` must wait for a monitor that affects the verdict. Such a monitor
/// needs an evaluation since the operator started. If it watches objects, it must also have read them after the last step.
pub(crate) fn awaits_evaluation(
    plan: &Plan,
    roles: &BTreeMap<String, String>,
    finished_at: DateTime<Utc>,
    context: &mut Context<'_>,
) -> bool {
    let is_awaited = |monitor: &&MonitorPlan| can_fail_cycle(monitor) || monitor.is_checked && monitor.is_watching();
    awaits_any(plan.monitors.iter().filter(is_awaited), roles, finished_at, context)
}

/// Returns whether conditions must wait for a monitor of objects that has not been evaluated since `due_at`.
pub(crate) fn delays_conditions<'a>(
    section: &SectionContext<'_>,
    conditions: &(impl Iterator<Item = &'a Condition> + Clone),
    due_at: DateTime<Utc>,
    context: &mut Context<'_>,
) -> bool {
    awaits_any(section.monitors.iter().filter(|it| is_watched_for(it, conditions)), section.roles, due_at, context)
        || find_failure(section, conditions, context).is_some() && !context.has_reached(due_at + EVALUATION_TIMEOUT)
}

/// Returns a reason and a message if a condition reads a failed `resource` or `podHealth` monitor. Such a monitor lacks the latest changes
/// to its objects.
pub(crate) fn find_failure<'a>(
    section: &SectionContext<'_>,
    conditions: &(impl Iterator<Item = &'a Condition> + Clone),
    context: &Context<'_>,
) -> Option<(Reason, String)> {
    section.monitors.iter().filter(|it| is_watched_for(it, conditions)).find_map(|monitor| {
        let observation = context.observations.monitors.get(&monitor.name)?;
        let (_, cause) = observation.error.as_ref()?;
        let cluster = resolve_cluster(monitor, section.roles).unwrap_or_default();
        let is_unreachable = observation.has_outage || context.observations.unreachable_cluster(&cluster).is_some();
        let reason = if is_unreachable { Reason::ClusterUnreachable } else { Reason::MonitorFailed };
        Some((reason, format!("monitor {} can't be evaluated: {cause}", monitor.name)))
    })
}

fn is_watched_for<'a>(monitor: &MonitorPlan, conditions: &(impl Iterator<Item = &'a Condition> + Clone)) -> bool {
    monitor.is_watching() && conditions.clone().any(|condition| monitor.is_read_by(condition))
}

/// Returns whether one of the monitors lacks an evaluation, and [`EVALUATION_TIMEOUT`] has not passed since `since`.
fn awaits_any<'a>(
    monitors: impl Iterator<Item = &'a MonitorPlan>,
    roles: &BTreeMap<String, String>,
    since: DateTime<Utc>,
    context: &mut Context<'_>,
) -> bool {
    // Evaluations fail until the watches have caught up after an outage.
    let due_at = context.observations.outages.ended_at().map_or(since, |at| since.max(at + CATCH_UP_TIME));
    let mut is_missing = false;
    for monitor in monitors {
        let is_outdated = context.outdated_until().is_some_and(|until| !context.has_reached(until));
        let is_new = !context.observations.monitors.contains_key(&monitor.name);
        is_missing |= monitor.is_watching() && may_be_behind(monitor, roles, due_at, context) || is_outdated || is_new;
    }
    is_missing && !context.has_reached(since + EVALUATION_TIMEOUT)
}

/// Returns whether a monitor may not have seen the state that its objects had at `at`. On another cluster, the evaluation must follow a
/// check of that cluster.
fn may_be_behind(
    monitor: &MonitorPlan,
    roles: &BTreeMap<String, String>,
    at: DateTime<Utc>,
    context: &mut Context<'_>,
) -> bool {
    let name = resolve_cluster(monitor, roles).unwrap_or_default();
    if outages::may_be_behind(&name, at, context) {
        return true;
    }
    let cluster = context.observations.clusters.get(&name);
    let caught_up_at = cluster.and_then(|it| Some(it.outages.latest()?.end + CATCH_UP_TIME));
    let times = [cluster.and_then(|it| it.checked_at), caught_up_at].into_iter().flatten();
    request_evaluation(&monitor.name, times.filter(|time| *time <= context.now).fold(at, Ord::max), context)
}

/// Requests an evaluation of a monitor, unless one has started since `at`. Returns whether it has requested one.
pub(super) fn request_evaluation(monitor: &str, at: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    let read_at = context.observations.monitors.get(monitor).and_then(|it| it.read_at);
    let is_behind = read_at.is_some_and(|read_at| read_at < at && at <= context.now);
    if is_behind {
        context.request(Effect::EvaluateMonitor(monitor.to_owned(), at));
    }
    is_behind
}

/// Returns whether a firing alert that would fail the next cycle may already have ended: while the operator was down, or since the
/// last evaluation. The next evaluation decides that.
pub(crate) fn needs_evaluation(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) -> bool {
    let Some(alerts) = &mut status.alerts else { return false };
    let due_at = alerts.cycle_due_at.unwrap_or(context.now);
    let mut is_needed = false;
    for alert in alerts.items.iter().filter(|it| it.state == AlertState::Firing && it.policy != AlertPolicy::Record) {
        let is_known = plan.monitors.iter().any(|monitor| monitor.name == alert.monitor);
        is_needed |= is_known && !context.observations.monitors.contains_key(&alert.monitor)
            || request_evaluation(&alert.monitor, due_at, context) && !context.has_reached(due_at + EVALUATION_TIMEOUT);
    }
    alerts.cycle_due_at = is_needed.then_some(due_at);
    is_needed
}
