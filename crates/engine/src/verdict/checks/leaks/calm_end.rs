//! Calm time after the last cycle. A resource that a timeout releases a minute after a fault is no leak.

use chrono::{DateTime, Utc};

use super::{
    judge::{Finding, Judgment, judge},
    merge,
    residues::{calm_time, find_ledger, has_suspect, needs_calm_time},
};
use crate::Context;
use soak_api::{
    RunState,
    checkpoint::{MonitorStatus, Residues, Resource},
    spec::monitor::PodLeaksMonitor,
};
use soak_plan::{
    Plan,
    monitor::{MonitorObservation, MonitorPlan, Source},
};

/// Returns whether the verdict must wait, because a calm time can still prove or rule out a residue.
pub(crate) fn delays_verdict(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) -> bool {
    let have_loads_ended = status.loads.iter().any(|load| load.is_over);
    for stored in status.alerts.iter_mut().flat_map(|alerts| &mut alerts.monitors) {
        let Some(monitor) = plan.monitors.iter().find(|it| it.name == stored.name) else { continue };
        let mut until = find_end(monitor, stored, context.observations.monitors.get(&monitor.name), context);
        until.take_if(|until| have_loads_ended || context.has_reached(*until));
        if let Some(residues) = &mut stored.residues {
            residues.calm_until = until;
        }
        if until.is_some() {
            context.wake(context.now + monitor.interval.as_chrono());
        }
    }
    awaited_until(status).is_some()
}

/// Returns the end of the calm time for which the verdict waits.
pub(crate) fn awaited_until(status: &RunState) -> Option<DateTime<Utc>> {
    status.monitors().iter().filter_map(|monitor| monitor.residues.as_ref()?.calm_until).max()
}

/// Returns the time until which a monitor needs calm readings, or `None` if nothing is open.
fn find_end(
    monitor: &MonitorPlan,
    stored: &MonitorStatus,
    observation: Option<&MonitorObservation>,
    context: &Context<'_>,
) -> Option<DateTime<Utc>> {
    let Source::PodLeaks(fields) = &monitor.source else { return None };
    if !monitor.searches_residues() {
        return None;
    }
    let residues = stored.residues.as_deref()?;
    let containers = observation.map_or(&[][..], |it| &it.inspections.readings);
    // The last reading of a heap can be a few intervals old, and after a restart of the operator the logs must be read again.
    let margin = monitor.interval.as_chrono() * 3;
    let reread_at = context.resumed_at().map(|at| at + margin);
    let is_rereading = reread_at.is_some_and(|at| context.now < at);
    let is_running = |id: &str| is_rereading || containers.iter().any(|it| it.inspection.id == id && !it.have_ended);
    let has_open_residue = residues.ledgers.iter().any(|ledger| has_suspect(ledger) && is_running(&ledger.inspection));
    let has_open_growth = || count_open_growths(stored, observation, fields, residues, is_running) > 0;
    let end = residues.faults.last()?.finished_at + calm_time(fields) + margin;
    (has_open_residue || has_open_growth()).then(|| reread_at.map_or(end, |at| at.max(end)))
}

/// Returns the number of resources of running containers about which a calm time can still decide.
pub(crate) fn count_suspects(
    monitor: &MonitorPlan,
    status: &RunState,
    observation: Option<&MonitorObservation>,
) -> usize {
    let stored = super::stored(monitor, status);
    let (Source::PodLeaks(fields), Some(residues)) = (&monitor.source, stored.residues.as_deref()) else { return 0 };
    // After a restart of the operator, a container can be running although its log hasn't arrived yet.
    let containers = observation.map_or(&[][..], |it| &it.inspections.readings);
    let is_running = |id: &str| !containers.iter().any(|it| it.inspection.id == id && it.have_ended);
    let ledgers = residues.ledgers.iter().filter(|it| is_running(&it.inspection) && needs_calm_time(it, fields));
    ledgers.count() + count_open_growths(stored, observation, fields, residues, is_running)
}

/// Returns the number of resources whose growth the faults can explain.
fn count_open_growths(
    stored: &MonitorStatus,
    observation: Option<&MonitorObservation>,
    fields: &PodLeaksMonitor,
    residues: &Residues,
    is_running: impl Fn(&str) -> bool,
) -> usize {
    let is_open = |finding: &&Finding<'_>| {
        let (id, resource) = (&finding.inspection.id, &finding.series.resource);
        let is_open = finding.judgment == Judgment::Undecided
            || finding.judgment == Judgment::Leak && *resource == Resource::Memory;
        is_open && is_running(id) && find_ledger(residues, id, resource).is_some()
    };
    judge(&merge(stored, observation), fields, residues).iter().filter(is_open).count()
}
