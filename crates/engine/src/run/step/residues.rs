//! Wait of an `inject` step for the first samples after its recovery, so that the next fault can't be blamed for what this one leaves.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};

use super::{StepInput, is_stopping_after_failure, set_message};
use crate::{Context, faults};
use soak_api::{
    Reason,
    checkpoint::{OutputValue, Resource, StepFault, StepState, StepStatus},
    spec::step::InjectStep,
};
use soak_plan::{StepResult, monitor::ContainerReadings};

/// Maximum wait. If collections are rarer, several faults lie between two samples of the heap.
const TIMEOUT: TimeDelta = TimeDelta::seconds(30);
/// Time between two decisions. A sample doesn't wake the run.
const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(1);

/// Adds the rises of all resources to the result of a fault. Returns `None` while the step must wait.
pub(super) fn complete(
    input: &StepInput<'_>,
    step: &mut StepStatus,
    mut result: StepResult,
    context: &mut Context<'_>,
) -> Option<StepResult> {
    let is_stopped = step.state == StepState::Stopping;
    let has_failed = result.failure.as_ref().is_some_and(|it| !(is_stopped && it.reason == Reason::Aborted));
    let is_ending = has_failed || input.cause.is_some() || is_stopping_after_failure(step);
    if input.plan.residue_monitors.is_empty() || is_ending || StepFault::from_outputs(&result.outputs).is_none() {
        return Some(result);
    }
    let recovered_at = step.outputs.get(InjectStep::RECOVERED_AT).and_then(OutputValue::as_time).unwrap_or(context.now);
    result.outputs.insert(InjectStep::RECOVERED_AT.into(), OutputValue::Text(recovered_at.to_rfc3339()));
    let observations = context.observations;
    let monitors = input.plan.residue_monitors.iter().map(|name| observations.monitors.get(name));
    let containers = monitors.clone().flatten().flat_map(|it| &it.inspections.readings).filter(|it| !it.have_ended);
    let is_behind =
        monitors.clone().any(|it| it.is_none()) || containers.clone().any(|it| lacks_reading(it, recovered_at));
    if is_behind && !context.has_reached(recovered_at + TIMEOUT) {
        if let Some(experiment) = &result.experiment {
            let own = step.experiment_mut();
            (own.recovery.seconds, own.uncertainty) = (experiment.recovery.seconds, experiment.uncertainty.clone());
        }
        for name in [InjectStep::INJECTED_AT, InjectStep::RECOVERED_AT] {
            step.outputs.extend(result.outputs.remove_entry(name));
        }
        step.running_at = step.running_at.or(result.running_at);
        (step.has_started, step.ready) = (true, input.plan.background);
        set_message(step, Reason::None, "waiting for the next samples of the pods");
        context.wake(context.now + CHECK_INTERVAL);
        return None;
    }
    let targets = faults::target_pods(&result.outputs);
    let (hit, others): (Vec<_>, Vec<_>) = containers.partition(|it| faults::is_target(&targets, &it.inspection.pod));
    let rises =
        find_rises(if hit.is_empty() { &others } else { &hit }, step.started_at.unwrap_or(recovered_at), recovered_at);
    result.outputs.extend(rises.into_iter().map(|(name, rise)| (name.to_owned(), OutputValue::Number(rise))));
    Some(result)
}

fn lacks_reading(ContainerReadings { readings, .. }: &ContainerReadings, since: DateTime<Utc>) -> bool {
    let later = readings.all().filter(|reading| reading.at > readings.node_time(since));
    let measured: BTreeSet<&Resource> = later.map(|reading| &reading.resource).collect();
    readings.all().any(|reading| !measured.contains(&reading.resource))
}

/// Returns the largest rise of each resource among the containers, by the name of its output.
fn find_rises(
    containers: &[&ContainerReadings],
    from: DateTime<Utc>,
    until: DateTime<Utc>,
) -> BTreeMap<&'static str, f64> {
    let mut rises = BTreeMap::new();
    let mut add = |name, rise: f64| {
        let largest = rises.entry(name).or_insert(0.0);
        *largest = rise.max(*largest);
    };
    for (_, resource) in &Resource::BUILT_IN {
        for span in containers.iter().filter_map(|container| container.readings.span(resource, from, until)) {
            if let Some(name) = output_name(resource) {
                add(name, span.rise());
            }
            if span.changes.iter().any(|change| change.objects.is_some()) {
                add(InjectStep::LEFT_OBJECTS, span.classes().map(|(_, objects)| objects).fold(0.0, f64::max));
            }
        }
    }
    rises
}

const fn output_name(resource: &Resource) -> Option<&'static str> {
    match resource {
        Resource::Goroutines => Some("leftGoroutines"),
        Resource::Sockets => Some("leftSockets"),
        Resource::Descriptors => Some("leftDescriptors"),
        Resource::Processes => Some("leftProcesses"),
        Resource::Threads => Some("leftThreads"),
        Resource::Heap => Some("leftHeapBytes"),
        Resource::Memory => Some("leftMemoryBytes"),
        Resource::Gauge(_) => None,
    }
}
