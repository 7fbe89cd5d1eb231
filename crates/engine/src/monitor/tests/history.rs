//! Tests of samples and resolved alerts in the status.

use super::*;
use crate::monitor::samples::{pod_series, run_series};
use soak_api::checkpoint::RECENT_ALERTS;

fn alert(name: &str, state: AlertState, policy: &str) -> Alert {
    serde_json::from_value(json!({
        "monitor": "m", "alert": name, "severity": "Warning", "policy": policy, "state": state, "since": at(0),
    }))
    .unwrap()
}

fn archive_at(world: &mut World, seconds: i64) {
    let (plan, run) = (world.plan().clone(), world.run.clone());
    let observations = Observations { monitors: world.monitors.clone(), ..Observations::default() };
    let context = Context::new(&run, &observations, at(seconds));
    archive_section(&plan, at(seconds), world.run.status.as_mut().unwrap(), &context);
}

fn samples(world: &World) -> Vec<f32> {
    let kept = &world.alert_status().monitors[0];
    assert_eq!(kept.name, "m");
    run_series(kept, &world.plan().monitors[0]).buckets().iter().map(|bucket| bucket.mean).collect()
}

#[test]
fn samples_are_added_to_run_series_once() {
    let mut world = world(json!({}));
    archive_at(&mut world, 1);
    assert!(world.alert_status().monitors.is_empty(), "no evaluation yet");
    for (seconds, value) in [(1, 1.0), (2, 2.0), (3, 3.0)] {
        world.evaluate(seconds, Some(value));
    }
    archive_at(&mut world, 3);
    assert_eq!(samples(&world), [1.0, 2.0], "the third bucket is incomplete");
    world.evaluate(4, Some(4.0));
    archive_at(&mut world, 9);
    archive_at(&mut world, 9);
    assert_eq!(samples(&world), [1.0, 2.0, 3.0, 4.0]);
    let kept = &mut world.run.status.as_mut().unwrap().alerts.as_mut().unwrap().monitors[0];
    assert_eq!(kept.series_end, Some(at(9)));
    kept.series = "damaged!".into();
    assert!(samples(&world).is_empty());
    world.evaluate(10, Some(5.0));
    archive_at(&mut world, 12);
    assert_eq!(samples(&world), [5.0]);
}

#[test]
fn finished_cycle_keeps_latest_resolved_alerts() {
    for ended in [RECENT_ALERTS, RECENT_ALERTS + 2] {
        let mut world = world(json!({}));
        let mut list = vec![alert("F", Firing, "Record")];
        list.extend((0..ended).map(|number| alert(&format!("R{number}"), Resolved, "Record")));
        list.insert(2, alert("P", Pending, "Record"));
        world.run.status.as_mut().unwrap().alerts.as_mut().unwrap().items = list;
        archive_at(&mut world, 9);
        let remaining: Vec<&str> = world.alerts().into_iter().map(|(name, _)| name).collect();
        let removed = ended - RECENT_ALERTS;
        assert_eq!(remaining.len(), RECENT_ALERTS + 2);
        assert_eq!(remaining[0], "F");
        assert!(remaining.contains(&"P"));
        for number in 0..ended {
            assert_eq!(remaining.contains(&format!("R{number}").as_str()), number >= removed, "{remaining:?}");
        }
    }
}

#[test]
fn rule_with_many_alerts_does_not_displace_other_rules() {
    for state in [Pending, Firing, Resolved] {
        let mut list = vec![alert("Many", state, "FailCycle"); MAX_ALERTS];
        for new in [alert("A", Firing, "Record"), alert("B", Pending, "FailRun")] {
            assert!(make_room(&mut list, &new), "{state:?} {new:?}");
            list.push(new);
        }
        assert!(!make_room(&mut list, &alert("Many", state, "FailCycle")));
        assert!(!make_room(&mut list, &alert("A", Firing, "Record")));
        assert_eq!(list.len(), MAX_ALERTS);
    }
}

#[test]
fn each_pod_has_its_own_series() {
    let mut world = start(json!({"monitors": [{
        "name": "m", "interval": "1s", "podUsage": {},
        "alerts": [{"name": "Full", "when": "usage.memory > 0.9 * usage.memoryLimit"}],
    }]}));
    let plan = world.plan().monitors[0].clone();
    let usage = |name: &str, uid: &str, memory: f64| Subject {
        name: name.into(),
        sample: Some(memory),
        value: json!({"name": name, "uid": uid, "restarts": 0, "cpu": 0.5, "memory": memory, "memoryLimit": 100.0}),
    };
    for (seconds, subjects) in [
        (1, vec![usage("db-0", "a", 10.0), usage("web", "b", 50.0)]),
        (2, vec![usage("db-0", "a", 20.0), usage("web", "b", 50.0)]),
        (3, vec![usage("db-0", "c", 95.0), usage("web", "b", 50.0)]),
    ] {
        world.observe_monitor(seconds, 0, evaluate(&plan, &Scope::new(), subjects));
    }
    assert_eq!(world.subjects(), [("db-0", Firing)]);
    archive_at(&mut world, 9);
    archive_at(&mut world, 9);
    let series = pod_series(&world.alert_status().monitors[0], &plan);
    let memory = |uid: &str| -> Vec<f32> {
        let pod = series.pods().iter().find(|pod| pod.uid == uid).unwrap();
        assert_eq!((pod.memory_limit, pod.series.len()), (Some(100), 3));
        pod.series["memory"].buckets().iter().map(|bucket| bucket.mean).collect()
    };
    assert_eq!((memory("a"), memory("b"), memory("c")), (vec![10.0, 20.0], vec![50.0; 3], vec![95.0]));
}
