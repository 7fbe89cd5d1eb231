//! Scenarios with faults that need several nodes.

use anyhow::{Result, ensure};

use super::{NODES, tenant::Tenant};

const SERVERS: &str = "app=shop";

/// A server loses the worker on one other node, but not that on the third one.
pub(super) fn partition(tenant: &Tenant<'_>) -> Result<()> {
    tenant.deploy(&NODES[1..2], 1)?;
    tenant.start("partition", NODES[2])?;
    let verdict = tenant.finish("partition")?.must_be("Failed")?;
    let (blocked, other) = (verdict.load("far")?.failures, verdict.load("shop")?.failures);
    ensure!(blocked > 0 && other == 0, "{blocked} requests of the blocked load failed, and {other} of the other one");
    Ok(())
}

/// The same with a delay.
pub(super) fn delay(tenant: &Tenant<'_>) -> Result<()> {
    tenant.deploy(&NODES[1..2], 1)?;
    tenant.start("delay", NODES[2])?;
    let verdict = tenant.finish("delay")?.must_be("Failed")?;
    ensure!(verdict.failed_checks == ["far-latency"], "the failed checks are {:?}", verdict.failed_checks);
    Ok(())
}

/// A drain evicts a server and a worker, and no request fails.
pub(super) fn drain(tenant: &Tenant<'_>) -> Result<()> {
    tenant.deploy(&NODES, 1)?;
    let before = tenant.placement(SERVERS)?;
    tenant.start("drain", NODES[2])?;
    let lost = tenant.finish("drain")?.must_be("Succeeded")?.load("shop")?.lost_workers;
    let after = tenant.placement(SERVERS)?;
    let only_drained = before.iter().all(|(pod, node)| after.contains_key(pod) == (node != NODES[2]));
    ensure!(only_drained && lost == 1, "lost {lost} workers, and the servers {before:?} became {after:?}");
    Ok(())
}

/// Both servers of one zone are deleted, and no others.
pub(super) fn zone(tenant: &Tenant<'_>) -> Result<()> {
    tenant.deploy(&NODES, 2)?;
    let mut deleted = tenant.placement(SERVERS)?;
    tenant.start("zone", NODES[0])?;
    tenant.finish("zone")?.must_be("Succeeded")?;
    let after = tenant.placement(SERVERS)?;
    deleted.retain(|pod, _| !after.contains_key(pod));
    let nodes: Vec<&String> = deleted.values().collect();
    ensure!(matches!(nodes[..], [first, second] if first == second), "the fault has deleted {deleted:?}");
    Ok(())
}
