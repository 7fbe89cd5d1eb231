//! Tests of checks, coverage conditions, baselines and the effects of faults.

mod misread_input;
mod over_time;

use crate::{
    baseline,
    tests::{
        world::{merge, parse},
        *,
    },
};
use soak_api::{
    RunState,
    checkpoint::BaselineData,
    records::{Environment, SummaryRecord},
};
use soak_expr::Scope;
use soak_plan::monitor::{MonitorError, MonitorObservation, Subject, evaluate};

const OUTPUT: &str = "steps.call.outputs.x";

/// Returns criteria with one check. Its metric defaults to [`OUTPUT`].
fn check(fields: Value) -> Value {
    json!({"checks": [merge(json!({"name": "c", "metric": OUTPUT}), fields)]})
}

fn spec(cycles: u32, criteria: Value) -> Value {
    let mut spec = spec_with_steps(json!([{"name": "call", "http": {"url": "http://shop"}}]));
    (spec["cycles"], spec["criteria"], spec["cooldown"]) = (cycles.into(), criteria, "1m".into());
    spec
}

/// Executes a run whose steps return the given results, by cycle and step.
fn execute_with(mut world: World, result: impl Fn(u32, &str) -> StepResult) -> RunState {
    loop {
        let has_changed = world.reconcile();
        match live_attempts(&world.status()).pop() {
            _ if world.status().phase.is_final() => return world.status(),
            Some((key, _)) => {
                world.now += TimeDelta::seconds(1);
                world.finish_step(key.clone(), result(key.cycle, &key.step));
            }
            None if has_changed => {}
            None => world.advance_time(),
        }
    }
}

fn returning(outputs: Value) -> StepResult {
    StepResult { outputs: serde_json::from_value(outputs).unwrap(), ..StepResult::default() }
}

/// Executes a run whose output `x` is the number of the cycle.
fn execute(cycles: u32, criteria: Value) -> RunState {
    execute_with(World::new(spec(cycles, criteria)), |cycle, _| returning(json!({"x": cycle, "all": 100})))
}

#[track_caller]
fn expect(status: &RunState, phase: RunPhase, part: &str) {
    let message = &status.check_results().first().unwrap_or_else(|| panic!("{}", status.message)).status.message;
    assert!(status.phase == phase && message.contains(part), "{:?}: {message}", status.phase);
}

#[test]
fn checks_decide_verdict() {
    use RunPhase::{Failed, Inconclusive, Succeeded};
    for (fields, phase, part) in [
        (json!({"statistic": "Max", "max": 12}), Succeeded, "is 12 (12 samples); must be at most 12"),
        (json!({"statistic": "Max", "max": 11.5}), Failed, "Maximum of steps.call.outputs.x is 12"),
        (json!({"statistic": "Min", "min": "2"}), Failed, "must be at least 2"),
        (json!({"statistic": "Mean", "min": 6, "max": 7}), Succeeded, "is 6.5 ("),
        (json!({"statistic": "Sum", "max": "1k"}), Succeeded, "is 78 "),
        (json!({"statistic": "P90", "max": 10}), Failed, "P90 of"),
        (json!({"statistic": "P99", "max": 100}), Inconclusive, "it has 12 of 100 required samples"),
        (json!({"statistic": "Ratio", "per": "steps.call.outputs.all", "max": "6.5%"}), Succeeded, "is 6.5 % ("),
        (json!({"statistic": "Ratio", "per": "phases.work", "min": 7}), Failed, "to phases.work is 6.5 ("),
        (json!({"statistic": "GrowthPerHour", "max": 0}), Failed, "is 59 ("),
        (json!({"statistic": "Max", "metric": "phases.*", "max": "900ms"}), Failed, "phases.work is 1 s"),
        (json!({"statistic": "Sum", "metric": "steps.call.outputs.y", "max": 0}), Inconclusive, "never returned"),
    ] {
        expect(&execute(12, check(fields)), phase, part);
    }
}

#[test]
fn confidence_requires_whole_interval_within_thresholds() {
    let criteria = merge(check(json!({"statistic": "Mean", "max": 7})), json!({"confidence": "0.95"}));
    expect(&execute(12, criteria), RunPhase::Inconclusive, "the interval contains the threshold");
}

#[test]
fn percentile_comes_from_merged_histograms() {
    // The mean of the percentiles of these cycles is below 1.
    for (slow, phase) in [
        ("0.1:990,5:10", RunPhase::Succeeded),
        ("0.1:800,5:200", RunPhase::Failed),
        ("+Inf:2e2,", RunPhase::Failed),
        ("n/a", RunPhase::Inconclusive),
    ] {
        let world = World::new(spec(10, check(json!({"statistic": "P99", "max": 1}))));
        let status =
            execute_with(world, |cycle, _| returning(json!({"x": if cycle == 3 { slow } else { "0.1:1000,5:0" }})));
        expect(&status, phase, "P99 of");
    }
}

#[test]
fn check_merges_outputs_of_all_items() {
    let step = json!({"name": "call", "forEach": {"items": ["a", "b"]}, "http": {"url": "http://shop"}});
    let criteria = check(json!({"metric": "steps.call/*.outputs.x", "statistic": "P90", "max": 1}));
    for (second, phase, part) in [
        (json!({"x": "0.1:95,5:5"}), RunPhase::Succeeded, "200 samples"),
        (json!({"x": "5:100"}), RunPhase::Failed, "is 5 "),
        (json!({}), RunPhase::Inconclusive, "the steps never all returned this output"),
    ] {
        let world = World::new(merge(spec_with_steps(json!([step])), json!({"cycles": 1, "criteria": criteria})));
        let outputs = |step: &str| if step == "call/a" { json!({"x": "0.1:100"}) } else { second.clone() };
        expect(&execute_with(world, |_, step| returning(outputs(step))), phase, part);
    }
}

#[test]
fn run_with_checks_fails_early_but_never_succeeds_early() {
    let early = json!({"earlyStop": "WhenSettled", "minSuccessRate": "0.1"});
    for (statistic, max, cycles) in [("Max", 3, 4), ("Mean", 3, 10), ("Max", 10, 10)] {
        let status = execute(10, merge(check(json!({"statistic": statistic, "max": max})), early.clone()));
        assert_eq!(
            (status.cycles.completed, status.phase == RunPhase::Failed),
            (cycles, max == 3),
            "{}",
            status.message
        );
    }
    let rate = check(json!({"metric": "cycles", "statistic": "TransientFailureRate", "max": "20%"}));
    let status = execute_with(World::new(spec(10, merge(rate, early))), |cycle, _| match cycle {
        1 => StepResult::succeeded(),
        2 => StepResult::failed("Wrong", ""),
        _ => StepResult::transient("Busy", ""),
    });
    expect(&status, RunPhase::Failed, "is 60 % (");
}

#[test]
fn accepted_regression_has_threshold_and_expires() {
    // The simulation starts on 2027-01-15.
    for (until, max, phase, part) in [
        ("2027-01-15", 3, RunPhase::Succeeded, "at most 3; this threshold is accepted until 2027-01-15: issue 7"),
        ("2027-01-15", 2, RunPhase::Failed, "at most 2"),
        ("2027-01-14", 3, RunPhase::Failed, "at most 1; the accepted regression expired on 2027-01-14"),
    ] {
        let accept = json!({"reason": "issue 7", "until": until, "max": max});
        let status = execute(3, check(json!({"statistic": "Max", "max": 1, "accept": accept})));
        expect(&status, phase, part);
        assert_eq!(status.message.contains("accepted regressions: c"), phase == RunPhase::Succeeded);
    }
}

#[test]
fn run_without_coverage_is_inconclusive() {
    for (expression, phase, part) in [
        ("steps.call.outputs.x > 1", RunPhase::Succeeded, "true in 2 of 3 cycles"),
        ("steps.call.outputs.x > 2", RunPhase::Inconclusive, "must be true in at least 2"),
        ("steps.call.outputs.y > 0", RunPhase::Inconclusive, "latest error"),
    ] {
        expect(
            &execute(3, json!({"coverage": [{"name": "c", "expression": expression, "minCycles": 2}]})),
            phase,
            part,
        );
    }
}

/// Executes a setup of 10 seconds and 10 cycles of 10 seconds, while a monitor is evaluated once per second.
fn monitored(source: Value, fields: Value, subjects: impl Fn(u32) -> Option<Vec<Subject>>) -> RunState {
    let sleep = json!([{"name": "nap", "sleep": {"duration": "10s"}}]);
    let monitor = merge(json!({"name": "m", "interval": "1s"}), source);
    let rest = json!({"setup": sleep, "cycles": 10, "monitors": [monitor], "criteria": check(fields)});
    let mut world = World::new(merge(spec_with_steps(sleep), rest));
    let plan = world.plan().monitors[0].clone();
    for second in 0..110 {
        let at = world.now + TimeDelta::milliseconds(500);
        let result =
            subjects(second).map_or(Err(MonitorError("denied".into())), |it| evaluate(&plan, &Scope::new(), it));
        let observation = world.monitors.entry("m".into()).or_insert_with(|| MonitorObservation::new(&plan, at));
        observation.update(at, result, true);
        let alerts = world.advance_seconds(1).alerts.unwrap_or_default();
        if let Some(stored) = alerts.monitors.first() {
            world.monitors.values_mut().for_each(|it| it.discard_stored(stored));
        }
    }
    world.status()
}

#[test]
fn monitor_samples_count_once_and_exclude_setup() {
    let http = || json!({"http": {"url": "http://shop"}});
    let response = |is_down: bool| {
        let (status, sample) = if is_down { (503, 900.0) } else { (200, 20.0) };
        vec![Subject { name: String::new(), sample: Some(sample), value: json!({"status": status}) }]
    };
    let rate = || json!({"metric": "monitors.m", "statistic": "FailureRate", "max": "1%"});
    expect(&monitored(http(), rate(), |at| Some(response(at <= 10))), RunPhase::Succeeded, "is 1 % (");
    expect(&monitored(http(), rate(), |at| Some(response(at >= 108))), RunPhase::Failed, "100 samples");
    expect(
        &monitored(http(), rate(), |at| (at < 20).then(|| response(false))),
        RunPhase::Inconclusive,
        "only 10 of 100",
    );
    expect(&monitored(http(), rate(), |_| Some(Vec::new())), RunPhase::Inconclusive, "found nothing");
    let latency = json!({"metric": "monitors.m", "statistic": "Max", "max": "100ms"});
    let refused = |at| Some(if at < 12 { vec![response(false); 50].concat() } else { Vec::new() });
    expect(&monitored(http(), latency.clone(), refused), RunPhase::Inconclusive, "only 2 of 100");
    expect(&monitored(http(), latency, |at| Some(response(at < 10))), RunPhase::Succeeded, "is 20 ms (100 samples)");
}

#[test]
fn failure_rate_includes_start_of_first_cycle() {
    let source = json!({"http": {"url": "http://shop"}, "interval": "7s"});
    let rate = json!({"metric": "monitors.m", "statistic": "FailureRate", "max": "0%"});
    let response = |at| {
        let value = json!({"status": if at == 10 { 503 } else { 200 }});
        Some(vec![Subject { name: String::new(), sample: Some(1.0), value }])
    };
    expect(&monitored(source, rate, response), RunPhase::Failed, "is 1 % (");
}

#[test]
fn leak_of_one_pod_fails_run() {
    let pod = |name: &str, memory: u32| Subject {
        name: name.into(),
        sample: None,
        value: json!({"uid": name, "memory": memory, "memoryLimit": 2_000_000}),
    };
    let leak = json!({"metric": "monitors.m.memory", "statistic": "GrowthPerHour", "max": "1Mi"});
    let pods = |at| Some(vec![pod("a", 1_000_000 - 1_000 * at), pod("b", 1_000_000 + 1_000 * at)]);
    expect(&monitored(json!({"podUsage": {}}), leak.clone(), pods), RunPhase::Failed, "in pod b is 3.4");
    expect(&monitored(json!({"podUsage": {}}), leak.clone(), pods), RunPhase::Failed, "includes cached files");
    let many = |_| Some((0..20).map(|number| pod(&number.to_string(), 1_000)).collect());
    expect(&monitored(json!({"podUsage": {}}), leak, many), RunPhase::Inconclusive, "pods may be missing");
}

#[test]
fn first_run_of_schedule_becomes_baseline() {
    let criteria = merge(check(json!({"statistic": "Change", "max": "10%"})), json!({"baseline": {"lastRuns": 3}}));
    let night = |level: u32, earlier: Option<&SummaryRecord>| {
        let (mut world, mut data) = (World::new(spec(12, criteria.clone())), BaselineData::default());
        if let Some(summary) = earlier {
            baseline::add(world.plan(), &Environment::default(), summary, &mut data).unwrap();
        }
        world.validation = Some(Validation::AcceptedWithBaseline(Box::new(data)));
        execute_with(world, |cycle, _| returning(json!({"x": level + cycle % 2})))
    };
    let first = night(100, None);
    expect(&first, RunPhase::Inconclusive, "no earlier run");
    assert!(baseline::is_candidate(&first));
    let summary = SummaryRecord { checks: first.check_results().to_vec(), ..SummaryRecord::default() };
    for (level, phase) in [(104, RunPhase::Succeeded), (113, RunPhase::Inconclusive), (130, RunPhase::Failed)] {
        let status = night(level, Some(&summary));
        expect(&status, phase, "Change of");
        assert_eq!(baseline::is_candidate(&status), phase == RunPhase::Succeeded);
    }
}

#[test]
fn one_slow_cycle_makes_change_inconclusive_and_is_named() {
    let criteria = merge(check(json!({"statistic": "Change", "max": "10%"})), json!({"baseline": {"run": "lucky"}}));
    let mut world = World::new(spec(12, criteria));
    let data = BaselineData {
        means: [(OUTPUT.into(), vec![(4.1, 12)])].into(),
        widths: [(OUTPUT.into(), 0.2)].into(),
        ..BaselineData::default()
    };
    world.validation = Some(Validation::AcceptedWithBaseline(Box::new(data)));
    let status = execute_with(world, |cycle, _| {
        returning(json!({"x": if cycle == 5 { 24.0 } else { 4.0 + f64::from(cycle % 3) / 10.0 }}))
    });
    expect(&status, RunPhase::Inconclusive, "rests on at most three samples, such as 24,");
}

#[test]
fn accepted_regression_does_not_become_baseline() {
    let accept = json!({"reason": "slow cache", "until": "2099-01-01", "max": "30%"});
    let change = check(json!({"statistic": "Change", "max": "10%", "accept": accept}));
    let criteria = merge(change, json!({"baseline": {"lastRuns": 1}}));
    let mut data = BaselineData::default();
    for (level, phase) in [(100, RunPhase::Inconclusive), (120, RunPhase::Succeeded), (150, RunPhase::Failed)] {
        let mut world = World::new(spec(12, criteria.clone()));
        let plan = world.plan().clone();
        world.validation = Some(Validation::AcceptedWithBaseline(Box::new(std::mem::take(&mut data))));
        let status = execute_with(world, |cycle, _| returning(json!({"x": level + cycle % 2})));
        expect(&status, phase, "Change of");
        let summary = SummaryRecord { checks: status.check_results().to_vec(), ..SummaryRecord::default() };
        baseline::add(&plan, &Environment::default(), &summary, &mut data).unwrap();
    }
}

#[test]
fn only_one_of_overlapping_runs_starts_baseline() {
    let criteria = merge(check(json!({"statistic": "Change", "max": "10%"})), json!({"baseline": {"lastRuns": 1}}));
    for is_lost in [false, true] {
        let mut world = World::new(spec(12, criteria.clone()));
        let data = BaselineData { is_lost, ..BaselineData::default() };
        world.validation = Some(Validation::AcceptedWithBaseline(Box::new(data)));
        world.settle();
        assert_eq!(baseline::may_start_baseline(&world.status(), false), !is_lost);
    }
    for is_older in [false, true] {
        assert_eq!(baseline::may_start_baseline(&RunState::default(), is_older), is_older);
    }
}

#[test]
fn dry_run_is_not_baseline() {
    let status = World::new(merge(spec(1, json!({})), json!({"dryRun": true}))).run_for(HOUR);
    assert!(status.phase == RunPhase::Succeeded && !baseline::is_candidate(&status));
}

#[test]
fn incomparable_baseline_is_rejected_with_reason() {
    let before = json!({
        "kubernetesVersion": "v1.36.1", "operatorVersion": "", "specDigest": "a", "specGeneration": 1,
        "parameters": {"users": "10"}, "workloadDigest": "a", "clusterIds": {"": "a"},
    });
    let earlier =
        SummaryRecord { environment: serde_json::from_value(before.clone()).unwrap(), ..SummaryRecord::default() };
    let add = |change: &Value, ignore: &[&str]| {
        let criteria = merge(
            check(json!({"statistic": "Change", "max": "1%"})),
            json!({"baseline": {"lastRuns": 1, "ignore": ignore}}),
        );
        let now = serde_json::from_value(merge(before.clone(), change.clone())).unwrap();
        baseline::add(&parse(spec(1, criteria)).unwrap(), &now, &earlier, &mut BaselineData::default())
    };
    assert_eq!(add(&json!({"kubernetesVersion": "v1.36.2", "specDigest": "b"}), &[]), Ok(()));
    for (change, kind, part) in [
        (json!({"parameters": {"users": "20"}}), "Parameters", "parameter users was `10` and is now `20`"),
        (json!({"workloadDigest": "b"}), "Spec", "phases"),
        (json!({"kubernetesVersion": "v1.37.0"}), "Versions", "had Kubernetes v1.36 and now has v1.37"),
        (json!({"clusterIds": {"": "b"}}), "Cluster", "a different cluster"),
    ] {
        assert!(add(&change, &[]).unwrap_err().contains(part), "{kind}");
        assert_eq!(add(&change, &[kind]), Ok(()));
    }
}

#[test]
fn invalid_check_names_field_and_accepted_values() {
    for (fields, part) in [
        (json!({"metric": "phases.wrok"}), "metric: phase wrok does not exist (available: work)"),
        (json!({"metric": "latency"}), "metric: must be cycle, "),
        (json!({"max": null}), "min or max is required"),
        (json!({"max": "2s"}), "max: must be a number or a quantity"),
        (json!({"max": "inf"}), "max: must be a number"),
        (json!({"min": 9}), "min: must not be larger"),
        (json!({"metric": "cycles", "statistic": "FailureRate"}), "max: must be a percentage"),
        (json!({"statistic": "FailureRate"}), "statistic: FailureRate requires"),
        (json!({"statistic": "Ratio"}), "per: must be set"),
        (json!({"statistic": "Change", "max": "5%"}), "baseline: is required"),
        (json!({"accept": {"reason": "x", "until": "soon", "max": 9}}), "accept.until: must be a date"),
    ] {
        let error =
            parse(spec(1, check(merge(json!({"statistic": "Max", "max": 5}), fields)))).unwrap_err().to_string();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn fault_of_finally_phase_does_not_explain_earlier_failure() {
    let fault = json!({"name": "kill", "inject": {"template": {"target": {"name": "web"}, "podKill": {}}}});
    let phases = json!([
        {"name": "work", "steps": [{"name": "call", "http": {"url": "http://shop"}}]},
        {"name": "last", "finally": true, "steps": [fault]},
    ]);
    let mut world = World::new(json!({"cycles": 1, "phases": phases}));
    for name in ["call", "kill"] {
        let key = loop {
            world.reconcile();
            if let Some((key, _)) = live_attempts(&world.status()).into_iter().find(|(key, _)| key.step == name) {
                break key;
            }
        };
        let result = if name == "call" {
            StepResult::failed("Wrong", "")
        } else {
            world
                .step_observations
                .insert(key.clone(), StepObservation::Running { since: None, message: String::new() });
            world.advance_seconds(1);
            returning(json!({"injectedAt": world.now.to_rfc3339()}))
        };
        world.finish_step(key, result);
    }
    let counts = world.run_for(HOUR).cycles;
    assert_eq!((counts.failed, counts.failures_during_faults), (1, 0));
}

#[test]
fn fault_does_not_explain_abort() {
    let fault = json!({"name": "kill", "inject": {"template": {"target": {"name": "web"}, "podKill": {}}}});
    let world = World::new(spec_with_steps(json!([fault])));
    let (now, outputs) = (world.now, json!({"injectedAt": world.now}));
    let step =
        json!({"name": "kill", "state": "Failed", "startedAt": now, "finishedAt": now + HOUR, "outputs": outputs});
    let mut phase = crate::run::phase::new(&world.plan().phases[0], now);
    (phase.outcome, phase.steps) = (Some(Outcome::Failed), vec![serde_json::from_value(step).unwrap()]);
    let section = json!({"section": "Cycle", "cycle": 1, "startedAt": now, "deadline": now, "phases": [phase]});
    let section = serde_json::from_value(section).unwrap();
    for (reason, is_explained) in [("NotRecovered", true), ("Aborted", false)] {
        let failure = soak_api::checkpoint::Failure { reason: reason.into(), ..Default::default() };
        assert_eq!(crate::faults::explain(world.plan(), &section, &failure).is_some(), is_explained);
    }
}

#[test]
fn success_rate_needs_result_in_half_of_cycles_that_ran_steps() {
    let kill = json!({"name": "kill", "inject": {"template": {"target": {"selector": {}}, "podKill": {}}}});
    for (when, with_effect, phase) in [
        ("true", 1, RunPhase::Inconclusive),
        ("true", 4, RunPhase::Inconclusive),
        ("true", 5, RunPhase::Succeeded),
        ("cycle.number == 1", 1, RunPhase::Succeeded),
    ] {
        let phases = json!([{"name": "work", "when": when, "steps": [kill]}]);
        let world = World::new(json!({"cycles": 10, "phases": phases, "criteria": {"minSuccessRate": "0.95"}}));
        let status = execute_with(world, |cycle, _| {
            returning(json!({"injectedAt": "2027-01-15T08:00:00Z", "hadEffect": cycle <= with_effect}))
        });
        assert_eq!((status.phase, status.cycles.succeeded), (phase, with_effect), "{}", status.message);
    }
}

#[test]
fn faults_explain_failures_and_need_their_effect() {
    let fault = json!({"name": "kill", "inject": {"template": {"target": {"name": "web"}, "podKill": {}}}});
    let steps = spec_with_steps(json!([fault, {"name": "call", "http": {"url": "http://shop"}}]));
    let status = execute_with(World::new(merge(steps, json!({"cycles": 4}))), |cycle, step| {
        let injected = returning(json!({"injectedAt": "2027-01-15T08:00:00Z", "hadEffect": cycle != 2}));
        match (cycle, step) {
            (3, "kill") => StepResult { outputs: injected.outputs, ..StepResult::failed("NotRecovered", "") },
            (_, "kill") => injected,
            (4, _) => StepResult::failed("Wrong", "after the recovery"),
            _ => StepResult::succeeded(),
        }
    });
    let counts = &status.cycles;
    assert_eq!((counts.succeeded, counts.inconclusive, counts.failed, counts.failures_during_faults), (1, 1, 2, 1));
    assert!(
        status.recent_cycles[1]
            .reason
            .starts_with("NoEffect: the operator did not observe the effect of the fault kill")
    );
}

#[test]
fn verdict_says_how_fault_fell_short() {
    let fault = json!({"name": "slow", "inject": {"template": {}}});
    for (had_effect, verdict) in [(true, RunPhase::Succeeded), (false, RunPhase::Inconclusive)] {
        let world = World::new(merge(spec_with_steps(json!([fault])), json!({"cycles": 3})));
        let status = execute_with(world, |cycle, _| match cycle {
            2 => returning(
                json!({"injectedAt": "2027-01-15T08:00:00Z", "hadEffect": had_effect, "shortfall": "it ended early"}),
            ),
            _ => returning(json!({"injectedAt": "2027-01-15T08:00:00Z"})),
        });
        assert_eq!(status.phase, verdict);
        let expected = "the fault slow did less than planned in 1 of 3 cycles: it ended early";
        assert!(status.message.contains(expected), "{}", status.message);
    }
}

#[test]
fn named_baseline_needs_metric() {
    let criteria = merge(check(json!({"statistic": "Change", "max": "1%"})), json!({"baseline": {"run": "a"}}));
    let (plan, earlier) = (parse(spec(1, criteria)).unwrap(), SummaryRecord::default());
    let error = baseline::add(&plan, &earlier.environment, &earlier, &mut BaselineData::default()).unwrap_err();
    assert!(error.ends_with("has not measured steps.call.outputs.x"), "{error}");
}

#[test]
fn restarts_before_run_do_not_count() {
    let restarts = || json!({"metric": "monitors.m.restarts", "statistic": "Max", "max": 0});
    let pod = |count: u32| {
        Some(vec![Subject { name: "a".into(), sample: None, value: json!({"uid": "a", "restarts": count}) }])
    };
    expect(&monitored(json!({"podUsage": {}}), restarts(), |_| pod(3)), RunPhase::Succeeded, "is 0 ");
    expect(&monitored(json!({"podUsage": {}}), restarts(), |at| pod(3 + at / 60)), RunPhase::Failed, "is 1 ");
}

#[test]
fn restarts_of_new_pod_count_before_its_first_sample() {
    for (created_at, phase) in
        [("2000-01-01T00:00:00Z", RunPhase::Succeeded), ("2100-01-01T00:00:00Z", RunPhase::Failed)]
    {
        let value = json!({"uid": "a", "createdAt": created_at, "restarts": 1});
        let pod = |_| Some(vec![Subject { name: "a".into(), sample: None, value: value.clone() }]);
        let fields = json!({"metric": "monitors.m.restarts", "statistic": "Max", "max": 0});
        assert_eq!(monitored(json!({"podUsage": {}}), fields, pod).phase, phase);
    }
}

#[test]
fn memory_check_needs_memory_in_half_of_evaluations() {
    let pod = |at: u32| {
        let sample = at.is_multiple_of(5).then_some(1.0);
        Some(vec![Subject { name: "a".into(), sample, value: json!({"uid": "a", "restarts": 0, "memory": sample}) }])
    };
    for metric in ["monitors.m.memory", "monitors.m"] {
        let fields = json!({"metric": metric, "statistic": "Max", "max": 2});
        expect(&monitored(json!({"podUsage": {}}), fields, pod), RunPhase::Inconclusive, "evaluations of the monitor");
    }
}

#[test]
fn usage_that_fails_check_survives_restart_of_operator() {
    for (resource, before, after) in [("restarts", [0, 0], 1), ("restarts", [0, 1], 1), ("disk", [0, 1], 0)] {
        let fields =
            json!({"metric": format!("monitors.m.{resource}"), "statistic": "Max", "max": 0, "minSamples": 20});
        let sleep = json!([{"name": "nap", "sleep": {"duration": "60s"}}]);
        let monitors = json!([{"name": "m", "interval": "1s", "podUsage": {}}]);
        let rest = json!({"cycles": 1, "monitors": monitors, "criteria": check(fields)});
        let mut world = World::new(merge(spec_with_steps(sleep), rest));
        let plan = world.plan().monitors[0].clone();
        for second in 0..70 {
            if second == 10 {
                world.monitors.clear();
            }
            let value = before.get(second / 5).unwrap_or(&after);
            let pod = Subject { name: "a".into(), sample: None, value: json!({"uid": "a", resource: value}) };
            let at = world.now;
            let observation = world.monitors.entry("m".into()).or_insert_with(|| MonitorObservation::new(&plan, at));
            observation.update(at, evaluate(&plan, &Scope::new(), vec![pod]), true);
            world.advance_seconds(1);
        }
        expect(&world.status(), RunPhase::Failed, "is 1 ");
    }
}

#[test]
fn leak_is_found_although_operator_restarts_at_end_of_only_cycle() {
    let fields = json!({"metric": "monitors.m.memory", "statistic": "GrowthPerHour", "max": "1Mi"});
    let sleep = json!([{"name": "nap", "sleep": {"duration": "300s"}}]);
    let monitors = json!([{"name": "m", "interval": "1s", "podUsage": {}}]);
    let mut world = World::new(merge(spec_with_steps(sleep), json!({"monitors": monitors, "criteria": check(fields)})));
    let plan = world.plan().monitors[0].clone();
    for second in 0..=300 {
        if second == 295 {
            world.monitors.clear();
        }
        let pod = |name: &str, memory| Subject {
            name: name.into(),
            sample: None,
            value: json!({"uid": name, "memory": memory}),
        };
        let at = world.now;
        let observation = world.monitors.entry("m".into()).or_insert_with(|| MonitorObservation::new(&plan, at));
        observation.update(at, evaluate(&plan, &Scope::new(), vec![pod("a", 1_000 * second), pod("b", 1)]), true);
        if let Some(stored) = world.advance_seconds(1).monitors().first() {
            world.monitors.values_mut().for_each(|it| it.discard_stored(stored));
        }
    }
    expect(&world.status(), RunPhase::Failed, "in pod a is 3.4");
    let samples = world.status().check_results()[0].evidence.samples;
    assert!((285..=300).contains(&samples), "{samples} samples of one pod");
}

#[test]
fn monitor_samples_survive_restart_of_operator_and_count_once() {
    // The monitor measures 1 in the 10 seconds before the restart, and otherwise 0.
    for (statistic, max, restart, expected) in [
        ("Sum", json!(9.5), 30, "is 10 "),
        ("Sum", json!(9.5), 33, "is 10 "),
        ("FailureRate", json!("5%"), 31, "samples); must"),
        ("Mean", json!(0.05), 31, "samples); must"),
    ] {
        let fields = json!({"metric": "monitors.m", "statistic": statistic, "max": max});
        let sleep = json!([{"name": "nap", "sleep": {"duration": "60s"}}]);
        let alerts = json!([{"name": "High", "when": "value > 0.5"}]);
        let monitors = json!([{"name": "m", "interval": "1s", "http": {"url": "http://web"}, "alerts": alerts}]);
        let rest = json!({"cycles": 1, "monitors": monitors, "criteria": check(fields)});
        let mut world = World::new(merge(spec_with_steps(sleep), rest));
        let plan = world.plan().monitors[0].clone();
        for second in 0..70 {
            if second == restart {
                world.monitors.clear();
            }
            let sample = Some(f64::from((restart - 10..restart).contains(&second)));
            let response = Subject { name: String::new(), sample, value: json!({}) };
            let at = world.now;
            let observation = world.monitors.entry("m".into()).or_insert_with(|| MonitorObservation::new(&plan, at));
            observation.update(at, evaluate(&plan, &Scope::new(), vec![response]), true);
            world.advance_seconds(1);
        }
        expect(&world.status(), RunPhase::Failed, expected);
        assert!(world.status().check_results()[0].evidence.samples <= 61, "{statistic}");
    }
}

#[test]
fn early_stop_waits_while_monitor_gap_is_too_long() {
    let alerts = json!([{"name": "High", "when": "value > 5.0", "policy": "FailRun"}]);
    let monitor = json!({"name": "m", "interval": "1s", "promql": {"url": "http://p", "query": "q"}, "alerts": alerts});
    let criteria = json!({"minSuccessRate": "0.1", "earlyStop": "WhenSettled"});
    let sleep = json!([{"name": "nap", "sleep": {"duration": "10s"}}]);
    let rest = json!({"cycles": 10, "monitors": [monitor], "criteria": criteria});
    let mut world = World::new(merge(spec_with_steps(sleep), rest));
    let plan = world.plan().monitors[0].clone();
    for second in 0..40 {
        let at = world.now;
        let observation = world.monitors.entry("m".into()).or_insert_with(|| MonitorObservation::new(&plan, at));
        observation.update(at, if second < 8 { Err(MonitorError("down".into())) } else { Ok(Vec::new()) }, true);
        world.advance_seconds(1);
    }
    assert_eq!((world.status().phase, world.status().cycles.completed), (RunPhase::Succeeded, 2));
}

#[test]
fn monitor_summary_has_no_float_conversion_error() {
    let steps = json!([
        {"name": "nap", "sleep": {"duration": "5s"}},
        {"name": "check", "assert": {"conditions": [{"expression": "monitors.m.maximum == 0.1"}]}},
    ]);
    let monitors = json!([{"name": "m", "promql": {"url": "http://p", "query": "q"}}]);
    let mut world = World::new(merge(spec_with_steps(steps), json!({"cycles": 1, "monitors": monitors})));
    let plan = world.plan().monitors[0].clone();
    let mut observation = MonitorObservation::new(&plan, world.now);
    let subject = Subject { name: "a".into(), sample: Some(0.1), value: json!({}) };
    observation.update(world.now, evaluate(&plan, &Scope::new(), vec![subject]), true);
    world.monitors.insert("m".into(), observation);
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "{}", world.status().message);
}

#[test]
fn missing_recovery_prevents_success_of_recovery_time_check() {
    for (background, failure, statistic, seconds, phase) in [
        (false, Some("NotRecovered"), "Max", 4, RunPhase::Failed),
        (true, Some("Aborted"), "Max", 4, RunPhase::Inconclusive),
        // The system has recovered at an unknown time.
        (false, None, "Max", 4, RunPhase::Inconclusive),
        (false, None, "Max", 2, RunPhase::Succeeded),
        (false, None, "Sum", 1, RunPhase::Succeeded),
        (false, None, "Sum", 3, RunPhase::Inconclusive),
    ] {
        let fields = json!({"metric": "steps.kill.outputs.timeToRecoverSeconds", "statistic": statistic, "max": "3s"});
        let template = json!({"target": {"name": "web"}, "podKill": {}});
        let kill = json!({"name": "kill", "background": background, "continueOnFailure": true, "inject": {"template": template}});
        let steps = json!([kill, {"name": "nap", "sleep": {"duration": "3s"}}]);
        let mut world = World::new(merge(spec_with_steps(steps), json!({"cycles": 2, "criteria": check(fields)})));
        for cycle in [1, 2] {
            let key = loop {
                let has_changed = world.reconcile();
                match live_attempts(&world.status()).into_iter().find(|(key, _)| key.cycle == cycle) {
                    Some((key, _)) => break key,
                    None if has_changed => {}
                    None => world.advance_time(),
                }
            };
            if cycle == 1 {
                world.finish_step(key, returning(json!({"timeToRecoverSeconds": 1})));
                continue;
            }
            let outputs = returning(json!({"injectedAt": world.now.to_rfc3339()})).outputs;
            let running = StepObservation::Running { since: Some(world.now), message: String::new() };
            world.step_observations.insert(key.clone(), running);
            world.advance_seconds(seconds);
            let result = failure.map_or_else(|| returning(json!({})), |reason| StepResult::failed(reason, ""));
            world.finish_step(key, StepResult { outputs, ..result });
        }
        assert_eq!(world.run_for(HOUR).phase, phase, "{}", world.status().message);
    }
}

#[test]
fn duration_counts_unless_suspension_delays_step() {
    for (suspended_seconds, phase) in [(1, RunPhase::Failed), (9, RunPhase::Inconclusive)] {
        let nap = |name| json!({"name": name, "sleep": {"duration": "6s"}});
        let criteria = check(json!({"metric": "cycle", "statistic": "Max", "max": "3s"}));
        let spec = merge(spec_with_steps(json!([nap("a"), nap("b")])), json!({"cycles": 1, "criteria": criteria}));
        let mut world = World::new(spec);
        world.advance_seconds(1);
        world.edit(json!({"suspend": true}));
        world.advance_seconds(suspended_seconds);
        world.edit(json!({"suspend": false}));
        assert_eq!(world.run_for(HOUR).phase, phase, "{}", world.status().message);
    }
}

#[test]
fn lost_output_of_killed_step_prevents_success() {
    let world = World::new(spec(3, check(json!({"statistic": "Sum", "max": 0}))));
    let killed = StepResult { exit_code: Some(137), ..StepResult::succeeded() };
    let status = execute_with(world, |cycle, _| if cycle == 1 { returning(json!({"x": 0})) } else { killed.clone() });
    expect(&status, RunPhase::Inconclusive, "in 2 of the cycles, the output was missing");
}

#[test]
fn tolerated_failure_without_output_prevents_success() {
    let mut spec = spec(3, check(json!({"statistic": "Max", "max": 1})));
    spec["phases"][0]["steps"][0]["continueOnFailure"] = true.into();
    let timeout = StepResult::failed("Timeout", "");
    let result = |cycle, _: &str| if cycle == 1 { returning(json!({"x": 0})) } else { timeout.clone() };
    expect(
        &execute_with(World::new(spec), result),
        RunPhase::Inconclusive,
        "in 2 of the cycles, the output was missing",
    );
}

#[test]
fn ratio_converts_units_of_time() {
    let metric = "steps.call.outputs.busyMilliseconds";
    let ratio = check(json!({"statistic": "Ratio", "metric": metric, "per": "phases.work", "max": "50%"}));
    let status = execute_with(World::new(spec(2, ratio)), |_, _| returning(json!({"busyMilliseconds": 100})));
    expect(&status, RunPhase::Succeeded, "is 10 % ");
}

#[test]
fn unusable_divisor_prevents_success() {
    let world = World::new(spec(3, check(json!({"statistic": "Ratio", "per": "steps.call.outputs.all", "max": "1%"}))));
    let outputs = |cycle| if cycle == 2 { json!({"x": 500, "all": "NaN"}) } else { json!({"x": 0, "all": 100}) };
    expect(&execute_with(world, |cycle, _| returning(outputs(cycle))), RunPhase::Inconclusive, "in 1 of the cycles");
}

#[test]
fn rounding_does_not_fail_check() {
    let world = World::new(spec(3, check(json!({"statistic": "Sum", "max": 0.3}))));
    expect(&execute_with(world, |_, _| returning(json!({"x": 0.1}))), RunPhase::Succeeded, "is 0.3");
}

#[test]
fn checks_include_value_that_fires_alert_between_intervals() {
    let monitor = json!({"name": "m", "promql": {"url": "http://p", "query": "q"}, "alerts": [{"name": "High", "when": "value > 5.0"}]});
    let world = World::new(
        json!({"monitors": [monitor], "criteria": check(json!({"metric": "monitors.m", "statistic": "Max", "max": 5}))}),
    );
    let plan = &world.plan().monitors[0];
    let mut observation = MonitorObservation::new(plan, world.now);
    let subject = Subject { name: String::new(), sample: Some(9.0), value: json!({}) };
    observation.update(world.now, evaluate(plan, &Scope::new(), vec![subject]), false);
    assert_eq!(observation.extra_sketches[0].1.max(), Some(9.0));
    assert!(observation.sketches.is_empty() && observation.regular_series.total().is_none(), "other statistics");
}

#[test]
fn threshold_that_no_request_can_exceed_is_rejected() {
    let error = |interval: &str| {
        let mut spec = spec(1, check(json!({"metric": "monitors.m", "statistic": "P99", "max": "2s"})));
        spec["monitors"] = json!([{"name": "m", "interval": interval, "http": {"url": "http://shop"}}]);
        parse(spec).err().map(|error| error.problem)
    };
    assert!(error("1s").is_some_and(|problem| problem.starts_with("must be below 900ms, the timeout of monitor m")));
    assert_eq!(error("3s"), None);
}

#[test]
fn outage_of_operator_does_not_decide_check_of_duration() {
    use RunPhase::{Failed, Inconclusive, Succeeded};
    let unknown = "in 1 of the cycles, the duration is unknown, because the operator was down";
    for metric in ["cycle", "phases.work"] {
        // The first cycle takes 61 seconds, and the others take 1 second.
        for (cycles, fields, phase, part) in [
            (3, json!({"max": "2m"}), Succeeded, "(2 samples)"),
            (1, json!({"max": "2m"}), Succeeded, "is at most 61 s"),
            (3, json!({"max": "10s"}), Inconclusive, unknown),
            (1, json!({"max": "10s"}), Inconclusive, unknown),
            (3, json!({"statistic": "Sum", "min": "3s"}), Inconclusive, unknown),
            (3, json!({"max": "500ms"}), Failed, "(2 samples)"),
            (3, json!({"statistic": "Mean", "min": "10s"}), Failed, "2 samples"),
            (3, json!({"statistic": "Ratio", "metric": OUTPUT, "per": metric, "min": "9"}), Succeeded, "is 10"),
        ] {
            let mut world =
                World::new(spec(cycles, check(merge(json!({"metric": metric, "statistic": "Max"}), fields))));
            while world.status().current_section.is_none() {
                world.reconcile_until_crash(1);
            }
            world.now += TimeDelta::minutes(1);
            world.restarted_at = Some(world.now);
            let status = execute_with(world, |_, _| returning(json!({"x": 10})));
            expect(&status, phase, part);
            // Later runs read their baseline from the metrics.
            assert_eq!(status.metrics.iter().any(|it| it.name == metric), cycles > 1);
        }
    }
}
