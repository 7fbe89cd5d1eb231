//! Inspectors meet Node.js and a JVM, and leave their programs as they were.

use serde_json::{Value, json};

use super::{operator, restricted_namespace, serve_with};
use crate::support::{Namespace, phase, wait_for};
use soak_api::{
    SoakRun,
    checkpoint::{Resource, RunPhase},
};

const NODE_SERVER: &str = "require('http').createServer((_, response) => response.end()).listen(8080);";
/// Exits when its own heap profiler no longer runs, as the agents of Datadog and Pyroscope do.
const OWN_PROFILER: &str = "const session = new (require('inspector').Session)(); session.connect();
    session.post('HeapProfiler.startSampling');
    setInterval(() => session.post('HeapProfiler.getSamplingProfile', (error) => error && process.exit(1)), 200);";

fn node(script: &str) -> Value {
    json!({"image": "localhost/leaks-node:1", "command": ["node", "-e", format!("{script}{NODE_SERVER}")]})
}

fn java(is_tmp_writable: bool) -> Value {
    let mounts = if is_tmp_writable { json!([{"name": "tmp", "mountPath": "/tmp"}]) } else { json!([]) };
    json!({"image": "localhost/leaks-java:1", "command": ["/java/bin/java", "-cp", "/shop", "Shop", "heap"], "volumeMounts": mounts})
}

fn spec(requests: &[Value], duration: &str, monitors: &Value) -> Value {
    json!({
        "loads": [{"name": "shop", "rate": 30 * requests.len(), "http": {"requests": requests, "timeout": "30s"}}],
        "phases": [{"name": "serve", "steps": [{"name": "serve", "sleep": {"duration": duration}}]}],
        "monitors": monitors,
    })
}

fn leak_monitor(name: &str) -> Value {
    json!({"name": name, "interval": "1s", "podLeaks": {"selector": {"matchLabels": {"leak": name}}}})
}

/// Returns the names of the growing sites of the heap, or `None` if a monitor has measured no heap.
fn heap_sites(run: &SoakRun, monitor: &str) -> Option<String> {
    let monitor = run.status.as_ref()?.monitors().iter().find(|it| it.name == monitor)?;
    let heap = monitor.inspections.first()?.series(&Resource::Heap).filter(|heap| heap.total.last > 0.0)?;
    Some(heap.sites.iter().map(|site| site.name.as_str()).collect())
}

async fn count_restarts(namespace: &Namespace, pods: &[&str]) -> i32 {
    let mut restarts = 0;
    for pod in pods {
        let status = namespace.pods().get(pod).await.unwrap().status.unwrap();
        restarts += status.container_statuses.unwrap()[0].restart_count;
    }
    restarts
}

#[tokio::test]
async fn heap_of_node_is_measured_and_own_profiler_keeps_running() {
    let namespace = restricted_namespace().await;
    let leaking = json!({"image": "localhost/leaks-node:1", "command": ["node", "/shop/server.js"], "env": [{"name": "WORK", "value": "heap"}]});
    let requests = [
        serve_with(&namespace, "leaking", "leaking", leaking).await,
        serve_with(&namespace, "profiled", "profiled", node(OWN_PROFILER)).await,
    ];
    let _operator = operator(&namespace);
    let monitors = json!([leak_monitor("leaking"), leak_monitor("profiled")]);
    namespace.create_run("node", spec(&requests, "10m", &monitors)).await;
    let is_measured = |run: &SoakRun| {
        heap_sites(run, "leaking").is_some_and(|it| it.contains("server.js")) && heap_sites(run, "profiled").is_some()
    };
    namespace.wait_until("node", "measured both heaps", is_measured).await;
    namespace.patch_run("node", json!({"abort": true})).await;
    let status = wait_for("the end of the inspector", || async {
        let status = namespace.pods().get("profiled").await.ok()?.status?;
        let mut inspectors = status.ephemeral_container_statuses.iter().flatten();
        inspectors.all(|it| it.state.as_ref().is_some_and(|state| state.terminated.is_some())).then_some(status)
    })
    .await;
    tokio::time::sleep(std::time::Duration::from_secs(4)).await;
    assert_eq!(count_restarts(&namespace, &["leaking", "profiled"]).await, 0, "{status:#?}");
    namespace.delete().await;
}

#[tokio::test]
async fn class_of_jvm_is_named_and_read_only_tmp_is_reported_early() {
    let namespace = restricted_namespace().await;
    let request = serve_with(&namespace, "leaking", "leaking", java(true)).await;
    serve_with(&namespace, "read-only", "read-only", java(false)).await;
    let _operator = operator(&namespace);
    let monitors = json!([leak_monitor("leaking"), leak_monitor("read-only")]);
    namespace.create_run("jvm", spec(&[request], "10m", &monitors)).await;
    let has_warning =
        |run: &SoakRun| run.status.as_ref().is_some_and(|it| it.message.contains("needs a writable /tmp"));
    namespace.wait_until("jvm", "named the obstacle", has_warning).await;
    let has_class = |run: &SoakRun| heap_sites(run, "leaking").is_some_and(|sites| sites.contains("Shop$Receipt"));
    namespace.wait_until("jvm", "named the class", has_class).await;
    assert_eq!(count_restarts(&namespace, &["leaking", "read-only"]).await, 0);
    namespace.delete().await;
}

#[tokio::test]
async fn rare_node_that_exits_on_signal_gets_it_once_and_fails_nothing() {
    let namespace = restricted_namespace().await;
    let pods = ["first", "second"];
    let mut requests = Vec::new();
    for pod in pods {
        requests
            .push(serve_with(&namespace, pod, "exits", node("process.on('SIGUSR1', () => process.exit(0));")).await);
    }
    let first = operator(&namespace);
    let alerts = json!([{"name": "Restarted", "when": "pod.restarted", "policy": "FailRun"}]);
    let health =
        json!({"name": "health", "podHealth": {"selector": {"matchLabels": {"leak": "exits"}}}, "alerts": alerts});
    let mut spec = spec(&requests, "40s", &json!([leak_monitor("exits"), health]));
    spec["criteria"] =
        json!({"checks": [{"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%"}]});
    namespace.create_run("signal", spec).await;
    let has_signal = |run: &SoakRun| run.status.as_ref().is_some_and(|status| !status.signals().is_empty());
    namespace.wait_until("signal", "stored the signal", has_signal).await;
    first.kill();
    let _second = operator(&namespace);
    let run = namespace.wait_until_finished("signal").await;
    let message = &run.status.as_ref().unwrap().message;
    assert_eq!(phase(&run), RunPhase::Inconclusive, "{message}");
    for part in ["exited on the SIGUSR1", "forceCollections: false"] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(count_restarts(&namespace, &pods).await, 1);
    namespace.delete().await;
}
