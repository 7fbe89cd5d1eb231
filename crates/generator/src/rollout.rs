//! Rollout of Argo Rollouts, with the fields that a test needs.

use k8s_openapi::{
    api::{apps::v1::Deployment, core::v1::PodTemplateSpec},
    apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta},
};
use kube::api::DynamicObject;
use serde::Deserialize;
use serde_json::Value;

use crate::{Pods, Refusal, workload::Strategy};
use soak_api::{gitops, spec::owner::ROLLOUT_HASH};

/// Rollout whose pods may be described by a Deployment.
#[derive(Clone, Debug, Deserialize)]
pub struct Rollout {
    #[serde(skip)]
    metadata: ObjectMeta,
    spec: Spec,
    #[serde(default)]
    status: Status,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    replicas: Option<i32>,
    selector: Option<LabelSelector>,
    template: Option<PodTemplateSpec>,
    workload_ref: Option<Reference>,
    paused: bool,
    strategy: Strategies,
}

#[derive(Clone, Debug, Deserialize)]
struct Reference {
    name: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Strategies {
    canary: Option<Services>,
    blue_green: Option<Services>,
}

/// Services whose selectors the controller of a Rollout manages.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Services {
    /// Service of the users.
    #[serde(rename = "stableService", alias = "activeService")]
    pub(crate) stable: Option<String>,
    /// Service of the next version.
    #[serde(rename = "canaryService", alias = "previewService")]
    pub(crate) next: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    current_pod_hash: String,
    #[serde(rename = "stableRS")]
    stable_hash: String,
}

impl Rollout {
    pub fn parse(DynamicObject { metadata, mut data, .. }: DynamicObject) -> Result<Self, Refusal> {
        if let Some(template) = data.pointer_mut("/spec/template") {
            quote_quantities(template);
        }
        let name = metadata.name.clone().unwrap_or_default();
        let invalid = |error| Refusal::Impossible(format!("failed to read Rollout {name}: {error}").into());
        Ok(Self { metadata, ..serde_path_to_error::deserialize(data).map_err(invalid)? })
    }

    /// Returns the name of the Deployment that has the template.
    pub fn deployment(&self) -> Option<&str> {
        self.spec.workload_ref.as_ref().map(|reference| reference.name.as_str())
    }

    /// Refuses a Rollout with two versions, because a test would disturb its analysis, and measure a mixture.
    pub fn check_at_rest(&self) -> Result<(), Refusal> {
        let Status { current_pod_hash, stable_hash } = &self.status;
        if !self.spec.paused && !stable_hash.is_empty() && current_pod_hash == stable_hash {
            return Ok(());
        }
        let name = self.metadata.name.as_deref().unwrap_or_default();
        Err(Refusal::Impossible(
            format!("Rollout {name} is in progress, paused or aborted; test it when it has one stable version").into(),
        ))
    }

    /// Returns the pods. `deployment` is the one that the Rollout refers to.
    pub fn into_pods(self, deployment: Option<Deployment>) -> Result<Pods, Refusal> {
        let (selector, template) = match (self.deployment(), deployment) {
            (None, _) => (self.spec.selector, self.spec.template),
            (Some(_), Some(Deployment { spec, .. })) => {
                (self.spec.selector.or(Some(spec.selector)), Some(spec.template))
            }
            (Some(name), None) => {
                return Err(Refusal::Impossible(
                    format!("the Rollout refers to Deployment {name}, which doesn't exist").into(),
                ));
            }
        };
        let mut template = template.unwrap_or_default();
        let labels = template.metadata.get_or_insert_default().labels.get_or_insert_default();
        labels.insert(ROLLOUT_HASH.into(), self.status.stable_hash);
        Ok(Pods {
            selector: selector.unwrap_or_default(),
            template,
            replicas: self.spec.replicas.unwrap_or(1),
            strategy: Strategy::Evictions,
            is_paused: self.spec.paused,
            gitops: gitops::find_tool(&self.metadata),
            services: self.spec.strategy.canary.or(self.spec.strategy.blue_green).unwrap_or_default(),
        })
    }
}

/// Turns `cpu: 1` into `cpu: "1"`. The API server does that only for its own kinds.
fn quote_quantities(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(quote_quantities),
        Value::Object(fields) => {
            for (name, field) in fields {
                if let ("limits" | "requests", Value::Object(quantities)) = (name.as_str(), &mut *field) {
                    for quantity in quantities.values_mut().filter(|quantity| quantity.is_number()) {
                        *quantity = quantity.to_string().into();
                    }
                }
                quote_quantities(field);
            }
        }
        _ => {}
    }
}
