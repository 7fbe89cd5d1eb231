//! Weaknesses that the manifest of a workload shows, each with the part of a test that will prove it.

use crate::{Design, WorkloadKind, ports::has_clients, workload::Strategy};

/// Returns one or two sentences for each weakness. Without a load, no fault can show that requests fail.
pub(crate) fn find(design: &Design<'_>) -> Vec<String> {
    let (workload, has_load) = (design.workload, design.has_load());
    let (containers, replicas) = (workload.containers(), workload.replicas());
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
        "spares the pods below the partition"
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
    add(
        serves && containers.iter().all(|it| it.readiness_probe.is_none()),
        "There is no readiness probe, so new pods get requests too early",
        &fails(restart),
    );
    add(
        has_load
            && if design.release.is_some() { design.rollout_outage() } else { design.outage() }.is_none()
            && containers.iter().filter_map(|it| it.lifecycle.as_ref()).all(|it| it.pre_stop.is_none()),
        "There is no preStop hook, so a pod can stop while the Service still sends it requests",
        &fails(restart),
    );
    add(
        serves && replicas > 1 && workload.updates_all_at_once(),
        "The update strategy stops all pods at the same time",
        &if design.release.is_some() {
            "The gate excuses the requests that fail then.".to_owned()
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
            &with_kill("The fault kill shows whether a pod can be spared."),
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
