//! Namespace of a scenario, in which it acts as a user does.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::{Command, Output},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{SYSTEM, items, registry};
use crate::{
    cluster::Running,
    examples::example::{self, text},
    kubectl::Kubectl,
};

/// Maximum time for a change of the cluster.
const LIMIT: Duration = Duration::from_mins(2);
/// Maximum duration of a run.
const RUN_LIMIT: Duration = Duration::from_mins(10);

pub(super) struct Tenant<'a> {
    pub(super) cluster: &'a Running,
    pub(super) kubectl: Kubectl,
    namespace: &'a str,
    plugin: &'a Path,
    /// Directory for manifests and reports.
    directory: &'a Path,
}

/// Result of a run.
pub(super) struct Verdict {
    phase: String,
    pub(super) message: String,
    pub(super) failed_checks: Vec<String>,
    loads: Vec<Load>,
}

/// Results of a load.
pub(super) struct Load {
    name: String,
    pub(super) requests: u64,
    pub(super) failures: u64,
    pub(super) lost_workers: u64,
}

impl Verdict {
    /// Reads the `summary.json` of a report.
    fn from_summary(summary: &Value) -> Self {
        let list = |field: &str| summary[field].as_array().into_iter().flatten();
        let count = |value: &Value| value.as_u64().unwrap_or_default();
        let load = |results: &Value| Load {
            name: text(results, "name").into(),
            requests: count(&results["total"]["requests"]),
            failures: count(&results["total"]["failures"]),
            lost_workers: count(&results["lostWorkers"]),
        };
        let failed_checks = list("checks").filter(|check| check["outcome"] == "Failed");
        Self {
            phase: text(&summary["verdict"], "phase").into(),
            message: text(&summary["verdict"], "message").into(),
            failed_checks: failed_checks.map(|check| text(check, "name").into()).collect(),
            loads: list("loads").map(|it| load(&it["results"])).collect(),
        }
    }

    /// Returns an error unless the run has ended in this phase.
    pub(super) fn must_be(self, phase: &str) -> Result<Self> {
        ensure!(self.phase == phase, "the run must be {phase}, but is {}: {}", self.phase, self.message);
        Ok(self)
    }

    pub(super) fn load(&self, name: &str) -> Result<&Load> {
        self.loads.iter().find(|load| load.name == name).with_context(|| format!("the report has no load {name}"))
    }
}

impl<'a> Tenant<'a> {
    /// Creates a namespace that allows runs and faults, and has the pull secret for the operator's image.
    pub(super) fn create(
        cluster: &'a Running,
        namespace: &'a str,
        plugin: &'a Path,
        directory: &'a Path,
    ) -> Result<Self> {
        let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig).with_namespace(namespace);
        kubectl.run(&["create", "namespace", namespace])?;
        kubectl.run(&["label", "namespace", namespace, "soak.dev/injection=allowed"])?;
        let account = format!("--serviceaccount={SYSTEM}:soak-operator");
        kubectl.run(&["create", "rolebinding", "soak-operator", "--clusterrole=soak-operator-tenant", &account])?;
        registry::OPERATOR.create_secret(&kubectl)?;
        Ok(Self { cluster, kubectl, namespace, plugin, directory })
    }

    pub(super) fn delete(self) -> Result<()> {
        self.kubectl.run(&["delete", "namespace", self.namespace, "--wait=false"]).map(drop)
    }

    /// Gives a pull secret to all pods of a service account.
    pub(super) fn give_secret(&self, account: &str, image: registry::Image) -> Result<()> {
        let secrets = json!([{"name": image.owner}]);
        let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": account}, "imagePullSecrets": secrets});
        // With another field manager, later manifests of the account keep the secret.
        let file = self.directory.join("account.json");
        fs::write(&file, account.to_string())?;
        self.kubectl
            .run(&["apply", "--server-side", "--field-manager=secrets", "--filename", &file.to_string_lossy()])
            .map(drop)
    }

    /// Starts the server `shop`, with the same number of replicas on each of these nodes.
    pub(super) fn deploy(&self, nodes: &[&str], replicas_per_node: usize) -> Result<()> {
        let manifests = include_str!("shop.yaml").replace("$NODES", &nodes.join(", "));
        self.apply_and_wait(&manifests.replace("$REPLICAS", &(nodes.len() * replicas_per_node).to_string()))
    }

    /// Applies the manifests of the Deployment `shop`, and waits until it is ready.
    pub(super) fn apply_and_wait(&self, manifests: &str) -> Result<()> {
        self.kubectl.apply(manifests)?;
        self.kubectl.run(&["rollout", "status", "deployment/shop", "--timeout=2m"]).map(drop)
    }

    /// Returns the nodes of the pods with a label, by the names of the pods.
    pub(super) fn placement(&self, selector: &str) -> Result<BTreeMap<String, String>> {
        let mut pods = items(&self.kubectl, &["pods", "--selector", selector])?;
        pods.retain(|pod| pod["metadata"]["deletionTimestamp"].is_null() && pod["status"]["phase"] == "Running");
        let place = |pod: &Value| (text(&pod["metadata"], "name").into(), text(&pod["spec"], "nodeName").into());
        Ok(pods.iter().map(place).collect())
    }

    /// Returns the number of requests for a path in the logs of the servers.
    pub(super) fn served(&self, path: &str) -> Result<u64> {
        let log = self.kubectl.run(&["logs", "--selector=app=shop", "--tail=-1"])?;
        Ok(log.lines().filter(|line| *line == path).count().try_into()?)
    }

    /// Runs the plugin.
    pub(super) fn soak(&self, arguments: &[&str]) -> Result<Output> {
        let mut plugin = Command::new(self.plugin);
        plugin.args(arguments).args(["--namespace", self.namespace]).env("KUBECONFIG", self.kubectl.kubeconfig());
        plugin.current_dir(self.directory).output().context("failed to start the plugin")
    }

    /// Applies the manifests that the plugin prints.
    pub(super) fn apply_output(&self, arguments: &[&str]) -> Result<()> {
        let output = self.soak(arguments)?;
        ensure!(output.status.success(), "kubectl soak {}: {}", arguments[0], String::from_utf8_lossy(&output.stderr));
        self.kubectl.apply(&String::from_utf8(output.stdout)?)
    }

    /// Starts a run of `runs.yaml` with the smallest role. `node` replaces `$NODE`.
    pub(super) fn start(&self, name: &str, node: &str) -> Result<()> {
        let mut runs: serde_yaml_ng::Value =
            serde_yaml_ng::from_str(&include_str!("runs.yaml").replace("$NODE", node))?;
        runs.apply_merge()?;
        let mut spec = serde_json::to_value(&runs[name])?;
        spec["serviceAccountName"] = name.into();
        let metadata = json!({"name": name, "namespace": self.namespace});
        let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": metadata, "spec": spec});
        let file = format!("{name}.json");
        fs::write(self.directory.join(&file), run.to_string())?;
        self.apply_output(&["rbac", "--filename", &file])?;
        example::start(&self.kubectl, &run)
    }

    /// Waits for the end of a run, and writes its report.
    pub(super) fn finish(&self, name: &str) -> Result<Verdict> {
        example::follow(&self.kubectl, self.namespace, name, RUN_LIMIT)?;
        let report = format!("{}-{name}", self.namespace);
        let errors = self.soak(&["report", name, "--output", &report])?.stderr;
        let summary = fs::read(self.directory.join(report).join("summary.json"));
        Ok(Verdict::from_summary(&serde_json::from_slice(&summary.context(String::from_utf8(errors)?)?)?))
    }
}

/// Waits until a condition is true. An error only counts if it lasts.
pub(super) fn wait(subject: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let end = Instant::now() + LIMIT;
    loop {
        let result = condition();
        if matches!(result, Ok(true)) || Instant::now() > end {
            ensure!(result?, "waited in vain for {subject}");
            return Ok(());
        }
        thread::sleep(Duration::from_secs(1));
    }
}
