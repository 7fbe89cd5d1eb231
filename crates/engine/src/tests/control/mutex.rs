//! Tests of `spec.mutex`.

use crate::tests::*;

fn spec() -> Value {
    json!({"mutex": {"name": "hubs"}})
}

#[test]
fn run_holds_mutex_until_it_finishes() {
    let mut world = World::new(spec());
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert!(world.status().mutex.unwrap().acquired_at.is_some());
    world.settle();
    assert_eq!(world.mutex, MutexObservation::Free);
    assert!(world.run.metadata.finalizers.is_none());
}

#[test]
fn mutex_is_held_until_last_pod_has_terminated() {
    let mut world = World::new(spec());
    world.settle();
    let mut pods = world.observe().pods;
    pods[0].deleting = true;
    while !world.status().phase.is_final() {
        world.reconcile_until_crash(1);
        world.now += TimeDelta::seconds(1);
    }
    for (pods, released) in [(pods, false), (Vec::new(), true)] {
        let decision = world.decide(&Observations { pods, ..world.observe() });
        assert_eq!(decision.effects.contains(&Effect::ReleaseMutex(vec!["hubs".into()])), released);
    }
}

#[test]
fn run_waiting_for_mutex_names_holder() {
    let mut world = World::new(spec());
    world.mutex = MutexObservation::HeldBy("other".into());
    world.settle();
    for _ in 0..3 {
        // The mutex is stored in the cluster, so a restart of the operator does not affect it.
        world.crash();
        world.settle();
    }
    let status = world.status();
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Validating, "WaitingForMutex"));
    assert_eq!(status.message, "Waiting for run other, which holds mutex hubs");
    assert!(status.started_at.is_none() && world.created_pods.is_empty());
    assert_eq!(world.events, ["WaitingForMutex"], "the event is emitted once");
    world.mutex = MutexObservation::Free;
    world.crash();
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

#[test]
fn waiting_run_can_be_deleted_or_aborted() {
    for delete in [true, false] {
        let mut world = World::new(spec());
        world.mutex = MutexObservation::HeldBy("other".into());
        world.settle();
        if delete {
            world.delete();
        } else {
            world.edit(json!({"abort": true}));
        }
        // The observation of the mutex is outdated.
        world.mutex = MutexObservation::Free;
        world.run_for(HOUR);
        world.settle();
        assert_eq!(world.deleted, delete);
        assert!(delete || world.status().phase == RunPhase::Aborted);
    }
}

#[test]
fn mutex_acquired_before_deletion_is_released() {
    let mut world = World::new(spec());
    while world.mutex != MutexObservation::Held {
        world.reconcile_until_crash(1);
    }
    assert!(world.status().started_at.is_none());
    world.delete();
    world.settle();
    assert!(world.deleted);
    assert_eq!(world.mutex, MutexObservation::Free);
}

#[test]
fn next_attempt_releases_mutex_that_it_does_not_need() {
    let mut world = World::new(spec()).behavior("say", &[Behavior::Runs, SUCCEEDS]);
    world.advance_seconds(2);
    world.edit_while_active(json!({"rerunToken": "2", "mutex": null}));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.attempt), (RunPhase::Succeeded, 2));
    assert_eq!(world.mutex, MutexObservation::Free);
}
