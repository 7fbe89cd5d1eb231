//! Outages of the API server of the operator's cluster.

use std::{fs, path::Path, time::Duration};

use serde_json::{Value, json};

use crate::{
    clusters::fixture::{RemoteAccount, TcpProxy, apply_secret, clusters, message},
    support::{Namespace, Operator, is_running, kubeconfig, wait_for},
};

#[tokio::test]
async fn wait_and_monitor_notice_change_during_outage() {
    let namespace = Namespace::create("outage").await;
    namespace
        .allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}]))
        .await;
    let map = |mode: &str| -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"mode": mode}})
    };
    namespace.apply(map("old")).await;
    let account = RemoteAccount::create(&namespace).await;
    let mut proxy = TcpProxy::start(account.address()).await;
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.kubeconfig", namespace.name));
    let config = fs::read_to_string(kubeconfig()).unwrap();
    fs::write(&path, config.replace(&account.server, &format!("https://{}", proxy.address))).unwrap();
    let operator = Operator::start_with_kubeconfig(&namespace, &path);
    // The step `gate` uses this connection, so it ends during the outage.
    apply_secret(&namespace, &account.kubeconfig()).await;
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    let [is_old, is_new] = ["old", "new"].map(|mode| format!("object.data.mode == '{mode}'"));
    let steps = json!([
        {"name": "before", "wait": {"objectRef": object, "successCondition": is_old}},
        {"name": "gate", "wait": {"cluster": "hub-b", "objectRef": object, "successCondition": is_new}},
        {"name": "after", "wait": {"objectRef": object, "successCondition": is_new, "failureCondition": is_old}},
    ]);
    let monitor =
        json!({"name": "mode", "resource": object, "alerts": [{"name": "New", "when": is_new, "policy": "FailCycle"}]});
    namespace
        .create_run(
            "run",
            json!({"clusters": clusters(), "monitors": [monitor], "phases": [{"name": "work", "steps": steps}]}),
        )
        .await;
    namespace.wait_until("run", "reached the gate", |run| is_running(run, "gate")).await;
    proxy.stop().await;
    wait_for("the outage", || async { operator.read_log().contains("pod watch failed; restarting it").then_some(()) })
        .await;
    namespace.apply(map("new")).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    proxy.restart().await;
    let run = namespace.wait_until_finished("run").await;
    assert!(message(&run).contains("AlertFiring"), "{}", message(&run));
    namespace.delete().await;
}
