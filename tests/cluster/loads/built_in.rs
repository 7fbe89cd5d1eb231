//! The built-in generator.

use std::{collections::BTreeSet, fs, path::PathBuf};

use kube::api::DeleteParams;
use serde_json::json;

use super::{Web, message, until_aborted, with_step};
use crate::support::{browser, plugin, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase};

fn cycles(run: &SoakRun) -> u32 {
    run.status.as_ref().map_or(0, |status| status.cycles.completed)
}

#[tokio::test]
async fn rare_counts_match_server_after_killed_operator_and_deleted_worker() {
    let web = Web::start("", json!({})).await;
    let (namespace, operator) = (&web.namespace, web.operator());
    let requests = json!([
        {"name": "home", "url": "http://web/", "weight": 3},
        {"name": "order", "url": "http://web/orders", "method": "POST", "body": "{\"item\": 7}"},
    ]);
    let load = json!({"name": "web", "workers": 2, "rate": 40, "http": {"requests": requests}});
    namespace.create_run("soak", until_aborted(&load)).await;
    namespace.wait_until("soak", "finished a cycle", |run| cycles(run) > 0).await;
    let table = String::from_utf8(plugin(namespace, &["get", "soak"]).stdout).unwrap();
    assert!(table.contains("requests/s, 0 % failed, P99"), "{table}");

    operator.kill();
    let before = web.count("").await;
    wait_for("load without the operator", || async { (web.count("").await > before + 100).then_some(()) }).await;
    let _operator = web.operator();
    let deleted = web.workers().await.remove(0);
    let done = cycles(&namespace.runs().get("soak").await.unwrap());
    namespace.wait_until("soak", "continued", |run| cycles(run) > done).await;
    namespace.pods().delete(&deleted, &DeleteParams::default()).await.unwrap();
    let is_replaced = |run: &SoakRun| {
        run.status
            .iter()
            .flat_map(|it| &it.loads)
            .any(|load| load.totals.lost_workers == 1 && load.active_workers() == 2)
    };
    namespace.wait_until("soak", "replaced the worker", is_replaced).await;
    namespace.patch_run("soak", json!({"abort": true})).await;

    let (run, load) = web.finished("soak", RunPhase::Aborted).await;
    let counted = ["home", "order"].map(|name| load.by_name[name].figures.requests);
    assert_eq!(counted, [web.count("GET / 200").await, web.count("POST /orders 200 HTTP/1.1 11").await]);
    assert_eq!((load.total.figures.failures, load.lost_workers), (0, 1));
    assert!(counted[0].abs_diff(3 * counted[1]) <= 12, "{counted:?}");
    wait_for("the end of the workers", || async { web.workers().await.is_empty().then_some(()) }).await;
    let in_cycles = namespace.records(&run, "cycle").await;
    let in_cycles: u64 = in_cycles.iter().filter_map(|it| it["loads"][0]["total"]["requests"].as_u64()).sum();
    assert!(0 < in_cycles && in_cycles <= load.total.figures.requests);
    web.namespace.delete().await;
}

#[tokio::test]
async fn step_sends_exact_number_over_http2_with_secrets_and_private_certificates() {
    let [server, client] = ["web", "client"].map(|name| rcgen::generate_simple_self_signed([name.to_owned()]).unwrap());
    let files = json!({
        "server.crt": server.cert.pem(), "server.key": server.signing_key.serialize_pem(),
        "tls.crt": client.cert.pem(), "tls.key": client.signing_key.serialize_pem(), "token": "s3cret\n",
    });
    let directives =
        "listen 8443 ssl http2; ssl_certificate /config/server.crt; ssl_certificate_key /config/server.key;
        ssl_client_certificate /config/tls.crt; ssl_verify_client on;";
    let web = Web::start(directives, files).await;
    let _operator = web.operator();
    let secret = |key: &str| json!({"secretKeyRef": {"name": "web", "key": key}});
    let mut load = json!({"workers": 2, "rate": 50, "duration": "2s", "http": {
        "requests": [{"name": "item", "url": "https://web/items/$(id)", "bodyContains": "ok"}],
        "variables": [{"name": "id", "counter": 1}], "protocol": "HTTP2", "timeout": "1m", "auth": {"bearerToken": secret("token")},
        "tls": {"caBundleFrom": secret("server.crt"), "clientCertificate": {"secretName": "web"}},
    }});
    web.namespace.create_run("trusted", with_step(&load)).await;

    let (run, sent) = web.finished("trusted", RunPhase::Succeeded).await;
    assert_eq!((sent.total.figures.requests, sent.total.figures.failures), (100, 0), "{}", message(&run));
    let expected: BTreeSet<_> = (1..=100).map(|id| format!("GET /items/{id} 200 HTTP/2.0 - Bearer s3cret")).collect();
    assert_eq!(web.requests("").await.into_iter().collect::<BTreeSet<_>>(), expected);
    assert!(!json!([run, web.namespace.records(&run, "cycle").await]).to_string().contains("s3cret"));

    load["http"]["tls"] = json!({});
    web.namespace.create_run("untrusted", with_step(&load)).await;
    let (run, load) = web.finished("untrusted", RunPhase::Failed).await;
    assert!(message(&run).contains("certificate") && load.total.causes.contains_key("TLS"), "{}", message(&run));
    web.namespace.delete().await;
}

#[tokio::test]
async fn wrong_url_fails_before_first_cycle() {
    let web = Web::start("", json!({})).await;
    let _operator = web.operator();
    let cases = [("host", "http://wep/", "wep"), ("path", "http://web/broken", "503")];
    for (name, url, _) in cases {
        let load = json!({"name": "web", "rate": 5, "http": {"requests": [{"name": "home", "url": url}]}});
        web.namespace.create_run(name, until_aborted(&load)).await;
    }
    for (name, _, cause) in cases {
        let (run, _) = web.finished(name, RunPhase::Failed).await;
        assert_eq!((run.status.as_ref().unwrap().reason.as_str(), cycles(&run)), ("LoadFailed", 0));
        assert!(message(&run).contains(cause), "{}", message(&run));
    }
    web.namespace.delete().await;
}

#[tokio::test]
async fn record_and_report_show_what_fault_did_to_requests() {
    let web = Web::start("", json!({})).await;
    let fault = web.unplug("8s").await;
    let _operator = web.operator();
    let http =
        json!({"requests": [{"name": "home", "url": "http://web/"}], "connectionLifetime": "200ms", "timeout": "2s"});
    let spec = json!({
        "loads": [{"name": "web", "rate": 20, "minShare": "50%", "http": http}],
        "phases": [{"name": "outage", "steps": [{"name": "unplug", "inject": {"template": fault}}]}],
        "criteria": {"checks": [{"name": "errors", "metric": "loads.web", "statistic": "FailureRate", "max": "1%"}]},
    });
    web.namespace.create_run("fault", spec).await;
    let (run, load) = web.finished("fault", RunPhase::Failed).await;
    assert!(message(&run).starts_with("check errors failed"), "{}", message(&run));
    let cycle = web.namespace.records(&run, "cycle").await.remove(0);
    let impact = &cycle["loads"][0]["faults"][0];
    assert!(impact["step"] == "unplug" && impact["before"]["failures"] == 0, "{impact}");
    assert!((1..=load.total.figures.failures).contains(&impact["failedRequests"].as_u64().unwrap()), "{impact}");
    assert!(impact["failingSeconds"].as_f64() > Some(0.0), "{impact}");

    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&web.namespace.name);
    plugin(&web.namespace, &["report", "fault", "--output", directory.to_str().unwrap()]);
    let page = browser::document(&directory.join("report.html"));
    assert!(page.contains("Load web") && page.contains("unplug"), "{page}");
    assert!(
        fs::read_to_string(directory.join("report.md")).unwrap().contains(&load.total.figures.requests.to_string())
    );
    web.namespace.delete().await;
}

#[tokio::test]
async fn rare_checks_tell_fault_from_calm_time_after_restart_of_operator() {
    let web = Web::start("", json!({})).await;
    let (fault, operator) = (web.unplug("12s").await, web.operator());
    let http = json!({"requests": [{"name": "home", "url": "http://web/"}], "connectionLifetime": "200ms"});
    let check = |name: &str, field: &str, value| json!({"name": name, "metric": "loads.web", "statistic": "FailureRate", "max": "20%", field: value});
    let checks = [
        check("calm", "during", json!({"faults": "None"})),
        check("copes", "during", json!({"injection": "unplug"})),
        check("worst", "window", json!("10s")),
    ];
    let sleep = |name: &str| json!({"name": name, "sleep": {"duration": "20s"}});
    let steps = json!([sleep("before"), {"name": "unplug", "inject": {"template": fault}}, sleep("after")]);
    let spec = json!({
        "loads": [{"name": "web", "rate": 20, "minShare": "50%", "http": http}],
        "phases": [{"name": "outage", "steps": steps}], "criteria": {"checks": checks},
    });
    web.namespace.create_run("timed", spec).await;
    let is_after_fault = |run: &SoakRun| {
        let phase = run.status.as_ref().and_then(|status| status.current_section.as_ref()?.phases.first());
        phase.is_some_and(|phase| phase.steps[2].started_at.is_some())
    };
    web.namespace.wait_until("timed", "after the fault", is_after_fault).await;
    drop(operator);
    let _operator = web.operator();
    let (run, _) = web.finished("timed", RunPhase::Failed).await;
    let results = run.status.as_ref().unwrap().check_results();
    let outcomes: Vec<&str> = results.iter().map(|it| it.status.outcome.as_str()).collect();
    assert_eq!(outcomes, ["Succeeded", "Failed", "Failed"], "{results:#?}");
    assert!(results[2].status.message.contains("in the worst 10s, from 20"), "{results:#?}");
    web.namespace.delete().await;
}

#[tokio::test]
async fn rare_one_broken_pod_of_three_fails_third_of_requests() {
    let web = Web::start("listen 8081 http2;", json!({})).await;
    let broken = super::config("listen 8081 http2; return 503;");
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "broken"}, "stringData": {"nginx.conf": broken}});
    web.namespace.apply(secret).await;
    for (name, secret) in [("second", "web"), ("third", "broken")] {
        web.add_pod(name, secret).await;
    }
    let ports = json!([{"name": "http1", "port": 8080}, {"name": "http2", "port": 8081}]);
    for (name, address) in [("all", ""), ("headless", "None")] {
        let spec = json!({"selector": {"app": "web"}, "ports": ports, "clusterIP": address});
        web.namespace
            .apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}))
            .await;
    }
    web.wait_for_service("all", 8_080).await;
    let _operator = web.operator();
    let targets =
        [("http1", "all:8080", "HTTP1"), ("http2", "all:8081", "HTTP2"), ("headless", "headless:8080", "HTTP1")];
    for (name, server, protocol) in targets {
        let http = json!({"protocol": protocol, "requests": [{"name": "home", "url": format!("http://{server}/")}]});
        web.namespace.create_run(name, with_step(&json!({"rate": 100, "duration": "45s", "http": http}))).await;
    }
    for (name, ..) in targets {
        let (run, load) = web.finished(name, RunPhase::Succeeded).await;
        let share = load.total.figures.failure_rate().unwrap();
        println!("{name}: {share}");
        assert!((0.25..=0.42).contains(&share), "{name}: {}", message(&run));
    }
    web.namespace.delete().await;
}

#[tokio::test]
async fn rare_fault_without_requests_has_no_failed_requests() {
    let web = Web::start("", json!({})).await;
    let fault = web.unplug("2s").await;
    let _operator = web.operator();
    let (http, stages) =
        (json!({"requests": [{"name": "home", "url": "http://web/"}]}), json!([{"rate": 0, "duration": "1s"}]));
    let steps =
        json!([{"name": "wait", "sleep": {"duration": "8s"}}, {"name": "unplug", "inject": {"template": fault}}]);
    let spec = json!({
        "loads": [{"name": "web", "rate": 20, "stages": stages, "http": http}], "phases": [{"name": "outage", "steps": steps}],
        "criteria": {"checks": [{"name": "lost", "metric": "steps.unplug.outputs.failedRequests", "statistic": "Max", "max": 0}]},
    });
    web.namespace.create_run("idle", spec).await;
    let run = web.namespace.wait_until_finished("idle").await;
    assert!(message(&run).starts_with("check lost is inconclusive"), "{}", message(&run));
    web.namespace.delete().await;
}
