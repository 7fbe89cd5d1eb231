//! The mutex of `spec.mutex`. A run acquires it before it starts and releases it after it has finished.
//!
//! A test also has the mutex of its workload. That is always the last one, so runs can't deadlock.

use crate::Context;
use soak_api::{RunState, checkpoint::MutexStatus, names::event};
use soak_plan::{Effect, MutexObservation, ObjectEventType};

/// Returns whether the run can start, because it holds its mutex or needs none. Otherwise, requests the mutex.
pub(crate) fn acquire(name: Option<&String>, status: &mut RunState, context: &mut Context<'_>) -> bool {
    // Only the spec before the planning has the first mutex of a test.
    let first = status.mutex.as_ref().filter(|_| status.test_plan.is_some()).and_then(|mutex| mutex.first.clone());
    acquire_after(first.as_ref(), name, status, context)
}

/// Does the same for a run that needs another mutex first.
pub(crate) fn acquire_after(
    first: Option<&String>,
    name: Option<&String>,
    status: &mut RunState,
    context: &mut Context<'_>,
) -> bool {
    // The previous run attempt may have had another mutex.
    if status.mutex.as_ref().is_some_and(|mutex| name != Some(&mutex.name) || first != mutex.first.as_ref()) {
        if !release(status, context) {
            return false;
        }
        status.mutex = None;
    }
    let Some(name) = name else { return true };
    let mutex = status.mutex.get_or_insert_with(|| MutexStatus {
        name: name.clone(),
        first: first.cloned(),
        ..MutexStatus::default()
    });
    match &context.observations.mutex {
        MutexObservation::Held => {
            mutex.acquired_at = mutex.acquired_at.or(Some(context.now));
            mutex.holder = None;
            return true;
        }
        MutexObservation::HeldBy(holder) if mutex.holder.as_ref() != Some(holder) => {
            mutex.holder = Some(holder.clone());
            let message = format!("Waiting for run {holder}, which holds mutex {}", mutex.names().join(" or "));
            context.emit_event(ObjectEventType::Normal, event::WAITING_FOR_MUTEX, message);
        }
        _ => {}
    }
    context.request(Effect::AcquireMutex(mutex.names()));
    false
}

/// Returns whether the run no longer holds its mutex. Otherwise, requests its release.
pub(crate) fn release(status: &RunState, context: &mut Context<'_>) -> bool {
    let Some(mutex) = &status.mutex else { return true };
    if context.observations.mutex == MutexObservation::Free {
        return true;
    }
    context.request(Effect::ReleaseMutex(mutex.names()));
    false
}
