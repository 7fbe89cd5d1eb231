//! Tests of `holdOnFailure`.

use crate::tests::{completion::apply, *};

/// Returns a run that is held for two hours after its first cycle. It has failed with two objects.
fn held(fields: &Value) -> World {
    let steps = json!([apply("of-phase", "Phase"), apply("of-cycle", "Cycle"), pod("flaky")]);
    let mut spec = json!({"cycles": 2, "holdOnFailure": "2h", "phases": [{"name": "work", "steps": steps}]});
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let mut world = World::new(spec).behavior("flaky", &[FAILS, SUCCEEDS]);
    let status = world.advance_seconds(2);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::CoolingDown, "HeldOnFailure"), "{status:#?}");
    assert!(world.requested_deletions.is_empty() && world.pods.len() == 1, "the objects of the cycle stay");
    world
}

/// Returns whether the run has deleted all objects of the failed cycle.
fn is_clean(world: &World) -> bool {
    let has_old_pod = world.pods.values().any(|pod| pod.key.cycle == 1);
    world.requested_deletions == ["of-phase", "of-cycle"] && !has_old_pod
}

#[test]
fn objects_of_failed_cycle_stay_until_time_expires() {
    let mut world = held(&json!({}));
    let status = world.status();
    assert_eq!((status.cycles.failed, world.records.len()), (1, 1), "the cycle counts, and its record is stored");
    assert_eq!(
        status.message,
        "The pods and objects of failed cycle 1 stay until 2027-01-15T10:00:02Z. To continue now, run `kubectl soak resume run`. \
         Objects: ConfigMap ns/of-phase, ConfigMap ns/of-cycle"
    );
    world.crash();
    world.now += HOUR * 2 - TimeDelta::seconds(1);
    world.settle();
    assert_eq!(world.status(), status, "a restart of the operator changes nothing");
    world.now += TimeDelta::seconds(1);
    world.settle();
    assert!(is_clean(&world), "{:?}", world.requested_deletions);
    let status = world.run_for(HOUR);
    assert_eq!((status.cycles.failed, status.cycles.succeeded), (1, 1));
    assert!(status.hold.is_none());
}

#[test]
fn user_resumes_held_run() {
    let mut world = held(&json!({"resumeToken": "1"}));
    world.edit(json!({"resumeToken": "2"}));
    world.settle();
    assert!(is_clean(&world) && world.status().phase == RunPhase::Running);

    let mut world = held(&json!({}));
    world.edit(json!({"suspend": true}));
    world.settle();
    world.now += DAY;
    world.settle();
    assert!(world.status().message.contains("stay until the run is resumed"), "{}", world.status().message);
    assert!(world.requested_deletions.is_empty(), "the user decides when the suspended run continues");
    world.edit(json!({"suspend": false}));
    world.settle();
    assert!(is_clean(&world) && world.status().phase == RunPhase::Running);
}

#[test]
fn faults_are_reverted_before_run_is_held() {
    let fault = json!({"name": "fault", "inject": {"template": {"podKill": {}}}});
    let steps = json!([fault, apply("map", "Cycle"), pod("flaky")]);
    let mut world = World::new(json!({"holdOnFailure": "2h", "phases": [{"name": "work", "steps": steps}]}))
        .behavior("flaky", &[FAILS]);
    let status = world.advance_seconds(2);
    assert_eq!(status.reason, "HeldOnFailure");
    assert!(world.deleted_objects.len() == 1 && world.deleted_objects[0].contains("FailureInjection"));
    assert!(status.tracked_objects.iter().map(|object| object.name.as_str()).eq(["map"]));
}

#[test]
fn failure_policy_applies_after_hold() {
    let mut world = held(&json!({"failurePolicy": {"stopOnFailure": true}, "cleanup": [pod("tidy")]}));
    let start = world.now;
    let status = world.run_for(DAY);
    assert_eq!(status.reason, "FailurePolicyExceeded");
    assert!(is_clean(&world));
    assert_eq!((world.now - start).num_hours(), 2);
}

#[test]
fn hold_ends_at_active_deadline_unless_it_excludes_suspended_time() {
    for (policy, cycles, hours, reason) in [
        ("Include", 2, 1, "DeadlineExceeded"),
        // All cycles have finished before the deadline.
        ("Include", 1, 1, "CriteriaNotMet"),
        ("Exclude", 1, 2, "CriteriaNotMet"),
    ] {
        let mut world = held(&json!({"activeDeadline": "1h", "suspendedTimePolicy": policy, "cycles": cycles}));
        let start = world.now - TimeDelta::seconds(2);
        let status = world.run_for(DAY);
        assert_eq!(((world.now - start).num_hours(), status.reason.as_str()), (hours, reason), "{policy}");
        assert!(is_clean(&world));
    }
}

#[test]
fn deleted_or_aborted_run_is_not_held() {
    for delete in [true, false] {
        let end = |world: &mut World| if delete { world.delete() } else { world.edit(json!({"abort": true})) };
        let mut world = held(&json!({"cleanup": [pod("tidy")]}));
        let start = world.now;
        end(&mut world);
        world.run_for(HOUR);
        assert!(is_clean(&world) && world.now - start < TimeDelta::minutes(1));
        assert!(world.created_pods.iter().any(|key| key.step == "tidy"));

        let steps = json!([apply("map", "Phase"), pod("flaky")]);
        let mut world = World::new(json!({"holdOnFailure": "2h", "phases": [{"name": "work", "steps": steps}]}))
            .behavior("flaky", &[FAILS]);
        world.settle();
        end(&mut world);
        let start = world.now;
        world.run_for(HOUR);
        assert!(world.requested_deletions == ["map"] && world.now - start < TimeDelta::minutes(1));
    }
}

#[test]
fn objects_of_repeated_phase_are_deleted_before_next_attempt() {
    let steps = json!([apply("map", "Phase"), pod("flaky")]);
    let phase = json!({"name": "work", "retry": {"limit": 1}, "steps": steps});
    let mut world = World::new(json!({"holdOnFailure": "2h", "phases": [phase]})).behavior("flaky", &[FAILS]);
    let status = world.advance_seconds(5);
    assert_eq!((status.reason.as_str(), status.tracked_objects.len()), ("HeldOnFailure", 1));
    assert_eq!(world.requested_deletions, ["map"], "the objects of the last attempt stay");
}
