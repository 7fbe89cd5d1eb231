//! The example `etcd-rolling-restart`, which is also the demo.

use std::{path::Path, time::Instant};

use anyhow::{Result, bail};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::example::{self, FinishedRun, ledger_image, text},
    existing_cluster::ExistingCluster,
    images::{
        image::{self, ImageSpec},
        operator_image,
    },
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the example and its directory.
pub const NAME: &str = "etcd-rolling-restart";

/// Results of the example.
pub struct ExampleResults {
    /// Last line of the output.
    pub summary: Value,
    /// Reason why the example failed.
    pub failure: Option<String>,
}

/// Executes the example, and returns the results from its records.
///
/// # Errors
///
/// Returns an error if the run fails or does not finish in time.
pub fn run(cluster: &Running, log: &Path) -> Result<Value> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    cluster.load_image(&operator_image::for_tests()?)?;
    cluster.load_image(&ledger_image()?)?;
    example::apply_with_volumes(cluster, &kubectl, "etcd-soak", &["examples/etcd-rolling-restart/etcd.yaml"])?;
    let ExampleResults { summary, failure } = execute(&kubectl, log, &[operator_image::option()])?;
    if let Some(failure) = failure {
        println!("{summary}");
        bail!("{failure}");
    }
    Ok(summary)
}

/// Executes the example on a cluster of the user, with an operator that watches only the namespace of the example.
pub fn run_on(cluster: &ExistingCluster, log: &Path) -> Result<ExampleResults> {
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
    execute(kubectl, log, &["--watch-namespace=etcd-soak".into(), operator_image::option()])
}

fn execute(kubectl: &Kubectl, log: &Path, options: &[String]) -> Result<ExampleResults> {
    let operator = Operator::start(kubectl, log, options)?;
    eprintln!("waiting for the etcd cluster");
    kubectl.run(&["rollout", "status", "statefulset/etcd", "-n", "etcd-soak", "--timeout=180s"])?;
    let manifest = example::manifest("examples/etcd-rolling-restart/soakrun.yaml")?;
    let (namespace, name) = example::identify(&manifest);
    example::start(kubectl, &manifest)?;
    let start = Instant::now();
    let status = example::follow(kubectl, namespace, name, example::LIMIT)?;
    let seconds = start.elapsed().as_secs_f64();
    let records = example::records(kubectl, namespace, name, "cycle", &status)?;
    operator.stop()?;
    Ok(results(&FinishedRun { name: name.to_owned(), status, records }, seconds))
}

fn results(run: &FinishedRun, seconds: f64) -> ExampleResults {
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
        "seconds": (seconds * 10.0).round() / 10.0,
        "records": run.records.len(),
    });
    let failure = (run.status["phase"] != "Succeeded" || lost > 0.0)
        .then(|| format!("the run finished as {}: {}", text(&run.status, "phase"), text(&run.status, "message")));
    ExampleResults { summary, failure }
}
