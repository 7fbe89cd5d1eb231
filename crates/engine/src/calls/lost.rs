//! Finds busy connections that no pod has opened again, although the load is normal. A pool that has only shrunk keeps its traffic.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Window, count, fault_steps, has_had_network_fault, running, share_of_work, usual};
use crate::Context;
use soak_api::{
    RunState,
    checkpoint::{SectionStatus, UsualCalls, UsualTraffic},
    findings::{ExperimentKind, LostConnections},
};
use soak_plan::{
    Plan,
    monitor::{ContainerReadings, MonitorObservation},
};

/// Time after the last fault in which a client can still wait before it connects again.
const BACK_OFF_TIME: TimeDelta = TimeDelta::seconds(60);
/// Time whose samples prove a loss, and that whose samples make the run wait for such a proof.
const PROOF_TIME: TimeDelta = TimeDelta::seconds(35);
const SUSPICION_TIME: TimeDelta = TimeDelta::seconds(12);
/// Time by which the ticks of a load that sends can be late.
const TICK_DELAY: TimeDelta = TimeDelta::seconds(10);
/// Maximum number of losses that the status keeps.
const MAX_LOSSES: usize = 4;

/// Returns the number of dependencies whose connections are missing now, without a proof that they stay lost.
pub(crate) fn count_suspects(
    monitor: &str,
    status: &RunState,
    section: &SectionStatus,
    observation: Option<&MonitorObservation>,
) -> usize {
    let Some((usual, observation)) = usual::find(status, monitor).zip(observation) else { return 0 };
    let Some(now) = observation.read_at else { return 0 };
    let proven = status.incidents.as_ref().map_or(&[][..], |incidents| &incidents.lost_connections);
    let open = usual.dependencies.keys().filter(|name| proven.iter().all(|loss| loss.dependency != **name));
    open.filter(|name| find_remaining(name, usual, observation, now - SUSPICION_TIME, Some(section)).is_some()).count()
}

/// Stores the losses that have lasted for a minute without faults, and withdraws those whose connections have returned.
pub(crate) fn store(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let (now, from) = (context.now, context.now - PROOF_TIME);
    let section = status.current_section.as_ref();
    let is_calm = fault_steps(section).all(|(_, step)| step.finished_at.is_some_and(|end| end + BACK_OFF_TIME <= now));
    let has_normal_loads = status.loads.iter().all(|load| {
        load.health.as_ref().is_some_and(|health| {
            health.healthy_since.is_some_and(|since| since <= from.timestamp_millis())
                && health.judged_until >= (now - TICK_DELAY).timestamp_millis()
        })
    });
    let mut all = status.incidents.as_ref().map_or_default(|incidents| incidents.lost_connections.clone());
    for monitor in &plan.monitors {
        let Some((usual, observation)) =
            usual::find(status, &monitor.name).zip(context.observations.monitors.get(&monitor.name))
        else {
            continue;
        };
        all.retain(|loss| !has_returned(loss, usual, observation, from));
        for (name, traffic) in usual.dependencies.iter().filter(|_| is_calm && has_normal_loads) {
            if all.len() < MAX_LOSSES && all.iter().all(|known| known.dependency != *name) {
                let after = find_remaining(name, usual, observation, from, section);
                all.extend(after.and_then(|after| describe(name, *traffic, after, observation, section)));
            }
        }
    }
    if !all.is_empty() || status.incidents.is_some() {
        status.incidents.get_or_insert_default().lost_connections = all;
    }
}

/// Returns the containers whose pods have had a fault of the network in a section.
fn affected<'a>(observation: &'a MonitorObservation, section: Option<&SectionStatus>) -> Vec<&'a ContainerReadings> {
    running(observation).filter(|container| has_had_network_fault(container, section)).collect()
}

/// Returns the largest number of busy connections since a time, if each affected pod lacks both some of them and their traffic.
fn find_remaining(
    dependency: &str,
    usual: &UsualCalls,
    observation: &MonitorObservation,
    from: DateTime<Utc>,
    section: Option<&SectionStatus>,
) -> Option<u32> {
    let (traffic, share) =
        (*usual.dependencies.get(dependency).filter(|_| usual.is_final)?, share_of_work(usual, observation));
    let remaining = affected(observation, section).into_iter().map(|container| {
        let window = Window::new(container, from, DateTime::<Utc>::MAX_UTC)?;
        // A pool needs fewer of its connections and fewer checks of them when requests get faster, but it keeps them open.
        let (open, busy) = (window.most(dependency, |it| it.open), window.most(dependency, |it| it.busy));
        (open < traffic.busy && !window.has_traffic(dependency, traffic, share)).then_some(busy)
    });
    remaining.collect::<Option<Vec<u32>>>()?.into_iter().max()
}

/// Returns whether the connections of a loss are back, or their traffic. A pool can shrink while the load is low.
fn has_returned(
    loss: &LostConnections,
    usual: &UsualCalls,
    observation: &MonitorObservation,
    from: DateTime<Utc>,
) -> bool {
    let container = running(observation).find(|container| container.inspection.id == loss.inspection);
    let window = container.and_then(|container| Window::new(container, from, DateTime::<Utc>::MAX_UTC));
    let Some(window) = window else { return false };
    let has_traffic = |it: &UsualTraffic| window.has_traffic(&loss.dependency, *it, share_of_work(usual, observation));
    window.most(&loss.dependency, |it| it.busy) >= loss.before
        || usual.dependencies.get(&loss.dependency).is_some_and(has_traffic)
}

/// Returns a loss, if a fault of the network was active when the connections ended.
fn describe(
    dependency: &str,
    usual: UsualTraffic,
    after: u32,
    observation: &MonitorObservation,
    section: Option<&SectionStatus>,
) -> Option<LostConnections> {
    let container = *affected(observation, section).first()?;
    let last = container.readings.calls().rfind(|sample| count(sample, dependency).busy >= usual.busy)?;
    let since = DateTime::from_timestamp_millis(container.readings.operator_time(last.from))?;
    let mut faults =
        fault_steps(section).filter(|(_, step)| step.experiment().kind.is_some_and(ExperimentKind::is_of_network));
    let (phase, step) = faults.find(|(_, step)| step.finished_at >= Some(since))?;
    Some(LostConnections {
        dependency: dependency.into(),
        before: usual.busy,
        after,
        fault: format!("{phase}/{}", step.name),
        since,
        inspection: container.inspection.id.clone(),
    })
}
