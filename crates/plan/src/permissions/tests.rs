//! Permissions of steps and faults, and of parts of a spec that are easy to forget.

use super::*;
use soak_api::{permission::Permission, spec::fault::FaultBody};

/// Returns the requirements of a run with one step, one on each line.
#[expect(clippy::needless_pass_by_value, reason = "tests pass literals")]
fn lines(step: Value, fields: Value) -> Vec<String> {
    let mut spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "p", "steps": [step]}]});
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let spec = serde_json::from_value(spec).unwrap();
    let plan = Plan::parse(&spec).unwrap();
    let Requirements { known, unknown } = for_run(&spec, &plan, &Scope::new().with("params", json!(plan.parameters)));
    let line = |it: Requirement| {
        let necessity = format!("{:?}", it.necessity);
        let parts = [
            necessity.split('(').next().unwrap(),
            &it.verbs.join(","),
            &it.kind,
            &it.subresource,
            &it.name,
            &it.cluster,
        ];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    };
    known.into_iter().map(line).chain(unknown).collect()
}

#[test]
fn fields_of_step_select_its_rules() {
    let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
    let header = json!({"name": "A", "valueFrom": {"configMapKeyRef": {"name": "keys", "key": "a"}}});
    let cases: [(&str, Value, &[&str]); 7] = [
        (
            "scale",
            json!({"objectRef": object, "replicas": 1}),
            &["Required patch Deployment scale a", "Required list,watch Deployment"],
        ),
        ("delete", json!({"objectRef": object, "wait": false}), &["Required get,delete Deployment a"]),
        (
            "apply",
            json!({"manifest": manifest}),
            &["Required create,get,patch ConfigMap a", "Required delete ConfigMap a"],
        ),
        ("apply", json!({"manifest": manifest, "deleteAfter": "Never"}), &["Required create,get,patch ConfigMap a"]),
        (
            "http",
            json!({"service": {"name": "a", "port": 80}, "method": "POST"}),
            &["Required create Service proxy a:80"],
        ),
        ("http", json!({"url": "http://a", "headers": [header]}), &["Expected get ConfigMap keys"]),
        (
            "load",
            json!({"duration": "1s", "rate": 1, "http": {"headers": [header], "requests": [{"name": "a", "url": "http://a"}]}}),
            &["Required create,get,patch,delete Pod", "Required get Pod log"],
        ),
    ];
    for (kind, fields, expected) in cases {
        assert_eq!(lines(json!({"name": "s", kind: fields}), json!({})), expected, "{kind}");
    }
}

#[test]
fn injection_checks_permissions_for_its_target() {
    let pod = Permission::new("", "", "pods", Some("n")).with_name("a");
    let cases: [(Value, Check, &[&str]); 4] = [
        (json!({"podKill": {}}), Check::Change, &["delete pods named a"]),
        (json!({"podKill": {"evict": true}}), Check::Change, &["create pods/eviction named a"]),
        (json!({"delete": {"restore": true}}), Check::Change, &["delete pods named a", "create pods"]),
        (json!({"network": {"mode": "NetworkPolicy"}}), Check::Canary, &["create pods", "get pods", "delete pods"]),
    ];
    for (body, check, expected) in cases {
        let fault = serde_json::from_value::<FaultBody>(body.clone()).unwrap().fault().unwrap();
        let found: Vec<String> = for_check(check, &fault, "Pod", &pod).iter().map(Permission::to_string).collect();
        assert_eq!(found, expected.iter().map(|it| format!("{it} in namespace n")).collect::<Vec<_>>(), "{body}");
    }
}

#[test]
fn fault_that_may_never_start_does_not_block_run() {
    let step = json!({"name": "s", "sleep": {"duration": "1s"}});
    let template = json!({"target": {"name": "web"}, "podKill": {}});
    for (field, value, necessity) in [
        ("probability", json!("1"), "Required"),
        ("probability", json!("0"), "Expected"),
        ("cycleInterval", json!(5), "Expected"),
    ] {
        let injections = json!([{"name": "kill", "phase": "p", "template": template, field: value}]);
        let found = lines(step.clone(), json!({"injections": injections}));
        assert_eq!(found[2], format!("{necessity} delete Pod web"), "{field}: {value}");
    }
    let phases = json!([{"name": "p", "when": "false", "steps": [{"name": "s", "inject": {"template": template}}]}]);
    assert_eq!(lines(step, json!({"phases": phases}))[2], "Expected delete Pod web");
}

#[test]
fn recovery_is_required_unless_condition_can_skip_fault() {
    let recovery = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"}, "successCondition": "ready(object)"});
    let inject = json!({"cluster": "b", "template": {"target": {"selector": {"matchLabels": {"a": "b"}}}, "podKill": {}, "recovery": recovery}});
    let clusters = json!({"clusters": [{"name": "b", "kubeconfigSecretRef": {"name": "hub-b"}}]});
    let expected = [
        "Required create,get,patch,delete,list,watch FailureInjection",
        "Required list Pod b",
        "Expected get Pod b",
        "Expected delete Pod b",
        "Required list,watch Deployment b",
        "Expected get Secret hub-b",
    ];
    assert_eq!(lines(json!({"name": "s", "inject": inject}), clusters.clone()), expected);
    let conditional = lines(json!({"name": "s", "when": "cycle.number > 1", "inject": inject}), clusters);
    assert_eq!(conditional[4], "Expected list,watch Deployment b");
}

#[test]
fn monitors_baselines_snapshots_and_secrets_count() {
    let step = json!({"name": "s", "sleep": {"duration": "1s"}});
    let fields = json!({
        "parameters": [{"name": "secret", "value": "db"}],
        "monitors": [{"name": "logs", "podLogs": {"patterns": ["panic"]}}],
        "snapshots": [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}],
        "evidence": {"redact": [{"secretName": "${params.secret}"}]},
        "criteria": {"baseline": {"lastRuns": 3}, "checks": [{"name": "c", "metric": "cycle", "statistic": "Change", "max": "5%"}]},
    });
    let expected = [
        "Required list,watch Pod",
        "Required get Pod log",
        "Optional list Pod",
        "Optional get Pod log",
        "Optional watch Pod",
        "Optional list Event",
        "Optional get Deployment shop",
        "Expected get,list SoakRun",
        "Expected get ConfigMap",
        "Optional get Secret db",
    ];
    assert_eq!(lines(step, fields), expected);
}

#[test]
fn values_of_later_cycles_widen_name_or_are_reported() {
    let patch = |field: &str| {
        let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
        object[field] = json!("c-${cycle.number}");
        lines(json!({"name": "s", "patch": {"objectRef": object, "patch": {}}}), json!({}))
    };
    assert_eq!(patch("name"), ["Expected patch ConfigMap"]);
    assert_eq!(patch("namespace"), ["spec.phases[0].steps[0]"]);
}
