//! `cargo xtask demo`: starts a cluster and the operator, executes an example run, and creates its report.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::{
    background::Background,
    cluster,
    examples::{etcd_restart, others},
    existing_cluster::ExistingCluster,
    tools, workspace,
};

/// Name of the cluster, which continues to run after the demo.
const CLUSTER: &str = "demo";

/// Options of `cargo xtask demo`.
#[derive(clap::Args)]
pub struct Options {
    /// Context of an existing cluster with one node, such as kind-kind, k3d-test or minikube. By default, a cluster is started.
    #[arg(long)]
    context: Option<String>,
    /// Command that loads an OCI archive into that cluster. The path is appended. Defaults to that of kind, k3d or minikube.
    #[arg(long, requires = "context")]
    load_command: Option<String>,
}

/// Runs the demo. The last line on stdout is JSON with its results.
pub fn run(options: Options) -> Result<()> {
    const RUN: &str =
        "2. Starting the operator and a run that restarts and kills the members of an etcd cluster under load.";
    let directory = workspace::target().join("demo");
    let log = directory.join("operator.log");
    let (mut results, kubeconfig, removal) = if let Some(context) = options.context {
        eprintln!("1. Connecting to the cluster of context {context}.");
        let cluster = ExistingCluster::connect(&context, options.load_command, &directory)?;
        eprintln!("{RUN}");
        let results = etcd_restart::run_on(&cluster, &log)?;
        if let Some(failure) = results.failure {
            bail!("{failure}");
        }
        let removal = format!("kubectl --context {context} delete -f examples/etcd-rolling-restart/etcd.yaml");
        (results.summary, cluster.kubectl.kubeconfig().to_owned(), removal)
    } else {
        eprintln!(
            "1. Starting a Kubernetes cluster on this machine. The first start installs it, and builds the operator."
        );
        tools::prefer_packaged_node();
        // The build uses the CPUs while the cluster waits for downloads. It is stopped if the cluster fails.
        let build = Background::start(&mut workspace::build_with_progress("soak-operator"))?;
        let cluster = cluster::up(&cluster::Options::named(CLUSTER))?;
        build.wait().context("failed to build the operator")?;
        others::remove(&cluster, etcd_restart::NAME)?;
        eprintln!("{RUN}");
        let results = etcd_restart::run(&cluster, &log)?;
        (results, cluster.kubeconfig, format!("cargo xtask cluster down --name {CLUSTER}"))
    };
    eprintln!("3. Creating the report from the records in the cluster.");
    let report = create_report(&kubeconfig)?;
    results["report"] = report.display().to_string().into();
    let kubeconfig = kubeconfig.display();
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
    eprintln!("The operator's log is {}. To remove the demo:", log.display());
    eprintln!("  {removal}");
    eprintln!("Report: {}", report.display());
    eprintln!("Next, find a bug of a real library with `kubectl soak test`: follow docs/tutorial.md from its step 2.");
    println!("{results}");
    Ok(())
}

/// Creates the report with the kubectl plugin, and returns the path of its HTML page.
fn create_report(kubeconfig: &Path) -> Result<PathBuf> {
    let plugin = workspace::binary("kubectl-soak")?;
    let directory = workspace::target().join("demo").join("report");
    let output = Command::new(&plugin)
        .args(["report", "etcd-rolling-restart", "--namespace", "etcd-soak", "--kubeconfig"])
        .arg(kubeconfig)
        .arg("--output")
        .arg(&directory)
        .output()
        .with_context(|| format!("failed to start {}", plugin.display()))?;
    if !output.status.success() {
        bail!("failed to create the report: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(directory.join("report.html"))
}
