//! Tests of the evaluation of monitors.

use super::*;
use soak_api::{Duration, spec::monitor::Severity};

fn monitor(spec: &Value) -> MonitorPlan {
    let mut monitor = json!({"name": "m"});
    monitor.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0)
}

fn evaluate_value(plan: &MonitorPlan, value: Value) -> Result<(Option<f64>, Vec<String>), String> {
    let subject = Subject { name: "s".into(), sample: None, value };
    let judged = evaluate(plan, &Scope::new(), vec![subject]).map_err(|MonitorError(error)| error)?.remove(0);
    if let Some(error) = judged.error {
        return Err(error);
    }
    Ok((judged.sample, judged.matched_rules.into_iter().map(|(rule, _)| plan.rules[rule].name.clone()).collect()))
}

#[test]
fn monitor_fails_if_value_is_not_numeric() {
    let resource = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    let plan = |value: &str| {
        let alerts = json!([{"name": "High", "when": "value > 3.0"}]);
        monitor(&json!({"resource": resource, "value": value, "alerts": alerts}))
    };
    let object = json!({"lag": 5, "text": "12", "word": "many", "none": null, "zero": 0});
    for (value, sample) in [
        ("object.lag", Some(5.0)),
        ("object.text", Some(12.0)),
        ("object.lag > 3", Some(1.0)),
        ("object.none", None),
        ("object.missing", None),
    ] {
        let holds = if sample > Some(3.0) { vec!["High".to_owned()] } else { vec![] };
        assert_eq!(evaluate_value(&plan(value), object.clone()), Ok((sample, holds)), "{value}");
    }
    for (value, expected) in [
        ("object.word", "value: expected a number, got \"many\""),
        ("object.lag % object.zero", "value: `object.lag % object.zero` failed"),
    ] {
        let error = evaluate_value(&plan(value), object.clone()).unwrap_err();
        assert!(error.starts_with(expected), "{value}: {error}");
    }
}

#[test]
fn rule_is_false_for_missing_field_and_other_errors_fail_monitor() {
    let plan = |value: &str, when: &str| {
        let alerts = json!([{"name": "High", "when": when}]);
        monitor(&json!({"resource": {"apiVersion": "v1", "kind": "ConfigMap"}, "value": value, "alerts": alerts}))
    };
    let object = json!({"lag": 5, "zero": 0});
    let calm = |sample| Ok((sample, vec![]));
    for (value, when, expected) in [
        ("object.lag", "object.missing > 3", calm(Some(5.0))),
        ("object.missing", "value > 3.0", calm(None)),
        ("object.lag", "1 / (int(value) - 5) > 0", Err("alert High: ")),
        ("object.missing", "1 % object.zero > 0", Err("alert High: ")),
    ] {
        match (evaluate_value(&plan(value, when), object.clone()), expected) {
            (Err(error), Err(expected_error)) => assert!(error.starts_with(expected_error), "{when}: {error}"),
            (found, expected) => assert_eq!(found, expected.map_err(str::to_owned), "{when}"),
        }
    }
}

#[test]
fn rules_can_use_run_and_parameters() {
    let when = "run.name == 'run' && run.namespace == 'ns' && run.uid == 'uid' && run.attempt == 2 && params.size == '3' && labels.x == '1'";
    let source = json!({"url": "http://p", "query": "q"});
    let plan = monitor(&json!({"promql": source, "alerts": [{"name": "A", "when": when}]}));
    let mut world = world(json!({}));
    world.edit(json!({"parameters": [{"name": "size", "value": "3"}]}));
    let judged = evaluate(&plan, &scope(world.plan(), &world.run, 2), vec![subject("s", 1.0)]).unwrap();
    assert_eq!(judged[0].matched_rules.len(), 1);
}

#[test]
fn monitor_fails_with_more_than_200_subjects() {
    let plan = monitor(&json!({"promql": {"url": "http://p", "query": "q"}}));
    let subjects = |count| vec![subject("s", 1.0); count];
    assert_eq!(evaluate(&plan, &Scope::new(), subjects(200)).unwrap().len(), 200);
    let MonitorError(error) = evaluate(&plan, &Scope::new(), subjects(201)).unwrap_err();
    assert!(error.starts_with("found 201 objects or time series"), "{error}");
}

#[test]
fn monitor_without_alerts_has_defaults_of_its_source() {
    use AlertPolicy::{FailCycle, Record};
    use Severity::{Critical, Warning};
    let pods = monitor(&json!({"podHealth": {"policy": "FailCycle"}}));
    let rules = |plan: &MonitorPlan| -> Vec<_> {
        plan.rules
            .iter()
            .map(|it| (it.name.clone(), it.severity, it.policy, it.hold_duration.as_std().as_secs()))
            .collect()
    };
    let broken = || ("MonitorFailed".to_owned(), Warning, Record, 22);
    let rule = |name: &str, severity, seconds| (name.to_owned(), severity, FailCycle, seconds);
    let expected = [
        rule("OOMKilled", Critical, 0),
        rule("CrashLoop", Critical, 0),
        rule("Restarted", Warning, 0),
        rule("NotReady", Warning, 60),
        broken(),
    ];
    assert_eq!(rules(&pods), expected);
    let well = json!({"oomKilled": false, "crashLoop": false, "restarted": false, "ready": true, "ended": false});
    for (change, holds) in [
        (json!({}), &[][..]),
        (json!({"oomKilled": true}), &["OOMKilled"]),
        (json!({"crashLoop": true, "ready": false}), &["CrashLoop", "NotReady"]),
        (json!({"restarted": true}), &["Restarted"]),
        (json!({"ready": false, "ended": true}), &[]),
    ] {
        let mut pod = well.clone();
        pod.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        assert_eq!(evaluate_value(&pods, pod).unwrap().1, holds, "{change}");
    }
    let http = monitor(&json!({"http": {"url": "http://x"}}));
    assert_eq!(rules(&http), [("Unavailable".to_owned(), Warning, Record, 0), broken()]);
    for (status, holds) in [(0, true), (200, false), (399, false), (400, true), (503, true)] {
        assert_eq!(evaluate_value(&http, json!({"status": status})).unwrap().1.len(), usize::from(holds), "{status}");
    }
    for source in [
        json!({"promql": {"url": "http://p", "query": "q"}}),
        json!({"resource": {"apiVersion": "v1", "kind": "ConfigMap"}}),
        json!({"podUsage": {}}),
    ] {
        assert_eq!(rules(&monitor(&source)), [broken()]);
    }
    let often = monitor(&json!({"interval": "10ms", "http": {"url": "http://x"}}));
    assert_eq!(often.interval, Duration::from_secs(1), "minimum interval");
}

#[test]
fn source_defines_field_and_variable_name() {
    for (source, spec, variable) in [
        ("resource", json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "${run}"}), "object"),
        ("podHealth", json!({"namespace": "${run}"}), "pod"),
        ("podUsage", json!({"namespace": "${run}"}), "usage"),
        ("promql", json!({"url": "http://p", "query": "${run}"}), "labels"),
        ("http", json!({"url": "http://x/${run}"}), "response"),
    ] {
        let of = |spec: &Value| json!({"name": "m", source: spec, "alerts": [{"name": "A", "when": format!("{variable} == null")}]});
        let plan = parse(&[serde_json::from_value(of(&spec)).unwrap()]).unwrap().remove(0);
        assert_eq!((plan.source.kind().into(), plan.source.variable()), (source, variable));
        let wrong: Value = serde_json::from_str(&spec.to_string().replace("${run}", "${unknown}")).unwrap();
        let error = parse(&[serde_json::from_value(of(&wrong)).unwrap()]).unwrap_err();
        assert!(error.path.starts_with(&format!("spec.monitors[0].{source}.")), "{error}");
    }
}

#[test]
fn observation_reports_change_of_active_conditions_and_errors() {
    let plan = monitor(&json!({
        "promql": {"url": "http://p", "query": "q"}, "alerts": [{"name": "High", "when": "value > 10.0"}],
    }));
    let mut observation = MonitorObservation::new(&plan, at(0));
    let high = |names: &[&str]| evaluate(&plan, &Scope::new(), names.iter().map(|name| subject(name, 11.0)).collect());
    let failure = || Err(MonitorError("no answer".into()));
    for (second, (result, changed)) in (1..).zip([
        // An alert in the status may have been resolved while the operator was down.
        (high(&[]), true),
        (high(&["a"]), true),
        (high(&["a"]), false),
        (high(&["b"]), true),
        (failure(), true),
        (failure(), false),
        (high(&["b"]), true),
        (high(&[]), true),
        (high(&[]), false),
    ]) {
        assert_eq!(observation.update(at(second), result, true), changed, "{second}");
        let failure = observation.error.as_ref().map(|(since, _)| *since);
        assert_eq!(failure, (5..=6).contains(&second).then(|| at(5)));
        let since = observation.active_conditions.values().map(|it| it.since).next();
        assert_eq!(
            since,
            [None, None, Some(2), Some(2), Some(4), Some(4), Some(4), Some(4), None, None]
                [usize::try_from(second).unwrap()]
            .map(at)
        );
    }
}

#[test]
fn observation_keeps_64_oldest_conditions() {
    let plan = monitor(&json!({
        "promql": {"url": "http://p", "query": "q"}, "alerts": [{"name": "High", "when": "value > 10.0"}],
    }));
    let mut observation = MonitorObservation::new(&plan, at(0));
    let evaluate_range = |from: usize, to: usize| {
        let subjects = (from..to).map(|number| subject(&format!("s{number:03}"), 11.0));
        evaluate(&plan, &Scope::new(), subjects.collect())
    };
    observation.update(at(1), evaluate_range(10, 74), true);
    assert!(!observation.update(at(2), evaluate_range(10, 100), true), "only 64 conditions are kept");
    let names: Vec<&str> = observation.active_conditions.keys().map(|(_, name)| name.as_str()).collect();
    assert_eq!((names.len(), names[0], names[63]), (64, "s010", "s073"));
    assert!(
        observation.update(at(3), evaluate_range(20, 100), true),
        "new conditions replace those that are no longer active"
    );
    assert_eq!(
        (
            observation.active_conditions.len(),
            observation.active_conditions.values().filter(|it| it.since == at(3)).count()
        ),
        (64, 10)
    );
}

#[test]
fn pod_health_policy_with_custom_alerts_is_rejected() {
    let monitor =
        json!({"name": "m", "podHealth": {"policy": "FailRun"}, "alerts": [{"name": "A", "when": "pod.restarted"}]});
    assert_eq!(
        parse(&[serde_json::from_value(monitor).unwrap()]).unwrap_err().path,
        "spec.monitors[0].podHealth.policy"
    );
}
