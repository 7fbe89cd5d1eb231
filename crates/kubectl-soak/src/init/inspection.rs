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
