//! Attacks by a tenant who tries to use up the limits that all tenants share.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::Utc;
use http::{Request, Response};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    api::{Patch, PatchParams, PostParams},
    client::Body,
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet, time::timeout};
use tower::BoxError;

use crate::support::{Namespace, Operator, wait_for};
use soak_actions::monitors::{MonitorCluster, MonitorContext, Monitors};
use soak_api::{FailureInjection, status::injection::InjectionPhase};
use soak_expr::Scope;
use soak_limits::{
    fair::{self, FairSemaphore},
    memory::BUDGET,
};
use soak_net::{
    cluster::{
        OnWatchFailure, RunRef, Wake, WakeupKind,
        client::{Account, ImpersonatingClients},
        kinds::Kind,
        watches::Watches,
    },
    networks::Networks,
    request::{self, send},
};

fn account(namespace: &str) -> Account {
    Account { namespace: namespace.into(), name: "soak".into() }
}

#[tokio::test]
async fn waiting_requests_of_one_namespace_do_not_delay_others() {
    let semaphore = FairSemaphore::new(8);
    let mut attack = JoinSet::new();
    for _ in 0..1_000 {
        let semaphore = semaphore.clone();
        attack.spawn(async move {
            let _permit = semaphore.acquire("attacker").await;
            tokio::time::sleep(Duration::from_mins(1)).await;
        });
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    let permit = timeout(Duration::from_secs(1), semaphore.acquire("victim")).await;
    assert!(permit.is_ok(), "the victim waits for the attacker");
    attack.shutdown().await;
    let all: Vec<_> = std::iter::from_fn(|| semaphore.try_acquire("attacker")).collect();
    assert_eq!(all.len(), 4, "canceled requests keep no permit");
}

/// Each response fits the limits, but all of them together don't fit into the memory of the operator.
#[tokio::test]
async fn large_responses_of_one_tenant_leave_memory_for_others() {
    const BYTES: usize = 1 << 20;
    let _budget = crate::memory::WHOLE_BUDGET.lock().await;
    let respond = async || vec![b' '; BYTES];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(respond)).await });
    let request = Arc::new(request::Request::new(&url, None, [], None, None).unwrap());
    let networks = Networks::allow_all();
    let (received, mut responses) = tokio::sync::mpsc::unbounded_channel();
    let mut attack = JoinSet::new();
    for _ in 0..*BUDGET / BYTES {
        let (request, networks, received) = (request.clone(), networks.clone(), received.clone());
        attack.spawn(fair::run_for_namespace("attacker".into(), async move {
            let response = send(&request, &networks).await;
            received.send(response.is_ok()).unwrap();
            std::future::pending::<()>().await;
        }));
    }
    // The last requests wait for memory.
    let mut received_responses = 0;
    while let Ok(Some(true)) = timeout(Duration::from_secs(5), responses.recv()).await {
        received_responses += 1;
    }
    assert!(
        received_responses > 0 && received_responses * BYTES <= *BUDGET / 2,
        "the attacker uses {received_responses} MiB"
    );
    let response = fair::run_for_namespace("victim".into(), send(&request, &networks));
    assert!(timeout(Duration::from_secs(12), response).await.is_ok_and(|response| response.is_ok()));
}

#[tokio::test]
async fn tenant_does_not_use_up_watches() {
    let silent = |_: Request<Body>| std::future::pending::<Result<Response<Body>, BoxError>>();
    let client = Client::new(tower::service_fn(silent), "default");
    let (wake, failed): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
    let watches = Watches::new(ImpersonatingClients::new(client), wake, failed);
    let kind = Kind {
        resource: kube::api::ApiResource::erase::<ConfigMap>(&()),
        namespaced: true,
        watchable: true,
        scalable: false,
    };
    let watch = |by: &str, namespace: &str| {
        let run = RunRef { kind: WakeupKind::Run, namespace: by.into(), name: "run".into(), uid: by.into() };
        watches.lease(&account(by), &kind, namespace, "object", run)
    };
    let attack: Vec<_> = (0..2_000).filter_map(|number| watch("attacker", &format!("n{number}")).ok()).collect();
    assert!(attack.len() >= 100, "a tenant can have only {} watches", attack.len());
    assert!(watch("victim", "victim").is_ok(), "{} watches of one tenant block others", attack.len());
}

/// Starts monitors of a namespace that request `url`.
fn start_monitors(namespace: &str, count: usize, url: &str) -> Monitors {
    let monitors: Vec<_> = (0..count)
        .map(|number| {
            let spec = json!({"name": format!("m{number}"), "interval": "10s", "http": {"url": url}, "alerts": [{"name": "A", "when": "false"}]});
            serde_json::from_value(spec).unwrap()
        })
        .collect();
    let context = MonitorContext {
        inspectors: soak_actions::monitors::InspectorSettings::default(),
        ignored_times: soak_actions::monitors::IgnoredTimes::default(),
        warn: Arc::new(drop),
        secrets: soak_actions::connection::Secrets::default(),
        observed_until: [].into(),
        namespace: namespace.into(),
        account: account(namespace),
        started_at: Utc::now(),
        scope: Scope::new(),
        networks: Networks::allow_all(),
        wake: Arc::new(|| {}),
    };
    let cluster = |_: &soak_plan::monitor::MonitorPlan| MonitorCluster { name: String::new(), connection: Ok(None) };
    Monitors::start(&soak_plan::monitor::parse(&monitors).unwrap(), &context, cluster)
}

#[tokio::test]
async fn slow_servers_of_one_tenant_do_not_delay_monitors_of_others() {
    // The kernel accepts the connections, but no server responds.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _attack = start_monitors("attacker", 100, &format!("http://{}/", silent.local_addr().unwrap()));
    tokio::time::sleep(Duration::from_millis(500)).await;
    let victim = start_monitors("victim", 1, "http://127.0.0.1:1/");
    let evaluated = timeout(Duration::from_secs(3), async {
        while victim.observations(&[]).is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    assert!(evaluated.await.is_ok(), "the victim's monitor waits for the attacker's servers");
}

async fn inject(namespace: &Namespace, name: &str, target: &Value, duration: &str) {
    let spec = json!({"serviceAccountName": "soak", "target": target, "patch": {"patch": {"data": {"mode": "bad"}}}, "duration": duration});
    create_injection(namespace, name, &spec).await;
}

async fn create_injection(namespace: &Namespace, name: &str, spec: &Value) {
    let injections: Api<FailureInjection> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let injection = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": name}, "spec": spec});
    injections.create(&PostParams::default(), &serde_json::from_value(injection).unwrap()).await.unwrap();
}

/// Waits for a phase and returns how long that took.
async fn wait_for_phase(namespace: &Namespace, name: &str, phase: InjectionPhase) -> Duration {
    let started = Instant::now();
    let injections: Api<FailureInjection> = Api::namespaced(namespace.client.clone(), &namespace.name);
    wait_for(phase.as_str(), || async { (injections.get(name).await.ok()?.status?.phase == phase).then_some(()) })
        .await;
    started.elapsed()
}

#[tokio::test]
async fn toxiproxy_of_other_tenant_is_not_changed() {
    let (attacker, victim) = (Namespace::create("hostile-toxic").await, Namespace::create("victim").await);
    let metadata = json!({"name": attacker.name, "labels": {"soak.dev/injection": "allowed"}});
    attacker.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
    let _operator = Operator::start_in_namespace(&attacker, &format!("{}-own", attacker.name), &[]);
    let url = format!("http://toxiproxy.{}.svc:8474", victim.name);
    let fault = json!({"url": url, "proxies": ["*"], "disabled": true});
    let spec = json!({"serviceAccountName": "soak", "toxiproxy": fault, "duration": "1s"});
    create_injection(&attacker, "toxic", &spec).await;
    wait_for_phase(&attacker, "toxic", InjectionPhase::Failed).await;
    let injections: Api<FailureInjection> = Api::namespaced(attacker.client.clone(), &attacker.name);
    let status = injections.get("toxic").await.unwrap().status.unwrap();
    assert!(
        status.message.contains(&format!("namespace {} does not allow injections", victim.name)),
        "{}",
        status.message
    );
    attacker.delete().await;
    victim.delete().await;
}

#[tokio::test]
async fn hanging_probes_do_not_delay_revert() {
    let namespace = Namespace::create("hostile-revert").await;
    let labels = json!({"soak.dev/injection": "allowed"});
    let name = &namespace.name;
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}))
        .await;
    let rules = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch", "patch"]}]);
    namespace.allow("inject", rules).await;
    let map = |name: String, app: &str| {
        let metadata = json!({"name": name, "labels": {"app": app}});
        namespace
            .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"mode": "good"}}))
    };
    map("settings".into(), "victim").await;
    // An injection sends eight probes at a time, and each one takes three seconds.
    for number in 0..60 {
        map(format!("bait-{number}"), "bait").await;
    }
    let _operator = Operator::start_in_namespace(&namespace, &format!("{name}-own"), &[]);
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    inject(&namespace, "victim", &target, "1h").await;
    wait_for_phase(&namespace, "victim", InjectionPhase::Injected).await;

    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let probe = json!({"url": format!("http://{}/", silent.local_addr().unwrap()), "successCondition": "true"});
    for number in 0..40 {
        let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"app": "bait"}}, "probe": probe});
        inject(&namespace, &format!("attack-{number}"), &target, "1s").await;
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    let injections: Api<FailureInjection> = Api::namespaced(namespace.client.clone(), name);
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections.patch("victim", &PatchParams::default(), &abort).await.unwrap();
    let took = wait_for_phase(&namespace, "victim", InjectionPhase::Recovered).await;
    assert!(took < Duration::from_secs(15), "the revert took {} s", took.as_secs());
    namespace.delete().await;
}
