//! A run reads its own writes (S13), although its watches report them up to 2 s late.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{StreamExt, channel::mpsc, future::join_all};
use http_body_util::BodyExt;
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use crate::support::{Namespace, Operator};

/// Maximum delay of the events of a watch.
const MAX_DELAY: Duration = Duration::from_secs(2);
const RUNS: usize = 14;
const CYCLES: usize = 7;
/// Minimum number of waits that the test must check.
const MIN_WAITS: usize = 500;

/// A wait that succeeds on the first state that it evaluates, and outputs it.
fn wait(after: &str, object: &Value, field: &str) -> Value {
    json!({
        "name": format!("after-{after}"), "timeout": "60s",
        "wait": {"objectRef": object, "successCondition": "object == null || object != null"},
        "outputs": [{"name": "seen", "value": format!("object == null ? 'none' : string({field})")}],
    })
}

/// Returns a run that changes a ConfigMap and a Deployment with each kind of step, and waits after each change.
fn step_writes(name: &str) -> Value {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
    let data = |step: &str| json!({"data": {"value": format!("${{cycle.number}} {step}")}});
    let apply = |step: &str| {
        let mut manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
        manifest["data"] = data(step)["data"].clone();
        json!({"name": step, "apply": {"deleteAfter": "Never", "force": true, "manifest": manifest}})
    };
    let patch = |step: &str| json!({"name": step, "patch": {"objectRef": map, "patch": data(step)}});
    let delete = |step: &str| json!({"name": step, "delete": {"objectRef": map, "wait": false}});
    let wait_after = |after: &str| wait(after, &map, "object.data.value");
    // A paused Deployment creates no pods.
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name});
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": "localhost/busybox:1"}]}});
    let spec = json!({"paused": true, "replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template});
    let manifest = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec});
    json!({
        "cycles": CYCLES,
        "setup": [{"name": "deployment", "apply": {"manifest": manifest}}],
        "phases": [{"name": "work", "steps": [
            apply("apply"), wait_after("apply"),
            patch("patch"), wait_after("patch"),
            patch("again"), wait_after("again"),
            delete("replaced"), apply("replace"), wait_after("replace"),
            delete("delete"), wait_after("delete"),
            {"name": "scale", "scale": {"objectRef": deployment, "replicas": "${cycle.number}", "wait": false}},
            wait("scale", &deployment, "object.spec.replicas"),
        ]}],
    })
}

/// Returns a run that changes a ConfigMap with an HTTP request, which the operator does not recognize as a write.
fn http_writes(name: &str, namespace: &Namespace, server: SocketAddr) -> Value {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    let request = json!({
        "url": format!("http://{server}/api/v1/namespaces/{}/configmaps/{name}", namespace.name), "method": "PATCH",
        "headers": [{"name": "content-type", "value": "application/merge-patch+json"}],
        "body": r#"{"data": {"value": "${cycle.number} http"}}"#,
    });
    json!({
        "cycles": CYCLES,
        "setup": [{"name": "map", "apply": {"manifest": manifest}}],
        "phases": [{"name": "work", "steps": [{"name": "http", "http": request}, wait("http", &map, "object.data.value")]}],
    })
}

/// Returns the value that a wait must see in a cycle.
fn expected(after: &str, cycle: &Value) -> String {
    match after {
        "delete" => "none".into(),
        "scale" => cycle.to_string(),
        step => format!("{cycle} {step}"),
    }
}

/// Returns the number of waits in the records of a run, and a message for each wait that evaluated an outdated state.
async fn check_waits(namespace: &Namespace, name: &str) -> (usize, Vec<String>) {
    let run = namespace.wait_until_finished(name).await;
    let (mut waits, mut stale) = (0, Vec::new());
    for record in namespace.records(&run, "cycle").await {
        for step in record["phases"][0]["steps"].as_array().unwrap() {
            let Some(after) = step["name"].as_str().unwrap().strip_prefix("after-") else { continue };
            waits += 1;
            let (seen, expected) = (&step["outputs"]["seen"], expected(after, &record["cycle"]));
            if *seen != *expected {
                stale.push(format!("{name}: expected {expected}, got {seen} {}", step["message"]));
            }
        }
    }
    (waits, stale)
}

#[tokio::test]
async fn rare_waits_observe_all_earlier_writes_of_their_run() {
    let namespace = Namespace::create("consistency").await;
    let verbs = json!(["create", "get", "list", "watch", "patch", "delete"]);
    let rules = json!([
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs},
        {"apiGroups": ["apps"], "resources": ["deployments", "deployments/scale"], "verbs": verbs},
    ]);
    namespace.allow("objects", rules).await;
    let (server, kubeconfig) = start_proxy(namespace.client.clone(), &namespace.name).await;
    let _operator = Operator::start_with_kubeconfig(&namespace, &kubeconfig);
    let names: Vec<String> = (0..RUNS).map(|run| format!("own-{run}")).collect();
    for name in &names {
        namespace.create_run(name, step_writes(name)).await;
    }
    namespace.create_run("http", http_writes("http", &namespace, server)).await;
    let runs = names.iter().map(String::as_str).chain(["http"]);
    let results = join_all(runs.map(|name| check_waits(&namespace, name))).await;
    let waits: usize = results.iter().map(|(waits, _)| waits).sum();
    let stale: Vec<String> = results.into_iter().flat_map(|(_, stale)| stale).collect();
    println!("{}", json!({"waits": waits, "staleWaits": stale.len()}));
    assert!(stale.is_empty(), "{stale:#?}");
    assert!(waits >= MIN_WAITS);
    namespace.delete().await;
}

/// Starts a proxy for the API server that delays the events of tenants' watches. Returns its address and kubeconfig.
async fn start_proxy(client: Client, name: &str) -> (SocketAddr, PathBuf) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let app = axum::Router::new().fallback(move |request| forward(client.clone(), request));
    tokio::spawn(async move { axum::serve(listener, app).await });
    let kubeconfig = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.kubeconfig"));
    let text = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "proxy",
        "clusters": [{"name": "proxy", "cluster": {"server": format!("http://{address}")}}],
        "users": [{"name": "operator", "user": {}}],
        "contexts": [{"name": "proxy", "context": {"cluster": "proxy", "user": "operator"}}],
    });
    fs::create_dir_all(kubeconfig.parent().unwrap()).unwrap();
    fs::write(&kubeconfig, text.to_string()).unwrap();
    (address, kubeconfig)
}

async fn forward(client: Client, request: axum::extract::Request) -> axum::response::Response {
    let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
    let is_delayed = is_watch && request.headers().contains_key("impersonate-user");
    let (parts, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    match client.send(http::Request::from_parts(parts, Body::from(body.to_vec()))).await {
        Ok(response) if is_delayed => response.map(delay),
        Ok(response) => response.map(|body| axum::body::Body::from_stream(body.into_data_stream())),
        Err(error) => {
            let mut response = axum::response::Response::new(error.to_string().into());
            *response.status_mut() = http::StatusCode::BAD_GATEWAY;
            response
        }
    }
}

/// Delays each chunk of a body by up to [`MAX_DELAY`], and keeps the order.
fn delay(body: Body) -> axum::body::Body {
    let (sender, receiver) = mpsc::unbounded();
    tokio::spawn(async move {
        let (mut chunks, mut due) = (body.into_data_stream(), Instant::now());
        while let Some(chunk) = chunks.next().await {
            due = due.max(Instant::now() + MAX_DELAY.mul_f64(fastrand::f64()));
            if sender.unbounded_send((due, chunk)).is_err() {
                return;
            }
        }
    });
    axum::body::Body::from_stream(receiver.then(|(due, chunk)| async move {
        sleep_until(due).await;
        chunk
    }))
}
