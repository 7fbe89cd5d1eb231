//! One run finds a hang and a residue in a Go server, although the operator crashes.

use serde_json::json;

use super::{check, operator, restricted_namespace};
use crate::support::{phase, plugin};
use soak_api::{SoakRun, checkpoint::RunPhase};

#[tokio::test]
async fn rare_hanging_pod_is_replaced_and_residue_of_later_fault_is_found() {
    let namespace = restricted_namespace().await;
    let rules = json!([
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["create", "delete", "get", "list", "patch", "watch"]},
        {"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["create", "delete", "get", "list", "patch", "watch"]},
        {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get", "list", "watch"]},
    ]);
    namespace.allow("replace", rules).await;
    let labels = json!({"app": "shop"});
    let container = json!({
        "name": "shop", "image": "localhost/leaks-go:1", "args": ["fragile"],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
        "resources": {"requests": {"cpu": "100m"}},
        "securityContext": {
            "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": true, "runAsUser": 1234, "seccompProfile": {"type": "RuntimeDefault"},
        },
    });
    let pod = json!({"serviceAccountName": "soak", "containers": [container], "terminationGracePeriodSeconds": 1});
    let (selector, metadata) = (json!({"matchLabels": labels}), json!({"name": "shop"}));
    let spec = json!({"selector": selector, "template": {"metadata": {"labels": labels}, "spec": pod}});
    namespace.apply(json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec})).await;
    let spec = json!({"selector": labels, "ports": [{"port": 8080}]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})).await;

    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"});
    let target = json!({"selector": selector, "order": "Oldest"});
    let reindex = json!({"behavior": "Burst", "count": 1, "path": "/reindex", "port": 8080});
    let crawl = json!({"behavior": "UnknownPaths", "count": 200, "rate": 200, "port": 8080});
    // An inspector leaves a program alone for ten seconds, so the first crawl of a new pod can lack a sample before it.
    let steps = json!([
        {"name": "reindex", "inject": {"template": {"target": target, "clients": reindex, "recovery": {"load": "shop", "timeout": "15s"}}}},
        {"name": "start", "when": "cycle.number == 1", "sleep": {"duration": "10s"}},
        {"name": "crawl", "inject": {"template": {"target": target, "clients": crawl}}},
    ]);
    // Each request to the hanging pod leaves a goroutine. At a higher rate, a slow replacement lets that become the first finding.
    let http = json!({"requests": [{"name": "home", "url": "http://shop:8080/"}], "connectionLifetime": "200ms", "timeout": "2s"});
    let spec = json!({
        "cycles": 4,
        "setup": [{"name": "ready", "wait": {"objectRef": workload, "successCondition": "ready(object)"}}],
        "loads": [{"name": "shop", "rate": 2, "minShare": "10%", "http": http}],
        "phases": [
            {"name": "serve", "when": "cycle.number == 1", "steps": [{"name": "serve", "sleep": {"duration": "5s"}}]},
            {"name": "faults", "onNotRecovered": {"replacePodsOf": workload}, "steps": steps},
        ],
        "monitors": [{"name": "pods", "interval": "1s", "podLeaks": {"selector": selector, "residues": {"calmTime": "8s"}}}],
    });
    let first = operator(&namespace);
    namespace.create_run("both", spec).await;
    let has_cycles = |count| move |run: &SoakRun| run.status.as_ref().is_some_and(|it| it.cycles.completed >= count);
    namespace.wait_until("both", "finished its first cycle", has_cycles(1)).await;
    namespace.wait_until("both", "finished its second cycle", has_cycles(2)).await;
    first.kill();
    let _second = operator(&namespace);
    let run = namespace.wait_until_finished("both").await;
    assert_eq!(phase(&run), RunPhase::Failed);
    let residue = check(&run, "pods/leaks");
    assert!(
        residue.starts_with("requests for unknown paths leave ")
            && residue.contains(" goroutines (1 for each client) in main.auditTrail"),
        "{residue}"
    );

    let directory = std::env::temp_dir().join(&namespace.name);
    let output = plugin(&namespace, &["report", "both", "--output", &directory.to_string_lossy()]);
    let sentence = String::from_utf8_lossy(&output.stderr);
    assert!(
        sentence.contains("The service didn't recover from a burst of requests") && sentence.contains("more finding"),
        "{sentence}"
    );
    let page = std::fs::read_to_string(directory.join("report.html")).unwrap();
    for part in ["× main.readIndex", "no recovery", "goroutines each time", "fault suspect"] {
        assert!(page.contains(part), "{part}");
    }
    std::fs::remove_dir_all(directory).unwrap();
    namespace.delete().await;
}
