//! Tests of the rule for durations that outages make unknown.

use crate::tests::*;

/// Returns a run whose only phase has waited for a pod for 100 seconds.
fn running_phase() -> World {
    let mut world = World::new(spec_with_pod("slow", json!({}))).behavior("slow", &[Behavior::Runs]);
    world.settle();
    world.advance_seconds(100);
    world
}

#[test]
fn duration_is_unknown_if_outages_cover_more_than_tenth_of_it() {
    let world = running_phase();
    let period = |from, seconds| world.now - TimeDelta::seconds(from)..world.now - TimeDelta::seconds(from - seconds);
    for (server, requests, expected) in [(9, 0, false), (0, 9, false), (6, 6, true), (11, 0, true)] {
        let mut observations = world.observe();
        observations.outages.add(period(80, server));
        observations.failed_requests.add(period(40, requests));
        assert_eq!(world.has_outage_in_phase(&observations), expected, "{server} {requests}");
    }
}

#[test]
fn slow_answers_keep_duration() {
    let world = running_phase();
    let mut observations = world.observe();
    observations.outages.add_slow_answer(world.now - TimeDelta::seconds(90)..world.now);
    assert!(!world.has_outage_in_phase(&observations));
}

#[test]
fn time_before_restart_counts_as_outage() {
    let mut world = running_phase();
    for (seconds_ago, expected) in [(95, false), (50, true)] {
        world.restarted_at = Some(world.now - TimeDelta::seconds(seconds_ago));
        assert_eq!(world.has_outage_in_phase(&world.observe()), expected);
    }
}

#[test]
fn restart_is_stored_only_when_phase_ends() {
    let mut world = running_phase();
    world.restarted_at = Some(world.now);
    assert_eq!(world.next_decision().status, world.status());
    world.finish_step(world.live_step(), StepResult::succeeded());
    let phase = world.next_decision().status.current_section.unwrap().phases.remove(0);
    assert!(phase.outcome.is_some() && phase.had_outage, "{phase:?}");
}

#[test]
fn lost_attempts_count_as_outage() {
    let mut world = World::new(spec_with_pod("lost", json!({})));
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    world.step_observations.insert(world.live_step(), StepObservation::Absent);
    world.now += TimeDelta::seconds(5);
    world.run.status = Some(world.next_decision().status);
    assert!(world.has_outage_in_phase(&world.observe()));
}
