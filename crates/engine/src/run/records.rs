//! Records that are pending upload to the object store.
//!
//! A cycle counts after its record is stored (S4). While the object store is unavailable, a limited number of records is stored in
//! ConfigMaps. A run succeeds only after all records are uploaded.

use crate::Context;
use soak_api::{
    ConditionStatus, Reason, RunState,
    checkpoint::{PendingRecord, RecordRef, SectionStatus},
    names::{condition_type, event},
};
use soak_plan::{Effect, ObjectEventType, Plan, RecordObservation};

/// Returns the effect that stores the record of a finished section.
///
/// If the object store is unavailable or other records are pending, the record is stored in a ConfigMap, up to the limit. Pending
/// records are uploaded first, so that only one upload at a time tests the object store.
pub(crate) fn choose_storage(plan: &Plan, failing: bool, status: &RunState) -> Effect {
    let pending = status.records.pending_upload.len();
    let has_capacity = plan.max_pending_records.is_some_and(|max| pending < max);
    if has_capacity && (failing || pending > 0) { Effect::StoreRecordInConfigMap } else { Effect::StoreRecord }
}

/// Adds the record of a section to the records that are pending upload.
pub(crate) fn add_pending(section: &SectionStatus, digest: &str, status: &mut RunState) {
    let record = RecordRef { section: section.section, cycle: section.cycle };
    if status.records.pending_upload.iter().all(|pending| pending.record != record) {
        status.records.pending_upload.push(PendingRecord { record, digest: digest.into() });
    }
}

/// Removes uploaded records from the pending records.
pub(crate) fn remove_uploaded(status: &mut RunState, context: &Context<'_>) {
    let done = &context.observations.uploads.uploaded;
    status.records.pending_upload.retain(|pending| !done.contains(&pending.record));
}

/// Requests the upload of pending records. Emits events when the first record becomes pending and when all are uploaded.
pub(crate) fn upload_pending(before: usize, status: &RunState, context: &mut Context<'_>) {
    let pending = &status.records.pending_upload;
    if before == 0 && !pending.is_empty() {
        context.emit_event(
            ObjectEventType::Warning,
            event::STORE_UNAVAILABLE,
            "The object store is unavailable; records are stored in ConfigMaps until it recovers",
        );
    } else if before > 0 && pending.is_empty() {
        context.emit_event(
            ObjectEventType::Normal,
            event::RECORDS_STORED,
            "All records are uploaded to the object store",
        );
    }
    if !pending.is_empty() && !status.phase.is_final() {
        context.request(Effect::UploadRecords(pending.clone()));
    }
}

/// Returns whether the run waits for the object store, because the maximum number of records is pending.
pub(crate) fn is_paused(plan: &Plan, status: &RunState) -> bool {
    plan.max_pending_records
        .is_some_and(|max| !status.records.pending_upload.is_empty() && status.records.pending_upload.len() >= max)
}

/// Returns type, status, reason and message of the condition `RecordsStored`. Returns `None` if the run has no object store or is not
/// validated yet.
pub(crate) fn condition(
    plan: &Plan,
    status: &RunState,
    context: &Context<'_>,
) -> Option<(&'static str, ConditionStatus, Reason, String)> {
    let max = plan.max_pending_records.filter(|_| status.validated)?;
    let pending = status.records.pending_upload.len();
    let observations = context.observations;
    let error = [&observations.record, &observations.summary].into_iter().find_map(|record| match record {
        RecordObservation::Failing { message } => Some(message),
        _ => None,
    });
    let failing = error.or(observations.uploads.failure.as_ref());
    let (value, reason, message) = match failing {
        None if pending == 0 => {
            (ConditionStatus::True, Reason::RecordsStored, "All records are uploaded to the object store".to_owned())
        }
        // The object store rejected the first record, or has lost records.
        Some(message) if pending == 0 => (ConditionStatus::False, Reason::StoreUnavailable, message.clone()),
        _ => {
            let detail = failing.map_or_else(String::new, |message| format!(": {message}"));
            let message = format!("{pending} records are pending upload (maximum {max}){detail}");
            (ConditionStatus::False, Reason::StoreUnavailable, message)
        }
    };
    Some((condition_type::RECORDS_STORED, value, reason, message))
}
