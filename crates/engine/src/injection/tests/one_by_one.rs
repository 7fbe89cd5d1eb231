//! Faults that replace one pod at a time.

use chrono::TimeDelta;
use serde_json::json;

use super::world::World;
use soak_api::{
    Reason,
    status::injection::{InjectionPhase, JournalEntry},
};
use soak_plan::{
    injection::InjectionPlan,
    protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations},
};

fn with_two_pods() -> World {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let workload = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"});
    let recovery = json!({"objectRef": workload, "successCondition": "ready(object)", "timeout": "10m"});
    let spec = json!({"serviceAccountName": "soak", "target": {"selector": {}}, "podKill": {"oneByOne": true}, "recovery": recovery});
    world.injection.spec = serde_json::from_value(spec).unwrap();
    let status = world.injection.status.as_mut().unwrap();
    (status.journal, status.deadline) = (vec![JournalEntry::default(); 2], Some(world.now + TimeDelta::minutes(1)));
    world
}

fn observe(world: &mut World, index: usize, observation: EntryObservation) -> Vec<InjectionEffect> {
    let observations = InjectionObservations { entries: [(index, observation)].into(), ..Default::default() };
    let plan = InjectionPlan::parse(&world.injection.spec, "").unwrap();
    let decision = crate::injection::decide(Ok(&plan), &world.injection, &observations, world.now);
    world.injection.status = Some(decision.status);
    decision.effects
}

/// Returns the seconds after which the injection gives up.
fn repeat(world: &mut World, observation: impl Fn(&World) -> EntryObservation) -> i64 {
    let start = world.now;
    while observe(world, 1, observation(world)) == [InjectionEffect::Inject(1)] {
        world.now += TimeDelta::seconds(10);
    }
    assert_eq!(world.status().termination_reason, Reason::InjectionTimeout);
    (world.now - start).num_seconds()
}

#[test]
fn next_pod_waits_for_replacement_longer_than_for_blocked_eviction() {
    let blocked = |_: &World| EntryObservation::Retrying { message: "the budget blocks the eviction".into() };
    let waiting = |world: &World| EntryObservation::Terminating { until: world.now, message: "waiting".into() };
    for (observation, expected) in [(blocked as fn(&World) -> EntryObservation, 60), (waiting, 660)] {
        let mut world = with_two_pods();
        let first = waiting(&world);
        assert_eq!(observe(&mut world, 0, first), [InjectionEffect::Inject(0)]);
        let stopped = EntryObservation::Injected { at: world.now, message: String::new() };
        assert_eq!(observe(&mut world, 0, stopped), [InjectionEffect::Inject(1)]);
        assert_eq!(repeat(&mut world, observation), expected);
    }
}
