//! Checks the permissions of a run before its first step.

use std::collections::BTreeMap;

use soak_api::Reason;
use soak_net::cluster::{
    Cluster,
    access::{Permission, describe_missing_permissions},
    client::Account,
    connections::RunClusters,
    error::{ApiFailure, Class},
    kinds::{group_version_kind, may_be_custom},
};
use soak_plan::{
    Validation,
    permissions::{Necessity, Requirement},
};

/// Checks the requirements that belong to one of the clusters. `may_get_crds` says whether the setup can install kinds there.
pub(super) async fn check(
    requirements: &[&Requirement],
    account: &Account,
    (name, cluster): (&str, &Cluster),
    may_get_crds: bool,
) -> Result<(), Validation> {
    let mut permissions: BTreeMap<Permission, String> = BTreeMap::new();
    for requirement in requirements {
        let describe = |failure: &ApiFailure| format!("{}: {}", requirement.field, failure.message);
        let is_custom = may_be_custom(&group_version_kind(&requirement.api_version, &requirement.kind));
        match add_permissions(&mut permissions, requirement, account, cluster).await {
            Ok(()) => {}
            Err(failure) if failure.is_not_found() && (!requirement.needs_kind || may_get_crds && is_custom) => {}
            Err(failure) => return Err(reject(&failure, describe(&failure))),
        }
    }
    match describe_missing_permissions(cluster, name, account, &permissions).await {
        Ok(None) => Ok(()),
        Ok(Some(message)) => Err(Validation::NotYet { reason: Reason::PermissionDenied, message }),
        Err(failure) => Err(reject(&failure, failure.message.clone())),
    }
}

fn reject(failure: &ApiFailure, message: String) -> Validation {
    if failure.class == Class::Invalid {
        return Validation::Invalid { reason: Reason::InvalidSpec, message };
    }
    Validation::NotYet { reason: failure.class.reason(), message }
}

/// Returns a warning for each consequence of missing permissions with which the run can start. Ignores failed requests.
pub async fn permission_warnings(
    requirements: &[Requirement],
    account: &Account,
    clusters: &RunClusters,
) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, cluster) in clusters.all() {
        let mut by_necessity: BTreeMap<Necessity, BTreeMap<Permission, String>> = BTreeMap::new();
        for requirement in on_cluster(requirements, clusters, cluster).filter(|it| it.necessity != Necessity::Required)
        {
            _ = add_permissions(by_necessity.entry(requirement.necessity).or_default(), requirement, account, cluster)
                .await;
        }
        for (necessity, permissions) in by_necessity {
            if let Ok(Some(missing)) = describe_missing_permissions(cluster, name, account, &permissions).await {
                warnings.push(format!("The {missing}, so {}", necessity.consequence()));
            }
        }
    }
    warnings
}

/// Returns the requirements that belong to a cluster.
pub(super) fn on_cluster<'a>(
    requirements: &'a [Requirement],
    clusters: &'a RunClusters,
    cluster: &'a Cluster,
) -> impl Iterator<Item = &'a Requirement> {
    requirements
        .iter()
        .filter(|it| clusters.get(&it.cluster).is_ok_and(|it| it.watches.is_same_cluster(&cluster.watches)))
}

/// Adds the permissions of a requirement, each with the first field that needs it.
async fn add_permissions(
    permissions: &mut BTreeMap<Permission, String>,
    requirement: &Requirement,
    account: &Account,
    cluster: &Cluster,
) -> Result<(), ApiFailure> {
    let client =
        cluster.clients.client(account).map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    let (mut requirement, fallback) = (requirement, requirement.fallback());
    let mut kind = cluster.kinds.get(&client, &group_version_kind(&requirement.api_version, &requirement.kind)).await;
    if let Some(fallback) = fallback.as_ref().filter(|_| kind.as_ref().is_err_and(ApiFailure::is_not_found)) {
        requirement = fallback;
        kind = cluster.kinds.get(&client, &group_version_kind(&fallback.api_version, &fallback.kind)).await;
    }
    let kind = kind?;
    for permission in requirement.permissions(&kind.resource.plural, kind.namespaced, &account.namespace) {
        permissions.entry(permission).or_insert_with(|| requirement.field.clone());
    }
    Ok(())
}
