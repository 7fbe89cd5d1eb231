//! Permissions of the examples in the reference, and of parts of a spec that are easy to forget.

use std::{collections::BTreeSet, fs};

use super::*;
use soak_api::spec::{fault::Fault, step::Action};

const VERBS: [&str; 6] = ["create", "delete", "get", "list", "patch", "watch"];

#[expect(clippy::disallowed_methods, reason = "the test reads the examples of the reference")]
fn example(name: &str) -> Value {
    let path = format!("{}/../../docs/reference/examples/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
    serde_yaml_ng::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

fn named_verbs(text: &str) -> BTreeSet<&'static str> {
    VERBS.into_iter().filter(|verb| text.contains(&format!("`{verb}`"))).collect()
}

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
fn reference_names_verbs_of_each_step() {
    for (kind, text) in Action::PERMISSIONS {
        let steps: Vec<soak_api::Step> =
            serde_json::from_value(example(&format!("soakrun.spec.phases.steps.{kind}"))).unwrap();
        let (mut found, scope) = (Requirements::default(), Scope::new());
        let cluster = if *kind == "load" { "" } else { "other" };
        for action in steps.iter().filter_map(|step| step.body.action()).filter(|action| action.kind() == *kind) {
            steps::add_action(&mut found.collector("", cluster, &scope), &action);
        }
        assert_eq!(
            found.known.into_iter().flat_map(|it| it.verbs).collect::<BTreeSet<_>>(),
            named_verbs(text),
            "{kind}: {text}"
        );
    }
}

#[test]
fn each_fault_needs_only_verbs_that_reference_names() {
    for (kind, text) in Fault::PERMISSIONS {
        let (mut found, scope) = (Requirements::default(), Scope::new());
        let target = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "selector": {}});
        for mode in ["Netem", "NetworkPolicy"] {
            let fault = json!({"restore": true, "drain": true, "evict": mode == "Netem", "mode": mode, "patch": {"template": {}}});
            faults::add(&mut found.collector("", "", &scope), &json!({*kind: fault, "target": target}));
        }
        assert_eq!(
            found.known.into_iter().flat_map(|it| it.verbs).collect::<BTreeSet<_>>(),
            named_verbs(text),
            "{kind}: {text}"
        );
    }
}

#[test]
fn recovery_is_required_unless_condition_can_skip_fault() {
    let recovery = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"}, "successCondition": "ready(object)"});
    let inject = json!({"cluster": "b", "template": {"target": {"selector": {"matchLabels": {"a": "b"}}}, "podKill": {}, "recovery": recovery}});
    let clusters = json!({"clusters": [{"name": "b", "kubeconfigSecretRef": {"name": "hub-b"}}]});
    let expected = [
        "Required create,get,patch,delete,list,watch FailureInjection",
        "Required list Pod b",
        "Expected get,delete Pod b",
        "Required list,watch Deployment b",
        "Expected get Secret hub-b",
    ];
    assert_eq!(lines(json!({"name": "s", "inject": inject}), clusters.clone()), expected);
    let conditional = lines(json!({"name": "s", "when": "cycle.number > 1", "inject": inject}), clusters);
    assert_eq!(conditional[3], "Expected list,watch Deployment b");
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
