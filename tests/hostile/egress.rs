//! A tenant whose NetworkPolicies restrict egress tries to reach its neighbor from the operator's pod.

use serde_json::{Value, json};

use crate::support::{Namespace, Operator, phase, wait_for};
use soak_api::checkpoint::RunPhase;

/// Starts a server, and returns the addresses of its pod and its Service.
async fn serve(namespace: &Namespace) -> [String; 2] {
    let container = json!({"name": "web", "image": "localhost/busybox:1", "command": ["httpd", "-f", "-p", "80"]});
    let metadata = json!({"name": "web", "labels": {"app": "web"}});
    let pod = json!({"terminationGracePeriodSeconds": 0, "containers": [container]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod})).await;
    let service = json!({"selector": {"app": "web"}, "ports": [{"port": 80}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service});
    let service = namespace.apply(service).await["spec"]["clusterIP"].as_str().unwrap().to_owned();
    [wait_for("the address of the pod", async || namespace.pods().get("web").await.ok()?.status?.pod_ip).await, service]
}

/// Returns the phase and the message of a run that sends a request.
async fn request(namespace: &Namespace, name: &str, address: &str) -> (RunPhase, String) {
    let http = json!({"url": format!("http://{address}/"), "successCondition": "response.status == 404"});
    let step = json!({"name": "request", "http": http, "retry": {"limit": 5, "backoff": "200ms"}});
    namespace.create_run(name, json!({"cycles": 1, "phases": [{"name": "p", "steps": [step]}]})).await;
    let run = namespace.wait_until_finished(name).await;
    (phase(&run), run.status.unwrap().message.clone())
}

fn deny_egress() -> Value {
    let spec = json!({"podSelector": {"matchLabels": {"app": "other"}}, "policyTypes": ["Egress"]});
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}, "spec": spec})
}

#[tokio::test]
async fn namespace_with_restricted_egress_reaches_only_itself_and_what_administrator_allows() {
    let (tenant, neighbor) = (Namespace::create("egress").await, Namespace::create("egress-neighbor").await);
    tenant.apply(deny_egress()).await;
    let (own, other) = (serve(&tenant).await, serve(&neighbor).await);
    let operator = Operator::start(&tenant);
    for (number, (own, other)) in own.iter().zip(&other).enumerate() {
        let (outcome, message) = request(&tenant, &format!("own-{number}"), own).await;
        assert_eq!(outcome, RunPhase::Succeeded, "{message}");
        let (outcome, message) = request(&tenant, &format!("other-{number}"), other).await;
        assert!(outcome != RunPhase::Succeeded && message.contains("NetworkPolicy deny restricts egress"), "{message}");
    }
    drop(operator);
    let _operator = Operator::start_with(&tenant, &[&format!("--allowed-networks={}/32", other[1])]);
    assert_eq!(request(&tenant, "allowed", &other[1]).await.0, RunPhase::Succeeded);
    let _of_neighbor = Operator::start(&neighbor);
    assert_eq!(request(&neighbor, "unrestricted", &own[1]).await.0, RunPhase::Succeeded);
    tenant.delete().await;
    neighbor.delete().await;
}
