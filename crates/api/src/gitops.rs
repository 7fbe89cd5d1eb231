//! Tools of GitOps, which restore the objects that they have applied.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// Tool that manages an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Tool {
    /// Name of the tool.
    pub name: &'static str,
    /// Name of its feature that restores objects.
    pub feature: &'static str,
}

/// Tools by their annotation or label.
const TOOLS: [(&str, Tool); 3] = [
    ("argocd.argoproj.io/tracking-id", Tool { name: "Argo CD", feature: "self-healing" }),
    ("kustomize.toolkit.fluxcd.io/name", Tool { name: "Flux", feature: "next reconciliation" }),
    ("helm.toolkit.fluxcd.io/name", Tool { name: "Flux", feature: "drift detection" }),
];

/// Returns the tool that has applied an object. The object doesn't show whether the tool restores it.
pub fn find_tool(object: &ObjectMeta) -> Option<Tool> {
    let has = |key: &str| object.labels.iter().chain(&object.annotations).any(|all| all.contains_key(key));
    TOOLS.into_iter().find(|(key, _)| has(key)).map(|(_, tool)| tool)
}
