//! Partitions by NetworkPolicy, with kube-router as the network plugin that enforces them.

use std::{env, process::Command};

use serde_json::json;

use crate::{
    faults_node::{
        fixture::{Fixture, SERVE_SCRIPT, address},
        node::{check_client_is_cut_off, request_script},
    },
    support::{kubeconfig, process::Server},
};
use soak_api::status::condition;

/// Starts only the firewall of kube-router, in the network of the cluster's node.
fn start_firewall() -> Server {
    let [network, program] = ["SOAK_TEST_NODE_NETWORK", "SOAK_TEST_KUBE_ROUTER"].map(|name| env::var(name).unwrap());
    let mut command = Command::new("nsenter");
    command.args([&format!("--net={network}"), "--", &program, "--hostname-override=soak-node", "--health-port=0"]);
    Server::spawn(command.args(["--run-router=false", "--run-service-proxy=false", "--kubeconfig"]).arg(kubeconfig()))
}

#[tokio::test]
#[ignore = "needs kube-router"]
async fn policy_cuts_new_connections_until_fault_is_reverted() {
    let _firewall = start_firewall();
    let fixture = Fixture::create().await;
    let peer = address(&fixture.create_script_pod("peer", SERVE_SCRIPT).await);
    fixture.create_script_pod("client", &request_script(&peer)).await;
    fixture.create_script_pod("other", &request_script(&peer)).await;
    let fault = |target: &str, network| json!({"target": {"name": target}, "network": network, "duration": "10m"});
    check_client_is_cut_off(&fixture, "isolate", fault("client", json!({"mode": "NetworkPolicy"}))).await;

    let from_client = json!({"mode": "NetworkPolicy", "peerSelector": {"matchLabels": {"app": "client"}}});
    fixture.inject("cut", fault("peer", from_client)).await;
    let conditions = fixture.wait_until_injected("cut").await.status.unwrap().conditions;
    assert_eq!(condition::find(&conditions, "Injected").unwrap().reason, "Injected", "the canary verifies the effect");
    fixture.wait_for_output("client", "no").await;
    assert_eq!(fixture.last_lines("other", 3).await, ["yes"; 3], "the policy affects only the peers");
    fixture.abort("cut").await;
    fixture.wait_for_output("client", "yes").await;
    fixture.delete().await;
}
