//! Properties that hold for each spec and each sequence of events.

use proptest::prelude::*;

use super::*;
use soak_api::RunState;
use soak_plan::ClusterObservation;

/// Event that can happen during or between reconciles.
#[derive(Clone, Debug)]
pub(super) enum Event {
    Reconcile,
    /// The operator crashes after the given number of actions of a reconcile.
    Crash(usize),
    Time,
    Suspend(bool),
    Abort,
    Delete,
    LosePod,
    StoreAvailable(bool),
    Disconnect(&'static str),
    Reconnect,
}

pub(super) fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        9 => Just(Event::Reconcile),
        6 => (0usize..4).prop_map(Event::Crash),
        8 => Just(Event::Time),
        2 => any::<bool>().prop_map(Event::Suspend),
        1 => Just(Event::LosePod),
        2 => any::<bool>().prop_map(Event::StoreAvailable),
        1 => prop_oneof![Just("hub-a"), Just("hub-b")].prop_map(Event::Disconnect),
        2 => Just(Event::Reconnect),
    ]
}

fn step(name: String) -> impl Strategy<Value = Value> {
    prop_oneof![
        4 => Just(json!({"pod": {"image": "x"}})),
        1 => Just(json!({"pod": {"image": "x"}, "retry": {"limit": 1, "backoff": "2s"}})),
        1 => Just(json!({"pod": {"image": "x"}, "background": true})),
        1 => Just(json!({"sleep": {"duration": "1s"}})),
        1 => Just(json!({"patch": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}, "patch": {}}})),
        1 => Just(json!({"parallel": [{"name": "a", "pod": {"image": "x"}}, {"name": "b", "sleep": {"duration": "1s"}}]})),
    ]
    .prop_map(move |mut step| {
        step["name"] = json!(name);
        step
    })
}

fn steps() -> impl Strategy<Value = Vec<Value>> {
    (1usize..4).prop_flat_map(|count| (0..count).map(|index| step(format!("s{index}"))).collect::<Vec<_>>())
}

fn spec() -> impl Strategy<Value = Value> {
    (1u32..4, proptest::option::of(steps()), proptest::collection::vec(steps(), 1..3), proptest::option::of(steps()), proptest::option::of(0u32..3)).prop_map(|(cycles, setup, phases, cleanup, waiting)| {
        let phases: Vec<Value> = phases
            .into_iter()
            .enumerate()
            .map(|(index, steps)| json!({"name": format!("p{index}"), "steps": steps, "timeout": "10m"}))
            .collect();
        let results = waiting.map_or(json!({}), |most| json!({"objectStore": {"url": "s3://b", "maxPendingRecords": most}}));
        json!({"cycles": cycles, "results": results, "cooldown": "1s", "setup": setup.unwrap_or_default(), "phases": phases, "cleanup": cleanup.unwrap_or_default()})
    })
}

fn behavior() -> impl Strategy<Value = Behavior> {
    prop_oneof![
        6 => Just(SUCCEEDS),
        1 => Just(FAILS),
        1 => Just(Behavior::Runs),
    ]
}

pub(super) fn apply(world: &mut World, event: &Event) {
    match event {
        Event::Reconcile => {
            world.reconcile();
        }
        Event::Crash(actions) => {
            world.reconcile_until_crash(*actions);
            world.crash();
        }
        Event::Time => world.now += TimeDelta::seconds(1),
        Event::Suspend(suspend) => world.edit(json!({"suspend": suspend})),
        Event::Abort => world.edit(json!({"abort": true})),
        Event::Delete => world.delete(),
        Event::LosePod => drop(world.pods.pop_first()),
        Event::StoreAvailable(available) => world.store_available = *available,
        Event::Disconnect(name) => {
            let observation = ClusterObservation { reason: "Unreachable".into(), ..ClusterObservation::default() };
            world.clusters.insert((*name).into(), observation);
        }
        Event::Reconnect => world.clusters.clear(),
    }
}

/// Continues a run without further failures until it has finished.
pub(super) fn run_undisturbed(world: &mut World) -> RunState {
    for event in [Event::Suspend(false), Event::StoreAvailable(true), Event::Reconnect] {
        apply(world, &event);
    }
    world.run_for(TimeDelta::days(30))
}

proptest! {
    #![proptest_config(sample(80))]

    /// Checks S2, S4, L1 and L3 with random specs, pods and events. The simulation checks S1 and S10.
    #[test]
    fn run_finishes_after_random_failures(
        spec in spec(),
        behaviors in proptest::collection::vec(behavior(), 3),
        events in proptest::collection::vec(event(), 0..60),
        last in prop_oneof![3 => Just(None), 1 => Just(Some(Event::Abort)), 1 => Just(Some(Event::Delete))],
    ) {
        let mut world = World::new(spec);
        for (index, behavior) in behaviors.into_iter().enumerate() {
            world.behaviors.insert(format!("s{index}"), vec![behavior, SUCCEEDS]);
        }
        for event in events.iter().chain(&last) {
            if world.deleted {
                break;
            }
            apply(&mut world, event);
        }
        let status = run_undisturbed(&mut world);
        prop_assert!(world.deleted || status.phase.is_final(), "L1: {:#?}", status);
        for pair in world.phases.windows(2) {
            prop_assert!(pair[0].may_become(pair[1]), "S2: {:?} after {:?}", pair[1], pair[0]);
        }
        if status.phase == RunPhase::Succeeded {
            prop_assert_eq!(status.cycles.completed, status.cycles.succeeded, "S4");
            for cycle in 1..=status.cycles.completed {
                prop_assert!(world.records.contains(&(SectionKind::Cycle, cycle, status.attempt)), "S4: no record of cycle {}", cycle);
            }
            prop_assert!(status.recent_cycles.iter().all(|cycle| cycle.outcome == Outcome::Succeeded));
        }
        let writes = world.writes;
        world.now += DAY;
        world.settle();
        prop_assert_eq!((world.writes, world.status()), (writes, status), "S2: a finished run is not written again");
        if world.run.metadata.deletion_timestamp.is_some() {
            prop_assert!(world.deleted, "L3: the finalizer was not removed");
        }
        prop_assert!(world.pods.is_empty() || world.deleted, "pods remain: {:?}", world.pods.keys());
    }

    /// Without new observations, another decision changes nothing.
    #[test]
    fn repeated_decision_changes_nothing(spec in spec(), events in proptest::collection::vec(event(), 0..40)) {
        let mut world = World::new(spec);
        for event in &events {
            apply(&mut world, event);
        }
        world.store_available = true;
        world.settle();
        let (writes, pods, status) = (world.writes, world.created_pods.len(), world.status());
        world.reconcile();
        prop_assert_eq!((world.writes, world.created_pods.len()), (writes, pods));
        prop_assert_eq!(world.status(), status);
    }
}
