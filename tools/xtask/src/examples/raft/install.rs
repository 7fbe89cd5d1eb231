//! Builds the images, and installs both clusters with their monitoring.

use std::path::PathBuf;

use anyhow::Result;

use super::{CLUSTERS, DIRECTORY, NAMESPACE};
use crate::{
    cluster::Running,
    examples::example,
    go::{self, Prefer},
    images::{
        image::{self, ImageSpec},
        operator_image, python, servers, toxiproxy,
    },
    kubectl::Kubectl,
    operator, tools, workspace,
};

const MANIFESTS: [&str; 7] = ["helpers", "common", "etcd-3", "etcd-5", "object-store", "monitoring", "template"];

pub fn install(cluster: &Running, kubectl: &Kubectl) -> Result<()> {
    eprintln!("building the images");
    cluster.load_image(&servers::prometheus("raft")?)?;
    cluster.load_image(&servers::versitygw("raft")?)?;
    [operator_image::for_tests, example::ledger_image, toxiproxy::build, history, operations]
        .into_iter()
        .try_for_each(|build| cluster.load_image(&build()?))?;
    operator::install_crds(kubectl)?;
    let manifests = MANIFESTS.map(|name| format!("{DIRECTORY}/{name}.yaml"));
    example::apply_with_volumes(cluster, kubectl, NAMESPACE, &manifests.each_ref().map(String::as_str))?;
    let members = CLUSTERS.map(|(name, _)| format!("statefulset/{name}"));
    for workload in members.iter().map(String::as_str).chain(["deployment/object-store", "deployment/prometheus"]) {
        eprintln!("waiting for {workload}");
        kubectl.run(&["rollout", "status", workload, "-n", NAMESPACE, "--timeout=240s"])?;
    }
    Ok(())
}

fn history() -> Result<PathBuf> {
    let program = workspace::target().join("examples/etcd-history");
    let source = workspace::root().join("examples/etcd-history");
    go::compile("build", &source, Prefer::FastProgram, &["-o", &program.to_string_lossy(), "."])?;
    let spec = ImageSpec::new("localhost/etcd-history:1").file(&program, "bin/etcd-history", 0o755);
    image::build(&spec.entrypoint(&["/bin/etcd-history"]))
}

fn operations() -> Result<PathBuf> {
    let source = workspace::root().join(DIRECTORY);
    let mut spec = python::installed(ImageSpec::new("localhost/raft-operations:1"), &source.join("requirements.lock"))?
        .directory(&source.join("operations"), "operations")?
        .file(&source.join("dashboard.json"), "dashboard.json", 0o644)
        .program(&workspace::binary("etcd-ledger")?, "bin/etcd-ledger")?;
    for name in ["etcd", "etcdctl", "etcdutl"] {
        spec = spec.file(&tools::path(name)?, &format!("bin/{name}"), 0o755);
    }
    image::build(&spec.entrypoint(&["python3", "-m"]))
}
