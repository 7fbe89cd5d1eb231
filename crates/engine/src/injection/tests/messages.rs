//! Tests of conditions, reasons, messages and events.

use super::*;
use soak_api::{
    ConditionStatus::{self, False, True, Unknown},
    FailureInjectionStatus,
    status::{
        condition,
        injection::{FaultObject, JournalEntry, ObjectRef, RevertAction},
    },
};
use soak_plan::protocol::injection::{EntryObservation, RecoveryState, TargetSearch};

/// Returns the status of the conditions `Ready`, `Injected` and `Recovered`.
fn conditions(world: &World) -> [ConditionStatus; 3] {
    ["Ready", "Injected", "Recovered"]
        .map(|type_| condition::find(&world.status().conditions, type_).map_or(Unknown, |it| it.status))
}

fn reason_and_message(status: &FailureInjectionStatus) -> (&str, &str) {
    (&status.reason, &status.message)
}

pub(super) fn journal_entries(names: &[&str]) -> Vec<JournalEntry> {
    let fields = serde_json::from_value(json!([{"path": "/data/mode", "before": "good", "after": "bad"}])).unwrap();
    let undo = RevertAction::Fields { subresource: String::new(), managers: Vec::new(), fields };
    let target = |name: &str| ObjectRef {
        kind: "ConfigMap".into(),
        name: name.into(),
        uid: name.into(),
        ..ObjectRef::default()
    };
    names
        .iter()
        .map(|name| JournalEntry { target: target(name), revert: undo.clone(), ..JournalEntry::default() })
        .collect()
}

#[test]
fn conditions_and_message_follow_phase() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.reconcile_once();
    world.reconcile_once();
    assert_eq!(reason_and_message(&world.status()), ("Pending", "Searching for targets"));
    assert_eq!(conditions(&world), [True, Unknown, Unknown]);
    assert_eq!(world.wake_at, Some(world.now + TimeDelta::minutes(5)), "starting deadline");

    world.apply(Event::DenyWrites(true));
    world.settle();
    assert_eq!(world.status().phase, InjectionPhase::Injecting);
    assert_eq!(reason_and_message(&world.status()), ("Injecting", "ConfigMap settings: denied"));
    assert_eq!(conditions(&world), [True, Unknown, False]);
    assert_eq!(world.wake_at, Some(world.now + TimeDelta::seconds(60)), "timeout of the injection");
    assert_eq!(
        world.status().deadline,
        Some(world.now + TimeDelta::seconds(70)),
        "timeout of the injection and duration of the fault"
    );

    world.apply(Event::DenyWrites(false));
    world.settle_after(TimeDelta::seconds(5));
    assert_eq!(reason_and_message(&world.status()), ("Injected", "The fault is active until 2027-01-15T08:00:15Z"));
    assert_eq!(conditions(&world), [True, True, False]);
    assert_eq!(world.status().deadline, Some(world.now + TimeDelta::seconds(10)), "the duration starts with the fault");
    assert_eq!(world.wake_at, world.status().deadline);

    world.apply(Event::DenyWrites(true));
    world.settle_after(TimeDelta::seconds(10));
    assert_eq!(reason_and_message(&world.status()), ("Reverting", "ConfigMap settings: denied"));
    assert_eq!(conditions(&world), [True, True, False]);

    world.apply(Event::DenyWrites(false));
    world.settle_after(TimeDelta::milliseconds(2_500));
    let status = world.status();
    assert_eq!(
        (status.phase, reason_and_message(&status)),
        (InjectionPhase::Recovered, ("Recovered", "The fault has ended")),
        "without `recovery`, the operator does not check whether the system is healthy"
    );
    assert_eq!(conditions(&world), [True; 3]);
    assert_eq!((status.time_to_recover_seconds, status.time_to_recover.as_str()), (Some(12.5), "12.5s"));
    assert_eq!(status.recovered_at, Some(world.now));
    assert_eq!((status.failure_message.as_str(), status.fault.as_str()), ("", "patch"));
    assert_eq!(world.events, ["Injected", "Reverted"], "each event is emitted once");
}

#[test]
fn unverified_effect_is_reported_until_the_end() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    let cause = "effect not verified: no network plugin is known";
    let manifest = json!({"metadata": {"annotations": {"soak.dev/unverified": cause}}});
    let status = world.injection.status.as_mut().unwrap();
    status.journal[0].revert = RevertAction::Created(FaultObject { manifest, ..FaultObject::default() });
    let injected = |status: &FailureInjectionStatus| {
        let condition = condition::find(&status.conditions, "Injected").unwrap().clone();
        (condition.status, condition.reason, condition.message)
    };
    let expected = (True, "EffectUnverified".to_owned(), cause.to_owned());
    let active = world.decide(&InjectionObservations::default()).status;
    assert_eq!(injected(&active), expected);
    assert!(active.message.contains(cause), "{}", active.message);

    super::completion::start_revert(&mut world);
    let observations = entry(EntryObservation::Reverted { message: String::new() });
    let ended = world.decide(&observations).status;
    assert_eq!(ended.phase, InjectionPhase::Recovered);
    assert_eq!(injected(&ended), expected);
}

#[test]
fn final_conditions_show_whether_fault_was_injected_and_reverted() {
    type Story = fn(&mut World);
    let plain = json!({"duration": "10s"});
    let with_recovery = json!({"duration": "10s", "recovery": recovery()});
    let stories: [(&str, Story, _, _, &[&str]); 4] = [
        ("NoChange", |world| world.value = "bad".into(), &plain, [False, False, False], &["InjectionFailed"]),
        ("Aborted", |world| world.apply(Event::Abort), &plain, [True, False, False], &[]),
        (
            "InjectionTimeout",
            |world| world.apply(Event::DenyWrites(true)),
            &plain,
            [False, False, False],
            &["InjectionFailed"],
        ),
        ("NotRecovered", |_| {}, &with_recovery, [False, True, False], &["Injected", "Reverted", "InjectionFailed"]),
    ];
    for (reason, apply_events, spec, expected, events) in stories {
        let mut world = World::new(spec);
        apply_events(&mut world);
        for _ in 0..4 {
            world.settle();
            world.advance_time(TimeDelta::seconds(61));
        }
        assert!(world.status().phase.is_final(), "{:#?}", world.status());
        assert_eq!((world.status().reason.as_str(), conditions(&world)), (reason, expected));
        let status = world.status();
        let recovered = condition::find(&status.conditions, "Recovered").unwrap();
        assert_eq!(recovered.reason, if expected[1] == True { reason } else { "NotInjected" });
        assert_eq!(world.status().failure_message.is_empty(), expected[0] == True, "{reason}");
        assert_eq!(world.events, events, "{reason}");
    }
}

#[test]
fn message_describes_first_unfinished_target() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    let status = world.injection.status.as_mut().unwrap();
    (status.phase, status.journal) = (InjectionPhase::Reverting, journal_entries(&["a", "b", "c"]));
    let mut observations = InjectionObservations::default();
    observations.entries.insert(0, EntryObservation::Reverted { message: "restored".into() });
    observations.entries.insert(2, EntryObservation::Retrying { message: "denied".into() });
    let InjectionDecision { status, effects, .. } = world.decide(&observations);
    assert_eq!(reason_and_message(&status), ("Reverting", "ConfigMap c: denied"));
    assert_eq!(effects, [InjectionEffect::Revert(1), InjectionEffect::Revert(2)]);
}

#[test]
fn target_summary_has_one_line() {
    for (names, expected) in [(&["a"][..], "ConfigMap a"), (&["a", "b", "c"], "ConfigMap a and 2 more")] {
        let mut world = World::new(&json!({"duration": "10s"}));
        world.reconcile_once();
        world.reconcile_once();
        let found =
            Some(TargetSearch::Targets { journal: journal_entries(names), matched_targets: Some(7), warning: None });
        let status = world.decide(&InjectionObservations { search: found, ..InjectionObservations::default() }).status;
        assert_eq!(
            (status.target_summary.as_str(), status.preview.len(), status.matched_targets),
            (expected, names.len(), Some(7))
        );
    }
}

#[test]
fn time_to_recover_excludes_second_fault_on_same_target() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.advance_time(TimeDelta::seconds(10));
    world.run_until(InjectionPhase::Recovering);
    for (overlapping_injection, time, addition) in [
        (None, Some(10.0), ""),
        (
            Some("injection second".to_owned()),
            None,
            "; the time to recover is unknown, because injection second affected the same target",
        ),
    ] {
        let observations = InjectionObservations {
            recovery: RecoveryState::Healthy { at: world.now, unhealthy_at: None },
            overlapping_injection,
            ..InjectionObservations::default()
        };
        let status = world.decide(&observations).status;
        assert_eq!((status.phase, status.time_to_recover_seconds), (InjectionPhase::Recovered, time));
        assert_eq!(status.message, format!("The fault has ended and the system is healthy{addition}"));
    }
}

#[test]
fn recovery_message_stays_until_next_observation() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.apply(Event::DenyWrites(true));
    world.settle_after(TimeDelta::seconds(10));
    world.apply(Event::DenyWrites(false));
    world.run_until(InjectionPhase::Recovering);
    assert_eq!(reason_and_message(&world.status()), ("Recovering", ""), "the message of the previous phase is removed");
    let mut unseen = world.clone();
    unseen.advance_time(TimeDelta::minutes(1));
    let effects = unseen.decide(&InjectionObservations::default()).effects;
    assert_eq!(effects, [InjectionEffect::CheckRecovery], "no system fails without a check");
    world.settle();
    assert_eq!(reason_and_message(&world.status()), ("Recovering", "ill"));
    assert_eq!(conditions(&world), [True, True, False]);
    assert_eq!(world.wake_at, Some(world.now + TimeDelta::minutes(1)));
    // A restarted operator has no observations yet.
    let InjectionDecision { status, effects, .. } = world.decide(&InjectionObservations::default());
    assert_eq!((status, effects), (world.status(), vec![InjectionEffect::CheckRecovery]));
    world.settle_after(TimeDelta::minutes(1));
    assert_eq!(world.status().message, "The fault has ended, but the system was not healthy within 1m: ill");
}

#[test]
fn recovery_during_downtime_of_operator_neither_fails_nor_is_measured() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.settle_after(TimeDelta::seconds(10));
    world.advance_time(TimeDelta::hours(1));
    let at = world.now;
    let decide = |world: &World, recovery| {
        world.decide(&InjectionObservations { recovery, since: Some(at), ..InjectionObservations::default() })
    };
    let unhealthy = RecoveryState::Unhealthy { message: "connecting".into() };
    assert_eq!(decide(&world, unhealthy.clone()).effects, [InjectionEffect::CheckRecovery]);
    let status = decide(&world, RecoveryState::Healthy { at, unhealthy_at: None }).status;
    assert_eq!((status.phase, status.time_to_recover_seconds), (InjectionPhase::Recovered, None));
    assert!(status.message.contains("unknown, because the operator was down"), "{}", status.message);
    world.advance_time(TimeDelta::seconds(10));
    for recovery in [unhealthy, RecoveryState::Healthy { at: world.now, unhealthy_at: Some(at) }] {
        assert_eq!(decide(&world, recovery).status.reason, "NotRecovered");
    }
}
