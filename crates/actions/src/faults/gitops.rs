//! Recognizes targets that a GitOps tool may restore while a fault is active.

use kube::{ResourceExt, api::DynamicObject};

use soak_api::status::injection::{JournalEntry, RevertAction};
use soak_net::cluster::kinds::uid;

/// Annotations and labels of GitOps tools, with the name of the tool and the feature that restores objects.
const TOOLS: [(&str, &str, &str); 3] = [
    ("argocd.argoproj.io/tracking-id", "Argo CD", "self-healing"),
    ("kustomize.toolkit.fluxcd.io/name", "Flux", "next reconciliation"),
    ("helm.toolkit.fluxcd.io/name", "Flux", "drift detection"),
];

/// Returns a warning if a fault changes or deletes an object that a GitOps tool has applied. The object doesn't show whether the tool
/// restores it, so the fault is not rejected.
pub(super) fn warning(journal: &[JournalEntry], targets: &[DynamicObject]) -> Option<String> {
    let changes_target =
        |entry: &&JournalEntry| matches!(entry.revert, RevertAction::Fields { .. } | RevertAction::Restore { .. });
    journal.iter().filter(changes_target).find_map(|entry| {
        let target = targets.iter().find(|target| uid(*target) == entry.target.uid)?;
        let has = |key: &str| target.labels().contains_key(key) || target.annotations().contains_key(key);
        let (_, tool, feature) = TOOLS.into_iter().find(|(key, ..)| has(key))?;
        Some(format!("{tool} manages {}, and its {feature} can revert the fault early", entry.target.title()))
    })
}
