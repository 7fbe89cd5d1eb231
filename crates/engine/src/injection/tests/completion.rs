//! Tests of the start and of early ends of injections.

use super::{messages::journal_entries, *};
use crate::injection::{decide, pending::STEP_CHECK_INTERVAL};
use soak_api::{
    ConditionStatus,
    checkpoint::StepState,
    status::{
        condition,
        injection::{FaultFigures, JournalEntry, RevertAction, Shortfall, ToxicRef},
    },
};
use soak_plan::{
    injection::InjectionPlan,
    protocol::injection::{EntryObservation, RecoveryState, TargetSearch},
};

#[test]
fn interrupted_injection_reverts_fault_without_waiting_for_recovery() {
    for (act, ending, message) in [
        (Event::Abort, "Aborted", "The injection was aborted and the fault was reverted"),
        (Event::KillSwitch(true), "Halted", "The kill switch ended the injection and the fault was reverted"),
        (Event::Delete, "Deleted", "The injection was deleted and the fault was reverted"),
    ] {
        let mut world =
            World::new(&json!({"duration": "1h", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
        world.apply(act);
        world.settle();
        let status = world.status();
        assert_eq!(
            (status.phase, world.value.as_str(), world.has_finalizer),
            (InjectionPhase::Recovered, "good", false)
        );
        assert_eq!((status.reason.as_str(), status.message.as_str()), (ending, message));
        assert_eq!(
            (status.recovered_at, status.time_to_recover_seconds),
            (None, None),
            "the operator did not check the recovery"
        );
        assert_eq!(world.deleted, ending == "Deleted");
    }
    for act in [Event::Abort, Event::Delete] {
        let mut world =
            World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
        world.advance_time(TimeDelta::seconds(10));
        world.run_until(InjectionPhase::Recovering);
        world.apply(act);
        world.settle();
        assert_eq!(world.status().phase, InjectionPhase::Recovered, "{act:?}");
        assert_eq!(world.status().message, "The fault was reverted; the operator did not wait for the recovery");
    }
}

#[test]
fn injection_deleted_before_start_changes_nothing() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.apply(Event::KillSwitch(true));
    world.settle();
    world.apply(Event::KillSwitch(false));
    world.apply(Event::Delete);
    world.settle();
    assert_eq!((world.deleted, world.value.as_str(), world.injected_uid), (true, "good", None));
}

#[test]
fn terminating_injection_is_not_deleted_again() {
    let mut world = World::new(&json!({"duration": "1s", "ttlAfterFinished": "1h"})).in_phase(InjectionPhase::Injected);
    world.settle_after(TimeDelta::seconds(1));
    assert_eq!(world.wake_at, Some(world.now + TimeDelta::hours(1)));
    world.advance_time(TimeDelta::hours(2));
    assert_eq!(world.decide(&InjectionObservations::default()).effects.last(), Some(&InjectionEffect::Delete));
    // The finalizer of another client delays the deletion.
    world.injection.metadata.deletion_timestamp = Some(Time(Timestamp::from_second(world.now.timestamp()).unwrap()));
    assert!(!world.decide(&InjectionObservations::default()).effects.contains(&InjectionEffect::Delete));
}

#[test]
fn fault_that_another_client_reverts_ends_its_injection() {
    for (act, reason, state, message) in [
        (Event::ChangeField, "TargetModified", EntryState::Superseded, "The fault ended"),
        // A replaced target is part of the recovery.
        (Event::DeleteTarget, "Recovered", EntryState::TargetDeleted, "The fault has ended; ConfigMap settings"),
        (Event::ReplaceTarget, "Recovered", EntryState::TargetDeleted, "The fault has ended; ConfigMap settings"),
    ] {
        let mut world = World::new(&json!({"duration": "1h"})).in_phase(InjectionPhase::Injected);
        world.advance_time(TimeDelta::seconds(7));
        world.apply(act);
        world.settle();
        let status = world.status();
        assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Recovered, reason), "{act:?}");
        assert_eq!(status.journal[0].state, state, "{act:?}");
        assert_eq!(status.reverted_at.zip(status.injected_at).map(|(to, from)| to - from), Some(TimeDelta::seconds(7)));
        assert!(status.message.starts_with(message), "{}", status.message);
        let has_event = |reason: &str| world.events.iter().any(|event| event == reason);
        assert!(has_event("FaultEnded"));
        assert!(!has_event("Reverted"), "the operator has reverted nothing");
    }
}

#[test]
fn fault_stays_active_on_other_targets_unless_client_has_ended_it() {
    let mut world = World::new(&json!({"duration": "1h"})).in_phase(InjectionPhase::Injected);
    world.injection.status.as_mut().unwrap().journal = journal_entries(&["a", "b"]);
    let ended = |by_client| entry(EntryObservation::Ended { by_client, message: "changed".into() });
    assert_eq!(world.decide(&ended(true)).status.termination_reason, "TargetModified");
    let InjectionDecision { status, effects, .. } = world.decide(&ended(false));
    assert_eq!(status.phase, InjectionPhase::Injected);
    assert_eq!(effects, [InjectionEffect::CheckFault(0), InjectionEffect::CheckFault(1)]);
}

#[test]
fn terminating_target_has_its_grace_period_to_stop() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let until = world.now + TimeDelta::minutes(5);
    let observations = entry(EntryObservation::Terminating { until, message: "still ready".into() });
    world.injection.status = Some(world.decide(&observations).status);
    // A later reconcile knows only the status.
    world.advance_time(TimeDelta::minutes(5));
    let InjectionDecision { status, effects, wake_at } = world.decide(&InjectionObservations::default());
    assert_eq!((status.phase, effects), (InjectionPhase::Injecting, vec![InjectionEffect::Inject(0)]));
    assert_eq!(wake_at, Some(until + TimeDelta::seconds(60)));
    world.advance_time(TimeDelta::minutes(1));
    assert_eq!(world.decide(&InjectionObservations::default()).status.termination_reason, "InjectionTimeout");
}

/// The result of the deletion is lost if another client changes the injection at the same time.
#[test]
fn pod_that_was_killed_just_before_the_end_counts_as_injected() {
    let injected = |world: &World| EntryObservation::Injected { at: world.now, message: String::new() };
    let not_injected = |_: &World| EntryObservation::NotInjected { reason: "Aborted".into(), message: "alive".into() };
    let lost = |_: &World| EntryObservation::Retrying { message: "no response".into() };
    for (observe, expected) in [
        (&injected as &dyn Fn(&World) -> EntryObservation, ConditionStatus::True),
        (&not_injected, ConditionStatus::False),
        (&lost, ConditionStatus::False),
    ] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
        world.injection.status.as_mut().unwrap().journal[0].revert = RevertAction::Nothing;
        world.injection.spec.abort = true;
        let InjectionDecision { status, effects, .. } = world.decide(&InjectionObservations::default());
        assert_eq!((status.phase, effects), (InjectionPhase::Reverting, vec![InjectionEffect::Revert(0)]));
        world.injection.status = Some(status);
        let status = world.decide(&entry(observe(&world))).status;
        let condition = condition::find(&status.conditions, "Injected").unwrap();
        assert_eq!((status.phase, condition.status), (InjectionPhase::Recovered, expected));
    }
}

#[test]
fn deleted_injection_gives_up_toxiproxy_that_does_not_respond() {
    let mut world = World::new(&json!({"duration": "1h"})).in_phase(InjectionPhase::Injected);
    world.injection.status.as_mut().unwrap().journal[0].revert = RevertAction::Toxic(ToxicRef::default());
    let mut observations = entry(EntryObservation::Retrying { message: "no response".into() });
    (world.injection.spec.abort, observations.has_checked_fault) = (true, true);
    let reverting = world.decide(&observations).status;
    assert_eq!(reverting.phase, InjectionPhase::Reverting);
    world.injection.status = Some(reverting);
    world.advance_time(TimeDelta::hours(1));
    assert_eq!(world.decide(&observations).status.phase, InjectionPhase::Reverting, "the server can return");
    world.apply(Event::Delete);
    let InjectionDecision { status, effects, .. } = world.decide(&observations);
    assert_eq!((status.phase, status.journal[0].state), (InjectionPhase::Recovered, EntryState::TargetDeleted));
    assert_eq!(effects.last(), Some(&InjectionEffect::RemoveFinalizer));
}

#[test]
fn journal_is_stored_with_identity_of_its_cluster() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.reconcile_once();
    world.reconcile_once();
    let search = Some(TargetSearch::Targets { journal: journal_entries(&["a"]), matched_targets: None, warning: None });
    let observations = InjectionObservations { search, cluster_id: "uid:1".into(), ..InjectionObservations::default() };
    let status = world.decide(&observations).status;
    assert_eq!((status.journal.len(), status.cluster.as_str()), (1, "uid:1"));
}

#[test]
fn search_result_decides_whether_fault_is_injected() {
    use InjectionPhase::{Failed, Injecting, Pending, Skipped};
    let nothing = || TargetSearch::NoMatch { message: "no such pod".into() };
    let later = TargetSearch::NotYet { reason: "TooManyActive".into(), message: "3 are active".into() };
    let never = TargetSearch::Rejected { reason: "PermissionDenied".into(), message: "may not patch".into() };
    let targets = || TargetSearch::Targets { journal: journal_entries(&["a"]), matched_targets: None, warning: None };
    let dry = "The API server accepted the fault in a dry run; no target was changed";
    for (more, found, phase, reason, message) in [
        (json!({}), nothing(), Failed, "NoMatchingTarget", "no such pod"),
        (json!({"onNoTarget": "Skip"}), nothing(), Skipped, "NoMatchingTarget", "no such pod"),
        (json!({"onNoTarget": "Wait"}), nothing(), Pending, "NoMatchingTarget", "no such pod"),
        (json!({}), later, Pending, "TooManyActive", "3 are active"),
        (json!({}), never, Failed, "PermissionDenied", "may not patch"),
        (json!({"dryRun": true}), targets(), Skipped, "DryRunSucceeded", dry),
        (json!({}), targets(), Injecting, "Injecting", ""),
    ] {
        let mut spec = json!({"duration": "10s"});
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let mut world = World::new(&spec);
        world.reconcile_once();
        world.reconcile_once();
        let observations = InjectionObservations { search: Some(found), ..InjectionObservations::default() };
        let InjectionDecision { status, effects, .. } = world.decide(&observations);
        assert_eq!((status.phase, status.reason.as_str(), status.message.as_str()), (phase, reason, message));
        assert_eq!(status.journal.len(), usize::from(phase == Injecting), "only a started injection has a journal");
        assert_eq!(
            effects.contains(&InjectionEffect::FindTargets),
            phase == Pending,
            "the search is repeated only while the injection is pending"
        );
        // The message includes the reason why the injection did not start.
        world.injection.status = Some(status);
        world.advance_time(TimeDelta::minutes(5));
        let late = world.decide(&observations).status;
        let expected = format!("The injection did not start within 5m: {message}");
        assert_eq!(late.message == expected, phase == Pending, "{}", late.message);
    }
}

#[test]
fn failure_on_one_target_reverts_all() {
    let never = EntryObservation::NotInjected { reason: "TargetModified".into(), message: "changed".into() };
    let broken = EntryObservation::Failed { reason: "Broken".into(), message: "incomplete".into() };
    for (second, ending, failure, open) in
        [(never, "TargetModified", "changed", &[0][..]), (broken, "Broken", "incomplete", &[0, 1])]
    {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
        world.injection.status.as_mut().unwrap().journal = journal_entries(&["a", "b"]);
        let mut observations = InjectionObservations::default();
        observations.entries.insert(0, EntryObservation::Injected { at: world.now, message: String::new() });
        observations.entries.insert(1, second);
        let InjectionDecision { status, effects, .. } = world.decide(&observations);
        assert_eq!((status.phase, status.termination_reason.as_str()), (InjectionPhase::Reverting, ending));
        assert_eq!(status.failure_message, failure);
        let reverted: Vec<_> = open.iter().map(|index| InjectionEffect::Revert(*index)).collect();
        assert_eq!(effects[effects.len() - reverted.len()..], reverted);
    }
}

#[test]
fn started_injection_ignores_conflicts() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let journal = &mut world.injection.status.as_mut().unwrap().journal;
    *journal = journal_entries(&["a", "b"]);
    journal[0].state = EntryState::Injected;
    let observations = InjectionObservations {
        yield_reason: Some("n/first injects into it".into()),
        ..InjectionObservations::default()
    };
    let InjectionDecision { status, effects, .. } = world.decide(&observations);
    assert_eq!((status.phase, status.journal.len()), (InjectionPhase::Injecting, 2));
    assert_eq!(effects, [InjectionEffect::Inject(1)]);
}

#[test]
fn fault_observed_late_does_not_time_out() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let at = world.now + TimeDelta::seconds(55);
    world.advance_time(TimeDelta::seconds(61));
    let observations = entry(EntryObservation::Injected { at, message: String::new() });
    let InjectionDecision { status, wake_at, .. } = world.decide(&observations);
    assert_eq!((status.phase, status.injected_at), (InjectionPhase::Injected, Some(at)));
    assert_eq!((status.deadline, wake_at), (Some(at + TimeDelta::seconds(10)), Some(at + TimeDelta::seconds(10))));
}

#[test]
fn fault_lasts_no_longer_than_its_duration_after_clock_was_ahead() {
    for phase in [InjectionPhase::Injecting, InjectionPhase::Injected] {
        let mut world = World::new(&json!({"duration": "8s"}));
        world.advance_time(TimeDelta::hours(1));
        world.run_until(phase);
        world.settle_after(TimeDelta::hours(-1));
        world.run_until(InjectionPhase::Injected);
        assert_eq!(world.value, "bad");
        world.settle_after(TimeDelta::seconds(9));
        assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Recovered, "good"));
    }
}

/// Ends a fault of ten seconds, without reverting it.
pub(super) fn start_revert(world: &mut World) {
    world.advance_time(TimeDelta::seconds(10));
    let checked = InjectionObservations { has_checked_fault: true, ..InjectionObservations::default() };
    world.injection.status = Some(world.decide(&checked).status);
}

#[test]
fn fault_on_replaced_cluster_is_reported_as_left_behind() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    start_revert(&mut world);
    let message = "the credentials belong to another cluster";
    let elsewhere = EntryObservation::ClusterChanged { message: message.into() };
    let observations = InjectionObservations { entries: [(0, elsewhere)].into(), ..InjectionObservations::default() };
    for (minutes, phase) in
        [(0, InjectionPhase::Reverting), (14, InjectionPhase::Reverting), (1, InjectionPhase::Failed)]
    {
        world.advance_time(TimeDelta::minutes(minutes));
        let status = world.decide(&observations).status;
        assert_eq!(status.phase, phase, "{status:#?}");
        assert!(status.message.contains(message), "{}", status.message);
        world.injection.status = Some(status);
    }
    let status = world.status();
    assert_eq!((status.reason.as_str(), status.journal[0].state), ("LeftBehind", EntryState::LeftBehind));
    let recovered = soak_api::status::condition::find(&status.conditions, "Recovered").unwrap();
    assert_eq!(recovered.status, soak_api::ConditionStatus::False);
}

#[test]
fn irreversible_fault_is_reported_as_left_behind() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.run_until(InjectionPhase::Injected);
    start_revert(&mut world);
    let irreversible = EntryObservation::Irreversible { message: "the object is immutable now".into() };
    let status = world.decide(&entry(irreversible)).status;
    assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Failed, "LeftBehind"));
}

#[test]
fn event_and_message_name_change_of_other_client_that_ended_fault() {
    let message = "The fault ended before its deadline; ConfigMap settings: changed";
    for act in [None, Some(Event::Abort)] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        world.apply(Event::ChangeField);
        world.advance_time(TimeDelta::seconds(10));
        if let Some(act) = act {
            world.apply(act);
        }
        world.settle();
        assert_eq!((world.status().phase, world.status().message.as_str()), (InjectionPhase::Recovered, message));
        assert_eq!(world.events, ["Injected", "FaultEnded"], "{act:?}");
    }
}

#[test]
fn aborted_pod_deletion_does_not_claim_revert() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    world.injection.status.as_mut().unwrap().journal[0].revert = RevertAction::Nothing;
    world.uid = None;
    world.apply(Event::Abort);
    world.settle();
    assert_eq!(world.status().message, "The injection was aborted");
    assert_eq!(world.events, ["Injected"]);
}

#[test]
fn refused_revert_is_reported_once_until_user_acts() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    start_revert(&mut world);
    let refused = entry(EntryObservation::Refused { message: "the API server refuses it; delete the object".into() });
    let stalled = |world: &World| {
        let condition = soak_api::status::condition::find(&world.status().conditions, "Stalled").cloned();
        condition.map(|it| (it.status, it.reason, it.message))
    };
    for events in [1, 0, 0] {
        let InjectionDecision { status, effects, .. } = world.decide(&refused);
        let reports = effects.iter().filter(|effect| {
            let InjectionEffect::EmitEvent(event) = effect else { return false };
            event.reason == "RevertFailed" && event.message.ends_with("delete the object")
        });
        assert_eq!(reports.count(), events);
        assert_eq!(effects.last(), Some(&InjectionEffect::Revert(0)), "the operator continues to try");
        world.injection.status = Some(status);
        let message = "ConfigMap settings: the API server refuses it; delete the object".to_owned();
        assert_eq!(stalled(&world), Some((soak_api::ConditionStatus::True, "RevertFailed".to_owned(), message)));
        world.advance_time(TimeDelta::hours(1));
    }
    world.apply(Event::Delete);
    assert!(!world.decide(&refused).effects.contains(&InjectionEffect::RemoveFinalizer), "the fault still exists");
    world.settle();
    assert_eq!(stalled(&world).map(|it| it.0), Some(soak_api::ConditionStatus::False));
}

#[test]
fn field_removed_by_other_client_is_observed_until_it_stays_removed() {
    let mut world = World::new(&json!({"duration": "1h"})).in_phase(InjectionPhase::Injected);
    let removed = entry(EntryObservation::Ended { by_client: true, message: "removed /data".into() });
    let InjectionDecision { status, effects, .. } = world.decide(&removed);
    assert_eq!((status.phase, effects.last()), (InjectionPhase::Reverting, Some(&InjectionEffect::Revert(0))));
    world.injection.status = Some(status);
    let mut created_again = world.clone();
    created_again.settle();
    assert_eq!((created_again.value.as_str(), created_again.status().journal[0].state), ("good", EntryState::Reverted));
    assert!(created_again.events.contains(&"Reverted".to_owned()));
    world.advance_time(TimeDelta::seconds(5));
    let status = world.decide(&removed).status;
    assert_eq!((status.phase, status.journal[0].state), (InjectionPhase::Recovered, EntryState::Superseded));
}

/// `kubectl replace` removes the finalizer. Without it, the injection could disappear before its fault is reverted.
#[test]
fn removed_finalizer_is_added_again() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.run_until(InjectionPhase::Injected);
    world.has_finalizer = false;
    world.settle();
    assert!(world.has_finalizer && world.value == "bad");
}

#[test]
fn revert_that_downtime_of_operator_delays_is_not_measured() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.since = Some(world.now + TimeDelta::minutes(10));
    world.settle_after(TimeDelta::minutes(10));
    let recovery = soak_plan::protocol::injection::RecoveryState::Healthy { at: world.now, unhealthy_at: None };
    let observations = InjectionObservations { recovery, since: Some(world.now), ..InjectionObservations::default() };
    let status = world.decide(&observations).status;
    assert_eq!((status.phase, status.time_to_recover_seconds), (InjectionPhase::Recovered, None));
}

#[test]
fn rejected_credentials_do_not_count_against_recovery() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.healthy = false;
    world.settle_after(TimeDelta::seconds(10));
    let recovery = soak_plan::protocol::injection::RecoveryState::Unreadable { message: "expired".into() };
    let observations = InjectionObservations { recovery, ..InjectionObservations::default() };
    for (minutes, expected) in [(2, "Recovering"), (4, "ClusterUnreachable")] {
        world.now += TimeDelta::minutes(minutes);
        assert_eq!(world.decide(&observations).status.reason, expected);
    }
}

#[test]
fn effect_is_checked_once_after_downtime_of_operator() {
    let mut world = World::new(&json!({"duration": "10s", "effect": recovery()})).in_phase(InjectionPhase::Injected);
    world.advance_time(TimeDelta::minutes(10));
    let since = Some(world.now);
    let mut observations = InjectionObservations { since, has_checked_fault: true, ..Default::default() };
    let decision = world.decide(&observations);
    assert_eq!(
        (decision.status.phase, decision.effects),
        (InjectionPhase::Injected, vec![InjectionEffect::CheckEffect])
    );
    observations.has_checked_effect = true;
    assert_eq!(world.decide(&observations).status.phase, InjectionPhase::Reverting);
}

#[test]
fn fault_that_client_ends_during_downtime_of_operator_is_not_complete() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    world.advance_time(TimeDelta::minutes(10));
    let mut observations = InjectionObservations { since: Some(world.now), ..InjectionObservations::default() };
    assert!(world.decide(&observations).effects.contains(&InjectionEffect::CheckFault(0)));
    observations.has_checked_fault = true;
    let status = world.decide(&observations).status;
    assert_eq!((status.phase, status.termination_reason.as_str()), (InjectionPhase::Reverting, ""));
    let ended = EntryObservation::Ended { by_client: true, message: String::new() };
    for observation in [ended, EntryObservation::TargetModified { message: String::new() }] {
        observations.entries = (0..status.journal.len()).map(|index| (index, observation.clone())).collect();
        assert_eq!(world.decide(&observations).status.termination_reason, "TargetModified");
    }
    let message = world.decide(&observations).status.message;
    assert!(message.starts_with("The fault ended while the operator could not check it, possibly"), "{message}");
}

#[test]
fn fault_that_ends_while_its_cluster_is_unreachable_is_not_complete() {
    let ended = EntryObservation::Ended { by_client: true, message: String::new() };
    let failed = EntryObservation::Failed { reason: "ConditionFailed".into(), message: "crashed".into() };
    for (abort, late_check, expected) in [
        (false, None, "Recovered"),
        (false, Some(ended.clone()), "TargetModified"),
        (true, Some(ended), "TargetModified"),
        (false, Some(failed), "ConditionFailed"),
    ] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        world.injection.spec.abort = abort;
        world.now += TimeDelta::seconds(10);
        // Each decision has only the status of the previous one, as after a restart.
        for (observation, is_last_check) in [
            (EntryObservation::Retrying { message: String::new() }, true),
            (EntryObservation::Checked(late_check.map(Box::new)), false),
            (EntryObservation::Reverted { message: String::new() }, false),
        ] {
            let observations = InjectionObservations {
                entries: [(0, observation)].into(),
                has_checked_fault: is_last_check,
                ..InjectionObservations::default()
            };
            world.injection.status = Some(world.decide(&observations).status);
            assert_eq!(world.status().journal[0].needs_check, is_last_check);
        }
        assert_eq!(world.status().reason, expected);
    }
}

#[test]
fn fault_of_helper_ends_when_helper_exits() {
    for has_lost_target in [false, true] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        start_revert(&mut world);
        let at = world.now;
        world.advance_time(TimeDelta::seconds(8));
        let entries = [(0, EntryObservation::HelperExited { at, has_lost_target, figures: None })].into();
        let recovery = soak_plan::protocol::injection::RecoveryState::Healthy { at: world.now, unhealthy_at: None };
        let status =
            world.decide(&InjectionObservations { entries, recovery, ..InjectionObservations::default() }).status;
        assert_eq!((status.phase, status.journal[0].reverted_at), (InjectionPhase::Recovered, Some(at)));
        assert_eq!(status.time_to_recover_seconds.is_none(), has_lost_target, "{}", status.message);
    }
}

#[test]
fn clients_behind_proxy_need_responses_of_application() {
    let dose = json!({
        "serviceAccountName": "soak", "target": {"name": "shop"},
        "clients": {"behavior": "Burst", "port": 80, "path": "/"},
    });
    let dose = std::sync::Arc::new(InjectionPlan::parse(&serde_json::from_value(dose).unwrap(), "seed").unwrap());
    for (proxy, responses, expected) in
        [(Some("istio-proxy"), 0, Some(Shortfall::Proxied)), (Some("istio-proxy"), 280, None), (None, 0, None)]
    {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        start_revert(&mut world);
        world.plan = dose.clone();
        let (clients, responses, proxy) = (Some(300), Some(responses), proxy.map(Into::into));
        let figures = Some(Box::new(FaultFigures { clients, responses, proxy, ..FaultFigures::default() }));
        let exited = EntryObservation::HelperExited { at: world.now, has_lost_target: false, figures };
        let status = world.decide(&entry(exited)).status;
        assert_eq!(status.shortfall, expected, "{}", status.message);
        assert_eq!(status.message.contains("the proxy istio-proxy accepts the clients itself"), expected.is_some());
    }
}

#[test]
fn aborted_injection_keeps_reason_why_it_could_not_start() {
    for (fields, is_blocked) in [(json!({}), true), (json!({"startAt": "2030-01-01T00:00:00Z"}), false)] {
        let mut world = World::new(&crate::tests::world::merge(json!({"duration": "4s"}), fields));
        world.apply(Event::KillSwitch(true));
        world.settle();
        world.apply(Event::Abort);
        world.settle();
        let status = world.status();
        assert_eq!(
            (status.phase, status.failure_message.starts_with("Halted: ")),
            (InjectionPhase::Skipped, is_blocked)
        );
    }
}

#[test]
fn blocked_injection_keeps_reason_while_waiting_for_step() {
    let mut world = World::new(&json!({"duration": "4s"}));
    world.has_finalizer = true;
    world.reconcile_once();
    for reason in ["PermissionDenied", "StepNotActive", "Pending"] {
        let search = Some(TargetSearch::NotYet { reason: reason.into(), message: "cause".into() });
        let status = world.decide(&InjectionObservations { search, ..Default::default() }).status;
        assert_eq!(world.injection.status.insert(status).reason, "PermissionDenied");
    }
}

#[test]
fn abort_fails_injection_only_if_it_is_stuck() {
    let mut searching = World::new(&json!({"duration": "4s"}));
    searching.has_finalizer = true;
    searching.reconcile_once();
    assert_eq!(searching.status().reason, "Pending");
    searching.apply(Event::Abort);
    searching.settle();
    assert_eq!(searching.status().failure_message, "");
    for (seconds, phase) in [(1, InjectionPhase::Recovered), (10, InjectionPhase::Failed)] {
        let mut world = World::new(&json!({"duration": "4s"})).in_phase(InjectionPhase::Injecting);
        world.injection.status.as_mut().unwrap().journal[0].message = "the pod is not running yet".into();
        world.advance_time(TimeDelta::seconds(seconds));
        world.apply(Event::Abort);
        world.settle();
        assert_eq!(world.status().phase, phase, "{}", world.status().message);
    }
}

#[test]
fn abort_fails_injection_whose_evictions_were_blocked() {
    let exists = EntryObservation::NotInjected { reason: soak_api::Reason::None, message: String::new() };
    let mut world = World::new(
        &json!({"patch": null, "node": {"drain": true}, "duration": "1m", "target": {"name": "web"}, "abort": true}),
    );
    let deleted = EntryObservation::Injected { at: world.now, message: String::new() };
    for (message, observation, seconds_since_eviction, phase) in [
        ("blocked by a disruption budget", &exists, 10, InjectionPhase::Failed),
        ("blocked by a disruption budget", &exists, 9, InjectionPhase::Recovered),
        ("terminating", &deleted, 10, InjectionPhase::Recovered),
        ("", &exists, 10, InjectionPhase::Recovered),
    ] {
        let injected_at = Some(world.now - TimeDelta::seconds(seconds_since_eviction));
        let evicted = JournalEntry { state: EntryState::Injected, injected_at, ..Default::default() };
        world.injection.status = Some(soak_api::FailureInjectionStatus {
            phase: InjectionPhase::Reverting,
            termination_reason: "Aborted".into(),
            journal: vec![JournalEntry { message: message.into(), ..Default::default() }, evicted],
            ..Default::default()
        });
        let observations = InjectionObservations { entries: [(0, observation.clone())].into(), ..Default::default() };
        assert_eq!(world.decide(&observations).status.phase, phase, "{message}");
    }
}

#[test]
fn late_effect_of_pod_deletion_does_not_extend_recovery() {
    let state = |timeout: &str| {
        let mut state = recovery();
        state["timeout"] = timeout.into();
        state
    };
    let spec = json!({"patch": null, "podKill": {}, "target": {"name": "web"}, "effect": state("30s"), "recovery": state("5s")});
    let mut world = World::new(&spec);
    let (injected_at, effect_at) = (world.now, world.now + TimeDelta::seconds(9));
    let injected = soak_api::FailureInjectionStatus {
        phase: InjectionPhase::Injected,
        journal: vec![JournalEntry::default()],
        injected_at: Some(injected_at),
        deadline: Some(injected_at),
        ..Default::default()
    };
    world.injection.status = Some(injected.clone());
    for (seconds, is_checked) in [(4, false), (5, true)] {
        world.now = injected_at + TimeDelta::seconds(seconds);
        let effects = world.decide(&InjectionObservations::default()).effects;
        assert_eq!(effects.contains(&InjectionEffect::CheckRecovery), is_checked, "{effects:?}");
    }
    world.injection.status = Some(soak_api::FailureInjectionStatus {
        phase: InjectionPhase::Recovering,
        effect_observed_at: Some(effect_at),
        reverted_at: Some(effect_at),
        ..injected
    });
    let mut decide = |seconds, recovery| {
        world.now = effect_at + TimeDelta::seconds(seconds);
        world.decide(&InjectionObservations { recovery, ..Default::default() }).status
    };
    for (seconds, expected) in [(3, "Recovering"), (5, "NotRecovered")] {
        assert_eq!(decide(seconds, RecoveryState::Unhealthy { message: String::new() }).reason, expected);
    }
    for (seconds, expected) in [(60, "Recovering"), (300, "NotRecovered")] {
        assert_eq!(decide(seconds, RecoveryState::Unconfirmed { message: String::new() }).reason, expected);
    }
    let healthy = decide(3, RecoveryState::Healthy { at: effect_at, unhealthy_at: None });
    assert_eq!((healthy.phase, healthy.time_to_recover_seconds), (InjectionPhase::Recovered, None));
    let late = RecoveryState::Healthy { at: effect_at + TimeDelta::seconds(1), unhealthy_at: Some(effect_at) };
    assert_eq!(decide(5, late).reason, "NotRecovered");
}

#[test]
fn unconfirmed_fault_counts_as_injected_if_revert_finds_it() {
    let reverted = EntryObservation::Reverted { message: String::new() };
    let modified = EntryObservation::TargetModified { message: String::new() };
    let fields = RevertAction::Fields { subresource: String::new(), managers: Vec::new(), fields: Vec::new() };
    let restore = RevertAction::Restore { manifest: json!({}) };
    for (revert, observation, is_injected) in [
        (&fields, &reverted, true),
        (&fields, &modified, false),
        (&restore, &reverted, true),
        (&restore, &modified, true),
    ] {
        let mut world = World::new(&json!({"abort": true, "duration": "1m"}));
        world.injection.status = Some(soak_api::FailureInjectionStatus {
            phase: InjectionPhase::Injecting,
            journal: vec![soak_api::status::injection::JournalEntry { revert: revert.clone(), ..Default::default() }],
            journaled_at: Some(world.now),
            ..Default::default()
        });
        let status = world.decide(&entry(observation.clone())).status;
        assert_eq!(status.injected_at, is_injected.then_some(world.now), "{revert:?} {observation:?}");
    }
}

#[test]
fn target_that_disappeared_while_operator_was_down_has_no_time_to_recover() {
    for was_down in [false, true] {
        let mut world = World::new(&json!({"duration": "10m"}));
        world.settle();
        world.now += TimeDelta::seconds(30);
        let since = was_down.then_some(world.now);
        let ended = EntryObservation::Ended { by_client: false, message: String::new() };
        world.injection.status = Some(world.decide(&InjectionObservations { since, ..entry(ended) }).status);
        let deleted = EntryObservation::TargetDeleted { message: String::new() };
        let status = world.decide(&InjectionObservations { since, ..entry(deleted) }).status;
        assert_eq!((status.phase, status.time_to_recover_seconds.is_none()), (InjectionPhase::Recovered, was_down));
    }
}

#[test]
fn injection_of_run_follows_its_step() {
    let world = World::new(&json!({"duration": "1h"}));
    let mut injection = world.injection.clone();
    let owner = json!([{"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "name": "nightly", "uid": "u"}]);
    injection.metadata.owner_references = serde_json::from_value(owner).unwrap();
    injection.metadata.finalizers = Some(vec![soak_api::names::FINALIZER.into()]);
    let plan = InjectionPlan::parse(&injection.spec, "seed").unwrap();
    let restarted = InjectionObservations { since: Some(world.now), ..Default::default() };
    assert_eq!(decide(Ok(&plan), &injection, &restarted, world.now).status.reason, "Pending");
    let decide = |step| decide(Ok(&plan), &injection, &InjectionObservations { step, ..Default::default() }, world.now);
    let waiting = decide(None);
    assert_eq!((waiting.status.reason.as_str(), waiting.effects), ("StepNotActive", Vec::new()));
    assert_eq!(waiting.wake_at, Some(world.now + STEP_CHECK_INTERVAL));
    assert_eq!(decide(Some(StepState::Active)).effects, [InjectionEffect::FindTargets]);
    assert_eq!(decide(Some(StepState::Stopping)).status.reason, "Aborted");
}

#[test]
fn injection_whose_fault_remains_is_kept_after_ttl() {
    let mut world =
        World::new(&json!({"duration": "10s", "ttlAfterFinished": "1s"})).in_phase(InjectionPhase::Injected);
    start_revert(&mut world);
    let entries = [(0, EntryObservation::Irreversible { message: "immutable".into() })].into();
    let status = world.decide(&InjectionObservations { entries, ..InjectionObservations::default() }).status;
    world.injection.status = Some(status);
    world.now += TimeDelta::hours(1);
    let effects = world.decide(&InjectionObservations::default()).effects;
    assert_eq!(effects, [soak_plan::protocol::injection::InjectionEffect::RemoveFinalizer]);
}

#[test]
fn deleted_injection_stays_until_run_has_recorded_remaining_fault() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    start_revert(&mut world);
    world.apply(Event::Delete);
    for (observation, is_awaited, stays) in [
        (EntryObservation::Irreversible { message: String::new() }, true, true),
        (EntryObservation::Irreversible { message: String::new() }, false, false),
        (EntryObservation::Reverted { message: String::new() }, true, false),
    ] {
        let decision = world.decide(&InjectionObservations { is_awaited, ..entry(observation) });
        assert_eq!(decision.effects.contains(&InjectionEffect::RemoveFinalizer), !stays);
        assert_eq!(decision.wake_at.is_some(), stays);
    }
}

#[test]
fn late_restore_is_outage_only_after_failed_request() {
    for has_failed in [false, true] {
        let mut world =
            World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
        start_revert(&mut world);
        world.injection.status.as_mut().unwrap().journal[0].revert = RevertAction::Restore { manifest: json!({}) };
        world.advance_time(TimeDelta::seconds(20));
        let (reverted, since) =
            (EntryObservation::Reverted { message: String::new() }, has_failed.then_some(world.now));
        world.injection.status = Some(world.decide(&InjectionObservations { since, ..entry(reverted) }).status);
        let recovery = RecoveryState::Healthy { at: world.now, unhealthy_at: None };
        let status = world.decide(&InjectionObservations { recovery, ..InjectionObservations::default() }).status;
        assert_eq!((status.phase, status.had_outage), (InjectionPhase::Recovered, has_failed));
    }
}

#[test]
fn injection_that_waits_for_hanging_cluster_reports_failure() {
    for (seconds, has_restarted, fails) in [(20, false, true), (2, false, false), (20, true, false)] {
        let mut world = World::new(&json!({"duration": "10s"}));
        world.injection.metadata.finalizers = Some(vec![soak_api::names::FINALIZER.into()]);
        world.has_finalizer = true;
        world.injection.status = Some(world.decide(&InjectionObservations::default()).status);
        world.advance_time(TimeDelta::seconds(seconds));
        world.apply(Event::Abort);
        let since = has_restarted.then_some(world.now);
        let status = world.decide(&InjectionObservations { since, ..InjectionObservations::default() }).status;
        assert_eq!((status.phase, !status.failure_message.is_empty()), (InjectionPhase::Skipped, fails));
    }
}

#[test]
fn aborted_injection_fails_if_its_fault_was_overdue() {
    for (seconds, fails) in [(2, false), (20, true)] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        let status = world.injection.status.as_mut().unwrap();
        (status.phase, status.injected_at) = (InjectionPhase::Injecting, None);
        // The fault has reached another target.
        status.journal.push(JournalEntry { revert: RevertAction::Nothing, ..status.journal[0].clone() });
        status.journal[0] =
            JournalEntry { revert: RevertAction::Restore { manifest: json!({}) }, ..JournalEntry::default() };
        world.advance_time(TimeDelta::seconds(seconds));
        world.apply(Event::Abort);
        world.injection.status = Some(world.decide(&InjectionObservations::default()).status);
        let unchanged = EntryObservation::NotInjected { reason: soak_api::Reason::None, message: String::new() };
        assert_eq!(world.decide(&entry(unchanged)).status.phase == InjectionPhase::Failed, fails);
    }
}

#[test]
fn aborted_injection_fails_if_request_for_one_target_has_failed() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    let status = world.injection.status.as_mut().unwrap();
    (status.phase, status.injected_at) = (InjectionPhase::Injecting, None);
    let revert = status.journal[0].revert.clone();
    status.journal.push(JournalEntry { revert, message: "internal error".into(), ..JournalEntry::default() });
    world.apply(Event::Abort);
    assert!(world.decide(&InjectionObservations::default()).status.failure_message.contains("internal error"));
}

#[test]
fn aborted_injection_fails_if_deletion_of_one_target_has_failed() {
    let restore = RevertAction::Restore { manifest: json!({}) };
    for (kind, revert) in [("ConfigMap", restore), ("ConfigMap", RevertAction::Nothing), ("Pod", RevertAction::Nothing)]
    {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        let status = world.injection.status.as_mut().unwrap();
        (status.phase, status.injected_at) = (InjectionPhase::Injecting, None);
        (status.journal[0].target.kind, status.journal[0].revert) = (kind.into(), revert.clone());
        let target = status.journal[0].target.clone();
        status.journal.push(JournalEntry {
            target,
            revert,
            message: "internal error".into(),
            ..JournalEntry::default()
        });
        world.apply(Event::Abort);
        let mut observations = InjectionObservations::default();
        world.injection.status = Some(world.decide(&observations).status);
        observations
            .entries
            .insert(1, EntryObservation::NotInjected { reason: soak_api::Reason::None, message: String::new() });
        assert!(world.decide(&observations).status.failure_message.contains("internal error"), "{kind}");
    }
}

#[test]
fn late_revert_hides_time_to_recover_only_if_outages_cover_tenth_of_it() {
    for (failing_seconds, is_measured) in [(0, true), (2, true), (4, false)] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        start_revert(&mut world);
        let failed_requests = [world.now..world.now + TimeDelta::seconds(failing_seconds)].into_iter().collect();
        world.advance_time(TimeDelta::seconds(20));
        let reverted = entry(EntryObservation::Reverted { message: String::new() });
        let status = world.decide(&InjectionObservations { failed_requests, ..reverted }).status;
        assert_eq!((status.had_outage, status.time_to_recover_seconds.is_some()), (!is_measured, is_measured));
    }
}

#[test]
fn restart_while_fault_lasts_keeps_time_to_recover() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    let since = Some(world.now + TimeDelta::seconds(8));
    start_revert(&mut world);
    let reverted = entry(EntryObservation::Reverted { message: String::new() });
    assert!(world.decide(&InjectionObservations { since, ..reverted }).status.time_to_recover_seconds.is_some());
}

#[test]
fn failed_requests_before_confirmation_of_fault_hide_time_to_recover() {
    for has_failed in [false, true] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
        let sent_at = world.now;
        world.advance_time(TimeDelta::seconds(4));
        let failed_requests = has_failed.then_some(sent_at..world.now).into_iter().collect();
        let injected = entry(EntryObservation::Injected { at: world.now, message: String::new() });
        assert_eq!(world.decide(&InjectionObservations { failed_requests, ..injected }).status.had_outage, has_failed);
    }
}

#[test]
fn only_deleted_injection_waits_for_rollback_and_not_for_long() {
    let rolling_back = entry(EntryObservation::RollingBack { message: "the revision remains".into() });
    for (is_deleted, seconds, waits) in [(true, 70, true), (true, 91, false), (false, 0, false)] {
        let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
        start_revert(&mut world);
        if is_deleted {
            world.injection.metadata.deletion_timestamp =
                serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
        }
        world.advance_time(TimeDelta::seconds(seconds));
        let InjectionDecision { status, effects, .. } = world.decide(&rolling_back);
        assert_eq!(status.phase == InjectionPhase::Reverting, waits, "{status:?}");
        assert_eq!(effects.contains(&InjectionEffect::Revert(0)), waits);
        let events = format!("{effects:?}");
        assert!(!events.contains("RevertFailed") && events.contains("the revision remains") != waits, "{events}");
    }
}
