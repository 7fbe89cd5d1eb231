//! Tests of suspended runs.

use crate::tests::*;

/// Suspends a run for one hour.
fn suspend(world: &mut World) {
    world.settle();
    world.edit(json!({"suspend": true}));
    world.settle();
    world.now += HOUR;
    world.settle();
}

#[test]
fn suspended_run_starts_no_step_and_extends_deadlines() {
    let spec = json!({"phases": [{"name": "work", "timeout": "10s", "steps": [pod("first"), pod("second")]}]});
    let mut world = World::new(spec);
    suspend(&mut world);
    assert_eq!(world.created_pods.len(), 1, "the first step finishes, and the second does not start");
    assert_eq!(world.status().reason, "Suspended");
    world.edit(json!({"suspend": false}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{:#?}", world.status());
}

#[test]
fn running_cycle_of_suspended_run_is_counted() {
    let mut world = World::new(json!({"cycles": 2}));
    suspend(&mut world);
    assert_eq!((world.status().cycles.completed, world.created_pods.len()), (1, 1));
    assert!(world.pods.is_empty());
}

#[test]
fn cycle_timeout_excludes_suspended_time() {
    let mut world = World::new(json!({"cycleTimeout": "1m", "phases": phases(&[("work", &["first", "second"])])}));
    for _ in 0..2 {
        world.edit(json!({"suspend": true}));
        world.settle();
        world.now += HOUR;
        world.edit(json!({"suspend": false}));
        world.settle();
    }
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
    assert_eq!(world.status().suspended_milliseconds, 2 * HOUR.num_milliseconds());
}

#[test]
fn duration_excludes_suspended_time_only_if_requested() {
    for (counts, cycles) in [("Include", 1), ("Exclude", 7)] {
        let mut world = World::new(json!({"cycles": null, "duration": "10s", "suspendedTimePolicy": counts}));
        // The running cycle finishes while the run is suspended. The suspended time only counts if the policy includes it.
        suspend(&mut world);
        world.edit(json!({"suspend": false}));
        if counts == "Exclude" {
            suspend(&mut world);
            assert!(world.status().termination.is_none(), "the duration excludes the suspended time");
            world.edit(json!({"suspend": false}));
        }
        let status = world.run_for(HOUR * 3);
        assert_eq!(status.cycles.succeeded, cycles, "{counts}: {}", status.message);
    }
}

#[test]
fn suspended_time_does_not_count_towards_pending_timeout() {
    let mut world = World::new(spec_with_pod("say", json!({"pendingTimeout": "10m"})));
    world.quota_exceeded = true;
    world.advance_seconds(60);
    world.edit(json!({"suspend": true}));
    world.settle();
    world.now += HOUR;
    world.quota_exceeded = false;
    world.edit(json!({"suspend": false}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}

#[test]
fn checks_ignore_durations_with_suspension() {
    let check = |name: &str, metric: &str| json!({"name": name, "metric": metric, "statistic": "Max", "max": "1m"});
    let criteria = json!({"checks": [check("cycle", "cycle"), check("phase", "phases.work")]});
    let mut world = World::new(json!({"cycles": 2, "criteria": criteria, "phases": phases(&[("work", &["a", "b"])])}));
    suspend(&mut world);
    world.edit(json!({"suspend": false}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}
