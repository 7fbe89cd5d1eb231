//! `network` faults that queue packets. A client prints whether a request has taken longer than a second.

use kube::{
    ResourceExt,
    api::{DeleteParams, LogParams},
};
use serde_json::{Value, json};

use crate::{
    faults_node::{
        fixture::{Fixture, SERVE_SCRIPT, address},
        node::signal,
    },
    support::wait_for,
};
use soak_api::{
    FailureInjection, Reason,
    status::injection::{EntryState, InjectionPhase, Shortfall},
};

/// Starts a server with a Service, and a client that uses the address of the Service.
async fn create_client() -> Fixture {
    let fixture = Fixture::create().await;
    let rules = json!([
        {"apiGroups": [""], "resources": ["services"], "verbs": ["get"]},
        {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list"]},
    ]);
    fixture.team.allow("peers", rules).await;
    fixture.create_script_pod("cache", SERVE_SCRIPT).await;
    let spec = json!({"selector": {"app": "cache"}, "ports": [{"port": 80, "targetPort": 8080}]});
    fixture
        .team
        .apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "cache"}, "spec": spec}))
        .await;
    fixture.create_script_pod("client", &timing_script("cache 80")).await;
    fixture.wait_for_output("client", "fast").await;
    fixture
}

fn timing_script(server: &str) -> String {
    let now = "$(cut -d. -f1 /proc/uptime)";
    format!(
        "while sleep 0.2; do start={now}; echo GET / | timeout 9 nc -w 8 {server} 2>/dev/null | grep -q HTTP || {{ echo no; continue; }}; \
         [ $(({now} - start)) -ge 2 ] && echo slow || echo fast; done"
    )
}

/// Returns a fault that makes a request slow, because it has two round trips.
fn delay(mut network: Value, duration: &str) -> Value {
    network["delay"] = "1s".into();
    json!({"target": {"name": "client"}, "network": network, "duration": duration})
}

async fn helper_uid(fixture: &Fixture, injection: &FailureInjection) -> String {
    fixture.helpers.pods().get(&fixture.helper_pods(injection).await[0]).await.unwrap().uid().unwrap()
}

#[tokio::test]
async fn delay_of_service_is_counted_and_spares_other_peers() {
    let fixture = create_client().await;
    let other = fixture.create_script_pod("other", SERVE_SCRIPT).await;
    fixture.inject("slow", delay(json!({"peerService": {"name": "cache"}, "ports": [80]}), "10m")).await;
    fixture.wait_until_injected("slow").await;
    fixture.wait_for_output("client", "slow").await;
    fixture.abort("slow").await;
    assert_eq!(fixture.wait_until_recovered("slow").await, [EntryState::Reverted]);
    let figures = fixture.injections().get("slow").await.unwrap().status.unwrap().figures();
    assert!(figures.packets_delayed > Some(5) && figures.packets_dropped == Some(0), "{figures:?}");
    fixture.wait_for_output("client", "fast").await;

    fixture.inject("unused", delay(json!({"addresses": [address(&other)]}), "5s")).await;
    let status = fixture.wait_until("unused", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!((status.figures().packets, status.reason), (Some(0), Reason::NoEffect), "{}", status.message);
    fixture.delete().await;
}

#[tokio::test]
async fn replaced_peer_voids_fault_of_pod_whose_first_container_crashes() {
    let fixture = Fixture::create().await;
    let first = fixture.create_script_pod("cache", SERVE_SCRIPT).await;
    let container = |name: &str, script: &str| json!({"name": name, "image": "localhost/busybox:1", "command": ["sh", "-c", script]});
    let containers =
        [container("broken", "exit 1"), container("main", &timing_script(&format!("{} 8080", address(&first))))];
    let spec = json!({"terminationGracePeriodSeconds": 1, "restartPolicy": "Never", "containers": containers});
    fixture.team.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec})).await;
    fixture.inject("slow", delay(json!({"peerSelector": {"matchLabels": {"app": "cache"}}}), "10m")).await;
    fixture.wait_until_injected("slow").await;
    let main = LogParams { container: Some("main".into()), ..LogParams::default() };
    let is_slow = async || fixture.team.pods().logs("client", &main).await.ok()?.contains("slow").then_some(());
    wait_for("a slow request", is_slow).await;
    let metadata = json!({"name": "successor", "labels": {"app": "cache"}});
    let spec = json!({"terminationGracePeriodSeconds": 1, "containers": [container("main", SERVE_SCRIPT)]});
    fixture.create_pod(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
    fixture.team.pods().delete("cache", &DeleteParams::default().grace_period(0)).await.unwrap();
    fixture.abort("slow").await;
    let status = fixture.wait_until("slow", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!(
        (status.shortfall, status.figures().replaced_peer),
        (Some(Shortfall::PeerReplaced), Some(address(&first)))
    );
    fixture.delete().await;
}

#[tokio::test]
async fn delay_of_host_ends_with_killed_helper_while_operator_is_down() {
    let mut fixture = create_client().await;
    fixture.inject("slow", delay(json!({"peerHosts": ["cache"]}), "10m")).await;
    let injection = fixture.wait_until_injected("slow").await;
    fixture.wait_for_output("client", "slow").await;
    fixture.kill_operator();
    signal(&helper_uid(&fixture, &injection).await, "node-helper", "-KILL");
    fixture.wait_for_output("client", "fast").await;
    fixture.start_operator();
    assert_eq!(fixture.wait_until_recovered("slow").await, [EntryState::Reverted]);
    fixture.delete().await;
}

#[tokio::test]
async fn rare_delay_ends_on_time_although_helper_is_frozen() {
    let mut fixture = create_client().await;
    fixture.inject("slow", delay(json!({"peerService": {"name": "cache"}}), "30s")).await;
    let uid = helper_uid(&fixture, &fixture.wait_until_injected("slow").await).await;
    fixture.kill_operator();
    signal(&uid, "node-helper", "-STOP");
    let is_blocked =
        async || fixture.last_lines("client", 1).await.first().is_some_and(|it| it != "fast").then_some(());
    wait_for("a request that the queue holds", is_blocked).await;
    fixture.wait_for_output("client", "fast").await;
    signal(&uid, "node-helper", "-CONT");
    fixture.start_operator();
    assert_eq!(fixture.wait_until_recovered("slow").await, [EntryState::Reverted]);
    fixture.delete().await;
}
