//! Resources that faults leave behind. A fault leaves a residue if a resource is higher after the recovery than before the fault, by a
//! similar amount each time, and stays there.
//!
//! [`faults`] notes each fault that has ended, [`ledger`] divides the readings of each container among the faults and the calm time,
//! [`releases`] follows each rise, and [`judge`] decides. This folder may use the readings of inspectors and the totals of loads.

mod caches;
mod faults;
mod judge;
mod ledger;
mod releases;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use chrono::{DateTime, TimeDelta, Utc};

use crate::Context;
use soak_api::{
    Duration, RunState,
    checkpoint::{
        EndedFault, Inspection, Ledger, LoadStatus, MonitorStatus, Residues, Resource, SectionStatus, StepStatus,
    },
    spec::monitor::PodLeaksMonitor,
};
use soak_plan::{
    Plan,
    monitor::{ContainerReadings, MonitorObservation, MonitorPlan, Source},
    run::StepPlan,
};

pub(super) use judge::{Step, describe_growing_class, find, find_step, has_suspect, needs_calm_time, settle_proven};

/// Go closes idle connections after 90 seconds, and most other runtimes release connections and threads after 60.
const DEFAULT_CALM_TIME: Duration = Duration::from_secs(100);
/// Time after which calm readings are added. Each change of a ledger costs a status write.
const CALM_DELAY: TimeDelta = TimeDelta::minutes(1);
/// Maximum number of residues of a monitor.
const MAX_RESIDUES: usize = 192;

/// Returns the time within which a healthy program releases what a fault has taken.
pub(super) fn calm_time(monitor: &PodLeaksMonitor) -> TimeDelta {
    monitor.residues.as_ref().and_then(|it| it.calm_time).unwrap_or(DEFAULT_CALM_TIME).as_chrono()
}

/// Returns the shortest time without faults that shows what ordinary requests leave.
pub(super) fn min_calm_seconds(monitor: &PodLeaksMonitor) -> f64 {
    calm_time(monitor).as_seconds_f64() / 2.0
}

/// Returns the ledger of a resource of a container, if that has had a fault.
pub(super) fn find_ledger<'a>(residues: &'a Residues, inspection: &str, resource: &Resource) -> Option<&'a Ledger> {
    residues.ledgers.iter().find(|it| it.inspection == inspection && it.resource == *resource)
}

/// Adds the faults that have ended, and the new readings of all `podLeaks` monitors. Returns whether the first fault that breaks the
/// connections of the oldest pod has started in an adaptive run, so that the findings until then are certain.
pub(crate) fn advance(plan: &Plan, status: &mut RunState, context: &Context<'_>) -> bool {
    if !plan.finds_leaks() {
        return false;
    }
    let section = status.current_section.as_ref();
    let steps = section.map_or_default(|section| faults::find_steps(plan, section));
    let monitors = status.alerts.iter_mut().flat_map(|alerts| &mut alerts.monitors);
    let mut are_certain = false;
    for stored in monitors.filter(|it| it.residues.is_some() || !steps.is_empty()) {
        let Some(monitor) = plan.monitors.iter().find(|it| it.name == stored.name) else { continue };
        let Source::PodLeaks(fields) = &monitor.source else { continue };
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        if stored.residues.is_none() {
            let early_leak = fields.residues.as_ref().and_then(|_| super::find_leaking(fields, stored, observation));
            stored.residues = Some(Box::new(Residues { early_leak, ..Residues::default() }));
        }
        let MonitorStatus { residues: Some(residues), inspections, old_images, .. } = stored else { continue };
        let containers = &observation.inspections.readings;
        if let Some(section) = section {
            faults::note(residues, &steps, containers, section.started_at);
        }
        let is_first_break = fields.residues.is_some()
            && residues.unbroken_hours.is_none()
            && steps.iter().any(faults::FaultStep::breaks_all_connections)
            && faults::has_adaptive_break(plan);
        let is_judged = is_first_break
            || residues.calm_until.is_some()
            || section.is_some_and(|it| it.outcome.is_some() || waits_for(monitor, plan, it));
        let situation = Situation {
            monitor: fields,
            active_since: faults::active_since(&steps),
            calm_delay: if is_judged { TimeDelta::zero() } else { CALM_DELAY },
            requests_per_second: requests_per_second(&status.loads),
        };
        for container in containers.iter().filter(|container| container.inspection.is_judged(old_images)) {
            situation.add_readings(residues, container);
        }
        drop_unneeded(residues, inspections, observation);
        if is_first_break {
            super::keep_findings(monitor, stored, observation);
            are_certain = true;
        }
    }
    are_certain
}

/// Returns whether a `sleep` step lasts until a monitor has decided.
fn waits_for(monitor: &MonitorPlan, plan: &Plan, section: &SectionStatus) -> bool {
    let Some(phase) = section.phases.last() else { return false };
    let live = phase.steps.iter().filter(|step| step.state.is_live());
    let mut conditions = live.filter_map(|step| plan.step(section.section, &phase.name, &step.name)?.until.as_ref());
    conditions.any(|condition| monitor.is_read_by(condition))
}

/// Returns whether the same resource of a pod has risen with each occurrence of the fault that a step has just ended, or whether that isn't
/// known. `name` has the form `PHASE/STEP`.
pub(crate) fn has_left_something(
    plan: &StepPlan,
    name: &str,
    step: &StepStatus,
    status: &RunState,
    context: &Context<'_>,
) -> bool {
    plan.residue_monitors.iter().any(|monitor| {
        let residues = status.monitors().iter().find(|it| it.name == *monitor).and_then(|it| it.residues.as_deref());
        let Some((residues, observation)) = residues.zip(context.observations.monitors.get(monitor)) else {
            return true;
        };
        let is_latest = |fault: &&EndedFault| fault.step == name && Some(fault.finished_at) == step.finished_at;
        let Some(fault) = residues.faults.iter().rfind(is_latest) else { return true };
        let first = residues.faults.iter().find(|fault| fault.step == name).unwrap_or(fault);
        let mut containers = observation.inspections.readings.iter();
        fault.is_complete
            && containers.any(|container| {
                let is_affected = !container.have_ended && fault.affects(&container.inspection.pod);
                let mut ledgers = residues.ledgers.iter().filter(|it| it.inspection == container.inspection.id);
                is_affected
                    && (lacks_reading(container, fault)
                        || ledgers.any(|ledger| judge::has_risen(ledger, first, &container.inspection)))
            })
    })
}

/// Returns whether only more occurrences of a burst can tell what it leaves from a pool that fills. `name` has the form `PHASE/STEP`.
pub(crate) fn may_fill_pool(name: &str, status: &RunState) -> bool {
    let residues = status.monitors().iter().filter_map(|monitor| monitor.residues.as_deref());
    residues.flat_map(|residues| &residues.ledgers).any(|ledger| judge::may_fill_pool(ledger, name))
}

/// Returns whether a resource was measured before a fault, but not after it.
fn lacks_reading(ContainerReadings { readings, .. }: &ContainerReadings, fault: &EndedFault) -> bool {
    let earlier = readings.all().filter(|reading| reading.at <= readings.node_time(fault.from));
    let resources: BTreeSet<&Resource> = earlier.map(|reading| &reading.resource).collect();
    resources.into_iter().any(|resource| readings.span(resource, fault.from, fault.until).is_none())
}

/// Facts about the run on which the ledgers depend.
struct Situation<'a> {
    monitor: &'a PodLeaksMonitor,
    /// Start of the oldest fault that has not ended.
    active_since: Option<DateTime<Utc>>,
    calm_delay: TimeDelta,
    /// Rate of all loads.
    requests_per_second: f64,
}

impl Situation<'_> {
    fn add_readings(&self, residues: &mut Residues, container: &ContainerReadings) {
        let resources = container.inspection.all_series.iter().map(|series| &series.resource);
        for resource in resources.filter(|resource| self.monitor.checks(resource)) {
            ledger::update(residues, container, resource, self);
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]
fn requests_per_second(loads: &[LoadStatus]) -> f64 {
    let totals = loads.iter().filter_map(|load| load.timeline.total());
    totals.map(|all| 1e3 * all.tally.requests as f64 / (all.until - all.from).max(1) as f64).sum()
}

/// Keeps the size fixed. Of the containers that the monitor no longer has, only the latest one with a repeated residue remains.
fn drop_unneeded(residues: &mut Residues, stored: &[Inspection], observation: &MonitorObservation) {
    // After a restart of the operator, the logs arrive one by one.
    let latest = residues.ledgers.iter().map(|it| it.read_until).max().unwrap_or(0);
    let recent = latest - TimeDelta::minutes(15).num_milliseconds();
    let observed = observation.inspections.latest.iter().map(|it| &**it);
    let known: Vec<&str> = observed.chain(stored).chain(&residues.early_leak).map(|it| it.id.as_str()).collect();
    let is_former = |ledger: &Ledger| ledger.read_until < recent && !known.contains(&ledger.inspection.as_str());
    let suspects = residues.ledgers.iter().filter(|ledger| is_former(ledger) && has_suspect(ledger));
    let kept = suspects.max_by_key(|ledger| ledger.read_until).map(|ledger| ledger.inspection.clone());
    residues.ledgers.retain(|ledger| !is_former(ledger) || kept.as_ref() == Some(&ledger.inspection));
    while residues.ledgers.iter().map(|ledger| ledger.residues.len()).sum::<usize>() > MAX_RESIDUES {
        let all = residues.ledgers.iter().enumerate().flat_map(|(ledger, it)| {
            it.residues.iter().enumerate().map(move |(index, it)| ((it.rises.len(), it.left / it.floor), ledger, index))
        });
        let weakest = all.min_by(|(one, ..), (other, ..)| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        let Some((_, ledger, index)) = weakest else { return };
        residues.ledgers[ledger].residues.remove(index);
    }
}
