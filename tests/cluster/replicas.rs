//! Several replicas of the operator: leader election, failover, and no repeated steps even with two leaders.

use std::time::{Duration, Instant};

use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use serde_json::{Value, json};

use crate::{
    crash::PodRecorder,
    support::{Namespace, Operator, script, wait_for},
};
use soak_api::checkpoint::RunPhase;

/// Duration of a lease.
const LEASE: Duration = Duration::from_secs(15);
/// Maximum time in which a standby acquires an expired lease and starts.
const TAKEOVER: Duration = Duration::from_secs(10);

fn spec(cycles: u32, seconds: u32) -> Value {
    json!({
        "cycles": cycles,
        "setup": [{"name": "prepare", "pod": script("echo prepared")}],
        "phases": [{"name": "work", "steps": [
            {"name": "one", "pod": script(&format!("sleep {seconds}"))},
            {"name": "group", "parallel": [
                {"name": "left", "pod": script("echo left")},
                {"name": "right", "pod": script("echo right")},
            ]},
        ]}],
        "cleanup": [{"name": "tidy", "pod": script("echo tidied")}],
    })
}

async fn check(namespace: &Namespace, name: &str, cycles: u32, recorder: PodRecorder) {
    let run = namespace.wait_until_finished(name).await;
    let status = run.status.as_ref().unwrap();
    assert_eq!(status.phase, RunPhase::Succeeded, "{status:#?}");
    assert_eq!((status.cycles.completed, status.cycles.succeeded), (cycles, cycles));
    let records = namespace.records(&run, "cycle").await;
    let numbers: Vec<u64> = records.iter().map(|record| record["cycle"].as_u64().unwrap()).collect();
    assert_eq!(numbers, (1..=u64::from(cycles)).collect::<Vec<_>>());
    assert_eq!(recorder.check(), 2 + 3 * cycles as usize);
}

fn start_replica(namespace: &Namespace, name: &str) -> Operator {
    Operator::start_with(namespace, &["--leader-elect", "--instance", name])
}

fn is_leader(operator: &Operator) -> bool {
    operator.read_log().contains("operator started")
}

async fn wait_until_leader(operator: &Operator) {
    wait_for("the replica to become the leader", || async { is_leader(operator).then_some(()) }).await;
}

async fn holder(namespace: &Namespace) -> Option<String> {
    let leases: Api<Lease> = Api::namespaced(namespace.client.clone(), &namespace.name);
    leases.get(&format!("soak-operator-{}", namespace.name)).await.unwrap().spec.unwrap().holder_identity
}

/// Starts a leader, a standby and a run, and waits until the long step of the run starts.
async fn start_two_replicas(prefix: &str) -> (Namespace, PodRecorder, Operator, Operator) {
    let namespace = Namespace::create(prefix).await;
    let recorder = PodRecorder::start(&namespace);
    let leader = start_replica(&namespace, "first");
    wait_until_leader(&leader).await;
    let standby = start_replica(&namespace, "second");
    wait_for("the standby", || async { standby.read_log().contains("waiting for the leader lease").then_some(()) })
        .await;
    namespace.create_run("shared", spec(2, 3)).await;
    let has_started_step =
        |run: &soak_api::SoakRun| run.status.as_ref().is_some_and(|status| status.current_step.contains("work/one"));
    namespace.wait_until("shared", "started its step", has_started_step).await;
    assert_eq!(holder(&namespace).await.as_deref(), Some("first"));
    assert!(!is_leader(&standby), "the standby is also a leader:\n{}", standby.read_log());
    (namespace, recorder, leader, standby)
}

#[tokio::test]
async fn standby_takes_over_when_lease_of_killed_leader_expires() {
    let (namespace, recorder, leader, standby) = start_two_replicas("replicas").await;
    leader.kill();
    let killed = Instant::now();
    wait_until_leader(&standby).await;
    let elapsed = killed.elapsed();
    assert!(elapsed < LEASE + TAKEOVER, "{elapsed:?}");
    check(&namespace, "shared", 2, recorder).await;
    namespace.delete().await;
}

#[tokio::test]
async fn terminated_leader_releases_lease() {
    let (namespace, recorder, leader, standby) = start_two_replicas("replicas").await;
    let log = leader.log.clone();
    let (duration, succeeded) = tokio::task::spawn_blocking(move || leader.terminate()).await.unwrap();
    assert!(succeeded && duration < Duration::from_secs(15), "{duration:?}\n{}", std::fs::read_to_string(log).unwrap());
    assert_ne!(holder(&namespace).await.as_deref(), Some("first"), "the leader did not release the lease");
    wait_until_leader(&standby).await;
    assert_eq!(holder(&namespace).await.as_deref(), Some("second"));
    check(&namespace, "shared", 2, recorder).await;

    let (duration, succeeded) = tokio::task::spawn_blocking(move || standby.terminate()).await.unwrap();
    assert!(succeeded && duration < Duration::from_secs(15), "{duration:?}");
    namespace.delete().await;
}

#[tokio::test]
async fn standby_exits_on_sigterm() {
    let namespace = Namespace::create("replicas").await;
    let leader = start_replica(&namespace, "first");
    wait_until_leader(&leader).await;
    let standby = start_replica(&namespace, "second");
    wait_for("the standby", || async { standby.read_log().contains("waiting for the leader lease").then_some(()) })
        .await;
    let (duration, succeeded) = tokio::task::spawn_blocking(move || standby.terminate()).await.unwrap();
    assert!(succeeded && duration < Duration::from_secs(15), "{duration:?}");
    assert_eq!(holder(&namespace).await.as_deref(), Some("first"));
    namespace.delete().await;
}

#[tokio::test]
async fn rare_two_leaders_repeat_no_steps() {
    let namespace = Namespace::create("replicas").await;
    let recorder = PodRecorder::start(&namespace);
    let (one, other) = (Operator::start(&namespace), Operator::start(&namespace));
    wait_until_leader(&one).await;
    wait_until_leader(&other).await;
    namespace.create_run("shared", spec(4, 1)).await;
    check(&namespace, "shared", 4, recorder).await;
    namespace.delete().await;
}
