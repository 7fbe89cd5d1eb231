//! Checks the permissions of service accounts with their own credentials.

use std::collections::BTreeMap;

use futures::{FutureExt, StreamExt, TryStreamExt, future::BoxFuture, stream};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::{Api, Client, api::PostParams};

use super::{
    Cluster,
    client::Account,
    error::{ApiFailure, Class},
};
pub use soak_api::permission::Permission;
use soak_limits::memory;

/// Maximum number of concurrent requests.
const CONCURRENCY: usize = 8;
/// Maximum number of missing permissions that a message lists.
const MAX_NAMED_PERMISSIONS: usize = 5;

/// Returns a sentence with the permissions that the account lacks on a cluster, or `None` if it has all of them. The values of
/// `permissions` are the fields of the spec that require them. Permissions that were confirmed a few seconds ago are not checked again.
///
/// # Errors
///
/// Returns an error if the service account name is invalid or the API server does not respond.
pub async fn describe_missing_permissions(
    cluster: &Cluster,
    cluster_name: &str,
    account: &Account,
    permissions: &BTreeMap<Permission, String>,
) -> Result<Option<String>, ApiFailure> {
    let client = cluster
        .clients
        .client(account)
        .map_err(|error| ApiFailure::definite(Class::Invalid, format!("spec.serviceAccountName: {error}")))?;
    let is_cached =
        |permission: &Permission| cluster.granted_permissions.contains(&(account.clone(), permission.clone()));
    let unknown: Vec<Permission> = permissions.keys().filter(|permission| !is_cached(permission)).cloned().collect();
    let missing = missing_permissions(&client, &unknown).await?;
    for permission in unknown.into_iter().filter(|permission| !missing.contains(permission)) {
        cluster.granted_permissions.insert((account.clone(), permission));
    }
    let subject = if cluster.is_remote {
        format!("the kubeconfig user of cluster {cluster_name}")
    } else {
        format!("service account {account}")
    };
    Ok(missing.first().map(|first| {
        let named: Vec<String> = missing.iter().take(MAX_NAMED_PERMISSIONS).map(Permission::to_string).collect();
        let more = missing.len().saturating_sub(MAX_NAMED_PERMISSIONS);
        let more = if more == 0 { String::new() } else { format!(" and {more} more") };
        let field = permissions.get(first).map_or("", String::as_str);
        format!("{subject} cannot {}{more}; required by {field}", named.join(", "))
    }))
}

/// Returns the permissions that the user of `client` lacks, in the given order.
///
/// By default, all authenticated users can check their own permissions (`system:basic-user`).
pub async fn missing_permissions(client: &Client, permissions: &[Permission]) -> Result<Vec<Permission>, ApiFailure> {
    let reviews: Api<SelfSubjectAccessReview> = Api::all(client.clone());
    // Boxed, because the compiler can't prove that a stream of borrowing closures is `Send`. Each response needs memory.
    let answers: Vec<BoxFuture<'_, Result<bool, ApiFailure>>> =
        permissions.iter().map(|permission| memory::scope(is_allowed(&reviews, permission)).boxed()).collect();
    let allowed: Vec<bool> = stream::iter(answers).buffered(CONCURRENCY).try_collect().await?;
    Ok(permissions
        .iter()
        .zip(allowed)
        .filter(|(_, allowed)| !allowed)
        .map(|(permission, _)| permission.clone())
        .collect())
}

async fn is_allowed(reviews: &Api<SelfSubjectAccessReview>, permission: &Permission) -> Result<bool, ApiFailure> {
    let text = |text: &String| (!text.is_empty()).then(|| text.clone());
    let review = SelfSubjectAccessReview {
        spec: SelfSubjectAccessReviewSpec {
            resource_attributes: Some(ResourceAttributes {
                verb: Some(permission.verb.clone()),
                group: Some(permission.group.clone()),
                resource: Some(permission.resource.clone()),
                subresource: text(&permission.subresource),
                namespace: permission.namespace.clone(),
                name: text(&permission.name),
                ..ResourceAttributes::default()
            }),
            ..SelfSubjectAccessReviewSpec::default()
        },
        ..SelfSubjectAccessReview::default()
    };
    // The API server doesn't store reviews, so a repeated request is harmless.
    let answer = reviews.create(&PostParams::default(), &review).await?;
    Ok(answer.status.is_some_and(|status| status.allowed))
}
