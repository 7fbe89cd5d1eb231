//! Conditions of an injection: `Ready`, `Injected`, `Recovered` and `Stalled`.

use chrono::{DateTime, SecondsFormat, Utc};

use super::{InjectionMachine, completion::latest_message};
use crate::set_condition;
use soak_api::{
    ConditionStatus, Reason,
    names::{condition_type, label},
    status::{
        condition,
        injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
    },
};

/// Each network plugin decides whether a new policy cuts existing connections.
const OPEN_CONNECTIONS: &str = "; a NetworkPolicy may leave open connections alone, so use mode: Node to cut them";

/// Updates the conditions and the observed generation. Sets the reason and the message of phases that have a default.
pub(super) fn update(machine: &mut InjectionMachine<'_>) {
    use ConditionStatus::{False, True, Unknown};
    let generation = machine.injection.metadata.generation.unwrap_or(0);
    machine.status.observed_generation = generation;
    let phase = machine.status.phase;
    let unverified = machine.status.journal.iter().find_map(unverified_effect).map(str::to_owned);
    match phase {
        InjectionPhase::Pending if machine.status.reason.is_empty() => {
            machine.set_message(Reason::Pending, "Searching for targets");
        }
        InjectionPhase::Injecting => machine.set_message(Reason::Injecting, &latest_message(&machine.status)),
        InjectionPhase::Injected => {
            let message = machine
                .status
                .deadline
                .map_or_else(String::new, |at| format!("The fault is active until {}", format_time(at)));
            let message = unverified.iter().fold(message, |message, cause| format!("{message}; {cause}"));
            let message =
                if machine.status.journal.iter().any(is_network_policy) { message + OPEN_CONNECTIONS } else { message };
            machine.set_message(Reason::Injected, &message);
        }
        InjectionPhase::Reverting => machine.set_message(Reason::Reverting, &latest_message(&machine.status)),
        _ => {}
    }
    let failed = phase == InjectionPhase::Failed;
    let was_injected = machine.status.injected_at.is_some();
    let has_remaining_fault = machine.status.journal.iter().any(|entry| entry.state == EntryState::LeftBehind);
    let injected = match phase {
        InjectionPhase::Pending | InjectionPhase::Injecting => Unknown,
        // The condition stays true, so that clients that wait for a short fault do not miss it.
        _ if was_injected => True,
        _ => False,
    };
    let not_injected = phase.is_final() && !was_injected;
    let recovered = match phase {
        // Without a fault, a client that waits for the recovery must not succeed.
        _ if not_injected || machine.status.reason == Reason::NoEffect => False,
        InjectionPhase::Failed if has_remaining_fault || machine.status.termination_reason.is_empty() => False,
        InjectionPhase::Recovered | InjectionPhase::Failed | InjectionPhase::Skipped => True,
        InjectionPhase::Pending => Unknown,
        _ => False,
    };
    let (reason, message) = (machine.status.reason.clone(), machine.status.message.clone());
    for (type_, status) in [
        (condition_type::READY, if failed { False } else { True }),
        (condition_type::INJECTED, injected),
        (condition_type::RECOVERED, recovered),
    ] {
        let (reason, message) = match (type_, &unverified) {
            (condition_type::RECOVERED, _) if not_injected => (&Reason::NotInjected, &message),
            // The reason remains after the end. Otherwise, a system that the fault never affected would appear to have
            // survived it.
            (condition_type::INJECTED, Some(cause)) if was_injected => (&Reason::EffectUnverified, cause),
            _ => (&reason, &message),
        };
        set_condition(&mut machine.status.conditions, type_, status, reason, message, generation, machine.now);
    }
    // The condition exists only if a revert has failed for some time.
    if phase != InjectionPhase::Reverting
        && condition::find(&machine.status.conditions, condition_type::STALLED).is_some()
    {
        let (conditions, now) = (&mut machine.status.conditions, machine.now);
        set_condition(conditions, condition_type::STALLED, False, &reason, &message, generation, now);
    }
}

/// Returns why the effect of an entry is not verified.
fn unverified_effect(entry: &JournalEntry) -> Option<&str> {
    let RevertAction::Created(created) = &entry.revert else { return None };
    created.manifest["metadata"]["annotations"][label::UNVERIFIED].as_str().filter(|cause| !cause.is_empty())
}

fn is_network_policy(entry: &JournalEntry) -> bool {
    matches!(&entry.revert, RevertAction::Created(created) if created.manifest["metadata"]["annotations"][label::UNVERIFIED].is_string())
}

/// Formats a time for users.
pub(super) fn format_time(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}
