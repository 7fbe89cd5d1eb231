//! `cargo xtask demo`: starts a cluster and the operator, executes an example run, and creates its report.

use std::{path::PathBuf, process::Command};

use anyhow::{Context, Result, bail};

use crate::{cluster, example, workspace};

/// Name of the cluster, which continues to run after the demo.
const CLUSTER: &str = "demo";

/// Runs the demo. The last line on stdout is JSON with its results.
pub fn run() -> Result<()> {
    eprintln!("1. Starting a Kubernetes cluster on this machine. The first start builds it, which takes some time.");
    let cluster = cluster::up(&cluster::Options::named(CLUSTER))?;
    eprintln!("2. Starting the operator and a run that restarts the members of an etcd cluster under load.");
    let log = workspace::target().join("demo").join("operator.log");
    let mut results = example::run(example::find("etcd-rolling-restart")?, &cluster, &log, None)?;
    eprintln!("3. Creating the report from the records in the cluster.");
    let report = create_report(&cluster)?;
    results["report"] = report.display().to_string().into();
    let kubeconfig = cluster.kubeconfig.display();
    eprintln!();
    eprintln!("The cluster continues to run. To explore it:");
    eprintln!("  export KUBECONFIG={kubeconfig}");
    for (command, description) in [
        ("kubectl -n etcd-soak get soakruns.soak.dev -o wide", "the verdict"),
        ("kubectl -n etcd-soak describe soakruns.soak.dev", "conditions and events"),
        ("kubectl -n etcd-soak get configmaps -l soak.dev/record", "records of all cycles, and the summary"),
    ] {
        eprintln!("  {command:<60}# {description}");
    }
    eprintln!("The operator's log is {}. To delete the cluster:", log.display());
    eprintln!("  cargo xtask cluster down --name {CLUSTER}");
    eprintln!("Report: {}", report.display());
    println!("{results}");
    Ok(())
}

/// Creates the report with the kubectl plugin, and returns the path of its HTML page.
fn create_report(cluster: &cluster::Running) -> Result<PathBuf> {
    let plugin = workspace::binary("kubectl-soak")?;
    let directory = workspace::target().join("demo").join("report");
    let output = Command::new(&plugin)
        .args(["report", "etcd-rolling-restart", "--namespace", "etcd-soak", "--kubeconfig"])
        .arg(&cluster.kubeconfig)
        .arg("--output")
        .arg(&directory)
        .output()
        .with_context(|| format!("failed to start {}", plugin.display()))?;
    if !output.status.success() {
        bail!("failed to create the report: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(directory.join("report.html"))
}
