//! Changes that others make to a workload and to its dependencies.

use chrono::{DateTime, Utc};

use super::End;
use crate::{Context, monitor::monitor_status};
use soak_analysis::load::TimeSpan;
use soak_api::{
    RunState,
    checkpoint::WorkloadState,
    findings::{Ending, ExperimentKind},
};
use soak_plan::{
    Plan,
    monitor::{Disturbance, Place, Source},
    run::RepairRole,
};

/// Time by which requests can fail before the cluster reports the cause, in milliseconds.
const LEAD: i64 = 10_000;
/// Time after a disturbance in which the service connects again, in milliseconds.
const AFTERMATH: i64 = 15_000;

/// Times in which requests don't count against a service, each with a clause about its cause.
#[derive(Debug, Default)]
pub(crate) struct Disturbances(Vec<(TimeSpan, String)>);

impl Disturbances {
    pub(crate) fn find(plan: &Plan, status: &RunState, context: &Context<'_>) -> Self {
        let monitors = context.observations.monitors.values();
        let is_relevant = |disturbance: &&Disturbance| match &disturbance.place {
            Place::OnlyPod => !replaces_pods(plan, status, disturbance.from),
            Place::Service { .. } if replaces_dependency(status, disturbance.from) => false,
            Place::Service { name, is_named } => {
                *is_named
                    || monitors.clone().any(|it| it.inspections.services.contains(name))
                    || is_dependency(name, status)
            }
        };
        let describe = |Disturbance { from, until, cause, .. }: &Disturbance| {
            let end = until.map_or(i64::MAX, |until| until.timestamp_millis() + AFTERMATH);
            ([from.timestamp_millis() - LEAD, end].into(), cause.clone())
        };
        Self(monitors.clone().flat_map(|it| &it.changes.disturbances).filter(is_relevant).map(describe).collect())
    }

    /// Returns the cause of the first one that overlaps a time.
    pub(crate) fn during(&self, time: TimeSpan) -> Option<&str> {
        self.0.iter().find(|(own, _)| own.first <= time.last && time.first <= own.last).map(|(_, cause)| cause.as_str())
    }
}

/// Returns whether a fault has seen connections to a Service.
fn is_dependency(service: &str, status: &RunState) -> bool {
    let steps = status.current_section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
    let earlier = status.incidents.iter().flat_map(|incidents| &incidents.dependencies);
    let mut all = steps.flat_map(|step| &step.experiment().dependencies).chain(earlier);
    all.any(|dependency| dependency.name.rsplit_once(':').is_some_and(|(host, _)| host == service))
}

/// Returns whether the run itself was replacing the pods of a dependency at a time.
fn replaces_dependency(status: &RunState, at: DateTime<Utc>) -> bool {
    let mut steps = status.current_section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
    steps.any(|step| {
        step.experiment().kind == Some(ExperimentKind::ReplaceDependency)
            && step.started_at.is_some_and(|start| start <= at)
            && step.finished_at.is_none_or(|end| at <= end)
    })
}

/// Returns whether the run itself can have removed a pod at a time.
fn replaces_pods(plan: &Plan, status: &RunState, at: DateTime<Utc>) -> bool {
    // Only the last seconds of a finished section are still open, and a test ends with its own kill.
    let Some(section) = &status.current_section else { return true };
    let Some(phase) = section.phases.iter().rfind(|phase| phase.first_started_at <= at) else { return true };
    let mut active = phase
        .steps
        .iter()
        .filter(|it| it.started_at.is_some_and(|start| start <= at) && it.finished_at.is_none_or(|end| at <= end));
    let Some(test) = &status.test_plan else {
        // Any step of a handwritten run can remove a pod, unless it only sleeps.
        return active.any(|step| {
            plan.step(section.section, &phase.name, &step.name).is_some_and(|it| it.action.pause().is_none())
        });
    };
    test.part_of_phase(&phase.name).replaces_pods()
        || active.any(|step| {
            plan.step(section.section, &phase.name, &step.name)
                .is_some_and(|it| it.repair == Some(RepairRole::Replacement))
        })
}

/// Notes each watched workload at first, and then compares it with that state.
pub(super) fn find_changed_workload(plan: &Plan, status: &mut RunState, context: &Context<'_>) -> Option<End> {
    let alerts = status.alerts.as_mut()?;
    plan.monitors.iter().find_map(|monitor| {
        let Source::PodHealth(fields) = &monitor.source else { return None };
        let (owner, current) =
            (fields.owner.as_ref()?, context.observations.monitors.get(&monitor.name)?.changes.workload.as_ref()?);
        let has_started = alerts.first_cycle_at.is_some();
        // The setup can create the workload.
        let stored = &mut monitor_status(alerts, &monitor.name).workload;
        if stored.is_none() || !has_started && status.test_plan.is_none() {
            *stored = Some(current.clone());
        }
        let change = describe_change(stored.as_ref()?, current, plan.criteria.release.is_some())?;
        Some(End {
            ending: Ending::WorkloadChanged,
            message: format!("someone else has {change} {} {}", owner.kind, owner.name),
        })
    })
}

/// Returns the words before the name of the workload. A gate changes the images itself, and has its own watch for them.
fn describe_change(first: &WorkloadState, current: &WorkloadState, is_gate: bool) -> Option<String> {
    if current.uid.is_empty() {
        return Some("deleted".into());
    }
    if current.uid != first.uid {
        return Some("deleted and created again".into());
    }
    if !current.has_replicas {
        return Some("scaled to zero".into());
    }
    let is_new =
        |(name, image): &(&String, &String)| !is_gate && first.images.get(*name).is_some_and(|old| old != *image);
    if let Some((_, image)) = current.images.iter().find(is_new) {
        return Some(format!("deployed the image {image} to"));
    }
    let mut parts = current.template.keys().chain(first.template.keys());
    let part = parts.find(|part| current.template.get(*part) != first.template.get(*part))?;
    Some(format!("changed {part} in the pod template of"))
}
