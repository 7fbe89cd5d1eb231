//! Asks the cluster whether a `podLeaks` monitor could add its container to the pods of a workload.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::json;

use super::Workload;
use crate::cluster::Cluster;
use soak_api::{spec::selector, text};
use soak_net::cluster::access::{Permission, missing_permissions};

/// Returns why the pods can't be inspected. If the cluster gives no clear answer, the run will.
pub(super) async fn find_obstacle(cluster: &Cluster, workload: &Workload) -> Option<String> {
    let permission =
        Permission::new("patch", "", "pods", Some(&workload.namespace)).with_subresource("ephemeralcontainers");
    // Users can grant only the permissions that they have.
    if !missing_permissions(&cluster.client(), &[permission]).await.ok()?.is_empty() {
        return Some("you can't grant the permission to patch pods/ephemeralcontainers".into());
    }
    let (pods, main) = (cluster.api::<Pod>(), workload.container()?);
    let first = ListParams::default().labels_from(&selector::parse(&workload.pods.selector).ok()?).limit(1);
    let pod = pods.list(&first).await.ok()?.items.pop()?;
    let own = pod.spec.as_ref()?.containers.iter().find(|container| container.name == main.name)?;
    let container = json!({
        "name": "soak-dry-run", "image": own.image, "targetContainerName": own.name, "securityContext": own.security_context,
    });
    let patch = Patch::Strategic(json!({"spec": {"ephemeralContainers": [container]}}));
    match pods.patch_ephemeral_containers(&pod.name_any(), &PatchParams::default().dry_run(), &patch).await {
        Err(kube::Error::Api(status)) if [400, 403, 422].contains(&status.code) => {
            Some(format!("the cluster refuses ephemeral containers ({})", text::cut(&status.message, 200)))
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
