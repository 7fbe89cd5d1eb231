//! Tests of verdicts and early stops.

use crate::tests::*;

/// Returns a run whose first cycles fail.
fn world(spec: Value, failing: usize) -> World {
    World::new(spec).behavior("say", &[vec![FAILS; failing], vec![SUCCEEDS]].concat())
}

#[test]
fn verdict_follows_criteria() {
    for (criteria, failing, phase, reason) in [
        (json!({}), 0, RunPhase::Succeeded, "CriteriaMet"),
        (json!({}), 1, RunPhase::Failed, "CriteriaNotMet"),
        (json!({"minSuccessRate": "0.9"}), 1, RunPhase::Succeeded, "CriteriaMet"),
        (json!({"minSuccessRate": "0.9"}), 2, RunPhase::Failed, "CriteriaNotMet"),
        (json!({"minSuccessRate": "0.9", "confidence": "0.95"}), 0, RunPhase::Inconclusive, "Inconclusive"),
        (json!({"minSuccessRate": "0.3", "confidence": "0.95"}), 0, RunPhase::Succeeded, "CriteriaMet"),
        (json!({"minSuccessRate": "0.9", "confidence": "0.95"}), 9, RunPhase::Failed, "CriteriaNotMet"),
    ] {
        let status = world(json!({"cycles": 10, "criteria": criteria}), failing).run_for(HOUR);
        let actual = (status.phase, status.reason.as_str());
        assert_eq!(actual, (phase, reason), "{criteria} with {failing} failures: {}", status.message);
    }
}

#[test]
fn run_ends_early_when_verdict_is_settled() {
    for (criteria, failing, reason, cycles) in [
        (json!({"earlyStop": "WhenSettled", "minSuccessRate": "0.9"}), 0, "CriteriaMet", 90),
        (json!({"earlyStop": "WhenSettled", "minSuccessRate": "0.9"}), 100, "CriteriaNotMet", 11),
        (json!({"earlyStop": "WhenSettled"}), 1, "CriteriaNotMet", 1),
        (json!({"earlyStop": "WhenSettled"}), 0, "CriteriaMet", 100),
        (json!({"earlyStop": "WhenSettled", "minSuccessRate": "0.5", "confidence": "0.95"}), 0, "CriteriaMet", 69),
        (json!({"earlyStop": "Sequential", "minSuccessRate": "0.8", "confidence": "0.95"}), 0, "CriteriaMet", 57),
        (json!({"earlyStop": "Sequential", "minSuccessRate": "0.9", "confidence": "0.95"}), 100, "CriteriaNotMet", 11),
        (json!({"earlyStop": "Sequential", "minSuccessRate": "0.99", "confidence": "0.95"}), 0, "Inconclusive", 100),
    ] {
        let status = world(json!({"cycles": 100, "criteria": criteria}), failing).run_for(HOUR);
        let actual = (status.reason.as_str(), status.cycles.completed);
        assert_eq!(actual, (reason, cycles), "{criteria} with {failing} failures: {}", status.message);
        assert_eq!(status.message.contains("ended early"), cycles < 100, "{}", status.message);
    }
}

#[test]
fn verdict_includes_rate_without_transient_failures() {
    let spec = json!({
        "cycles": 10, "criteria": {"minSuccessRate": "0.5", "confidence": "0.95"},
        "failureRules": [{"when": "failure.exitCode == 1", "class": "Transient"}],
    });
    let status = world(spec, 1).run_for(HOUR);
    assert!(status.message.contains("without 1 transient"), "{}", status.message);
}

#[test]
fn early_stop_requires_other_criteria() {
    for (spec, field) in [
        (json!({"criteria": {"earlyStop": "Sequential", "confidence": "0.9"}}), "minSuccessRate"),
        (json!({"criteria": {"earlyStop": "Sequential", "minSuccessRate": "0.9"}}), "confidence"),
        (
            json!({"criteria": {"earlyStop": "WhenSettled", "minSuccessRate": "0.9"}, "cycles": null, "duration": "1h"}),
            "spec.cycles",
        ),
    ] {
        let status = World::new(spec).run_for(HOUR);
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InvalidSpec"));
        let message = status.message;
        assert!(message.contains("spec.criteria.earlyStop") && message.contains(field), "{message}");
    }
}

#[test]
fn failed_verdict_names_latest_failure() {
    let mut world = World::new(json!({"cycles": 3})).behavior("say", &[SUCCEEDS, FAILS, SUCCEEDS]);
    let message = world.run_for(HOUR).message;
    let expected = "2 of 3 cycles succeeded; all cycles must succeed; cycle 2: NonZeroExit: ";
    assert!(message.starts_with(expected), "{message}");
}

#[test]
fn verdict_blames_system_only_if_it_caused_failure() {
    let spec = json!({"cycles": 3, "failureRules": [{"when": "failure.exitCode == 1", "class": "Infrastructure"}]});
    for (last, reason) in
        [(SUCCEEDS, "InfrastructureError"), (Behavior::Fails(TimeDelta::seconds(2), 2), "CriteriaNotMet")]
    {
        let status = World::new(spec.clone()).behavior("say", &[SUCCEEDS, FAILS, last]).run_for(HOUR);
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, reason));
    }
}

#[test]
fn verdict_and_cycle_have_typed_causes() {
    use soak_api::checkpoint::Cause;
    let status = world(json!({"cycles": 2}), 1).run_for(HOUR);
    let cause = *status.last_failed_cycle().unwrap().failure.clone().unwrap().cause;
    assert_eq!(cause, Cause::Step { phase: "work".into(), step: "say".into() });
    assert_eq!(status.cause(), cause);

    let checks =
        json!([{"name": "none", "metric": "cycles", "statistic": "FailureRate", "max": "0%", "minSamples": 1}]);
    let status = world(json!({"cycles": 2, "criteria": {"minSuccessRate": "0.5", "checks": checks}}), 1).run_for(HOUR);
    assert_eq!(status.cause(), Cause::Check { check: "none".into() }, "{}", status.message);
}

#[test]
fn retention_keeps_first_and_latest_failures() {
    for (limit, skipped, kept) in [
        (12, 0, vec![1, 2, 3, 4, 5, 14, 15, 16, 17, 18, 19, 20]),
        (4, 0, vec![1, 2, 19, 20]),
        (4, 6, vec![7, 8, 19, 20]),
        (4, 20, vec![17, 18, 19, 20]),
        (1, 0, vec![20]),
        (0, 0, vec![]),
    ] {
        let phases = json!([{"name": "work", "when": format!("cycle.number > {skipped}"), "steps": [pod("say")]}]);
        let spec = json!({"cycles": 20, "phases": phases, "results": {"retention": {"failed": limit}}});
        let mut world = world(spec, 20);
        assert_eq!(world.run_for(HOUR).records.failed, kept);
        assert!((1..=20).all(|cycle| world.deleted_records.contains(&cycle) != kept.contains(&cycle)));
    }
}
