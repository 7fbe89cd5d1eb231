//! All workloads of a namespace, and their annotations.

use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
};

use super::{Listed, list_all};
use soak_api::{
    names::label,
    spec::{
        owner::ROLLOUTS_API,
        test::{WorkloadKind, WorkloadRef},
    },
};
use soak_generator::fleet::Fleet;
use soak_net::cluster::{error::ApiFailure, kinds::group_version_kind};

/// Reads the workloads and Services of a namespace. Each missing permission is an error, because it would hide workloads.
pub async fn read_fleet(client: &Client, namespace: &str) -> Result<Fleet, ApiFailure> {
    async fn list<K: Listed>(client: &Client, namespace: &str) -> Result<Vec<K>, ApiFailure> {
        list_all(&Api::namespaced(client.clone(), namespace), ListParams::default()).await
    }
    let api = dynamic_api(client.clone(), namespace, WorkloadKind::Rollout);
    Ok(Fleet {
        deployments: list(client, namespace).await?,
        stateful_sets: list(client, namespace).await?,
        daemon_sets: list(client, namespace).await?,
        rollouts: if has_rollouts(client).await? { list_all(&api, ListParams::default()).await? } else { Vec::new() },
        services: list(client, namespace).await?,
    })
}

/// Returns the workloads that a selector in the syntax of kubectl matches. Only the API server parses that.
pub async fn find_matches(client: &Client, namespace: &str, selector: &str) -> Result<Vec<WorkloadRef>, ApiFailure> {
    use WorkloadKind::{DaemonSet, Deployment, Rollout, StatefulSet};
    let mut found = Vec::new();
    for kind in [Deployment, StatefulSet, DaemonSet].into_iter().chain(has_rollouts(client).await?.then_some(Rollout)) {
        let all =
            list_all(&dynamic_api(client.clone(), namespace, kind), ListParams::default().labels(selector)).await?;
        found.extend(all.iter().map(|object| WorkloadRef::new(kind, object.name_any())));
    }
    Ok(found)
}

/// Returns the annotation with the options of a workload, if both exist.
pub async fn read_annotation(
    client: &Client,
    namespace: &str,
    workload: &WorkloadRef,
) -> Result<Option<String>, ApiFailure> {
    let found = dynamic_api(client.clone(), namespace, workload.kind).get_metadata_opt(&workload.name).await?;
    Ok(found.and_then(|mut object| object.annotations_mut().remove(label::TEST)))
}

/// Returns whether Argo Rollouts is installed. Without it, the role `edit` may not even ask for Rollouts.
async fn has_rollouts(client: &Client) -> Result<bool, ApiFailure> {
    match client.list_api_group_resources(ROLLOUTS_API).await {
        Ok(list) => Ok(list.resources.iter().any(|resource| resource.name == "rollouts")),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        Err(error) => Err(error.into()),
    }
}

pub(super) fn dynamic_api(client: Client, namespace: &str, kind: WorkloadKind) -> Api<DynamicObject> {
    let owner = WorkloadRef::new(kind, "").owner();
    Api::namespaced_with(
        client,
        namespace,
        &ApiResource::from_gvk(&group_version_kind(owner.api_version(), &owner.kind)),
    )
}
