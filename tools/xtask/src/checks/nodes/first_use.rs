//! Scenarios that a new user meets: pull secrets, a script, and the soak of `init`.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::json;

use super::{
    NODES, items, registry,
    tenant::{Tenant, Verdict, wait},
};
use crate::workspace;

/// Without the pull secret, the run and `doctor` name the cure. With it, a worker and a stress pod start.
pub(super) fn private_registry(tenant: &Tenant<'_>) -> Result<()> {
    tenant.deploy(&NODES[..1], 1)?;
    tenant.kubectl.run(&["delete", "secret", registry::OPERATOR.owner])?;
    tenant.start("pull", NODES[0])?;
    let Verdict { message, .. } = tenant.finish("pull")?.must_be("Failed")?;
    ensure!(message.contains("helperImagePullSecrets"), "the message names no cure: {message}");
    let findings = String::from_utf8(tenant.soak(&["doctor"])?.stdout)?;
    ensure!(findings.contains("kubectl create secret docker-registry platform"), "doctor names no cure:\n{findings}");

    registry::OPERATOR.create_secret(&tenant.kubectl)?;
    tenant.start("pull", NODES[0])?;
    tenant.finish("pull")?.must_be("Succeeded")?;
    let doctor = tenant.soak(&["doctor"])?;
    ensure!(doctor.status.success(), "doctor finds a problem:\n{}", String::from_utf8_lossy(&doctor.stdout));
    Ok(())
}

/// Each node gets a worker. The image of k6 has no C library, and only the run's service account has its pull secret.
pub(super) fn spread_k6(tenant: &Tenant<'_>) -> Result<()> {
    const WORKERS: &str = "soak.dev/load=shop";
    tenant.deploy(&NODES, 1)?;
    registry::K6.create_secret(&tenant.kubectl)?;
    tenant.give_secret("k6", registry::K6)?;
    tenant.start("k6", NODES[0])?;
    wait("three workers", || Ok(tenant.placement(WORKERS)?.len() == NODES.len()))?;
    let nodes: BTreeSet<String> = tenant.placement(WORKERS)?.into_values().collect();
    ensure!(nodes.len() == NODES.len(), "the workers share the nodes {nodes:?}");
    for pod in items(&tenant.kubectl, &["pods", "--selector", WORKERS])? {
        let annotations = &pod["metadata"]["annotations"];
        let stays = annotations["cluster-autoscaler.kubernetes.io/safe-to-evict"] == "false"
            && annotations["karpenter.sh/do-not-disrupt"] == "true";
        ensure!(stays, "autoscalers can evict a worker");
    }
    let verdict = tenant.finish("k6")?.must_be("Succeeded")?;
    let (counted, served) = (verdict.load("shop")?.requests, tenant.served("/counted")?);
    // k6 doesn't report a request that its stop interrupts.
    ensure!(counted > 500 && (counted..=counted + 6).contains(&served), "counted {counted} of {served} requests");
    Ok(())
}

/// The output of `init` passes a healthy Deployment with a pod on each node.
pub(super) fn init(tenant: &Tenant<'_>) -> Result<()> {
    // Inspectors are containers of the target, so they have only its pull secrets.
    tenant.give_secret("default", registry::OPERATOR)?;
    tenant.deploy(&NODES, 1)?;
    tenant.apply_output(&["init", "deployment/shop"])?;
    tenant.finish("shop")?.must_be("Succeeded").map(drop)
}

/// An inspector names the leaking function of a program on another node than the operator's.
pub(super) fn inspector(tenant: &Tenant<'_>) -> Result<()> {
    tenant.give_secret("default", registry::OPERATOR)?;
    tenant.apply_and_wait(&workspace::read("examples/first-soak/goroutines.yaml")?)?;
    let patch = json!({"spec": {"template": {"spec": {"nodeName": NODES[0]}}}}).to_string();
    tenant.kubectl.run(&["patch", "deployment/shop", "--patch", &patch])?;
    tenant.kubectl.run(&["rollout", "status", "deployment/shop", "--timeout=2m"])?;
    tenant.apply_output(&["init", "deployment/shop"])?;
    let Verdict { message, .. } = tenant.finish("shop")?.must_be("Failed")?;
    ensure!(message.contains("main.auditTrail"), "the message names no function: {message}");
    Ok(())
}
