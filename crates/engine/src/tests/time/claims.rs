//! Claims that finished pods have mounted don't delay a run.

use crate::tests::{world::merge, *};

fn world(delete_after: &str, phase: Value, spec: Value) -> World {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "work"}});
    let template = json!({"spec": {"volumes": [{"name": "work", "persistentVolumeClaim": {"claimName": "work"}}]}});
    let steps = json!([
        {"name": "workspace", "apply": {"deleteAfter": delete_after, "manifest": claim}},
        {"name": "index", "job": {"spec": {"template": template}}},
        pod("other"),
        {"name": "write", "pod": {"image": "x", "template": template}},
    ]);
    let rest = json!({"name": "rest", "steps": [{"name": "rest", "sleep": {"duration": "10s"}}]});
    World::new(merge(json!({"phases": [merge(json!({"name": "build", "steps": steps}), phase), rest]}), spec))
}

#[test]
fn claim_delays_neither_phase_nor_cycle_nor_retry_nor_end_of_hold() {
    for (scope, phase, spec, write, seconds, verdict) in [
        ("Phase", json!({}), json!({}), &[SUCCEEDS][..], 14, RunPhase::Succeeded),
        ("Cycle", json!({}), json!({}), &[SUCCEEDS], 14, RunPhase::Succeeded),
        ("Phase", json!({"retry": {"limit": 1}}), json!({}), &[FAILS, SUCCEEDS], 19, RunPhase::Succeeded),
        ("Phase", json!({}), json!({"holdOnFailure": "1m"}), &[FAILS], 64, RunPhase::Failed),
    ] {
        let mut world = world(scope, phase, spec).behavior("write", write);
        let start = world.now;
        assert_eq!(world.run_for(HOUR).phase, verdict);
        assert_eq!((world.now - start).num_seconds(), seconds, "{scope}: {:?}", world.warnings);
    }
}

#[test]
fn only_pods_and_jobs_with_claim_are_deleted_early_even_after_crash() {
    for crash_after in 0..12 {
        let mut world = world("Phase", json!({}), json!({}));
        world.advance_seconds(3);
        world.now += TimeDelta::seconds(1);
        for _ in 0..crash_after / 3 {
            world.reconcile();
        }
        world.reconcile_until_crash(crash_after % 3);
        world.advance_seconds(1);
        assert_eq!(world.step("rest").state, StepState::Active);
        assert!(world.step("write").saved_pod.is_some() && world.status().tracked_objects.is_empty());
        assert_eq!(world.pods.values().map(|pod| pod.key.step.as_str()).collect::<Vec<_>>(), ["other"]);
    }
}
