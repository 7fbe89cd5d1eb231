//! Faults that a helper on the target's node injects, and reverts without the operator.

use std::{fs, process::Command};

use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};

use crate::{
    faults_node::fixture::{Fixture, SERVE_SCRIPT, address},
    support::{Operator, kubeconfig, wait_for},
};
use soak_api::status::{
    condition,
    injection::{EntryState, InjectionPhase},
};

const COUNT_SCRIPT: &str = "n=0; while true; do n=$((n+1)); echo $n; sleep 0.1; done";

fn target(name: &str) -> Value {
    json!({"name": name})
}

/// Returns the processes of a pod on this machine. Their control group contains the pod's UID.
pub fn processes(uid: &str) -> Vec<u32> {
    let names = fs::read_dir("/proc").unwrap().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let belongs_to_pod =
        |pid: &u32| fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|text| text.contains(uid));
    names.filter(belongs_to_pod).collect()
}

/// Runs a script in the container of a pod.
fn exec(fixture: &Fixture, pod: &str, script: &str) {
    let mut kubectl = Command::new(std::env::var("SOAK_TEST_KUBECTL").unwrap());
    kubectl.env("KUBECONFIG", kubeconfig()).args(["exec", "-n", &fixture.team.name, pod, "--", "sh", "-c", script]);
    assert!(kubectl.status().unwrap().success());
}

/// Sends a signal to the processes of a pod whose command line contains a word.
pub fn signal(uid: &str, word: &str, signal: &str) {
    let pids: Vec<_> = processes(uid).into_iter().filter(|pid| command_line(*pid).contains(word)).collect();
    assert!(!pids.is_empty(), "no process has {word} in its command line");
    Command::new("kill").arg(signal).args(pids.iter().map(u32::to_string)).status().unwrap();
}

pub fn command_line(pid: u32) -> String {
    fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default().replace('\0', " ")
}

/// Returns the CPU time of a pod's processes in clock ticks.
fn cpu_ticks(uid: &str) -> u64 {
    let ticks = |pid: u32| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        Some(fields.get(11)?.parse::<u64>().ok()? + fields.get(12)?.parse::<u64>().ok()?)
    };
    processes(uid).into_iter().filter_map(ticks).sum()
}

#[tokio::test]
async fn paused_container_resumes_after_revert() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("paused", COUNT_SCRIPT).await;
    fixture.create_script_pod("twin", COUNT_SCRIPT).await;
    fixture.wait_for_count_above("paused", 3).await;
    fixture
        .inject("pause", json!({"target": target("paused"), "process": {"signal": "SIGSTOP"}, "duration": "10m"}))
        .await;
    fixture.wait_until_injected("pause").await;
    let (paused_at, twin) = (fixture.count("paused").await, fixture.count("twin").await);
    fixture.wait_for_count_above("twin", twin + 15).await;
    // A new process, such as a probe, must not end the fault.
    exec(&fixture, "paused", "sleep 10");
    assert_eq!(fixture.count("paused").await, paused_at);
    fixture.abort("pause").await;
    assert_eq!(fixture.wait_until_recovered("pause").await, [EntryState::Reverted]);
    fixture.wait_for_count_above("paused", paused_at).await;
    fixture.delete().await;
}

#[tokio::test]
async fn killed_process_is_restarted_by_kubelet() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("victim", COUNT_SCRIPT).await;
    fixture.inject("kill", json!({"target": target("victim"), "process": {"signal": "SIGKILL"}})).await;
    wait_for("a restart", || async {
        let pod = fixture.team.pods().get("victim").await.ok()?;
        let container = pod.status?.container_statuses?.into_iter().next()?;
        let end = container.last_state?.terminated?;
        (container.restart_count == 1 && end.exit_code == 137).then_some(())
    })
    .await;
    assert_eq!(fixture.wait_until_recovered("kill").await, [EntryState::Reverted]);
    fixture.delete().await;
}

/// Returns a script that sends requests and prints whether it gets responses. `wget -T` crashes in Debian's static busybox.
pub fn request_script(address: &str) -> String {
    format!(
        "while true; do if echo GET / | timeout 2 nc -w 1 {address} 8080 2>/dev/null | grep -q HTTP; then echo yes; else echo no; fi; sleep 0.2; done"
    )
}

#[tokio::test]
async fn partitioned_pod_reaches_all_pods_except_peers() {
    let fixture = Fixture::create().await;
    let (peer, other) =
        (fixture.create_script_pod("peer", SERVE_SCRIPT).await, fixture.create_script_pod("other", SERVE_SCRIPT).await);
    let script = format!(
        "({}) & {}",
        request_script(&address(&peer)).replace("echo ", "echo peer-"),
        request_script(&address(&other))
    );
    fixture.create_script_pod("client", &script).await;
    let wait_for_lines = async |expected: &'static [&'static str]| {
        wait_for(&format!("the lines {expected:?}"), || async {
            let lines = fixture.last_lines("client", 12).await;
            let recent: std::collections::BTreeSet<&str> = lines.iter().map(String::as_str).collect();
            (lines.len() == 12 && recent.into_iter().eq(expected.iter().copied())).then_some(())
        })
        .await;
    };
    wait_for_lines(&["peer-yes", "yes"]).await;
    fixture.inject("cut", json!({"target": target("client"), "network": {"peerSelector": {"matchLabels": {"app": "peer"}}}, "duration": "10m"})).await;
    fixture.wait_until_injected("cut").await;
    wait_for_lines(&["peer-no", "yes"]).await;
    fixture.abort("cut").await;
    assert_eq!(fixture.wait_until_recovered("cut").await, [EntryState::Reverted]);
    wait_for_lines(&["peer-yes", "yes"]).await;
    fixture.delete().await;
}

/// Checks that the client gets responses except while the fault is active.
pub async fn check_client_is_cut_off(fixture: &Fixture, name: &str, fault: Value) {
    fixture.wait_for_output("client", "yes").await;
    fixture.inject(name, fault).await;
    fixture.wait_until_injected(name).await;
    fixture.wait_for_output("client", "no").await;
    fixture.abort(name).await;
    assert_eq!(fixture.wait_until_recovered(name).await, [EntryState::Reverted]);
    fixture.wait_for_output("client", "yes").await;
}

#[tokio::test]
async fn isolated_pod_reaches_no_other_pod() {
    let fixture = Fixture::create().await;
    let peer = fixture.create_script_pod("peer", SERVE_SCRIPT).await;
    fixture.create_script_pod("client", &request_script(&address(&peer))).await;
    check_client_is_cut_off(&fixture, "isolate", json!({"target": target("client"), "network": {}, "duration": "10m"}))
        .await;
    fixture.delete().await;
}

#[tokio::test]
async fn rare_dns_fault_survives_restart_of_container() {
    let fixture = Fixture::create().await;
    // Only the first process ends, so the count belongs to a container that started during the fault.
    let script = format!(
        "[ -e /dev/shm/ran ] || {{ until [ -e /dev/shm/ran ]; do sleep 0.2; done; sleep 1; exit 1; }}; {COUNT_SCRIPT}"
    );
    fixture.create_script_pod("client", &script).await;
    fixture.inject("dns", json!({"target": target("client"), "dns": {}, "duration": "10m"})).await;
    fixture.wait_until_injected("dns").await;
    exec(&fixture, "client", "touch /dev/shm/ran");
    fixture.wait_for_count_above("client", 100).await;
    assert_eq!(fixture.injections().get("dns").await.unwrap().status.unwrap().phase, InjectionPhase::Injected);
    fixture.abort("dns").await;
    assert_eq!(fixture.wait_until_recovered("dns").await, [EntryState::Reverted]);
    fixture.delete().await;
}

#[tokio::test]
async fn stress_pod_uses_cpu_until_fault_is_reverted() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("neighbour", COUNT_SCRIPT).await;
    fixture
        .inject("stress", json!({"target": target("neighbour"), "stress": {"cpuWorkers": 1}, "duration": "10m"}))
        .await;
    let injection = fixture.wait_until_injected("stress").await;
    let selector = format!("soak.dev/injection-uid={}", injection.uid().unwrap());
    let selector = ListParams::default().labels(&selector);
    let pods = fixture.team.pods().list(&selector).await.unwrap().items;
    let uid = pods[0].uid().unwrap();
    let before = cpu_ticks(&uid);
    // 50 ticks of 10 ms are half a second.
    wait_for("CPU time", || async { (cpu_ticks(&uid) > before + 50).then_some(()) }).await;
    fixture.abort("stress").await;
    assert_eq!(fixture.wait_until_recovered("stress").await, [EntryState::Reverted]);
    assert!(fixture.team.pods().list(&selector).await.unwrap().items.is_empty());
    fixture.delete().await;
}

/// The network plugin of the test cluster ignores policies.
#[tokio::test]
async fn network_policy_fault_fails_if_cluster_ignores_policies() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("client", COUNT_SCRIPT).await;
    let network = json!({"mode": "NetworkPolicy"});
    fixture.inject("policy", json!({"target": target("client"), "network": network, "duration": "10m"})).await;
    let status = fixture.wait_until("policy", InjectionPhase::Failed).await.status.unwrap();
    assert_eq!((status.reason.as_str(), status.injected_at, status.preview.len()), ("NoEffect", None, 1));
    assert!(status.message.contains("does not enforce NetworkPolicies"), "{}", status.message);
    let policies: Api<k8s_openapi::api::networking::v1::NetworkPolicy> =
        Api::namespaced(fixture.team.client.clone(), &fixture.team.name);
    assert!(policies.list(&ListParams::default()).await.unwrap().items.is_empty());
    assert_eq!(fixture.team.pods().list(&ListParams::default()).await.unwrap().items.len(), 1);
    fixture.delete().await;
}

#[tokio::test]
async fn network_policy_fault_is_reverted_and_reported_as_unverified() {
    let fixture = Fixture::without_canary().await;
    fixture.create_script_pod("client", COUNT_SCRIPT).await;
    let network = json!({"mode": "NetworkPolicy"});
    fixture.inject("policy", json!({"target": target("client"), "network": network, "duration": "10m"})).await;
    let injection = fixture.wait_until_injected("policy").await;
    let injected = condition::find(&injection.status.as_ref().unwrap().conditions, "Injected").unwrap();
    assert_eq!(injected.reason, "EffectUnverified");
    assert!(injected.message.contains("cannot create pods"), "{}", injected.message);
    let message = &injection.status.as_ref().unwrap().message;
    assert!(message.contains("may leave open connections alone"), "{message}");
    let policies: Api<k8s_openapi::api::networking::v1::NetworkPolicy> =
        Api::namespaced(fixture.team.client.clone(), &fixture.team.name);
    let policy = policies.list(&ListParams::default()).await.unwrap().items.remove(0).spec.unwrap();
    assert_eq!(policy.pod_selector.unwrap().match_labels.unwrap()["app"], "client");
    assert_eq!(policy.policy_types.unwrap(), ["Ingress", "Egress"]);
    fixture.abort("policy").await;
    assert_eq!(fixture.wait_until_recovered("policy").await, [EntryState::Reverted]);
    assert!(policies.list(&ListParams::default()).await.unwrap().items.is_empty());
    fixture.delete().await;
}

#[tokio::test]
async fn network_policy_fault_ends_if_other_client_lets_traffic_through() {
    let fixture = Fixture::without_canary().await;
    let names = ["relabeled", "allowed"];
    for name in names {
        fixture.create_script_pod(name, COUNT_SCRIPT).await;
        let spec = json!({"target": target(name), "network": {"mode": "NetworkPolicy"}, "duration": "10m"});
        fixture.inject(name, spec).await;
        fixture.wait_until_injected(name).await;
    }
    let patch = kube::api::Patch::Merge(json!({"metadata": {"labels": {"app": "other"}}}));
    fixture.team.pods().patch("relabeled", &kube::api::PatchParams::default(), &patch).await.unwrap();
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "allow"},
        "spec": {"podSelector": {"matchLabels": {"app": "allowed"}}, "ingress": [{}]},
    });
    let policies: Api<k8s_openapi::api::networking::v1::NetworkPolicy> =
        Api::namespaced(fixture.team.client.clone(), &fixture.team.name);
    policies.create(&kube::api::PostParams::default(), &serde_json::from_value(policy).unwrap()).await.unwrap();
    for name in names {
        assert_eq!(fixture.wait_until_recovered(name).await, [EntryState::Reverted]);
        assert_eq!(fixture.injections().get(name).await.unwrap().status.unwrap().reason, "TargetModified");
    }
    fixture.delete().await;
}

#[tokio::test]
async fn helper_reverts_fault_at_deadline_while_operator_is_down() {
    let mut fixture = Fixture::create().await;
    fixture.create_script_pod("paused", COUNT_SCRIPT).await;
    fixture.wait_for_count_above("paused", 3).await;
    fixture.inject("pause", json!({"target": target("paused"), "process": {}, "duration": "12s"})).await;
    let injection = fixture.wait_until_injected("pause").await;
    fixture.kill_operator();
    let paused_at = fixture.count("paused").await;
    fixture.wait_for_count_above("paused", paused_at).await;
    let now = fixture.injections().get("pause").await.unwrap();
    assert_eq!(now.status, injection.status, "the status changed without the operator");
    fixture.start_operator();
    assert_eq!(fixture.wait_until_recovered("pause").await, [EntryState::Reverted]);
    fixture.delete().await;
}

#[tokio::test]
async fn fault_of_killed_helper_is_reverted_by_new_helper() {
    let fixture = Fixture::create().await;
    let peer = fixture.create_script_pod("peer", SERVE_SCRIPT).await;
    fixture.create_script_pod("client", &request_script(&address(&peer))).await;
    fixture.wait_for_output("client", "yes").await;
    fixture.inject("isolate", json!({"target": target("client"), "network": {}, "duration": "10m"})).await;
    let injection = fixture.wait_until_injected("isolate").await;
    let helper = fixture.helpers.pods().get(&fixture.helper_pods(&injection).await[0]).await.unwrap();
    let (name, uid) = (helper.name_any(), helper.uid().unwrap());
    // The helper can't clean up, as when the kernel kills it because of its memory limit.
    signal(&uid, "node-helper", "-KILL");
    // The operator can delete the pod before this test observes its end.
    wait_for("the end of the helper", || async {
        let helper = fixture.helpers.pods().get_opt(&name).await.ok()?;
        helper.is_none_or(|pod| pod.status.unwrap().phase.as_deref() == Some("Failed")).then_some(())
    })
    .await;
    let _ = fixture.helpers.pods().delete(&name, &DeleteParams::default().grace_period(0)).await;
    // Without a helper, nothing limits the duration of the fault, so the operator reverts it.
    assert_eq!(fixture.wait_until_recovered("isolate").await, [EntryState::Reverted]);
    fixture.wait_for_output("client", "yes").await;
    fixture.delete().await;
}

#[tokio::test]
async fn pause_ends_if_other_client_resumes_processes_or_stops_helper() {
    let fixture = Fixture::create().await;
    for (name, signal, signals_helper) in [("resumed", "-CONT", false), ("stopped", "-TERM", true)] {
        let mut pod = fixture.create_script_pod(name, &format!("sleep 600 & {COUNT_SCRIPT}")).await;
        fixture.inject(name, json!({"target": target(name), "process": {}, "duration": "10m"})).await;
        let injection = fixture.wait_until_injected(name).await;
        if signals_helper {
            pod = fixture.helpers.pods().get(&fixture.helper_pods(&injection).await[0]).await.unwrap();
        }
        // Child processes of the script remain paused.
        let is_program = |pid: &u32| ["while true", "--for-ms"].iter().any(|text| command_line(*pid).contains(text));
        for pid in processes(&pod.uid().unwrap()).into_iter().filter(is_program) {
            Command::new("kill").args([signal, &pid.to_string()]).status().unwrap();
        }
        assert_eq!(fixture.wait_until_recovered(name).await, [EntryState::Reverted]);
        let status = fixture.injections().get(name).await.unwrap().status.unwrap();
        assert_eq!((status.reason.as_str(), status.time_to_recover_seconds), ("TargetModified", None), "{name}");
    }
    fixture.delete().await;
}

#[tokio::test]
async fn deleted_target_needs_no_revert() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("paused", COUNT_SCRIPT).await;
    fixture.inject("pause", json!({"target": target("paused"), "process": {}, "duration": "10m"})).await;
    fixture.wait_until_injected("pause").await;
    fixture.team.pods().delete("paused", &DeleteParams::default().grace_period(0)).await.unwrap();
    fixture.abort("pause").await;
    let states = fixture.wait_until_recovered("pause").await;
    // The helper can resume the processes before the kubelet kills them.
    assert!(matches!(states[..], [EntryState::TargetDeleted | EntryState::Reverted]), "{states:?}");
    fixture.delete().await;
}

#[tokio::test]
async fn deleted_target_needs_no_permissions_for_helpers() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("paused", COUNT_SCRIPT).await;
    fixture.inject("pause", json!({"target": target("paused"), "process": {}, "duration": "10m"})).await;
    fixture.wait_until_injected("pause").await;
    fixture.helpers.allow("soak-pods", json!([])).await;
    fixture.team.pods().delete("paused", &DeleteParams::default().grace_period(0)).await.unwrap();
    fixture.abort("pause").await;
    // The helper pod remains, because the operator can't delete it.
    fixture.wait_until("pause", InjectionPhase::Recovered).await;
    fixture.delete().await;
}

#[tokio::test]
async fn missing_exec_permission_prevents_helper() {
    let fixture = Fixture::create().await;
    fixture.create_script_pod("target", COUNT_SCRIPT).await;
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list", "create", "delete"]}]);
    fixture.team.allow("faults", rules).await;
    fixture
        .inject(
            "pause",
            json!({"target": target("target"), "process": {}, "duration": "5s", "startingDeadline": "15s"}),
        )
        .await;
    let injection = fixture.wait_until("pause", InjectionPhase::Failed).await;
    let message = injection.status.as_ref().unwrap().message.clone();
    assert!(message.contains("cannot create pods/exec named target"), "{message}");
    assert!(fixture.helper_pods(&injection).await.is_empty());
    fixture.delete().await;
}

#[tokio::test]
async fn disabled_node_helper_prevents_injection() {
    let mut fixture = Fixture::create().await;
    fixture.kill_operator();
    fixture.operator = Some(Operator::start_in_namespace(&fixture.team, &fixture.helpers.name, &[]));
    fixture.create_script_pod("target", COUNT_SCRIPT).await;
    fixture.inject("pause", json!({"target": target("target"), "process": {}, "duration": "5s"})).await;
    let status = fixture.wait_until("pause", InjectionPhase::Failed).await.status.unwrap();
    assert_eq!(status.reason, "DeniedByPolicy");
    assert!(status.message.contains("nodeHelper.enabled"), "{}", status.message);
    fixture.delete().await;
}
