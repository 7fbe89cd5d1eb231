//! Asks the cluster whether inspectors and network faults could add their containers to the pods of a workload.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

use super::Workload;
use crate::cluster::Cluster;
use soak_api::text;
use soak_net::cluster::access::{Permission, missing_permissions};

/// Mode that the `network` faults of a workload can have.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub(super) enum NetworkMode {
    EphemeralContainer,
    Node,
    /// Both modes are ruled out, for this reason.
    Impossible(String),
}

/// Returns why the pods can't be inspected. If the cluster gives no clear answer, the run will.
pub(super) async fn find_obstacle(cluster: &Cluster, workload: &Workload, pod: Option<&Pod>) -> Option<String> {
    try_container(cluster, workload, pod, None).await
}

/// Returns the mode with the fewest privileges that the cluster allows.
pub(super) async fn find_network_mode(
    cluster: &Cluster,
    workload: &Workload,
    pod: Option<&Pod>,
    operator_arguments: &[String],
) -> NetworkMode {
    if workload.pod().is_some_and(|pod| pod.host_network == Some(true)) {
        return NetworkMode::Impossible("the pods use the network of their node".into());
    }
    let obstacle = if operator_arguments.iter().any(|it| it == "--injection-allow-ephemeral-network=false") {
        Some("the operator forbids the mode EphemeralContainer".into())
    } else {
        let capabilities = json!({"add": ["NET_ADMIN"], "drop": ["ALL"]});
        let security = json!({"runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": false, "capabilities": capabilities});
        try_container(cluster, workload, pod, Some(security)).await
    };
    let Some(obstacle) = obstacle else { return NetworkMode::EphemeralContainer };
    let has_helpers = operator_arguments.iter().any(|it| it.starts_with("--node-helper-namespace="));
    if has_helpers && can_grant(cluster, workload, "create", "exec").await {
        return NetworkMode::Node;
    }
    NetworkMode::Impossible(obstacle)
}

/// Returns whether the user may have a permission for a subresource of pods. Users can grant only the permissions that they have.
async fn can_grant(cluster: &Cluster, workload: &Workload, verb: &str, subresource: &str) -> bool {
    let permission = Permission::new(verb, "", "pods", Some(&workload.namespace)).with_subresource(subresource);
    missing_permissions(&cluster.client(), &[permission]).await.ok().is_none_or(|missing| missing.is_empty())
}

/// Returns why a pod refuses an ephemeral container in a dry run. Its security context defaults to that of the main container.
async fn try_container(
    cluster: &Cluster,
    workload: &Workload,
    pod: Option<&Pod>,
    security: Option<Value>,
) -> Option<String> {
    if !can_grant(cluster, workload, "patch", "ephemeralcontainers").await {
        return Some("you can't grant the permission to patch pods/ephemeralcontainers".into());
    }
    let (pods, pod, main) = (cluster.api::<Pod>(), pod?, workload.container()?);
    let own = pod.spec.as_ref()?.containers.iter().find(|container| container.name == main.name)?;
    let kind = if security.is_some() { "ephemeral containers with NET_ADMIN" } else { "ephemeral containers" };
    let security = security.unwrap_or_else(|| json!(own.security_context));
    let container = json!({
        "name": "soak-dry-run", "image": own.image, "targetContainerName": own.name, "securityContext": security,
    });
    let patch = Patch::Strategic(json!({"spec": {"ephemeralContainers": [container]}}));
    match pods.patch_ephemeral_containers(&pod.name_any(), &PatchParams::default().dry_run(), &patch).await {
        Err(kube::Error::Api(status)) if [400, 403, 422].contains(&status.code) => {
            Some(format!("the cluster refuses {kind} ({})", text::cut(&status.message, 200)))
        }
        _ => None,
    }
}

/// Returns whether the main container looks like a JVM, and can't write to `/tmp`, where a JVM opens its socket.
pub(super) fn is_jvm_without_tmp(workload: &Workload) -> bool {
    const WORDS: [&str; 10] =
        ["java", "jdk", "jre", "jvm", "jar", "openjdk", "temurin", "corretto", "tomcat", "spring"];
    let Some(container) = workload.container() else { return false };
    let is_read_only = container.security_context.as_ref().and_then(|it| it.read_only_root_filesystem) == Some(true);
    let mut mounts = container.volume_mounts.iter().flatten();
    let has_tmp = mounts.any(|it| it.mount_path.trim_end_matches('/') == "/tmp" && it.read_only != Some(true));
    let command = container.command.iter().chain(&container.args).flatten();
    let strings = command.chain(&container.image).chain(container.env.iter().flatten().map(|variable| &variable.name));
    let mut words = strings.flat_map(|text| text.split(|it: char| !it.is_ascii_alphabetic()));
    is_read_only && !has_tmp && words.any(|word| WORDS.contains(&&*word.to_lowercase()))
}
