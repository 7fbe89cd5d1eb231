//! Weaknesses that the manifest of a workload shows. A test names one only as the cause of a finding.

use crate::{Design, Workload};
use soak_api::{
    findings::ExperimentKind,
    status::test_plan::{PartKind, Suspect},
};

/// Returns the weaknesses that make requests fail in a part.
pub(crate) fn suspects(design: &Design<'_>, part: PartKind) -> Vec<Suspect> {
    let workload = design.workload;
    if !design.has_load() || design.is_indirect() || !part.replaces_pods() || part == PartKind::FreshPods {
        return Vec::new();
    }
    let own = if part == PartKind::Experiment(ExperimentKind::Kill) {
        (workload.replicas() > 1 && workload.killed_pods() >= workload.replicas()).then_some(Suspect::BudgetForAll)
    } else {
        workload.updates_all_at_once().then_some(Suspect::UpdateOfAll)
    };
    let of_any_part = [
        lacks_pre_stop(workload).then_some(Suspect::NoPreStop),
        lacks_readiness(workload).then_some(Suspect::NoReadinessProbe),
    ];
    own.into_iter().chain(of_any_part.into_iter().flatten()).collect()
}

fn lacks_readiness(workload: &Workload) -> bool {
    workload.containers().iter().all(|container| container.readiness_probe.is_none())
}

fn lacks_pre_stop(workload: &Workload) -> bool {
    workload.containers().iter().filter_map(|container| container.lifecycle.as_ref()).all(|it| it.pre_stop.is_none())
}
