//! Tests of default timeouts and of fixed limits.

use super::*;
use soak_api::Duration;

#[test]
fn omitted_timeouts_have_documented_defaults() {
    let spec = json!({"setup": [{"name": "up", "pod": {"image": "x"}}], "cleanup": [{"name": "down", "pod": {"image": "x"}}],
        "phases": [{"name": "work", "steps": [{"name": "say", "pod": {"image": "x"}, "retry": {"limit": 1}}]}]});
    let plan = Plan::parse(&World::new(spec).run.spec).unwrap();
    for (section, seconds) in [(SectionKind::Setup, 1_800), (SectionKind::Cycle, 86_400), (SectionKind::Cleanup, 600)] {
        assert_eq!(plan.section_timeout(section), Duration::from_secs(seconds), "{section:?}");
    }
    let step_plan = plan.step(SectionKind::Cycle, "work", "say").unwrap();
    assert_eq!((step_plan.timeout, step_plan.pending_timeout), (Duration::from_secs(1_800), Duration::from_secs(300)));
    assert_eq!(step_plan.retry.as_ref().unwrap().backoff, Duration::from_secs(1));
    assert!(plan.step(SectionKind::Cycle, "work", "up").is_none(), "the step belongs to another section");
}

#[test]
fn pod_is_stopped_when_it_has_run_for_its_timeout() {
    let spec = spec_with_pod("hang", json!({"timeout": "1m"}));
    for (behavior, seconds, reason) in [
        (Behavior::Runs, 1 + 63 + 1, "Timeout: work: step hang: had not finished after 1m"),
        // The timeout also fails a pod that exits with zero when it is stopped.
        (Behavior::ReturnsOutput(0), 1 + 63 + 1, "Timeout: "),
        (Behavior::IgnoresStop, 1 + 63 + 300, "StopTimeout: "),
    ] {
        let mut world = World::new(spec.clone()).behavior("hang", &[behavior]);
        let start = world.now;
        assert_eq!(world.run_for(DAY).phase, RunPhase::Failed);
        assert_eq!(world.now - start, TimeDelta::seconds(seconds), "{reason}");
        world.check_failure(reason);
    }
}

#[test]
fn pod_that_ran_too_long_while_operator_was_down_is_timed_out() {
    for (seconds, phase) in [(61, RunPhase::Succeeded), (62, RunPhase::Failed)] {
        let mut world = World::new(spec_with_pod("slow", json!({"timeout": "1m"})));
        world.settle();
        let key = world.live_step();
        // The node needed four minutes to pull the image.
        let running = world.now + TimeDelta::minutes(4);
        world.now = running + HOUR;
        let end = StepResult {
            running_at: Some(running),
            finished_at: Some(running + TimeDelta::seconds(seconds)),
            ..StepResult::succeeded()
        };
        world.finish_step(key, end);
        assert_eq!(world.run_for(DAY).phase, phase, "{seconds} s: {:?}", world.status().recent_cycles);
    }
}

#[test]
fn pod_that_ended_in_time_while_operator_was_down_succeeds() {
    let mut spec = spec_with_pod("slow", json!({"timeout": "1m"}));
    (spec["cycleTimeout"], spec["phases"][0]["timeout"]) = (json!("1m"), json!("1m"));
    for seconds in [0, 2] {
        let mut world = World::new(spec.clone()).behavior("slow", &[Behavior::Runs]);
        world.advance_seconds(seconds);
        assert_eq!(world.step("slow").running_at.is_some(), seconds > 0);
        let key = world.live_step();
        let finished_at = Some(world.now + TimeDelta::seconds(30));
        world.now += HOUR;
        world.restarted_at = Some(world.now);
        // A restarted operator makes decisions before its watches have listed the pods.
        world.step_observations.insert(key.clone(), StepObservation::Searching);
        world.settle();
        assert_eq!(world.step("slow").state, StepState::Active);
        world.finish_step(key, StepResult { finished_at, ..StepResult::succeeded() });
        assert_eq!(world.run_for(DAY).phase, RunPhase::Succeeded);
    }
}

#[test]
fn timeouts_wait_for_watches_after_outage_of_api_server() {
    let mut spec = spec_with_pod("slow", json!({"timeout": "1m"}));
    (spec["cycleTimeout"], spec["phases"][0]["timeout"]) = (json!("1m"), json!("1m"));
    let mut world = World::new(spec).behavior("slow", &[Behavior::Runs]);
    world.restarted_at = Some(world.now);
    world.advance_seconds(2);
    let (key, finished_at) = (world.live_step(), Some(world.now));
    world.now += HOUR;
    world.interrupted_at = Some(world.now);
    world.advance_seconds(3);
    assert_eq!(world.step("slow").state, StepState::Active);
    assert_eq!(world.clone().run_for(TimeDelta::seconds(20)).phase, RunPhase::Failed, "the pod is still running");
    world.finish_step(key, StepResult { finished_at, ..StepResult::succeeded() });
    assert_eq!(world.run_for(DAY).phase, RunPhase::Succeeded);
}

/// A background `wait` fails if it is stopped, but its condition can have become true while the operator was down.
#[test]
fn background_step_is_observed_after_restart_before_it_is_stopped() {
    let steps = json!([
        {"name": "background", "background": true, "pod": {"image": "x"}},
        {"name": "nap", "sleep": {"duration": "10s"}},
    ]);
    let mut world = World::new(json!({"phases": [{"name": "work", "steps": steps}]}));
    world = world.behavior("background", &[Behavior::Runs]);
    world.advance_seconds(2);
    let attempts = live_attempts(&world.status());
    let (key, _) = attempts.into_iter().find(|(key, _)| key.step == "background").unwrap();
    world.now += TimeDelta::minutes(1);
    world.restarted_at = Some(world.now);
    world.step_observations.insert(key.clone(), StepObservation::Searching);
    world.settle();
    assert_eq!(world.step("background").state, StepState::Active);
    world.step_observations.insert(key, StepObservation::Finished(StepResult::succeeded()));
    world.run_for(DAY);
    assert_eq!(world.status().phase, RunPhase::Succeeded, "{:?}", world.status().recent_cycles);
}

#[test]
fn wrong_clock_of_a_node_does_not_time_out_its_pod() {
    let spec = spec_with_pod("slow", json!({"timeout": "1m"}));
    for skew in [-10, 10] {
        let mut world = World::new(spec.clone());
        world.settle();
        let key = world.live_step();
        let running = world.now + TimeDelta::minutes(skew);
        let observation = StepObservation::Running { since: Some(running), message: String::new() };
        world.step_observations.insert(key.clone(), observation);
        world.advance_seconds(30);
        assert_eq!(world.step("slow").state, StepState::Active, "{skew}");
        let end = StepResult {
            running_at: Some(running),
            finished_at: Some(running + TimeDelta::seconds(30)),
            ..StepResult::succeeded()
        };
        world.finish_step(key, end);
        assert_eq!(world.run_for(DAY).phase, RunPhase::Succeeded, "{skew}: {:?}", world.status().recent_cycles);
    }
}

#[test]
fn pod_that_finished_in_time_succeeds_although_its_result_arrives_late() {
    for (seconds, phase) in [(30, RunPhase::Succeeded), (90, RunPhase::Failed)] {
        let spec =
            json!({"phases": [{"name": "work", "steps": [{"name": "slow", "pod": {"image": "x"}, "timeout": "1m"}]}]});
        let mut world = World::new(spec);
        world.settle();
        let [(key, _)] = live_attempts(&world.status()).try_into().unwrap();
        let running = world.now;
        let outdated = StepObservation::Running { since: Some(running), message: String::new() };
        world.step_observations.insert(key.clone(), outdated);
        world.advance_seconds(100);
        assert_eq!(world.step("slow").state, StepState::Stopping);
        let end = StepResult {
            running_at: Some(running),
            finished_at: Some(running + TimeDelta::seconds(seconds)),
            ..StepResult::succeeded()
        };
        world.step_observations.insert(key, StepObservation::Finished(end));
        world.run_for(DAY);
        assert_eq!(world.status().phase, phase, "{seconds} s: {:?}", world.status().recent_cycles);
    }
}

/// The kubelet reports the end of a container late, and then blames the deadline with which the operator has stopped the pod.
#[test]
fn pod_that_exited_just_before_its_timeout_succeeds() {
    use RunPhase::{Failed, Succeeded};
    // In the other cases, the container exits with zero because it is stopped.
    for (skew, seconds, phase) in [(0, 60, Succeeded), (0, 63, Failed), (-2, 61, Failed), (-600, 53, Failed)] {
        let mut world = World::new(spec_with_pod("slow", json!({"timeout": "1m"})));
        world.settle();
        let key = world.live_step();
        world.now += TimeDelta::seconds(10);
        let running = world.now + TimeDelta::seconds(skew);
        let outdated = StepObservation::Running { since: Some(running), message: String::new() };
        world.step_observations.insert(key.clone(), outdated);
        world.settle();
        world.advance_seconds(seconds.max(63 + skew));
        assert_eq!(world.step("slow").state, StepState::Stopping);
        let end = StepResult {
            exit_code: Some(0),
            running_at: Some(running),
            finished_at: Some(running + TimeDelta::seconds(seconds)),
            ..StepResult::failed("Timeout", "deadline")
        };
        world.finish_step(key, end);
        assert_eq!(world.run_for(DAY).phase, phase, "{seconds} s with a skew of {skew} s");
    }
}

#[test]
fn step_fails_after_ten_lost_attempts() {
    let mut world = World::new(json!({}));
    let start = world.now;
    while !world.status().phase.is_final() {
        world.settle();
        if world.pods.is_empty() {
            if world.status().phase.is_final() {
                break;
            }
            world.advance_time();
        } else {
            world.pods.clear();
            world.crash();
        }
    }
    assert_eq!(world.created_pods.len(), 11);
    world.check_failure("InfrastructureError: ");
    // The backoff starts with one second after the second attempt.
    assert_eq!(world.now - start, TimeDelta::seconds((0..9).map(|turn| 1 << turn).sum()));
}

#[test]
fn status_keeps_five_attempts_and_backoff_doubles_up_to_five_minutes() {
    let spec = spec_with_pod("say", json!({"retry": {"limit": 20, "backoff": "100s"}}));
    let mut world = World::new(spec).behavior("say", &[FAILS]);
    let mut starts = Vec::new();
    while world.created_pods.len() < 8 {
        world.settle();
        if starts.len() < world.created_pods.len() {
            starts.push(world.now);
        }
        world.advance_time();
    }
    let pauses: Vec<i64> = starts.windows(2).map(|pair| (pair[1] - pair[0]).num_seconds() - 2).collect();
    assert_eq!(pauses[..4], [100, 200, 300, 300]);
    world.settle();
    let past: Vec<u32> = world.step("say").previous_attempts.iter().map(|past| past.attempt).collect();
    assert_eq!(past, [3, 4, 5, 6, 7]);
}

#[test]
fn missing_permission_fails_run_after_five_minutes_and_unavailable_store_after_an_hour() {
    let mut world = World::new(json!({}));
    world.validation = Some(Validation::NotYet { reason: "PermissionDenied".into(), message: "create pods".into() });
    let start = world.now;
    assert_eq!((world.run_for(DAY).phase, world.now - start), (RunPhase::Failed, TimeDelta::minutes(5)));

    let mut world = World::new(json!({}));
    world.store_available = false;
    let start = world.now;
    let status = world.run_for(DAY);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InfrastructureError"), "L1");
    assert_eq!(status.cycles.completed, 0, "a cycle without a record does not count");
    // The cycle takes two seconds. The operator then tries to store its record for one hour, and the summary for another hour.
    assert_eq!(world.now - start, TimeDelta::seconds(2 + 2 * 3_600));
}

#[test]
fn object_that_is_applied_again_counts_once() {
    let items: Vec<String> = (0..soak_api::checkpoint::MAX_TRACKED_OBJECTS).map(|item| format!("m{item}")).collect();
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "${item}"}});
    let mut world = World::new(spec_with_steps(
        json!([{"name": "s", "forEach": {"items": items}, "apply": {"manifest": manifest}}]),
    ));
    world.edit(json!({"cycles": 2}));
    while world.reconcile() {
        for (key, _) in live_attempts(&world.status()) {
            world.finish_step(key, StepResult::succeeded());
        }
    }
    assert_eq!(world.status().cycles.succeeded, 2);
}

#[test]
fn object_that_step_has_deleted_does_not_count() {
    let name = "m${cycle.number}";
    let apply = |name| json!({"manifest": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}});
    for (deleted, succeeded) in [(name, 70), ("other", 63)] {
        let mut world = World::new(spec_with_steps(json!([
            {"name": "create", "apply": apply(name)},
            {"name": "delete", "delete": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": deleted}}},
        ])));
        world.edit(json!({"cycles": 70, "setup": [{"name": "keep", "apply": apply("kept")}]}));
        while world.reconcile() {
            for (key, _) in live_attempts(&world.status()) {
                world.finish_step(key, StepResult::succeeded());
            }
        }
        assert_eq!(world.status().cycles.succeeded, succeeded);
        assert!(world.deleted_objects.contains(&"v1 ConfigMap ns/kept".to_owned()));
    }
}
