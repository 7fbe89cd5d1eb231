//! Faults on another cluster. The operator reverts them even if the connection, the credentials or the operator fail in between.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams},
};
use serde_json::json;

use crate::{
    clusters::fixture::{RemoteAccount, TcpProxy, apply_secret, clusters, connect_through_proxy, message, secrets},
    support::{Namespace, Operator, phase, wait_for},
};
use soak_api::{FailureInjection, checkpoint::RunPhase, status::injection::InjectionPhase};

/// Creates a ConfigMap and allows injections. The run's service account has no permissions for ConfigMaps.
async fn create_target(namespace: &Namespace) {
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace.name, "labels": {"soak.dev/injection": "allowed"}}}))
        .await;
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"mode": "good"}}))
        .await;
}

/// Creates the target and an injection, and waits until the fault is injected.
async fn inject(namespace: &Namespace, target: &Namespace) {
    create_target(target).await;
    namespace
        .apply(json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "there"}, "spec": {
            "serviceAccountName": "soak", "kubeconfigSecretRef": {"name": "hub-b"}, "duration": "1h",
            "target": {"apiVersion": "v1", "kind": "ConfigMap", "namespace": target.name, "name": "settings"},
            "patch": {"patch": {"data": {"mode": "bad"}}}}}))
        .await;
    let injections = injections(namespace);
    wait_for("the fault", || async {
        let phase = injections.get("there").await.ok()?.status?.phase;
        (phase == InjectionPhase::Injected).then_some(())
    })
    .await;
    assert_eq!(mode(target).await, "bad");
}

/// Starts an operator that belongs to another namespace, because its own namespace is protected.
fn start_operator(namespace: &Namespace) -> Operator {
    Operator::start_in_namespace(namespace, &format!("{}-own", namespace.name), &[])
}

fn injections(namespace: &Namespace) -> Api<FailureInjection> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

async fn mode(namespace: &Namespace) -> String {
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    maps.get("settings").await.unwrap().data.unwrap()["mode"].clone()
}

#[tokio::test]
async fn fault_on_unreachable_cluster_is_reverted_after_reconnect() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    let mut proxy = TcpProxy::start(other.address()).await;
    apply_secret(&namespace, &other.kubeconfig_through(&proxy)).await;
    let operator = start_operator(&namespace);
    inject(&namespace, &namespace).await;
    proxy.stop().await;
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("there", &PatchParams::default(), &abort).await.unwrap();
    wait_for("a condition with the reason why the fault remains", || async {
        let status = injections(&namespace).get("there").await.ok()?.status?;
        let explained = status.conditions.iter().any(|it| it.type_ == "Recovered" && it.message.contains("hub-b"));
        (status.phase == InjectionPhase::Reverting && explained).then_some(())
    })
    .await;
    assert_eq!(mode(&namespace).await, "bad");
    // A restarted operator continues to revert the fault.
    operator.kill();
    let _operator = start_operator(&namespace);
    proxy.restart().await;
    wait_for("the recovery of the injection", || async {
        let phase = injections(&namespace).get("there").await.ok()?.status?.phase;
        (phase == InjectionPhase::Recovered).then_some(())
    })
    .await;
    assert_eq!(mode(&namespace).await, "good");
    namespace.delete().await;
}

#[tokio::test]
async fn fault_is_reverted_after_secret_was_deleted() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let _operator = start_operator(&namespace);
    inject(&namespace, &namespace).await;
    secrets(&namespace).delete("hub-b", &DeleteParams::default()).await.unwrap();
    injections(&namespace).delete("there", &DeleteParams::default()).await.unwrap();
    wait_for("the deletion of the injection", || async {
        injections(&namespace).get_opt("there").await.ok()?.is_none().then_some(())
    })
    .await;
    assert_eq!(mode(&namespace).await, "good");
    namespace.delete().await;
}

#[tokio::test]
async fn injection_of_run_acts_on_its_cluster_and_survives_operator_crash() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let verbs = ["get", "list", "watch", "create", "delete", "patch"];
    let rules = json!([{"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": verbs}]);
    namespace.allow("soak-injects", rules).await;
    create_target(&namespace).await;
    let operator = start_operator(&namespace);
    let fault = json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"}, "patch": {"patch": {"data": {"mode": "bad"}}}, "duration": "15s"});
    let spec = json!({
        "clusters": clusters(), "roles": {"primary": "hub-a", "secondary": "hub-b"},
        "phases": [{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": "30s"}}]}],
        "injections": [{"name": "fault", "phase": "work", "cluster": "secondary", "template": fault}],
    });
    namespace.create_run("injecting", spec).await;
    wait_for("the fault", || async { (mode(&namespace).await == "bad").then_some(()) }).await;
    operator.kill();
    let created = injections(&namespace).list(&ListParams::default()).await.unwrap().items;
    assert_eq!(created.len(), 1, "the run created one injection");
    assert_eq!(created[0].spec.kubeconfig_secret_ref.as_ref().map(|it| it.name.as_str()), Some("hub-b"));
    assert_eq!(mode(&namespace).await, "bad", "no operator reverts the fault");
    let _operator = start_operator(&namespace);
    let run = namespace.wait_until_finished("injecting").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", message(&run));
    assert_eq!(mode(&namespace).await, "good");
    let records = namespace.records(&run, "cycle").await;
    let steps = records[0]["phases"][0]["steps"].as_array().unwrap();
    let step = steps.iter().find(|step| step["name"] == "fault").unwrap();
    assert_eq!((&step["cluster"], &step["outcome"]), (&json!("hub-b"), &json!("Succeeded")), "{step:#}");
    assert!(step["outputs"]["injectedAt"].is_string(), "{step:#}");
    namespace.wait_until("injecting", "removed its finalizer", |run| run.finalizers().is_empty()).await;
    assert!(injections(&namespace).list(&ListParams::default()).await.unwrap().items.is_empty());
    namespace.delete().await;
}

#[tokio::test]
async fn fault_whose_credentials_were_deleted_with_namespace_is_left_behind() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let operator = start_operator(&namespace);
    inject(&namespace, &namespace).await;
    operator.kill();
    secrets(&namespace).delete("hub-b", &DeleteParams::default()).await.unwrap();
    injections(&namespace).delete("there", &DeleteParams::default()).await.unwrap();
    namespace.request_deletion().await;
    let operator = start_operator(&namespace);
    wait_for("the deletion of the injection", || async {
        injections(&namespace).get_opt("there").await.ok()?.is_none().then_some(())
    })
    .await;
    wait_for("the reason in the log", || async { operator.read_log().contains("LeftBehind").then_some(()) }).await;
}

#[tokio::test]
async fn rare_outage_that_delays_revert_is_not_recovery_time() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    let mut proxy = TcpProxy::start(other.address()).await;
    apply_secret(&namespace, &other.kubeconfig_through(&proxy)).await;
    let _operator = start_operator(&namespace);
    create_target(&namespace).await;
    namespace
        .apply(json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "there"}, "spec": {
            "serviceAccountName": "soak", "kubeconfigSecretRef": {"name": "hub-b"}, "duration": "10s",
            "resource": {"manifest": {"apiVersion": "v1", "kind": "ConfigMap"}}}}))
        .await;
    let in_phase = async |phase| injections(&namespace).get("there").await.ok()?.status.filter(|it| it.phase == phase);
    let deadline = wait_for("the fault", || in_phase(InjectionPhase::Injected)).await.deadline.unwrap();
    proxy.stop().await;
    wait_for("an overdue revert", || async {
        in_phase(InjectionPhase::Reverting).await.filter(|_| (chrono::Utc::now() - deadline).num_seconds() > 12)
    })
    .await;
    proxy.restart().await;
    let status = wait_for("the recovery", || in_phase(InjectionPhase::Recovered)).await;
    assert_eq!((status.had_outage, status.time_to_recover_seconds), (true, None), "{}", status.message);
    namespace.delete().await;
}

#[tokio::test]
async fn namespace_deleted_during_outage_leaves_no_fault_on_other_cluster() {
    let (namespace, remote) = (Namespace::create("clusters").await, Namespace::create("clusters").await);
    let mut proxy = connect_through_proxy(&namespace, &remote).await;
    let operator = start_operator(&namespace);
    inject(&namespace, &remote).await;
    proxy.stop().await;
    namespace.request_deletion().await;
    wait_for("a failed revert", || async {
        assert!(!operator.read_log().contains("LeftBehind"));
        let status = injections(&namespace).get("there").await.ok()?.status?;
        (status.phase == InjectionPhase::Reverting && !status.journal[0].message.is_empty()).then_some(())
    })
    .await;
    proxy.restart().await;
    wait_for("the deletion of the injection", || async {
        injections(&namespace).get_opt("there").await.ok()?.is_none().then_some(())
    })
    .await;
    assert_eq!(mode(&remote).await, "good");
    remote.delete().await;
}
