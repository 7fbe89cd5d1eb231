//! Faults in pods whose network changes the destination of packets. A NAT rule in the pod does this here. Like the socket load balancer of
//! Cilium, it lets packets pass a route to their original address.

use std::process::Command;

use k8s_openapi::api::core::v1::{Pod, Service};
use kube::{Api, ResourceExt, api::ListParams};
use serde_json::{Value, json};

use crate::faults_node::{
    fixture::{Fixture, SERVE_SCRIPT, address},
    node::{check_client_is_cut_off, processes, request_script},
};
use soak_api::status::injection::InjectionPhase;

/// Lets a pod send its packets for one address to another one.
fn redirect(pod: &Pod, from: &str, to: &str) {
    // Only the process of the sandbox never exits.
    let pid = processes(&pod.uid().unwrap())
        .into_iter()
        .find(|pid| std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim() == "pause"));
    let network = format!("--net=/proc/{}/ns/net", pid.unwrap());
    let rule = ["iptables", "-t", "nat", "-A", "OUTPUT", "-d", from, "-j", "DNAT", "--to-destination", to];
    assert!(Command::new("nsenter").arg(network).args(rule).status().unwrap().success());
}

/// Checks that an injection fails without ever counting as injected.
async fn check_fault_fails(fixture: &Fixture, fault: Value, expected: &str) {
    fixture.inject("useless", fault).await;
    let status = fixture.wait_until("useless", InjectionPhase::Failed).await.status.unwrap();
    assert!(status.message.contains(expected), "{}", status.message);
    assert_eq!(status.injected_at, None);
}

#[tokio::test]
async fn dns_fault_blocks_redirected_lookups_or_fails() {
    let fixture = Fixture::create().await;
    let script = "while true; do if timeout 2 nslookup kubernetes.default.svc.cluster.local >/dev/null 2>&1; then echo yes; else echo no; fi; sleep 0.2; done";
    let client = fixture.create_script_pod("client", script).await;
    let services: Api<Service> = Api::namespaced(fixture.team.client.clone(), "kube-system");
    let service = services.get("kube-dns").await.unwrap().spec.unwrap().cluster_ip.unwrap();
    let pods: Api<Pod> = Api::namespaced(fixture.team.client.clone(), "kube-system");
    let server = pods.list(&ListParams::default().labels("k8s-app=kube-dns")).await.unwrap().items.remove(0);
    redirect(&client, &service, &address(&server));

    let fault = |dns| json!({"target": {"name": "client"}, "dns": dns, "duration": "10m"});
    check_fault_fails(&fixture, fault(json!({"servers": [service]})), "still answers").await;
    check_client_is_cut_off(&fixture, "dns", fault(json!({}))).await;
    fixture.delete().await;
}

#[tokio::test]
async fn network_fault_fails_if_blocked_address_responds() {
    let fixture = Fixture::create().await;
    let peer = address(&fixture.create_script_pod("peer", SERVE_SCRIPT).await);
    let spec = json!({"ports": [{"port": 8080}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "peer"}, "spec": spec});
    let service = fixture.team.apply(service).await["spec"]["clusterIP"].as_str().unwrap().to_owned();
    let client = fixture.create_script_pod("client", &request_script(&service)).await;
    redirect(&client, &service, &peer);

    let fault = json!({"target": {"name": "client"}, "network": {"addresses": [service]}, "duration": "10m"});
    check_fault_fails(&fixture, fault, &format!("the pod still reaches {service}")).await;
    fixture.wait_for_output("client", "yes").await;
    fixture.delete().await;
}
