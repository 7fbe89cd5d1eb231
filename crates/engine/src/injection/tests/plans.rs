//! Tests of validation errors and defaults of the spec.

use serde_json::Value;

use super::*;
use soak_api::{Duration, FailureInjectionSpec};
use soak_plan::injection::{InjectionPlan, TargetCount};

fn parse(more: &Value) -> Result<InjectionPlan, String> {
    let mut spec = json!({"serviceAccountName": "soak"});
    spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let spec: FailureInjectionSpec = serde_json::from_value(spec).unwrap();
    InjectionPlan::parse(&spec, "seed").map_err(|error| error.to_string())
}

#[test]
fn invalid_injection_error_names_field() {
    let pod = json!({"name": "p"});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "m"});
    let toxic = json!({"url": "http://t", "proxies": ["p"], "disabled": true});
    let probe = |probe: Value| json!({"podKill": {}, "target": {"probe": probe}});
    for (spec, expected) in [
        (json!({"target": pod}), "spec: exactly one of podKill"),
        (json!({"target": map, "patch": {"patch": {}}}), "spec.duration: must be set for patch faults"),
        (json!({"target": map, "patch": {"patch": []}, "duration": "1s"}), "spec.patch.patch: must be an object"),
        (json!({"podKill": {}}), "spec.target: must be set for podKill faults"),
        (json!({"podKill": {}, "target": {}}), "spec.target: at least one of name, selector, owner, filter and probe"),
        (
            json!({"podKill": {}, "target": map}),
            "spec.target.kind: podKill faults affect Pod of v1, not ConfigMap of v1",
        ),
        (
            json!({"patch": {"patch": {}}, "duration": "1s", "target": pod}),
            "spec.target.apiVersion: must be set for patch faults",
        ),
        (
            json!({"toxiproxy": toxic, "duration": "1s", "target": pod}),
            "spec.target: must not be set, because toxiproxy faults",
        ),
        (json!({"podKill": {}, "target": {"filter": "1 + 1"}}), "spec.target.filter: "),
        (json!({"podKill": {}, "target": {"filter": "response.x"}}), "spec.target.filter: "),
        (probe(json!({"url": "${x}", "successCondition": "true"})), "spec.target.probe.url: "),
        (probe(json!({"url": "http://p", "body": "${x}", "successCondition": "true"})), "spec.target.probe.body: "),
        (probe(json!({"url": "http://p", "successCondition": "run.x"})), "spec.target.probe.successCondition: "),
        (
            json!({"podKill": {}, "target": pod, "recovery": {"successCondition": "true"}}),
            "spec.recovery: objectRef and successCondition",
        ),
        (
            json!({"alternatives": [{"name": "a", "podKill": {}, "target": pod}, {"name": "b", "scale": {"replicas": 0}, "target": pod}]}),
            "spec.duration: must be set for scale faults",
        ),
        (
            json!({"alternatives": [{"name": "a", "podKill": {"force": true, "gracePeriod": "1s"}, "target": pod}]}),
            "spec.alternatives[0].podKill.force: ",
        ),
        (json!({"resource": {"manifest": {}}, "duration": "1s"}), "spec.resource.manifest: apiVersion and kind"),
        (
            json!({"resource": {"manifest": {"apiVersion": "v1", "kind": "C"}, "failureCondition": "x"}, "duration": "1s"}),
            "spec.resource.failureCondition: ",
        ),
    ] {
        let error = parse(&spec).unwrap_err();
        assert!(error.starts_with(expected), "{spec}: {error}");
    }
}

#[test]
fn target_can_be_selected_by_each_field() {
    for (target, share) in [
        (json!({"name": "p"}), TargetCount::Count(1)),
        (json!({"selector": {"matchLabels": {"app": "x"}}, "count": 3}), TargetCount::Count(3)),
        (json!({"filter": "object.spec.x == 1", "percent": 50}), TargetCount::Percent(50)),
        (
            json!({"probe": {"url": "http://${object.status.podIP}", "successCondition": "response.status == 200"}}),
            TargetCount::Count(1),
        ),
    ] {
        let plan = parse(&json!({"podKill": {}, "target": target})).unwrap();
        let found = plan.target.unwrap();
        assert_eq!((found.count, found.kind.as_str(), found.api_version.as_str()), (share, "Pod", "v1"), "{target}");
        assert_eq!(plan.duration, Duration::ZERO, "a pod is killed only once");
    }
}

#[test]
fn default_starting_deadline_and_recovery_timeout_are_five_minutes() {
    let probe = json!({"url": "http://p", "successCondition": "response.status == 200"});
    let plan = parse(&json!({"podKill": {}, "target": {"name": "p"}, "recovery": {"probe": probe}})).unwrap();
    let recovery = plan.recovery.unwrap();
    assert!(recovery.probe.is_some() && recovery.object_condition.is_none());
    assert_eq!((plan.starting_deadline, recovery.timeout), (Duration::from_secs(300), Duration::from_secs(300)));
}

#[test]
fn resource_fault_has_success_and_failure_conditions() {
    let manifest = json!({"apiVersion": "chaos-mesh.org/v1alpha1", "kind": "PodChaos"});
    let fault = json!({"manifest": manifest, "successCondition": "object.status.there", "failureCondition": "object.status.bad"});
    let plan = parse(&json!({"resource": fault, "duration": "10s"})).unwrap();
    let source = |condition: Option<soak_expr::Condition>| condition.map(|it| it.source().to_owned());
    assert_eq!(source(plan.success_condition).as_deref(), Some("object.status.there"));
    assert_eq!(source(plan.failure_condition).as_deref(), Some("object.status.bad"));
    assert_eq!(plan.duration, Duration::from_secs(10));
}

#[test]
fn alternative_has_title_and_optional_target() {
    let other = json!({"name": "own"});
    let one_of = json!([{"name": "kill", "podKill": {}, "target": other}, {"name": "gone", "delete": {}}]);
    let common = json!({"apiVersion": "v1", "kind": "Pod", "name": "common"});
    let mut results = std::collections::BTreeSet::new();
    for seed in 0..20 {
        let spec = json!({"serviceAccountName": "soak", "target": common, "alternatives": one_of});
        let spec: FailureInjectionSpec = serde_json::from_value(spec).unwrap();
        let plan = InjectionPlan::parse(&spec, &seed.to_string()).unwrap();
        results.insert((plan.title(), plan.target.unwrap().name.unwrap()));
    }
    let expected = [("delete (gone)", "common"), ("podKill (kill)", "own")];
    assert_eq!(
        results.into_iter().collect::<Vec<_>>(),
        expected.map(|(fault, name)| (fault.to_owned(), name.to_owned()))
    );
    assert_eq!(parse(&json!({"podKill": {}, "target": other})).unwrap().title(), "podKill");
}
