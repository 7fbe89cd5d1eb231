//! Keeps the worst measurements of how containers start, stop and idle. The rules of `soak-findings` judge them.

use chrono::TimeDelta;

use crate::Context;
use soak_api::{
    RunState,
    checkpoint::{Inspection, Resource, Runtime},
    findings::{Lifecycle, OversizedHeap},
};
use soak_plan::{Plan, monitor::Source};

/// Time between two decisions while a container stops. Its end doesn't wake the run.
const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(1);

pub(super) fn store(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    for monitor in &plan.monitors {
        let Source::PodLeaks(fields) = &monitor.source else { continue };
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        let stored = status.monitors().iter().find(|it| it.name == monitor.name);
        let old_images = stored.map_or_default(|it| it.old_images.clone());
        // A mistake of the version before a release must not block its fix.
        if fields.lifecycle.is_none() || plan.criteria.release.is_some() && old_images.is_empty() {
            continue;
        }
        for (inspection, measured) in &observation.inspections.lifecycles {
            if !inspection.is_judged(&old_images) {
                continue;
            }
            let has_result = |until| until <= context.now;
            // A start during an outage can wait for its end.
            let mut restarts = status.monitors().iter().flat_map(|monitor| &monitor.restarts);
            let follows_crash =
                inspection.restarts > 0 && restarts.any(|it| it.is_injected && it.pod == inspection.pod);
            let own = Lifecycle {
                start: if follows_crash { None } else { measured.start },
                runtime: inspection.runtime,
                stop: measured.stop.filter(|stop| stop.awaited_until().is_none_or(has_result)),
                oversized_heap: find_oversized_heap(inspection),
                ..Lifecycle::clone(measured)
            };
            let incidents = status.incidents.get_or_insert_default();
            incidents.policy.clone_from(&plan.criteria.policy);
            incidents.lifecycle.get_or_insert_default().add(&own);
        }
    }
}

fn find_oversized_heap(inspection: &Inspection) -> Option<OversizedHeap> {
    let limit = |resource| inspection.series(&resource)?.limit;
    let (heap_limit, memory_limit) = limit(Resource::Heap).zip(limit(Resource::Memory))?;
    let is_oversized = matches!(inspection.runtime, Runtime::Jvm | Runtime::Node) && heap_limit > memory_limit;
    is_oversized.then_some(OversizedHeap { heap_limit, memory_limit })
}

/// Returns whether the verdict must wait for a container that stops.
pub(crate) fn delays_verdict(context: &mut Context<'_>) -> bool {
    let containers = context.observations.monitors.values().flat_map(|it| &it.inspections.lifecycles);
    let mut ends = containers.filter_map(|(_, lifecycle)| lifecycle.stop?.awaited_until());
    let is_waiting = ends.any(|until| context.now < until);
    if is_waiting {
        context.wake(context.now + CHECK_INTERVAL);
    }
    is_waiting
}
