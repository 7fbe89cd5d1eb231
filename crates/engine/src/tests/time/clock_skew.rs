//! Runs after the clock of the operator was ahead.

use crate::tests::*;

#[test]
fn run_continues_after_clock_was_ahead() {
    let sleep = json!({"name": "s", "sleep": {"duration": "500ms"}});
    let spec = json!({"cycles": 1000, "cooldown": "1s", "phases": [{"name": "p", "steps": [sleep]}]});
    for moment in 0..12 {
        let mut world = World::new(spec.clone());
        world.advance_seconds(3);
        world.now += TimeDelta::minutes(10);
        for _ in 0..moment {
            world.settle();
            world.now += TimeDelta::milliseconds(250);
        }
        world.settle();
        world.now -= TimeDelta::minutes(10);
        let before = world.status().cycles.completed;
        let status = world.advance_seconds(10);
        assert!(status.cycles.completed >= before + 3, "{moment}: {status:#?}");
    }
}

#[test]
fn retry_waits_no_longer_than_its_backoff_after_clock_was_ahead() {
    let step = json!({"name": "load", "pod": {"image": "x"}, "retry": {"limit": 1, "backoff": "10s"}});
    let mut world =
        World::new(json!({"phases": [{"name": "p", "steps": [step]}]})).behavior("load", &[FAILS, Behavior::Runs]);
    world.advance_seconds(1);
    world.now += TimeDelta::minutes(10);
    world.settle();
    assert_eq!(world.step("load").failed_attempts, 1);
    world.now -= TimeDelta::minutes(10);
    world.advance_seconds(9);
    assert_eq!(world.step("load").attempt, 1);
    world.advance_seconds(2);
    assert_eq!(world.step("load").attempt, 2);
}
