//! Tests of status messages and of the variables of expressions.

use super::*;
use crate::wait_for_template;
use soak_api::names::FINALIZER;
use soak_expr::Expression;
use soak_plan::{ObjectEvent, ObjectEventType, explain_missing_output, run::base_variables, scope};

#[test]
fn position_names_cycle_phase_and_step() {
    let spec = json!({
        "setup": [pod("prepare"), pod("wait")], "cleanup": [pod("tidy")], "phases": [{"name": "work", "steps": [
            {"name": "first", "pod": {"image": "x"}, "retry": {"limit": 1, "backoff": "10s"}}, pod("second"),
        ]}],
    });
    let mut world = World::new(spec).behavior("first", &[FAILS, SUCCEEDS]);
    for (seconds, position, phase) in [
        (0, "setup/prepare", RunPhase::SettingUp),
        (2, "setup/wait", RunPhase::SettingUp),
        (2, "1 work/first", RunPhase::Running),
        // The step waits for a retry.
        (5, "1 work/first", RunPhase::Running),
        (9, "1 work/second", RunPhase::Running),
        (2, "cleanup/tidy", RunPhase::CleaningUp),
        (2, "", RunPhase::Succeeded),
    ] {
        let status = world.advance_seconds(seconds);
        assert_eq!((status.current_step.as_str(), status.phase), (position, phase));
    }
}

#[test]
fn reconciling_is_true_until_run_starts() {
    let mut world = World::new(json!({}));
    world.validation = None;
    world.settle();
    let reconciling = world.condition("Reconciling");
    assert_eq!((reconciling.status, reconciling.reason.as_str()), (ConditionStatus::True, "Validating"));
    assert_eq!(reconciling.message, "Validating the spec with a server-side dry run");
    let invalid = Validation::Invalid { reason: "InvalidSpec".into(), message: "no such kind".into() };
    for (validation, reason) in [(Validation::Accepted, "Running"), (invalid, "InvalidSpec")] {
        let mut world = world.clone();
        world.validation = Some(validation);
        world.settle();
        let reconciling = world.condition("Reconciling");
        assert_eq!((reconciling.status, reconciling.reason.as_str()), (ConditionStatus::False, reason));
    }
}

#[test]
fn run_attempt_waits_five_minutes_for_missing_template() {
    let message = "SoakTemplate nightly does not exist in namespace ns";
    let missing = ObjectEvent { type_: ObjectEventType::Warning, reason: "NotFound".into(), message: message.into() };
    let wait = |world: &mut World, time: TimeDelta| {
        world.now += time;
        let decision = wait_for_template(&world.run, &missing, world.observe(), world.now);
        world.run.status = Some(decision.status);
        decision.effects
    };
    let mut world = World::new(json!({}));
    assert_eq!(wait(&mut world, TimeDelta::zero()), [Effect::AddFinalizer]);
    world.run.metadata.finalizers = Some(vec![FINALIZER.into()]);
    for attempt in [1, 2] {
        wait(&mut world, TimeDelta::zero());
        wait(&mut world, TimeDelta::minutes(4));
        let status = world.status();
        assert_eq!(
            (status.attempt, status.phase, status.reason.as_str(), status.message.as_str()),
            (attempt, RunPhase::Validating, "NotFound", message)
        );
        assert_eq!(world.condition("Stalled").status, ConditionStatus::True);

        let mut late = world.clone();
        wait(&mut late, TimeDelta::minutes(1));
        assert_eq!((late.status().phase, late.status().reason.as_str()), (RunPhase::Failed, "NotFound"));
        let mut aborted = world.clone();
        aborted.edit(json!({"abort": true}));
        wait(&mut aborted, TimeDelta::zero());
        assert_eq!(aborted.status().phase, RunPhase::Aborted);

        // The template was created.
        let finished = world.run_for(HOUR);
        assert_eq!((finished.phase, finished.attempt), (RunPhase::Succeeded, attempt), "{finished:#?}");
        world.edit(json!({"rerunToken": "again"}));
        world.run.metadata.finalizers = Some(vec![FINALIZER.into()]);
    }
}

#[test]
fn status_between_cycles_shows_progress_and_last_failure() {
    for (cycles, duration, progress) in [(Some(3), None, ["0/3", "1/3", "2/3"]), (None, Some("10h"), ["0", "1", "2"])] {
        let spec = json!({"cycles": cycles, "duration": duration, "cooldown": "1h"});
        let mut world = World::new(spec).behavior("say", &[FAILS, SUCCEEDS]);
        let status = world.advance_seconds(0);
        assert_eq!((status.progress.as_str(), status.success_rate.as_str()), (progress[0], ""));
        assert_eq!(summarize(world.plan(), &status).success_rate, None);
        let status = world.advance_seconds(2);
        assert_eq!((status.phase, status.progress.as_str()), (RunPhase::CoolingDown, progress[1]));
        assert_eq!(status.message, "Cycle 1: NonZeroExit: work: step say: exit 1");
        let status = world.advance_seconds(3_602);
        assert_eq!((status.progress.as_str(), status.message.as_str()), (progress[2], ""));
        assert_eq!(status.success_rate, "0.500 (0.000-1.000)");
    }
}

#[test]
fn expressions_can_use_run_cycle_and_previous_steps() {
    let mut world = World::new(json!({
        "cycles": 2, "seed": 7, "parameters": [{"name": "size", "value": "3"}],
        "clusters": [{"name": "hub"}], "roles": {"primary": "hub"},
        "phases": phases(&[("one", &["say"]), ("two", &["more"])]),
    }));
    let reachable = soak_plan::ClusterObservation { reachable: true, version: Some("v1".into()), ..Default::default() };
    world.clusters.insert("hub".into(), reachable);
    world.advance_seconds(4);
    let status = world.advance_seconds(2);
    assert_eq!(status.current_step, "2 two/more");
    let at_work = scope(world.plan(), &world.run, &status);
    for (source, value) in [
        ("run.namespace + '/' + run.name + '/' + run.uid", json!("ns/run/uid")),
        ("[run.attempt, run.succeeded, run.failed, run.seed]", json!([1, 1, 0, 7])),
        ("run.serviceAccountName", json!("soak")),
        ("cycle.number", json!(2)),
        ("params.size + roles.primary + clusters.hub.version", json!("3hubv1")),
        ("clusters.hub.reachable", json!(true)),
        ("[steps.say.outputs.answer, steps.say.attempt, steps.say.exitCode]", json!([42, 1, 0])),
        ("steps.say.state + phases.one.outcome", json!("SucceededSucceeded")),
        ("[phases.one.attempt, phases.one.durationMilliseconds]", json!([1, 2_000])),
    ] {
        let expression = Expression::parse(source, &base_variables()).unwrap();
        assert_eq!(expression.evaluate(&at_work).unwrap(), value, "{source}");
    }
    let status = world.run_for(HOUR);
    let ended = scope(world.plan(), &world.run, &status);
    let number = Expression::parse("[cycle.number, size(steps)]", &base_variables()).unwrap();
    assert_eq!(number.evaluate(&ended).unwrap(), json!([0, 0]), "no cycle is running");
}

#[test]
fn missing_output_error_lists_returned_outputs() {
    let mut world = World::new(json!({"phases": [
        {"name": "one", "steps": [{"name": "load-test", "pod": {"image": "x"}}, pod("more")]},
    ]}))
    .behavior("more", &[Behavior::Runs]);
    world.advance_seconds(4);
    let scope = scope(world.plan(), &world.run, &world.status()).with("object", json!({"n": 1}));
    let explain = |source: &str| {
        let error = Expression::parse(source, &base_variables().with("object")).unwrap().evaluate(&scope).err()?;
        explain_missing_output(&error, &scope)
    };
    let message = "step load-test did not return the output `errors`; outputs it returned: answer";
    assert_eq!(explain("steps['load-test'].outputs.errors == object.n").as_deref(), Some(message));
    assert_eq!(explain("steps.more.outputs.errors == 0"), None, "the step is still running");
    assert!(explain("steps.prepare.outputs.errors == 0").unwrap().contains("step prepare is not in this section"));
    assert_eq!(explain("object.m == 0"), None, "the object can change");
    assert_eq!(explain("has(steps['load-test'].outputs.errors)"), None);
}

#[test]
fn retry_condition_can_use_cycle_number() {
    let spec = json!({"cycles": 2, "phases": [{"name": "work", "steps": [
        {"name": "say", "pod": {"image": "x"}, "retry": {"limit": 1, "when": "cycle.number == 2"}},
    ]}]});
    let mut world = World::new(spec).behavior("say", &[FAILS]);
    world.run_for(HOUR);
    let made: Vec<(u32, u32)> = world.created_pods.iter().map(|key| (key.cycle, key.attempt)).collect();
    assert_eq!(made, [(1, 1), (2, 1), (2, 2)]);
    assert_eq!(world.warnings, ["CycleFailed", "CycleFailed", "CriteriaNotMet"]);
}

#[test]
fn blocked_run_is_stalled_after_a_minute() {
    let stalled = |world: &World| {
        let condition = world.condition("Stalled");
        (condition.status, condition.reason)
    };
    for (is_quota, reason) in [(true, "QuotaExceeded"), (false, "InfrastructureError")] {
        let mut world = World::new(json!({}));
        (world.quota_exceeded, world.store_available) = (is_quota, is_quota);
        world.advance_seconds(30);
        assert_eq!(stalled(&world).0, ConditionStatus::False, "most outages are short");
        world.advance_seconds(40);
        assert_eq!(stalled(&world), (ConditionStatus::True, reason.into()));
        (world.quota_exceeded, world.store_available) = (false, true);
        world.advance_seconds(60);
        assert_eq!(stalled(&world), (ConditionStatus::False, "CriteriaMet".into()));
    }
}

#[test]
fn active_run_whose_spec_is_lost_can_be_deleted() {
    let (type_, reason, message) = (soak_plan::ObjectEventType::Warning, "NotFound".into(), "no template".into());
    let missing = soak_plan::ObjectEvent { type_, reason, message };
    let mut world = World::new(json!({})).behavior("say", &[Behavior::Runs]);
    world.advance_seconds(2);
    world.delete();
    let decide = |world: &World| crate::wait_for_template(&world.run, &missing, world.observe(), world.now);
    let status = decide(&world).status;
    assert_eq!(status.phase, RunPhase::Failed);
    world.run.status = Some(status);
    assert!(decide(&world).effects.contains(&soak_plan::Effect::RemoveFinalizer), "L3");
}
