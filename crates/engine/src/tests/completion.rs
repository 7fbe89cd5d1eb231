//! Tests of all ways in which a run can end, and of finished runs.

use super::*;
use soak_api::checkpoint::MAX_METRICS;
use soak_expr::Scope;
use soak_plan::{
    PodObservation, is_newer_than_status,
    monitor::{MonitorObservation, Subject, evaluate},
};

#[test]
fn conditions_report_completion_and_success() {
    use ConditionStatus::{False, True, Unknown};
    for (behavior, succeeded, stalled) in [(SUCCEEDS, True, False), (FAILS, False, True)] {
        let mut world = World::new(json!({})).behavior("say", &[behavior]);
        let conditions = |world: &World| ["Completed", "Succeeded", "Stalled"].map(|it| world.condition(it).status);
        world.settle();
        assert_eq!(conditions(&world), [False, Unknown, False]);
        world.run_for(HOUR);
        assert_eq!(conditions(&world), [True, succeeded, stalled]);
    }
}

#[test]
fn cleanup_runs_every_step_after_failure_abort_or_deletion() {
    for ending in ["failure", "abort", "delete"] {
        let behavior = if ending == "failure" { FAILS } else { Behavior::Runs };
        let mut world = World::new(json!({"cleanup": [pod("first"), pod("second")]}))
            .behavior("say", &[behavior])
            .behavior("first", &[FAILS]);
        world.settle();
        world.advance_time();
        match ending {
            "abort" => world.edit(json!({"abort": true})),
            "delete" => world.delete(),
            _ => {}
        }
        world.run_for(HOUR);
        world.settle();
        let cleanup = world.created_pods.iter().filter(|key| key.section == SectionKind::Cleanup);
        assert_eq!(cleanup.map(|key| key.step.as_str()).collect::<Vec<_>>(), ["first", "second"], "{ending}");
        if ending == "delete" {
            assert!(world.deleted, "L3: the finalizer is removed");
        } else {
            assert!(world.status().message.contains("the cleanup failed"), "{}", world.status().message);
        }
    }
}

#[test]
fn run_deleted_before_start_has_no_cleanup() {
    let mut world = World::new(json!({"cleanup": [pod("tidy")]}));
    world.validation = None;
    world.settle();
    let writes = world.writes;
    world.delete();
    world.settle();
    assert!(world.deleted);
    assert!(world.created_pods.is_empty());
    assert_eq!(world.writes, writes, "the status of a deleted run needs no update");
}

#[test]
fn deleted_run_is_removed_while_store_is_unavailable() {
    let mut world = World::new(json!({"cleanup": [pod("tidy")]}));
    world.store_available = false;
    world.settle();
    world.delete();
    world.run_for(HOUR);
    assert!(world.deleted, "L3: {:#?}", world.status());
}

#[test]
fn run_deleted_during_cleanup_succeeds_only_with_summary() {
    for store_works in [true, false] {
        let mut world = World::new(json!({"cycles": 1, "cleanup": [pod("tidy")]}));
        world.settle();
        while world.status().phase != RunPhase::CleaningUp {
            world.advance_time();
            world.settle();
        }
        world.store_available = store_works;
        world.delete();
        let phase = if store_works { RunPhase::Succeeded } else { RunPhase::Aborted };
        assert_eq!((world.run_for(HOUR).phase, world.deleted), (phase, true));
        assert_eq!(world.summaries.contains(&1), store_works, "S4");
    }
}

#[test]
fn run_ends_when_failure_policy_is_exceeded() {
    for (policy, cycles) in [
        (json!({"stopOnFailure": true}), 1),
        (json!({"maxFailures": 2}), 3),
        (json!({"maxConsecutiveFailures": 1}), 2),
        (json!({}), 5),
    ] {
        let mut world = World::new(json!({"cycles": 5, "failurePolicy": policy})).behavior("say", &[FAILS]);
        let status = world.run_for(HOUR);
        assert_eq!((status.phase, status.cycles.completed), (RunPhase::Failed, cycles), "{policy}");
    }
}

#[test]
fn run_ends_when_all_cycles_fail_with_same_infrastructure_error() {
    const ENDS: &str = "InfrastructureError";
    for (reasons, minutes, policy, expected) in [
        (["ImagePullBackOff"; 3], 2, json!({}), (ENDS, 3)),
        (["ImagePullBackOff"; 3], 1, json!({}), (ENDS, 5)),
        (["ImagePullBackOff"; 3], 2, json!({"maxConsecutiveFailures": 100}), (ENDS, 9)),
        (["ImagePullBackOff", "PermissionDenied", "ImagePullBackOff"], 2, json!({}), (ENDS, 9)),
        (["NonZeroExit"; 3], 2, json!({}), ("CriteriaNotMet", 9)),
    ] {
        let mut world = World::new(json!({"cycles": 9, "failurePolicy": policy}));
        while !world.status().phase.is_final() {
            world.settle();
            for (key, _) in live_attempts(&world.status()) {
                world.now += TimeDelta::minutes(minutes);
                let reason = reasons[(key.cycle as usize - 1) % 3];
                world.finish_step(key, StepResult::transient(reason, "no such image"));
            }
        }
        let status = world.status();
        assert_eq!((status.reason.as_str(), status.cycles.completed), expected, "{reasons:?} {policy}");
        if expected.0 == ENDS {
            assert!(status.message.contains("ImagePullBackOff: work: step say: no such image"), "{}", status.message);
        }
    }
}

#[test]
fn suspended_run_does_not_end_for_its_infrastructure_errors() {
    let mut world = World::new(json!({"cycles": 9}));
    for cycle in 1..=3 {
        world.settle();
        if cycle == 3 {
            world.edit(json!({"suspend": true}));
        }
        world.now += TimeDelta::minutes(1);
        world.finish_step(world.live_step(), StepResult::transient("ImagePullBackOff", "no such image"));
    }
    world.settle();
    world.now += HOUR;
    world.settle();
    let status = world.status();
    assert_eq!((status.cycles.failed, status.termination), (3, None));
}

#[test]
fn spec_and_rerun_that_change_together_are_reported_as_new_attempt() {
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Runs, SUCCEEDS]);
    world.settle();
    world.edit(json!({"cooldown": "7s", "rerunToken": "2"}));
    while world.status().termination.is_none() {
        world.reconcile();
    }
    let termination = world.status().termination.unwrap();
    assert_eq!(termination.reason, "Aborted");
    assert!(termination.message.contains("a new run attempt starts"), "{}", termination.message);
    world.run_for(HOUR);
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.attempt), (RunPhase::Succeeded, 2));
}

#[test]
fn running_cycle_finishes_after_duration_of_run() {
    let mut world = World::new(json!({"cycles": null, "duration": "5s"}));
    let start = world.now;
    let status = world.run_for(HOUR);
    assert_eq!(
        (status.phase, status.cycles.succeeded),
        (RunPhase::Succeeded, 3),
        "cycles start after 0, 2 and 4 seconds"
    );
    assert_eq!(world.now - start, TimeDelta::seconds(6));
}

#[test]
fn suspended_run_can_be_aborted() {
    let mut world = World::new(json!({"phases": phases(&[("work", &["say", "more"])]), "cleanup": [pod("tidy")]}));
    world.settle();
    world.edit(json!({"suspend": true}));
    world.settle();
    world.edit(json!({"abort": true}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Aborted);
    world.check_failure("Aborted: work: spec.abort was set");
    assert!(world.created_pods.iter().any(|key| key.step == "tidy"));
    assert_eq!(world.status().cycles.inconclusive, 1, "an aborted cycle neither succeeds nor fails");
}

#[test]
fn invalid_spec_and_missing_permission_fail_run_with_message() {
    let mut world = World::new(spec_with_steps(json!([
        {"name": "wait", "wait": {"objectRef": {"apiVersion": "v1", "kind": "Pod", "name": "x"}, "successCondition": "1 + 1"}},
    ])));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InvalidSpec"));
    assert!(status.message.starts_with("spec.phases[0].steps[0].wait.successCondition: "), "{}", status.message);
    assert_eq!((status.attempt, world.warnings.as_slice()), (1, ["InvalidSpec".to_owned()].as_slice()));

    let mut world = World::new(json!({}));
    world.validation = Some(Validation::NotYet { reason: "PermissionDenied".into(), message: "create pods".into() });
    world.settle();
    assert_eq!(world.condition("Stalled").status, ConditionStatus::True);
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "PermissionDenied"));
    assert!(world.created_pods.is_empty());
}

#[test]
fn dry_run_ends_after_validation() {
    let mut world = World::new(json!({"dryRun": true, "cleanup": [pod("tidy")]}));
    assert_eq!(world.run_for(HOUR).reason, "DryRunSucceeded");
    assert!(world.created_pods.is_empty() && world.records.is_empty());
}

#[test]
fn spec_change_ends_attempt_and_rerun_starts_next() {
    let mut world = World::new(json!({}));
    world.settle();
    world.edit(json!({"cooldown": "7s"}));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "SpecChanged"));
    let writes = world.writes;
    world.settle();
    assert_eq!(world.writes, writes, "S2: a finished run is not written again");
    world.edit(json!({"rerunToken": "2"}));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.attempt), (RunPhase::Succeeded, 2));
    assert_eq!(status.cycles.completed, 1, "the counters start again");
}

#[test]
fn rerun_is_validated_again() {
    let mut world = World::new(json!({}));
    world.run_for(HOUR);
    world.phases.clear();
    world.edit(json!({"rerunToken": "2"}));
    world.validation = Some(Validation::Invalid { reason: "InvalidSpec".into(), message: "no such kind".into() });
    let status = world.run_for(HOUR);
    assert_eq!(world.phases, [RunPhase::Validating, RunPhase::Failed], "the new spec was validated");
    assert_eq!((status.attempt, status.reason.as_str()), (2, "InvalidSpec"));
}

#[test]
fn finished_run_is_deleted_after_ttl() {
    let mut world = World::new(json!({"ttlAfterFinished": "1h"}));
    world.run_for(HOUR);
    world.settle();
    assert!(world.run.metadata.deletion_timestamp.is_none());
    world.now += HOUR;
    world.settle();
    assert!(world.run.metadata.deletion_timestamp.is_some());
    assert!(world.deleted || world.run.metadata.finalizers.is_none());
}

#[test]
fn ttl_does_not_delete_baseline_of_schedule() {
    for (owner, is_deleted) in [("SoakSchedule", false), ("Workflow", true)] {
        let mut world = World::new(json!({"ttlAfterFinished": "1h"}));
        let owner = json!([{"apiVersion": "v1", "kind": owner, "name": "nightly", "uid": "s"}]);
        world.run.metadata.owner_references = serde_json::from_value(owner).unwrap();
        let baseline = soak_api::checkpoint::BaselineData { runs: vec!["earlier".into()], ..Default::default() };
        world.validation = Some(soak_plan::Validation::AcceptedWithBaseline(Box::new(baseline)));
        world.run_for(HOUR);
        world.now += HOUR;
        world.settle();
        assert_eq!(world.run.metadata.deletion_timestamp.is_some(), is_deleted);
    }
}

/// Returns a step that applies a `ConfigMap`.
pub(super) fn apply(name: &str, delete_after: &str) -> Value {
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    json!({"name": name, "apply": {"manifest": manifest, "deleteAfter": delete_after}})
}

#[test]
fn applied_objects_are_deleted_when_their_scope_ends() {
    let spec = json!({"cycles": 2, "cooldown": "1h", "phases": [
        {"name": "work", "steps": [apply("of-phase", "Phase"), apply("of-cycle", "Cycle"), apply("of-run", "Run"), apply("for-ever", "Never")]},
        {"name": "check", "steps": [pod("say")]},
    ]});
    let mut world = World::new(spec);
    world.settle();
    assert_eq!(world.requested_deletions, ["of-phase"]);
    world.now += TimeDelta::seconds(2);
    world.settle();
    assert_eq!(world.status().phase, RunPhase::CoolingDown);
    assert_eq!(world.requested_deletions, ["of-phase", "of-cycle"]);
    world.edit(json!({"abort": true}));
    world.run_for(HOUR);
    assert_eq!(world.requested_deletions, ["of-phase", "of-cycle", "of-run"]);
}

#[test]
fn object_that_each_phase_applies_is_deleted_after_each_phase() {
    let steps = [apply("own", "Phase")];
    let mut world = World::new(json!({"phases": [{"name": "one", "steps": steps}, {"name": "two", "steps": steps}]}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.requested_deletions, ["own", "own"]);
}

#[test]
fn outdated_status_does_not_delete_newer_objects() {
    let mut world = World::new(json!({"cycles": 3}));
    // Only a run that is not terminating can have started further cycles.
    let status = soak_api::RunState { termination: None, ..world.run_for(HOUR) };
    assert_eq!((status.attempt, status.cycles.completed), (1, 3));
    for (attempt, cycle, later) in
        [(1, Some(3), false), (1, Some(4), true), (1, None, false), (2, None, true), (2, Some(1), true)]
    {
        assert_eq!(is_newer_than_status(&status, attempt, cycle), later, "attempt {attempt}, cycle {cycle:?}");
    }
}

#[test]
fn status_stays_small_after_thousands_of_cycles() {
    let cycles = if is_long() { 10_000 } else { 1_000 };
    let spec = json!({
        "cycles": cycles, "results": {"retention": {"succeeded": 3, "failed": 2}},
        "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "10ms"}}]}],
    });
    let mut world = World::new(spec);
    let status = world.run_for(DAY);
    assert_eq!(status.cycles.succeeded, cycles);
    assert_eq!(status.records.succeeded, [cycles - 2, cycles - 1, cycles]);
    assert!(world.deleted_records.iter().copied().eq(1..=cycles - 3), "each record is deleted once");
    let bytes = serde_json::to_vec(&status).unwrap().len();
    assert!(bytes <= 32 * 1_024, "{bytes} bytes");
}

#[test]
fn status_of_largest_spec_fits_into_256_kibibytes() {
    let steps =
        |phase: usize| (0..32).map(|index| pod(&format!("{phase}-{index}-{}", "n".repeat(35)))).collect::<Vec<_>>();
    let all: Vec<_> =
        (0..8).map(|index| json!({"name": format!("{index}-{}", "p".repeat(37)), "steps": steps(index)})).collect();
    let mut world = World::new(json!({"cycles": 2, "cooldown": "1h", "phases": all}));
    world.store_available = false;
    for _ in 0..1_000 {
        world.settle();
        if world.status().current_section.is_some_and(|section| section.outcome.is_some()) {
            break;
        }
        world.advance_time();
    }
    let status = world.status();
    let phases = &status.current_section.as_ref().unwrap().phases;
    assert_eq!(phases.iter().map(|phase| phase.steps.len()).sum::<usize>(), 256);
    let bytes = serde_json::to_vec(&status).unwrap().len();
    assert!(bytes < 256 * 1_024, "{bytes} bytes");
    world.store_available = true;
    world.settle();
    assert_eq!((world.status().cycles.completed, world.status().metrics.len()), (1, MAX_METRICS));
}

#[test]
fn run_finishes_after_clock_jumps_back() {
    let mut world = World::new(json!({"cycles": 2, "cooldown": "10s"}));
    world.settle();
    world.now -= HOUR;
    // The clock of the operator does not affect running containers.
    world.pods.values_mut().for_each(|pod| pod.created_at -= HOUR);
    assert_eq!(world.run_for(DAY).phase, RunPhase::Succeeded);
}

#[test]
fn deleted_run_does_not_start_next_attempt() {
    let mut world = World::new(json!({"mutex": {"name": "k"}}));
    while !world.status().phase.is_final() {
        world.reconcile_until_crash(1);
        world.now += TimeDelta::seconds(1);
    }
    assert!(world.run.metadata.finalizers.is_some());
    world.edit(json!({"rerunToken": "2"}));
    world.delete();
    world.settle();
    assert_eq!((world.deleted, world.status().attempt), (true, 1));
}

#[test]
fn foreground_deletion_executes_cleanup() {
    let mut world = World::new(json!({"cleanup": [pod("tidy")]}));
    world.settle();
    world.run.metadata.finalizers.get_or_insert_default().push("foregroundDeletion".into());
    world.delete();
    world.run_for(HOUR);
    assert!(world.deleted);
    assert!(world.created_pods.iter().any(|key| key.step == "tidy"));
}

#[test]
fn next_cycle_starts_after_cooldown() {
    let mut world = World::new(json!({"cycles": 3, "cooldown": "10s"}));
    let start = world.now;
    world.run_for(HOUR);
    assert_eq!(world.now - start, TimeDelta::seconds(3 * 2 + 2 * 10));
    assert!(world.phases.contains(&RunPhase::CoolingDown));
    assert_eq!(world.events.iter().filter(|it| *it == "CycleSucceeded").count(), 3);
    assert!(world.warnings.is_empty(), "{:?}", world.warnings);
}

#[test]
fn section_timeout_names_section_and_running_step() {
    for (spec, section, section_name) in [
        (json!({"cycleTimeout": "1m", "phases": phases(&[("work", &["hang"])])}), SectionKind::Cycle, "the cycle"),
        (json!({"setupTimeout": "1m", "setup": [pod("hang")]}), SectionKind::Setup, "the setup"),
        (json!({"cleanupTimeout": "1m", "cleanup": [pod("hang")]}), SectionKind::Cleanup, "the cleanup"),
    ] {
        let mut world = World::new(spec).behavior("hang", &[Behavior::Runs]);
        let status = world.run_for(HOUR);
        assert_eq!(status.phase, RunPhase::Failed, "{section:?}");
        let expected = format!("{section_name} did not finish within 1m; step hang was still running");
        assert!(status.message.contains(&expected) && status.message.contains("Timeout: "), "{}", status.message);
    }
}

#[test]
fn failure_rule_classifies_cycle_timeout() {
    let mut world = World::new(json!({
        "cycleTimeout": "1m", "phases": phases(&[("work", &["hang"])]),
        "failureRules": [{"when": "failure.reason == 'Timeout'", "class": "Transient"}],
    }))
    .behavior("hang", &[Behavior::Runs]);
    assert_eq!(world.run_for(HOUR).cycles.transient_failures, 1);
}

#[test]
fn failed_cleanup_fails_successful_run() {
    for (criteria, expected) in [
        (json!({}), "1 of 1 cycles succeeded"),
        (json!({"minSuccessRate": "0.9", "confidence": "0.95"}), "more cycles are needed"),
    ] {
        let mut world = World::new(json!({"criteria": criteria, "cleanup": [pod("tidy")]})).behavior("tidy", &[FAILS]);
        let status = world.run_for(HOUR);
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "CleanupFailed"));
        let message = status.message;
        assert!(message.contains(expected) && message.contains("the cleanup failed: NonZeroExit"), "{message}");
    }
}

#[test]
fn rerun_keeps_transition_time_of_unchanged_conditions() {
    let mut world = World::new(json!({}));
    world.run_for(HOUR);
    let (stalled, completed) = (world.condition("Stalled"), world.condition("Completed"));
    world.now += HOUR;
    world.edit(json!({"rerunToken": "2"}));
    world.settle();
    assert_eq!(world.condition("Stalled").last_transition_time, stalled.last_transition_time);
    assert!(world.condition("Completed").last_transition_time > completed.last_transition_time);
}

#[test]
fn no_phase_starts_after_abort() {
    let mut world = World::new(json!({"phases": [
        {"name": "one", "steps": [apply("x", "Phase")]}, {"name": "two", "steps": [pod("more")]},
    ]}));
    world.store_available = false;
    // The first phase has finished, but its object is not deleted yet.
    while world.status().current_section.is_none_or(|section| section.phases[0].outcome.is_none()) {
        world.reconcile_until_crash(1);
    }
    world.edit(json!({"abort": true}));
    world.settle();
    assert_eq!(world.status().current_section.unwrap().phases.len(), 1);
}

#[test]
fn next_run_attempt_waits_for_pods_of_previous_one() {
    let mut world = World::new(json!({}));
    world.settle();
    let key = world.created_pods[0].clone();
    world.run_for(HOUR);
    world.edit(json!({"rerunToken": "2"}));
    let pod = PodObservation {
        worker: None,
        name: "slow".into(),
        uid: "slow".into(),
        key: Some(key),
        terminated: true,
        deleting: true,
        has_leftover_containers: false,
        cluster: String::new(),
    };
    let reconcile = |world: &mut World| {
        let mut observations = world.observe();
        observations.pods.push(pod.clone());
        let decision = world.decide(&observations);
        world.perform_decision(decision, usize::MAX)
    };
    while reconcile(&mut world) {}
    let status = world.status();
    assert_eq!((status.attempt, status.reason.as_str(), world.created_pods.len()), (2, "WaitingForPods", 1));
    assert_eq!(status.message, "Waiting for pod slow of the previous run attempt to terminate");
    // The node of the pod can be lost.
    world.now += TimeDelta::minutes(10);
    while reconcile(&mut world) {}
    assert_eq!(world.created_pods.len(), 2);
}

#[test]
fn pods_of_earlier_run_attempt_are_deleted() {
    let mut world = World::new(json!({}));
    world.settle();
    let first = world.pods.clone();
    world.run_for(HOUR);
    world.edit(json!({"rerunToken": "2"}));
    world.settle();
    let second = world.pods.clone();
    world.pods.extend(first);
    world.settle();
    assert_eq!(world.pods.keys().collect::<Vec<_>>(), second.keys().collect::<Vec<_>>());
    // An outdated cache returns the status of the previous attempt.
    let mut status = world.status();
    (status.attempt, status.phase) = (1, RunPhase::Succeeded);
    assert_eq!(world.pods_deleted_with_status(&status), [""; 0]);
}

/// After a restart of the operator, the steps of a cycle can finish before its monitors are evaluated.
#[test]
fn cycle_ends_after_first_evaluation_of_its_monitors() {
    let monitor = json!({
        "name": "m", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}, "value": "object.depth",
        "alerts": [{"name": "Deep", "when": "value > 5.0", "policy": "FailCycle"}],
    });
    for (depth, phase) in [(Some(10), RunPhase::Failed), (Some(1), RunPhase::Succeeded), (None, RunPhase::Succeeded)] {
        let mut world = World::new(json!({"monitors": [monitor], "phases": phases(&[("work", &["say"])])}));
        let status = world.advance_seconds(10);
        assert!(status.current_section.is_some_and(|section| section.outcome.is_none()));
        if let Some(depth) = depth {
            let plan = world.plan().monitors[0].clone();
            let subject = Subject { name: String::new(), sample: None, value: json!({"depth": depth}) };
            let mut observation = MonitorObservation::new(&plan, world.now);
            observation.update(world.now, evaluate(&plan, &Scope::new(), vec![subject]), true);
            world.monitors.insert(plan.name, observation);
            world.interrupted_at = Some(world.now);
            assert_eq!(world.advance_seconds(5).cycles.completed, 0, "the evaluation can precede the outage");
        }
        world.run_for(HOUR);
        assert_eq!(world.status().phase, phase, "{depth:?}: {}", world.status().message);
    }
}

#[test]
fn aborted_run_names_step_that_is_still_active() {
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Runs]);
    world.settle();
    let (key, _) = live_attempts(&world.status()).remove(0);
    let running = StepObservation::Running { since: Some(world.now), message: "reverting the fault".into() };
    world.step_observations.insert(key, running);
    world.edit(json!({"abort": true}));
    world.settle();
    assert_eq!(world.status().message, "Finishing: spec.abort was set. Step say is active: reverting the fault");
}
