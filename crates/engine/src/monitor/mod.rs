//! State of alerts and their effect on cycles and the run.
//!
//! The controller evaluates the monitors and passes the results as [`MonitorObservation`]. Each combination of rule and subject has
//! at most one unresolved alert. As in Prometheus, an alert is pending until its condition has been true for `for`, and continues to
//! fire for `keepFiringFor`. While the evaluation of a monitor fails, its alerts do not change.
//!
//! This folder may use the time, and can end the run.

pub(crate) mod builds;
mod freshness;
mod gaps;
pub(crate) mod lifecycle;
mod policy;
mod restarts;
mod samples;

#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap};

use chrono::{DateTime, SubsecRound, Utc};
use serde_json::json;

use super::Context;
use crate::{busy_node, calls, faults, roles, signals, time::outages, verdict::checks::leaks};
use freshness::request_evaluation;
use gaps::{add_failed_time, failing_since, measure_downtime};
use soak_api::{
    ConditionStatus, Reason, RunState, SoakRun,
    checkpoint::{Alert, AlertState, Alerts, Cause, Failure, MAX_ALERTS, MonitorStatus, SectionKind, SectionStatus},
    names::{condition_type, event},
    spec::monitor::AlertPolicy,
    text,
};
use soak_expr::Scope;
use soak_plan::{
    ObjectEventType, Plan,
    monitor::{ActiveCondition, MonitorObservation, MonitorPlan, RulePlan},
    protocol::observations::CATCH_UP_TIME,
};

pub use crate::verdict::checks::episodes::ignored_times;
pub use restarts::restarts;
pub use samples::{STATUS_BUCKETS, bucket_width, observed_until, samples};

pub(super) use samples::{archive_section, store_restarts, store_samples, variable};

pub(super) use gaps::{MAX_RENEWAL_INTERVAL, longest_gap, without_pods, without_samples};

pub(super) use freshness::{awaits_evaluation, delays_conditions, find_failure, needs_evaluation};

/// Returns the variables that the expressions of all monitors can use.
pub fn scope(plan: &Plan, run: &SoakRun, attempt: u32) -> Scope {
    let metadata = &run.metadata;
    let run = json!({"name": metadata.name, "namespace": metadata.namespace, "uid": metadata.uid, "attempt": attempt});
    Scope::new().with("run", run).with("params", json!(plan.parameters))
}

/// Returns the name of the cluster that a monitor observes. `None` stands for the operator's cluster.
pub fn resolve_cluster(monitor: &MonitorPlan, roles: &BTreeMap<String, String>) -> Option<String> {
    monitor.cluster.as_deref().map(|name| roles::resolve_role(name, roles))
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
        restarts::store(&monitor.name, observation, &mut alerts, context);
        update_alerts(monitor, observation, status, &mut alerts, context);
    }
    let now = context.now;
    let sent = [&context.observations.signals[..], &alerts.signals].concat();
    let counts = |alert: &&Alert| signals::find_for_alert(plan, &sent, alert, now).is_none();
    let firing = alerts.items.iter().filter(|alert| alert.state == AlertState::Firing).filter(counts);
    for (policy, reason) in [(AlertPolicy::Abort, Reason::Aborted), (AlertPolicy::Invalidate, Reason::Inconclusive)] {
        if let Some(alert) = firing.clone().find(|alert| alert.policy == policy) {
            crate::terminate_for(as_cause(alert), status, reason, &describe_alert(alert), context);
        }
    }
    // An alert that has fired for an ended condition must be resolved before the next cycle starts.
    for (monitor, observation) in observed.clone().filter(|(_, it)| !it.ended_conditions.is_empty()) {
        update_alerts(monitor, observation, status, &mut alerts, context);
    }
    let failing = alerts.items.iter().filter(|alert| alert.policy == AlertPolicy::FailRun && alert.fired_at.is_some());
    if alerts.failure.is_none()
        && let Some(alert) = failing
            .filter(counts)
            .filter(|it| !busy_node::explains_alert(&alerts, it))
            .min_by_key(|alert| alert.fired_at)
    {
        alerts.failure = Some(describe_alert(alert));
        alerts.failure_cause = as_cause(alert);
    }
    for (monitor, observation) in observed {
        note_obstacle(monitor, observation, &mut alerts, context);
        if monitor.finds_leaks() {
            // The residues of the first fault need a place.
            monitor_status(&mut alerts, &monitor.name);
        }
    }
    update_summary(&mut alerts);
    status.alerts = Some(alerts);
    signals::store(status, context);
    if status.termination.is_none() {
        lifecycle::store(plan, status, context);
        calls::usual::store(plan, status, context);
        calls::lost::store(plan, status, context);
    }
}

/// Tells the user at once, and only once, that a `podLeaks` monitor can't measure a resource.
fn note_obstacle(
    monitor: &MonitorPlan,
    observation: &MonitorObservation,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    let is_known = alerts.monitors.iter().any(|it| it.name == monitor.name && it.obstacle.is_some());
    if !is_known && let Some(obstacle) = leaks::find_obstacle(monitor, observation) {
        let message = text::cut(&format!("Monitor {} has {obstacle}", monitor.name), 2 * text::MESSAGE);
        context.emit_event(ObjectEventType::Warning, event::MEASUREMENT_IMPOSSIBLE, &message);
        monitor_status(alerts, &monitor.name).obstacle = Some(message);
    }
}

/// Returns the time since which a monitor counts as failing, given that of its error.
fn find_start_of_failure(
    monitor: &MonitorPlan,
    since: DateTime<Utc>,
    roles: &BTreeMap<String, String>,
    context: &Context<'_>,
) -> DateTime<Utc> {
    // A monitor fails only after the operator has noticed that its cluster hangs.
    let cluster = resolve_cluster(monitor, roles).and_then(|name| context.observations.unreachable_cluster(&name));
    let outage_at = cluster.and_then(|cluster| cluster.outages.latest()).map_or(since, |outage| outage.start);
    let since = outage_at.trunc_subsecs(3).clamp(since - outages::MAX_DETECTION_TIME, since);
    // The monitor needs time to recover from an outage of the operator's API server.
    context.observations.outages.ended_at().map_or(since, |at| since.max(at.min(context.now).trunc_subsecs(3)))
}

/// Returns the index of the rule and the subject of each condition that is true. The last rule is about the monitor itself.
fn find_active_conditions(
    monitor: &MonitorPlan,
    observation: &MonitorObservation,
    status: &RunState,
    context: &Context<'_>,
) -> Vec<(usize, String, ActiveCondition)> {
    let (roles, monitor_failed) = (&status.roles, monitor.rules.len() - 1);
    let mut active = Vec::new();
    if let Some((since, cause)) = &observation.error {
        let since = find_start_of_failure(monitor, *since, roles, context);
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
    active
}

fn update_alerts(
    monitor: &MonitorPlan,
    observation: &MonitorObservation,
    status: &RunState,
    alerts: &mut Alerts,
    context: &mut Context<'_>,
) {
    let (roles, monitor_failed) = (&status.roles, monitor.rules.len() - 1);
    let mut active = find_active_conditions(monitor, observation, status, context);
    let cluster =
        if monitor.is_watching() { resolve_cluster(monitor, roles).unwrap_or_default() } else { String::new() };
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
        if let Some(it) = &condition {
            alert.policy = alert.policy.max(policy::find(
                monitor,
                &monitor.rules[index],
                alert.since,
                it.until,
                &alert.subject,
                alerts,
                status,
            ));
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
        if index == monitor_failed
            && let Some(end) = alert.resolved_at
        {
            add_failed_time(alerts, &monitor.name, alert.since..end);
        }
    }
    // A monitor doesn't fail during a short outage of its cluster, but it can miss changes.
    let outage = context.observations.clusters.get(&cluster).and_then(|cluster| cluster.outages.latest().cloned());
    if let Some(outage) = outage
        && observation.error.is_none()
    {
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
        let policy = policy::find(monitor, rule, it.since, it.until, &subject, alerts, status);
        let alert = Alert {
            monitor: monitor.name.clone(),
            alert: rule.name.clone(),
            subject,
            severity: rule.severity,
            policy,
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
    if due_times.any(|at| outages::may_be_behind(cluster, at, context)) {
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
                && !outages::may_be_behind(cluster, due_at, context)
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
    let monitor = monitor_status(alerts, &alert.monitor);
    monitor.fired = monitor.fired.saturating_add(1);
}

pub(crate) fn monitor_status<'a>(alerts: &'a mut Alerts, name: &str) -> &'a mut MonitorStatus {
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

fn as_cause(alert: &Alert) -> Cause {
    Cause::Alert { monitor: alert.monitor.clone(), alert: alert.alert.clone() }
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
    if section.section != SectionKind::Cycle {
        return None;
    }
    let alerts = status.alerts.as_ref()?;
    let has_fired =
        |alert: &&Alert| policies.contains(&alert.policy) && was_firing_during(alert, section.started_at, now);
    let fired = alerts.items.iter().filter(has_fired);
    let with_signals = fired.map(|alert| (alert, signals::find_for_alert(plan, &alerts.signals, alert, now)));
    let (alert, signal) = with_signals.min_by_key(|(_, signal)| signal.is_some())?;
    if let Some(signal) = signal {
        return Some(signals::excuse(signal, &describe_alert(alert)));
    }
    Some(Failure {
        reason: Reason::AlertFiring,
        message: text::cut(&describe_alert(alert), text::MESSAGE),
        cause: as_cause(alert).into(),
        injection: faults::find_active(plan, section, alert.since, alert.since),
        ..Failure::default()
    })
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

fn affects_verdict(monitor: &MonitorPlan) -> bool {
    monitor.is_checked || can_fail_cycle(monitor)
}

fn can_fail_cycle(monitor: &MonitorPlan) -> bool {
    monitor.rules.iter().any(|rule| rule.policy != AlertPolicy::Record)
}
