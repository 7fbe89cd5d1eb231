//! Tests of the cycles and times in which injections of a run start.

use crate::tests::*;
use soak_api::{Duration, RunState, checkpoint::OutputValue};
use soak_plan::run::InjectionTiming;

#[test]
fn injection_starts_in_its_cycles_after_initial_delay() {
    let mut world = World::new(json!({
        "cycles": 5, "phases": [
            {"name": "before", "steps": [{"name": "rest", "sleep": {"duration": "1s"}}]},
            {"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]},
        ],
        "injections": [{"name": "fault", "phase": "work", "cycleInterval": 2, "initialDelay": "4s", "template": {}}],
    }));
    let start = world.now;
    let mut starts = Vec::new();
    while !world.status().phase.is_final() {
        world.settle();
        starts.resize(world.started_steps.len(), (world.now - start).num_seconds());
        if !world.status().phase.is_final() {
            world.advance_time();
        }
    }
    let cycles: Vec<(&str, u32)> = world.started_steps.iter().map(|(key, _)| (key.phase.as_str(), key.cycle)).collect();
    assert_eq!((cycles, starts), (vec![("work", 2), ("work", 4)], vec![10 + 1 + 4, 30 + 1 + 4]));
    assert_eq!(world.status().cycles.succeeded, 5);
    assert_eq!(world.now - start, TimeDelta::seconds(50));
}

#[test]
fn parameter_selects_phase_of_injection() {
    let phase = |name: &str| json!({"name": name, "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]});
    let spec = |value: &str| {
        json!({
            "serviceAccountName": "soak", "cycles": 1, "phases": [phase("first"), phase("second")], "parameters": [{"name": "phase", "value": value}],
            "injections": [{"name": "fault", "phase": "${params.phase}", "template": {}}],
        })
    };
    let parse = |value| soak_plan::Plan::parse(&serde_json::from_value(spec(value)).unwrap());
    let steps: Vec<usize> = parse("second").unwrap().phases.iter().map(|phase| phase.steps.len()).collect();
    assert_eq!(steps, [1, 2]);
    let error = parse("third").unwrap_err().to_string();
    assert_eq!(error, "spec.injections[0].phase: phase third does not exist (available: first, second)");
}

#[test]
fn fault_that_parameters_rule_out_is_not_named_as_untested() {
    let fault = |name: &str, when: &str| json!({"name": name, "when": when, "inject": {"template": {}}});
    let mut spec = spec_with_steps(json!([
        fault("other", "params.fault == 'other'"),
        fault("late", "cycle.number > 1"),
        pod("say")
    ]));
    spec["parameters"] = json!([{"name": "fault", "value": "none"}]);
    let message = World::new(spec).run_for(HOUR).message;
    assert_eq!(message, "1 of 1 cycles succeeded; no cycle has tested these faults: work/late");
}

/// Returns a run whose only injection has just started.
fn start_injection() -> World {
    let mut world = World::new(json!({
        "cycles": 1, "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]}],
        "injections": [{"name": "fault", "phase": "work", "template": {}}],
    }));
    while world.started_steps.is_empty() {
        let decision = world.next_decision();
        world.perform_decision(decision, usize::MAX);
    }
    world
}

#[test]
fn final_message_names_faults_that_were_never_injected() {
    for (is_injected, expected) in [
        (false, "no cycle has tested these faults: work/fault; 1 of 1 cycles succeeded"),
        (true, "1 of 1 cycles succeeded"),
    ] {
        let mut world = start_injection();
        let outputs = is_injected.then(|| ("injectedAt".to_owned(), OutputValue::Text(world.now.to_rfc3339())));
        let result = StepResult { outputs: outputs.into_iter().collect(), ..StepResult::succeeded() };
        world.finish_step(world.started_steps[0].0.clone(), result);
        assert_eq!(world.run_for(HOUR).message, expected);
    }
}

#[test]
fn run_is_inconclusive_if_required_fault_was_never_injected() {
    for (field, value, verdict) in [
        ("cycleInterval", json!(4), RunPhase::Inconclusive),
        ("cycleInterval", json!(5), RunPhase::Succeeded),
        ("when", json!("false"), RunPhase::Succeeded),
        ("probability", json!("0.5"), RunPhase::Succeeded),
        ("template", json!({"onNoTarget": "Wait"}), RunPhase::Inconclusive),
        ("template", json!({"onNoTarget": "Skip"}), RunPhase::Succeeded),
        ("template", json!({"dryRun": true}), RunPhase::Succeeded),
    ] {
        let mut injection = json!({"name": "late", "phase": "work", "initialDelay": "10s", "template": {}});
        injection[field] = value;
        let phase = json!({"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]});
        let status = World::new(json!({"cycles": 4, "phases": [phase], "injections": [injection]})).run_for(HOUR);
        assert_eq!((status.phase, status.cycles.succeeded), (verdict, 4), "{injection}: {}", status.message);
    }
}

#[test]
fn fault_that_is_not_reverted_counts_as_injected() {
    let mut world = start_injection();
    let injected_at = world.now;
    let reverting = soak_plan::StepObservation::Running { since: Some(injected_at), message: String::new() };
    world.step_observations.insert(world.started_steps[0].0.clone(), reverting);
    world.settle();
    assert_eq!(world.step("fault").outputs["injectedAt"], OutputValue::Text(injected_at.to_rfc3339()));
    assert_eq!(world.run_for(HOUR).tested_faults["work/fault"], 1);
}

#[test]
fn injection_probability_is_reproducible_with_seed() {
    let opened = |seed: u64, probability: f64| {
        let gate = InjectionTiming { cycle_interval: 1, probability, initial_delay: Duration::ZERO, interval: None };
        (1..=1_000).filter(|cycle| gate.is_due(seed, *cycle, "fault")).collect::<Vec<u32>>()
    };
    assert_eq!((opened(7, 0.0).len(), opened(7, 1.0).len()), (0, 1_000));
    // Four standard deviations of a binomial distribution with 1,000 draws at a quarter are 55.
    assert!((195..=305).contains(&opened(7, 0.25).len()), "{}", opened(7, 0.25).len());
    assert_eq!(opened(7, 0.25), opened(7, 0.25));
    assert_ne!(opened(7, 0.25), opened(8, 0.25));
}

#[test]
fn stopped_injection_reports_remaining_fault() {
    let mut world = start_injection();
    let key = world.started_steps[0].0.clone();
    let active = soak_plan::StepObservation::Running { since: Some(world.now), message: String::new() };
    world.step_observations.insert(key.clone(), active);
    world.edit(json!({"abort": true}));
    world.settle();
    world.finish_step(key, StepResult::failed("LeftBehind", "immutable"));
    let section = world.next_decision().status.current_section.unwrap();
    assert!(section.phases[0].steps.iter().any(|step| step.reason == "LeftBehind"), "{section:#?}");
    let name = world.status().tracked_objects[0].name.clone();
    assert_eq!(world.next_decision().status.tracked_objects, [], "only the injection has the old values");
    let message = world.run_for(HOUR).message;
    assert!(message.ends_with(&format!("injections whose faults remain: {name}")), "{message}");
}

/// Returns a run that tolerates the failure of its injection.
fn fail_tolerated_injection(reason: &str) -> World {
    let step = json!({"name": "fault", "continueOnFailure": true, "inject": {"template": {}}});
    let mut world = World::new(json!({"phases": [{"name": "work", "steps": [step]}]}));
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    world.blocks_deletions = true;
    world.finish_step(world.live_step(), StepResult::failed(reason, ""));
    world.settle();
    world
}

#[test]
fn run_whose_fault_remains_fails_although_criteria_are_met() {
    for failure in ["LeftBehind", "StopTimeout"] {
        let status = fail_tolerated_injection(failure).run_for(HOUR);
        assert_eq!(status.cycles.succeeded, 1);
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "LeftBehind"), "{failure}");
    }
}

#[test]
fn late_revert_does_not_fail_run() {
    let mut world = fail_tolerated_injection("StopTimeout");
    world.advance_seconds(150);
    assert_eq!(world.status().cycles.succeeded, 1);
    world.blocks_deletions = false;
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

#[test]
fn downtime_does_not_count_as_time_to_delete_object() {
    let mut world = fail_tolerated_injection("StopTimeout");
    let tracked = world.status().tracked_objects;
    world.now += HOUR;
    world.restarted_at = Some(world.now);
    assert_eq!(world.next_decision().status.tracked_objects, tracked);
}

/// Returns the phase of a cycle in which each attempt to create the injection ends with `observation` after 35 seconds.
fn phase_without_injection(duration: &str, observation: &StepObservation) -> soak_api::checkpoint::PhaseStatus {
    let sleep = |name, duration| json!([{"name": name, "sleep": {"duration": duration}}]);
    let mut world = World::new(json!({
        "cycleTimeout": "60s",
        "phases": [{"name": "work", "steps": sleep("a", duration)}, {"name": "end", "finally": true, "steps": sleep("b", "5m")}],
        "injections": [{"name": "fault", "phase": "work", "template": {}}],
    }));
    for _ in 0..200 {
        world.outdated_steps.clear();
        for (key, _) in world::live_attempts(&world.status()).into_iter().filter(|(key, _)| key.step == "fault") {
            let is_known = world.step("fault").started_at < Some(world.now - TimeDelta::seconds(35));
            world.outdated_steps.extend((!is_known).then(|| key.clone()));
            world.step_observations.insert(key, if is_known { observation.clone() } else { StepObservation::Unknown });
        }
        let decision = world.next_decision();
        world.perform_decision(decision, usize::MAX);
        world.now += TimeDelta::seconds(1);
    }
    world.status().current_section.unwrap().phases.remove(0)
}

#[test]
fn injection_that_was_never_created_does_not_succeed() {
    let rejected = StepObservation::Rejected { reason: "QuotaExceeded".into(), message: "exceeded quota".into() };
    for (duration, observation, state) in [
        ("20s", StepObservation::Absent, StepState::Skipped),
        ("50s", StepObservation::Absent, StepState::Failed),
        ("50s", rejected, StepState::Failed),
    ] {
        let phase = phase_without_injection(duration, &observation);
        let fault = phase.steps.iter().find(|step| step.name == "fault").unwrap();
        assert_eq!(fault.state, state, "{phase:#?}");
        assert_eq!(phase.failure.is_some(), state == StepState::Failed, "{phase:#?}");
    }
}

#[test]
fn injection_does_not_start_after_last_step() {
    let mut world = World::new(json!({
        "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}, {"name": "end", "sleep": {"duration": "0s"}}]}],
        "injections": [{"name": "fault", "phase": "work", "initialDelay": "5s", "template": {}}],
    }));
    world.settle();
    world.now += TimeDelta::seconds(20);
    let section = world.next_decision().status.current_section.unwrap();
    assert_eq!(section.phases[0].steps[2].attempt, 0, "{section:#?}");
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Inconclusive);
}

#[test]
fn run_does_not_end_early_before_its_fault_is_due() {
    let mut world = World::new(json!({
        "cycles": 4, "criteria": {"minSuccessRate": "0.5", "earlyStop": "WhenSettled"},
        "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]}],
        "injections": [{"name": "fault", "phase": "work", "cycleInterval": 4, "template": {}}],
    }));
    assert_eq!(world.run_for(HOUR).cycles.completed, 4);
}

#[test]
fn success_rate_does_not_hide_fault_without_effect() {
    let mut world = World::new(json!({
        "cycles": 2, "criteria": {"minSuccessRate": "0.5"},
        "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "9s"}}]}],
        "injections": [{"name": "fault", "phase": "work", "cycleInterval": 2, "template": {}}],
    }));
    world.settle();
    world.now += TimeDelta::seconds(9);
    while world.started_steps.is_empty() {
        let decision = world.next_decision();
        world.perform_decision(decision, usize::MAX);
    }
    let outputs =
        serde_json::from_value(json!({"injectedAt": world.now, "activeSeconds": 3, "hadEffect": false})).unwrap();
    world.finish_step(world.started_steps[0].0.clone(), StepResult { outputs, ..StepResult::succeeded() });
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.cycles.succeeded), (RunPhase::Inconclusive, 1), "{}", status.message);
}

#[test]
fn step_that_started_without_injecting_its_fault_makes_run_inconclusive() {
    let steps = json!([{"name": "fault", "when": "true", "inject": {"template": {}}}]);
    let status = World::new(spec_with_steps(steps)).run_for(HOUR);
    assert_eq!((status.phase, status.tested_faults["work/fault"]), (RunPhase::Inconclusive, 0));
}

#[test]
fn status_shows_abort_while_operator_searches_for_injection() {
    let mut world = start_injection();
    world.step_observations.insert(world.started_steps[0].0.clone(), StepObservation::Searching);
    world.now += TimeDelta::seconds(1);
    world.restarted_at = Some(world.now);
    world.edit(json!({"abort": true}));
    let phase = world.next_decision().status.current_section.unwrap().phases.remove(0);
    assert_eq!((phase.steps[1].state, phase.must_stop), (StepState::Active, true));
}

#[test]
fn fault_delayed_past_last_step_is_untested() {
    for (seconds, is_confirmed, verdict) in
        [(1, true, RunPhase::Succeeded), (12, true, RunPhase::Inconclusive), (1, false, RunPhase::Inconclusive)]
    {
        let mut world = start_injection();
        let (key, injected_at) = (world.started_steps[0].0.clone(), world.now + TimeDelta::seconds(seconds));
        for (delay, since) in [(9, None), (3, is_confirmed.then_some(injected_at))] {
            world.step_observations.insert(key.clone(), StepObservation::Running { since, message: String::new() });
            world.advance_seconds(delay);
        }
        let outputs = serde_json::from_value(json!({"injectedAt": injected_at, "revertedAt": world.now})).unwrap();
        world.finish_step(key, StepResult { outputs, ..StepResult::succeeded() });
        assert_eq!(world.run_for(HOUR).phase, verdict, "{seconds} {is_confirmed}");
    }
}

#[test]
fn fault_that_ends_before_next_step_is_untested() {
    for (end, expected_reason, verdict) in
        [("revertedAt", "NoOverlap", RunPhase::Inconclusive), ("other", "", RunPhase::Succeeded)]
    {
        let sleep = |name| json!({"name": name, "sleep": {"duration": "9s"}});
        let fault = json!({"name": "fault", "background": true, "readyCondition": "false", "inject": {"template": {}}});
        let phases = json!([{"name": "work", "steps": [fault, sleep("a")]}, {"name": "end", "steps": [sleep("b")]}]);
        let mut world = World::new(json!({"phases": phases}));
        while world.started_steps.is_empty() {
            let decision = world.next_decision();
            world.perform_decision(decision, usize::MAX);
        }
        let outputs = serde_json::from_value(json!({"injectedAt": world.now, end: world.now})).unwrap();
        world.now += TimeDelta::seconds(2);
        world.finish_step(world.started_steps[0].0.clone(), StepResult { outputs, ..StepResult::succeeded() });
        world.settle();
        let section = world.advance_seconds(10).current_section.unwrap();
        assert_eq!(section.phases[0].steps[0].reason, expected_reason);
        assert_eq!(world.run_for(HOUR).phase, verdict);
    }
}

/// Returns the final status of a run whose fault is active for one second. The second step takes `delay` seconds.
fn run_with_brief_fault(steps: Value, delay: i64) -> RunState {
    let mut world = World::new(spec_with_steps(steps));
    for index in 0..2 {
        while world.started_steps.len() <= index {
            let decision = world.next_decision();
            world.perform_decision(decision, usize::MAX);
        }
        let outputs = json!({"injectedAt": world.now, "revertedAt": world.now + TimeDelta::seconds(1)});
        let outputs = serde_json::from_value(outputs).unwrap();
        if index > 0 {
            world.now += TimeDelta::seconds(delay);
        }
        let result = StepResult { outputs, ..StepResult::succeeded() };
        world.finish_step(world.started_steps[index].0.clone(), result);
    }
    world.run_for(HOUR)
}

#[test]
fn earlier_or_delayed_step_does_not_test_fault() {
    let fault = json!({"name": "fault", "background": true, "inject": {"template": {}}});
    let step = json!({"name": "a", "delete": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}}});
    assert_eq!(run_with_brief_fault(json!([fault, step]), 2).phase, RunPhase::Succeeded);
    for status in [run_with_brief_fault(json!([step, fault]), 0), run_with_brief_fault(json!([fault, step]), 9)] {
        assert_eq!(status.phase, RunPhase::Inconclusive);
        assert!(status.message.contains("in 1 of 1 cycles, a fault overlapped no step"), "{}", status.message);
    }
}
