//! Effect of the default alerts of `podHealth` and `podLogs`.

use std::ops::Range;

use super::*;

/// Returns a run with a fault from second 100 to 110, whose cycle ends at about 310.
fn run_with(monitor: Value) -> World {
    let sleep = |name: &str, duration: &str| json!({"name": name, "sleep": {"duration": duration}});
    let fault = json!({"name": "kill", "inject": {"template": {"target": {"selector": {}}, "podKill": {}}}});
    let mut spec = spec_with_steps(json!([sleep("before", "100s"), fault, sleep("after", "200s")]));
    spec["monitors"] = json!([crate::tests::world::merge(json!({"name": "m"}), monitor)]);
    let mut world = World::new(spec);
    world.settle();
    world
}

/// Returns the final phase of a run in which a pod has a symptom for some seconds.
fn finish(mut world: World, symptom: &str, seconds: Range<i64>) -> RunPhase {
    let kill = soak_plan::StepKey { step: "kill".into(), ..world.status().live_steps().remove(0) };
    for second in 1..340 {
        let mut pod = json!({"ready": true, "ended": false, "oomKilled": false, "crashLoop": false, "restarted": false, "matches": 0});
        if seconds.contains(&second) {
            pod[symptom] = if symptom == "matches" { json!(1) } else { json!(true) };
        }
        world.now = at(second);
        // The simulated cluster finishes each step at its start, so the fault is reported before each reconcile.
        loop {
            world.report_fault(kill.clone(), at(100)..at(110), json!({}));
            if !world.reconcile() {
                break;
            }
        }
        let subjects = vec![Subject { name: "shop-0".into(), sample: Some(0.0), value: pod }];
        let result = evaluate(&world.plan().monitors[0], &Scope::new(), subjects);
        world.monitors.values_mut().for_each(|monitor| monitor.read_at = Some(at(second)));
        world.observe_monitor(second, 0, result);
    }
    world.status().phase
}

#[test]
fn critical_alert_fails_cycle_unless_fault_explains_it() {
    let (health, logs) = (json!({"podHealth": {}}), json!({"podLogs": {"patterns": ["panic"]}}));
    let own = json!({"podHealth": {}, "alerts": [{"name": "Own", "when": "pod.oomKilled"}]});
    for (monitor, symptom, seconds, phase) in [
        (&health, "oomKilled", 10..70, RunPhase::Failed),
        (&health, "crashLoop", 150..160, RunPhase::Failed),
        (&logs, "matches", 10..11, RunPhase::Failed),
        (&health, "restarted", 10..70, RunPhase::Succeeded),
        (&health, "oomKilled", 105..165, RunPhase::Succeeded),
        (&logs, "matches", 115..116, RunPhase::Succeeded),
        (&health, "crashLoop", 105..340, RunPhase::Failed),
        (&health, "crashLoop", 90..115, RunPhase::Failed),
        (&json!({"podHealth": {"policy": "Record"}}), "oomKilled", 10..70, RunPhase::Succeeded),
        (&json!({"podHealth": {"policy": "FailCycle"}}), "oomKilled", 105..165, RunPhase::Failed),
        (&own, "oomKilled", 10..70, RunPhase::Succeeded),
    ] {
        assert_eq!(
            finish(run_with(monitor.clone()), symptom, seconds.clone()),
            phase,
            "{monitor} {symptom} {seconds:?}"
        );
    }
}

#[test]
fn active_run_keeps_record_when_its_manifest_is_applied_again() {
    let mut world = run_with(json!({"podHealth": {"policy": "Record"}}));
    world.edit(json!({"monitors": [{"name": "m", "podHealth": {}}]}));
    assert!(world.plan().monitors[0].has_default_policy);
    assert_eq!(finish(world, "oomKilled", 10..70), RunPhase::Succeeded);
}

#[test]
fn moved_tag_of_any_container_ends_run_without_verdict() {
    for (same_builds, image, digest, expected) in [
        (true, "proxy:1", "b", RunPhase::Inconclusive),
        (true, "proxy:1", "a", RunPhase::Running),
        (true, "proxy:1@sha256:a", "b", RunPhase::Running),
        (false, "proxy:1", "b", RunPhase::Running),
    ] {
        let mut world = run_with(json!({"podHealth": {"sameBuilds": same_builds}}));
        for (second, digest) in [(1, "a"), (2, "a"), (3, digest), (4, digest)] {
            world.observe_monitor(second, 0, Ok(Vec::new()));
            world.monitors.get_mut("m").unwrap().images = vec![soak_plan::monitor::PodImage {
                pod: format!("shop-{second}"),
                image: image.into(),
                digest: Some(digest.into()),
                is_serving: true,
                is_selected: false,
            }];
        }
        assert_eq!(world.status().phase, expected, "{image} {digest}: {}", world.status().message);
    }
}
