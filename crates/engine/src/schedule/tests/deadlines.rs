//! Tests of delayed, skipped and rejected runs, and of their events.

use super::*;

fn event_reasons(world: &World) -> Vec<(ObjectEventType, &str)> {
    world.events.iter().map(|(type_, reason, _)| (*type_, reason.as_str())).collect()
}

fn problem(reason: &str) -> Problem {
    Problem { reason: reason.into(), message: format!("about {reason}") }
}

#[test]
fn run_is_skipped_after_deadline_while_previous_run_is_active() {
    let mut world = hourly("Forbid", "30m");
    world.advance_to("25T13:00:00");
    world.advance_to("25T14:00:00");
    world.advance_to("25T14:30:00");
    assert_eq!(
        event_reasons(&world),
        [(ObjectEventType::Normal, "RunCreated"), (ObjectEventType::Normal, "WaitingForRun")]
    );
    world.advance_to("25T14:30:01");
    let (type_, reason, message) = world.events.last().unwrap();
    assert_eq!((*type_, reason.as_str()), (ObjectEventType::Warning, "StartingDeadlineExceeded"));
    assert_eq!(message, "The run scheduled for 2026-11-25T14:00:00Z was skipped, because it did not start within 30m");
    assert_eq!(world.status().last_processed_time, Some(at("25T14:00:00")));
    assert_eq!(world.ready().1, "Scheduled");
}

/// Only the deadline of a run that replaces another one starts at the end of that run.
#[test]
fn end_of_other_run_does_not_extend_deadline() {
    // The operator was down at the scheduled time, and the previous run finished by itself.
    let mut world = hourly("Replace", "1m");
    world.advance_to("25T13:00:00");
    world.now = at("25T14:05:30");
    let run = world.run("nightly-202611251300");
    (run.phase, run.finished_at) = (RunPhase::Succeeded, Some(at("25T14:05:00")));
    world.reconcile();
    assert_eq!(world.run_names(), ["nightly-202611251300"]);
    assert_eq!(world.events.last().unwrap().1, "StartingDeadlineExceeded");
    // The previous run has finished in time, but the API server rejects the new run.
    let mut world = hourly("Forbid", "1m");
    world.advance_to("25T13:00:00");
    world.creation_error = Some(problem("PermissionDenied"));
    world.advance_to("25T14:00:50");
    world.finish_run("nightly-202611251300", RunPhase::Succeeded);
    assert!(world.status().pending_run.is_some());
    world.creation_error = None;
    world.advance_to("25T14:01:30");
    assert_eq!(world.run_names(), ["nightly-202611251300"]);
}

#[test]
fn deadline_of_replacing_run_starts_at_end_of_replaced_run() {
    let mut world = hourly("Replace", "1m");
    world.advance_to("25T13:00:00");
    world.advance_to("25T14:00:00");
    world.advance_to("25T14:05:00");
    world.creation_error = Some(problem("PermissionDenied"));
    world.finish_run("nightly-202611251300", RunPhase::Aborted);
    assert_eq!(world.wake_at, Some(at("25T14:06:00.001")));
    world.advance_to("25T14:06:00");
    assert!(world.status().pending_run.is_some());
    world.advance_to("25T14:06:01");
    assert_eq!((world.run_names().len(), &world.status().pending_run), (1, &None));
    assert!(event_reasons(&world).contains(&(ObjectEventType::Warning, "StartingDeadlineExceeded")));
}

#[test]
fn scheduled_time_without_run_stays_next_until_run_is_created() {
    let mut refused = World::new(&json!({"schedule": "* * * * *"}));
    refused.creation_error = Some(problem("PermissionDenied"));
    let mut blocked = World::new(&json!({"schedule": "* * * * *"}));
    blocked.advance_to("25T12:01:00");
    for (world, first) in [(&mut refused, "25T12:01:00"), (&mut blocked, "25T12:02:00")] {
        for now in ["25T12:02:00", "25T12:17:30"] {
            world.advance_to(now);
            assert_eq!(world.status().next_schedule_time, Some(at(first)), "{now}");
        }
        assert_eq!(world.wake_at, Some(at("25T12:18:00")));
    }
    refused.creation_error = None;
    refused.reconcile();
    blocked.finish_run("nightly-202611251201", RunPhase::Succeeded);
    for world in [refused, blocked] {
        assert!(world.run_names().contains(&"nightly-202611251217"));
        assert_eq!(world.status().next_schedule_time, Some(at("25T12:18:00")));
    }
}

#[test]
fn triggered_run_with_name_of_scheduled_run_is_reported() {
    let mut world = World::new(&json!({"concurrencyPolicy": "Replace"}));
    world.create_run("nightly-202611260200", None);
    world.advance_to("26T02:00:00");
    let (holds, reason, message) = world.ready();
    assert_eq!((holds, reason), (ConditionStatus::False, "AlreadyExists"));
    assert!(message.contains("another SoakRun is named nightly-202611260200; delete it"), "{message}");
    assert!(world.requested_runs.is_empty());
    assert!(world.status().pending_run.is_none());
    assert!(!world.run("nightly-202611260200").aborting);
    world.observation.runs.clear();
    world.reconcile();
    assert_eq!(world.status().last_schedule_time, Some(at("26T02:00:00")));
    assert_eq!(world.ready().0, ConditionStatus::True);
}

#[test]
fn each_problem_and_its_resolution_are_reported_once() {
    use ObjectEventType::{Normal, Warning};
    let mut world = World::new(&json!({}));
    for (time, reason) in
        [("02:00:00", "PermissionDenied"), ("02:01:00", "QuotaExceeded"), ("02:02:00", "QuotaExceeded")]
    {
        world.creation_error = Some(problem(reason));
        world.advance_to(&format!("26T{time}"));
    }
    world.creation_error = None;
    world.advance_to("26T02:03:00");
    world.observation.maintenance_error = Some(problem("Forbidden"));
    world.reconcile();
    assert_eq!(world.ready(), (ConditionStatus::False, "Forbidden", "about Forbidden"));
    world.observation.maintenance_error = None;
    world.reconcile();
    let expected = [
        (Warning, "PermissionDenied"),
        (Warning, "QuotaExceeded"),
        (Normal, "RunCreated"),
        (Normal, "Scheduled"),
        (Warning, "Forbidden"),
        (Normal, "Scheduled"),
    ];
    assert_eq!(event_reasons(&world), expected);
    // A change of `spec.suspend` needs no event, because the user knows about it.
    world.edit(|spec| spec.suspend = true);
    world.edit(|spec| spec.suspend = false);
    assert_eq!(event_reasons(&world).len(), expected.len());
}

#[test]
fn active_count_includes_runs_missing_from_list() {
    let mut world = World::new(&json!({}));
    for number in 0..MAX_ACTIVE + 2 {
        world.create_run(&format!("by-hand-{number:02}"), None);
    }
    world.reconcile();
    assert_eq!((world.status().active.len(), world.status().active_count), (MAX_ACTIVE, 34));
    world.finish_run("by-hand-00", RunPhase::Succeeded);
    assert_eq!((world.status().active.len(), world.status().active_count), (MAX_ACTIVE, 33));
}

#[test]
fn run_is_created_once_if_clock_goes_back() {
    let mut world = World::new(&json!({"schedule": "*/5 * * * *", "concurrencyPolicy": "Allow"}));
    for time in ["13:00:00", "12:50:00", "12:55:00", "13:00:00"] {
        world.advance_to(&format!("25T{time}"));
    }
    assert_eq!((world.run_names().len(), event_reasons(&world)), (1, vec![(ObjectEventType::Normal, "RunCreated")]));
}
