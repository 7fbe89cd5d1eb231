//! The resource usage of pods, as metrics-server reports it.

use serde_json::{Value, json};

use super::kubectl;
use crate::support::{Namespace, Operator, phase, wait_for};
use soak_api::checkpoint::RunPhase;

async fn start_pod(namespace: &Namespace, name: &str, mut container: Value) {
    (container["name"], container["imagePullPolicy"]) = (json!(name), json!("Never"));
    let spec = json!({"serviceAccountName": "server", "terminationGracePeriodSeconds": 1, "containers": [container]});
    let metadata = json!({"name": name, "labels": {"app": name}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
}

/// Installs metrics-server, and waits until it has measured the pod `app`.
async fn install(namespace: &Namespace) {
    let account = format!("--serviceaccount={}:server", namespace.name);
    kubectl(namespace, &["create", "clusterrolebinding", &namespace.name, "--clusterrole=cluster-admin", &account]);
    let args = [
        "--cert-dir=/tmp",
        "--secure-port=4443",
        "--metric-resolution=15s",
        "--kubelet-preferred-address-types=InternalIP",
    ];
    start_pod(namespace, "server", json!({"image": "localhost/metrics-server:1", "args": args})).await;
    let spec = json!({"selector": {"app": "server"}, "ports": [{"port": 443, "targetPort": 4443}]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "server"}, "spec": spec})).await;
    let api = json!({"metadata": {"name": "v1beta1.metrics.k8s.io"}, "spec": {
        "group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
        "service": {"namespace": namespace.name, "name": "server"}, "insecureSkipTLSVerify": true,
    }});
    let create = http::Request::post("/apis/apiregistration.k8s.io/v1/apiservices").body(api.to_string().into_bytes());
    namespace.client.request_text(create.unwrap()).await.unwrap();
    let path = format!("/apis/metrics.k8s.io/v1beta1/namespaces/{}/pods/app", namespace.name);
    wait_for("the first measurement", || async {
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        namespace.client.request_text(http::Request::get(&path).body(Vec::new()).unwrap()).await.ok()
    })
    .await;
}

#[tokio::test]
#[ignore = "needs metrics-server"]
async fn monitor_reads_memory_of_pod_without_access_to_nodes() {
    let namespace = Namespace::create("usage").await;
    let rules = json!([{"apiGroups": ["", "metrics.k8s.io"], "resources": ["pods"], "verbs": ["list", "watch"]}]);
    namespace.allow("usage", rules).await;
    namespace.create_account("server", json!([])).await;
    let holds_memory = "dd if=/dev/zero of=/dev/shm/data bs=1M count=40 && sleep 3600";
    start_pod(&namespace, "app", json!({"image": "localhost/busybox:1", "command": ["sh", "-c", holds_memory]})).await;
    install(&namespace).await;

    let _operator = Operator::start(&namespace);
    let spec = json!({
        "phases": [{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "15s"}}]}],
        "monitors": [{"name": "usage", "interval": "2s", "podUsage": {"selector": {"matchLabels": {"app": "app"}}}}],
        "criteria": {"checks": [{"name": "memory", "metric": "monitors.usage", "statistic": "Max", "min": "40Mi", "max": "50Mi"}]},
    });
    namespace.create_run("usage", spec).await;
    let run = namespace.wait_until_finished("usage").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:#}", json!(run.status));
    // An API without a server blocks the deletion of all namespaces.
    kubectl(
        &namespace,
        &["delete", "apiservice/v1beta1.metrics.k8s.io", &format!("clusterrolebinding/{}", namespace.name)],
    );
    namespace.delete().await;
}
