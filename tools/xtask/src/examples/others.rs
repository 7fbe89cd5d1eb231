//! Makes room for an example. The pods of an earlier one keep their CPU requests, so the workers of a load might find no node.

use anyhow::Result;

use super::{ci_soak, etcd_restart, raft, web_service};
use crate::{cluster::Running, kubectl::Kubectl};

/// Examples that share a cluster, with their namespaces. The searches need only a part of the web service, which they install again.
const NAMESPACES: [(&str, &str); 4] = [
    (etcd_restart::NAME, "etcd-soak"),
    (raft::NAME, raft::NAMESPACE),
    (ci_soak::NAME, ci_soak::NAME),
    (web_service::NAME, web_service::NAME),
];
const WORKLOADS: &str = "deployments,statefulsets,daemonsets";

/// Deletes the workloads of all other examples, and waits for the end of their pods. Their runs and records remain.
pub fn remove(cluster: &Running, example: &str) -> Result<()> {
    for (other, namespace) in NAMESPACES.into_iter().filter(|(other, _)| *other != example) {
        let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig).with_namespace(namespace);
        if !kubectl.run(&["get", WORKLOADS, "--output=name"])?.is_empty() {
            eprintln!("removing the workloads of the example {other} from the namespace {namespace}");
            kubectl.run(&["delete", WORKLOADS, "--all", "--cascade=foreground", "--timeout=3m"])?;
        }
    }
    Ok(())
}
