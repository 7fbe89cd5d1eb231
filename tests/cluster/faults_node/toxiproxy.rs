//! Faults that use a real Toxiproxy.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::{
    faults_node::fixture::{Fixture, SERVE_SCRIPT, address},
    support::wait_for,
};
use soak_api::status::injection::{EntryState, InjectionPhase};

/// Creates a pod with Toxiproxy and a web server behind it. Returns the URL of the API and the URL of the proxy.
async fn create_toxiproxy(fixture: &Fixture) -> (String, String) {
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "toxiproxy"},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [
            {"name": "toxiproxy", "image": "localhost/toxiproxy:1", "imagePullPolicy": "Never"},
            {"name": "web", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", SERVE_SCRIPT]},
        ]},
    });
    let address = address(&fixture.create_pod(pod).await);
    let api = format!("http://{address}:8474");
    let proxy = json!({"name": "web", "listen": "0.0.0.0:8666", "upstream": "127.0.0.1:8080", "enabled": true});
    wait_for("Toxiproxy", || async {
        let response = http("POST", &format!("{api}/proxies"), Some(&proxy)).await?;
        (response.0 == 201).then_some(())
    })
    .await;
    (api, format!("http://{address}:8666/"))
}

async fn http(method: &str, url: &str, body: Option<&Value>) -> Option<(u16, Value)> {
    let body = body.map(Value::to_string);
    let request = soak_net::request::Request::new(url, Some(method), [], body, None).unwrap();
    let response = tokio::time::timeout(
        Duration::from_secs(10),
        soak_net::request::send(&request, &soak_net::networks::Networks::allow_all()),
    )
    .await;
    let response = response.ok()?.ok()?;
    Some((u16::try_from(response["status"].as_u64()?).ok()?, response["json"].clone()))
}

/// Returns the duration of a request.
async fn measure_latency(url: &str) -> Duration {
    let start = Instant::now();
    assert_eq!(http("GET", url, None).await.map(|it| it.0), Some(200));
    start.elapsed()
}

#[tokio::test]
async fn latency_toxic_is_removed_after_fault() {
    let mut fixture = Fixture::create().await;
    let (api, url) = create_toxiproxy(&fixture).await;
    let other = json!({"name": "unrelated", "type": "slicer", "attributes": {"average_size": 10_000}});
    http("POST", &format!("{api}/proxies/web/toxics"), Some(&other)).await.unwrap();
    let toxic = json!({"url": api, "proxies": ["w*"], "type": "latency", "attributes": {"latency": 1_000}});
    fixture.inject("slow", json!({"toxiproxy": toxic, "duration": "15s"})).await;
    fixture.wait_until_injected("slow").await;
    let latency = measure_latency(&url).await;
    assert!(latency >= Duration::from_secs(1), "{latency:?}");
    // A new operator process removes the toxic after the deadline.
    fixture.kill_operator();
    fixture.start_operator();
    assert_eq!(fixture.wait_until_recovered("slow").await, [EntryState::Reverted]);
    let (_, proxy) = http("GET", &format!("{api}/proxies/web"), None).await.unwrap();
    let left: Vec<&str> = proxy["toxics"].as_array().unwrap().iter().filter_map(|it| it["name"].as_str()).collect();
    assert_eq!(left, ["unrelated"]);
    fixture.delete().await;
}

#[tokio::test]
async fn disabled_proxy_is_enabled_after_fault() {
    let fixture = Fixture::create().await;
    let (api, url) = create_toxiproxy(&fixture).await;
    let off = json!({"url": api, "proxies": ["web"], "disabled": true});
    fixture.inject("off", json!({"toxiproxy": off, "duration": "10m"})).await;
    fixture.wait_until_injected("off").await;
    assert_eq!(http("GET", &url, None).await, None);
    let toxic = json!({"url": api, "proxies": ["web"], "disabled": true});
    fixture.inject("slow", json!({"toxiproxy": toxic, "duration": "1s", "startingDeadline": "10s"})).await;
    let status = fixture.wait_until("slow", InjectionPhase::Failed).await.status.unwrap();
    assert_eq!(status.injected_at, None, "a toxic has no effect on a disabled proxy");
    fixture.abort("off").await;
    assert_eq!(fixture.wait_until_recovered("off").await, [EntryState::Reverted]);
    assert_eq!(http("GET", &url, None).await.map(|it| it.0), Some(200));
    fixture.delete().await;
}

#[tokio::test]
async fn unreachable_toxiproxy_fails_injection() {
    let fixture = Fixture::create().await;
    let toxic = json!({"url": "http://127.0.0.1:9", "proxies": ["web"], "disabled": true});
    fixture.inject("nowhere", json!({"toxiproxy": toxic, "duration": "5s", "startingDeadline": "10s"})).await;
    let status = fixture.wait_until("nowhere", InjectionPhase::Failed).await.status.unwrap();
    assert_eq!(status.reason, "StartingDeadlineExceeded");
    assert!(status.message.contains("127.0.0.1:9"), "{}", status.message);
    fixture.delete().await;
}
