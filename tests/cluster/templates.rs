//! A run keeps the resolved spec of its template, even if the template changes.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, wait_for};
use soak_api::{ConditionStatus, SoakRun, SoakTemplate, checkpoint::RunPhase, status::condition};

fn template(step: &str) -> Value {
    json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "base"},
        "spec": {
            "parameters": [
                {"name": "pause", "type": "Duration", "default": "3s", "maximum": "10s"},
                {"name": "word"},
            ],
            "runSpec": {
                "cycles": 2,
                "phases": [{"name": "work", "steps": [{"name": step, "sleep": {"duration": "3s"}}]}],
            },
        },
    })
}

async fn apply(namespace: &Namespace, template: Value) {
    let templates: Api<SoakTemplate> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let name = template["metadata"]["name"].as_str().unwrap().to_owned();
    templates.patch(&name, &PatchParams::apply("test").force(), &Patch::Apply(template)).await.unwrap();
}

/// Creates a run that refers to the template.
async fn create_run(namespace: &Namespace, name: &str, parameters: Value) {
    let spec = json!({"serviceAccountName": "soak", "templateRef": {"name": "base"}, "parameters": parameters});
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": name}, "spec": spec});
    namespace.runs().create(&kube::api::PostParams::default(), &serde_json::from_value(run).unwrap()).await.unwrap();
}

fn word() -> Value {
    json!([{"name": "word", "value": "w"}])
}

/// Returns the name of the step in each cycle.
async fn step_names(namespace: &Namespace, run: &SoakRun) -> Vec<String> {
    let records = namespace.records(run, "cycle").await;
    records.iter().map(|it| it["phases"][0]["steps"][0]["name"].as_str().unwrap().to_owned()).collect()
}

async fn stored_specs(namespace: &Namespace) -> Vec<ConfigMap> {
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    maps.list(&ListParams::default().labels("soak.dev/record=spec")).await.unwrap().items
}

#[tokio::test]
async fn template_change_does_not_affect_active_run() {
    let namespace = Namespace::create("templates").await;
    apply(&namespace, template("old")).await;
    let operator = Operator::start(&namespace);
    create_run(&namespace, "active", word()).await;
    let has_started = |run: &SoakRun| run.status.as_ref().is_some_and(|it| it.current_section.is_some());
    namespace.wait_until("active", "started", has_started).await;
    apply(&namespace, template("new")).await;
    operator.kill();
    let _operator = Operator::start(&namespace);
    let run = namespace.wait_until_finished("active").await;
    assert_eq!(run.status.as_ref().unwrap().phase, RunPhase::Succeeded, "{:#?}", run.status);
    assert_eq!(step_names(&namespace, &run).await, ["old", "old"]);
    let stored = &stored_specs(&namespace).await[0];
    let spec: Value = serde_json::from_str(&stored.data.as_ref().unwrap()["spec.json"]).unwrap();
    assert_eq!((&spec["cycles"], &spec["parameters"][0]["value"]), (&json!(2), &json!("3s")));
    namespace.patch_run("active", json!({"rerunToken": "2"})).await;
    namespace
        .wait_until("active", "started its second attempt", |run| run.status.as_ref().is_some_and(|it| it.attempt == 2))
        .await;
    let again = namespace.wait_until_finished("active").await;
    assert_eq!(again.status.as_ref().unwrap().attempt, 2);
    assert_eq!(
        step_names(&namespace, &again).await,
        ["old", "old", "new", "new"],
        "a new attempt uses the current template"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn invalid_parameters_fail_run_before_first_step() {
    let namespace = Namespace::create("templates").await;
    apply(&namespace, template("step")).await;
    let _operator = Operator::start(&namespace);
    for (name, parameters, message) in [
        ("missing", json!([]), "parameter word is required"),
        ("unknown", json!([{"name": "word", "value": "w"}, {"name": "x", "value": "1"}]), "no parameter x"),
        (
            "wrong",
            json!([{"name": "word", "value": "w"}, {"name": "pause", "value": "1m"}]),
            "`1m` must be at most 10s",
        ),
    ] {
        create_run(&namespace, name, parameters).await;
        let run = namespace.wait_until_finished(name).await;
        let status = run.status.as_ref().unwrap();
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InvalidSpec"), "{name}");
        assert!(status.message.contains(message), "{name}: {}", status.message);
    }
    assert!(stored_specs(&namespace).await.is_empty());
    namespace.delete().await;
}

#[tokio::test]
async fn run_waits_for_missing_template() {
    let namespace = Namespace::create("templates").await;
    let _operator = Operator::start(&namespace);
    create_run(&namespace, "early", word()).await;
    namespace
        .create_run("other", json!({"phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]}))
        .await;
    namespace.wait_until_finished("other").await;
    apply(&namespace, template("late")).await;
    let run = namespace.wait_until_finished("early").await;
    assert_eq!(step_names(&namespace, &run).await, ["late", "late"]);
    namespace.delete().await;
}

#[tokio::test]
async fn empty_list_in_run_overrides_template() {
    let namespace = Namespace::create("templates").await;
    let mut template = template("step");
    for list in ["setup", "cleanup"] {
        template["spec"]["runSpec"][list] = json!([{"name": "more", "sleep": {"duration": "1s"}}]);
    }
    apply(&namespace, template).await;
    let _operator = Operator::start(&namespace);
    let spec = json!({"serviceAccountName": "soak", "templateRef": {"name": "base"}, "parameters": word(), "setup": [], "dryRun": true});
    // The typed client omits empty lists.
    namespace
        .apply(
            json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "less"}, "spec": spec}),
        )
        .await;
    namespace.wait_until_finished("less").await;
    let stored = &stored_specs(&namespace).await[0];
    let spec: Value = serde_json::from_str(&stored.data.as_ref().unwrap()["spec.json"]).unwrap();
    assert_eq!((spec.get("setup"), &spec["cleanup"][0]["name"]), (None, &json!("more")), "{spec:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn template_status_names_unknown_field_before_first_run() {
    let namespace = Namespace::create("template").await;
    let _operator = Operator::start(&namespace);
    let template = json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "typo"},
        "spec": {"runSpec": {"cyles": 2}},
    });
    namespace.apply(template).await;
    let templates: Api<SoakTemplate> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let status = wait_for("the status of the template", || async { templates.get("typo").await.ok()?.status }).await;
    let ready = condition::find(&status.conditions, "Ready").unwrap();
    assert_eq!(ready.status, ConditionStatus::False);
    assert!(ready.message.starts_with("spec.runSpec.cyles: unknown field"), "{}", ready.message);
    namespace.delete().await;
}
