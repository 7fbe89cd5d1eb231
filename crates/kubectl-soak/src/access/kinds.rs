//! Resources of kinds, from the API server if there is one, and otherwise from the names of the kinds.

use std::{collections::BTreeMap, time::Duration};

use kube::{Client, core::ApiResource};
use tokio::time::timeout;

use soak_api::{names::GROUP, permission::Permission};
use soak_net::cluster::kinds::{KindCache, group_version_kind, may_be_custom};
use soak_plan::permissions::Requirement;

/// Maximum duration of the request for a kind.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Kinds of Kubernetes that have no namespace.
const CLUSTER_SCOPED: [&str; 18] = [
    "APIService",
    "CSIDriver",
    "CSINode",
    "CertificateSigningRequest",
    "ClusterRole",
    "ClusterRoleBinding",
    "CustomResourceDefinition",
    "IngressClass",
    "MutatingWebhookConfiguration",
    "Namespace",
    "Node",
    "PersistentVolume",
    "PriorityClass",
    "RuntimeClass",
    "StorageClass",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
];

/// Answers of the API server: the resource of each kind and whether it is namespaced, or `None` if the kind is not served.
#[derive(Debug, Default)]
pub struct Kinds(BTreeMap<(String, String), Option<(String, bool)>>);

impl Kinds {
    /// Requests the kinds that not every cluster has. Stops at the first failure, because roles are also written without a cluster.
    pub async fn discover<'a>(client: &Client, requirements: impl Iterator<Item = &'a Requirement>) -> Self {
        let (mut kinds, cache) = (Self::default(), KindCache::default());
        for it in requirements.filter(|it| it.cluster.is_empty() && needs_discovery(it)) {
            let key = (it.api_version.clone(), it.kind.clone());
            if kinds.0.contains_key(&key) {
                continue;
            }
            match timeout(TIMEOUT, cache.get(client, &group_version_kind(&it.api_version, &it.kind))).await {
                Ok(Ok(kind)) => kinds.0.insert(key, Some((kind.resource.plural, kind.namespaced))),
                Ok(Err(failure)) if failure.is_not_found() => kinds.0.insert(key, None),
                Ok(Err(_)) | Err(_) => break,
            };
        }
        kinds
    }

    fn answer(&self, requirement: &Requirement) -> Option<&Option<(String, bool)>> {
        self.0.get(&(requirement.api_version.clone(), requirement.kind.clone()))
    }

    /// Returns whether the resource of a custom kind is derived from its name.
    pub fn is_guessed(&self, requirement: &Requirement) -> bool {
        let group = requirement.api_version.split('/').next().unwrap_or_default();
        needs_discovery(requirement) && !is_built_in(group) && self.answer(requirement).is_none_or(Option::is_none)
    }

    /// Returns the permissions of a requirement of an object in `namespace`.
    pub fn permissions(&self, requirement: &Requirement, namespace: &str) -> Vec<Permission> {
        match (self.answer(requirement), requirement.fallback()) {
            (Some(Some((resource, is_namespaced))), _) => requirement.permissions(resource, *is_namespaced, namespace),
            (Some(None), Some(fallback)) => self.permissions(&fallback, namespace),
            (None, Some(_)) => requirement.permissions("pods", true, namespace),
            (_, None) => {
                let resource = ApiResource::from_gvk(&group_version_kind(&requirement.api_version, &requirement.kind));
                requirement.permissions(&resource.plural, !CLUSTER_SCOPED.contains(&&*requirement.kind), namespace)
            }
        }
    }
}

fn needs_discovery(requirement: &Requirement) -> bool {
    let kind = group_version_kind(&requirement.api_version, &requirement.kind);
    may_be_custom(&kind) && kind.group != GROUP
}

fn is_built_in(group: &str) -> bool {
    group.strip_suffix(".k8s.io").is_some()
}
