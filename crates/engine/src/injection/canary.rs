//! Entries of the journal that test the cluster before the fault starts. They have no `injected_at`, because they are no part of the fault.

use serde_json::json;

use soak_api::{
    names::label,
    status::injection::{EntryState, JournalEntry, RevertAction},
    text,
};

/// Marks a canary as finished. `cause` is empty, or says why the canary has no result.
pub(super) fn finish(canary: &mut JournalEntry, cause: &str) {
    (canary.state, canary.message) = (EntryState::Injected, String::new());
    let RevertAction::Created(created) = &mut canary.revert else { return };
    // The message of the entry would not outlast the revert.
    if let Some(metadata) = created.manifest.get_mut("metadata").filter(|it| it.is_object()) {
        metadata["annotations"] = json!({label::UNVERIFIED: text::cut(cause, text::MESSAGE)});
    }
}

/// Returns the pending entries that can be injected now. A fault waits for its canary.
pub(super) fn next_entries(journal: &[JournalEntry], pending: Vec<usize>) -> Vec<usize> {
    let (canaries, faults): (Vec<_>, _) = pending.into_iter().partition(|index| journal[*index].is_canary);
    if canaries.is_empty() { faults } else { canaries }
}
