//! Samples of monitors in the status, and their summary for expressions.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::monitor_status;
use crate::{Context, calls, verdict::checks::leaks};
use soak_analysis::{Bucket, Series};
use soak_api::{
    Reason, RunState,
    checkpoint::{AlertState, MonitorStatus, RECENT_ALERTS, SectionStatus},
};
use soak_plan::{
    Observations, Plan,
    monitor::{MonitorObservation, MonitorPlan, PodSeries},
    run::PhasePlan,
};

/// Number of buckets for the samples of a monitor in the status.
pub const STATUS_BUCKETS: usize = 24;
/// Number of inspections of a monitor in the status.
const STATUS_INSPECTIONS: usize = 2;

/// Returns the variable `monitors` of `when` and `assert`, with a summary of the samples since the start of the run.
pub(crate) fn variable(
    plan: &Plan,
    phase: Option<&PhasePlan>,
    status: &RunState,
    section: &SectionStatus,
    observations: &Observations,
) -> Value {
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
        // The count takes long, and a phase needs its variables in each decision.
        if phase.is_none_or(|phase| phase.conditions().any(|condition| monitor.is_read_by(condition))) {
            let observation = observations.monitors.get(&monitor.name);
            let residues = leaks::calm_end::count_suspects(monitor, status, observation);
            summary["suspects"] =
                (residues + calls::lost::count_suspects(&monitor.name, status, section, observation)).into();
            summary["sparedDependencies"] = calls::spared::count_dependencies(section, observation).into();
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

/// Adds the samples up to `until` to the status, so that they survive a restart of the operator.
pub(crate) fn store_samples(plan: &Plan, until: DateTime<Utc>, status: &mut RunState, context: &Context<'_>) {
    let Some(alerts) = &mut status.alerts else { return };
    for monitor in &plan.monitors {
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        let stored = monitor_status(alerts, &monitor.name);
        let (series, pods) = samples_until(monitor, stored, Some(observation), until.timestamp_millis());
        stored.series = if series.is_empty() { String::new() } else { series.to_text() };
        stored.has_samples |= !observation.new_series.is_empty() || !observation.new_pods.pods().is_empty();
        stored.has_subjects = stored.has_subjects.max(observation.has_subjects);
        stored.pods = pods.to_text();
        stored.inspections = leaks::select(monitor, stored, Some(observation), STATUS_INSPECTIONS);
        stored.series_end = stored.series_end.max(Some(until));
    }
}

/// Stores the samples of a finished section and removes old resolved alerts.
pub(crate) fn archive_section(plan: &Plan, until: DateTime<Utc>, status: &mut RunState, context: &Context<'_>) {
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
pub(crate) fn store_restarts(monitor: &MonitorPlan, status: &mut RunState, context: &Context<'_>) {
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
pub(super) fn run_series(stored: &MonitorStatus, monitor: &MonitorPlan) -> Series {
    Series::from_text(&stored.series, STATUS_BUCKETS)
        .filter(|series| !series.is_empty())
        .unwrap_or_else(|| Series::new(STATUS_BUCKETS, bucket_width(monitor)))
}

/// Returns the samples of each pod from the status.
pub(super) fn pod_series(stored: &MonitorStatus, monitor: &MonitorPlan) -> PodSeries {
    PodSeries::from_text(&stored.pods, STATUS_BUCKETS, bucket_width(monitor))
}

/// Returns the initial width of the buckets of a monitor in milliseconds.
pub fn bucket_width(monitor: &MonitorPlan) -> u64 {
    u64::try_from(monitor.sample_interval().as_chrono().num_milliseconds()).unwrap_or(1)
}
