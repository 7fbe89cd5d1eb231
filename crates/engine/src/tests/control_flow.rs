//! Tests of conditions, assertions, failures that don't end a phase, and phases that always run.

use super::*;

/// Returns the names of the steps whose pods were created, in order.
fn created(world: &World) -> Vec<&str> {
    world.created_pods.iter().map(|key| key.step.as_str()).collect()
}

/// Returns a pod step with additional fields.
fn pod_with(name: &str, fields: &Value) -> Value {
    let mut step = pod(name);
    step.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    step
}

/// The previous step finishes in the same decision in which the next one starts.
#[test]
fn name_of_object_can_contain_output_of_previous_step() {
    let manifest =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy-${steps.say.outputs.answer}"}});
    let mut world = World::new(spec_with_steps(json!([pod("say"), {"name": "copy", "apply": {"manifest": manifest}}])));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{:#?}", world.status());
    assert_eq!(world.requested_deletions, ["copy-42"]);
}

#[test]
fn step_runs_only_if_its_condition_is_true() {
    for (when, expected) in [
        ("steps.say.outputs.answer == 42", Ok(vec!["say", "next", "last"])),
        ("steps.say.outputs.answer < 42", Ok(vec!["say", "last"])),
        ("steps.say.outputs.word == 'x'", Err("did not return the output `word`; outputs it returned: answer")),
        ("monitors.web.mean > 0.5", Err("mean")),
    ] {
        let steps = json!([pod("say"), pod_with("next", &json!({"when": when})), pod("last")]);
        let mut spec = spec_with_steps(steps);
        spec["monitors"] = json!([{"name": "web", "http": {"url": "http://web"}}]);
        let mut world = World::new(spec);
        let status = world.run_for(HOUR);
        match expected {
            Ok(steps) => assert_eq!((status.phase, created(&world)), (RunPhase::Succeeded, steps), "{when}"),
            Err(message) => {
                let reason = &status.recent_cycles[0].reason;
                assert!(reason.starts_with("InvalidExpression: work: step next: when: "), "{reason}");
                assert!(reason.contains(message), "{reason}");
            }
        }
    }
}

#[test]
fn phase_and_injection_run_only_in_cycles_that_match_their_condition() {
    let work = json!({"name": "work", "when": "cycle.number % 2 == 0", "steps": [pod("even")]});
    let always = json!({"name": "always", "steps": [pod("each")]});
    let injection = json!({"name": "fault", "phase": "always", "when": "cycle.number == 3", "template": {
        "target": {"apiVersion": "v1", "kind": "Pod"}, "podKill": {},
    }});
    let mut world = World::new(json!({"cycles": 3, "phases": [work, always], "injections": [injection]}));
    assert_eq!(world.run_for(HOUR).cycles.succeeded, 3);
    let started: Vec<_> = world.started_steps.iter().map(|(key, _)| (key.cycle, key.step.as_str())).collect();
    assert_eq!(started, [(1, "each"), (2, "even"), (2, "each"), (3, "each"), (3, "fault")]);
}

#[test]
fn condition_of_parallel_group_applies_to_all_members() {
    for (group, member, expected) in [("true", "true", 2), ("true", "false", 1), ("false", "true", 0)] {
        let members = json!([pod_with("a", &json!({"when": member})), pod("b")]);
        let mut world = World::new(spec_with_steps(json!([{"name": "both", "when": group, "parallel": members}])));
        let phase = if expected == 0 { RunPhase::Inconclusive } else { RunPhase::Succeeded };
        assert_eq!((world.run_for(HOUR).phase, world.created_pods.len()), (phase, expected), "{group} {member}");
    }
}

#[test]
fn phase_continues_after_tolerated_failure() {
    for (tolerated, phase, steps) in
        [(true, RunPhase::Succeeded, vec!["flaky", "next"]), (false, RunPhase::Failed, vec!["flaky"])]
    {
        let flaky = pod_with("flaky", &json!({"continueOnFailure": tolerated}));
        let mut world = World::new(spec_with_steps(json!([flaky, pod("next")]))).behavior("flaky", &[FAILS]);
        assert_eq!((world.run_for(HOUR).phase, created(&world)), (phase, steps));
    }
}

#[test]
fn parallel_group_without_fail_fast_finishes_before_it_fails() {
    for (fail_fast, finished) in [(None, false), (Some(true), false), (Some(false), true)] {
        let group = json!({"name": "both", "failFast": fail_fast, "parallel": [pod("bad"), pod("slow")]});
        let slow = Behavior::Succeeds(TimeDelta::minutes(1));
        let mut world = World::new(spec_with_steps(json!([group, pod("next")])))
            .behavior("both/bad", &[FAILS])
            .behavior("both/slow", &[slow]);
        let start = world.now;
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
        assert_eq!(created(&world), ["both/bad", "both/slow"]);
        assert_eq!(world.now - start >= TimeDelta::minutes(1), finished, "{fail_fast:?}");
        world.check_failure("NonZeroExit: work: step both/bad: exit 1");
    }
}

/// Returns a run with two phases that always run.
fn world_with_finally(first: Behavior) -> World {
    let finally = |name: &str| json!({"name": format!("after-{name}"), "finally": true, "steps": [pod(name)]});
    World::new(json!({
        "cycleTimeout": "1m", "cleanup": [pod("tidy")],
        "phases": [
            {"name": "work", "steps": [pod("first")]}, {"name": "more", "steps": [pod("second")]},
            finally("restore"), finally("report"),
        ],
    }))
    .behavior("first", &[first])
    .behavior("restore", &[FAILS])
}

#[test]
fn finally_runs_after_success_failure_and_timeout() {
    for (first, expected, reason) in [
        (SUCCEEDS, vec!["first", "second", "restore", "report", "tidy"], "NonZeroExit: after-restore: step restore"),
        (FAILS, vec!["first", "restore", "report", "tidy"], "NonZeroExit: work: step first"),
        (Behavior::Runs, vec!["first", "restore", "report", "tidy"], "Timeout: work: the cycle did not finish"),
    ] {
        let mut world = world_with_finally(first);
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
        assert_eq!(created(&world), expected);
        world.check_failure(reason);
    }
}

#[test]
fn finally_runs_after_abort_and_deletion() {
    type Interruption = fn(&mut World);
    let interruptions: [Interruption; 2] = [|world| world.edit(json!({"abort": true})), World::delete];
    for interrupt in interruptions {
        let mut world = world_with_finally(Behavior::Runs);
        world.advance_seconds(5);
        interrupt(&mut world);
        world.run_for(HOUR);
        assert_eq!(created(&world), ["first", "restore", "report", "tidy"]);
    }
}

#[test]
fn deleted_run_causes_no_further_faults() {
    let fault = json!({"patch": {"patch": {"data": {"a": "b"}}}, "duration": "1m"});
    let restore = json!([{"name": "fault", "inject": {"template": fault}}, pod("restore")]);
    let mut world = World::new(json!({"phases": [
        {"name": "work", "steps": [pod("work")]}, {"name": "after", "finally": true, "steps": restore},
    ]}))
    .behavior("work", &[Behavior::Runs]);
    world.advance_seconds(5);
    world.delete();
    world.run_for(HOUR);
    assert!(world.started_steps.iter().all(|(key, _)| key.step != "fault"));
    assert_eq!(created(&world), ["work", "restore"]);
}

#[test]
fn one_decision_evaluates_few_conditions() {
    let check =
        |number: usize| json!({"name": format!("s{number}"), "assert": {"conditions": [{"expression": "true"}]}});
    let checks: Vec<_> = (0..100).map(check).collect();
    let mut world = World::new(spec_with_steps(json!([{"name": "all", "parallel": checks}])));
    let mut most = 0;
    while !world.status().phase.is_final() {
        let finished = |world: &World| {
            let section = world.status().current_section;
            let steps = section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
            steps.filter(|step| step.state.is_final()).count()
        };
        let before = finished(&world);
        world.reconcile();
        most = most.max(finished(&world).saturating_sub(before));
    }
    assert_eq!(world.status().phase, RunPhase::Succeeded);
    assert!((1..=16).contains(&most), "{most} conditions with their messages");
}

#[test]
fn finally_has_its_own_time_limit() {
    let mut world = world_with_finally(Behavior::Runs).behavior("restore", &[Behavior::Runs]);
    let start = world.now;
    world.run_for(HOUR);
    let minutes = (world.now - start).num_minutes();
    assert!((11..=12).contains(&minutes), "1m for the cycle and 10m for finally, not {minutes}m");
    assert_eq!(created(&world), ["first", "restore", "tidy"]);
}

#[test]
fn assertion_fails_with_its_message() {
    let assert = |expression: &str| {
        let conditions =
            json!([{"expression": "true"}, {"expression": expression, "message": "got ${steps.say.outputs.answer}"}]);
        World::new(spec_with_steps(json!([pod("say"), {"name": "check", "assert": {"conditions": conditions}}])))
    };
    let mut world = assert("steps.say.outputs.answer == 42");
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    let mut world = assert("steps.say.outputs.answer == 41");
    world.run_for(HOUR);
    world.check_failure("AssertionFailed: work: step check: got 42");
}

#[test]
fn condition_in_finally_can_read_phase_that_never_started() {
    let finally = json!({"name": "restore", "finally": true, "steps": [
        pod_with("undo", &json!({"when": "steps.second.state == 'Succeeded' || phases.more.outcome == 'Failed'"})),
        pod_with("always", &json!({"when": "phases.work.outcome == 'Failed'"})),
    ]});
    let work = |name: &str, step: &str| json!({"name": name, "steps": [pod(step)]});
    let mut world = World::new(json!({"phases": [work("work", "first"), work("more", "second"), finally]}))
        .behavior("first", &[FAILS]);
    world.run_for(HOUR);
    assert_eq!(created(&world), ["first", "always"]);
    world.check_failure("NonZeroExit: work: step first");
}

/// The operator has no observation of a step that it executes itself.
#[test]
fn timeout_applies_to_sleep_after_restart() {
    let mut world = World::new(spec_with_steps(json!([{"name": "s", "sleep": {"duration": "1h"}}])));
    world.edit(json!({"cycleTimeout": "1m"}));
    world.settle();
    let start = world.now;
    world.restarted_at = Some(start + TimeDelta::seconds(5));
    world.step_observations.insert(world.live_step(), StepObservation::Searching);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert_eq!((world.now - start).num_minutes(), 1);
}

#[test]
fn new_rerun_token_aborts_active_attempt() {
    let phases = |name: &str| phases(&[(name, &["say"])]);
    for new_phases in [phases("work"), phases("other")] {
        let mut world = World::new(json!({"cycles": 5})).behavior("say", &[Behavior::Runs, SUCCEEDS]);
        world.advance_seconds(5);
        world.edit(json!({"rerunToken": "2", "phases": new_phases}));
        let status = world.run_for(HOUR);
        assert_eq!((status.phase, status.attempt, status.cycles.succeeded), (RunPhase::Succeeded, 2, 5));
        assert_eq!(world.outcomes[&(1, 1)], Outcome::Inconclusive, "the cycle of the first attempt was interrupted");
        assert!(!world.outcomes.contains_key(&(1, 2)));
    }
}

#[test]
fn active_attempt_ends_with_its_own_finally_and_cleanup() {
    let spec = |version: &str| {
        json!({"cleanup": [pod(&format!("tidy-{version}"))], "phases": [
            {"name": "work", "steps": [pod("say")]},
            {"name": "restore", "finally": true, "steps": [pod(&format!("undo-{version}"))]},
        ]})
    };
    for token in [None, Some("2")] {
        let mut world = World::new(spec("old")).behavior("say", &[Behavior::Runs, SUCCEEDS]);
        world.advance_seconds(5);
        let mut new = spec("new");
        new["rerunToken"] = json!(token);
        world.edit_while_active(new);
        let status = world.run_for(HOUR);
        assert_eq!(created(&world)[..3], ["say", "undo-old", "tidy-old"]);
        if token.is_none() {
            assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "SpecChanged"));
        } else {
            assert_eq!((world.run_for(HOUR).phase, world.status().attempt), (RunPhase::Succeeded, 2));
            assert_eq!(created(&world)[3..], ["say", "undo-new", "tidy-new"]);
        }
    }
}

/// These steps finish in the decision that starts them.
#[test]
fn conditions_read_results_of_steps_that_finish_at_once() {
    let check = |name: &str, condition: &str| json!({"name": name, "continueOnFailure": true, "assert": {"conditions": [{"expression": condition}]}});
    let mut world = World::new(spec_with_steps(json!([
        check("a", "false"),
        pod_with("b", &json!({"when": "steps.a.state == 'Failed'"})),
        pod_with("c", &json!({"when": "steps.a.state != 'Failed'"})),
        check("d", "steps.c.state == 'Skipped'"),
        pod_with("e", &json!({"when": "steps.d.state == 'Succeeded'"})),
    ])));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(created(&world), ["b", "e"]);
}

#[test]
fn cycle_whose_steps_were_all_skipped_is_inconclusive() {
    let work = json!({"name": "work", "when": "cycle.number == 2", "steps": [pod("say")]});
    let finally = json!({"name": "collect", "finally": true, "steps": [pod("logs")]});
    let mut world = World::new(
        json!({"cycles": 3, "phases": [work, finally], "setup": [pod_with("up", &json!({"when": "false"}))]}),
    );
    let status = world.run_for(HOUR);
    let counts = &status.cycles;
    assert_eq!((counts.succeeded, counts.failed, counts.inconclusive), (1, 0, 2));
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Inconclusive, "Inconclusive"));
    world.check_failure("AllStepsSkipped: the steps that test the system were skipped");
}

#[test]
fn background_step_next_to_skipped_steps_tests_nothing() {
    let steps = [pod_with("load", &json!({"background": true})), pod_with("say", &json!({"when": "false"}))];
    let spec = json!({"cycles": 1, "phases": [{"name": "work", "steps": steps}]});
    let mut world = World::new(spec).behavior("load", &[Behavior::Runs]);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Inconclusive);
    world.check_failure("AllStepsSkipped: the steps that test the system were skipped");
}

#[test]
fn run_fails_at_its_active_deadline() {
    for (policy, minutes) in [("Include", 0), ("Exclude", 10)] {
        let mut spec = spec_with_pod("say", json!({"timeout": "10h"}));
        spec["activeDeadline"] = json!("10m");
        spec["suspendedTimePolicy"] = json!(policy);
        spec["cleanup"] = json!([pod("tidy")]);
        let mut world = World::new(spec).behavior("say", &[Behavior::Runs]);
        world.settle();
        world.edit(json!({"suspend": true}));
        world.settle();
        world.now += HOUR;
        world.edit(json!({"suspend": false}));
        let start = world.now;
        let status = world.run_for(HOUR);
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "DeadlineExceeded"), "{status:#?}");
        assert_eq!(created(&world), ["say", "tidy"]);
        assert_eq!((world.now - start).num_minutes(), minutes, "{policy}");
    }
}

#[test]
fn assertions_that_wait_for_retry_delay_no_others() {
    let conditions = vec![json!({"expression": "false"}); 16];
    let check = |name: &str| json!({"name": name, "retry": {"limit": 1, "backoff": "1m"}, "assert": {"conditions": conditions}});
    let group = json!({"name": "all", "failFast": false, "parallel": [check("a"), check("b"), check("c")]});
    let mut world = World::new(spec_with_steps(json!([group])));
    let start = world.now;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert_eq!(world.now - start, TimeDelta::minutes(1));
}

#[test]
fn downtime_of_operator_does_not_skip_cleanup_or_finally() {
    let undo = json!([{"name": "pause", "sleep": {"duration": "40s"}}, {"name": "undo", "sleep": {"duration": "1s"}}]);
    let work = json!({"name": "work", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]});
    for fields in [
        json!({"phases": [work], "cleanup": undo, "cleanupTimeout": "1m"}),
        json!({"phases": [work, {"name": "undo", "finally": true, "timeout": "50s", "steps": undo}], "cleanupTimeout": "1m"}),
    ] {
        let mut world = World::new(world::merge(json!({"cycles": 1}), fields));
        world.advance_seconds(10);
        assert_eq!(world.step("pause").state, StepState::Active);
        world.now += TimeDelta::hours(1);
        world.restarted_at = Some(world.now);
        let status = world.run_for(TimeDelta::hours(1));
        assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
    }
}

#[test]
fn first_failure_decides_although_its_group_is_interrupted() {
    let group = json!({"name": "g", "failFast": false, "parallel": [pod("fails"), pod("hangs")]});
    for interruption in [json!({"abort": true}), json!({})] {
        let spec = json!({"phases": [{"name": "p", "timeout": "1m", "steps": [group]}]});
        let mut world = World::new(spec).behavior("g/fails", &[FAILS]).behavior("g/hangs", &[Behavior::Runs]);
        world.advance_seconds(5);
        world.edit(interruption);
        assert_eq!(world.run_for(HOUR).cycles.failed, 1);
        world.check_failure("NonZeroExit: p: step g/fails");
    }
}

#[test]
fn step_that_failed_during_downtime_fails_aborted_cycle() {
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Fails(TimeDelta::seconds(5), 1)]);
    world.advance_seconds(2);
    world.now += HOUR;
    world.restarted_at = Some(world.now);
    world.step_observations.insert(world.live_step(), StepObservation::Searching);
    world.edit(json!({"abort": true}));
    world.settle();
    world.step_observations.clear();
    assert_eq!(world.run_for(HOUR).cycles.failed, 1);
}

#[test]
fn phase_keeps_failed_attempt_until_its_retry_starts() {
    let phase = json!({"name": "p", "retry": {"limit": 1, "backoff": "1m"}, "steps": [pod("first"), pod("say")]});
    let mut world = World::new(json!({"phases": [phase]})).behavior("say", &[FAILS]);
    world.advance_seconds(10);
    assert_eq!([world.step("first").state, world.step("say").state], [StepState::Succeeded, StepState::Failed]);
    world.edit(json!({"abort": true}));
    assert_eq!(world.run_for(HOUR).cycles.inconclusive, 1);
}

#[test]
fn background_step_must_be_ready_again_before_other_steps_finish() {
    for (backoff, phase) in [("1s", RunPhase::Succeeded), ("1m", RunPhase::Failed)] {
        let load = pod_with("load", &json!({"background": true, "retry": {"limit": 1, "backoff": backoff}}));
        let spec = spec_with_steps(json!([load, {"name": "test", "sleep": {"duration": "15s"}}]));
        let mut world = World::new(spec).behavior("load", &[FAILS, Behavior::Runs]);
        assert_eq!(world.run_for(HOUR).phase, phase, "{backoff}");
    }
}

#[test]
fn late_retry_of_tolerated_background_step_fails_without_delaying_phase() {
    for (backoff, retry) in [("1m", Behavior::Runs), ("1s", Behavior::StaysPending)] {
        let fields = json!({"background": true, "continueOnFailure": true, "retry": {"limit": 3, "backoff": backoff}});
        let test = json!({"name": "test", "sleep": {"duration": "15s"}});
        let work = json!({"name": "work", "steps": [pod_with("load", &fields), test]});
        let spec = json!({"phases": [work, {"name": "later", "steps": [pod("later")]}]});
        let mut world = World::new(spec).behavior("load", &[FAILS, retry]).behavior("later", &[Behavior::Runs]);
        let section = world.advance_seconds(25).current_section.unwrap();
        let (phase, load) = (&section.phases[0], &section.phases[0].steps[0]);
        assert_eq!(phase.outcome, Some(Outcome::Succeeded), "{backoff}");
        assert_eq!((load.state, load.reason.as_str(), load.tolerated), (StepState::Failed, "Unfinished", true));
        assert_eq!(load.previous_attempts.len(), 1);
    }
}

#[test]
fn background_sleep_does_not_delay_phase() {
    let nap = json!({"name": "nap", "background": true, "sleep": {"duration": "1h"}});
    let mut world = World::new(spec_with_steps(json!([nap, {"name": "test", "sleep": {"duration": "5s"}}])));
    world.settle();
    world.step_observations.insert(live_attempts(&world.status()).remove(0).0, StepObservation::Unknown);
    assert_eq!(world.advance_seconds(6).phase, RunPhase::Succeeded);
}

#[test]
fn evicted_background_pod_fails_although_it_was_stopped() {
    for exit_code in [Some(143), None] {
        let spec = spec_with_steps(json!([background("load"), pod("say")]));
        let mut world = World::new(spec).behavior("load", &[Behavior::IgnoresStop]);
        world.advance_seconds(5);
        world.finish_step(world.live_step(), StepResult { exit_code, ..StepResult::transient("Evicted", "drain") });
        world.advance_seconds(1);
        world.check_failure("Evicted: work: step load");
    }
}

#[test]
fn background_step_is_stopped_only_after_its_state_is_known() {
    let spec = spec_with_steps(json!([background("load"), pod("say")]));
    let mut world = World::new(spec).behavior("load", &[Behavior::Runs]);
    world.advance_seconds(2);
    let (key, _) = live_attempts(&world.status()).remove(0);
    world.step_observations.insert(key, StepObservation::Searching);
    world.advance_seconds(10);
    assert_eq!([world.step("load").state, world.step("say").state], [StepState::Active, StepState::Succeeded]);
    world.advance_seconds(10);
    assert_eq!(world.step("load").state, StepState::Stopping);
}

#[test]
fn background_pod_that_disappears_without_exit_code_fails() {
    let spec = spec_with_steps(json!([background("load"), pod("say")]));
    let mut world = World::new(spec).behavior("load", &[Behavior::IgnoresStop]);
    world.advance_seconds(5);
    world.pods.clear();
    world.run_for(HOUR);
    world.check_failure("PodDeleted: work: step load");
}

#[test]
fn timeout_of_terminating_pod_fails_aborted_cycle_unless_it_is_retried() {
    for (when, failed) in [("failure.transient", 1), ("true", 0)] {
        let spec = spec_with_pod("say", json!({"timeout": "2s", "retry": {"limit": 1, "when": when}}));
        let mut world = World::new(spec).behavior("say", &[Behavior::IgnoresStop]);
        world.advance_seconds(10);
        world.edit(json!({"abort": true}));
        assert_eq!(world.run_for(HOUR).cycles.failed, failed, "{when}");
    }
}

#[test]
fn deleted_background_step_fails_cycle_while_it_waits_for_retry() {
    let load = pod_with("load", &json!({"background": true, "retry": {"limit": 1, "backoff": "1m"}}));
    let spec = spec_with_steps(json!([load, {"name": "test", "sleep": {"duration": "15s"}}]));
    let mut world = World::new(spec).behavior("load", &[Behavior::Runs]);
    world.advance_seconds(5);
    world.finish_step(live_attempts(&world.status()).remove(0).0, StepResult::failed("Deleted", "by a client"));
    assert_eq!(world.run_for(HOUR).cycles.failed, 1);
}

#[test]
fn cycle_times_out_while_phase_waits_for_retry() {
    let phase = json!({"name": "p", "retry": {"limit": 1, "backoff": "1m"}, "steps": [pod("say")]});
    let mut world = World::new(json!({"cycleTimeout": "10s", "phases": [phase]})).behavior("say", &[FAILS]);
    assert_eq!(world.advance_seconds(11).cycles.failed, 1);
}

#[test]
fn first_failure_in_group_without_fail_fast_is_cause() {
    let group = json!({"name": "g", "failFast": false, "parallel": [pod("late"), pod("early")]});
    let fails_later = [Behavior::Fails(TimeDelta::seconds(9), 1)];
    for late in ["g/late", "load"] {
        let world = World::new(spec_with_steps(json!([background("load"), group])));
        let world = world.behavior("load", &[Behavior::Runs]).behavior("g/late", &[Behavior::Runs]);
        let mut world = world.behavior(late, &fails_later).behavior("g/early", &[FAILS]);
        world.run_for(HOUR);
        world.check_failure("NonZeroExit: work: step g/early");
    }
}

#[test]
fn timeout_counts_as_failure_before_pod_has_stopped() {
    let early = pod_with("early", &json!({"timeout": "1s"}));
    let group = json!({"name": "g", "failFast": false, "parallel": [pod("late"), early]});
    let world = World::new(spec_with_steps(json!([group]))).behavior("g/early", &[Behavior::IgnoresStop]);
    let mut world = world.behavior("g/late", &[Behavior::Fails(TimeDelta::seconds(20), 1)]);
    world.run_for(HOUR);
    world.check_failure("StopTimeout: work: step g/early");
}
