//! Entries of the journal that test the cluster before the fault starts.

use chrono::TimeDelta;
use serde_json::json;

use super::world::World;
use soak_api::{
    Reason,
    status::{
        condition,
        injection::{FaultObject, InjectionPhase, JournalEntry, RevertAction},
    },
};
use soak_plan::protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations};

/// Returns an injection whose journal has the fault and then a canary.
fn with_canary() -> World {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let revert = RevertAction::Created(FaultObject { manifest: json!({"metadata": {}}), ..FaultObject::default() });
    let canary = JournalEntry { revert, is_canary: true, ..JournalEntry::default() };
    world.injection.status.as_mut().unwrap().journal.push(canary);
    world
}

/// Decides with an observation of one entry, stores the status, and returns the effects.
fn observe(world: &mut World, index: usize, observation: EntryObservation) -> Vec<InjectionEffect> {
    let entries = [(index, observation)].into();
    let decision = world.decide(&InjectionObservations { entries, ..InjectionObservations::default() });
    world.injection.status = Some(decision.status);
    decision.effects
}

#[test]
fn fault_starts_after_its_canary() {
    for (cause, reason) in [("", "Injected"), ("effect not verified: no image", "EffectUnverified")] {
        let mut world = with_canary();
        let waiting = EntryObservation::Retrying { message: String::new() };
        assert_eq!(observe(&mut world, 1, waiting), [InjectionEffect::Inject(1)]);
        let finished = EntryObservation::Injected { at: world.now, message: cause.into() };
        assert_eq!(observe(&mut world, 1, finished), [InjectionEffect::Inject(0)]);

        world.now += TimeDelta::seconds(3);
        let at = world.now;
        observe(&mut world, 0, EntryObservation::Injected { at, message: String::new() });
        let status = world.status();
        assert_eq!(status.deadline, Some(at + TimeDelta::seconds(10)));
        assert_eq!(condition::find(&status.conditions, "Injected").unwrap().reason, reason);
    }
}

#[test]
fn failed_canary_fails_injection_without_fault() {
    let mut world = with_canary();
    let effects = observe(&mut world, 1, EntryObservation::Failed { reason: Reason::NoEffect, message: "no".into() });
    assert!(effects.contains(&InjectionEffect::Revert(1)) && !effects.contains(&InjectionEffect::Inject(0)));
    observe(&mut world, 0, EntryObservation::NotInjected { reason: Reason::NotFound, message: String::new() });
    observe(&mut world, 1, EntryObservation::Reverted { message: String::new() });
    let status = world.status();
    assert_eq!((status.phase, status.reason.as_str(), status.injected_at), (InjectionPhase::Failed, "NoEffect", None));
}
