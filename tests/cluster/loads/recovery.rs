//! Clients that misbehave, and steps that wait until a load has recovered.

use serde_json::{Value, json};

use super::{Web, message};
use soak_api::checkpoint::RunPhase;

fn run(url: &str, fault: &Value) -> Value {
    let headers = json!([{"name": "Authorization", "valueFrom": {"secretKeyRef": {"name": "web", "key": "token"}}}]);
    let http = json!({"requests": [{"name": "home", "url": url}], "headers": headers, "connectionLifetime": "200ms", "timeout": "2s"});
    let steps =
        json!([{"name": "calm", "sleep": {"duration": "5s"}}, {"name": "trouble", "inject": {"template": fault}}]);
    json!({"loads": [{"name": "web", "rate": 10, "minShare": "10%", "http": http}], "phases": [{"name": "p", "steps": steps}]})
}

async fn start() -> Web {
    let web = Web::start("", json!({"token": "Bearer open"})).await;
    let rules = json!([
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "watch"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]},
    ]);
    web.namespace.allow("recovery", rules).await;
    web
}

#[tokio::test]
async fn rare_dose_has_credentials_of_load_and_step_waits_for_recovery() {
    let web = start().await;
    web.unplug("1s").await;
    let _operator = web.operator();
    let clients = json!({"behavior": "UnknownPaths", "load": "web", "count": 25, "port": 8080});
    let fault = json!({"target": {"name": "web"}, "clients": clients, "recovery": {"load": "web"}});
    web.namespace.create_run("crawl", run("http://web/", &fault)).await;
    let (run, load) = web.finished("crawl", RunPhase::Succeeded).await;
    let outputs = &web.namespace.records(&run, "cycle").await[0]["phases"][0]["steps"][1]["outputs"];
    assert!(
        outputs["clients"] == 25 && outputs["unreadyTargets"] == 0 && outputs["loadRecoverySeconds"].is_number(),
        "{outputs}"
    );
    let crawled = web.requests("GET /soak").await;
    assert!(crawled.len() == 25 && crawled.iter().all(|line| line.ends_with("Bearer open")), "{crawled:?}");
    assert!(
        load.total.figures.requests - load.total.figures.failures <= web.count("GET / ").await,
        "the dose is no part of the load"
    );
    web.namespace.delete().await;
}

#[tokio::test]
async fn service_that_stays_down_after_fault_fails_run() {
    let web = start().await;
    web.unplug("1s").await;
    let _operator = web.operator();
    // Nothing replaces the pod.
    let fault = json!({"target": {"name": "web"}, "podKill": {}, "recovery": {"load": "web", "timeout": "3s"}});
    web.namespace.create_run("down", run("http://web/", &fault)).await;
    let (run, _) = web.finished("down", RunPhase::Failed).await;
    assert!(
        message(&run).contains("the service didn't recover from the fault trouble: after 3 s,"),
        "{}",
        message(&run)
    );
    web.namespace.delete().await;
}
