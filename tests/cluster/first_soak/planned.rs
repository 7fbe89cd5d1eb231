//! Runs with `spec.test`, which the operator plans.

use kube::api::ListParams;
use serde_json::{Value, json};

use super::{allow_faults, create_secret, start_with_roles, workload};
use crate::support::{Namespace, Operator, is_running, operator_image, wait_for};
use soak_api::{Reason, RunState, checkpoint::RunPhase};

const IDLE: &str = "trap exit TERM; sleep 999 & wait";

async fn namespace_with_shop() -> Namespace {
    let namespace = Namespace::create("planned").await;
    allow_faults(&namespace).await;
    create_secret(&namespace).await;
    namespace.apply(workload("Deployment", "shop", IDLE)).await;
    let is_ready = || async {
        let pod = namespace.pods().list(&ListParams::default()).await.ok()?.items.pop()?;
        (pod.status?.phase? == "Running").then_some(())
    };
    wait_for("the pod", is_ready).await;
    namespace
}

fn start_operator(namespace: &Namespace) -> Operator {
    Operator::start_in_namespace(namespace, "soak-system", &["--helper-image", &operator_image()])
}

fn test_with(fields: &Value) -> Value {
    let mut test = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}, "duration": "2m", "faults": ["kill"]});
    test.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    test
}

async fn finish(namespace: &Namespace, name: &str, spec: Value) -> RunState {
    start_with_roles(namespace, name, spec).await;
    namespace.wait_until_finished(name).await.status.unwrap()
}

#[tokio::test]
async fn rare_dry_run_shows_plan_and_changed_workload_breaks_agreement() {
    let namespace = namespace_with_shop().await;
    let _operator = start_operator(&namespace);
    let dry = finish(&namespace, "dry", json!({"dryRun": true, "test": test_with(&json!({}))})).await;
    assert_eq!(dry.reason, Reason::DryRunSucceeded, "{}", dry.message);
    let plan = dry.test_plan.unwrap();
    assert_eq!((plan.container.as_deref(), &*plan.faults.join(",")), (Some("main"), "kill"));
    let pods = namespace.pods().list(&ListParams::default()).await.unwrap().items;
    assert!(pods.len() == 1 && pods[0].spec.as_ref().unwrap().ephemeral_containers.is_none());

    let ports = json!([{"name": "http", "port": 80}]);
    let spec = json!({"selector": {"app": "shop"}, "ports": ports});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shop"}, "spec": spec})).await;
    let changed = finish(&namespace, "changed", json!({"test": test_with(&json!({"agreedPlan": plan.digest}))})).await;
    assert_eq!((changed.phase, changed.reason), (RunPhase::Inconclusive, Reason::TestRefused));
    assert!(changed.message.contains("agreed"), "{}", changed.message);

    let wrong = finish(&namespace, "wrong", json!({"test": test_with(&json!({"port": 81}))})).await;
    assert!(wrong.phase == RunPhase::Inconclusive && wrong.message.contains("spec.test.port: "), "{}", wrong.message);
    namespace.delete().await;
}

#[tokio::test]
async fn rare_test_keeps_its_plan_after_crash_and_next_one_waits_for_it() {
    let namespace = namespace_with_shop().await;
    let operator = start_operator(&namespace);
    start_with_roles(&namespace, "first", json!({"test": test_with(&json!({}))})).await;
    let before = namespace.wait_until("first", "serves", |run| is_running(run, "serve")).await.status.unwrap();
    operator.kill();
    let mut larger = workload("Deployment", "shop", IDLE);
    larger["spec"]["replicas"] = 2.into();
    namespace.apply(larger).await;
    start_with_roles(&namespace, "second", json!({"test": test_with(&json!({}))})).await;
    let _operator = start_operator(&namespace);

    let replicas = |status: &RunState| status.test_plan.as_ref().and_then(|plan| plan.replicas);
    let waiting =
        namespace.wait_until("second", "waits", |run| run.status.as_ref().is_some_and(|it| it.mutex.is_some()));
    assert_eq!(replicas(&waiting.await.status.unwrap()), None);
    namespace
        .wait_until("first", "kills", |run| is_running(run, "settle") || run.status.as_ref().unwrap().phase.is_final())
        .await;
    let after = namespace.wait_until_finished("first").await.status.unwrap();
    assert_eq!((after.cycles.succeeded, &after.test_plan), (1, &before.test_plan), "{}", after.message);
    let second = namespace.wait_until("second", "serves", |run| is_running(run, "serve")).await.status.unwrap();
    assert_eq!((replicas(&before), replicas(&second)), (Some(1), Some(2)));
    namespace.patch_run("second", json!({"abort": true})).await;
    namespace.wait_until_finished("second").await;
    namespace.delete().await;
}
