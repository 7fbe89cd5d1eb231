//! Weaknesses that the manifest of a workload shows. A test names one only as the cause of a finding.

use std::collections::BTreeMap;

use crate::{Design, Workload};
use soak_api::status::test_plan::Suspect;

/// Returns the weaknesses that make requests fail, by the name of the part of a test in which they do.
pub(crate) fn suspects(design: &Design<'_>) -> BTreeMap<String, Vec<Suspect>> {
    let workload = design.workload;
    let of_any_part = [
        lacks_pre_stop(workload).then_some(Suspect::NoPreStop),
        lacks_readiness(workload).then_some(Suspect::NoReadinessProbe),
    ];
    let of_rollout = workload.updates_all_at_once().then_some(Suspect::UpdateOfAll);
    let of_kill = (workload.killed_pods() >= workload.replicas()).then_some(Suspect::BudgetForAll);
    let mut parts = Vec::from_iter(design.faults.restart.map(|fault| (fault.name, of_rollout)));
    parts.extend(design.faults.kill.map(|fault| (fault.name, of_kill.filter(|_| workload.replicas() > 1))));
    if design.release.is_some() {
        parts.extend([("rollout", of_rollout), ("rollback", of_rollout)]);
    }
    let describe = |(part, own): (&str, Option<Suspect>)| {
        let all: Vec<Suspect> = own.into_iter().chain(of_any_part.into_iter().flatten()).collect();
        (design.has_load() && !all.is_empty()).then(|| (part.to_owned(), all))
    };
    parts.into_iter().filter_map(describe).collect()
}

fn lacks_readiness(workload: &Workload) -> bool {
    workload.containers().iter().all(|container| container.readiness_probe.is_none())
}

fn lacks_pre_stop(workload: &Workload) -> bool {
    workload.containers().iter().filter_map(|container| container.lifecycle.as_ref()).all(|it| it.pre_stop.is_none())
}
