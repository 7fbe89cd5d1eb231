//! Checks the permissions of service accounts with their own credentials.

use std::{collections::BTreeMap, fmt};

use futures::{FutureExt, StreamExt, TryStreamExt, future::BoxFuture, stream};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::{Api, Client, api::PostParams};

use super::{
    Cluster,
    client::Account,
    error::{ApiFailure, Class},
};
use soak_limits::memory;

/// Maximum number of concurrent requests.
const CONCURRENCY: usize = 8;
/// Maximum number of missing permissions that a message lists.
const MAX_NAMED_PERMISSIONS: usize = 5;

/// RBAC permission.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Permission {
    /// Verb, such as `get` or `create`.
    pub verb: String,
    /// API group. Empty for the core group.
    pub group: String,
    /// Plural name of the resource.
    pub resource: String,
    /// Subresource, such as `log` or `scale`. Empty for the resource itself.
    pub subresource: String,
    /// Namespace. `None` for cluster-scoped resources.
    pub namespace: Option<String>,
    /// Name of the object. Empty for all objects.
    pub name: String,
}

impl Permission {
    /// Creates a permission for all objects of a resource in a namespace.
    pub fn new(verb: &str, group: &str, resource: &str, namespace: Option<&str>) -> Self {
        Self {
            verb: verb.into(),
            group: group.into(),
            resource: resource.into(),
            namespace: namespace.map(Into::into),
            ..Self::default()
        }
    }

    /// Changes the permission to a subresource.
    #[must_use]
    pub fn with_subresource(mut self, subresource: &str) -> Self {
        self.subresource = subresource.into();
        self
    }

    /// Limits the permission to one object.
    #[must_use]
    pub fn with_name(mut self, name: &str) -> Self {
        self.name = name.into();
        self
    }
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource)?;
        if !self.subresource.is_empty() {
            write!(f, "/{}", self.subresource)?;
        }
        if !self.group.is_empty() {
            write!(f, ".{}", self.group)?;
        }
        if !self.name.is_empty() {
            write!(f, " named {}", self.name)?;
        }
        match &self.namespace {
            Some(namespace) => write!(f, " in namespace {namespace}"),
            None => f.write_str(" in the whole cluster"),
        }
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permission_display_names_verb_resource_and_namespace() {
        assert_eq!(Permission::new("create", "", "pods", Some("x")).to_string(), "create pods in namespace x");
        assert_eq!(
            Permission::new("get", "", "pods", Some("x")).with_subresource("log").to_string(),
            "get pods/log in namespace x"
        );
        assert_eq!(
            Permission::new("patch", "apps", "deployments", Some("x"))
                .with_subresource("scale")
                .with_name("web")
                .to_string(),
            "patch deployments/scale.apps named web in namespace x"
        );
        assert_eq!(Permission::new("get", "", "nodes", None).to_string(), "get nodes in the whole cluster");
    }
}
