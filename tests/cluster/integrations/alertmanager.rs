//! Notifications, as Alertmanager receives them.

use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, wait_for};
use soak_net::{
    networks::Networks,
    request::{self, Request},
};

async fn start_server(namespace: &Namespace, name: &str) {
    let container = json!({
        "name": "server", "image": "localhost/alertmanager:1", "imagePullPolicy": "Never",
        "args": ["--config.file=/config/config.yml", "--storage.path=/tmp/data", "--cluster.listen-address="],
        "volumeMounts": [{"name": "config", "mountPath": "/config"}],
    });
    let volumes = json!([{"name": "config", "configMap": {"name": "config"}}]);
    let spec = json!({"serviceAccountName": "soak", "containers": [container], "volumes": volumes});
    let metadata = json!({"name": name, "labels": {"app": "alertmanager"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
}

/// Waits until exactly one alert is active and has this name.
async fn wait_for_alert(url: &str, name: &str) -> Value {
    let request = Request::new(&format!("{url}/api/v2/alerts"), None, [], None, None).unwrap();
    wait_for(&format!("the alert {name}"), || async {
        let response = request::send(&request, &Networks::allow_all()).await.ok()?;
        let [alert] = &response["json"].as_array()?[..] else { return None };
        (alert["labels"]["alertname"] == name).then(|| alert.clone())
    })
    .await
}

#[tokio::test]
#[ignore = "needs Alertmanager, and waits for a repetition"]
async fn alerts_return_after_restart_of_alertmanager_and_end_with_their_cause() {
    let namespace = Namespace::create("alerts").await;
    let rules = json!([{"apiGroups": [""], "resources": ["secrets", "configmaps"], "verbs": ["get", "list", "watch"]}]);
    namespace.allow("read", rules).await;
    let config = json!({"route": {"receiver": "none"}, "receivers": [{"name": "none"}]}).to_string();
    let map = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"config.yml": config}});
    namespace.apply(map("config")).await;
    let spec = json!({"selector": {"app": "alertmanager"}, "ports": [{"port": 9093}]});
    let service = namespace
        .apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "alerts"}, "spec": spec}))
        .await;
    let url = format!("http://{}:9093", service["spec"]["clusterIP"].as_str().unwrap());
    namespace
        .apply(
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "alerts"}, "stringData": {"url": url}}),
        )
        .await;
    start_server(&namespace, "first").await;
    let restart = async |old: &str, new: &str| {
        namespace.pods().delete(old, &DeleteParams::default()).await.unwrap();
        wait_for("the end of the server", || async {
            namespace.pods().get_opt(old).await.ok()?.is_none().then_some(())
        })
        .await;
        start_server(&namespace, new).await;
    };

    let _operator = Operator::start(&namespace);
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"});
    let steps = json!([
        {"name": "fails-once", "assert": {"conditions": [{"expression": "cycle.number > 1"}]}},
        {"name": "gate", "wait": {"objectRef": gate, "successCondition": "has(object.metadata)"}},
    ]);
    let notifications = json!({"secretName": "alerts", "type": "Alertmanager"});
    let spec = json!({"cycles": 2, "notifications": notifications, "phases": [{"name": "work", "steps": steps}]});
    namespace.create_run("shop", spec).await;
    let first = wait_for_alert(&url, "SoakCycleFailed").await;
    restart("first", "second").await;
    let repeated = wait_for_alert(&url, "SoakCycleFailed").await;
    assert_eq!((&repeated["startsAt"], &repeated["annotations"]), (&first["startsAt"], &first["annotations"]));
    assert!(repeated["endsAt"].as_str() > first["endsAt"].as_str(), "{first} {repeated}");

    namespace.apply(map("gate")).await;
    wait_for_alert(&url, "SoakRunUnsuccessful").await;
    restart("second", "third").await;
    wait_for_alert(&url, "SoakRunUnsuccessful").await;
    namespace.delete().await;
}
