//! Attacks through `spec.test`, and on the service accounts for tests.

use std::{env, process::Command};

use kube::Api;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, wait_for};
use soak_api::{Reason, RunState, SoakSchedule};

async fn namespace_with_shop() -> Namespace {
    let namespace = Namespace::create("hostile-test").await;
    let labels = json!({"app": "shop"});
    let container = json!({"name": "secret-name", "image": "localhost/busybox:1", "command": ["true"]});
    let pod =
        json!({"metadata": {"labels": labels}, "spec": {"nodeSelector": {"no": "node"}, "containers": [container]}});
    let deployment = json!({"selector": {"matchLabels": labels}, "template": pod});
    let service = json!({"selector": labels, "ports": [{"name": "http", "port": 80}]});
    for (version, kind, spec) in [("apps/v1", "Deployment", deployment), ("v1", "Service", service)] {
        namespace.apply(json!({"apiVersion": version, "kind": kind, "metadata": {"name": "shop"}, "spec": spec})).await;
    }
    namespace
}

async fn allow_reading(namespace: &Namespace, resources: &[&str]) {
    let rules = json!([{"apiGroups": ["", "apps", "policy"], "resources": resources, "verbs": ["get", "list"]}]);
    namespace.allow(&resources[0].replace('/', "-"), rules).await;
}

async fn plan(namespace: &Namespace, name: &str, openapi: &Value) -> RunState {
    let test = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}, "openapi": openapi});
    namespace.create_run(name, json!({"dryRun": true, "test": test})).await;
    namespace.wait_until_finished(name).await.status.unwrap()
}

async fn store(namespace: &Namespace, name: &str, text: &str) -> Value {
    let data = json!({"api": text});
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data})).await;
    json!({"configMapKeyRef": {"name": name, "key": "api"}})
}

#[tokio::test]
async fn test_reads_nothing_that_its_account_cannot() {
    let namespace = namespace_with_shop().await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    let document = store(&namespace, "private", "openapi: 3.0.0\npaths: {/secret-path: {get: {}}}").await;
    let assert_denied = |status: RunState, resource: &str| {
        assert!(status.reason == Reason::PermissionDenied && status.message.contains(resource), "{}", status.message);
        assert!(!json!(status.test_plan).to_string().contains("secret-"));
    };
    assert_denied(plan(&namespace, "workload", &Value::Null).await, "deployments");
    allow_reading(&namespace, &["deployments", "services", "pods", "poddisruptionbudgets"]).await;
    assert_denied(plan(&namespace, "document", &document).await, "configmaps");

    allow_reading(&namespace, &["services/proxy", "configmaps"]).await;
    let beyond_service = json!({"path": "/../../../configmaps/private"});
    let status = plan(&namespace, "path", &beyond_service).await;
    assert!(
        status.message.contains("spec.test.openapi.path") && !status.message.contains("secret-"),
        "{}",
        status.message
    );
    namespace.delete().await;
}

#[tokio::test]
async fn oversized_openapi_spec_is_refused_and_next_test_is_planned() {
    let namespace = namespace_with_shop().await;
    allow_reading(&namespace, &["deployments", "services", "pods", "poddisruptionbudgets", "configmaps"]).await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    let aliases: Vec<String> = (1..30).map(|it| format!("a{it}: &a{it} [*a{0}, *a{0}]", it - 1)).collect();
    let parameters: Vec<Value> = (0..5_000).map(|it| json!({"name": format!("p{it}"), "in": "query"})).collect();
    let paths: Value = (0..20_000).map(|it| (format!("/p{it}"), json!({"$ref": "#/item"}))).collect();
    let references = json!({"openapi": "3.0.0", "paths": paths, "item": {"get": {"parameters": parameters}}});
    for (name, text) in [
        ("aliases", format!("openapi: 3.0.0\na0: &a0 [x]\n{}", aliases.join("\n"))),
        ("nesting", format!("openapi: 3.0.0\na: {}", "[".repeat(900_000))),
        ("references", references.to_string()),
    ] {
        let status = plan(&namespace, name, &store(&namespace, name, &text).await).await;
        assert!(
            status.reason == Reason::TestRefused && status.message.contains("spec.test.openapi"),
            "{}",
            status.message
        );
    }
    let harmless = store(&namespace, "harmless", "openapi: 3.0.0\npaths: {/items: {get: {}}}").await;
    namespace.allow("all", json!([{"apiGroups": ["", "apps", "soak.dev"], "resources": ["*"], "verbs": ["*"]}])).await;
    assert_eq!(plan(&namespace, "harmless", &harmless).await.test_plan.unwrap().requests, ["GET /items"]);
    namespace.delete().await;
}

/// One sync of a GitOps tool creates all tests of a namespace at once.
#[tokio::test]
async fn two_hundred_tests_at_once_are_planned() {
    let namespace = namespace_with_shop().await;
    let rules = json!([{"apiGroups": ["", "apps", "policy", "soak.dev"], "resources": ["*"], "verbs": ["*"]}]);
    namespace.allow("all", rules).await;
    let deep = format!("openapi: 3.0.0\npaths: {{/items: {{get: {{}}}}}}\nx: {}1{}", "{a: ".repeat(98), "}".repeat(98));
    let openapi = store(&namespace, "deep", &deep).await;
    let names: Vec<String> = (0..200).map(|number| format!("t{number}")).collect();
    for name in &names {
        let test = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}, "openapi": openapi});
        namespace.create_run(name, json!({"dryRun": true, "test": test})).await;
    }
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    for name in &names {
        let status = namespace.wait_until_finished(name).await.status.unwrap();
        assert_eq!(status.test_plan.unwrap().requests, ["GET /items"], "{}", status.message);
    }
    namespace.delete().await;
}

#[tokio::test]
async fn annotation_gets_no_permission_of_operator_and_stays_text() {
    let namespace = namespace_with_shop().await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    let document = store(&namespace, "private", "openapi: 3.0.0\npaths: {/secret-path: {get: {}}}").await;
    let run = json!({"serviceAccountName": "soak", "dryRun": true, "test": {}});
    let spec = json!({"schedule": "0 0 29 2 *", "serviceAccountName": "scheduler", "workloadSelector": {}, "runTemplate": {"spec": run}});
    let schedules = Api::<SoakSchedule>::namespaced(namespace.client.clone(), &namespace.name);
    let start = async |annotation: &str| {
        let patch = kube::api::Patch::Merge(json!({"metadata": {"annotations": {"soak.dev/test": annotation}}}));
        let deployments =
            Api::<k8s_openapi::api::apps::v1::Deployment>::namespaced(namespace.client.clone(), &namespace.name);
        deployments.patch("shop", &kube::api::PatchParams::default(), &patch).await.unwrap();
        let metadata = json!({"name": "nightly", "annotations": {"soak.dev/trigger": annotation}});
        namespace
            .apply(
                json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": metadata, "spec": spec}),
            )
            .await;
    };
    let finish = async || {
        let read = || async {
            let schedule = schedules.get("nightly").await.unwrap();
            let id = schedule.trigger()?;
            schedule.status?.night.filter(|night| night.id == id && night.finished_at.is_some())
        };
        soak_findings::night::message(&wait_for("the end of the night", read).await)
    };
    let own = json!({"apiGroups": ["soak.dev"], "resources": ["*"], "verbs": ["create", "patch", "delete"]});
    namespace.create_account("scheduler", json!([own])).await;
    start(&json!({"openapi": document}).to_string()).await;
    let is_denied = || async {
        let status = schedules.get("nightly").await.unwrap().status?;
        status.conditions.iter().any(|it| it.reason == "PermissionDenied").then_some(status.night)
    };
    assert_eq!(wait_for("the missing permission", is_denied).await, None);

    let lists = json!({"apiGroups": ["", "apps", "argoproj.io"], "resources": ["*"], "verbs": ["list"]});
    namespace.create_account("scheduler", json!([own, lists])).await;
    allow_reading(&namespace, &["deployments", "services", "pods", "poddisruptionbudgets"]).await;
    let message = finish().await;
    assert!(message.contains("configmaps") && !message.contains("secret-"), "{message}");

    for (annotation, expected) in [
        ("serviceAccountName: scheduler", "serviceAccountName: unknown field"),
        (r#""\nFixed:\n- ${run.uid}\e[2J": 1"#, "Fixed: - ${run.uid}"),
        ("container: '${run.uid}'", "spec.test.container: must be one of"),
    ] {
        start(annotation).await;
        let message = finish().await;
        assert!(message.contains(expected) && message.lines().count() == 3 && !message.contains('\u{1b}'), "{message}");
    }
    namespace.delete().await;
}

/// A test could otherwise act as each account of its namespace, and a schedule could read Secrets.
#[test]
fn accounts_for_tests_have_no_token_and_cannot_gain_permissions() {
    let output = Command::new(env::var_os("SOAK_TEST_HELM").unwrap())
        .args(["template", concat!(env!("CARGO_MANIFEST_DIR"), "/charts/soak-operator")])
        .args(["--show-only=templates/test-accounts.yaml", "--set=rbac.testAccounts=true,rbac.tenantNamespaces={a,*}"])
        .output()
        .unwrap();
    let objects: Vec<Value> =
        serde_yaml_ng::Deserializer::from_slice(&output.stdout).map(|it| Value::deserialize(it).unwrap()).collect();
    assert_eq!(objects.len(), 6, "{}", String::from_utf8_lossy(&output.stderr));
    for object in objects {
        match object["kind"].as_str().unwrap() {
            "ServiceAccount" => assert_eq!(object["automountServiceAccountToken"], false),
            "RoleBinding" => assert_eq!(object["subjects"][0]["namespace"], object["metadata"]["namespace"]),
            "ClusterRole" => {
                let is_scheduler = object["metadata"]["name"] == "soak-scheduler";
                for rule in object["rules"].as_array().unwrap() {
                    let text = rule.to_string();
                    let starts_runs =
                        ["soakruns", "soakschedules"].iter().any(|kind| text.contains(kind)) && text.contains("create");
                    let only_lists = rule["verbs"] == json!(["list"]) && !text.contains("secrets");
                    assert!(if is_scheduler { starts_runs || only_lists } else { !starts_runs }, "{rule}");
                    for part in ["*", "rbac", "serviceaccounts", "impersonate", "escalate", "nodes", "status"] {
                        assert!(!text.contains(part), "{rule}");
                    }
                }
            }
            other => panic!("unexpected {other}"),
        }
    }
}
