//! Units, missing outputs, monitors without samples and several series never lead to a wrong success.

use RunPhase::{Failed, Inconclusive, Succeeded};

use super::*;
use soak_plan::protocol::observations::Mentions;

/// Executes one cycle whose step returns an output, with a check of its maximum.
fn with_output(name: &str, value: f64, fields: Value) -> RunState {
    let fields = merge(json!({"metric": format!("steps.call.outputs.{name}"), "statistic": "Max"}), fields);
    execute_with(World::new(spec(1, check(fields))), |_, _| returning(json!({name: value})))
}

#[test]
fn thresholds_are_converted_to_unit_of_metric() {
    for (name, value, fields, phase, part) in [
        ("successPercent", 40.0, json!({"min": "99%"}), Failed, "is 40 % (1 sample); must be at least 99 %"),
        ("heapMegabytes", 900.0, json!({"max": "500Mi"}), Failed, "is 858 MiB (1 sample); must be at most 500 MiB"),
        ("heapKiloBytes", 900_000.0, json!({"max": "500Mi"}), Failed, "is 858 MiB"),
        ("heap", 900.0, json!({"max": "1GB", "unit": "Mebibytes"}), Succeeded, "is 900 MiB"),
        ("errorPercent", 2.0, json!({"max": "5%"}), Succeeded, "is 2 %"),
        ("errorPercent", 0.4, json!({"max": "5%", "unit": "Fraction"}), Failed, "is 40 %"),
        ("errorRatio", 0.02, json!({"max": "5%"}), Succeeded, "is 2 %"),
        ("latencyMilliSeconds", 900.0, json!({"max": "2s"}), Succeeded, "is 900 ms"),
        ("latencyMicroSeconds", 900.0, json!({"max": "2s"}), Succeeded, "is 0.9 ms"),
        ("lagSeconds", 30.0, json!({"max": "5m"}), Succeeded, "must be at most 5 min"),
        ("lagMs", 30.0, json!({"max": "5m0s"}), Succeeded, "must be at most 5 min"),
        ("lag", 30.0, json!({"max": "5m", "unit": "Seconds"}), Succeeded, "must be at most 5 min"),
    ] {
        let status = with_output(name, value, fields);
        expect(&status, phase, part);
        assert!(!status.check_results()[0].status.message.contains("warning"), "{name}");
    }
}

#[test]
fn threshold_without_matching_unit_keeps_its_meaning_with_warning() {
    for (name, value, fields, phase, part) in [
        (
            "lag",
            30.0,
            json!({"max": "5m"}),
            Failed,
            "5m means 0.005, because steps.call.outputs.lag has no unit; set the field unit",
        ),
        ("latencyMs", 900.0, json!({"max": "500m"}), Succeeded, "warning: 500m means 500 minutes, not 0.5"),
        ("success", 40.0, json!({"min": "99%"}), Succeeded, "warning: 99% means 0.99"),
        ("successPercent", 40.0, json!({"min": 99}), Failed, "warning: 99 has no unit, so it means 99 percent"),
        ("heapMegabytes", 900.0, json!({"max": "1k"}), Succeeded, "it means 1k megabytes"),
        ("x", 0.0, json!({"metric": "phases.work", "max": 200}), Succeeded, "it means 200 seconds"),
    ] {
        expect(&with_output(name, value, fields), phase, part);
    }
    let error = parse(spec(1, check(json!({"metric": "cycle", "statistic": "Max", "max": 5, "unit": "Bytes"}))));
    assert_eq!(error.unwrap_err().to_string(), "spec.criteria.checks[0].unit: must be Seconds or unset for cycle");
}

#[test]
fn ratio_converts_units_of_same_kind() {
    let fields = json!({"metric": "steps.call.outputs.usedMiB", "per": "steps.call.outputs.limitGiB", "statistic": "Ratio", "max": "90%"});
    let status =
        execute_with(World::new(spec(1, check(fields))), |_, _| returning(json!({"usedMiB": 512, "limitGiB": 1})));
    expect(&status, Succeeded, "is 50 %");
}

#[test]
fn output_that_most_cycles_omit_can_fail_but_not_succeed() {
    for (value, phase) in [(10, Inconclusive), (900, Failed)] {
        let world = World::new(spec(3, check(json!({"statistic": "Max", "max": 100}))));
        let status =
            execute_with(world, |cycle, _| returning(if cycle == 2 { json!({"x": value}) } else { json!({}) }));
        expect(&status, phase, "; 1 of 3 cycles had the output");
    }
}

#[test]
fn output_that_cannot_be_read_prevents_success() {
    let unread = StepResult { has_unread_outputs: true, ..StepResult::succeeded() };
    let mentioning =
        |name: &str| StepResult { mentions: Some(Mentions([name.into()].into()).into()), ..StepResult::succeeded() };
    let world = World::new(spec(2, check(json!({"statistic": "Max", "max": 100}))));
    let status =
        execute_with(world, |cycle, _| if cycle == 2 { mentioning("skipped") } else { returning(json!({"x": 10})) });
    expect(&status, Succeeded, "1 of 2 cycles had the output");
    for bad in [unread, mentioning("x"), returning(json!({"x": "n/a"}))] {
        let world = World::new(spec(3, check(json!({"statistic": "Max", "max": 100}))));
        let status = execute_with(world, |cycle, _| if cycle == 2 { bad.clone() } else { returning(json!({"x": 10})) });
        expect(&status, Inconclusive, "in 1 of the cycles, the output was missing");
    }
}

fn query(policy: &str) -> Value {
    let alerts = json!([{"name": "Errors", "when": "value < 0.0", "policy": policy}]);
    json!({"promql": {"url": "http://prometheus", "query": "memory"}, "alerts": alerts})
}

fn series(name: &str, sample: Option<f64>) -> Subject {
    Subject { name: name.into(), sample, value: json!({}) }
}

#[test]
fn verdict_names_deciding_monitor_without_samples() {
    let other_check = || json!({"metric": "cycle", "statistic": "Max", "max": "1h"});
    for (policy, subjects, is_named) in [
        ("FailCycle", vec![], true),
        ("FailCycle", vec![series("", None)], true),
        ("FailCycle", vec![series("", Some(1.0))], false),
        ("Record", vec![], false),
    ] {
        let status = monitored(query(policy), other_check(), |_| Some(subjects.clone()));
        assert_eq!(status.message.contains("monitor m had no sample"), is_named, "{}", status.message);
    }
}

#[test]
fn each_series_of_query_is_judged_and_named() {
    let leak = json!({"metric": "monitors.m", "statistic": "GrowthPerHour", "max": 100});
    let grows = |name: &str, at: u32, per_hour: f64| series(name, Some(1.0 + per_hour * f64::from(at) / 3_600.0));
    let both = |at| Some(vec![grows("pod=a", at, 7.0), grows("pod=b", at, 137.0)]);
    expect(&monitored(query("Record"), leak.clone(), both), Failed, "in series pod=b");
    expect(&monitored(query("Record"), leak.clone(), both), Failed, " is 137 ");
    let many = |at| Some((0..20).map(|number| grows(&number.to_string(), at, 0.0)).collect());
    expect(&monitored(query("Record"), leak, many), Succeeded, "only 16 series are checked alone");
}

#[test]
fn restart_of_container_hides_no_leak() {
    let leak = json!({"metric": "monitors.m.memory", "statistic": "GrowthPerHour", "max": "1Mi"});
    let pod = |at: u32| {
        let value = json!({"uid": "a", "memory": 1_000_000 + 10_000 * (at % 85), "memoryLimit": 2_000_000, "restarts": at / 85});
        Some(vec![Subject { name: "a".into(), sample: None, value }])
    };
    expect(&monitored(json!({"podUsage": {}}), leak, pod), Failed, "in pod a before its first restart");
}

/// Executes the nights of a schedule with `lastRuns: 1`. Returns their statuses.
fn schedule(criteria: &Value, levels: &[u32]) -> Vec<RunState> {
    let criteria = merge(check(json!({"statistic": "Change", "max": "10%"})), criteria.clone());
    let criteria = merge(criteria, json!({"baseline": {"lastRuns": 1}}));
    let mut data = BaselineData::default();
    let night = |(night, level): (usize, &u32)| {
        let mut world = World::new(spec(12, criteria.clone()));
        let plan = world.plan().clone();
        world.validation = Some(Validation::AcceptedWithBaseline(Box::new(data.clone())));
        let status = execute_with(world, |cycle, _| returning(json!({"x": level + cycle * 7 % 5 * 10})));
        if baseline::is_candidate(&status) {
            let mut summary = SummaryRecord { checks: status.check_results().to_vec(), ..SummaryRecord::default() };
            (summary.run.name, data) = (format!("night-{night}"), BaselineData::default());
            baseline::add(&plan, &Environment::default(), &summary, &mut data).unwrap();
        }
        status
    };
    levels.iter().enumerate().map(night).collect()
}

#[test]
fn inconclusive_night_joins_baseline_only_if_its_change_is_within_threshold() {
    let nights = schedule(&json!({"confidence": "0.95"}), &[80, 80, 92]);
    expect(&nights[1], Inconclusive, "a decision needs about ");
    expect(&nights[2], Inconclusive, "too close to the threshold for more cycles to decide");
    assert_eq!([&nights[1], &nights[2]].map(baseline::is_candidate), [true, false]);
}

#[test]
fn creep_of_baseline_stays_visible() {
    let nights = schedule(&json!({}), &[980, 1_030, 1_130, 1_230]);
    assert!(!nights[1].check_results()[0].status.message.contains("started the baseline"));
    expect(&nights[3], Succeeded, "since run night-0, which started the baseline, the change is 25 %");
}

#[test]
fn monitor_that_never_finds_pod_is_inconclusive_with_its_selector() {
    let other_check = || json!({"metric": "cycle", "statistic": "Max", "max": "1h"});
    let selector = json!({"matchLabels": {"app": "wep"}});
    let alerts = json!([{"name": "Never", "when": "false"}]);
    for source in [
        json!({"podHealth": {"selector": selector}, "alerts": alerts}),
        json!({"podUsage": {"selector": selector}}),
        json!({"podLogs": {"selector": selector, "patterns": ["panic"]}, "alerts": alerts}),
    ] {
        let status = monitored(source.clone(), other_check(), |_| Some(Vec::new()));
        assert_eq!(status.phase, Inconclusive, "{source}");
        assert!(status.message.contains("monitor m found no pod with the labels app=wep"), "{}", status.message);
        let once = |at| Some(if at == 50 { vec![series("web-0", None)] } else { Vec::new() });
        assert_eq!(monitored(source, other_check(), once).phase, Succeeded);
    }
}
