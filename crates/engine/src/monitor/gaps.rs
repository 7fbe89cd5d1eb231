//! Time in which a monitor could not be evaluated. A long gap keeps a run from succeeding.

use std::{collections::BTreeMap, ops::Range};

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use super::{affects_verdict, can_fail_cycle, monitor_status, resolve_cluster};
use crate::Context;
use soak_api::{
    Reason, RunState,
    checkpoint::{Alert, Alerts},
};
use soak_plan::{Observations, Plan, monitor::MonitorPlan};

/// Minimum time between two status writes that show that the monitors are running.
const MIN_RENEWAL_INTERVAL: TimeDelta = TimeDelta::seconds(5);

/// Maximum time between two of these writes.
pub(crate) const MAX_RENEWAL_INTERVAL: TimeDelta = TimeDelta::minutes(5);

/// Adds the time for which the operator was down or could not store alerts. To know that time, the operator writes the status at intervals
/// of 5 % of the run.
pub(super) fn measure_downtime(
    monitors: &[MonitorPlan],
    roles: &BTreeMap<String, String>,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    let Some(first_cycle_at) = alerts.first_cycle_at else { return };
    if alerts.renew_at.is_some_and(|at| !context.has_reached(at)) {
        return;
    }
    // A slow answer delays this write too, but the monitors continue in that time, and keep their alerts.
    let Observations { since, outages, .. } = context.observations;
    let resumed_at = outages.last_end().max(*since).map(|at| at.min(context.now));
    if let Some((start, end)) = alerts.renew_at.zip(resumed_at).filter(|(start, end)| start < end) {
        alerts.downtime_milliseconds = alerts.downtime_milliseconds.saturating_add((end - start).num_milliseconds());
        for monitor in monitors {
            let cluster = resolve_cluster(monitor, roles).and_then(|name| context.observations.clusters.get(&name));
            let outage_at =
                cluster.and_then(|it| it.outages.latest()).filter(|it| start < it.end).map_or(start, |it| it.start);
            let failed_at = failing_since(alerts, &monitor.name).map_or(outage_at, |at| at.min(outage_at));
            add_failed_time(alerts, &monitor.name, failed_at..start);
            // A failure of the monitor during the downtime must not count a second time.
            add_failed_time(alerts, &monitor.name, end..end);
        }
    }
    let interval = ((context.now - first_cycle_at) / 20).clamp(MIN_RENEWAL_INTERVAL, MAX_RENEWAL_INTERVAL);
    context.wake(*alerts.renew_at.insert((context.now + interval).trunc_subsecs(3)));
}

/// Monitor that can affect the verdict, but that could not be evaluated for a part of the run.
pub(crate) struct MonitorGap {
    /// Whether the gap is half of the run or longer.
    pub is_long: bool,
    pub message: String,
}

/// Returns the gap of the monitor that has failed for the longest time.
pub(crate) fn longest_gap(plan: &Plan, status: &RunState) -> Option<MonitorGap> {
    let (alerts, last) = (status.alerts.as_ref()?, status.recent_cycles.last()?);
    let end = last.started_at + TimeDelta::milliseconds(last.duration_milliseconds);
    let gap = |monitor: &MonitorPlan| {
        let latest = latest_failure(alerts, &monitor.name);
        let current = failing_since(alerts, &monitor.name)
            .map_or(0, |since| failed_milliseconds(alerts, &monitor.name, since..end));
        let earlier = alerts.monitors.iter().find(|it| it.name == monitor.name).map_or(0, |it| it.failed_milliseconds);
        (earlier.saturating_add(current).saturating_add(alerts.downtime_milliseconds), monitor.name.clone(), latest)
    };
    let monitors = plan.monitors.iter().filter(|monitor| affects_verdict(monitor));
    let (milliseconds, name, latest) = monitors.map(gap).filter(|gap| gap.0 > 0).max_by_key(|gap| gap.0)?;
    let percent =
        (milliseconds.saturating_mul(100) / (end - alerts.first_cycle_at?).num_milliseconds().max(1)).min(100);
    let share = if percent == 0 { "less than 1".to_owned() } else { percent.to_string() };
    let cause = if alerts.downtime_milliseconds > milliseconds / 2 {
        "the operator was down or could not reach its API server"
    } else {
        latest.map_or("its requests or evaluations failed", |alert| &alert.cause)
    };
    let message = if status.test_plan.is_some() {
        format!("the pods couldn't be watched for {share}% of the test: {cause}")
    } else {
        format!("monitor {name} could not be evaluated for {share}% of the run: {cause}")
    };
    Some(MonitorGap { is_long: percent >= 50, message })
}

/// Returns the names of the monitors that can fail a cycle, but had no sample in the whole run. A misspelled query looks like this, but so
/// does one that only returns errors.
pub(crate) fn without_samples<'a>(plan: &'a Plan, status: &RunState) -> Vec<&'a str> {
    let is_empty = |monitor: &&MonitorPlan| {
        let stored = status.monitors().iter().find(|it| it.name == monitor.name);
        can_fail_cycle(monitor) && stored.is_some_and(|it| !it.has_samples && it.series.is_empty() && it.fired == 0)
    };
    plan.monitors.iter().filter(is_empty).map(|monitor| monitor.name.as_str()).collect()
}

/// Returns the name of each monitor of pods that has found none in the whole run, and the description of these pods.
pub(crate) fn without_pods<'a>(plan: &'a Plan, status: &RunState) -> Vec<(&'a str, String)> {
    let describe = |monitor: &'a MonitorPlan| {
        let stored = status.monitors().iter().find(|it| it.name == monitor.name)?;
        // In a checkpoint of an earlier release, only the samples show the pods.
        if stored.has_subjects != Some(false) || stored.has_samples || !stored.series.is_empty() {
            return None;
        }
        Some((monitor.name.as_str(), monitor.source.describe_pods()?))
    };
    plan.monitors.iter().filter_map(describe).collect()
}

/// Returns a monitor's failed time that the status doesn't include yet. The time before the first cycle doesn't count, because the
/// setup can install the system.
fn failed_milliseconds(alerts: &Alerts, monitor: &str, period: Range<DateTime<Utc>>) -> i64 {
    let counted_until = alerts.monitors.iter().find(|it| it.name == monitor).and_then(|it| it.failed_until);
    let from = counted_until.map_or(period.start, |at| at.max(period.start));
    alerts.first_cycle_at.map_or(0, |first| (period.end - from.max(first)).num_milliseconds().max(0))
}

fn latest_failure<'a>(alerts: &'a Alerts, monitor: &str) -> Option<&'a Alert> {
    alerts.items.iter().rfind(|alert| alert.monitor == monitor && alert.alert == Reason::MonitorFailed.as_str())
}

/// Returns the start of the current failure of a monitor.
pub(super) fn failing_since(alerts: &Alerts, monitor: &str) -> Option<DateTime<Utc>> {
    latest_failure(alerts, monitor).filter(|alert| alert.resolved_at.is_none()).map(|alert| alert.since)
}

pub(super) fn add_failed_time(alerts: &mut Alerts, monitor: &str, period: Range<DateTime<Utc>>) {
    let milliseconds = failed_milliseconds(alerts, monitor, period.clone());
    let status = monitor_status(alerts, monitor);
    status.failed_milliseconds = status.failed_milliseconds.saturating_add(milliseconds);
    status.failed_until = status.failed_until.max(Some(period.end.trunc_subsecs(3)));
}
