//! Sets up the two simulated hubs, and inspects them without the operator.

use std::{
    fs::File,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::{HUBS, NAMESPACE, read};
use crate::{background::Background, examples::example::text, kubectl::Kubectl, workspace};

pub const BACKUP: &str = "open-cluster-management-backup";
/// Service account on both hubs.
const ACCOUNT: &str = "switchover";
/// Time that the API server needs to serve new CRDs.
const CRD_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts the process that simulates the controllers of both hubs.
pub fn start_controllers(hubs: &[Kubectl], fast: bool, log: &Path) -> Result<Background> {
    let program = workspace::binary("hub-controllers")?;
    let mut command = Command::new(&program);
    command
        .arg("--hub-a")
        .arg(hubs[0].kubeconfig())
        .arg("--hub-b")
        .arg(hubs[1].kubeconfig())
        .args(fast.then_some("--fast"));
    let output = File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
    Background::start(command.stdout(output.try_clone()?).stderr(output))
}

/// Brings both hubs into their initial state, in which the first one is active. The controllers must not run.
pub fn reset(hubs: &[Kubectl]) -> Result<()> {
    for ((name, kubectl), objects) in HUBS.into_iter().zip(hubs).zip(["hubs/active.yaml", "hubs/passive.yaml"]) {
        kubectl.apply(&read("hubs/crds.yaml")?)?;
        let (shared, deadline) = (read("hubs/hub.yaml")?.replace("HUB", name), Instant::now() + CRD_TIMEOUT);
        while let Err(error) = kubectl.apply(&shared) {
            if Instant::now() > deadline {
                return Err(error.context("failed to create the objects of the hub"));
            }
            thread::sleep(Duration::from_millis(500));
        }
        kubectl.run(&["delete", "restores,backupschedules,backups", "--all", "-n", BACKUP, "--wait=false"])?;
        kubectl.run(&["delete", "managedclusters", "-l", "!local-cluster", "--wait=false"])?;
        kubectl.apply(&read(objects)?)?;
        kubectl.apply(&read("access.yaml")?)?;
    }
    hubs[0].apply(&create_secret(&hubs[1])?)
}

/// Returns the names of the managed clusters that are available on a hub, without `local-cluster`.
pub fn available_clusters(hub: &Kubectl) -> Result<Vec<String>> {
    let clusters = hub.json(&["get", "managedclusters", "-l", "!local-cluster"])?;
    let is_available = |it: &Value| it["type"] == "ManagedClusterConditionAvailable" && it["status"] == "True";
    let available = items(&clusters["items"]).filter(|it| items(&it["status"]["conditions"]).any(is_available));
    Ok(available.map(|it| text(&it["metadata"], "name").to_owned()).collect())
}

/// Returns the phases of all restores or backup schedules of a hub.
pub fn phases(hub: &Kubectl, resource: &str) -> Result<String> {
    hub.run(&["get", resource, "-n", BACKUP, "-o", "jsonpath={.items[*].status.phase}"])
}

/// Returns descriptions of the faults that remain on the hubs.
pub fn remaining_faults(hubs: &[Kubectl]) -> Result<Vec<String>> {
    let mut remaining = Vec::new();
    let injections = hubs[0].json(&["get", "failureinjections.soak.dev", "-n", NAMESPACE])?;
    for injection in items(&injections["items"]) {
        if !["Recovered", "Failed", "Skipped"].contains(&text(&injection["status"], "phase")) {
            remaining.push(format!("injection {} is {}", injection["metadata"]["name"], injection["status"]["phase"]));
        }
    }
    for (hub, kubectl) in HUBS.iter().zip(hubs) {
        let velero = kubectl.json(&["get", "deployment", "velero", "-n", BACKUP])?;
        if velero["spec"]["replicas"] != 1 {
            remaining.push(format!("Velero on {hub} has {} replicas", velero["spec"]["replicas"]));
        }
    }
    Ok(remaining)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns a Secret with a kubeconfig for the service account on the other hub.
fn create_secret(other: &Kubectl) -> Result<String> {
    // The flattened kubeconfig contains the certificates instead of their paths.
    let admin = other.json(&["config", "view", "--raw", "--flatten"])?;
    let cluster = admin.pointer("/clusters/0/cluster").context("the kubeconfig has no cluster")?;
    let token = other.run(&["create", "token", ACCOUNT, "-n", NAMESPACE, "--duration", "24h"])?;
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "hub",
        "clusters": [{"name": "hub", "cluster": cluster}],
        "users": [{"name": ACCOUNT, "user": {"token": token.trim()}}],
        "contexts": [{"name": "hub", "context": {"cluster": "hub", "user": ACCOUNT}}],
    });
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": HUBS[1], "namespace": NAMESPACE},
        "stringData": {"kubeconfig": kubeconfig.to_string()},
    });
    Ok(secret.to_string())
}
