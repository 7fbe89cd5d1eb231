//! Tests of the state machine of injections with a simulated cluster and an operator that can crash.

mod canary;
mod completion;
mod messages;
mod one_by_one;
mod plans;
mod properties;
mod world;

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use serde_json::{Value, json};

use super::InjectionDecision;
use soak_api::status::injection::{EntryState, InjectionPhase};
use soak_plan::protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations};
use world::{Event, World};

fn recovery() -> Value {
    json!({"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}, "successCondition": "object != null", "timeout": "1m"})
}

/// Returns an observation of the first target.
fn entry(observation: EntryObservation) -> InjectionObservations {
    InjectionObservations { entries: [(0, observation)].into(), ..InjectionObservations::default() }
}

#[test]
fn fault_is_journaled_then_injected_then_reverted() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.reconcile_once();
    assert!(world.has_finalizer && world.status().journal.is_empty());
    world.run_until(InjectionPhase::Injecting);
    assert_eq!(world.value, "good", "the journal is stored before the fault is injected");
    assert!(world.status().deadline.is_some() && !world.status().journal[0].target.uid.is_empty());
    world.run_until(InjectionPhase::Injected);
    assert_eq!(world.value, "bad");
    world.settle_after(TimeDelta::seconds(9));
    assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Injected, "bad"));
    world.settle_after(TimeDelta::seconds(2));
    assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Recovered, "good"));
    assert!(!world.has_finalizer);
}

#[test]
fn fault_without_its_effect_is_reverted_but_not_measured() {
    for (healthy, expected) in [(false, "Recovered"), (true, "NoEffect")] {
        let mut world = World::new(&json!({"duration": "10s", "effect": recovery()}));
        world.healthy = healthy;
        world.settle();
        world.settle_after(TimeDelta::seconds(10));
        let status = world.status();
        assert_eq!((status.reason.as_str(), world.value.as_str()), (expected, "good"));
        assert_eq!((status.effect_observed_at.is_none(), status.time_to_recover_seconds.is_none()), (healthy, healthy));
    }
}

#[test]
fn conflicting_injection_clears_journal_and_searches_again() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    let observations = InjectionObservations {
        yield_reason: Some("n/first injects into it".into()),
        ..InjectionObservations::default()
    };
    let InjectionDecision { status, effects, .. } = world.decide(&observations);
    assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Pending, "Conflict"));
    assert!(status.journal.is_empty() && status.deadline.is_none());
    assert_eq!(effects, [InjectionEffect::FindTargets]);
    world.injection.status = Some(status);
    world.run_until(InjectionPhase::Injected);
}

#[test]
fn kill_switch_delays_injection_until_starting_deadline() {
    let mut world = World::new(&json!({"duration": "10s", "startingDeadline": "30s"}));
    world.apply(Event::KillSwitch(true));
    world.settle();
    assert_eq!((world.status().phase, world.status().reason.as_str()), (InjectionPhase::Pending, "Halted"));
    world.settle_after(TimeDelta::seconds(31));
    assert_eq!(world.status().reason, "StartingDeadlineExceeded");
    assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Failed, "good"));
}

#[test]
fn fault_without_change_is_rejected() {
    let mut world = World::new(&json!({"duration": "1s"}));
    world.value = "bad".into();
    world.settle();
    let status = world.status();
    assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Failed, "NoChange"));
    assert!(status.journal.is_empty() && status.message.contains("would not change"), "{}", status.message);
    assert!(!status.message.contains("null"), "{}", status.message);

    let mut world = World::new(&json!({"duration": "1s", "patch": {"patch": {"metadata": {"labels": {}}}}}));
    world.value = "bad".into();
    world.settle();
    assert!(world.status().message.contains("`kubectl apply` drops null values"), "{}", world.status().message);
}

#[test]
fn fault_starts_at_requested_time() {
    let mut world = World::new(&json!({"duration": "1s"}));
    world.injection.spec.start_at = Some(world.now + TimeDelta::seconds(60));
    world.settle();
    assert_eq!(world.status().reason, "Scheduled");
    world.advance_time(TimeDelta::seconds(60));
    world.run_until(InjectionPhase::Injected);
}

#[test]
fn starting_deadline_applies_while_operator_is_down() {
    let mut world = World::new(&json!({"duration": "1s", "startingDeadline": "30s"}));
    let at = |time: DateTime<Utc>| Time(Timestamp::from_second(time.timestamp()).unwrap());
    world.injection.metadata.creation_timestamp = Some(at(world.now));
    world.injection.spec.start_at = Some(world.now + TimeDelta::seconds(10));
    world.now += TimeDelta::seconds(60);
    world.settle();
    assert_eq!(world.status().reason, "StartingDeadlineExceeded");

    let mut world = World::new(&json!({"duration": "1s", "startingDeadline": "30s"}));
    world.injection.metadata.creation_timestamp = Some(at(world.now));
    world.injection.spec.start_at = Some(world.now - TimeDelta::seconds(60));
    world.run_until(InjectionPhase::Injected);
}

#[test]
fn injection_times_out_after_one_minute() {
    let mut world = World::new(&json!({"duration": "10s"}));
    world.apply(Event::DenyWrites(true));
    world.settle();
    assert_eq!(world.status().phase, InjectionPhase::Injecting);
    world.settle_after(TimeDelta::seconds(61));
    let status = world.status();
    assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Failed, "InjectionTimeout"), "{status:#?}");
    assert!(status.message.contains("denied"), "{}", status.message);
    assert_eq!((world.value.as_str(), world.has_finalizer), ("good", false));
}

#[test]
fn reverting_is_retried_while_server_denies_it() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injected);
    world.apply(Event::DenyWrites(true));
    world.apply(Event::Delete);
    for _ in 0..5 {
        world.settle_after(TimeDelta::hours(1));
        assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Reverting, "bad"));
        assert!(world.has_finalizer && !world.deleted);
    }
    world.apply(Event::DenyWrites(false));
    world.settle();
    assert_eq!((world.deleted, world.value.as_str()), (true, "good"));
}

#[test]
fn change_by_other_client_prevents_injection() {
    let mut world = World::new(&json!({"duration": "10s"})).in_phase(InjectionPhase::Injecting);
    world.apply(Event::ChangeField);
    world.settle();
    assert_eq!(world.status().reason, "TargetModified");
    assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Failed, "theirs"));
    assert_eq!(world.status().journal[0].state, EntryState::NotInjected);
}

#[test]
fn injection_fails_if_system_does_not_recover() {
    let mut world = World::new(&json!({"duration": "10s", "recovery": recovery()})).in_phase(InjectionPhase::Injected);
    world.settle_after(TimeDelta::seconds(10));
    assert_eq!((world.status().phase, world.value.as_str()), (InjectionPhase::Recovering, "good"));
    let mut healthy = world.clone();
    healthy.apply(Event::Recover);
    healthy.advance_time(TimeDelta::seconds(3));
    healthy.settle();
    assert_eq!(healthy.status().phase, InjectionPhase::Recovered);
    assert!(healthy.status().time_to_recover_seconds.is_some_and(|seconds| seconds >= 10.0));
    world.settle_after(TimeDelta::seconds(61));
    assert_eq!((world.status().phase, world.status().reason.as_str()), (InjectionPhase::Failed, "NotRecovered"));
}

#[test]
fn finished_injection_is_unchanged_until_deleted_after_ttl() {
    let mut world = World::new(&json!({"duration": "1s", "ttlAfterFinished": "1h"})).in_phase(InjectionPhase::Injected);
    world.settle_after(TimeDelta::seconds(1));
    let (writes, status) = (world.writes, world.status());
    world.settle_after(TimeDelta::minutes(59));
    assert_eq!((world.writes, world.status()), (writes, status));
    world.settle_after(TimeDelta::minutes(2));
    assert!(world.deleted);
}
