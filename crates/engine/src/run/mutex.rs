//! The mutex of `spec.mutex`. A run acquires it before it starts and releases it after it has finished.
//!
//! A run has at most one mutex, so runs can't deadlock.

use crate::Context;
use soak_api::{RunState, checkpoint::MutexStatus, names::event};
use soak_plan::{Effect, MutexObservation, ObjectEventType};

/// Returns whether the run can start, because it holds its mutex or needs none. Otherwise, requests the mutex.
pub(crate) fn acquire(name: Option<&String>, status: &mut RunState, context: &mut Context<'_>) -> bool {
    // The previous run attempt may have had another mutex.
    if status.mutex.as_ref().is_some_and(|mutex| name != Some(&mutex.name)) {
        if !release(status, context) {
            return false;
        }
        status.mutex = None;
    }
    let Some(name) = name else { return true };
    let mutex = status.mutex.get_or_insert_with(|| MutexStatus { name: name.clone(), ..MutexStatus::default() });
    match &context.observations.mutex {
        MutexObservation::Held => {
            mutex.acquired_at = mutex.acquired_at.or(Some(context.now));
            mutex.holder = None;
            return true;
        }
        MutexObservation::HeldBy(holder) if mutex.holder.as_ref() != Some(holder) => {
            mutex.holder = Some(holder.clone());
            let message = format!("Waiting for run {holder}, which holds mutex {name}");
            context.emit_event(ObjectEventType::Normal, event::WAITING_FOR_MUTEX, message);
        }
        _ => {}
    }
    context.request(Effect::AcquireMutex(name.clone()));
    false
}

/// Returns whether the run no longer holds its mutex. Otherwise, requests its release.
pub(crate) fn release(status: &RunState, context: &mut Context<'_>) -> bool {
    let Some(mutex) = &status.mutex else { return true };
    if context.observations.mutex == MutexObservation::Free {
        return true;
    }
    context.request(Effect::ReleaseMutex(mutex.name.clone()));
    false
}
