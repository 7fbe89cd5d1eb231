//! Invalid input and missing objects cause clear errors.

use futures::future::join_all;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace as CoreNamespace, ServiceAccount};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, PostParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, is_condition, script, step, wait_for};
use soak_api::{ConditionStatus, SoakRun, checkpoint::RunPhase, status::condition};

#[expect(clippy::needless_pass_by_value, reason = "callers pass literals")]
fn phases(steps: Value) -> Value {
    json!({"phases": [{"name": "work", "steps": steps}]})
}

fn wait(kind: &str, name: &str, condition: &str) -> Value {
    json!({"objectRef": {"apiVersion": "v1", "kind": kind, "name": name}, "successCondition": condition})
}

fn message(run: &SoakRun, type_: &str) -> String {
    let conditions = run.status.iter().flat_map(|it| &it.conditions).cloned().collect::<Vec<_>>();
    condition::find(&conditions, type_).map_or_default(|it| it.message.clone())
}

#[tokio::test]
async fn invalid_expression_fails_run_before_first_step() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    let pod = json!({"name": "first", "pod": script("true")});
    let after = |step: Value| phases(json!([pod, step]));
    // Name, spec, field with the error, and text that the message must contain.
    let cases: Vec<(&str, Value, &str, &str)> = vec![
        (
            "no-parse",
            after(json!({"name": "w", "wait": wait("ConfigMap", "x", "object.data.a ==")})),
            "spec.phases[0].steps[1].wait.successCondition",
            "",
        ),
        (
            "no-bool",
            after(json!({"name": "w", "wait": wait("ConfigMap", "x", "1 + 1")})),
            "spec.phases[0].steps[1].wait.successCondition",
            "bool",
        ),
        (
            "wrong-types",
            after(json!({"name": "w", "wait": wait("ConfigMap", "x", "1 + 'a' == 2")})),
            "spec.phases[0].steps[1].wait.successCondition",
            "",
        ),
        (
            "unknown-variable",
            after(json!({"name": "p", "pod": script("echo ${parms.word}")})),
            "spec.phases[0].steps[1].pod.command[2]",
            "parms",
        ),
        (
            "unknown-parameter",
            after(json!({"name": "p", "pod": script("echo ${params.word}")})),
            "spec.phases[0].steps[1].pod",
            "word",
        ),
        (
            "unknown-step",
            after(json!({"name": "p", "pod": script("echo ${steps.missing.outputs.answer}")})),
            "spec.phases[0].steps[1].pod",
            "missing",
        ),
        (
            "later-step",
            phases(
                json!([{"name": "p", "pod": script("echo ${steps.later.outputs.x}")}, {"name": "later", "pod": script("true")}]),
            ),
            "spec.phases[0].steps[0].pod",
            "later",
        ),
        (
            "parameters",
            json!({
                "parameters": [{"name": "a", "value": "${params.b}"}, {"name": "b", "value": "${params.a}"}],
                "phases": [{"name": "work", "steps": [pod]}],
            }),
            "spec.parameters",
            "a",
        ),
        (
            "no-outputs",
            after(json!({"name": "z", "sleep": {"duration": "1s"}, "outputs": [{"name": "a", "value": "1"}]})),
            "spec.phases[0].steps[1].outputs[0].value",
            "sleep",
        ),
    ];
    join_all(cases.iter().map(|(name, spec, ..)| namespace.create_run(name, spec.clone()))).await;
    for (name, _, field, expected) in &cases {
        let run = namespace.wait_until_finished(name).await;
        assert!(is_condition(&run, "Stalled", ConditionStatus::True), "{name}");
        let text = message(&run, "Stalled");
        assert!(text.starts_with(field) && text[field.len()..].contains(expected), "{name}: {text}");
        let status = run.status.unwrap();
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "InvalidSpec"), "{name}");
    }
    assert!(namespace.pods().list(&ListParams::default()).await.unwrap().items.is_empty(), "no step started");
    namespace.delete().await;
}

#[tokio::test]
async fn missing_output_fails_step_that_uses_it() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    namespace
        .create_run(
            "missing",
            phases(json!([
                {"name": "say", "pod": script("true")},
                {"name": "use", "pod": script("echo ${steps.say.outputs.answer}")},
            ])),
        )
        .await;
    let run = namespace.wait_until_finished("missing").await;
    let record = &namespace.records(&run, "cycle").await[0];
    let step = &record["phases"][0]["steps"][1];
    assert_eq!((&step["state"], &step["reason"]), (&json!("Failed"), &json!("InvalidExpression")), "{step:#}");
    assert!(step["message"].as_str().unwrap().contains("answer"), "{step:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn wait_for_missing_output_fails_before_its_timeout() {
    let namespace = Namespace::create("input").await;
    namespace
        .allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}]))
        .await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}})).await;
    let _operator = Operator::start(&namespace);
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    let steps = json!([
        {"name": "say", "pod": script(r#"echo '{"question": 1}' > /dev/termination-log"#)},
        {"name": "use", "wait": {"objectRef": object, "successCondition": "steps.say.outputs.answer == 42"}},
    ]);
    namespace.create_run("missing", phases(steps)).await;
    let run = namespace.wait_until_finished("missing").await;
    let step = &namespace.records(&run, "cycle").await[0]["phases"][0]["steps"][1];
    assert!(step["state"] == "Failed" && step["message"].as_str().unwrap().contains("question"), "{step:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn timeout_of_wait_names_missing_object() {
    let namespace = Namespace::create("input").await;
    let maps = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}]);
    namespace.allow("soak-maps", maps).await;
    let _operator = Operator::start(&namespace);
    let wait = wait("ConfigMap", "absent", "object.data.here == 'yes'");
    namespace.create_run("never", phases(json!([{"name": "w", "timeout": "15s", "wait": wait}]))).await;
    let run = namespace.wait_until_finished("never").await;
    let record = &namespace.records(&run, "cycle").await[0];
    let step = &record["phases"][0]["steps"][0];
    assert_eq!(step["reason"], "Timeout", "{step:#}");
    assert!(step["message"].as_str().unwrap().contains("absent"), "{step:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn manifest_of_two_megabytes_is_rejected() {
    let namespace = Namespace::create("input").await;
    let args: Vec<String> = (0..64).map(|_| "x".repeat(32_768)).collect();
    let spec = json!({
        "serviceAccountName": "soak", "cycles": 1,
        "phases": [{"name": "work", "steps": [{"name": "p", "pod": {"image": "x", "args": args}}]}],
    });
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "big"}, "spec": spec});
    let run: SoakRun = serde_json::from_value(run).unwrap();
    let error = namespace.runs().create(&PostParams::default(), &run).await.unwrap_err().to_string();
    assert!(error.contains("large"), "{error}");
    namespace.delete().await;
}

#[tokio::test]
async fn run_waits_for_missing_service_account() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    let mut spec = phases(json!([{"name": "nap", "sleep": {"duration": "10ms"}}]));
    spec["serviceAccountName"] = json!("late");
    namespace.create_run("late", spec).await;
    let run = namespace
        .wait_until("late", "reported the missing service account", |run| {
            run.status.as_ref().is_some_and(|status| status.message.contains("/late"))
        })
        .await;
    assert!(!is_condition(&run, "Completed", ConditionStatus::True));
    assert_eq!(run.status.unwrap().reason, "NotFound");
    namespace.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "late"}})).await;
    assert_eq!(namespace.wait_until_finished("late").await.status.unwrap().phase, RunPhase::Succeeded);
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_service_account_fails_next_step() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    namespace
        .create_run(
            "orphan",
            phases(json!([
                {"name": "before", "pod": script("sleep 15")},
                {"name": "after", "pod": script("true")},
            ])),
        )
        .await;
    namespace
        .wait_until("orphan", "started its first step", |run| {
            step(run, "before").is_some_and(|it| it.running_at.is_some())
        })
        .await;
    let accounts: Api<ServiceAccount> = Api::namespaced(namespace.client.clone(), &namespace.name);
    accounts.delete("soak", &DeleteParams::default()).await.unwrap();
    let run = namespace.wait_until_finished("orphan").await;
    let record = &namespace.records(&run, "cycle").await[0];
    let step = &record["phases"][0]["steps"][1];
    assert_eq!(step["state"], "Failed", "{step:#}");
    assert!(step["message"].as_str().unwrap().contains("soak"), "the message names the service account: {step:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn namespace_with_active_run_can_be_deleted() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    let busy = script("trap 'exit 0' TERM; while true; do sleep 0.1; done");
    let mut spec = phases(json!([{"name": "busy", "pod": busy}]));
    spec["cleanup"] = json!([{"name": "tidy", "pod": script("true")}]);
    namespace.create_run("gone", spec).await;
    namespace
        .wait_until("gone", "started its step", |run| step(run, "busy").is_some_and(|it| it.running_at.is_some()))
        .await;
    let namespaces: Api<CoreNamespace> = Api::all(namespace.client.clone());
    namespaces.delete(&namespace.name, &DeleteParams::background()).await.unwrap();
    wait_for("the deletion of the namespace", || async {
        namespaces.get_opt(&namespace.name).await.ok()?.is_none().then_some(())
    })
    .await;
}

#[tokio::test]
async fn run_succeeds_without_records_that_other_client_deletes() {
    let namespace = Namespace::create("input").await;
    let _operator = Operator::start(&namespace);
    let mut spec = phases(json!([{"name": "nap", "sleep": {"duration": "500ms"}}]));
    spec["cycles"] = json!(4);
    namespace.create_run("incomplete", spec).await;
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let cycle_records = ListParams::default().labels("soak.dev/record=cycle");
    let deleted = wait_for("the second record", || async {
        let mut names: Vec<String> = maps.list(&cycle_records).await.ok()?.iter().map(ResourceExt::name_any).collect();
        names.sort();
        (names.len() >= 2).then_some(names)
    })
    .await;
    for name in &deleted {
        maps.delete(name, &DeleteParams::default()).await.unwrap();
    }
    let run = namespace.wait_until_finished("incomplete").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.cycles.completed, status.cycles.succeeded), (RunPhase::Succeeded, 4, 4));
    let numbers: Vec<u64> =
        namespace.records(&run, "cycle").await.iter().map(|record| record["cycle"].as_u64().unwrap()).collect();
    let left = 4 - deleted.len() as u64;
    assert_eq!(numbers, (5 - left..=4).collect::<Vec<_>>());
    assert_eq!(namespace.records(&run, "summary").await[0]["cycles"]["succeeded"], 4);
    namespace.delete().await;
}
