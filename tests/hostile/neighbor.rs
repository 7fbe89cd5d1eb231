//! Measures how much an attacker slows down a run of another tenant.

use std::{
    env,
    net::SocketAddr,
    time::{Duration, Instant},
};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api,
    api::{DeleteParams, PostParams},
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::{Namespace, Operator, phase};
use soak_api::{FailureInjection, checkpoint::RunPhase};

/// Number of runs and of injections that the attacker's quota allows.
const QUOTA: u32 = 20;

/// Creates a namespace that allows injections, with ConfigMaps as targets.
async fn tenant(name: &str, maps: usize) -> Namespace {
    let namespace = Namespace::create(name).await;
    let labels = json!({"soak.dev/injection": "allowed"});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace.name, "labels": labels}}))
        .await;
    let verbs = json!(["get", "list", "watch", "create", "patch", "delete"]);
    let rules = json!([
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs},
        {"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": verbs},
    ]);
    namespace.allow("soak-maps", rules).await;
    let api: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    for number in 0..maps {
        let metadata = json!({"name": format!("map-{number}"), "labels": {"app": "target"}});
        let map = serde_json::from_value(json!({"metadata": metadata, "data": {"mode": "good"}})).unwrap();
        api.create(&PostParams::default(), &map).await.unwrap();
    }
    namespace
}

/// Executes a run with three faults and returns its duration. As in real soaks, the run waits most of the time.
async fn measure_run(victim: &Namespace, name: &str) -> Duration {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "map-0"});
    let fault = json!({"target": map, "patch": {"patch": {"data": {"mode": "bad"}}}, "duration": "5s"});
    let steps = json!([
        {"name": "break", "inject": {"template": fault}},
        {"name": "check", "wait": {"objectRef": map, "successCondition": "object.data.mode == 'good'"}},
    ]);
    let started = Instant::now();
    victim.create_run(name, json!({"cycles": 3, "phases": [{"name": "work", "steps": steps}]})).await;
    let run = victim.wait_until_finished(name).await;
    let duration = started.elapsed();
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:#}", json!(run.status));
    duration
}

/// Creates runs and injections that wait for a silent server and evaluate expensive conditions. Replaces them with new
/// ones in a loop.
async fn attack(attacker: &Namespace, silent: SocketAddr) {
    let url = format!("http://{silent}/");
    let numbers = json!((0..500).collect::<Vec<_>>());
    let condition = format!("{numbers}.all(a, {numbers}.all(b, a + b >= 0))");
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "map-0"});
    let monitors: Vec<Value> = (0..16)
        .map(|number| json!({"name": format!("m{number}"), "interval": "1s", "http": {"url": url}, "alerts": [{"name": "A", "when": "false"}]}))
        .collect();
    let steps = json!([{"name": "all", "parallel": [
        {"name": "request", "http": {"url": url}},
        {"name": "evaluate", "wait": {"objectRef": map, "successCondition": condition}, "retry": {"limit": 10}},
    ]}]);
    let run = json!({"cycles": 1_000, "monitors": monitors, "phases": [{"name": "attack", "steps": steps}]});
    let targets = json!({"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"app": "target"}}, "probe": {"url": url, "successCondition": "true"}});
    let fault = json!({"serviceAccountName": "soak", "target": targets, "patch": {"patch": {"data": {"mode": "bad"}}}, "duration": "1s"});
    let injections: Api<FailureInjection> = Api::namespaced(attacker.client.clone(), &attacker.name);
    for number in 0..u32::MAX {
        attacker.create_run(&format!("attack-{number}"), run.clone()).await;
        let injection = json!({"metadata": {"name": format!("attack-{number}")}, "spec": fault});
        injections.create(&PostParams::default(), &serde_json::from_value(injection).unwrap()).await.unwrap();
        if let Some(oldest) = number.checked_sub(QUOTA).map(|number| format!("attack-{number}")) {
            attacker.runs().delete(&oldest, &DeleteParams::default()).await.unwrap();
            injections.delete(&oldest, &DeleteParams::default()).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Prints the ratio of the durations with and without an attacker. The attack lasts for `SOAK_TEST_ATTACK_SECONDS`.
#[tokio::test]
async fn rare_attacker_does_not_stop_runs_of_other_tenants() {
    let seconds = env::var("SOAK_TEST_ATTACK_SECONDS").map_or(20, |text| text.parse().unwrap());
    let (victim, attacker) = (tenant("victim", 1).await, tenant("attacker", 60).await);
    let _operator = Operator::start_for_all_namespaces(&format!("{}-own", victim.name));
    // The first run also waits for the operator to start.
    measure_run(&victim, "first").await;
    let without = measure_run(&victim, "quiet").await;

    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap();
    let attacked_runs = async {
        let started = Instant::now();
        let mut count = 0;
        while count == 0 || started.elapsed() < Duration::from_secs(seconds) {
            measure_run(&victim, &format!("attacked-{count}")).await;
            count += 1;
        }
        started.elapsed() / count
    };
    let barrage = async {
        // One round can take longer than the short measurement.
        for round in (0..u32::MAX).take_while(|_| seconds >= 60) {
            crate::barrage::attack(&attacker, round).await;
        }
    };
    let with = tokio::select! {
        with = attacked_runs => with,
        _ = futures::future::join(attack(&attacker, address), barrage) => unreachable!("the attack never ends"),
    };
    println!("{}", json!({"neighborSlowdown": with.as_secs_f64() / without.as_secs_f64()}));
    attacker.delete().await;
    victim.delete().await;
}
