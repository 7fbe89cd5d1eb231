//! Scenarios in which a node is lost without notice.

use std::{thread, time::Duration};

use anyhow::{Context, Result, ensure};

use super::{
    NODES, SYSTEM, find_blockades, items,
    tenant::{Tenant, wait},
};
use crate::{cluster::Loss, examples::example::text};

/// Time for which the node of a helper is lost. The fault should have ended by then, and Kubernetes has noticed the loss.
const ABSENCE: Duration = Duration::from_secs(75);
/// Requests that a worker can send between its last report and its end.
const UNREPORTED: u64 = 100;

/// The runs end while the node is still lost. The gap in the load decides their verdicts.
pub(super) fn worker(tenant: &Tenant<'_>) -> Result<()> {
    let node = Operators::find(tenant)?.standby;
    tenant.deploy(&NODES[..1], 1)?;
    let runs = [("strict", "Inconclusive"), ("tolerant", "Succeeded")];
    for (run, _) in runs {
        tenant.start(run, &node)?;
        wait("requests", || Ok(tenant.served(&format!("/{run}"))? > 300))?;
    }
    let workers = tenant.placement("soak.dev/load=shop")?;
    ensure!(workers.values().all(|it| *it == node), "the workers are not on {node}: {workers:?}");
    let verdicts = without(tenant, &node, Loss::Power, || {
        runs.iter().map(|(run, phase)| tenant.finish(run)?.must_be(phase)).collect::<Result<Vec<_>>>()
    })?;
    wait("the end of the workers", || Ok(items(&tenant.kubectl, &["pods", "--selector=soak.dev/load"])?.is_empty()))?;
    for ((run, _), verdict) in runs.iter().zip(verdicts) {
        let (load, served) = (verdict.load("shop")?, tenant.served(&format!("/{run}"))?);
        let is_counted_once = (load.requests..=load.requests + UNREPORTED).contains(&served);
        ensure!(is_counted_once, "{run} has counted {} of {served} requests", load.requests);
        ensure!(load.lost_workers > 0 && served > 2_000, "no other worker has continued the load of {run}");
    }
    Ok(())
}

/// The only server dies with the helper of its fault, so the run fails.
pub(super) fn helper(tenant: &Tenant<'_>) -> Result<()> {
    let node = Operators::find(tenant)?.standby;
    tenant.deploy(&[&node], 1)?;
    lose_during_fault(tenant, "dns", &node, Loss::Power)?;
    let failures = tenant.finish("dns")?.must_be("Failed")?.load("shop")?.failures;
    ensure!(failures > 0, "no request has failed");
    Ok(())
}

/// The helper reverts its fault while its node is unreachable. The server is on another node, so the run succeeds.
pub(super) fn network_of_helper(tenant: &Tenant<'_>) -> Result<()> {
    let node = Operators::find(tenant)?.standby;
    tenant.deploy(&NODES[..1], 1)?;
    lose_during_fault(tenant, "bystander", &node, Loss::Network)?;
    tenant.finish("bystander")?.must_be("Succeeded").map(drop)
}

/// The other replica takes over the run and its fault, and counts each request once.
pub(super) fn leader(tenant: &Tenant<'_>) -> Result<()> {
    let node = Operators::find(tenant)?.leader;
    tenant.deploy(&NODES[..1], 1)?;
    start_fault(tenant, "dns", &node)?;
    let verdict = without(tenant, &node, Loss::Power, || tenant.finish("dns")?.must_be("Succeeded"))?;
    let (counted, served) = (verdict.load("shop")?.requests, tenant.served("/counted")?);
    ensure!(counted == served, "counted {counted} of {served} requests");
    Ok(())
}

fn lose_during_fault(tenant: &Tenant<'_>, run: &str, node: &str, loss: Loss) -> Result<()> {
    start_fault(tenant, run, node)?;
    without(tenant, node, loss, || {
        thread::sleep(ABSENCE);
        Ok(())
    })
}

/// Starts a run, and waits until both the kernel and the operator have its fault.
fn start_fault(tenant: &Tenant<'_>, run: &str, node: &str) -> Result<()> {
    tenant.start(run, node)?;
    wait("the fault", || {
        let injections = items(&tenant.kubectl, &["failureinjections.soak.dev"])?;
        Ok(injections.iter().any(|it| it["status"]["injectedAt"].is_string())
            && !find_blockades(tenant.cluster).is_empty())
    })
}

/// Does some work while a node is lost.
fn without<T>(tenant: &Tenant<'_>, node: &str, loss: Loss, work: impl FnOnce() -> Result<T>) -> Result<T> {
    eprintln!("  {node} is lost: {loss:?}");
    tenant.cluster.lose_node(node, loss)?;
    let result = work();
    eprintln!("  {node} returns");
    tenant.cluster.restore_node(node)?;
    result
}

/// Nodes of the two replicas of the operator.
struct Operators {
    leader: String,
    standby: String,
}

impl Operators {
    /// Waits until both replicas are ready, and finds their nodes.
    fn find(tenant: &Tenant<'_>) -> Result<Self> {
        let kubectl = tenant.kubectl.with_namespace(SYSTEM);
        kubectl.run(&["rollout", "status", "deployment/soak-operator", "--timeout=2m"])?;
        let leases = items(&kubectl, &["leases"])?;
        let holder = text(&leases.first().context("the operator has no lease")?["spec"], "holderIdentity");
        let pods = items(&kubectl, &["pods", "--selector=app.kubernetes.io/part-of=soak-operator"])?;
        let node = |leads: bool| {
            let pod = pods.iter().find(|pod| holder.starts_with(text(&pod["metadata"], "name")) == leads);
            Ok::<_, anyhow::Error>(text(&pod.context("a replica is missing")?["spec"], "nodeName").to_owned())
        };
        let (leader, standby) = (node(true)?, node(false)?);
        ensure!(leader != standby, "both replicas are on {leader}");
        Ok(Self { leader, standby })
    }
}
