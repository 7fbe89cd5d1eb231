//! The gate of `init --new-image`, with short periods.

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::{Api, api::Patch};
use serde_json::json;

use super::{allow_faults, apply_all, create_secret, directory, soak, verdict, workload};
use crate::support::{Namespace, Operator, is_running, operator_image, phase};
use soak_api::checkpoint::RunPhase;

/// Of the two images, only the release has `/bin/etcd`.
const SERVER: &str = r#"cd /dev/shm; [ -e /bin/etcd ] && price=cents || price=price
echo "[{\"id\": 1, \"$price\": 2}]" > items; echo '{"items": []}' > cart; exec httpd -f -p 8080"#;

/// Starts a gate whose periods have a length. Returns its operator.
async fn start(namespace: &Namespace, period: &str) -> Operator {
    let operator = Operator::start_in_namespace(namespace, "soak-system", &["--helper-image", &operator_image()]);
    create_secret(namespace).await;
    allow_faults(namespace).await;
    let mut shop = workload("Deployment", "shop", SERVER);
    shop["metadata"]["annotations"] = json!({"argocd.argoproj.io/tracking-id": "shop"});
    shop["spec"]["strategy"] = json!({"type": "Recreate"});
    shop["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] =
        json!({"httpGet": {"path": "/cart", "port": 8080}, "periodSeconds": 1, "timeoutSeconds": 5});
    namespace.apply(shop).await;
    let spec = json!({"selector": {"app": "shop"}, "ports": [{"name": "http", "port": 8080}]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shop"}, "spec": spec})).await;
    let arguments =
        ["init", "deploy/shop", "--new-image=localhost/etcd:1", "--path=/items", "--path=/cart", "--rate=10"];
    let manifests = soak(namespace, &arguments).0.replace("duration: 45s", "duration: 1s");
    apply_all(namespace, &manifests.replace("duration: 2m10s", &format!("duration: {period}"))).await;
    operator
}

#[tokio::test]
async fn release_that_renames_field_fails_with_its_path() {
    let namespace = Namespace::create("gate").await;
    let _operator = start(&namespace, "20s").await;
    for step in ["old", "new", "after-rollback"] {
        namespace.wait_until("shop", "reached a period", |run| is_running(run, step)).await;
    }
    assert_eq!(phase(&namespace.wait_until_finished("shop").await), RunPhase::Failed);
    let sets = Api::<ReplicaSet>::namespaced(namespace.client.clone(), &namespace.name);
    let sets = sets.list(&kube::api::ListParams::default()).await.unwrap();
    let images: Vec<_> =
        sets.iter().map(|set| json!(set)["spec"]["template"]["spec"]["containers"][0]["image"].take()).collect();
    assert_eq!(
        images, ["localhost/busybox:1"; 2],
        "only the revisions before and after the restart remain for a rollout undo"
    );
    let report = directory(&namespace).join("report");
    let verdict = verdict(&namespace, &["shop", "--report", report.to_str().unwrap()]);
    assert!(
        verdict.contains("responds differently than localhost/busybox:1: GET /items: [].price is missing"),
        "{verdict}"
    );
    let page = std::fs::read_to_string(report.join("report.md")).unwrap();
    assert!(
        page.lines().any(|row| row.starts_with("| GET /cart | 200")) && page.contains("the pods ran localhost/etcd:1"),
        "{page}"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn rare_restored_image_ends_gate_with_name_of_tool() {
    let namespace = Namespace::create("gate-restored").await;
    let _operator = start(&namespace, "20s").await;
    for step in ["old", "new"] {
        namespace.wait_until("shop", "reached a period", |run| is_running(run, step)).await;
    }
    let old =
        json!({"spec": {"template": {"spec": {"containers": [{"name": "main", "image": "localhost/busybox:1"}]}}}});
    let deployments = Api::<Deployment>::namespaced(namespace.client.clone(), &namespace.name);
    deployments.patch("shop", &kube::api::PatchParams::default(), &Patch::Strategic(old)).await.unwrap();
    assert_eq!(phase(&namespace.wait_until_finished("shop").await), RunPhase::Inconclusive);
    let verdict = verdict(&namespace, &["shop"]);
    assert!(verdict.contains("Argo CD has restored the old image"), "{verdict}");
    namespace.delete().await;
}
