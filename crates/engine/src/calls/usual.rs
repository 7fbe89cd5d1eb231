//! Learns the traffic that the pods have had throughout the calm time before a fault.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{Window, fault_steps, running};
use crate::{Context, monitor::monitor_status};
use soak_api::{
    RunState,
    checkpoint::{Runtime, UsualCalls, UsualTraffic},
    findings::ExperimentKind,
};
use soak_plan::{
    Plan,
    monitor::{ContainerReadings, MonitorObservation},
};

/// Half of the time that shows what is usual. A dependency needs traffic in both, as a heartbeat every 30 s gives it.
const HALF: TimeDelta = TimeDelta::seconds(45);
/// Maximum number of dependencies that the status keeps.
const MAX_DEPENDENCIES: usize = 12;

/// Returns what a monitor has learned.
pub(super) fn find<'a>(status: &'a RunState, monitor: &str) -> Option<&'a UsualCalls> {
    status.monitors().iter().find(|it| it.name == monitor)?.usual_calls.as_deref()
}

/// Stores the traffic before a fault that has started. After the first fault of the network, connections may be missing for good.
pub(crate) fn store(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let section = status.current_section.as_ref();
    let live = fault_steps(section).find(|(_, step)| step.state.is_live());
    let Some((until, kind)) = live.and_then(|(_, step)| Some((step.started_at?, step.experiment().kind))) else {
        return;
    };
    let is_final = kind.is_some_and(ExperimentKind::is_of_network);
    let is_calm = fault_steps(section).all(|(_, step)| step.finished_at.is_none_or(|end| end <= until - HALF * 2));
    for monitor in plan.monitors.iter().filter(|monitor| monitor.finds_leaks()) {
        let (Some(observation), Some(alerts)) = (context.observations.monitors.get(&monitor.name), &mut status.alerts)
        else {
            continue;
        };
        match &mut monitor_status(alerts, &monitor.name).usual_calls {
            Some(known) if known.is_final || known.until == until => continue,
            Some(known) if !is_calm => known.is_final = is_final,
            stored => {
                let new = measure(observation, until).map(|dependencies| {
                    let pods = observation.inspections.serving_pods.try_into().unwrap_or(u32::MAX);
                    Box::new(UsualCalls { until, is_final, pods, dependencies })
                });
                *stored = new.or(stored.take());
            }
        }
        if let Some(container) = running(observation).find(|it| it.readings.calls().next().is_some()) {
            let known = &mut status.incidents.get_or_insert_default().runtime;
            if known.is_none_or(|runtime| runtime == Runtime::Other) {
                *known = Some(container.inspection.runtime);
            }
        }
    }
}

/// Returns the traffic of the dependencies that each pod has called in both halves of the time, or `None` without samples.
fn measure(observation: &MonitorObservation, until: DateTime<Utc>) -> Option<BTreeMap<String, UsualTraffic>> {
    let halves = |container: &ContainerReadings| {
        let windows = [until - HALF, until].map(|end| Window::new(container, end - HALF, end));
        windows.into_iter().flatten().map(|window| window.traffic()).collect::<Vec<_>>()
    };
    let common = running(observation).flat_map(halves).reduce(|mut common, other| {
        common.retain(|name, own| {
            let Some(other) = other.get(name) else { return false };
            (own.busy, own.peak) = (own.busy.min(other.busy), own.peak.max(other.peak));
            own.packets_per_second = own.packets_per_second.min(other.packets_per_second);
            true
        });
        common
    });
    Some(common?.into_iter().take(MAX_DEPENDENCIES).collect())
}
