//! State of alerts and their effect on cycles and the run.
//!
//! The controller evaluates the monitors and passes the results as [`MonitorObservation`]. Each combination of rule and subject has
//! at most one unresolved alert. As in Prometheus, an alert is pending until its condition has been true for `for`, and continues to
//! fire for `keepFiringFor`. While the evaluation of a monitor fails, its alerts do not change.

#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};
use serde_json::{Value, json};

use super::{Context, run};
use crate::{
    run::{clusters, phase::SectionContext},
    verdict::faults,
};
use soak_analysis::{Bucket, Series};
use soak_api::{
    ConditionStatus, Reason, SoakRun,
    checkpoint::{
        Alert, AlertState, Alerts, Failure, MAX_ALERTS, MonitorStatus, RECENT_ALERTS, RunState, SectionKind,
        SectionStatus,
    },
    names::{condition_type, event},
    spec::monitor::AlertPolicy,
    text,
};
use soak_expr::{Condition, Scope};
use soak_plan::{
    Effect, ObjectEventType, Observations, Plan,
    monitor::{ActiveCondition, MonitorObservation, MonitorPlan, PodSeries, RulePlan},
    protocol::observations::CATCH_UP_TIME,
};

/// Maximum time that a cycle or a condition waits for an evaluation of its monitors.
const EVALUATION_TIMEOUT: TimeDelta = TimeDelta::minutes(1);

/// Minimum time between two status writes that show that the monitors are running.
const MIN_RENEWAL_INTERVAL: TimeDelta = TimeDelta::seconds(5);
/// Maximum time between two of these writes.
pub(super) const MAX_RENEWAL_INTERVAL: TimeDelta = TimeDelta::minutes(5);

/// Number of buckets for the samples of a monitor in the status.
pub const STATUS_BUCKETS: usize = 24;

/// Returns the variables that the expressions of all monitors can use.
pub fn scope(plan: &Plan, run: &SoakRun, attempt: u32) -> Scope {
    let metadata = &run.metadata;
    let run = json!({"name": metadata.name, "namespace": metadata.namespace, "uid": metadata.uid, "attempt": attempt});
    Scope::new().with("run", run).with("params", json!(plan.parameters))
}

/// Returns the variable `monitors` of `when` and `assert`, with a summary of the samples since the start of the run.
pub(super) fn variable(plan: &Plan, status: &RunState, observations: &Observations) -> Value {
    let summarize = |monitor: &MonitorPlan| {
        let fired = status.monitors().iter().find(|it| it.name == monitor.name).map_or(0, |it| it.fired);
        let (series, _) = samples(monitor, status, &observations.monitors);
        let mut summary = json!({"samples": 0, "alerts": fired});
        if let Some(total) = series.total() {
            let Bucket { count, min, mean, max, index: _ } = total;
            // A cast would turn 0.1 into 0.10000000149.
            let [min, mean, max] = [min, mean, max].map(|it| it.to_string().parse::<f64>().ok());
            summary = json!({"samples": count, "minimum": min, "mean": mean, "maximum": max, "alerts": fired});
        }
        (monitor.name.clone(), summary)
    };
    plan.monitors.iter().map(summarize).collect::<serde_json::Map<_, _>>().into()
}

/// Returns the samples of a monitor since the start of the run, and those of each pod.
pub fn samples(
    monitor: &MonitorPlan,
    status: &RunState,
    observations: &BTreeMap<String, MonitorObservation>,
) -> (Series, PodSeries) {
    let stored = status.monitors().iter().find(|it| it.name == monitor.name).cloned().unwrap_or_default();
    samples_until(monitor, &stored, observations.get(&monitor.name), i64::MAX)
}

/// Returns the samples in the status, and those of an observation up to `until` milliseconds after 1970.
fn samples_until(
    monitor: &MonitorPlan,
    stored: &MonitorStatus,
    observation: Option<&MonitorObservation>,
    until: i64,
) -> (Series, PodSeries) {
    let (mut series, mut pods) = (run_series(stored, monitor), pod_series(stored, monitor));
    if let Some(observation) = observation {
        let from = stored.series_end.map_or(i64::MIN, |at| at.timestamp_millis());
        series.merge_range(&observation.new_series, from, until);
        pods.merge_range(&observation.new_pods, from, until);
    }
    (series, pods)
}

/// Returns the time of each monitor's latest evaluation that the status reflects.
pub fn observed_until(status: &RunState) -> BTreeMap<String, DateTime<Utc>> {
    let until = |monitor: &MonitorStatus| {
        let alerts = status.alerts.iter().flat_map(|it| &it.items).filter(|alert| alert.monitor == monitor.name);
        let failure = alerts.clone().find(|it| it.alert == Reason::MonitorFailed.as_str() && it.resolved_at.is_none());
        // The samples can end one interval before an alert was resolved.
        let stored = alerts.filter_map(|alert| alert.resolved_at).chain(monitor.series_end).max();
        let latest = failure.map(|alert| alert.since).or(stored)?;
        Some((monitor.name.clone(), latest))
    };
    status.monitors().iter().filter_map(until).collect()
}

/// Returns the name of the cluster that a monitor observes. `None` stands for the operator's cluster.
pub fn resolve_cluster(monitor: &MonitorPlan, roles: &BTreeMap<String, String>) -> Option<String> {
    monitor.cluster.as_deref().map(|name| clusters::resolve_role(name, roles))
}

/// Returns whether a subject is on the cluster that the monitor observes.
fn is_on_current_cluster(monitor: &MonitorPlan, roles: &BTreeMap<String, String>, subject: &str) -> bool {
    resolve_cluster(monitor, roles)
        .is_none_or(|cluster| subject.strip_prefix(&cluster).is_some_and(|it| it.is_empty() || it.starts_with('/')))
}

/// Resolves the alerts about clusters that their monitors no longer observe after a swap of roles. They must not fail later cycles.
pub(super) fn resolve_obsolete_alerts(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    let (roles, Some(alerts)) = (&status.roles, &mut status.alerts) else { return };
    // Earlier outages of a monitor's new cluster must not count as failures of the monitor.
    for monitor in plan.monitors.iter().filter(|it| it.cluster.as_ref().is_some_and(|name| roles.contains_key(name))) {
        let since = failing_since(alerts, &monitor.name).unwrap_or(context.now);
        add_failed_time(alerts, &monitor.name, since..context.now);
    }
    alerts.items.retain_mut(|alert| {
        let monitor = plan.monitors.iter().find(|monitor| monitor.name == alert.monitor);
        let is_obsolete =
            !alert.subject.is_empty() && monitor.is_some_and(|it| !is_on_current_cluster(it, roles, &alert.subject));
        if is_obsolete && alert.state == AlertState::Firing {
            resolve_alert(alert, context);
        }
        !is_obsolete || alert.state == AlertState::Resolved
    });
    update_summary(alerts);
}

/// Updates the alerts of an active run from the observations of its monitors.
pub(super) fn advance(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    if plan.monitors.is_empty() || status.started_at.is_none() {
        return;
    }
    let mut alerts = status.alerts.take().unwrap_or_default();
    if let Some(cycle) = status.current_section.as_ref().filter(|it| it.section == SectionKind::Cycle) {
        alerts.first_cycle_at.get_or_insert(cycle.started_at);
    }
    if status.termination.is_none() {
        measure_downtime(&plan.monitors, &status.roles, &mut alerts, context);
    }
    let observations = &context.observations.monitors;
    let observed = plan.monitors.iter().filter_map(|monitor| Some((monitor, observations.get(&monitor.name)?)));
    for (monitor, observation) in observed.clone() {
        update_alerts(monitor, observation, &status.roles, &mut alerts, context);
    }
    let aborting =
        alerts.items.iter().find(|alert| alert.state == AlertState::Firing && alert.policy == AlertPolicy::Abort);
    if let Some(alert) = aborting
        && status.termination.is_none()
    {
        run::terminate(status, Reason::Aborted, &describe_alert(alert), context);
    }
    // An alert that has fired for an ended condition must be resolved before the next cycle starts.
    for (monitor, observation) in observed.filter(|(_, it)| !it.ended_conditions.is_empty()) {
        update_alerts(monitor, observation, &status.roles, &mut alerts, context);
    }
    update_summary(&mut alerts);
    status.alerts = Some(alerts);
}

/// Adds the time for which the operator was down or could not store alerts. To know that time, the operator writes the status at intervals
/// of 5 % of the run.
fn measure_downtime(
    monitors: &[MonitorPlan],
    roles: &BTreeMap<String, String>,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    let Some(first_cycle_at) = alerts.first_cycle_at else { return };
    if alerts.renew_at.is_some_and(|at| !context.has_reached(at)) {
        return;
    }
    let resumed_at = context.resumed_at().map(|at| at.min(context.now));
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

fn update_alerts(
    monitor: &MonitorPlan,
    observation: &MonitorObservation,
    roles: &BTreeMap<String, String>,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    let monitor_failed = monitor.rules.len() - 1;
    let mut active: Vec<(usize, String, ActiveCondition)> = Vec::new();
    if let Some((since, cause)) = &observation.error {
        // A monitor fails only after the operator has noticed that its cluster hangs.
        let cluster = resolve_cluster(monitor, roles).and_then(|name| context.observations.unreachable_cluster(&name));
        let outage_at = cluster.and_then(|cluster| cluster.outages.latest()).map_or(*since, |outage| outage.start);
        let since = outage_at.trunc_subsecs(3).clamp(*since - clusters::MAX_DETECTION_TIME, *since);
        // The monitor needs time to recover from an outage of the operator's API server.
        let since =
            context.observations.outages.ended_at().map_or(since, |at| since.max(at.min(context.now).trunc_subsecs(3)));
        active.push((
            monitor_failed,
            String::new(),
            ActiveCondition { since, until: context.now, cause: cause.clone() },
        ));
    }
    // Until the first evaluation after a swap of roles, the observation is about the other cluster.
    let current = observation.active_conditions.iter().filter(|((rule, subject), _)| {
        observation.is_known(*rule, subject) && is_on_current_cluster(monitor, roles, subject)
    });
    active.extend(current.map(|((rule, subject), it)| (*rule, subject.clone(), it.clone())));
    let cluster = resolve_cluster(monitor, roles).filter(|_| monitor.is_watching()).unwrap_or_default();
    for (rule, (subject, condition)) in take_missed_conditions(monitor, &cluster, observation, alerts, context) {
        if is_on_current_cluster(monitor, roles, subject) {
            active.retain(|it| (&it.0, &it.1) != (rule, subject));
            active.push((*rule, subject.clone(), condition.clone()));
        }
    }
    let mut list = std::mem::take(&mut alerts.items);
    for alert in list.iter_mut().filter(|alert| alert.monitor == monitor.name && alert.state != AlertState::Resolved) {
        let Some(index) = monitor.rules.iter().position(|rule| rule.name == alert.alert) else { continue };
        let at = active.iter().position(|(rule, subject, _)| *rule == index && *subject == alert.subject);
        let condition = at.map(|at| active.swap_remove(at).2);
        if index != monitor_failed && !observation.is_known(index, &alert.subject) {
            continue;
        }
        // The condition may have ended long before the operator could write the status. `ended_conditions` omits a later condition
        // that was shorter than `for`.
        if let Some((_, ended)) = observation.ended_conditions.get(&index).filter(|(it, _)| *it == alert.subject)
            && alert.fired_at.is_some_and(|at| at == context.now || monitor.rules[index].hold_duration.is_zero())
            && alert.since <= ended.until
        {
            alert.clear_since.get_or_insert(ended.until);
        }
        update_alert(
            alert,
            &monitor.rules[index],
            &cluster,
            condition.as_ref(),
            observation.watched_since,
            alerts,
            context,
        );
        if let Some(end) = alert.resolved_at.filter(|_| index == monitor_failed) {
            add_failed_time(alerts, &monitor.name, alert.since..end);
        }
    }
    // A monitor doesn't fail during a short outage of its cluster, but it can miss changes.
    let outage = context.observations.clusters.get(&cluster).and_then(|cluster| cluster.outages.latest().cloned());
    if let Some(outage) = outage.filter(|_| observation.error.is_none()) {
        add_failed_time(alerts, &monitor.name, outage);
    }
    // A pending alert whose condition is false again is removed.
    list.retain(|alert| alert.state != AlertState::Pending || alert.resolved_at.is_none());
    active.sort_by(|a, b| (a.2.since, a.0, &a.1).cmp(&(b.2.since, b.0, &b.1)));
    let mut rejected = Vec::new();
    for (index, subject, it) in active {
        let rule = &monitor.rules[index];
        let fires = is_due(&monitor.name, &cluster, rule, it.since, context);
        let state = if fires { AlertState::Firing } else { AlertState::Pending };
        // If an alert doesn't fit, others with the same rule and state don't fit either.
        if rejected.contains(&(index, fires)) {
            continue;
        }
        let alert = Alert {
            monitor: monitor.name.clone(),
            alert: rule.name.clone(),
            subject,
            severity: rule.severity,
            policy: rule.policy,
            state,
            since: it.since,
            fired_at: fires.then_some(context.now),
            clear_since: None,
            resolved_at: None,
            cause: it.cause,
        };
        if !make_room(&mut list, &alert) {
            alerts.truncated = true;
            rejected.push((index, fires));
            continue;
        }
        if fires {
            record_firing(&alert, alerts, context);
        }
        list.push(alert);
    }
    alerts.items = list;
}

/// Returns the conditions that have ended before their alert was stored, for example because the status could not be written. Returns
/// each of them only once.
fn take_missed_conditions<'a>(
    monitor: &MonitorPlan,
    cluster: &str,
    observation: &'a MonitorObservation,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) -> Vec<(&'a usize, &'a (String, ActiveCondition))> {
    let Some(latest) = observation.ended_conditions.values().map(|(_, it)| it.until).max() else { return Vec::new() };
    // While a cluster hangs, its watches keep their last state. A condition that has ended can then seem to reach its `for` duration.
    let due_at = |rule: usize, condition: &ActiveCondition| {
        let hold_duration = monitor.rules.get(rule)?.hold_duration;
        (!hold_duration.is_zero()).then(|| condition.since + hold_duration.as_chrono())
    };
    let mut due_times = observation.ended_conditions.iter().filter_map(|(rule, (_, it))| due_at(*rule, it));
    if due_times.any(|at| clusters::may_be_behind(cluster, at, context)) {
        return Vec::new();
    }
    let outage = context.observations.clusters.get(cluster).and_then(|cluster| cluster.outages.latest());
    let alerted_until = monitor_status(alerts, &monitor.name).alerted_until.replace(latest);
    let is_missed = |(rule, (subject, condition)): &(&usize, &(String, ActiveCondition))| {
        let has_fired = |alert: &Alert| {
            (&alert.monitor, &alert.subject) == (&monitor.name, subject)
                && monitor.rules.get(**rule).is_some_and(|rule| rule.name == alert.alert)
                && was_firing_during(alert, condition.since, DateTime::<Utc>::MAX_UTC)
        };
        let is_unconfirmed = outage
            .zip(due_at(**rule, condition))
            .is_some_and(|(outage, at)| outage.contains(&at) && condition.until <= outage.end + CATCH_UP_TIME);
        Some(condition.until) > alerted_until && !is_unconfirmed && !alerts.items.iter().any(has_fired)
    };
    observation.ended_conditions.iter().filter(is_missed).collect()
}

fn update_alert(
    alert: &mut Alert,
    rule: &RulePlan,
    cluster: &str,
    condition: Option<&ActiveCondition>,
    watched_since: DateTime<Utc>,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    match (alert.state, condition) {
        (AlertState::Pending, Some(it)) => {
            // If the condition was true in the first evaluation after a restart, it may have been true before. The time in the status
            // then remains valid.
            if it.since > watched_since {
                alert.since = alert.since.max(it.since);
            }
            if is_due(&alert.monitor, cluster, rule, alert.since, context) {
                alert.state = AlertState::Firing;
                alert.fired_at = Some(context.now);
                alert.cause.clone_from(&it.cause);
                record_firing(alert, alerts, context);
            }
        }
        // The caller removes pending alerts with this time.
        (AlertState::Pending, None) => alert.resolved_at = Some(context.now),
        (AlertState::Firing, Some(_)) => alert.clear_since = None,
        (AlertState::Firing, None) => {
            let since = *alert.clear_since.get_or_insert(context.now);
            if context.has_reached(since + rule.keep_firing_for.as_chrono()) {
                resolve_alert(alert, context);
            }
        }
        (AlertState::Resolved, _) => {}
    }
}

/// Returns whether a condition has been true for long enough to fire its alert.
fn is_due(monitor: &str, cluster: &str, rule: &RulePlan, since: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    // The condition may have ended since the last evaluation. A failed monitor is already evaluated again after its interval.
    let due_at = since + rule.hold_duration.as_chrono();
    let is_confirmed = rule.hold_duration.is_zero() || rule.name == Reason::MonitorFailed.as_str();
    context.has_reached(due_at)
        && (is_confirmed
            || context.observations.unreachable_cluster(cluster).is_none()
                && !clusters::may_be_behind(cluster, due_at, context)
                && !request_evaluation(monitor, due_at, context))
}

fn resolve_alert(alert: &mut Alert, context: &mut Context<'_>) {
    alert.state = AlertState::Resolved;
    alert.clear_since = None;
    alert.resolved_at = Some(context.now);
    context.emit_event(ObjectEventType::Normal, event::ALERT_RESOLVED, format!("{} was resolved", alert_name(alert)));
}

fn record_firing(alert: &Alert, alerts: &mut Alerts, context: &mut Context<'_>) {
    context.emit_event(ObjectEventType::Warning, event::ALERT_FIRING, describe_alert(alert));
    if alert.policy == AlertPolicy::FailRun && alerts.failure.is_none() {
        alerts.failure = Some(describe_alert(alert));
    }
    let monitor = monitor_status(alerts, &alert.monitor);
    monitor.fired = monitor.fired.saturating_add(1);
}

fn monitor_status<'a>(alerts: &'a mut Alerts, name: &str) -> &'a mut MonitorStatus {
    let at = alerts.monitors.iter().position(|monitor| monitor.name == name).unwrap_or_else(|| {
        alerts.monitors.push(MonitorStatus { name: name.to_owned(), ..MonitorStatus::default() });
        alerts.monitors.len() - 1
    });
    &mut alerts.monitors[at]
}

/// Priority of an alert when the list is full. Earlier fields take precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Importance {
    /// Whether the list has no other alert with the same rule and state. Further such alerts don't change the verdict.
    is_unique: bool,
    affects_verdict: bool,
    policy: AlertPolicy,
    is_unresolved: bool,
}

fn importance(alert: &Alert, list: &[Alert]) -> Importance {
    let Alert { monitor, alert: rule, state, policy, .. } = alert;
    let mut similar = list.iter().filter(|it| (&it.monitor, &it.alert, &it.state) == (monitor, rule, state));
    let is_unique = similar.all(|it| std::ptr::eq(it, alert));
    // A resolved alert can still fail its cycle. A pending alert fires on time even if it is not in the list.
    let affects_verdict = *policy != AlertPolicy::Record && *state != AlertState::Pending
        || rule == Reason::MonitorFailed.as_str() && *state == AlertState::Firing;
    Importance { is_unique, affects_verdict, policy: *policy, is_unresolved: *state != AlertState::Resolved }
}

/// Returns whether the list has room for a new alert. If the list is full, removes the least important alert.
fn make_room(list: &mut Vec<Alert>, new: &Alert) -> bool {
    if list.len() < MAX_ALERTS {
        return true;
    }
    let stored = list.iter().map(|alert| (importance(alert, list), alert.resolved_at, Reverse(alert.since)));
    let least = stored.zip(0..).min().filter(|((least, ..), _)| *least < importance(new, list));
    least.map(|(_, at)| list.remove(at)).is_some()
}

/// Monitor that can affect the verdict, but that could not be evaluated for a part of the run.
pub(super) struct MonitorGap {
    /// Whether the gap is half of the run or longer.
    pub is_long: bool,
    pub message: String,
}

/// Returns the gap of the monitor that has failed for the longest time.
pub(super) fn longest_gap(plan: &Plan, status: &RunState) -> Option<MonitorGap> {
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
    let message = format!("monitor {name} could not be evaluated for {share}% of the run: {cause}");
    Some(MonitorGap { is_long: percent >= 50, message })
}

/// Returns the names of the monitors that can fail a cycle, but had no sample in the whole run. A misspelled query looks like this, but so
/// does one that only returns errors.
pub(super) fn without_samples<'a>(plan: &'a Plan, status: &RunState) -> Vec<&'a str> {
    let is_empty = |monitor: &&MonitorPlan| {
        let stored = status.monitors().iter().find(|it| it.name == monitor.name);
        can_fail_cycle(monitor) && stored.is_some_and(|it| !it.has_samples && it.series.is_empty() && it.fired == 0)
    };
    plan.monitors.iter().filter(is_empty).map(|monitor| monitor.name.as_str()).collect()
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
fn failing_since(alerts: &Alerts, monitor: &str) -> Option<DateTime<Utc>> {
    latest_failure(alerts, monitor).filter(|alert| alert.resolved_at.is_none()).map(|alert| alert.since)
}

fn add_failed_time(alerts: &mut Alerts, monitor: &str, period: Range<DateTime<Utc>>) {
    let milliseconds = failed_milliseconds(alerts, monitor, period.clone());
    let status = monitor_status(alerts, monitor);
    status.failed_milliseconds = status.failed_milliseconds.saturating_add(milliseconds);
    status.failed_until = status.failed_until.max(Some(period.end.trunc_subsecs(3)));
}

fn alert_name(alert: &Alert) -> String {
    let subject = if alert.subject.is_empty() { String::new() } else { format!(" ({})", alert.subject) };
    format!("Alert {}/{}{subject}", alert.monitor, alert.alert)
}

pub(super) fn describe_alert(alert: &Alert) -> String {
    format!("{} fired: {}", alert_name(alert), alert.cause)
}

fn update_summary(alerts: &mut Alerts) {
    let firing = count_firing(alerts);
    let total: u32 = alerts.monitors.iter().map(|monitor| monitor.fired).sum();
    let note = if alerts.truncated { " (incomplete)" } else { "" };
    alerts.summary = format!("{firing} firing, {total} in total{note}");
}

/// Returns type, status, reason and message of the condition `Alerting`.
pub(super) fn condition(alerts: &Alerts) -> (&'static str, ConditionStatus, Reason, String) {
    let first = alerts.items.iter().find(|alert| alert.state == AlertState::Firing);
    let message =
        first.map_or_else(|| alerts.summary.clone(), |alert| format!("{}. {}", alerts.summary, describe_alert(alert)));
    match first {
        Some(_) => (condition_type::ALERTING, ConditionStatus::True, Reason::AlertFiring, message),
        None => (condition_type::ALERTING, ConditionStatus::False, Reason::NoAlertsFiring, message),
    }
}

/// Returns the number of firing alerts.
fn count_firing(alerts: &Alerts) -> usize {
    alerts.items.iter().filter(|alert| alert.state == AlertState::Firing).count()
}

/// Returns whether an alert was firing at some time between `from` (exclusive) and `until` (inclusive).
pub fn was_firing_during(alert: &Alert, from: DateTime<Utc>, until: DateTime<Utc>) -> bool {
    alert.fired_at.is_some_and(|at| at <= until) && alert.resolved_at.is_none_or(|at| at > from)
}

/// Returns the failure of a cycle during which an alert with one of these policies fired.
pub(super) fn cycle_failure(
    plan: &Plan,
    section: &SectionStatus,
    status: &RunState,
    policies: &[AlertPolicy],
    now: DateTime<Utc>,
) -> Option<Failure> {
    let alerts = status.alerts.as_ref().filter(|_| section.section == SectionKind::Cycle)?;
    let alert = alerts
        .items
        .iter()
        .find(|alert| policies.contains(&alert.policy) && was_firing_during(alert, section.started_at, now))?;
    Some(Failure {
        reason: Reason::AlertFiring,
        message: text::cut(&describe_alert(alert), text::MESSAGE),
        injection: faults::find_active(plan, section, alert.since, alert.since),
        ..Failure::default()
    })
}

/// Adds the samples up to `until` to the status, so that they survive a restart of the operator.
pub(super) fn store_samples(plan: &Plan, until: DateTime<Utc>, status: &mut RunState, context: &Context<'_>) {
    let Some(alerts) = &mut status.alerts else { return };
    for monitor in &plan.monitors {
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        let stored = monitor_status(alerts, &monitor.name);
        let (series, pods) = samples_until(monitor, stored, Some(observation), until.timestamp_millis());
        stored.series = if series.is_empty() { String::new() } else { series.to_text() };
        stored.has_samples |= !observation.new_series.is_empty() || !observation.new_pods.pods().is_empty();
        stored.pods = pods.to_text();
        stored.series_end = stored.series_end.max(Some(until));
    }
}

/// Stores the samples of a finished section and removes old resolved alerts.
pub(super) fn archive_section(plan: &Plan, until: DateTime<Utc>, status: &mut RunState, context: &Context<'_>) {
    store_samples(plan, until, status, context);
    let Some(alerts) = &mut status.alerts else { return };
    alerts.monitors.iter_mut().for_each(|monitor| monitor.recorded_until = Some(until));
    let resolved = alerts.items.iter().filter(|alert| alert.state == AlertState::Resolved).count();
    let mut excess = resolved.saturating_sub(RECENT_ALERTS);
    alerts.items.retain(|alert| {
        let remove = excess > 0 && alert.state == AlertState::Resolved;
        excess -= usize::from(remove);
        !remove
    });
}

/// Stores the first and the latest number of restarts of each pod. Otherwise, a restart of the operator would lose them.
pub(super) fn store_restarts(monitor: &MonitorPlan, status: &mut RunState, context: &Context<'_>) {
    let (Some(alerts), Some(observation)) = (&mut status.alerts, context.observations.monitors.get(&monitor.name))
    else {
        return;
    };
    let stored = monitor_status(alerts, &monitor.name);
    let mut pods = pod_series(stored, monitor);
    pods.merge_restarts(&observation.pods);
    stored.pods = pods.to_text();
}

/// Returns the samples of the run from the status. Samples that can't be parsed are dropped.
fn run_series(stored: &MonitorStatus, monitor: &MonitorPlan) -> Series {
    Series::from_text(&stored.series, STATUS_BUCKETS)
        .filter(|series| !series.is_empty())
        .unwrap_or_else(|| Series::new(STATUS_BUCKETS, bucket_width(monitor)))
}

/// Returns the samples of each pod from the status.
fn pod_series(stored: &MonitorStatus, monitor: &MonitorPlan) -> PodSeries {
    PodSeries::from_text(&stored.pods, STATUS_BUCKETS, bucket_width(monitor))
}

/// Returns the initial width of the buckets of a monitor in milliseconds.
pub fn bucket_width(monitor: &MonitorPlan) -> u64 {
    u64::try_from(monitor.sample_interval().as_chrono().num_milliseconds()).unwrap_or(1)
}

/// Resolves all alerts of a finished run, because monitors no longer evaluate them.
pub(super) fn resolve_all(status: &mut RunState, context: &mut Context<'_>) {
    if let Some(alerts) = &mut status.alerts {
        alerts.items.retain(|alert| alert.state != AlertState::Pending);
        alerts
            .items
            .iter_mut()
            .filter(|alert| alert.state == AlertState::Firing)
            .for_each(|it| resolve_alert(it, context));
        update_summary(alerts);
    }
}

/// Returns whether a cycle whose phases finished at `finished_at` must wait for a monitor that affects the verdict. Such a monitor
/// needs an evaluation since the operator started. If it watches objects, it must also have read them after the last step.
pub(super) fn awaits_evaluation(
    plan: &Plan,
    roles: &BTreeMap<String, String>,
    finished_at: DateTime<Utc>,
    context: &mut Context<'_>,
) -> bool {
    let is_awaited = |monitor: &&MonitorPlan| can_fail_cycle(monitor) || monitor.is_checked && monitor.is_watching();
    awaits_any(plan.monitors.iter().filter(is_awaited), roles, finished_at, context)
}

/// Returns whether conditions must wait for a monitor of objects that has not been evaluated since `due_at`.
pub(super) fn delays_conditions<'a>(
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
pub(super) fn find_failure<'a>(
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
    if clusters::may_be_behind(&name, at, context) {
        return true;
    }
    let cluster = context.observations.clusters.get(&name);
    let caught_up_at = cluster.and_then(|it| Some(it.outages.latest()?.end + CATCH_UP_TIME));
    let times = [cluster.and_then(|it| it.checked_at), caught_up_at].into_iter().flatten();
    request_evaluation(&monitor.name, times.filter(|time| *time <= context.now).fold(at, Ord::max), context)
}

/// Requests an evaluation of a monitor, unless one has started since `at`. Returns whether it has requested one.
fn request_evaluation(monitor: &str, at: DateTime<Utc>, context: &mut Context<'_>) -> bool {
    let read_at = context.observations.monitors.get(monitor).and_then(|it| it.read_at);
    let is_behind = read_at.is_some_and(|read_at| read_at < at && at <= context.now);
    if is_behind {
        context.request(Effect::EvaluateMonitor(monitor.to_owned(), at));
    }
    is_behind
}

fn affects_verdict(monitor: &MonitorPlan) -> bool {
    monitor.is_checked || can_fail_cycle(monitor)
}

fn can_fail_cycle(monitor: &MonitorPlan) -> bool {
    monitor.rules.iter().any(|rule| rule.policy != AlertPolicy::Record)
}

/// Returns whether a firing alert that would fail the next cycle may already have ended: while the operator was down, or since the
/// last evaluation. The next evaluation decides that.
pub(super) fn needs_evaluation(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) -> bool {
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
