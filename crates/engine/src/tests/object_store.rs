//! Tests of an object store that is temporarily unavailable.

use super::*;
use soak_plan::UploadObservation;

fn world(cycles: u32, max_pending: u32) -> World {
    World::new(json!({
        "cycles": cycles, "results": {"objectStore": {"url": "s3://bucket", "maxPendingRecords": max_pending}},
    }))
}

fn records_stored(world: &World) -> ConditionStatus {
    world.condition(condition_type::RECORDS_STORED).status
}

#[test]
fn run_pauses_when_too_many_records_are_pending() {
    let mut world = world(10, 3);
    world.store_available = false;
    run_until_paused(&mut world);
    let status = world.status();
    assert_eq!((status.cycles.completed, status.records.pending_upload.len()), (3, 3), "{status:#?}");
    assert!(status.message.starts_with("Paused"), "{}", status.message);
    assert_eq!(records_stored(&world), ConditionStatus::False);
    assert!(world.records.is_empty() && world.pending_records.len() == 3);

    world.store_available = true;
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.cycles.succeeded), (RunPhase::Succeeded, 10));
    assert!(status.records.pending_upload.is_empty());
    assert!((1..=10).all(|cycle| world.records.contains(&(SectionKind::Cycle, cycle, 1))), "all records are uploaded");
    assert_eq!(records_stored(&world), ConditionStatus::True);
    let events: Vec<&String> =
        world.events.iter().filter(|it| ["StoreUnavailable", "RecordsStored"].contains(&it.as_str())).collect();
    assert_eq!(events, ["StoreUnavailable", "RecordsStored"], "each event is emitted once");
}

#[test]
fn rerun_without_object_store_has_no_condition_for_it() {
    let mut world = world(1, 3);
    world.run_for(HOUR);
    assert_eq!(records_stored(&world), ConditionStatus::True);
    world.edit(json!({"rerunToken": "2", "results": {"objectStore": null}}));
    let status = world.run_for(HOUR);
    assert_eq!((status.attempt, condition::find(&status.conditions, condition_type::RECORDS_STORED)), (2, None));
}

/// Executes the run until it waits for the object store.
fn run_until_paused(world: &mut World) {
    for _ in 0..100 {
        world.settle();
        if world.status().message.starts_with("Paused") {
            return;
        }
        world.advance_time();
    }
    panic!("the run does not pause: {:#?}", world.status());
}

#[test]
fn run_fails_if_records_are_never_uploaded() {
    let mut world = world(2, 5);
    world.store_available = false;
    let start = world.now;
    let status = world.run_for(HOUR * 3);
    assert_eq!(world.now - start, TimeDelta::seconds(2 * 2) + HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InfrastructureError"), "{status:#?}");
    assert_eq!(status.records.pending_upload.len(), 2, "the status lists pending records");
    assert!(status.message.starts_with("2 records could not be uploaded"), "{}", status.message);
}

#[test]
fn object_store_ignores_retention() {
    let mut world = world(60, 3);
    let status = world.run_for(HOUR);
    assert_eq!((status.cycles.succeeded, world.records.len()), (60, 60));
    assert!(status.records.succeeded.is_empty(), "the retention of ConfigMaps is not applied");
    assert!(world.pending_records.is_empty(), "an available object store receives records directly");
    assert!(!world.events.contains(&"RecordsStored".to_owned()), "the event is emitted only after an outage");
}

#[test]
fn run_message_says_why_record_is_not_stored() {
    for mut world in [world(1, 0), World::new(json!({}))] {
        world.store_available = false;
        assert_eq!(world.advance_seconds(2).message, "Failed to store the record; retrying: no answer");
    }
}

#[test]
fn deleted_run_does_not_wait_for_object_store() {
    let mut world = world(10, 3);
    world.store_available = false;
    run_until_paused(&mut world);
    world.delete();
    world.run_for(TimeDelta::minutes(1));
    assert!(world.deleted, "L3: {:#?}", world.status());
}

#[test]
fn run_succeeds_after_object_store_recovers() {
    let mut world = world(2, 5);
    world.store_available = false;
    for _ in 0..30 {
        world.settle();
        world.now += TimeDelta::minutes(1);
    }
    assert_eq!((world.status().cycles.succeeded, world.status().phase.is_final()), (2, false));
    world.store_available = true;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}

#[test]
fn new_record_is_stored_after_pending_records() {
    let mut world = world(3, 3);
    world.store_available = false;
    world.advance_seconds(2);
    world.advance_seconds(2);
    assert_eq!(world.status().records.pending_upload.len(), 2);
    world.now += TimeDelta::seconds(2);
    // The third cycle finishes before the state of the object store is known.
    let observations =
        Observations { record: RecordObservation::Missing, uploads: UploadObservation::default(), ..world.observe() };
    let effects = world.decide(&observations).effects;
    assert!(effects.contains(&Effect::StoreRecordInConfigMap), "{effects:?}");
    assert!(!effects.contains(&Effect::StoreRecord), "{effects:?}");
}

#[test]
fn lost_records_show_in_condition() {
    let mut world = world(1, 3);
    world.settle();
    let lost = "3 of 5 records no longer exist";
    let forwarding = UploadObservation { failure: Some(lost.into()), ..UploadObservation::default() };
    let status = world.decide(&Observations { uploads: forwarding, ..world.observe() }).status;
    let stored = condition::find(&status.conditions, condition_type::RECORDS_STORED).unwrap();
    assert_eq!((stored.status, stored.message.as_str()), (ConditionStatus::False, lost));
}

#[test]
fn rejected_record_shows_in_condition_without_pending_records() {
    let mut world = world(3, 3);
    world.store_available = false;
    world.settle();
    world.now += TimeDelta::seconds(2);
    for (record, holds) in [
        (RecordObservation::Missing, ConditionStatus::True),
        (RecordObservation::Failing { message: "no bucket".into() }, ConditionStatus::False),
    ] {
        let observations = Observations {
            record,
            summary: RecordObservation::Missing,
            uploads: UploadObservation::default(),
            ..world.observe()
        };
        let status = world.decide(&observations).status;
        let stored = condition::find(&status.conditions, condition_type::RECORDS_STORED).unwrap();
        assert_eq!((stored.status, stored.message.contains("no bucket")), (holds, holds == ConditionStatus::False));
    }
}
