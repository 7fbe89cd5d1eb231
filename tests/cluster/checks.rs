//! `criteria.checks` with a baseline, and the effects of faults.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, plugin};
use soak_api::names::label;

fn config_map(value: u32) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "system"}, "data": {"value": value.to_string()}})
}

fn object_ref() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "system"})
}

async fn create_namespace(prefix: &str) -> Namespace {
    let namespace = Namespace::create(prefix).await;
    namespace.allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}])).await;
    namespace
}

#[tokio::test]
async fn run_is_compared_with_baseline_that_its_account_can_read() {
    let namespace = create_namespace("baseline").await;
    let _operator = Operator::start(&namespace);
    let start = async |name: &str, value: u32, baseline: Value, cooldown: &str| {
        namespace.apply(config_map(value)).await;
        let read = json!({
            "name": "read", "outputs": [{"name": "size", "value": "int(object.data.value)"}],
            "wait": {"objectRef": object_ref(), "successCondition": "object.data.value == params.value"},
        });
        let check = json!({"name": "size", "metric": "steps.read.outputs.size", "statistic": "Change", "max": "10%"});
        let mut spec = json!({
            "serviceAccountName": "soak", "cycles": 4, "cooldown": cooldown, "phases": [{"name": "work", "steps": [read]}],
            "parameters": [{"name": "value", "value": value.to_string()}], "criteria": {"checks": [check], "baseline": baseline},
        });
        spec["criteria"]["baseline"]["ignore"] = json!(["Parameters"]);
        let metadata = json!({"name": name, "labels": {label::SCHEDULE: "nightly"}});
        namespace
            .apply(json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": metadata, "spec": spec}))
            .await;
    };
    let expect = async |name: &str, reason: &str, part: &str| {
        let status = namespace.wait_until_finished(name).await.status.unwrap();
        assert!(status.reason == reason && status.message.contains(part), "{}: {}", status.reason, status.message);
    };
    start("first", 100, json!({"lastRuns": 3}), "10ms").await;
    let is_denied = |run: &soak_api::SoakRun| run.status.as_ref().is_some_and(|it| it.message.contains("soakruns"));
    namespace.wait_until("first", "reported the missing permission", is_denied).await;
    namespace
        .allow("runs", json!([{"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["get", "list"]}]))
        .await;
    expect("first", "NoBaseline", "no earlier run").await;
    start("same", 100, json!({"run": "first"}), "10ms").await;
    expect("same", "CriteriaMet", "1 of 1 checks succeeded").await;
    start("worse", 150, json!({"lastRuns": 3}), "10ms").await;
    expect("worse", "CriteriaNotMet", "since 2 earlier runs is 50 %").await;
    start("other", 100, json!({"run": "first"}), "20ms").await;
    expect("other", "BaselineUnusable", "run first is not comparable").await;
    let trend = String::from_utf8(plugin(&namespace, &["trend", "first", "same", "worse"]).stdout).unwrap();
    assert!(trend.contains("▁▁█") && trend.contains("since 2 earlier runs is 50 %"), "{trend}");

    // A regression doesn't become the baseline if the summaries of the earlier runs are lost.
    let maps = Api::<ConfigMap>::namespaced(namespace.client.clone(), &namespace.name);
    for name in maps.list(&ListParams::default()).await.unwrap().iter().map(ResourceExt::name_any) {
        if name.ends_with("-summary") {
            maps.delete(&name, &DeleteParams::default()).await.unwrap();
        }
    }
    for name in ["lost", "still-lost"] {
        start(name, 150, json!({"lastRuns": 3}), "10ms").await;
        expect(name, "Inconclusive", "to start a new baseline").await;
    }
    namespace.delete().await;
}

#[tokio::test]
async fn cycle_whose_fault_had_no_effect_is_inconclusive() {
    let namespace = create_namespace("effect").await;
    namespace
        .allow("faults", json!([{"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["*"]}]))
        .await;
    namespace.apply(config_map(1)).await;
    let own = Namespace::create("effect-operator").await;
    let _operator = Operator::start_in_namespace(&namespace, &own.name, &["--injection-namespace-label="]);
    let deletion = |condition: &str, timeout: &str| {
        let effect = json!({"objectRef": object_ref(), "successCondition": condition, "timeout": timeout});
        let template = json!({"target": object_ref(), "delete": {}, "effect": effect});
        json!({"phases": [{"name": "work", "steps": [{"name": "remove", "inject": {"template": template}}]}]})
    };
    namespace.create_run("with", deletion("object == null", "2m")).await;
    let status = namespace.wait_until_finished("with").await.status.unwrap();
    assert_eq!(status.reason, "CriteriaMet", "{}", status.message);
    namespace.apply(config_map(1)).await;
    namespace.create_run("without", deletion("object.data.value == '2'", "1s")).await;
    let status = namespace.wait_until_finished("without").await.status.unwrap();
    assert_eq!(status.reason, "Inconclusive", "{}", status.message);
    assert!(status.recent_cycles[0].reason.starts_with("NoEffect"), "{:?}", status.recent_cycles);
    own.delete().await;
    namespace.delete().await;
}

#[tokio::test]
async fn rare_harmless_patch_and_misspelled_object_do_not_count_as_effect() {
    let namespace = create_namespace("effect").await;
    let rule = |group: &str, resource: &str| json!({"apiGroups": [group], "resources": [resource], "verbs": ["*"]});
    namespace.allow("faults", json!([rule("soak.dev", "failureinjections"), rule("apps", "deployments")])).await;
    let (labels, containers) = (json!({"app": "web"}), json!([{"name": "web", "image": "localhost/pause:1"}]));
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": containers}});
    let spec = json!({"replicas": 0, "selector": {"matchLabels": labels}, "template": template});
    namespace
        .apply(json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}))
        .await;
    let own = Namespace::create("effect-operator").await;
    let _operator = Operator::start_in_namespace(&namespace, &own.name, &["--injection-namespace-label="]);
    let run = |name: &str| {
        let deployment = |name: &str| json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name});
        let ready =
            json!({"name": "ready", "wait": {"objectRef": deployment("web"), "successCondition": "ready(object)"}});
        let effect = json!({"objectRef": deployment(name), "successCondition": "!ready(object)"});
        let patch = json!({"patch": {"spec": {"revisionHistoryLimit": 3}}});
        let template = json!({"target": deployment("web"), "patch": patch, "duration": "1s", "effect": effect});
        let steps = json!([ready, {"name": "patch", "inject": {"template": template}}]);
        json!({"cycles": 8, "phases": [{"name": "work", "steps": steps}]})
    };
    namespace.create_run("harmless", run("web")).await;
    let status = namespace.wait_until_finished("harmless").await.status.unwrap();
    assert!(status.recent_cycles.iter().all(|it| it.reason.starts_with("NoEffect")), "{:?}", status.recent_cycles);
    namespace.create_run("misspelled", run("wep")).await;
    let run = namespace.wait_until_finished("misspelled").await;
    let record = namespace.records(&run, "cycle").await[0].to_string();
    assert!(record.contains("wep does not exist"), "{record}");
    own.delete().await;
    namespace.delete().await;
}
