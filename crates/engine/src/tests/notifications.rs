//! Tests of notifications with a simulated receiver.

use super::*;
use soak_api::{checkpoint::NotificationKind, names::FINALIZER};
use soak_plan::ClusterObservation;

use NotificationKind::{AlertFiring, CycleFailed, FaultNotReverted, Recovered, RunFinished};

fn world(spec: Value) -> World {
    let mut world = World::new(spec);
    world.edit(json!({"notifications": {"secretName": "chat"}}));
    world
}

fn kinds(world: &World) -> Vec<NotificationKind> {
    world.notifications.iter().map(|notification| notification.kind).collect()
}

fn messages(world: &World) -> Vec<&str> {
    world.notifications.iter().map(|notification| notification.message.as_str()).collect()
}

#[test]
fn first_failure_recovery_and_verdict_are_sent() {
    let behaviors = [SUCCEEDS, FAILS, FAILS, SUCCEEDS, FAILS];
    let mut world = world(json!({"cycles": 5})).behavior("say", &behaviors);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert_eq!(
        messages(&world),
        [
            "Cycle 2 failed: NonZeroExit: work: step say: exit 1",
            "Cycle 4 succeeded after 2 failed cycles",
            "Cycle 5 failed: NonZeroExit: work: step say: exit 1",
            "Run finished as Failed: 2 of 5 cycles succeeded; all cycles must succeed; cycle 5: NonZeroExit: work: step say: exit 1",
        ]
    );
    assert_eq!(kinds(&world), [CycleFailed, Recovered, CycleFailed, RunFinished]);
    let cycles = world.notifications.iter().map(|notification| notification.record.map(|record| record.cycle));
    assert_eq!(cycles.collect::<Vec<_>>(), [Some(2), Some(4), Some(5), Some(5)]);
    assert_eq!(world.notifications[0].reason, "NonZeroExit");
    assert_eq!(world.run.metadata.finalizers, None);
}

#[test]
fn run_without_receiver_and_dry_run_send_nothing() {
    let mut silent = World::new(json!({}));
    silent.run_for(HOUR);
    let mut dry = world(json!({"dryRun": true}));
    assert_eq!(dry.run_for(HOUR).phase, RunPhase::Succeeded);
    assert!(silent.notifications.is_empty() && dry.notifications.is_empty());
}

#[test]
fn each_run_attempt_has_its_own_verdict() {
    let mut world = world(json!({}));
    world.run_for(HOUR);
    world.edit(json!({"rerunToken": "again"}));
    world.settle();
    world.run_for(HOUR);
    assert_eq!(kinds(&world), [RunFinished, RunFinished]);
    let ids: Vec<&str> = world.notifications.iter().map(|notification| notification.id.as_str()).collect();
    assert_eq!(ids, ["1-1", "2-1"]);
}

#[test]
fn invalid_spec_has_verdict() {
    let mut world = world(json!({"phases": phases(&[("work", &["say", "say"])])}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert_eq!((kinds(&world), world.notifications[0].reason.as_str()), (vec![RunFinished], "InvalidSpec"));
}

#[test]
fn alternating_cycles_send_ten_notifications_per_hour() {
    let behaviors: Vec<Behavior> = (0..200).map(|cycle| if cycle % 2 == 0 { FAILS } else { SUCCEEDS }).collect();
    let mut world = world(json!({"cycles": 200, "cooldown": "30s"})).behavior("say", &behaviors);
    let start = world.now;
    let status = world.run_for(HOUR - TimeDelta::minutes(1));
    assert!(status.cycles.completed > 100 && world.notifications.len() == 10, "{:?}", kinds(&world));
    assert_eq!(status.notifications.pending.len(), 2, "repeated notifications are grouped");
    assert_eq!(world.run_for(HOUR * 3).phase, RunPhase::Failed);
    let late = world.notifications.iter().filter(|notification| notification.at - start > HOUR).count();
    assert!((9..=13).contains(&late), "{late} notifications in the second hour and at the end");
    let total: u32 = world.notifications.iter().map(|notification| 1 + notification.omitted).sum();
    assert_eq!(total, 201, "the grouped ones are counted");
    assert_eq!(kinds(&world).last(), Some(&RunFinished));
}

#[test]
fn notification_is_repeated_after_crash() {
    let mut world = world(json!({"cycles": 2})).behavior("say", &[FAILS, SUCCEEDS]);
    while world.notifications.is_empty() {
        if !world.reconcile() {
            world.advance_time();
        }
    }
    // The receiver has accepted the notification, but the status doesn't show this yet.
    world.crash();
    world.run_for(HOUR);
    let ids: Vec<&str> = world.notifications.iter().map(|notification| notification.id.as_str()).collect();
    assert_eq!(ids, ["1-1", "1-1", "1-2", "1-3"]);
    assert_eq!(kinds(&world), [CycleFailed, CycleFailed, Recovered, RunFinished]);
}

#[test]
fn unavailable_receiver_delays_nothing() {
    let spec = json!({"cycles": 3, "mutex": {"name": "shop"}});
    let behaviors = [FAILS, SUCCEEDS];
    let mut expected = World::new(spec.clone()).behavior("say", &behaviors);
    let mut world = world(spec).behavior("say", &behaviors);
    world.receiver_available = false;
    let (status, expected) = (world.run_for(HOUR), expected.run_for(HOUR));
    assert_eq!((status.phase, status.finished_at), (RunPhase::Failed, expected.finished_at));
    assert_eq!(world.mutex, MutexObservation::Free, "other runs can start");
    let writes = world.writes;

    let mut deleted = world.clone();
    deleted.delete();
    deleted.settle();
    assert!(deleted.deleted, "the deletion doesn't wait");
    let mut aborted = world.clone();
    aborted.edit(json!({"abort": true}));
    aborted.settle();
    assert_eq!(aborted.run.metadata.finalizers, None, "the uninstallation doesn't wait");

    let mut expired = world.clone();
    expired.now += HOUR;
    expired.settle();
    assert_eq!((expired.run.metadata.finalizers.as_ref(), expired.notifications.len()), (None, 0));

    // The operator restarts, and the receiver is available again.
    world.crash();
    world.restarted_at = Some(world.now + HOUR * 5);
    world.now += HOUR * 5;
    assert_eq!(world.run.metadata.finalizers, Some(vec![FINALIZER.into()]));
    world.receiver_available = true;
    world.settle();
    assert_eq!(kinds(&world), [CycleFailed, Recovered, RunFinished]);
    assert_eq!(
        (world.run.metadata.finalizers.as_ref(), world.writes),
        (None, writes),
        "S2: only the finalizer changes"
    );
}

#[test]
fn deleted_run_sends_all_notifications_once() {
    let mut world = world(json!({"cycles": 3})).behavior("say", &[FAILS, Behavior::Runs]);
    world.receiver_available = false;
    world.advance_seconds(10);
    world.receiver_available = true;
    world.delete();
    world.run_for(HOUR);
    assert!(world.deleted);
    assert_eq!(kinds(&world), [CycleFailed, RunFinished]);
}

#[test]
fn remaining_fault_is_reported() {
    let spec = spec_with_steps(json!([{"name": "fault", "inject": {"template": {}}}]));
    let mut left_behind = world(spec.clone());
    while left_behind.started_steps.is_empty() {
        left_behind.reconcile();
    }
    let message = "The fault remains on Pod shop/web-0: another cluster";
    left_behind.finish_step(left_behind.live_step(), StepResult::failed("LeftBehind", message));
    left_behind.run_for(HOUR);
    assert_eq!(kinds(&left_behind), [FaultNotReverted, CycleFailed, RunFinished]);
    let notification = &left_behind.notifications[0];
    assert_eq!((notification.subject.as_str(), notification.message.as_str()), ("work/fault", message));

    // The injection can't be deleted, because its fault is not reverted.
    let mut stuck = world(spec);
    stuck.clusters.insert(String::new(), ClusterObservation::default());
    assert_eq!(stuck.run_for(HOUR).reason, "LeftBehind");
    assert_eq!(kinds(&stuck), [FaultNotReverted, FaultNotReverted, RunFinished], "after the cycle and at the end");
    assert!(messages(&stuck)[0].contains("was not reverted in time"), "{:?}", messages(&stuck));
}

#[test]
fn each_firing_alert_is_sent_once() {
    let rules = ["Down", "Slow"].map(|name| json!({"name": name, "when": "response.status == 0"}));
    let monitor = json!({"name": "web", "interval": "1s", "http": {"url": "http://shop"}, "alerts": rules});
    let mut world = world(json!({"monitors": [monitor]})).behavior("say", &[Behavior::Runs]);
    world.settle();
    let plan = world.plan().monitors[0].clone();
    for seconds in 1..5 {
        let subject = soak_plan::monitor::Subject {
            name: String::new(),
            sample: Some(1.0),
            value: json!({"status": if seconds < 4 { 0 } else { 200 }}),
        };
        let result = soak_plan::monitor::evaluate(&plan, &soak_expr::Scope::new(), vec![subject]);
        world.now += TimeDelta::seconds(1);
        let now = world.now;
        let observation = world.monitors.entry(plan.name.clone());
        let new = || soak_plan::monitor::MonitorObservation::new(&plan, now);
        observation.or_insert_with(new).update(now, result, true);
        world.settle();
    }
    assert_eq!(kinds(&world), [AlertFiring; 2]);
    assert_eq!(world.notifications.iter().map(|it| &it.subject).collect::<Vec<_>>(), ["web/Down", "web/Slow"]);
}

#[test]
fn aborted_attempt_sends_verdict_before_next_one() {
    let behaviors: Vec<Behavior> = (0..200).map(|cycle| if cycle % 2 == 0 { FAILS } else { SUCCEEDS }).collect();
    let mut world = world(json!({"cycles": 200, "cooldown": "30s"})).behavior("say", &behaviors);
    world.run_for(HOUR - TimeDelta::minutes(1));
    world.edit(json!({"rerunToken": "2"}));
    world.advance_seconds(5);
    assert!(kinds(&world).contains(&RunFinished));
}

#[test]
fn alerts_are_repeated_each_minute_until_they_end() {
    let spec = json!({"cycles": 3, "cooldown": "150s"});
    let mut webhook = world(spec.clone()).behavior("say", &[FAILS, SUCCEEDS]);
    webhook.run_for(HOUR);
    assert_eq!(webhook.repeated_alerts, []);

    let mut world = world(spec).behavior("say", &[FAILS, SUCCEEDS]);
    world.edit(json!({"notifications": {"secretName": "chat", "type": "Alertmanager"}}));
    let start = world.now;
    let finished = world.run_for(HOUR);
    world.advance_seconds(130);
    let repeated =
        world.repeated_alerts.iter().map(|(at, alerts)| ((*at - start).num_seconds(), alerts[0].kind, alerts.len()));
    let expected = [(62, CycleFailed, 1), (122, CycleFailed, 1), (366, RunFinished, 1), (426, RunFinished, 1)];
    assert_eq!(repeated.collect::<Vec<_>>(), expected);
    world.now += DAY;
    assert_eq!((world.advance_seconds(1), world.repeated_alerts.len()), (finished, 4));
    assert_eq!(world.next_decision().wake_at, None);
}
