//! Weaknesses that the manifest of a workload shows, each with the part of a test that will prove it.
//!
//! `init` prints them. A test names one only as the cause of a finding.

use std::collections::BTreeMap;

use crate::{Design, Workload, WorkloadKind, ports::has_clients, workload::Strategy};
use soak_api::status::test_plan::Suspect;

const NO_READINESS: &str = Suspect::NoReadinessProbe.describe();
const NO_PRE_STOP: &str = Suspect::NoPreStop.describe();
const ALL_AT_ONCE: &str = Suspect::UpdateOfAll.describe();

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

/// Returns one or two sentences for each weakness. Without a load, no fault can show that requests fail.
pub(crate) fn find(design: &Design<'_>) -> Vec<String> {
    let (workload, has_load) = (design.workload, design.has_load());
    let replicas = workload.replicas();
    // The nodes determine the pods of a DaemonSet, and drains leave them alone.
    let (serves, is_scaled) = (has_load || has_clients(workload), workload.kind != WorkloadKind::DaemonSet);
    let restart = match &design.release {
        Some(_) => "rollout",
        None if workload.can_restart() => "fault restart",
        None => "fault kill",
    };
    let with_kill = |proof: &str| {
        if design.faults.kill.is_some() { proof.to_owned() } else { "The fault kill would test that.".to_owned() }
    };
    let fails = |step: &str| {
        if has_load {
            format!("The {step} shows how many requests fail.")
        } else {
            format!("The {step} shows it once you add a load.")
        }
    };
    let effect = if workload.pods.strategy == Strategy::Partitioned {
        "doesn't affect the pods below the partition"
    } else {
        "replaces no pod"
    };
    let mut found = Vec::new();
    let mut add = |is_weak: bool, weakness: &str, proof: &str| {
        found.extend(is_weak.then(|| format!("Weakness: {weakness}. {proof}")));
    };
    add(
        is_scaled && replicas == 1,
        "There is only one replica, so each deleted pod is an outage",
        &with_kill("The fault kill measures how long it lasts."),
    );
    add(serves && lacks_readiness(workload), NO_READINESS, &fails(restart));
    add(
        has_load
            && if design.release.is_some() { design.rollout_outage() } else { design.outage() }.is_none()
            && lacks_pre_stop(workload),
        NO_PRE_STOP,
        &fails(restart),
    );
    add(
        serves && replicas > 1 && workload.updates_all_at_once(),
        ALL_AT_ONCE,
        &if design.release.is_some() {
            "The gate doesn't count the requests that fail then.".to_owned()
        } else {
            fails(restart)
        },
    );
    add(
        !workload.can_restart(),
        &format!("A change of the template {effect}, so the soak has no rolling restart"),
        &with_kill("The fault kill replaces single pods."),
    );
    add(
        workload.memory_limit().is_none(),
        "There is no memory limit, so a leak can exhaust the node",
        "The steady load shows whether the memory grows.",
    );
    match workload.budget() {
        _ if !is_scaled => {}
        None => add(
            replicas > 1,
            "There is no disruption budget, so drains can stop all pods together",
            &with_kill("The fault kill shows what the loss of one costs."),
        ),
        Some((name, 0)) => add(
            true,
            &format!("The disruption budget {name} blocks each drain"),
            &with_kill("The fault kill shows whether the service can do without a pod."),
        ),
        Some((name, allowed)) => {
            add(
                replicas > 1 && allowed >= replicas,
                &format!("The disruption budget {name} allows all pods to stop"),
                &with_kill(&fails("kill")),
            );
        }
    }
    found
}
