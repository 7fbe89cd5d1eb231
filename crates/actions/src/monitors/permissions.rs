//! Checks the permissions that monitors need before the first cycle starts.

use std::collections::BTreeMap;

use super::{fetch::render, usage};
use soak_api::{
    Reason,
    spec::{
        monitor::{HttpMonitor, PodHealthMonitor, PodUsageMonitor, ResourceMonitor},
        step::proxy_verb,
    },
};
use soak_expr::Scope;
use soak_net::cluster::{
    Cluster,
    access::{Permission, describe_missing_permissions},
    client::Account,
    connections::RunClusters,
    error::{ApiFailure, Class},
    kinds::group_version_kind,
};
use soak_plan::{
    Plan, Validation,
    monitor::{MonitorPlan, Source},
};

/// Checks the permissions on each cluster that a monitor of `plan` can use during the run. Uses the run's service account, or the
/// kubeconfig's user. `scope` contains the variables for the expressions of monitors.
///
/// A kind that does not exist is accepted, because the setup may install it. The monitor reports an error if it is still missing.
pub async fn validate(plan: &Plan, account: &Account, scope: &Scope, clusters: &RunClusters) -> Validation {
    for (cluster_name, cluster) in clusters.all() {
        let uses_cluster = |monitor: &MonitorPlan| {
            let cluster_names = plan.clusters.possible_clusters_or_default(monitor.cluster.as_deref());
            cluster_names
                .iter()
                .any(|name| clusters.get(name).is_ok_and(|it| it.watches.is_same_cluster(&cluster.watches)))
        };
        let mut permissions: BTreeMap<Permission, String> = BTreeMap::new();
        for (index, monitor) in plan.monitors.iter().enumerate().filter(|(_, monitor)| uses_cluster(monitor)) {
            let field = format!("spec.monitors[{index}].{}", monitor.source.kind());
            match required_permissions(&monitor.source, account, scope, cluster).await {
                Ok(required) => required.into_iter().for_each(|permission| {
                    let cause = if permission.resource == "nodes" && permission.subresource == "proxy" {
                        ", because the cluster does not serve metrics.k8s.io"
                    } else {
                        ""
                    };
                    permissions.entry(permission).or_insert_with(|| format!("{field}{cause}"));
                }),
                Err(failure) if failure.class == Class::Invalid => {
                    let message = format!("{field}: {}", failure.message);
                    return Validation::Invalid { reason: Reason::InvalidSpec, message };
                }
                Err(failure) => return retry_later(failure.class.reason(), format!("{field}: {}", failure.message)),
            }
        }
        if permissions.is_empty() {
            continue;
        }
        match describe_missing_permissions(cluster, cluster_name, account, &permissions).await {
            Ok(None) => {}
            Ok(Some(message)) => return retry_later(Reason::PermissionDenied, message),
            Err(failure) => return retry_later(failure.class.reason(), failure.message),
        }
    }
    Validation::Accepted
}

/// Returns the permissions that a monitor needs on a cluster. Requests to a URL need none, and neither does a source whose expressions can't
/// be evaluated.
///
/// # Errors
///
/// Returns an error if the API version or kind is invalid, or if the API server does not respond.
async fn required_permissions(
    source: &Source,
    account: &Account,
    scope: &Scope,
    cluster: &Cluster,
) -> Result<Vec<Permission>, ApiFailure> {
    let (api_version, kind, namespace) = match render(source, scope) {
        Ok(Source::Resource(ResourceMonitor { api_version, kind, namespace, .. })) => (api_version, kind, namespace),
        Ok(
            Source::PodHealth(PodHealthMonitor { namespace, .. }) | Source::PodUsage(PodUsageMonitor { namespace, .. }),
        ) => ("v1".into(), "Pod".into(), namespace),
        Ok(Source::Http(HttpMonitor { service: Some(service), .. })) => {
            let permission =
                Permission::new(proxy_verb(None), "", "services", Some(service.namespace_or(&account.namespace)));
            return Ok(vec![permission.with_subresource("proxy").with_name(&service.resource_name())]);
        }
        Ok(Source::Promql(_) | Source::Http(_)) | Err(_) => return Ok(Vec::new()),
    };
    let client = cluster.clients.client(account);
    let client = client.map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    let kind = match cluster.kinds.get(&client, &group_version_kind(&api_version, &kind)).await {
        Err(failure) if failure.is_not_found() => return Ok(Vec::new()),
        result => result?,
    };
    let namespace = namespace.as_deref().filter(|namespace| !namespace.is_empty()).unwrap_or(&account.namespace);
    let permission =
        |verb| Permission::new(verb, &kind.resource.group, &kind.resource.plural, kind.effective_namespace(namespace));
    // Also a monitor of a single object watches all objects of the kind.
    let mut permissions: Vec<Permission> = ["list", "watch"].map(permission).into();
    if matches!(source, Source::PodUsage(_)) {
        permissions.push(usage::permission(&client, &cluster.kinds, namespace).await?);
    }
    Ok(permissions)
}

fn retry_later(reason: impl Into<Reason>, message: String) -> Validation {
    Validation::NotYet { reason: reason.into(), message }
}
