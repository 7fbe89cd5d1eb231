//! `cargo xtask example`: installs an example, executes its runs, and prints their results.

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::{ci_soak, hub_switchover, raft, web_service},
    existing_cluster::ExistingCluster,
    images::{
        image::{self, ImageSpec},
        operator_image,
    },
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Example with one or more runs.
pub struct Example {
    /// Name of the example and of its directory below `examples/`.
    pub name: &'static str,
    namespace: &'static str,
    /// Returns the manifests of all runs, or of one scenario. The paths are relative to the example's directory.
    runs: fn(Option<&str>) -> Result<Vec<String>>,
    /// Creates what the operator needs, and returns its command-line options.
    options: fn(&Running, &Kubectl) -> Result<Vec<String>>,
    /// Installs the example.
    prepare: fn(&Running, &Kubectl) -> Result<()>,
    /// Collects the results of the finished runs.
    results: fn(&Kubectl, &[FinishedRun]) -> Result<ExampleResults>,
}

/// All examples that run on a single cluster.
pub const EXAMPLES: &[Example] = &[
    Example {
        name: "etcd-rolling-restart",
        namespace: "etcd-soak",
        runs: single_run,
        options: |cluster, _| {
            cluster.load_image(&operator_image::for_tests()?).map(|()| vec![operator_image::option()])
        },
        prepare: prepare_etcd,
        results: etcd_results,
    },
    Example {
        name: "raft-resilience",
        namespace: raft::NAMESPACE,
        runs: raft::runs,
        options: raft::allow_helpers,
        prepare: raft::prepare,
        results: raft::results,
    },
];

/// Results of an example.
pub struct ExampleResults {
    /// Last line of the output.
    pub summary: Value,
    /// Reason why the example failed.
    pub failure: Option<String>,
}

/// Finished run.
pub struct FinishedRun {
    /// Name of the run.
    pub name: String,
    /// Final status of the run.
    pub status: Value,
    /// Records of all cycles.
    pub records: Vec<Value>,
    seconds: f64,
}

impl FinishedRun {
    /// Returns whether the run succeeded.
    pub fn succeeded(&self) -> bool {
        self.status["phase"] == "Succeeded"
    }

    /// Returns the records of all steps.
    pub fn steps(&self) -> impl Iterator<Item = &Value> {
        steps(&self.records)
    }

    /// Returns the numeric values of an output from all steps that have it.
    pub fn output_values(&self, output: &str) -> impl Iterator<Item = f64> {
        let path = format!("/outputs/{output}");
        self.steps().filter_map(move |step| step.pointer(&path)?.as_f64())
    }
}

/// Default time limit for a run.
pub const LIMIT: Duration = Duration::from_mins(30);
/// Time between two requests for the status of a run.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Directory for volumes in the manifests. It is replaced with the directory of the cluster.
const VOLUMES: &str = "/var/lib/soak-examples";

/// Returns the example with this name.
pub fn find(name: &str) -> Result<&'static Example> {
    EXAMPLES.iter().find(|example| example.name == name).with_context(|| {
        let names: Vec<&str> = EXAMPLES
            .iter()
            .map(|example| example.name)
            .chain([ci_soak::NAME, hub_switchover::NAME, web_service::NAME])
            .collect();
        format!("example {name} does not exist; must be one of {}", names.join(", "))
    })
}

/// Executes an example, or one of its scenarios, and returns the results from its records.
///
/// # Errors
///
/// Returns an error if a run fails or does not finish in time.
pub fn run(example: &Example, cluster: &Running, log: &Path, scenario: Option<&str>) -> Result<Value> {
    let runs = (example.runs)(scenario)?;
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let options = (example.options)(cluster, &kubectl)?;
    let operator = Operator::start(&kubectl, log, &options)?;
    let result = execute(example, &runs, cluster, &kubectl);
    // Stop the operator even after a failure, and report errors of both.
    let stopped = operator.stop();
    let results = result?;
    stopped?;
    Ok(results)
}

fn execute(example: &Example, runs: &[String], cluster: &Running, kubectl: &Kubectl) -> Result<Value> {
    (example.prepare)(cluster, kubectl)?;
    let mut finished = Vec::new();
    for path in runs {
        finished.push(execute_run(kubectl, example.namespace, &format!("examples/{}/{path}", example.name))?);
    }
    let ExampleResults { summary, failure } = (example.results)(kubectl, &finished)?;
    if let Some(failure) = failure {
        println!("{summary}");
        bail!("{failure}");
    }
    Ok(summary)
}

fn execute_run(kubectl: &Kubectl, namespace: &str, path: &str) -> Result<FinishedRun> {
    let manifest = workspace::read(path)?;
    let name = find_name(&manifest).with_context(|| format!("{path} has no metadata.name"))?;
    kubectl.run(&[
        "delete",
        "soakruns.soak.dev",
        &name,
        "-n",
        namespace,
        "--ignore-not-found",
        "--wait",
        "--timeout=120s",
    ])?;
    eprintln!("{name}");
    let start = Instant::now();
    kubectl.apply(&manifest)?;
    let status = follow(kubectl, namespace, &name, LIMIT)?;
    let records = records(kubectl, namespace, &name, "cycle", &status)?;
    Ok(FinishedRun { name, status, records, seconds: start.elapsed().as_secs_f64() })
}

/// Returns the name in the metadata of a manifest, which must be on a separate line.
fn find_name(manifest: &str) -> Option<String> {
    let mut lines = manifest.lines().skip_while(|line| line.trim_end() != "metadata:");
    lines.find_map(|line| line.strip_prefix("  name: ")).map(|name| name.trim().to_owned())
}

/// Prints the progress of a run to stderr until it finishes, and returns its final status.
///
/// # Errors
///
/// Returns an error if the run does not finish in time.
pub fn follow(kubectl: &Kubectl, namespace: &str, name: &str, limit: Duration) -> Result<Value> {
    let start = Instant::now();
    let mut last = String::new();
    while start.elapsed() < limit {
        let run = kubectl.json(&["get", "soakruns.soak.dev", name, "-n", namespace])?;
        let status = &run["status"];
        let line =
            format!("{:<12} {:<6} {}", text(status, "phase"), text(status, "progress"), text(status, "currentStep"));
        if line != last {
            eprintln!("  {:>6.1}s  {line}", start.elapsed().as_secs_f64());
            last = line;
        }
        let completed = status["conditions"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|it| it["type"] == "Completed" && it["status"] == "True");
        if completed {
            eprintln!(
                "  {:>6.1}s  {}: {}",
                start.elapsed().as_secs_f64(),
                text(status, "reason"),
                text(status, "message")
            );
            return Ok(status.clone());
        }
        thread::sleep(POLL_INTERVAL);
    }
    bail!("soakrun {namespace}/{name} did not finish within {} s", limit.as_secs())
}

/// Returns the steps in records of cycles.
pub fn steps(records: &[Value]) -> impl Iterator<Item = &Value> {
    fn list<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
        object[field].as_array().into_iter().flatten()
    }
    records.iter().flat_map(|it| list(it, "phases")).flat_map(|it| list(it, "steps"))
}

/// Returns the records of a run with this type, such as `cycle` or `summary`.
pub fn records(kubectl: &Kubectl, namespace: &str, name: &str, kind: &str, status: &Value) -> Result<Vec<Value>> {
    let attempt = status["attempt"].as_u64().unwrap_or(0);
    let selector = format!("soak.dev/run={name},soak.dev/record={kind},soak.dev/run-attempt={attempt}");
    let maps = kubectl.json(&["get", "configmaps", "-n", namespace, "-l", &selector])?;
    let read = |record: &Value| {
        let text = record.pointer("/data/record.json").and_then(Value::as_str).context("a record has no content")?;
        serde_json::from_str(text).context("a record is not valid JSON")
    };
    maps["items"].as_array().into_iter().flatten().map(read).collect()
}

fn single_run(scenario: Option<&str>) -> Result<Vec<String>> {
    if let Some(scenario) = scenario {
        bail!("scenario {scenario} does not exist; this example has no scenarios");
    }
    Ok(vec!["soakrun.yaml".into()])
}

fn etcd_results(_: &Kubectl, finished: &[FinishedRun]) -> Result<ExampleResults> {
    let run = finished.first().context("the example has no run")?;
    let sum = |output: &str| run.output_values(output).sum::<f64>();
    let lost = sum("lostWrites");
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts of writes")]
    let summary = json!({
        "verdict": run.status["phase"],
        "cycles": run.status.pointer("/cycles/completed"),
        "cyclesPassed": run.records.iter().filter(|record| record["outcome"] == "Succeeded").count(),
        "lostWrites": lost as u64,
        "keysVerified": sum("keysVerified") as u64,
        "requests": run.status["loads"][0]["requests"],
        "failedRequests": run.status["loads"][0]["failures"],
        "seconds": (run.seconds * 10.0).round() / 10.0,
        "records": run.records.len(),
    });
    let failure = (!run.succeeded() || lost > 0.0)
        .then(|| format!("the run finished as {}: {}", text(&run.status, "phase"), text(&run.status, "message")));
    Ok(ExampleResults { summary, failure })
}

fn prepare_etcd(cluster: &Running, kubectl: &Kubectl) -> Result<()> {
    load_ledger(cluster)?;
    apply_with_volumes(cluster, kubectl, "etcd-soak", &["examples/etcd-rolling-restart/etcd.yaml"])?;
    wait_for_etcd(kubectl)
}

/// Executes `etcd-rolling-restart` on a cluster of the user, with an operator that watches only the namespace of the example.
pub fn run_etcd_on(cluster: &ExistingCluster, log: &Path) -> Result<ExampleResults> {
    let kubectl = &cluster.kubectl;
    if kubectl.run(&["get", "nodes", "-o", "name"])?.lines().count() != 1 {
        bail!("the cluster must have exactly one node, because the pods of the demo share directories of the node");
    }
    let selector = "--selector=app.kubernetes.io/part-of=soak-operator";
    if !kubectl.run(&["get", "deployments", "--all-namespaces", selector, "-o", "name"])?.is_empty() {
        bail!(
            "the operator must not be installed in the cluster, because the demo replaces the CRDs and starts another one"
        );
    }
    let etcd = ImageSpec::new("localhost/etcd:demo").file(&crate::tools::path("etcd")?, "bin/etcd", 0o755);
    cluster.load_image(&image::build(&etcd)?)?;
    cluster.load_image(&ledger_image()?)?;
    cluster.load_image(&operator_image::for_tests()?)?;
    kubectl.apply(&workspace::read("examples/etcd-rolling-restart/etcd.yaml")?.replace("/etcd:1", "/etcd:demo"))?;
    wait_for_etcd(kubectl)?;
    let operator = Operator::start(kubectl, log, &["--watch-namespace=etcd-soak".into(), operator_image::option()])?;
    let run = execute_run(kubectl, "etcd-soak", "examples/etcd-rolling-restart/soakrun.yaml")?;
    operator.stop()?;
    etcd_results(kubectl, &[run])
}

fn wait_for_etcd(kubectl: &Kubectl) -> Result<()> {
    eprintln!("waiting for the etcd cluster");
    kubectl.run(&["rollout", "status", "statefulset/etcd", "-n", "etcd-soak", "--timeout=180s"])?;
    Ok(())
}

/// Builds the image of `etcd-ledger` and loads it into the cluster.
pub fn load_ledger(cluster: &Running) -> Result<()> {
    cluster.load_image(&ledger_image()?)
}

fn ledger_image() -> Result<PathBuf> {
    image::build(
        &ImageSpec::new("localhost/etcd-ledger:1")
            .program(&workspace::binary("etcd-ledger")?, "bin/etcd-ledger")?
            .entrypoint(&["/bin/etcd-ledger"]),
    )
}

/// Applies manifests with volumes on the node's disk. If the namespace does not exist, first deletes the data of its predecessor.
pub fn apply_with_volumes(cluster: &Running, kubectl: &Kubectl, namespace: &str, paths: &[&str]) -> Result<()> {
    // Several clusters can use the disk of this machine, so each one has a separate directory.
    let volumes = cluster.volumes().join(namespace);
    if kubectl.run(&["get", "namespace", namespace]).is_err() && volumes.exists() {
        fs::remove_dir_all(&volumes).with_context(|| format!("failed to delete {}", volumes.display()))?;
    }
    for path in paths {
        kubectl.apply(&workspace::read(path)?.replace(VOLUMES, &volumes.display().to_string()))?;
    }
    Ok(())
}

/// Returns the string in a field, or an empty string.
pub fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}
