//! Tests of step attempts, retries, timeouts, parallel groups and background steps.

use super::{
    world::{merge, pod_name},
    *,
};
use soak_api::{RunState, checkpoint::OutputValue, names::FINALIZER};

#[test]
fn run_succeeds_and_deletes_pod_after_storing_record() {
    let mut world = World::new(json!({}));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Succeeded, "CriteriaMet"), "{status:#?}");
    assert_eq!(status.cycles.succeeded, 1);
    assert_eq!(world.created_pods.len(), 1);
    world.settle();
    assert!(world.pods.is_empty());
    assert_eq!(world.phases, [RunPhase::Validating, RunPhase::Running, RunPhase::CleaningUp, RunPhase::Succeeded]);
}

#[test]
fn validated_run_starts_first_step_in_one_decision() {
    let mut world = World::new(json!({}));
    world.run.metadata.finalizers = Some(vec![FINALIZER.into()]);
    let observations = Observations { validation: Some(Validation::Accepted), ..world.observe() };
    let Decision { status, effects, .. } = world.decide(&observations);
    assert_eq!((status.phase, status.attempt, run_attempt(&world.run)), (RunPhase::Running, 1, 1));
    assert!(effects.iter().any(|effect| matches!(effect, Effect::StartStep(_))), "{effects:?}");
    assert!(!effects.contains(&Effect::Validate));
}

#[test]
fn leftover_containers_are_stopped_only_after_step_has_result() {
    let mut world = World::new(json!({}));
    world.settle();
    let mut observations = world.observe();
    observations.pods[0].has_leftover_containers = true;
    let stops = |decision: Decision| decision.effects.iter().any(|effect| matches!(effect, Effect::StopPod { .. }));
    assert!(!stops(world.decide(&observations)));
    observations.steps.insert(world.created_pods[0].clone(), StepObservation::Finished(StepResult::succeeded()));
    assert!(stops(world.decide(&observations)));
}

#[test]
fn failed_step_is_retried_after_backoff() {
    let spec = spec_with_pod("say", json!({"retry": {"limit": 2, "backoff": "10s"}}));
    let mut world = World::new(spec).behavior("say", &[FAILS, FAILS, SUCCEEDS]);
    let start = world.now;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.created_pods.iter().map(|key| key.attempt).collect::<Vec<_>>(), [1, 2, 3]);
    // Three attempts take two seconds each, with backoffs of 10 and 20 seconds.
    assert_eq!(world.now - start, TimeDelta::seconds(36));
}

#[test]
fn step_is_retried_only_if_condition_is_true() {
    for (code, attempts) in [(99, 2), (1, 1)] {
        let spec = spec_with_pod("say", json!({"retry": {"limit": 1, "when": "failure.transient"}}));
        let mut world = World::new(spec).behavior("say", &[Behavior::Fails(TimeDelta::seconds(2), code)]);
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
        assert_eq!(world.created_pods.len(), attempts, "exit code {code}");
    }
}

#[test]
fn retried_phase_continues_step_attempt_numbers() {
    let spec = json!({"phases": [{"name": "work", "retry": {"limit": 1, "backoff": "5s"}, "steps": [pod("first"), pod("second")]}]});
    let mut world = World::new(spec).behavior("second", &[FAILS, SUCCEEDS]);
    let start = world.now;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.now - start, TimeDelta::seconds(4 + 5 + 4), "the backoff is between the attempts");
    let made: Vec<(&str, u32)> = world.created_pods.iter().map(|key| (key.step.as_str(), key.attempt)).collect();
    assert_eq!(made, [("first", 1), ("second", 1), ("first", 2), ("second", 2)]);
}

#[test]
fn pending_timeout_reports_reason_of_pod() {
    let spec = spec_with_pod("wait", json!({"pendingTimeout": "30s"}));
    let mut world = World::new(spec).behavior("wait", &[Behavior::StaysPending]);
    world.run_for(HOUR);
    world.check_failure("Unschedulable");
}

#[test]
fn step_waits_while_quota_rejects_its_pod() {
    let mut world = World::new(spec_with_pod("say", json!({"pendingTimeout": "10m"})));
    world.quota_exceeded = true;
    let status = world.advance_seconds(300);
    assert_eq!(status.message, "Step say is waiting: exceeded quota: pods");
    assert!((8..16).contains(&world.started_steps.len()), "{} requests", world.started_steps.len());
    assert_eq!((world.step("say").failed_attempts, world.step("say").previous_attempts.len()), (0, 0));
    world.quota_exceeded = false;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

#[test]
fn quota_fails_step_after_pending_timeout() {
    let mut world = World::new(spec_with_pod("say", json!({"pendingTimeout": "10m"})));
    world.quota_exceeded = true;
    let start = world.now;
    world.run_for(HOUR);
    assert_eq!(world.now - start, TimeDelta::minutes(10));
    world.check_failure("QuotaExceeded: work: step say: was not accepted within 10m: exceeded quota");

    let spec = json!({"phases": [{"name": "work", "timeout": "1m", "steps": [pod("say")]}]});
    let mut world = World::new(spec);
    world.quota_exceeded = true;
    world.run_for(HOUR);
    world.check_failure(
        "Timeout: work: phase work did not finish within 1m; step say was still waiting (exceeded quota",
    );
}

#[test]
fn phase_timeout_skips_remaining_steps() {
    let spec = json!({"phases": [{"name": "work", "timeout": "30s", "steps": [pod("hang"), pod("never")]}]});
    let mut world = World::new(spec).behavior("hang", &[Behavior::Runs]);
    world.run_for(HOUR);
    assert_eq!(world.created_pods.len(), 1);
    world.check_failure("Timeout: work: phase work did not finish within 30s; step hang was still running");
}

#[test]
fn timeout_during_downtime_does_not_blame_step() {
    let steps = json!([{"name": "nap", "sleep": {"duration": "10s"}}, pod("next")]);
    let mut world = World::new(json!({"phases": [{"name": "work", "timeout": "30s", "steps": steps}]}));
    world.settle();
    world.now += TimeDelta::minutes(1);
    let observations = soak_plan::Observations { since: Some(world.now), ..world.observe() };
    let status = format!("{:?}", world.decide(&observations).status);
    assert!(status.contains("within 30s; the operator was down or its requests failed"), "{status}");
}

#[test]
fn next_step_does_not_start_while_timed_out_step_is_stopping() {
    for retries in [0, 1] {
        let mut slow = pod("slow");
        (slow["timeout"], slow["retry"]) = (json!("5s"), json!({"limit": retries, "backoff": "1s"}));
        let spec = spec_with_steps(json!([slow, pod("next")]));
        let mut world = World::new(spec).behavior("slow", &[Behavior::Runs, SUCCEEDS]);
        world.run_for(HOUR);
        let started: Vec<&str> = world.created_pods.iter().map(|key| key.step.as_str()).collect();
        assert_eq!(started, if retries == 0 { vec!["slow"] } else { vec!["slow", "slow", "next"] });
    }
}

#[test]
fn background_step_runs_until_phase_ends() {
    let spec = spec_with_steps(json!([background("load"), pod("say")]));
    let mut world = World::new(spec).behavior("load", &[Behavior::Runs]);
    world.settle();
    assert_eq!(world.created_pods.len(), 1, "the next step waits until the background step is running");
    world.advance_time();
    world.settle();
    assert_eq!(world.created_pods.len(), 2);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "a background step that exits after SIGTERM succeeds");
}

#[test]
fn next_step_waits_until_background_step_is_ready() {
    let spec = spec_with_steps(json!([background("server"), pod("client")]));
    let mut world = World::new(spec).behavior("server", &[Behavior::Runs]).behavior("client", &[Behavior::Runs]);
    world.settle();
    let key = world.live_step();
    let since = Some(world.now);
    let unready = StepObservation::NotReady { since, message: "the probe fails".into() };
    world.step_observations.insert(key.clone(), unready.clone());
    world.now += TimeDelta::minutes(4);
    world.settle();
    assert_eq!((world.step("server").running_at, world.step("client").attempt), (since, 0));
    let mut late = world.clone();
    world.step_observations.insert(key.clone(), StepObservation::Running { since, message: String::new() });
    world.settle();
    assert_eq!(world.step("client").attempt, 1);
    // The probe can fail later.
    world.step_observations.insert(key, unready);
    world.now += TimeDelta::minutes(4);
    world.settle();
    assert_eq!(world.step("server").state, StepState::Active);

    late.now += TimeDelta::minutes(1);
    late.reconcile();
    let server = late.step("server");
    assert_eq!(server.message, "was not ready after 5m; last status: the probe fails");
    assert_eq!((server.reason.as_str(), late.step("client").attempt), ("Timeout", 0));
    // The server exits with zero when it is stopped.
    let (key, finished_at) = (late.live_step(), Some(late.now));
    let stopped = StepResult::failed("Timeout", "deadline");
    late.finish_step(key, StepResult { exit_code: Some(0), running_at: since, finished_at, ..stopped });
    assert_eq!(late.run_for(HOUR).phase, RunPhase::Failed);
    assert!(late.created_pods.iter().all(|key| key.step == "server"));
}

#[test]
fn stopped_background_step_returns_outputs() {
    for (code, phase) in [(0, RunPhase::Succeeded), (143, RunPhase::Succeeded), (3, RunPhase::Failed)] {
        let spec = spec_with_steps(json!([background("load"), pod("say")]));
        let mut world = World::new(spec).behavior("load", &[Behavior::ReturnsOutput(code)]);
        let status = world.run_for(HOUR);
        assert_eq!(status.phase, phase, "exit code {code}: {:?}", status.recent_cycles);
        assert!(status.metrics.iter().any(|metric| metric.name == "steps.load.outputs.answer"), "exit code {code}");
    }
}

#[test]
fn failed_background_step_fails_phase_immediately() {
    let mut world = World::new(spec_with_steps(json!([background("load"), pod("hang")])))
        .behavior("load", &[Behavior::Fails(TimeDelta::seconds(5), 3)])
        .behavior("hang", &[Behavior::Runs]);
    let start = world.now;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed);
    assert!(world.now - start < TimeDelta::seconds(10));
}

#[test]
fn steps_of_parallel_group_start_together() {
    let spec = spec_with_steps(json!([{"name": "both", "parallel": [pod("a"), pod("b")]}, pod("after")]));
    let mut world = World::new(spec);
    world.settle();
    assert_eq!(world.created_pods.len(), 2);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.created_pods.len(), 3);
}

#[test]
fn numeric_outputs_and_durations_become_metrics() {
    let mut world = World::new(json!({"cycles": 3}));
    world.run_for(HOUR);
    let metrics = summarize(world.plan(), &world.status()).metrics;
    let metrics: Vec<_> = metrics.iter().map(|(name, sketch)| (name.as_str(), sketch.count(), sketch.mean())).collect();
    let expected = [("cycle", 2.0), ("phases.work", 2.0), ("steps.say.outputs.answer", 42.0)];
    assert_eq!(metrics, expected.map(|(name, mean)| (name, 3, Some(mean))));
}

#[test]
fn lost_attempt_does_not_count_as_retry() {
    let mut world = World::new(json!({}));
    world.settle();
    // The pod is lost, and the operator crashes.
    world.pods.clear();
    world.crash();
    world.settle();
    let step = world.step("say");
    assert_eq!((step.attempt, step.failed_attempts), (2, 0));
    assert_eq!(step.previous_attempts[0].reason, "AttemptLost");
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

#[test]
fn deleted_pod_that_ran_is_not_repeated_after_restart() {
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Runs]);
    world.advance_seconds(3);
    let name = world.pods.keys().next().cloned();
    assert_eq!((world.step("say").running_at.is_some(), world.step("say").pod), (true, name));
    world.pods.clear();
    world.crash();
    world.run_for(HOUR);
    let status = world.status();
    assert_eq!((status.phase, world.created_pods.len()), (RunPhase::Failed, 1));
    assert!(status.recent_cycles[0].reason.starts_with("PodDeleted"), "{}", status.recent_cycles[0].reason);
}

/// A Job with `ttlSecondsAfterFinished` can fail and disappear while the operator is down.
#[test]
fn deleted_workload_is_repeated_only_if_it_never_started() {
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    let step = json!({"name": "s", "resource": {"manifest": manifest, "successCondition": "false"}});
    for (has_started, expected) in [(true, "Deleted"), (false, "AttemptLost")] {
        let mut world = World::new(spec_with_steps(json!([step])));
        while world.started_steps.is_empty() {
            world.reconcile();
        }
        let running = StepObservation::Running { since: has_started.then_some(world.now), message: String::new() };
        let key = world.live_step();
        world.step_observations.insert(key.clone(), running);
        world.settle();
        world.step_observations.insert(key, StepObservation::Absent);
        let status = world.next_decision().status;
        let step = &status.current_section.as_ref().unwrap().phases[0].steps[0];
        assert_eq!(step.previous_attempts.first().map_or(&step.reason, |attempt| &attempt.reason), expected);
    }
}

#[test]
fn attempt_that_was_not_started_in_time_is_not_lost() {
    let mut world = World::new(json!({}));
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    for attempt in 1..=20 {
        let step = world.step("say");
        assert_eq!((step.attempt, step.lost_attempts, step.previous_attempts.len()), (attempt, 0, 0));
        world.step_observations.insert(world.live_step(), StepObservation::NotStarted);
        // The operator stores the intent and is then too slow to create the pod.
        world.reconcile_until_crash(1);
    }
    assert!(world.created_pods.is_empty());
    assert_eq!((world.run_for(HOUR).phase, world.created_pods.len()), (RunPhase::Succeeded, 1));
}

#[test]
fn lost_result_repeats_only_idempotent_steps() {
    let resource = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"});
    let patch = |type_: &str, patch: Value| json!({"patch": {"objectRef": resource, "type": type_, "patch": patch}});
    let http = |method: &str| json!({"http": {"url": "http://x", "method": method}});
    for (mut step, repeats) in [
        (patch("Merge", json!({})), true),
        (patch("Strategic", json!({})), true),
        (patch("JSON", json!([])), false),
        (http("GET"), true),
        (http("DELETE"), true),
        (http("POST"), false),
        (http("PATCH"), false),
    ] {
        for retry in [false, true] {
            step["name"] = json!("change");
            if retry {
                step["retry"] = json!({"limit": 1});
            }
            let mut world = World::new(spec_with_steps(json!([step])));
            // The operator crashes after it has sent the request, and before it stores the result.
            while world.started_steps.is_empty() {
                world.reconcile();
            }
            world.crash();
            let (status, attempts) = (world.run_for(HOUR), world.started_steps.last().unwrap().0.attempt);
            let phase = if repeats || retry { RunPhase::Succeeded } else { RunPhase::Failed };
            assert_eq!((status.phase, attempts), (phase, if repeats || !retry { 1 } else { 2 }), "{step}");
            if phase == RunPhase::Failed {
                world.check_failure("ResultUnknown: ");
            }
        }
    }
}

#[test]
fn unsent_request_is_sent_in_same_attempt() {
    let step = json!({"name": "post", "timeout": "1m", "http": {"url": "http://x", "method": "POST"}});
    let mut world = World::new(spec_with_steps(json!([step])));
    // The operator crashes before it sends the request.
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    let key = world.live_step();
    world.step_observations.insert(key.clone(), StepObservation::Absent);
    assert!(world.next_decision().effects.contains(&Effect::StartStep(key)));
    world.now += TimeDelta::minutes(1);
    let section = world.next_decision().status.current_section.unwrap();
    assert!(section.phases[0].steps[0].message.contains("had not finished after 1m"));
}

#[test]
fn step_stopped_by_failure_of_other_step_does_not_fail() {
    let spec = spec_with_steps(json!([
        background("load"),
        {"name": "both", "parallel": [pod("bad"), pod("good"), {"name": "rest", "sleep": {"duration": "1h"}}]},
        pod("after"),
    ]));
    let mut world = World::new(spec)
        .behavior("load", &[Behavior::ReturnsOutput(0)])
        .behavior("both/good", &[Behavior::ReturnsOutput(3)])
        .behavior("both/bad", &[Behavior::Fails(TimeDelta::seconds(5), 1)]);
    world.store_available = false;
    world.advance_seconds(20);
    for name in ["load", "both/good", "both/rest"] {
        let step = world.step(name);
        assert_eq!((step.state, step.reason.as_str()), (StepState::Stopped, "Stopped"), "{name}");
        assert_eq!(step.message, "NonZeroExit: step both/bad: exit 1", "{name}");
        assert_eq!((step.transient, step.class), (None, None), "{name}");
    }
    assert_eq!(world.step("load").outputs.len(), 1);
    assert_eq!((world.step("both/bad").state, world.step("after").state), (StepState::Failed, StepState::Skipped));
}

#[test]
fn step_waiting_for_retry_is_stopped_with_phase() {
    let spec = json!({"phases": [{"name": "work", "timeout": "10s", "steps": [
        {"name": "say", "pod": {"image": "x"}, "retry": {"limit": 1, "backoff": "1m"}},
    ]}]});
    let mut world = World::new(spec).behavior("say", &[FAILS]);
    world.store_available = false;
    world.advance_seconds(11);
    let step = world.step("say");
    assert_eq!((step.state, step.previous_attempts.len(), step.retry_at), (StepState::Stopped, 1, None));
}

#[test]
fn background_step_failure_during_stop_is_not_retried() {
    let spec = spec_with_steps(json!([
        {"name": "load", "background": true, "retry": {"limit": 3}, "pod": {"image": "x"}}, pod("say"),
    ]));
    for (reason, exit_code) in
        [("OOMKilled", Some(137)), ("InjectionFailed", None), ("NotRecovered", None), ("TargetModified", None)]
    {
        let mut world = World::new(spec.clone()).behavior("load", &[Behavior::Runs]);
        world.settle();
        let key = world.live_step();
        while world.step("load").state != StepState::Stopping {
            world.advance_time();
            world.settle();
        }
        world.finish_step(key, StepResult { exit_code, ..StepResult::failed(reason, "message") });
        assert_eq!(world.run_for(HOUR).phase, RunPhase::Failed, "{reason}");
        world.check_failure(reason);
        assert_eq!(world.created_pods.iter().filter(|key| key.step == "load").count(), 1);
    }
}

#[test]
fn background_wait_fails_if_condition_was_never_true() {
    let wait =
        json!({"objectRef": {"apiVersion": "v1", "kind": "Pod", "name": "x"}, "successCondition": "object != null"});
    let spec = spec_with_steps(json!([{"name": "ready", "background": true, "wait": wait}, pod("say")]));
    let mut world = World::new(spec);
    while world.started_steps.is_empty() {
        world.reconcile();
    }
    let key = world.started_steps[0].0.clone();
    let message = "`object != null` is not true yet".into();
    world.step_observations.insert(key, StepObservation::Running { since: None, message });
    world.run_for(HOUR);
    let reason = &world.status().recent_cycles[0].reason;
    assert!(reason.starts_with("Unfinished: ") && reason.contains("`object != null` is not true yet"), "{reason}");
}

#[test]
fn object_remains_after_timeout_of_its_step() {
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "slow"}});
    for (delete_after, deletions) in [("Run", 1), ("Never", 0)] {
        let resource = json!({"manifest": manifest, "successCondition": "false", "deleteAfter": delete_after});
        let step = json!({"name": "create", "timeout": "1m", "resource": resource});
        let mut world = World::new(merge(spec_with_steps(json!([step])), json!({"cleanup": [pod("look")]})));
        while world.started_steps.is_empty() {
            world.reconcile();
        }
        let key = world.live_step();
        let message = "`false` is not true yet".to_owned();
        world.step_observations.insert(key.clone(), StepObservation::Running { since: None, message });
        world.now += TimeDelta::minutes(1);
        assert!(!world.next_decision().effects.contains(&Effect::StopStep(key)), "this would delete the object");
        while world.created_pods.is_empty() {
            world.settle();
            world.advance_time();
        }
        assert_eq!(world.requested_deletions, [""; 0], "the cleanup can inspect the object");
        world.run_for(HOUR);
        world.check_failure("Timeout: work: step create: had not finished after 1m; last status: `false`");
        assert_eq!(world.requested_deletions.len(), deletions);
    }
}

#[test]
fn object_deleted_by_another_client_fails_the_cycle() {
    let mut world = World::new(json!({}));
    world.settle();
    world.finish_step(world.live_step(), StepResult::transient("Deleted", "the object was deleted"));
    let cycles = world.run_for(HOUR).cycles;
    assert_eq!((cycles.failed, cycles.transient_failures, cycles.inconclusive), (1, 1, 0));
}

#[test]
fn outputs_above_size_limit_fail_step() {
    let text = |bytes: usize| OutputValue::Text("x".repeat(bytes));
    let run = |values: &[OutputValue]| {
        let mut world = World::new(spec_with_steps(json!([{"name": "all", "parallel":
            (0..values.len()).map(|index| pod(&format!("s{index}"))).collect::<Vec<_>>()}])));
        world.store_available = false;
        world.settle();
        for ((key, _), value) in live_attempts(&world.status()).into_iter().zip(values) {
            let outputs = [("x".to_owned(), value.clone())].into();
            world.finish_step(key, StepResult { outputs, ..StepResult::succeeded() });
        }
        world.settle();
        world
    };
    let world = run(&[text(4_000)]);
    assert_eq!(world.step("all/s0").outputs["x"], text(4_000));
    let step = run(&[text(4_096)]).step("all/s0");
    assert_eq!((step.state, step.reason.as_str(), step.outputs.len()), (StepState::Failed, "InvalidOutput", 0));
    assert!(step.message.contains("at most 4096"), "{}", step.message);
    let world = run(&vec![text(4_000); 33]);
    assert_eq!(world.step("all/s31").state, StepState::Succeeded);
    let step = world.step("all/s32");
    assert_eq!((step.state, step.reason.as_str()), (StepState::Failed, "InvalidOutput"));
    assert!(step.message.contains("at most 131072"), "{}", step.message);
}

#[test]
fn cycle_is_counted_after_its_record_is_stored() {
    let mut world = World::new(json!({}));
    world.store_available = false;
    for _ in 0..3 {
        world.settle();
        world.advance_time();
    }
    assert_eq!(world.status().cycles.completed, 0);
    assert_eq!(world.status().current_section.unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(world.pods.len(), 1, "the pod is kept until its log is stored");
    world.store_available = true;
    assert_eq!(world.run_for(HOUR).cycles.succeeded, 1);
}

#[test]
fn outdated_status_does_not_delete_pod_of_live_step() {
    let spec = json!({"cycles": 2, "setup": [pod("prepare")], "cleanup": [pod("tidy")], "phases": [
        {"name": "work", "retry": {"limit": 1, "backoff": "1s"}, "steps": [
            background("load"),
            {"name": "flaky", "retry": {"limit": 1, "backoff": "1s"}, "pod": {"image": "x"}},
        ]},
        {"name": "check", "steps": [pod("look")]},
    ]});
    let behaviors = [FAILS, FAILS, FAILS, SUCCEEDS];
    let mut world = World::new(spec).behavior("flaky", &behaviors).behavior("load", &[Behavior::ReturnsOutput(0)]);
    let (mut past, mut lived): (Vec<RunState>, usize) = (Vec::new(), 0);
    for _ in 0..500 {
        let status = world.status();
        for (key, _) in live_attempts(&status).iter().filter(|(_, state)| *state == StepState::Active) {
            let name = pod_name(key);
            lived += usize::from(world.pods.contains_key(&name));
            for old in &past {
                assert!(
                    !world.pods_deleted_with_status(old).contains(&name),
                    "{key:?} is deleted with the outdated status {old:#?}"
                );
            }
        }
        if past.last() != Some(&status) {
            past.push(status);
        }
        if !world.reconcile() {
            if world.next_event_time(&world.next_decision()).is_none() {
                break;
            }
            world.advance_time();
        }
    }
    assert!(lived > 5 && world.status().phase.is_final(), "{lived} {:?}", world.status().phase);
}

#[test]
fn retried_phase_keeps_previous_step_attempts() {
    let spec = json!({"phases": [{"name": "work", "retry": {"limit": 1, "backoff": "5s"}, "steps": [
        {"name": "say", "pod": {"image": "x"}, "retry": {"limit": 1, "backoff": "1s"}}, pod("after"),
    ]}]});
    let mut world = World::new(spec).behavior("say", &[FAILS, FAILS, SUCCEEDS]);
    while world.created_pods.iter().all(|key| key.step != "after") {
        world.settle();
        world.advance_time();
    }
    let past: Vec<u32> = world.step("say").previous_attempts.iter().map(|past| past.attempt).collect();
    assert_eq!((world.step("say").attempt, past), (3, vec![1, 2]));
}

#[test]
fn late_pod_of_lost_attempt_is_deleted() {
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Runs]);
    world.settle();
    let first = world.pods.clone();
    world.pods.clear();
    world.crash();
    world.settle();
    assert_eq!(world.step("say").attempt, 2);
    // The pod was only observed late.
    world.pods.extend(first.clone());
    world.settle();
    assert_eq!(world.pods.len(), 1);
    assert!(first.keys().all(|name| !world.pods.contains_key(name)));
}

#[test]
fn pods_are_deleted_before_next_cycle() {
    let mut world = World::new(json!({"cycles": 2, "cooldown": "1h"}));
    world.advance_seconds(2);
    assert_eq!(world.status().phase, RunPhase::CoolingDown);
    assert!(world.pods.is_empty());
    let (between, then) = (world.status(), world.now);
    world.now += HOUR;
    world.settle();
    assert_eq!(world.pods.len(), 1);
    world.now = then;
    assert_eq!(world.pods_deleted_with_status(&between), [""; 0], "an outdated status does not delete a newer pod");
}

#[test]
fn retried_phase_has_full_timeout() {
    let spec = json!({"phases": [{"name": "work", "timeout": "30s", "retry": {"limit": 1, "backoff": "5s"}, "steps": [pod("say")]}]});
    let mut world = World::new(spec).behavior("say", &[Behavior::Runs, Behavior::Succeeds(TimeDelta::seconds(20))]);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}

#[test]
fn timeout_of_retried_phase_remains_visible() {
    let spec = json!({"phases": [{"name": "work", "timeout": "30s", "retry": {"limit": 1}, "steps": [pod("say"), pod("after")]}]});
    let mut world = World::new(spec).behavior("say", &[Behavior::Runs, SUCCEEDS]);
    while world.created_pods.iter().all(|key| key.step != "after") {
        world.settle();
        world.advance_time();
    }
    let [earlier] = world.step("say").previous_attempts.try_into().unwrap();
    assert_eq!(earlier.reason, "Timeout");
    assert!(earlier.message.starts_with("phase work did not finish within 30s"), "{}", earlier.message);
}

#[test]
fn step_timeout_reports_last_observation() {
    let mut world = World::new(spec_with_pod("say", json!({"pendingTimeout": "30s"})));
    world.settle();
    let key = world.live_step();
    let pending = |reason: &str| StepObservation::Pending { reason: reason.into(), message: String::new() };
    world.step_observations.insert(key.clone(), pending(""));
    world.now += TimeDelta::seconds(30);
    world.reconcile();
    assert_eq!(world.step("say").reason, "Timeout");
    let mut world = World::new(spec_with_pod("say", json!({"timeout": "30s"})));
    world.settle();
    let running = StepObservation::Running { since: Some(world.now), message: "at 3 of 4".into() };
    world.step_observations.insert(key.clone(), pending("Pulling"));
    world.reconcile();
    world.step_observations.insert(key, running);
    world.now += TimeDelta::seconds(33);
    world.reconcile();
    let step = world.step("say");
    assert_eq!(step.reason, "Timeout");
    assert_eq!(step.message, "had not finished after 30s; last status: at 3 of 4");
}

#[test]
fn storage_error_of_other_record_does_not_end_run() {
    let mut world = World::new(json!({}));
    world.store_available = false;
    world.advance_seconds(2);
    world.now += HOUR;
    for (cycle, ends) in [(1, true), (2, false)] {
        let record = RecordObservation::Failing { message: "no answer".into() };
        let observations = Observations { record, record_section: (SectionKind::Cycle, cycle), ..world.observe() };
        assert_eq!(world.decide(&observations).status.termination.is_some(), ends, "of cycle {cycle}");
    }
}

#[test]
fn storage_of_other_record_does_not_count_cycle() {
    let mut world = World::new(json!({}));
    world.store_available = false;
    world.advance_seconds(2);
    assert!(world.status().current_section.unwrap().outcome.is_some());
    let digest = || "sha256:1".to_owned();
    for record in
        [RecordObservation::Stored { digest: digest() }, RecordObservation::StoredInConfigMap { digest: digest() }]
    {
        for (cycle, counted) in [(1, 1), (2, 0)] {
            let observations =
                Observations { record: record.clone(), record_section: (SectionKind::Cycle, cycle), ..world.observe() };
            let status = world.decide(&observations).status;
            assert_eq!(status.cycles.completed, counted, "{record:?} of cycle {cycle}");
        }
    }
}

#[test]
fn nan_output_is_stored_as_string() {
    let mut world = World::new(json!({}));
    world.settle();
    let outputs = [("none", OutputValue::Number(f64::NAN)), ("half", OutputValue::Number(0.5))];
    let outputs = outputs.map(|(name, value)| (name.to_owned(), value)).into();
    world.finish_step(world.live_step(), StepResult { outputs, ..StepResult::succeeded() });
    world.store_available = false;
    world.settle();
    let outputs = world.step("say").outputs;
    assert_eq!(outputs["none"], OutputValue::Text("NaN".into()));
    assert_eq!(outputs["half"], OutputValue::Number(0.5));
}

#[test]
fn step_without_effect_is_skipped_unless_it_failed() {
    for (end, expected) in [
        (StepResult::succeeded(), StepState::Skipped),
        (StepResult::failed("Aborted", "aborted by a user"), StepState::Failed),
    ] {
        let mut world = World::new(json!({}));
        world.settle();
        let skipped = Some(Box::new(("Aborted".into(), "aborted before it started".into())));
        world.finish_step(world.live_step(), StepResult { skipped, ..end });
        world.store_available = false;
        world.settle();
        assert_eq!((world.step("say").state, &*world.step("say").reason), (expected, "Aborted"));
    }
}

#[test]
fn request_does_not_time_out_while_operator_is_down() {
    let mut world = World::new(spec_with_steps(json!([{"name": "get", "timeout": "5s", "http": {"url": "http://x"}}])));
    while world.started_steps.is_empty() {
        world.reconcile();
    }
    world.now += HOUR / 10;
    world.crash();
    world.restarted_at = Some(world.now);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}

#[test]
fn job_that_exceeded_its_timeout_during_downtime_fails() {
    let job = json!({"spec": {"template": {"spec": {"containers": [{"name": "a", "image": "x"}]}}}});
    let mut world = World::new(spec_with_steps(json!([{"name": "job", "timeout": "15s", "job": job}])));
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    let (running_at, finished_at) = (Some(world.now), Some(world.now + TimeDelta::seconds(23)));
    world.now += TimeDelta::minutes(1);
    world.finish_step(world.live_step(), StepResult { running_at, finished_at, ..StepResult::succeeded() });
    let message = world.run_for(HOUR).message;
    assert!(message.contains("ran for 23 s, longer than its timeout of 15s"), "{message}");
}

#[test]
fn delayed_start_does_not_count_toward_timeouts() {
    let sleep = |duration| json!({"name": "rest", "sleep": {"duration": duration}});
    let late = StepObservation::Finished(StepResult::succeeded());
    for (phase, cycle) in [("20s", "1h"), ("1h", "20s")] {
        for (steps, result, expected) in [
            (json!([pod("work"), sleep("5s")]), &StepObservation::Absent, RunPhase::Succeeded),
            (json!([pod("work"), sleep("5s")]), &late, RunPhase::Succeeded),
            (json!([pod("work"), sleep("25s")]), &late, RunPhase::Failed),
            (json!([{"name": "both", "parallel": [pod("work"), sleep("25s")]}]), &late, RunPhase::Failed),
        ] {
            let phases = json!([{"name": "p", "timeout": phase, "steps": steps}]);
            let mut world = World::new(json!({"cycleTimeout": cycle, "phases": phases}));
            while world.status().current_section.is_none() {
                world.reconcile_until_crash(1);
            }
            let (key, _) = world::live_attempts(&world.status()).remove(0);
            world.step_observations.insert(key.clone(), StepObservation::Unknown);
            for _ in 0..35 {
                world.now += TimeDelta::seconds(1);
                world.run.status = Some(world.next_decision().status);
            }
            assert!(!world.has_outage_in_phase(&world.observe()), "a slow answer is no outage");
            world.step_observations.insert(key, result.clone());
            let status = world.run_for(HOUR);
            assert_eq!(status.phase, expected, "{steps}: {}", status.message);
        }
    }
}

#[test]
fn delay_extends_only_timeout_that_has_not_expired() {
    let wait = json!({"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}, "successCondition": "true"});
    let failed_list = StepObservation::Running { since: None, message: "no response".into() };
    let failed_patch = StepObservation::Pending { reason: soak_api::Reason::None, message: "no response".into() };
    for (step, observation) in [
        (json!({"name": "s", "wait": wait}), failed_list),
        (json!({"name": "s", "inject": {"template": {}}}), failed_patch),
    ] {
        for (other, expected) in [("1s", Outcome::Succeeded), ("25s", Outcome::Failed)] {
            let sleep = |duration| json!({"name": "rest", "sleep": {"duration": duration}});
            let steps = json!([{"name": "both", "parallel": [step, sleep(other)]}, sleep("1s")]);
            let mut world = World::new(json!({"phases": [{"name": "p", "timeout": "20s", "steps": steps}]}));
            while world.status().current_section.is_none() {
                world.reconcile_until_crash(1);
            }
            let (key, _) = world::live_attempts(&world.status()).remove(0);
            world.step_observations.insert(key.clone(), observation.clone());
            world.outdated_steps.push(key.clone());
            for _ in 0..35 {
                world.now += TimeDelta::seconds(1);
                world.run.status = Some(world.next_decision().status);
            }
            world.outdated_steps.clear();
            world.finish_step(key, StepResult::succeeded());
            let status = world.run_for(HOUR);
            assert_eq!(status.recent_cycles[0].outcome, expected, "{steps}: {}", status.message);
        }
    }
}

#[test]
fn background_pod_that_was_killed_before_its_stop_fails() {
    let spec = spec_with_steps(json!([background("load"), {"name": "test", "sleep": {"duration": "20s"}}]));
    let mut world = World::new(spec).behavior("load", &[Behavior::IgnoresStop]);
    let (running_at, finished_at) = (Some(world.now), Some(world.now + TimeDelta::seconds(10)));
    world.advance_seconds(30);
    let killed = StepResult { exit_code: Some(137), running_at, finished_at, ..StepResult::failed("NonZeroExit", "") };
    world.finish_step(world.live_step(), killed);
    world.advance_seconds(1);
    world.check_failure("NonZeroExit: work: step load");
}

#[test]
fn sleep_ends_with_its_condition_or_else_with_its_duration() {
    for (until, expected) in [("elapsedSeconds >= 50", 30..=32), ("elapsedSeconds >= 5", 0..=0), ("false", 60..=60)] {
        let first = json!({"name": "first", "sleep": {"duration": "20s"}});
        let rest = json!({"name": "rest", "sleep": {"duration": "1m", "until": until}});
        let mut world =
            World::new(spec_with_steps(json!([first, rest, {"name": "last", "sleep": {"duration": "1h"}}])));
        world.advance_seconds(120);
        let step = world.step("rest");
        let seconds = (step.finished_at.unwrap() - step.started_at.unwrap()).num_seconds();
        assert!(step.state == StepState::Succeeded && expected.contains(&seconds), "{until}: {seconds}");
    }
}
