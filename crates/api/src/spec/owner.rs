//! Owners of pods. Labels don't tell the pods of a workload from those of a Job or another workload that has the same ones.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::SelectorExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::selector::{self, LabelSelector, Selector};

/// Maximum length of the name of a `ReplicaSet`. A Deployment shortens its own name to keep it.
const MAX_NAME: usize = 253;

/// API version of Argo Rollouts.
pub const ROLLOUTS_API: &str = "argoproj.io/v1alpha1";
/// Label that tells the revisions of a Rollout apart.
pub const ROLLOUT_HASH: &str = "rollouts-pod-template-hash";

/// Workload that controls an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Owner {
    /// Kind of the workload, such as `Deployment` or `StatefulSet`.
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// Name of the workload.
    #[schemars(length(min = 1, max = 1024))]
    pub name: String,
}

impl Owner {
    /// Returns the API version of the workload.
    pub fn api_version(&self) -> &'static str {
        if self.kind == "Rollout" { ROLLOUTS_API } else { "apps/v1" }
    }

    /// Returns whether the workload controls an object. The pods of a Deployment or a Rollout belong to the `ReplicaSet` `NAME-HASH`, so this needs no
    /// request.
    pub fn owns(&self, object: &ObjectMeta) -> bool {
        let Some(controller) = object.owner_references.iter().flatten().find(|it| it.controller == Some(true)) else {
            return false;
        };
        let hash_label = match self.kind.as_str() {
            "Deployment" => Some("pod-template-hash"),
            "Rollout" => Some(ROLLOUT_HASH),
            _ => None,
        };
        if let Some(hash_label) = hash_label
            && controller.kind == "ReplicaSet"
        {
            let Some(hash) = object.labels.as_ref().and_then(|labels| labels.get(hash_label)) else {
                return false;
            };
            let start = crate::text::head(&self.name, MAX_NAME.saturating_sub(hash.len() + 1));
            return controller.name == format!("{start}-{hash}");
        }
        controller.kind == self.kind && controller.name == self.name
    }
}

/// Parsed fields `selector` and `owner`.
#[derive(Clone, Debug)]
pub struct PodFilter {
    /// Part that the API server can apply to a list.
    pub selector: Selector,
    owner: Option<Owner>,
}

impl PodFilter {
    /// Parses the fields.
    ///
    /// # Errors
    ///
    /// Returns a message if the selector is invalid.
    pub fn parse(selector: &LabelSelector, owner: Option<&Owner>) -> Result<Self, String> {
        Ok(Self { selector: selector::parse(selector)?, owner: owner.cloned() })
    }

    /// Returns whether a pod has the labels and the owner.
    pub fn matches(&self, pod: &ObjectMeta) -> bool {
        let has_labels = match &pod.labels {
            Some(labels) => self.selector.matches(labels),
            None => self.selector.matches(&std::collections::BTreeMap::new()),
        };
        has_labels && self.owner.as_ref().is_none_or(|owner| owner.owns(pod))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(kind: &str, name: &str, hash: Option<&str>) -> ObjectMeta {
        let mut labels = json!({"app": "shop"});
        if let Some(hash) = hash {
            labels["pod-template-hash"] = hash.into();
        }
        let owner = json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "u", "controller": true});
        serde_json::from_value(json!({"labels": labels, "ownerReferences": [owner]})).unwrap()
    }

    fn owner(kind: &str, name: &str) -> Owner {
        Owner { kind: kind.into(), name: name.into() }
    }

    #[test]
    fn deployment_owns_only_pods_of_its_replica_sets() {
        let shop = owner("Deployment", "shop");
        assert!(shop.owns(&pod("ReplicaSet", "shop-7f9", Some("7f9"))));
        for other in [
            pod("ReplicaSet", "shop-canary-7f9", Some("7f9")),
            pod("ReplicaSet", "shop-canary", None),
            pod("Job", "shop", None),
            pod("StatefulSet", "shop", None),
            ObjectMeta::default(),
        ] {
            assert!(!shop.owns(&other), "{other:?}");
        }
        let long = "a".repeat(MAX_NAME);
        assert!(owner("Deployment", &long).owns(&pod("ReplicaSet", &format!("{}-7f9", &long[4..]), Some("7f9"))));
    }

    #[test]
    fn filter_needs_labels_and_owner() {
        let matches = |app: &str, owner: Option<Owner>| {
            let selector = serde_json::from_value(json!({"matchLabels": {"app": app}})).unwrap();
            PodFilter::parse(&selector, owner.as_ref()).unwrap().matches(&pod("StatefulSet", "db", None))
        };
        assert!(matches("shop", None) && matches("shop", Some(owner("StatefulSet", "db"))));
        assert!(!matches("shop", Some(owner("StatefulSet", "db-2"))));
        assert!(!matches("other", Some(owner("StatefulSet", "db"))));
    }
}
