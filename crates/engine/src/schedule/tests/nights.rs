//! Schedules with `workloadSelector`.

use std::collections::BTreeMap;

use super::*;
use soak_api::{
    RunState,
    findings::{Finding, FindingKind},
    names::label,
    status::night::{Exclusion, MAX_WORKLOADS, Night, WorkloadState},
};

/// Simulated namespace. Each decision starts without any memory of the operator, as after a crash.
struct Fleet {
    schedule: SoakSchedule,
    now: DateTime<Utc>,
    selection: BTreeMap<WorkloadRef, Option<Exclusion>>,
    runs: BTreeMap<String, TestObservation>,
    /// Names of the workloads in the order in which their runs were created.
    started: Vec<String>,
    messages: Vec<String>,
}

fn workload(name: &str) -> WorkloadRef {
    format!("deployment/{name}").parse().unwrap()
}

fn result(errors: &[&str]) -> TestResult {
    let error = |id: &&str| Finding {
        id: (*id).into(),
        message: "it broke".into(),
        fix: "Repair it".into(),
        ..Finding::default()
    };
    let state = if errors.is_empty() { WorkloadState::Succeeded } else { WorkloadState::Failed };
    TestResult { state, errors: errors.iter().map(error).collect(), is_complete: true, ..TestResult::default() }
}

impl Fleet {
    fn new(names: &[&str], night: &Value) -> Self {
        let template = json!({"spec": {"test": {}, "notifications": {"secretName": "chat"}}});
        let world = World::new(&json!({"workloadSelector": {}, "night": night, "runTemplate": template}));
        let selection = names.iter().map(|name| (workload(name), None)).collect();
        Self {
            schedule: world.schedule,
            now: world.now,
            selection,
            runs: BTreeMap::new(),
            started: Vec::new(),
            messages: Vec::new(),
        }
    }

    fn night(&self) -> &Night {
        self.schedule.status.as_ref().unwrap().night.as_ref().unwrap()
    }

    fn reconcile(&mut self) {
        let mut night = NightObservation::default();
        for _ in 0..10 {
            let current = self.schedule.status.iter().flat_map(|status| &status.night);
            let names =
                current.flat_map(|it| it.workloads.iter().map(|own| self.schedule.test_name(it, &own.workload_ref)));
            night.tests = names
                .map(|name| (name.clone(), self.runs.get(&name).cloned().unwrap_or(TestObservation::Missing)))
                .collect();
            let observation =
                ScheduleObservation { night: std::mem::take(&mut night), ..ScheduleObservation::default() };
            let ScheduleDecision { status, effects, .. } = decide(&self.schedule, &observation, self.now);
            self.schedule.status = Some(status);
            for effect in effects {
                match effect {
                    ScheduleEffect::SelectWorkloads => night.selection = Some(self.selection.clone()),
                    ScheduleEffect::StartTest(workload) => {
                        let name = self.schedule.test_name(self.night(), &workload);
                        self.runs
                            .insert(name, TestObservation::Active { uid: workload.name.clone(), is_aborting: false });
                        self.started.push(workload.name);
                    }
                    ScheduleEffect::Abort { name, .. } => {
                        let aborted =
                            TestResult { state: WorkloadState::NotTested, is_aborted: true, ..TestResult::default() };
                        self.runs.insert(name, TestObservation::Finished(aborted));
                    }
                    ScheduleEffect::Notify => {
                        self.messages.push(soak_findings::night::message(self.night()));
                        night.notified = Some(self.night().id.clone());
                    }
                    _ => {}
                }
            }
        }
    }

    fn advance_to(&mut self, time: &str) {
        self.now = at(time);
        self.reconcile();
    }

    fn finish(&mut self, name: &str, result: TestResult) {
        let run = self.schedule.test_name(self.night(), &workload(name));
        assert!(self.runs.insert(run, TestObservation::Finished(result)).is_some(), "{name} has no run");
        self.now += TimeDelta::minutes(10);
        self.reconcile();
    }
}

#[test]
fn workloads_take_turns_and_one_message_has_what_has_changed() {
    let mut fleet = Fleet::new(&["a", "b", "c"], &json!({}));
    fleet.selection.insert(workload("db"), Some(Exclusion::LeftOut("it has a claim".into())));
    fleet.selection.insert(workload("typo"), Some(Exclusion::Refused("bad\nFixed:\u{1b}".into())));
    fleet.advance_to("26T02:00:00");
    assert_eq!(fleet.started, ["a"]);
    fleet.finish("a", result(&["leak/heap"]));
    fleet.finish("b", result(&[]));
    assert!(fleet.messages.is_empty());
    fleet.finish("c", result(&["crash/exit"]));

    fleet.selection.insert(workload("new"), None);
    fleet.advance_to("27T02:00:00");
    for (name, errors) in [("new", &[][..]), ("a", &[]), ("b", &["lost-write"]), ("c", &["crash/exit"])] {
        fleet.finish(name, result(errors));
    }
    assert_eq!(fleet.started, ["a", "b", "c", "new", "a", "b", "c"]);
    let expected = [
        "",
        "New errors:",
        "- deployment/b: lost-write: It broke. Fix: Repair it.",
        "Fixed:",
        "- deployment/a: leak/heap",
        "Still failing:",
        "- deployment/c: crash/exit since 2026-11-26",
        "Not tested:",
        "- deployment/typo: bad Fixed:\\u001b",
        "New workloads:",
        "- deployment/new: succeeded",
        "Left out:",
        "- deployment/db: it has a claim",
    ];
    assert_eq!((fleet.messages.len(), &fleet.messages[1]), (2, &expected.join("\n")));
    let status = fleet.schedule.status.unwrap();
    assert_eq!((status.last_run.unwrap().verdict, status.consecutive_failures), (RunPhase::Failed, 2));
}

#[test]
fn error_is_not_fixed_by_test_that_may_have_ended_before_it() {
    let mut fleet = Fleet::new(&["a"], &json!({}));
    let inconclusive = TestResult { state: WorkloadState::NotTested, ..TestResult::default() };
    let partial = TestResult { is_complete: false, ..result(&["crash"]) };
    for (day, result) in [(26, result(&["leak"])), (27, inconclusive), (28, partial)] {
        fleet.advance_to(&format!("{day}T02:00:00"));
        fleet.finish("a", result);
    }
    assert!(fleet.messages[1].contains("leak since 2026-11-26 (no verdict in this night)"), "{}", fleet.messages[1]);
    assert!(fleet.messages[2].contains("leak since 2026-11-26") && !fleet.messages.concat().contains("Fixed"));

    let gap = Finding { kind: FindingKind::NotTested, ..Finding::default() };
    let failed = RunState { phase: RunPhase::Failed, reason: Reason::CriteriaNotMet, ..RunState::default() };
    assert!(TestResult::new(&failed, false).is_complete && !TestResult::new(&failed, true).is_complete);
    assert!(!TestResult::new(&RunState { findings: vec![gap], ..failed }, false).is_complete);
    let dry_run = RunState { phase: RunPhase::Succeeded, reason: Reason::DryRunSucceeded, ..RunState::default() };
    assert_eq!(TestResult::new(&dry_run, false).state, WorkloadState::NotTested);
}

#[test]
fn night_ends_on_time_and_next_one_starts_with_those_not_reached() {
    for (night, end) in [(json!({"deadline": "4h"}), "26T06:00:00"), (json!({}), "27T02:00:00")] {
        let mut fleet = Fleet::new(&["a", "b", "c"], &night);
        fleet.advance_to("26T02:00:00");
        fleet.finish("a", result(&[]));
        fleet.advance_to(end);
        assert_eq!(fleet.messages, ["\nNot reached, and first in the next night:\n- deployment/b\n- deployment/c"]);
        fleet.advance_to("27T02:00:00");
        fleet.finish("c", result(&[]));
        fleet.finish("b", result(&[]));
        assert_eq!(fleet.started, ["a", "b", "c", "b", "a"]);
    }
}

#[test]
fn deleted_run_is_not_created_again() {
    let mut fleet = Fleet::new(&["a", "b", "c"], &json!({"parallelism": 2}));
    fleet.advance_to("26T02:00:00");
    assert_eq!(fleet.started, ["a", "b"]);
    fleet.runs.clear();
    fleet.reconcile();
    fleet.finish("c", result(&[]));
    assert_eq!((fleet.started.len(), fleet.night().verdict()), (3, RunPhase::Inconclusive));
}

#[test]
fn suspension_pauses_night_but_not_later_trigger() {
    let mut fleet = Fleet::new(&["a", "b"], &json!({"notifyOnlyChanges": true}));
    fleet.advance_to("26T02:00:00");
    fleet.schedule.spec.suspend = true;
    fleet.finish("a", result(&[]));
    assert_eq!(fleet.started, ["a"]);
    fleet.advance_to("28T12:00:00");
    for token in ["1", "2"] {
        fleet.schedule.metadata.annotations = Some([(label::TRIGGER.into(), token.into())].into());
        fleet.reconcile();
        fleet.finish("b", result(&[]));
        fleet.finish("a", result(&[]));
    }
    assert_eq!((fleet.started.len(), fleet.messages.len()), (5, 2), "the last night has no change");
}

#[test]
fn night_without_workload_is_no_success() {
    let mut fleet = Fleet::new(&[], &json!({"notifyOnlyChanges": true}));
    fleet.advance_to("26T02:00:00");
    assert_eq!((fleet.night().verdict(), fleet.messages.len()), (RunPhase::Inconclusive, 1));
}

#[test]
fn schedule_of_workload_starts_nothing_and_notifies_nobody() {
    let mut fleet = Fleet::new(&["a"], &json!({}));
    let test = soak_api::spec::test::TestSpec {
        workload_ref: workload(&"a.".repeat(126).replace("a.a.", "a.ab")),
        ..Default::default()
    };
    let child = fleet.schedule.child(&test);
    assert!(
        child.metadata.name.as_ref().unwrap().len() <= 50
            && child.spec.run_template.spec.get("notifications").is_none()
    );
    fleet.schedule = SoakSchedule { status: fleet.schedule.status, ..child };
    let decision = decide(&fleet.schedule, &ScheduleObservation::default(), at("26T02:00:00"));
    assert_eq!(decision.effects, [ScheduleEffect::Validate]);
}

#[test]
fn status_and_message_are_bounded_for_largest_namespace() {
    let names: Vec<String> = (0..MAX_WORKLOADS).map(|number| format!("{number:063}")).collect();
    let mut fleet = Fleet::new(&names.iter().map(String::as_str).collect::<Vec<_>>(), &json!({"parallelism": 32}));
    for day in 26..29 {
        fleet.advance_to(&format!("{day}T02:00:00"));
        let ids: Vec<String> = (0..12).map(|number| format!("{day}{number}{}", "x".repeat(700))).collect();
        let error =
            |id: &String| Finding { id: id.clone(), message: id.clone(), fix: id.clone(), ..Finding::default() };
        let worst = TestResult { errors: ids.iter().map(error).collect(), warnings: ids.clone(), ..result(&["x"]) };
        while fleet.night().finished_at.is_none() {
            fleet.runs.values_mut().for_each(|run| *run = TestObservation::Finished(worst.clone()));
            fleet.reconcile();
        }
    }
    assert_eq!(fleet.started.len(), 3 * MAX_WORKLOADS);
    assert!(json!(fleet.schedule.status).to_string().len() < 512 << 10);
    assert!(fleet.messages.iter().all(|message| message.len() < 3_500 && message.contains("workloads: deployment/")));
}
