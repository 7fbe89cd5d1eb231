//! Monitors: each fault raises one alert, and the policy of the alert decides its effect on the run.

use std::{
    env, fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    path::PathBuf,
    process::{Child, Command},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use k8s_openapi::api::{core::v1::ConfigMap, events::v1::Event, rbac::v1::RoleBinding};
use kube::{
    Api,
    api::{DeleteParams, ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, is_condition, script, wait_for};
use soak_api::{
    ConditionStatus, SoakRun,
    checkpoint::{Alert, AlertState, RunPhase},
};

/// Creates a namespace with the permissions that the monitors need.
async fn namespace() -> Namespace {
    let namespace = Namespace::create("monitors").await;
    let rules = json!([{"apiGroups": [""], "resources": ["configmaps", "pods"], "verbs": ["get", "list", "watch"]}]);
    namespace.allow("soak-watches", rules).await;
    namespace
}

/// Returns phases that only sleep.
fn sleeping(seconds: u32) -> Value {
    json!([{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": format!("{seconds}s")}}]}])
}

fn queue(depth: u32) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "queue"}, "data": {"depth": depth.to_string()}})
}

async fn set_depth(namespace: &Namespace, depth: u32) {
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let patch = Patch::Merge(json!({"data": {"depth": depth.to_string()}}));
    maps.patch("queue", &PatchParams::default(), &patch).await.unwrap();
}

/// Returns a monitor of the field `depth`, with an alert rule that these fields change.
#[expect(clippy::needless_pass_by_value, reason = "callers pass literals")]
fn depth_monitor(rule: Value) -> Value {
    let mut alert = json!({"name": "Deep", "when": "value > 10.0"});
    alert.as_object_mut().unwrap().extend(rule.as_object().unwrap().clone());
    json!({
        "name": "queue", "interval": "1s", "value": "double(object.data.depth)",
        "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "queue"}, "alerts": [alert],
    })
}

fn alerts(run: &SoakRun) -> Vec<Alert> {
    run.status.iter().filter_map(|status| status.alerts.as_ref()).flat_map(|it| it.items.clone()).collect()
}

/// Returns a condition that is true if the run has an alert with this name and state.
fn has_alert(name: &'static str, state: AlertState) -> impl Fn(&SoakRun) -> bool {
    move |run| alerts(run).iter().any(|it| it.alert == name && it.state == state)
}

async fn count_events(namespace: &Namespace, reason: &str) -> usize {
    let events: Api<Event> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let events = events.list(&ListParams::default()).await.unwrap();
    events.items.iter().filter(|event| event.reason.as_deref() == Some(reason)).count()
}

#[tokio::test]
async fn monitor_sees_change_of_last_step() {
    let namespace = namespace().await;
    namespace
        .allow("soak-patches", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["patch"]}]))
        .await;
    namespace.apply(queue(1)).await;
    let _operator = Operator::start(&namespace);
    let set = |depth: u32| {
        let queue = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "queue"});
        json!({"name": format!("set-{depth}"), "patch": {"objectRef": queue, "patch": {"data": {"depth": depth.to_string()}}}})
    };
    // After the first change, the monitor delays its next evaluation.
    let steps = json!([{"name": "rest", "sleep": {"duration": "1s"}}, set(2), set(11)]);
    let monitors = json!([depth_monitor(json!({"policy": "FailCycle"}))]);
    namespace
        .create_run("last", json!({"cycles": 1, "phases": [{"name": "work", "steps": steps}], "monitors": monitors}))
        .await;
    let run = namespace.wait_until_finished("last").await;
    assert_eq!(namespace.records(&run, "cycle").await[0]["failure"]["reason"], "AlertFiring");
    namespace.delete().await;
}

#[tokio::test]
async fn alert_about_temporary_object_fails_only_cycles_that_create_it() {
    let namespace = namespace().await;
    let verbs = ["create", "patch", "delete"];
    namespace.allow("soak-writes", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs}])).await;
    let _operator = Operator::start(&namespace);
    for delete_after in ["Phase", "Cycle"] {
        let apply = json!({"manifest": queue(11), "deleteAfter": delete_after});
        let fill = json!({"name": "fill", "when": "cycle.number % 2 == 1", "apply": apply});
        let phases = json!([{"name": "work", "steps": [{"name": "rest", "sleep": {"duration": "100ms"}}, fill]}]);
        let mut monitor = depth_monitor(json!({"policy": "FailCycle"}));
        monitor["value"] = json!("object == null ? 0.0 : double(object.data.depth)");
        let name = delete_after.to_lowercase();
        namespace.create_run(&name, json!({"cycles": 6, "phases": phases, "monitors": [monitor]})).await;
        let status = namespace.wait_until_finished(&name).await.status.unwrap();
        let failed = status.recent_cycles.iter().filter(|cycle| cycle.reason.starts_with("AlertFiring"));
        assert_eq!(failed.map(|cycle| cycle.number).collect::<Vec<_>>(), [1, 3, 5], "{status:#?}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn alert_with_fail_cycle_policy_fails_only_its_cycle() {
    let namespace = namespace().await;
    namespace.apply(queue(1)).await;
    let _operator = Operator::start(&namespace);
    let spec = json!({
        "cycles": 2, "phases": sleeping(24), "monitors": [depth_monitor(json!({"policy": "FailCycle", "severity": "Critical"}))],
        "criteria": {"minSuccessRate": "0.5"},
    });
    namespace.create_run("depth", spec).await;
    let cycle = |number: u32| {
        move |run: &SoakRun| {
            run.status.as_ref().and_then(|it| it.current_section.as_ref()).is_some_and(|it| it.cycle == number)
        }
    };
    namespace.wait_until("depth", "started", cycle(1)).await;
    set_depth(&namespace, 11).await;
    let run = namespace.wait_until("depth", "raised the alert", has_alert("Deep", AlertState::Firing)).await;
    assert!(is_condition(&run, "Alerting", ConditionStatus::True));
    assert_eq!(run.status.as_ref().unwrap().alerts.as_ref().unwrap().summary, "1 firing, 1 in total");
    set_depth(&namespace, 0).await;
    let run = namespace.wait_until("depth", "resolved the alert", has_alert("Deep", AlertState::Resolved)).await;
    assert!(is_condition(&run, "Alerting", ConditionStatus::False));
    let run = namespace.wait_until_finished("depth").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!(
        (status.phase, status.cycles.failed, status.cycles.succeeded),
        (RunPhase::Succeeded, 1, 1),
        "{status:#?}"
    );
    let records = namespace.records(&run, "cycle").await;
    assert_eq!((&records[0]["outcome"], &records[0]["failure"]["reason"]), (&json!("Failed"), &json!("AlertFiring")));
    let alert = &records[0]["alerts"][0];
    assert_eq!(
        (&alert["alert"], &alert["severity"], &alert["cause"]),
        (&json!("Deep"), &json!("Critical"), &json!("value 11: value > 10.0"))
    );
    assert!(alert["resolvedAt"].is_string(), "{alert}");
    assert_eq!((&records[1]["outcome"], &records[1]["alerts"]), (&json!("Succeeded"), &Value::Null));
    let samples = &records[0]["monitors"][0];
    assert!(samples["samples"].as_u64().unwrap() >= 5, "{samples}");
    let largest = samples["buckets"].as_array().unwrap().iter().filter_map(|it| it[4].as_f64()).reduce(f64::max);
    assert_eq!(largest, Some(11.0));
    let summary = &namespace.records(&run, "summary").await[0];
    assert_eq!(summary["alerts"].as_array().unwrap().len(), 1);
    assert!(summary["monitors"][0]["samples"].as_u64().unwrap() > samples["samples"].as_u64().unwrap(), "{summary:#}");
    assert_eq!(
        (count_events(&namespace, "AlertFiring").await, count_events(&namespace, "AlertResolved").await),
        (1, 1)
    );
    namespace.delete().await;
}

#[tokio::test]
async fn alert_policy_fails_run_after_cycle_or_aborts_it() {
    let namespace = namespace().await;
    namespace.apply(queue(11)).await;
    let _operator = Operator::start(&namespace);
    for (policy, seconds) in [("FailRun", 10), ("Abort", 600)] {
        let monitors = json!([depth_monitor(json!({"policy": policy, "for": "1s"}))]);
        let cleanup = json!([{"name": "tidy", "sleep": {"duration": "100ms"}}]);
        let spec = json!({"cycles": 9, "phases": sleeping(seconds), "monitors": monitors, "cleanup": cleanup});
        namespace.create_run(&policy.to_lowercase(), spec).await;
    }
    let run = namespace.wait_until_finished("failrun").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.reason.as_str(), status.cycles.completed), (RunPhase::Failed, "AlertFiring", 1));
    assert!(status.message.contains("Alert queue/Deep (queue) fired: value 11"), "{}", status.message);
    let run = namespace.wait_until_finished("abort").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.cycles.inconclusive), (RunPhase::Aborted, 1), "{status:#?}");
    assert_eq!(namespace.records(&run, "cleanup").await.len(), 1, "an aborted run cleans up");
    namespace.delete().await;
}

#[tokio::test]
async fn operator_crash_neither_loses_nor_repeats_alerts() {
    let namespace = namespace().await;
    namespace.apply(queue(11)).await;
    let operator = Operator::start(&namespace);
    let quick = depth_monitor(json!({}));
    let mut slow = depth_monitor(json!({"name": "Long", "for": "15s"}));
    slow["name"] = json!("slow");
    namespace.create_run("crash", json!({"cycles": 1, "phases": sleeping(40), "monitors": [quick, slow]})).await;
    let before = namespace
        .wait_until("crash", "had a pending and a firing alert", |run| {
            has_alert("Long", AlertState::Pending)(run) && has_alert("Deep", AlertState::Firing)(run)
        })
        .await;
    // The operator sends the event after it stores the status, so a crash in between can lose the event.
    wait_for("the event", || async { (count_events(&namespace, "AlertFiring").await == 1).then_some(()) }).await;
    operator.kill();
    let _operator = Operator::start(&namespace);
    let after = namespace.wait_until("crash", "raised the second alert", has_alert("Long", AlertState::Firing)).await;
    let alerts_named =
        |run: &SoakRun, name: &str| alerts(run).into_iter().filter(|it| it.alert == name).collect::<Vec<_>>();
    let (pending, long) = (&alerts_named(&before, "Long")[0], alerts_named(&after, "Long"));
    assert_eq!((long.len(), long[0].since), (1, pending.since), "the restart does not reset the time of the alert");
    assert!((long[0].fired_at.unwrap() - pending.since).num_seconds() < 25, "{long:?}");
    assert_eq!(alerts_named(&after, "Deep"), alerts_named(&before, "Deep"), "the alert is unchanged");
    let run = namespace.wait_until_finished("crash").await;
    let record = &namespace.records(&run, "cycle").await[0];
    assert_eq!(record["alerts"].as_array().unwrap().len(), 2, "{record:#}");
    assert_eq!(count_events(&namespace, "AlertFiring").await, 2);
    namespace.delete().await;
}

#[tokio::test]
async fn unhealthy_pods_raise_alerts() {
    let namespace = namespace().await;
    let pod = |name: &str, container: Value| {
        let mut container = container;
        container["name"] = json!("c");
        container["image"] = json!("localhost/busybox:1");
        container["imagePullPolicy"] = json!("Never");
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": "victim"}},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}})
    };
    let _operator = Operator::start(&namespace);
    let rules = json!([
        {"name": "CrashLoop", "when": "pod.crashLoop"},
        {"name": "Restarted", "when": "pod.restarted"},
        {"name": "OOMKilled", "when": "pod.oomKilled"},
        {"name": "NotReady", "when": "!pod.ready && !pod.ended", "for": "2s"},
    ]);
    let monitors = json!([
        {"name": "pods", "interval": "1s", "podHealth": {"selector": {"matchLabels": {"app": "victim"}}}, "alerts": rules},
        {"name": "others", "interval": "1s", "podHealth": {"selector": {"matchLabels": {"app": "missing"}}}},
    ]);
    namespace.create_run("pods", json!({"duration": "10m", "phases": sleeping(600), "monitors": monitors})).await;
    namespace
        .wait_until("pods", "started", |run| run.status.as_ref().is_some_and(|it| it.current_section.is_some()))
        .await;
    namespace.apply(pod("crashes", json!({"command": ["sh", "-c", "sleep 1; exit 3"]}))).await;
    let probe = json!({"exec": {"command": ["false"]}, "periodSeconds": 1});
    namespace.apply(pod("unready", json!({"command": ["sleep", "600"], "readinessProbe": probe}))).await;
    let hungry = json!({"command": ["sh", "-c", "sleep 1; x=0123456789abcdef; while true; do x=$x$x; done"],
        "resources": {"limits": {"memory": "24Mi"}}});
    namespace.apply(pod("hungry", hungry)).await;
    let has_fired = |alert: &'static str, subject: &'static str| {
        move |run: &SoakRun| {
            alerts(run).iter().any(|it| it.alert == alert && it.subject == subject && it.state != AlertState::Pending)
        }
    };
    for (alert, pod) in
        [("Restarted", "crashes"), ("CrashLoop", "crashes"), ("NotReady", "unready"), ("OOMKilled", "hungry")]
    {
        namespace.wait_until("pods", alert, has_fired(alert, pod)).await;
    }
    namespace.patch_run("pods", json!({"abort": true})).await;
    let run = namespace.wait_until_finished("pods").await;
    assert!(alerts(&run).iter().all(|it| it.monitor == "pods"), "{:#?}", alerts(&run));
    let record = &namespace.records(&run, "cycle").await[0];
    assert_eq!(record["monitors"][0]["kind"], "podHealth");
    namespace.delete().await;
}

/// HTTP server that responds with 200, or with 503 while it is unhealthy.
struct Service {
    port: u16,
    healthy: Arc<AtomicBool>,
}

impl Service {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, healthy) = (listener.local_addr().unwrap().port(), Arc::new(AtomicBool::new(true)));
        let flag = healthy.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let status = if flag.load(Ordering::Relaxed) { "200 OK" } else { "503 Service Unavailable" };
                respond(stream, status);
            }
        });
        Self { port, healthy }
    }
}

fn respond(mut stream: TcpStream, status: &str) {
    let _ = stream.read(&mut [0; 2_048]);
    let body = "queue_depth 3\n";
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let _ = stream.write_all(format!("{head}{body}").as_bytes());
}

#[tokio::test]
async fn failing_http_server_raises_alert_until_it_recovers() {
    let namespace = namespace().await;
    let service = Service::start();
    let _operator = Operator::start(&namespace);
    let monitor =
        json!({"name": "api", "interval": "1s", "http": {"url": format!("http://127.0.0.1:{}/", service.port)}});
    // No server listens on port 9.
    let dead = json!({"name": "dead", "interval": "1s", "http": {"url": "http://127.0.0.1:9/"},
        "alerts": [{"name": "Unreachable", "when": "response.status == 0"}]});
    namespace
        .create_run("http", json!({"duration": "10m", "phases": sleeping(600), "monitors": [monitor, dead]}))
        .await;
    namespace.wait_until("http", "reported the unreachable server", has_alert("Unreachable", AlertState::Firing)).await;
    service.healthy.store(false, Ordering::Relaxed);
    namespace.wait_until("http", "raised the alert", has_alert("Unavailable", AlertState::Firing)).await;
    service.healthy.store(true, Ordering::Relaxed);
    namespace.wait_until("http", "resolved the alert", has_alert("Unavailable", AlertState::Resolved)).await;
    namespace.patch_run("http", json!({"abort": true})).await;
    namespace.wait_until_finished("http").await;
    namespace.delete().await;
}

/// Prometheus server that scrapes one address every second. Like some scrapers, it overwrites the label `namespace`.
pub struct Prometheus(Child, PathBuf);

impl Prometheus {
    pub fn start(port: u16, target: u16) -> Self {
        let program =
            env::var_os("SOAK_TEST_PROMETHEUS").map_or_else(|| PathBuf::from("/usr/bin/prometheus"), PathBuf::from);
        assert!(
            program.exists(),
            "SOAK_TEST_PROMETHEUS is not set: run `cargo xtask test`, or set it to the path of Prometheus"
        );
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("prometheus-{port}"));
        fs::create_dir_all(&directory).unwrap();
        let config = format!(
            "global: {{scrape_interval: 1s}}\nscrape_configs:\n- job_name: svc\n  static_configs: [{{targets: ['127.0.0.1:{target}'], labels: {{namespace: operator}}}}]\n"
        );
        fs::write(directory.join("p.yml"), config).unwrap();
        let child = Command::new(program)
            .arg(format!("--config.file={}", directory.join("p.yml").display()))
            .arg(format!("--storage.tsdb.path={}", directory.join("data").display()))
            .arg(format!("--web.listen-address=127.0.0.1:{port}"))
            .arg("--log.level=error")
            .spawn()
            .unwrap();
        Self(child, directory)
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
        let _ = fs::remove_dir_all(&self.1);
    }
}

#[tokio::test]
async fn promql_monitor_raises_alerts_and_reports_unreachable_prometheus() {
    let namespace = namespace().await;
    let service = Service::start();
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let prometheus = Prometheus::start(port, service.port);
    let _operator = Operator::start(&namespace);
    let monitor = json!({
        "name": "up", "interval": "1s",
        "promql": {"url": format!("http://127.0.0.1:{port}"), "query": "up{job=\"${params.job}\"}"},
        "alerts": [{"name": "Down", "when": "value == 0.0 && labels.job == 'svc'", "for": "2s"}],
    });
    let parameters = json!([{"name": "job", "value": "svc"}]);
    let spec = json!({"duration": "10m", "phases": sleeping(600), "monitors": [monitor], "parameters": parameters});
    namespace.create_run("promql", spec).await;
    service.healthy.store(false, Ordering::Relaxed);
    let run = namespace.wait_until("promql", "raised the alert", has_alert("Down", AlertState::Firing)).await;
    let down = alerts(&run).into_iter().find(|it| it.alert == "Down").unwrap();
    assert!(down.subject.contains("job=svc"), "{down:?}");
    service.healthy.store(true, Ordering::Relaxed);
    namespace.wait_until("promql", "resolved the alert", has_alert("Down", AlertState::Resolved)).await;
    drop(prometheus);
    let run = namespace
        .wait_until("promql", "reported a failed monitor", has_alert("MonitorFailed", AlertState::Firing))
        .await;
    assert_eq!(run.status.as_ref().unwrap().phase, RunPhase::Running, "the run continues");
    let _prometheus = Prometheus::start(port, service.port);
    namespace
        .wait_until("promql", "resolved the alert of the monitor", has_alert("MonitorFailed", AlertState::Resolved))
        .await;
    namespace.patch_run("promql", json!({"abort": true})).await;
    let run = namespace.wait_until_finished("promql").await;
    let record = &namespace.records(&run, "cycle").await[0];
    let samples = record["monitors"][0]["buckets"].as_array().unwrap();
    let smallest = samples.iter().filter_map(|it| it[2].as_f64()).reduce(f64::min);
    let largest = samples.iter().filter_map(|it| it[4].as_f64()).reduce(f64::max);
    assert_eq!((smallest, largest), (Some(0.0), Some(1.0)), "{record:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn monitor_without_permission_raises_alert_and_run_continues() {
    let namespace = namespace().await;
    let operator = Operator::start(&namespace);
    let spec = json!({
        "phases": [{"name": "work", "steps": [{"name": "say", "pod": script("sleep 30")}]}],
        "monitors": [depth_monitor(json!({"policy": "Abort"}))],
    });
    namespace.create_run("denied", spec).await;
    let is_running = |run: &SoakRun| run.status.as_ref().is_some_and(|status| status.phase == RunPhase::Running);
    namespace.wait_until("denied", "started", is_running).await;
    // The API server checks permissions only when a watch starts, so restart the operator.
    operator.kill();
    let bindings: Api<RoleBinding> = Api::namespaced(namespace.client.clone(), &namespace.name);
    bindings.delete("soak-watches", &DeleteParams::default()).await.unwrap();
    let _operator = Operator::start(&namespace);
    let run = namespace
        .wait_until("denied", "reported a failed monitor", has_alert("MonitorFailed", AlertState::Firing))
        .await;
    let alert = alerts(&run).into_iter().find(|it| it.alert == "MonitorFailed").unwrap();
    assert!(alert.cause.contains("list") && alert.cause.contains("configmaps"), "{alert:?}");
    let status = namespace.wait_until_finished("denied").await.status.unwrap();
    // The run is inconclusive if the monitor has failed for at least half of it.
    assert!(matches!(status.phase, RunPhase::Succeeded | RunPhase::Inconclusive), "{}", status.message);
    assert_eq!(status.cycles.succeeded, 1);
    namespace.delete().await;
}

#[tokio::test]
async fn pause_of_operator_does_not_count_as_response_time() {
    let namespace = namespace().await;
    let operator = Operator::start(&namespace);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let http = json!({"url": url, "successCondition": "response.durationMilliseconds < 8000"});
    let alerts = json!([{"name": "Slow", "when": "response.durationMilliseconds >= 8000"}]);
    let spec = json!({
        "phases": [{"name": "work", "steps": [{"name": "get", "http": http}, {"name": "rest", "sleep": {"duration": "2s"}}]}],
        "monitors": [{"name": "api", "interval": "1m", "http": {"url": url}, "alerts": alerts}],
    });
    namespace.create_run("paused", spec).await;
    let accept = || wait_for("a request", || async { listener.accept().ok().map(|(stream, _)| stream) });
    let requests = [accept().await, accept().await];
    operator.signal("STOP");
    tokio::time::sleep(std::time::Duration::from_secs(9)).await;
    operator.signal("CONT");
    listener.set_nonblocking(false).unwrap();
    thread::spawn(move || {
        requests.into_iter().chain(listener.incoming().flatten()).for_each(|it| respond(it, "200 OK"));
    });
    let status = namespace.wait_until_finished("paused").await.status.unwrap();
    assert_eq!((status.cycles.succeeded, status.monitors()[0].fired), (1, 0), "{status:#?}");
    namespace.delete().await;
}
