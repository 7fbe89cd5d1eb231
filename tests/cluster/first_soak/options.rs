//! Options of `init` for a release and for the description of an API.

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use kube::Api;
use serde_json::{Value, json};

use super::{allow_faults, apply_all, create_secret, directory, soak, workload};
use crate::support::{Namespace, Operator, is_running, operator_image, phase, plugin, watch_until};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn aborted_release_leaves_old_image_although_operator_has_crashed() {
    let namespace = Namespace::create("release").await;
    let operator = || Operator::start_in_namespace(&namespace, "soak-system", &["--helper-image", &operator_image()]);
    let first = operator();
    create_secret(&namespace).await;
    namespace.apply(workload("StatefulSet", "db", "trap exit TERM; sleep 999 & wait")).await;
    // The controller of a StatefulSet never replaces a pod whose image is missing.
    let (manifests, _) = soak(&namespace, &["init", "sts/db", "--new-image=localhost/missing:2"]);
    allow_faults(&namespace).await;
    apply_all(
        &namespace,
        &manifests.replace("duration: 45s", "duration: 1s").replace("duration: 2m10s", "duration: 1s"),
    )
    .await;
    namespace.wait_until("db", "started the rollout", |run| is_running(run, "new-pods")).await;
    let has_image =
        |pod: &k8s_openapi::api::core::v1::Pod| json!(pod.spec)["containers"][0]["image"] == "localhost/missing:2";
    assert!(watch_until(namespace.pods(), "db-0", has_image).await.is_ok());

    first.kill();
    namespace.patch_run("db", json!({"abort": true})).await;
    let _second = operator();
    assert_eq!(phase(&namespace.wait_until_finished("db").await), RunPhase::Aborted);
    let sets = Api::<StatefulSet>::namespaced(namespace.client.clone(), &namespace.name);
    let image = json!(sets.get("db").await.unwrap().spec)["template"]["spec"]["containers"][0]["image"].clone();
    assert_eq!(image, "localhost/busybox:1");
    let is_back = |set: &StatefulSet| {
        set.status.as_ref().is_some_and(|it| it.ready_replicas == Some(1) && it.updated_replicas == Some(1))
    };
    assert!(watch_until(sets, "db", is_back).await.is_ok());
    namespace.delete().await;
}

#[tokio::test]
async fn scheduled_release_changes_nothing_after_next_release() {
    let namespace = Namespace::create("stale-release").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &["--helper-image", &operator_image()]);
    create_secret(&namespace).await;
    allow_faults(&namespace).await;
    let mut shop = workload("Deployment", "shop", "trap exit TERM; sleep 999 & wait");
    namespace.apply(shop.clone()).await;
    let (manifests, _) =
        soak(&namespace, &["init", "deploy/shop", "--new-image=localhost/shop:2", "--schedule=0 2 29 2 *"]);
    let spec = apply_all(&namespace, &manifests).await.pop().unwrap()["spec"]["runTemplate"]["spec"].take();
    namespace.create_run("current", spec.clone()).await;
    namespace
        .wait_until("current", "passed its setup", |run| {
            run.status.as_ref().is_some_and(|it| it.phase == RunPhase::Running)
        })
        .await;
    namespace.patch_run("current", json!({"abort": true})).await;
    namespace.wait_until_finished("current").await;

    shop["spec"]["template"]["spec"]["containers"][0]["image"] = "localhost/shop:3".into();
    let generation = namespace.apply(shop).await["metadata"]["generation"].as_i64();
    namespace.create_run("stale", spec).await;
    namespace.wait_until_finished("stale").await;
    let output = plugin(&namespace, &["wait", "stale"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(4) && message.contains("has the image localhost/shop:3 now"), "{message}");
    let deployments = Api::<Deployment>::namespaced(namespace.client.clone(), &namespace.name);
    assert_eq!(deployments.get("shop").await.unwrap().metadata.generation, generation);
    namespace.delete().await;
}

#[tokio::test]
async fn description_of_kubernetes_gives_valid_run() {
    let namespace = Namespace::create("openapi").await;
    create_secret(&namespace).await;
    namespace.apply(workload("Deployment", "api", "trap exit TERM; sleep 999 & wait")).await;
    let spec = json!({"selector": {"app": "api"}, "ports": [{"name": "http", "port": 80}]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "api"}, "spec": spec})).await;
    let request = http::Request::get("/openapi/v2").body(Vec::new()).unwrap();
    let file = directory(&namespace).join("kubernetes.json");
    std::fs::write(&file, namespace.client.request_text(request).await.unwrap()).unwrap();

    let arguments = ["init", "deployment/api", "--openapi", file.to_str().unwrap(), "--token-from=database/PASSWORD"];
    let (manifests, hints) = soak(&namespace, &arguments);
    assert!(hints.contains("because a load has at most 32 requests") && hints.contains("because --methods"), "{hints}");
    assert!(manifests.contains("#   GET /api/v1/namespaces\n") && !manifests.contains(super::PASSWORD));
    let objects = apply_all(&namespace, &manifests).await;
    let requests: &Vec<Value> = objects.last().unwrap()["spec"]["loads"][0]["http"]["requests"].as_array().unwrap();
    assert_eq!(requests.len(), 32);
    for url in ["http://api:80/api/v1/", "http://api:80/apis/storage.k8s.io/v1/", "http://api:80/version/"] {
        assert!(requests.iter().any(|request| request["url"] == url), "{requests:?}");
    }
    namespace.delete().await;
}
