//! Tests of the documented behavior of schedules.

use std::time::{Duration, Instant};

use super::*;

#[test]
fn run_is_created_at_each_scheduled_time() {
    let mut world = World::new(&json!({"timeZone": "Europe/Berlin"}));
    assert_eq!(
        world.ready(),
        (ConditionStatus::True, "Scheduled", "The next run is scheduled for 2026-11-26T01:00:00Z")
    );
    assert_eq!(world.wake_at, Some(at("26T01:00:00")));
    world.advance_to("26T00:59:59");
    assert!(world.run_names().is_empty());
    world.advance_to("26T01:00:00");
    assert_eq!(world.run_names(), ["nightly-202611260100"]);
    assert_eq!(world.status().active[0].scheduled_at, Some(at("26T01:00:00")));
    assert_eq!((world.status().active_count, &world.status().pending_run), (1, &None));
    assert_eq!(world.status().last_schedule_time, Some(at("26T01:00:00")));
    assert_eq!(world.status().next_schedule_time, Some(at("27T01:00:00")));
    world.advance_to("26T03:00:00");
    world.finish_run("nightly-202611260100", RunPhase::Succeeded);
    let last = world.status().last_run.as_ref().unwrap();
    assert_eq!((last.name.as_str(), last.verdict), ("nightly-202611260100", RunPhase::Succeeded));
    assert_eq!(world.status().last_successful_time, Some(at("26T03:00:00")));
    assert!(world.status().active.is_empty());
    for day in ["27", "28"] {
        world.advance_to(&format!("{day}T01:00:05"));
        world.finish_run(&format!("nightly-202611{day}0100"), RunPhase::Failed);
    }
    assert_eq!(world.status().consecutive_failures, 2);
    assert_eq!(world.status().last_successful_time, Some(at("26T03:00:00")));
    let reasons: Vec<&str> = world.events.iter().map(|(_, reason, _)| reason.as_str()).collect();
    assert_eq!(reasons, ["RunCreated", "RunEnded"].repeat(3), "each event is emitted once");
}

#[test]
fn only_latest_missed_run_is_created() {
    let mut world = World::new(&json!({"schedule": "* * * * *"}));
    // The operator was down for over a day, which has about 1,500 scheduled times.
    world.advance_to("26T13:00:30");
    assert_eq!(world.run_names(), ["nightly-202611261300"]);
    world.advance_to("26T13:00:59");
    assert_eq!(world.run_names().len(), 1);
}

#[test]
fn time_before_creation_of_schedule_is_ignored() {
    let world = World::new(&json!({"schedule": "0 11 * * *"}));
    assert!(world.run_names().is_empty());
    assert_eq!(world.status().next_schedule_time, Some(at("26T11:00:00")));
}

#[test]
fn run_is_skipped_after_starting_deadline() {
    let mut world = World::new(&json!({"startingDeadline": "10m"}));
    world.advance_to("26T02:10:01");
    assert!(world.run_names().is_empty());
    assert_eq!(world.events[0].1, "StartingDeadlineExceeded");
    assert_eq!(world.status().last_schedule_time, None);
    world.advance_to("27T02:10:00");
    assert_eq!(world.run_names(), ["nightly-202611270200"], "the run can start until the deadline");
    assert_eq!(world.events.iter().filter(|event| event.1 == "StartingDeadlineExceeded").count(), 1);
}

#[test]
fn forbid_waits_for_previous_run() {
    let mut world = hourly("Forbid", "30m");
    world.advance_to("25T13:00:00");
    world.advance_to("25T14:00:00");
    assert_eq!(world.run_names(), ["nightly-202611251300"]);
    let (holds, reason, message) = world.ready();
    assert_eq!((holds, reason), (ConditionStatus::True, "WaitingForRun"));
    assert_eq!(message, "The run scheduled for 2026-11-25T14:00:00Z is waiting for nightly-202611251300 to finish");
    world.advance_to("25T14:20:00");
    world.finish_run("nightly-202611251300", RunPhase::Succeeded);
    assert_eq!(
        world.run_names(),
        ["nightly-202611251300", "nightly-202611251400"],
        "the run can be created until the deadline"
    );
    world.advance_to("25T15:00:00");
    assert_eq!(world.wake_at, Some(at("25T15:30:00.001")));
    world.advance_to("25T15:30:00.001");
    world.finish_run("nightly-202611251400", RunPhase::Succeeded);
    assert_eq!(world.run_names().len(), 2, "the run is skipped after the deadline");
    world.advance_to("25T16:00:00");
    assert_eq!(world.run_names().len(), 3);
}

#[test]
fn triggered_run_belongs_to_schedule() {
    let mut world = World::new(&json!({}));
    world.create_run("by-hand", None);
    world.reconcile();
    assert_eq!(world.status().active[0].scheduled_at, None);
    world.advance_to("26T02:00:00");
    assert_eq!(world.run_names(), ["by-hand"], "`Forbid` also applies to triggered runs");
    world.finish_run("by-hand", RunPhase::Failed);
    assert_eq!(world.run_names(), ["by-hand", "nightly-202611260200"]);
    assert_eq!(world.status().consecutive_failures, 1);
}

#[test]
fn allow_limits_number_of_active_runs() {
    let mut world = World::new(&json!({"schedule": "0 * * * *", "concurrencyPolicy": "Allow"}));
    for hour in 0..40 {
        world.now = at("25T13:00:00") + TimeDelta::hours(hour);
        world.reconcile();
    }
    assert_eq!((world.run_names().len(), world.status().active.len()), (MAX_ACTIVE, MAX_ACTIVE));
    assert_eq!(world.ready().1, "TooManyActive");
    world.finish_run("nightly-202611251300", RunPhase::Succeeded);
    assert_eq!(world.status().active.len(), MAX_ACTIVE);
    assert!(world.run_names().contains(&"nightly-202611270400"), "the latest scheduled time: {:?}", world.run_names());
}

#[test]
fn replace_aborts_previous_run_and_waits_for_cleanup() {
    let mut world = hourly("Replace", "1m");
    world.advance_to("25T13:00:00");
    world.advance_to("25T14:00:00");
    assert_eq!(world.run_names(), ["nightly-202611251300"]);
    assert!(world.run("nightly-202611251300").aborting);
    assert_eq!(world.ready().1, "RunReplaced");
    assert_eq!(world.status().pending_run.as_ref().unwrap().name, "nightly-202611251400");
    world.advance_to("25T14:05:00");
    assert_eq!(world.run_names().len(), 1, "the replaced run is cleaning up");
    let aborts = |world: &mut World| world.decide().iter().any(|it| matches!(it, ScheduleEffect::Abort { .. }));
    assert!(!aborts(&mut world), "the run is already aborting");
    let run = world.run("nightly-202611251300");
    (run.aborting, run.deleting) = (false, true);
    assert!(!aborts(&mut world), "the run is already being deleted");
    world.finish_run("nightly-202611251300", RunPhase::Aborted);
    assert_eq!(
        world.run_names(),
        ["nightly-202611251300", "nightly-202611251400"],
        "the deadline starts after the cleanup"
    );
    assert_eq!(world.status().active.len(), 1);
    assert_eq!(world.status().last_run.as_ref().unwrap().verdict, RunPhase::Aborted);
    assert_eq!(world.status().consecutive_failures, 0, "a replaced run is not a failure of the schedule");
    world.advance_to("25T14:30:00");
    world.finish_run("nightly-202611251400", RunPhase::Aborted);
    assert_eq!(world.status().consecutive_failures, 1, "a run that a user aborts is a failure");
}

#[test]
fn resumed_schedule_creates_latest_missed_run() {
    let mut world = World::new(&json!({"suspend": true}));
    assert_eq!((world.ready().0, world.ready().1), (ConditionStatus::True, "Suspended"));
    world.advance_to("28T12:00:00");
    assert!(world.run_names().is_empty());
    assert_eq!((world.status().next_schedule_time, world.wake_at), (None, None));
    world.edit(|spec| spec.suspend = false);
    assert_eq!(world.run_names(), ["nightly-202611280200"]);
    let mut world = World::new(&json!({"suspend": true, "startingDeadline": "1h"}));
    world.advance_to("28T12:00:00");
    world.edit(|spec| spec.suspend = false);
    assert!(world.run_names().is_empty(), "the starting deadline has passed");
}

#[test]
fn changed_schedule_ignores_earlier_times() {
    let mut world = World::new(&json!({}));
    world.advance_to("26T02:00:00");
    world.advance_to("26T12:00:00");
    world.finish_run("nightly-202611260200", RunPhase::Succeeded);
    world.edit(|spec| spec.schedule = "0 10 * * *".into());
    assert_eq!(world.run_names().len(), 1, "the new time has passed today");
    world.edit(|spec| spec.time_zone = Some("America/New_York".into()));
    assert_eq!(world.run_names().len(), 1);
    assert_eq!(world.status().next_schedule_time, Some(at("26T15:00:00")));
    world.advance_to("26T15:00:00");
    assert_eq!(world.run_names().len(), 2);
    world.edit(|spec| spec.successful_runs_history_limit = 9);
    assert_eq!(world.run_names().len(), 2, "other changes do not affect the scheduled times");
}

#[test]
fn failed_runs_do_not_displace_first_baseline() {
    let mut world = World::new(&json!({"failedRunsHistoryLimit": 1, "schedule": "0 * * * *"}));
    for (hour, phase) in [(13, RunPhase::Inconclusive), (14, RunPhase::Failed), (15, RunPhase::Failed)] {
        let name = format!("nightly-20261125{hour}00");
        world.advance_to(&format!("25T{hour}:00:00"));
        world.finish_with_reason(&name, phase, if hour == 13 { "NoBaseline" } else { "" });
    }
    assert_eq!(world.deleted_runs, ["nightly-202611251400"]);
}

#[test]
fn dry_run_neither_displaces_baseline_nor_hides_failure() {
    use RunPhase::{Failed, Succeeded};
    let mut world = World::new(&json!({"successfulRunsHistoryLimit": 1, "schedule": "0 * * * *"}));
    for (hour, phase, reason) in [(13, Succeeded, ""), (14, Failed, ""), (15, Succeeded, "DryRunSucceeded")] {
        world.advance_to(&format!("25T{hour}:00:00"));
        world.finish_with_reason(&format!("nightly-20261125{hour}00"), phase, reason);
    }
    assert_eq!((world.deleted_runs.len(), world.status().consecutive_failures), (0, 1));
}

#[test]
fn fixed_baseline_is_not_deleted() {
    let mut world = World::new(&json!({"successfulRunsHistoryLimit": 1, "schedule": "0 * * * *"}));
    world.edit(|spec| spec.run_template.spec["criteria"] = json!({"baseline": {"run": "nightly-202611251300"}}));
    for hour in [13, 14, 15] {
        world.advance_to(&format!("25T{hour}:00:00"));
        world.finish_run(&format!("nightly-20261125{hour}00"), RunPhase::Succeeded);
    }
    assert_eq!(world.deleted_runs, ["nightly-202611251400"]);
}

#[test]
fn history_limits_apply_per_outcome() {
    use RunPhase::{Aborted, Failed, Inconclusive, Succeeded};
    let mut world =
        World::new(&json!({"successfulRunsHistoryLimit": 2, "failedRunsHistoryLimit": 1, "schedule": "0 * * * *"}));
    for (hour, phase) in
        [(13, Failed), (14, Succeeded), (15, Succeeded), (16, Aborted), (17, Succeeded), (18, Inconclusive)]
    {
        world.advance_to(&format!("25T{hour}:00:00"));
        world.finish_run(&format!("nightly-20261125{hour}00"), phase);
    }
    assert_eq!(world.run_names(), ["nightly-202611251500", "nightly-202611251700", "nightly-202611251800"]);
    assert_eq!(world.deleted_runs, ["nightly-202611251300", "nightly-202611251400", "nightly-202611251600"]);
    world.advance_to("25T19:00:00");
    assert_eq!(world.run_names().len(), 4, "an active run does not count");
    world.edit(|spec| (spec.successful_runs_history_limit, spec.failed_runs_history_limit) = (0, 0));
    assert_eq!(world.run_names(), ["nightly-202611251900"]);
    world.finish_run("nightly-202611251900", Succeeded);
    assert!(world.run_names().is_empty());
    assert_eq!(
        world.status().last_run.as_ref().unwrap().verdict,
        Succeeded,
        "the status was updated before the run was deleted"
    );
}

#[test]
fn rerun_is_active_again() {
    let mut world = World::new(&json!({}));
    world.advance_to("26T02:00:00");
    world.finish_run("nightly-202611260200", RunPhase::Failed);
    world.run("nightly-202611260200").phase = RunPhase::Running;
    world.reconcile();
    assert_eq!((world.status().active.len(), world.deleted_runs.len()), (1, 0));
    world.finish_run("nightly-202611260200", RunPhase::Succeeded);
    assert_eq!(world.status().consecutive_failures, 0);
}

#[test]
fn crash_after_creation_does_not_create_second_run() {
    let mut world = World::new(&json!({}));
    world.now = at("26T02:00:00");
    let intent = world.decide();
    assert!(world.status().pending_run.is_some(), "the status records the run before it is created");
    world.perform(intent);
    // The operator crashed before it stored the result.
    world.reconcile();
    assert_eq!(world.requested_runs, ["nightly-202611260200"], "the existing run belongs to the scheduled time");
    assert_eq!((world.run_names().len(), world.status().active.len()), (1, 1));
    // The run also counts once if it has finished in the meantime.
    let mut world = World::new(&json!({}));
    world.now = at("26T02:00:00");
    let intent = world.decide();
    world.perform(intent);
    let run = world.run("nightly-202611260200");
    (run.phase, run.finished_at) = (RunPhase::Failed, Some(at("26T02:30:00")));
    world.advance_to("26T03:00:00");
    world.advance_to("26T03:00:01");
    assert_eq!((world.run_names().len(), world.status().consecutive_failures), (1, 1));
}

#[test]
fn outdated_pending_run_is_not_created() {
    let mut world = World::new(&json!({"startingDeadline": "10m"}));
    world.now = at("26T02:00:00");
    world.decide();
    world.advance_to("26T12:00:00");
    assert!(world.run_names().is_empty() && world.status().pending_run.is_none());
    assert_eq!(world.requested_runs.len(), 1);
}

#[test]
fn rejected_run_is_reported_and_retried_until_next_scheduled_time() {
    use ObjectEventType::{Normal, Warning};
    let mut world = World::new(&json!({}));
    let problem = Problem { reason: "PermissionDenied".into(), message: "may not create soakruns".into() };
    world.creation_error = Some(problem);
    world.advance_to("26T02:00:00");
    assert_eq!(world.ready(), (ConditionStatus::False, "PermissionDenied", "may not create soakruns"));
    world.advance_to("27T02:00:01");
    assert_eq!(world.status().pending_run.as_ref().unwrap().name, "nightly-202611270200");
    world.creation_error = None;
    world.advance_to("27T09:00:00");
    assert_eq!(world.run_names(), ["nightly-202611270200"]);
    assert_eq!(world.ready().0, ConditionStatus::True);
    let events: Vec<_> = world.events.iter().map(|event| (event.0, event.1.as_str())).collect();
    assert_eq!(events, [(Warning, "PermissionDenied"), (Normal, "RunCreated"), (Normal, "Scheduled")]);
}

#[test]
fn invalid_schedule_is_reported_immediately() {
    let mut world = World::new(&json!({"schedule": "61 2 * * *"}));
    let (holds, reason, message) = world.ready();
    assert_eq!((holds, reason), (ConditionStatus::False, "InvalidSchedule"));
    assert!(message.starts_with("spec.schedule: `61 2 * * *` is invalid"), "{message}");
    assert_eq!(world.events.len(), 1);
    world.edit(|spec| spec.schedule = "0 0 31 6 *".into());
    assert!(world.ready().2.contains("never matches a date"));
    world.edit(|spec| spec.schedule = "0 2 * * *".into());
    assert_eq!(world.ready().0, ConditionStatus::True);
    assert_eq!(world.status().conditions[0].observed_generation, 3);
}

#[test]
fn run_template_is_validated_for_each_generation() {
    let mut world = World::new(&json!({}));
    assert_eq!(world.status().validated_generation, 1);
    world.observation.validation = None;
    world.edit(|spec| spec.run_template.spec = json!({"cycles": "many"}));
    assert_eq!((world.ready().0, world.ready().1), (ConditionStatus::Unknown, "Validating"));
    assert!(world.decide().contains(&ScheduleEffect::Validate));
    world.observation.validation =
        Some(Err(Problem { reason: "InvalidSpec".into(), message: "cycles: Invalid value".into() }));
    world.reconcile();
    assert_eq!(world.ready(), (ConditionStatus::False, "InvalidSpec", "cycles: Invalid value"));
    assert!(world.decide().contains(&ScheduleEffect::Validate), "permissions can change without a new generation");
    world.observation.validation = Some(Ok(()));
    world.reconcile();
    assert_eq!(world.ready().0, ConditionStatus::True);
    world.observation.validation = None;
    assert!(!world.decide().contains(&ScheduleEffect::Validate));
}

#[test]
fn schedule_continues_after_clock_was_ahead() {
    let mut world = World::new(&json!({"schedule": "0 * * * *", "concurrencyPolicy": "Allow"}));
    world.advance_to("25T13:00:00");
    // If the clock goes back a little, the run is not created again.
    world.advance_to("25T12:59:59");
    world.advance_to("25T13:00:00");
    assert_eq!(world.run_names().len(), 1);
    // The clock was days ahead.
    world.advance_to("29T13:00:00");
    world.advance_to("25T13:30:00");
    world.advance_to("25T14:00:00");
    assert_eq!(world.run_names(), ["nightly-202611251300", "nightly-202611291300", "nightly-202611251400"]);
}

#[test]
fn terminating_schedule_creates_no_run() {
    let mut world = World::new(&json!({}));
    world.schedule.metadata.deletion_timestamp = serde_json::from_value(json!("2026-11-26T01:00:00Z")).unwrap();
    let before = world.schedule.status.clone();
    world.advance_to("26T02:00:00");
    assert!(world.run_names().is_empty());
    assert_eq!(world.schedule.status, before);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test limits the time")]
fn impossible_date_has_no_next_time() {
    let never = CronSchedule::parse("0 0 30 2 *", None).unwrap();
    let start = Instant::now();
    assert_eq!((never.next(at("26T00:00:00")), never.previous(at("26T00:00:00"))), (None, None));
    assert!(start.elapsed() < Duration::from_secs(10), "{:?}", start.elapsed());
}

#[test]
fn run_that_left_fault_behind_is_not_deleted() {
    let mut world = World::new(&json!({"failedRunsHistoryLimit": 1, "schedule": "0 * * * *"}));
    for hour in [13, 14, 15] {
        let name = format!("nightly-20261125{hour}00");
        world.advance_to(&format!("25T{hour}:00:00"));
        world.run(&name).has_left_fault = hour == 13;
        world.finish_run(&name, RunPhase::Failed);
    }
    assert_eq!(world.deleted_runs, ["nightly-202611251400"]);
}
