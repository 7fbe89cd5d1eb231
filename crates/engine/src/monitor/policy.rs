//! Policy of an alert. Without one in the spec, it depends on whether a fault of the run explains the alert.

use chrono::{DateTime, Utc};

use crate::crashes;
use soak_api::{
    RunState,
    checkpoint::{Alerts, Episode},
    spec::monitor::AlertPolicy,
};
use soak_plan::monitor::{MonitorPlan, RulePlan};

/// Milliseconds after the step of a fault in which it can still cause an alert.
const AFTERMATH: i64 = 10_000;
/// Milliseconds for which an alert can outlast its cause. `podHealth` reports an OOM kill for a minute.
const ALERT_DELAY: i64 = 70_000;
/// Maximum wait of the kubelet before a restart, in milliseconds. Below it, the wait is about as long as the crash loop so far.
const MAX_BACKOFF: i64 = 300_000;

/// Returns the policy of an alert whose condition has been true between two times.
pub(super) fn find(
    monitor: &MonitorPlan,
    rule: &RulePlan,
    since: DateTime<Utc>,
    until: DateTime<Utc>,
    subject: &str,
    alerts: &Alerts,
    status: &RunState,
) -> AlertPolicy {
    let stored = alerts.monitors.iter().find(|it| it.name == monitor.name);
    if stored.is_some_and(|it| crashes::explains_alert(&it.restarts, subject, since, until)) {
        return AlertPolicy::Record;
    }
    if !monitor.has_default_policy {
        return rule.policy;
    }
    let mut faults = status.checks.iter().flat_map(|checks| &checks.episodes).filter(|it| it.step.is_some());
    let had_record = !status.monitors_with_default_policy.contains(&monitor.name);
    if had_record || faults.any(|fault| explains(fault, since.timestamp_millis(), until.timestamp_millis())) {
        return AlertPolicy::Record;
    }
    rule.policy
}

/// Returns whether a condition has started with a fault, and has not outlasted it for longer than a healthy pod needs.
fn explains(fault: &Episode, since: i64, until: i64) -> bool {
    let Some(end) = fault.until else { return fault.from <= since };
    let backoff = (end - fault.from).min(MAX_BACKOFF);
    (fault.from..=end + AFTERMATH).contains(&since) && until <= end + ALERT_DELAY + backoff
}
