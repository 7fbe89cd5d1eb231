//! Monitors of other clusters.

use serde_json::{Value, json};

use crate::{
    clusters::fixture::{RemoteAccount, TcpProxy, apply_secret, clusters, message},
    support::{Namespace, Operator, phase},
};
use soak_api::{
    SoakRun,
    checkpoint::{Alert, AlertState, RunPhase},
};

/// Returns a monitor of the field `depth` of a ConfigMap.
fn depth_monitor(cluster: &str) -> Value {
    json!({
        "name": "queue", "cluster": cluster, "interval": "1s", "value": "double(object.data.depth)",
        "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "queue"},
        "alerts": [{"name": "Deep", "when": "value > 10.0"}],
    })
}

async fn set_depth(namespace: &Namespace, depth: &str) {
    namespace
        .apply(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "queue"}, "data": {"depth": depth}}),
        )
        .await;
}

fn alert(run: &SoakRun, name: &str) -> Option<Alert> {
    let alerts = run.status.as_ref()?.alerts.as_ref()?;
    alerts.items.iter().find(|alert| alert.alert == name && alert.state != AlertState::Pending).cloned()
}

#[tokio::test]
async fn alerts_remain_while_cluster_is_unreachable() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    let mut proxy = TcpProxy::start(other.address()).await;
    apply_secret(&namespace, &other.kubeconfig_through(&proxy)).await;
    set_depth(&namespace, "11").await;
    let _operator = Operator::start(&namespace);
    let nap = json!([{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": "1h"}}]}]);
    namespace
        .create_run("watches", json!({"clusters": clusters(), "phases": nap, "monitors": [depth_monitor("hub-b")]}))
        .await;
    let run = namespace.wait_until("watches", "raised the alert", |run| alert(run, "Deep").is_some()).await;
    let deep = alert(&run, "Deep").unwrap();
    assert_eq!((deep.state, deep.subject.as_str()), (AlertState::Firing, "hub-b/queue"));
    proxy.stop().await;
    let monitor_failed = |run: &SoakRun| alert(run, "MonitorFailed").map(|it| it.state);
    let run = namespace
        .wait_until("watches", "reported a failed monitor", |run| monitor_failed(run) == Some(AlertState::Firing))
        .await;
    assert_eq!(alert(&run, "Deep").as_ref(), Some(&deep), "the alert remains while the monitor fails");
    proxy.restart().await;
    let run = namespace
        .wait_until("watches", "resolved the alert of the monitor", |run| {
            monitor_failed(run) == Some(AlertState::Resolved)
        })
        .await;
    assert_eq!(alert(&run, "Deep").as_ref(), Some(&deep));
    set_depth(&namespace, "1").await;
    let is_resolved = |run: &SoakRun| alert(run, "Deep").is_some_and(|it| it.state == AlertState::Resolved);
    namespace.wait_until("watches", "resolved the alert", is_resolved).await;
    namespace.patch_run("watches", json!({"abort": true})).await;
    namespace.wait_until_finished("watches").await;
    namespace.delete().await;
}

#[tokio::test]
async fn monitor_of_role_changes_cluster_after_swap() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    let maps = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]}]);
    namespace.allow("soak-maps", maps).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    set_depth(&namespace, "11").await;
    let _operator = Operator::start(&namespace);
    let spec = json!({
        "cycles": 3, "clusters": clusters(), "monitors": [depth_monitor("primary")],
        "roles": {"primary": "hub-a", "secondary": "hub-b"}, "roleSwapPolicy": "AfterEveryCycle",
        "phases": [{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": "10s"}}]}],
    });
    namespace.create_run("follows", spec).await;
    let run = namespace.wait_until_finished("follows").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", message(&run));
    let records = namespace.records(&run, "cycle").await;
    for (record, primary) in records.iter().zip(["hub-a", "hub-b", "hub-a"]) {
        let alerts = record["alerts"].as_array().unwrap();
        assert_eq!(alerts.len(), 1, "{alerts:#?}");
        assert_eq!(alerts[0]["subject"], format!("{primary}/queue"));
    }
    namespace.delete().await;
}
