//! Recognizes targets that a GitOps tool may restore while a fault is active.

use kube::api::DynamicObject;

use soak_api::{
    gitops::{Tool, find_tool},
    status::injection::{JournalEntry, RevertAction},
};
use soak_net::cluster::kinds::uid;

/// Returns a warning if a fault changes or deletes an object that a GitOps tool has applied. The object doesn't show whether the tool
/// restores it, so the fault is not rejected.
pub(super) fn warning(journal: &[JournalEntry], targets: &[DynamicObject]) -> Option<String> {
    let changes_target =
        |entry: &&JournalEntry| matches!(entry.revert, RevertAction::Fields { .. } | RevertAction::Restore { .. });
    journal.iter().filter(changes_target).find_map(|entry| {
        let target = targets.iter().find(|target| uid(*target) == entry.target.uid)?;
        let Tool { name: tool, feature } = find_tool(&target.metadata)?;
        Some(format!("{tool} manages {}, and its {feature} can revert the fault early", entry.target.title()))
    })
}
