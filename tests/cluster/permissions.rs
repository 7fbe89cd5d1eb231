//! A run acts with the permissions of its service account, and its status names missing permissions.

use futures::future::join_all;
use k8s_openapi::api::{core::v1::Pod, rbac::v1::RoleBinding};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, is_condition, script};
use soak_api::{ConditionStatus, SoakRun, checkpoint::RunPhase};

fn single_step(step: Value) -> Value {
    let mut step = step;
    step["name"] = json!("one");
    json!({"phases": [{"name": "work", "steps": [step]}]})
}

/// Returns a run with a monitor on the cluster of a role.
fn monitoring(monitor: Value) -> Value {
    let mut spec = single_step(json!({"sleep": {"duration": "1s"}}));
    let mut monitor = monitor;
    monitor["name"] = json!("monitor");
    monitor["cluster"] = json!("primary");
    spec["monitors"] = json!([monitor]);
    spec["clusters"] = json!([{"name": "here"}]);
    spec["roles"] = json!({"primary": "here"});
    spec
}

async fn check_missing_permission(namespace: &Namespace, name: &str, permission: &str) -> String {
    let location = format!("in namespace {}", namespace.name);
    let run = namespace.wait_until(name, "reported the missing permission", |run| text(run).contains(permission)).await;
    assert!(text(&run).contains(&location) && text(&run).contains("unprivileged"), "{name}: {}", text(&run));
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Validating, "PermissionDenied"), "{name}");
    assert!(!is_condition(&run, "Completed", ConditionStatus::True), "{name}: the run waits for the permission");
    text(&run).to_owned()
}

async fn start_unprivileged(namespace: &Namespace, name: &str, mut spec: Value) {
    spec["serviceAccountName"] = json!("unprivileged");
    namespace.create_run(name, spec).await;
}

fn text(run: &SoakRun) -> &str {
    run.status.as_ref().map_or("", |status| &status.message)
}

/// Waits until a run has a pod, and returns it.
async fn pod_of(namespace: &Namespace, run: &str) -> Pod {
    let selector = ListParams::default().labels(&format!("soak.dev/run={run}"));
    let pods = namespace.pods();
    crate::support::wait_for("the pod", || async { pods.list(&selector).await.ok()?.items.into_iter().next() }).await
}

#[tokio::test]
async fn missing_permission_is_reported_with_verb_resource_and_namespace() {
    let namespace = Namespace::create("permissions").await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "unprivileged"}})).await;
    let _operator = Operator::start(&namespace);
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m"}});
    let reference = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "m"});
    let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let job = json!({"spec": {"template": {"spec": {"containers": [{"name": "c", "image": "x"}]}}}});
    let cases = [
        ("pod", json!({"pod": script("true")}), "create pods"),
        ("job", json!({"job": job}), "create jobs.batch"),
        ("wait", json!({"wait": {"objectRef": reference, "successCondition": "true"}}), "list configmaps"),
        ("apply", json!({"apply": {"manifest": map}}), "create configmaps"),
        (
            "patch",
            json!({"patch": {"objectRef": reference, "patch": {"data": {"a": "b"}}}}),
            "patch configmaps named m",
        ),
        ("scale", json!({"scale": {"objectRef": web, "replicas": 1}}), "patch deployments/scale.apps named web"),
        ("delete", json!({"delete": {"objectRef": reference}}), "delete configmaps named m"),
        ("resource", json!({"resource": {"manifest": map, "successCondition": "true"}}), "create configmaps"),
    ];
    join_all(cases.iter().map(|(name, step, _)| start_unprivileged(&namespace, name, single_step(step.clone())))).await;
    for (name, _, permission) in &cases {
        check_missing_permission(&namespace, name, permission).await;
    }
    assert!(namespace.pods().list(&ListParams::default()).await.unwrap().items.is_empty());
    let missing_kind = json!({"apiVersion": "test.example/v1", "kind": "Nowhere"});
    let watches = [
        ("watch", json!({"resource": reference}), "list configmaps"),
        ("watch-pods", json!({"podHealth": {}}), "list pods"),
    ];
    join_all(watches.iter().map(|(name, it, _)| start_unprivileged(&namespace, name, monitoring(it.clone())))).await;
    for (name, monitor, permission) in &watches {
        let message = check_missing_permission(&namespace, name, permission).await;
        let field = format!("spec.monitors[0].{}", monitor.as_object().unwrap().keys().next().unwrap());
        assert!(message.contains("watch") && message.ends_with(&field), "{name}: {message}");
    }
    start_unprivileged(&namespace, "watch-usage", monitoring(json!({"podUsage": {}}))).await;
    let message = check_missing_permission(&namespace, "watch-usage", "get nodes/proxy").await;
    assert!(message.ends_with("podUsage, because the cluster does not serve metrics.k8s.io"), "{message}");
    // A missing kind is not an error, because the setup of the run could install it.
    start_unprivileged(&namespace, "watch-nothing", monitoring(json!({"resource": missing_kind}))).await;
    namespace.wait_until_finished("watch-nothing").await;
    namespace.delete().await;
}

#[tokio::test]
async fn revoked_permission_fails_next_step() {
    let namespace = Namespace::create("permissions").await;
    let _operator = Operator::start(&namespace);
    namespace
        .create_run(
            "revoked",
            json!({"phases": [{"name": "work", "steps": [
                {"name": "before", "pod": script("sleep 8")},
                {"name": "after", "pod": script("true")},
            ]}]}),
        )
        .await;
    // The operator marks the step as active before it creates the pod, so wait for the pod.
    pod_of(&namespace, "revoked").await;
    let bindings: Api<RoleBinding> = Api::namespaced(namespace.client.clone(), &namespace.name);
    bindings.delete("soak-pods", &DeleteParams::default()).await.unwrap();
    let run = namespace.wait_until_finished("revoked").await;
    let record = &namespace.records(&run, "cycle").await[0];
    let step = &record["phases"][0]["steps"][1];
    assert_eq!(step["reason"], "PermissionDenied", "{:#}", record["phases"]);
    let message = step["message"].as_str().unwrap();
    assert!(message.contains("pods") && message.contains("soak"), "{message}");
    namespace.delete().await;
}

#[tokio::test]
async fn pods_have_service_account_and_field_manager_of_run() {
    let namespace = Namespace::create("permissions").await;
    let _operator = Operator::start(&namespace);
    namespace.create_run("owner", single_step(json!({"pod": script("sleep 600")}))).await;
    let pod = pod_of(&namespace, "owner").await;
    // The operator of this test has administrator permissions, so it could create pods with any service account.
    assert_eq!(pod.spec.as_ref().unwrap().service_account_name.as_deref(), Some("soak"), "{}", pod.name_any());
    let managers = pod.managed_fields().iter().filter_map(|entry| entry.manager.as_deref()).collect::<Vec<_>>();
    assert!(managers.contains(&"soak-run"), "{managers:?}");
    namespace.patch_run("owner", json!({"abort": true})).await;
    namespace.wait_until_finished("owner").await;
    namespace.delete().await;
}
