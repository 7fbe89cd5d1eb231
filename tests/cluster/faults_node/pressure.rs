//! Faults that use up a volume or the memory of the target itself.

use kube::ResourceExt;
use serde_json::{Value, json};

use crate::{
    faults_node::{
        fixture::Fixture,
        node::{command_line, processes, signal},
    },
    support::wait_for,
};
use soak_api::status::injection::{EntryState, InjectionPhase};

/// Prints whether the volume has room for a file.
const WRITE_SCRIPT: &str = "while sleep 0.2; do head -c 200000 /dev/zero 2>/dev/null >/data/file && echo free || echo full; rm -f /data/file; done";

fn pod(name: &str, script: &str) -> Value {
    let container = json!({
        "name": "main", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", script],
        "resources": {"limits": {"memory": "128Mi"}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "scratch", "mountPath": "/scratch"}],
    });
    let volumes = json!([{"name": "data", "emptyDir": {"medium": "Memory", "sizeLimit": "16Mi"}}, {"name": "scratch", "emptyDir": {}}]);
    let spec = json!({"terminationGracePeriodSeconds": 1, "containers": [container], "volumes": volumes});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
}

/// Starts a pod that writes to its volume, and returns its UID.
async fn create_writer() -> (Fixture, String) {
    let fixture = Fixture::create().await;
    let rules = json!([{"apiGroups": [""], "resources": ["pods/ephemeralcontainers"], "verbs": ["patch"]}]);
    fixture.team.allow("fill", rules).await;
    let uid = fixture.create_pod(pod("db", WRITE_SCRIPT)).await.uid().unwrap();
    fixture.wait_for_output("db", "free").await;
    (fixture, uid)
}

fn fill(fields: &Value, duration: &str) -> Value {
    json!({"target": {"name": "db"}, "volumeFill": fields, "duration": duration})
}

#[tokio::test]
async fn volume_is_full_until_revert_but_node_is_never_filled() {
    let (fixture, _) = create_writer().await;
    fixture.inject("full", fill(&json!({}), "10m")).await;
    fixture.wait_until_injected("full").await;
    fixture.wait_for_output("db", "full").await;
    fixture.abort("full").await;
    assert_eq!(fixture.wait_until_recovered("full").await, [EntryState::Reverted]);
    assert!(fixture.injections().get("full").await.unwrap().status.unwrap().figures().filled_bytes > Some(15 << 20));
    fixture.wait_for_output("db", "free").await;

    fixture.inject("node", fill(&json!({"volume": "scratch"}), "10m")).await;
    let status = fixture.wait_until("node", InjectionPhase::Failed).await.status.unwrap();
    assert!(status.injected_at.is_none() && status.message.contains("file system of the node"), "{}", status.message);
    fixture.delete().await;
}

#[tokio::test]
async fn claim_on_larger_file_system_is_not_filled() {
    let (fixture, _) = create_writer().await;
    let rules = json!([{"apiGroups": [""], "resources": ["persistentvolumeclaims"], "verbs": ["get"]}]);
    fixture.team.allow("claims", rules).await;
    // The shared memory of the node stands for the export of all tenants.
    let name = &fixture.team.name;
    let directory = format!("/dev/shm/{name}");
    let size = json!({"storage": "1Mi"});
    let spec = json!({"capacity": size, "accessModes": ["ReadWriteOnce"], "storageClassName": name, "hostPath": {"path": directory, "type": "DirectoryOrCreate"}});
    let volumes: kube::Api<k8s_openapi::api::core::v1::PersistentVolume> = kube::Api::all(fixture.team.client.clone());
    let volume = serde_json::from_value(json!({"metadata": {"name": name}, "spec": spec})).unwrap();
    volumes.create(&kube::api::PostParams::default(), &volume).await.unwrap();
    let spec = json!({"resources": {"requests": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": name});
    fixture
        .team
        .apply(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}))
        .await;
    let mut tenant = pod("tenant", "while sleep 0.2; do echo started; done");
    tenant["spec"]["volumes"][0] = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}});
    fixture.create_pod(tenant).await;
    fixture.wait_for_output("tenant", "started").await;
    fixture
        .inject("shared", json!({"target": {"name": "tenant"}, "volumeFill": {"usedPercent": 1}, "duration": "1s"}))
        .await;
    let status = fixture.wait_until("shared", InjectionPhase::Failed).await.status.unwrap();
    assert!(status.message.contains("the claim has 1 MiB, but its file system has"), "{}", status.message);
    volumes.delete(name, &kube::api::DeleteParams::default()).await.unwrap();
    _ = std::fs::remove_dir(directory);
    fixture.delete().await;
}

#[tokio::test]
async fn space_returns_while_operator_is_down() {
    let (mut fixture, uid) = create_writer().await;
    for (name, duration) in [("timed", "20s"), ("killed", "10m")] {
        fixture.inject(name, fill(&json!({}), duration)).await;
        fixture.wait_for_output("db", "full").await;
        fixture.kill_operator();
        if name == "killed" {
            signal(&uid, "--max-bytes", "-KILL");
        }
        fixture.wait_for_output("db", "free").await;
        fixture.start_operator();
        assert_eq!(fixture.wait_until_recovered(name).await, [EntryState::Reverted]);
    }
    fixture.delete().await;
}

#[tokio::test]
async fn memory_pressure_names_process_that_kernel_has_killed() {
    let fixture = Fixture::create().await;
    // The kernel kills the larger process, or with cgroup v2 all of the container.
    let holds_memory = r#"exec awk 'BEGIN { for (i = 0; i < 85; i++) a[i] = sprintf("%1000000d", i); print "ready"; fflush(); system("sleep 999") }'"#;
    fixture.create_pod(pod("large", holds_memory)).await;
    wait_for("the memory", || async { (fixture.last_lines("large", 1).await == ["ready"]).then_some(()) }).await;
    let stress = json!({"scope": "Container", "memory": "256Mi"});
    fixture.inject("memory", json!({"target": {"name": "large"}, "stress": stress, "duration": "20s"})).await;
    let status = fixture.wait_until("memory", InjectionPhase::Recovered).await.status.unwrap();
    assert!(
        status.figures().target_kills > Some(0) && status.message.contains("killed the target"),
        "{:#}",
        json!(status)
    );
    fixture.delete().await;
}

#[tokio::test]
async fn stressor_ends_with_killed_helper_while_operator_is_down() {
    let mut fixture = Fixture::create().await;
    let uid = fixture.create_pod(pod("small", "exec sleep 999")).await.uid().unwrap();
    let stress = json!({"scope": "Container", "memory": "16Mi"});
    fixture.inject("memory", json!({"target": {"name": "small"}, "stress": stress, "duration": "10m"})).await;
    let injection = fixture.wait_until_injected("memory").await;
    assert!(has_stressor(&uid));
    fixture.kill_operator();
    let helper = fixture.helpers.pods().get(&fixture.helper_pods(&injection).await[0]).await.unwrap();
    signal(&helper.uid().unwrap(), "node-helper", "-KILL");
    wait_for("the end of the stressor", || async { (!has_stressor(&uid)).then_some(()) }).await;
    fixture.start_operator();
    assert_eq!(fixture.wait_until_recovered("memory").await, [EntryState::Reverted]);
    fixture.delete().await;
}

fn has_stressor(uid: &str) -> bool {
    processes(uid).into_iter().any(|pid| command_line(pid).contains("--supervised"))
}
