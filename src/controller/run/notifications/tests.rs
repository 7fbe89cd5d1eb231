//! Tests with local HTTP servers and a simulated API server.

use base64::{Engine, engine::general_purpose::STANDARD};
use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::client::Body;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
};

use super::*;
use crate::controller::{Operator, test_operator};
use soak_api::names::label;
use soak_net::networks::Networks;
use soak_store::RECORD_KEY;

/// Starts a server that sends the same response to each request, or none if it is empty. Returns its URL and the requests.
async fn server(response: String) -> (String, UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, requests) = unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut connection, _)) = listener.accept().await {
            let mut request = Vec::new();
            while !is_complete(&request) && connection.read_buf(&mut request).await.is_ok_and(|bytes| bytes > 0) {}
            let _ = sender.send(String::from_utf8(request).unwrap());
            if response.is_empty() {
                std::future::pending::<()>().await;
            }
            let _ = connection.write_all(response.as_bytes()).await;
        }
    });
    (url, requests)
}

fn is_complete(request: &[u8]) -> bool {
    let text = String::from_utf8_lossy(request);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.to_lowercase().split_once("content-length: ").map(|(_, rest)| {
        let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
        digits.parse::<usize>().unwrap()
    });
    body.len() >= length.unwrap_or(0)
}

fn respond(status: &str, headers: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\nConnection: close\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len())
}

/// Starts an operator whose API server has the Secret `chat` with these entries, and the record of cycle 2.
async fn operator(secret: &[(&str, &str)], networks: Networks) -> Operator {
    let data: BTreeMap<&str, String> = secret.iter().map(|(key, value)| (*key, STANDARD.encode(value))).collect();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "chat"}, "data": data}).to_string();
    let record = record().to_string();
    let respond = move |request: http::Request<Body>| {
        let path = request.uri().path();
        let body = if path.ends_with("/secrets/chat") {
            Some(secret.clone())
        } else if path.contains("/configmaps/") {
            Some(record.clone())
        } else {
            path.contains("/events").then(|| "{}".to_owned())
        };
        async move { body.map_or_else(|| stream::pending().boxed(), |body| stream::iter([body]).boxed()) }
    };
    test_operator::start_with_networks(networks, respond).await
}

fn record() -> Value {
    let step = json!({
        "name": "orders", "state": "Failed", "outcome": "Failed", "attempts": 1, "reason": "NonZeroExit", "message": "exit code 1",
        "log": {"text": (1..=20).map(|line| format!("line {line}")).collect::<Vec<_>>().join("\n"), "truncated": false, "bytes": 0},
        "reproduce": "kubectl soak reproduce shop verify/orders --namespace team-a --attempt 1 --cycle 2 | kubectl create -f -",
    });
    let earlier = json!({"name": "tolerated", "state": "Failed", "attempts": 1, "reason": "NonZeroExit"});
    let record = json!({
        "schema": "soak.dev/cycle-record/v1", "run": {"name": "shop", "namespace": "team-a", "uid": "u", "attempt": 1},
        "section": "Cycle", "cycle": 2, "startedAt": "2027-01-15T08:00:00Z", "outcome": "Failed",
        "failure": {"reason": "NonZeroExit", "message": "verify: step orders: exit code 1"},
        "environment": {"kubernetesVersion": "", "operatorVersion": "", "parameters": {}, "specDigest": "", "specGeneration": 1},
        "phases": [{"name": "verify", "attempts": 1, "startedAt": "2027-01-15T08:00:00Z", "outcome": "Failed", "steps": [earlier, step]}],
    });
    let _: CycleRecord = serde_json::from_value(record.clone()).unwrap();
    let labels = json!({label::RECORD: "cycle", label::CYCLE: "2", label::RUN_ATTEMPT: "1"});
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "record", "labels": labels},
        "data": {RECORD_KEY: record.to_string()},
    });
    let _: ConfigMap = serde_json::from_value(map.clone()).unwrap();
    map
}

fn run(notifications: &Value) -> SoakRun {
    let mut run: SoakRun = serde_json::from_value(json!({
        "metadata": {"name": "shop", "namespace": "team-a", "uid": "u"},
        "spec": {"serviceAccountName": "soak", "cycles": 3, "notifications": notifications},
    }))
    .unwrap();
    run.status = Some(soak_api::RunState { attempt: 1, ..soak_api::RunState::default() });
    run
}

fn notification(kind: NotificationKind) -> Notification {
    Notification {
        id: "1-1".into(),
        kind,
        at: "2027-01-15T08:00:00Z".parse().unwrap(),
        severity: Severity::Warning,
        reason: "NonZeroExit".into(),
        message: "Cycle 2 failed: NonZeroExit: verify: step orders: exit code 1".into(),
        subject: String::new(),
        record: Some(RecordRef { section: soak_api::checkpoint::SectionKind::Cycle, cycle: 2 }),
        omitted: 0,
        released_at: None,
    }
}

async fn send_failure(operator: &Operator, run: &SoakRun) -> TaskResult {
    send(&operator.ctx, run, None, &notification(NotificationKind::CycleFailed)).await
}

/// Returns the head and the JSON body of a request.
fn parse(request: &str) -> (String, Value) {
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    (head.to_lowercase(), serde_json::from_str(body).unwrap())
}

const fn is_settled(result: &TaskResult) -> bool {
    matches!(result, TaskResult::Reported(TaskOutput::NotificationSettled(_)))
}

#[tokio::test]
async fn webhook_receives_cloud_event_with_failed_step() {
    let (url, mut requests) = server(respond("202 Accepted", "", "")).await;
    let url = format!("{url}/hook?key=1\n");
    let operator = operator(&[("url", url.as_str()), ("token", "canary\n")], Networks::allow_all()).await;
    assert!(is_settled(&send_failure(&operator, &run(&json!({"secretName": "chat"}))).await));
    let (head, event) = parse(&requests.recv().await.unwrap());
    assert!(head.starts_with("post /hook?key=1 "), "{head}");
    assert!(head.contains("authorization: bearer canary"), "{head}");
    assert!(head.contains("content-type: application/cloudevents+json"), "{head}");
    assert_eq!((&event["specversion"], &event["id"]), (&json!("1.0"), &json!("u-1-1")));
    assert_eq!(event["type"], "dev.soak.run.CycleFailed");
    assert_eq!(event["source"], "/apis/soak.dev/v1alpha1/namespaces/team-a/soakruns/shop");
    let data = &event["data"];
    assert_eq!((&data["cycle"], &data["step"]), (&json!(2), &json!("verify/orders")));
    assert_eq!(data["log"], (11..=20).map(|line| format!("line {line}")).collect::<Vec<_>>().join("\n"));
    let text = data["text"].as_str().unwrap();
    let first = "SoakRun team-a/shop: Cycle 2 failed: NonZeroExit: verify: step orders: exit code 1\nStep: verify/orders\nLog:\nline 11\n";
    assert!(text.starts_with(first), "{text}");
    assert!(text.contains("\nReproduce: kubectl soak reproduce shop verify/orders --namespace team-a"), "{text}");
}

#[test]
fn text_of_successful_run_has_number_of_warnings_and_first_ones() {
    let warning = |number| Finding {
        id: format!("slow-start/{number}"),
        message: "it is slow".into(),
        fix: "add a probe".into(),
        ..Finding::default()
    };
    let mut run = run(&json!({"secretName": "chat"}));
    run.status.get_or_insert_default().warnings = (1..=5).map(warning).collect();
    let finished = notification(NotificationKind::RunFinished);
    let variable = notification_variable(&run, &finished, &FailedStep::default(), None);
    let text = variable["text"].as_str().unwrap();
    assert!(text.contains("\nWarnings: 5\nWarning slow-start/1: it is slow\nFix: add a probe\n"), "{text}");
    assert_eq!(text.matches("\nWarning ").count(), 3);
}

#[tokio::test]
async fn body_template_has_message_and_run() {
    let (url, mut requests) = server(respond("200 OK", "", "ok")).await;
    let operator = operator(&[("url", url.as_str())], Networks::allow_all()).await;
    let body = json!({"chat_id": 7, "text": "${run.name}: ${notification.reason} in cycle ${notification.cycle}"});
    assert!(is_settled(&send_failure(&operator, &run(&json!({"secretName": "chat", "body": body}))).await));
    let (_, body) = parse(&requests.recv().await.unwrap());
    assert_eq!(body, json!({"chat_id": 7, "text": "shop: NonZeroExit in cycle 2"}));
}

#[tokio::test]
async fn colors_are_removed_and_escaped_text_mentions_nobody() {
    let (url, mut requests) = server(respond("200 OK", "", "ok")).await;
    let operator = operator(&[("url", url.as_str())], Networks::allow_all()).await;
    let body = json!({"message": "${notification.message}", "text": "${notification.escapedText}"});
    let run = run(&json!({"secretName": "chat", "body": body}));
    let message = "\u{1b}[31mFAILED\u{1b}[0m <!channel> a & b".into();
    let sent = Notification { message, record: None, ..notification(NotificationKind::CycleFailed) };
    assert!(is_settled(&send(&operator.ctx, &run, None, &sent).await));
    let (_, body) = parse(&requests.recv().await.unwrap());
    assert_eq!(body["message"], "FAILED <!channel> a & b");
    assert_eq!(body["text"], "SoakRun team-a/shop: FAILED &lt;!channel&gt; a &amp; b");
}

#[tokio::test]
async fn alertmanager_alert_ends_with_recovery() {
    let (url, mut requests) = server(respond("200 OK", "", "")).await;
    let operator = operator(&[("url", format!("{url}/").as_str())], Networks::allow_all()).await;
    let run = run(&json!({"secretName": "chat", "type": "Alertmanager"}));
    for kind in [NotificationKind::CycleFailed, NotificationKind::Recovered] {
        assert!(is_settled(&send(&operator.ctx, &run, None, &notification(kind)).await));
    }
    let (head, failed) = parse(&requests.recv().await.unwrap());
    assert!(head.starts_with("post /api/v2/alerts "), "{head}");
    let (_, recovered) = parse(&requests.recv().await.unwrap());
    let labels = json!({"alertname": "SoakCycleFailed", "severity": "warning", "namespace": "team-a", "run": "shop"});
    assert_eq!((&failed[0]["labels"], &recovered[0]["labels"]), (&labels, &labels));
    assert_eq!(failed[0]["startsAt"], "2027-01-15T08:00:00.000Z");
    let end: DateTime<Utc> = serde_json::from_value(failed[0]["endsAt"].clone()).unwrap();
    let sent_at = clock::now().max(notification(NotificationKind::CycleFailed).at);
    assert!(sent_at < end && end <= sent_at + TimeDelta::minutes(5), "{end}");
    assert_eq!(recovered[0]["endsAt"], "2027-01-15T08:00:00.000Z");
    assert!(failed[0]["annotations"]["description"].as_str().unwrap().contains("Reproduce: "), "{failed}");
}

#[tokio::test]
async fn failed_request_is_repeated_unless_content_is_rejected() {
    let (target, mut redirected) = server(respond("200 OK", "", "")).await;
    for (response, settled) in [
        (respond("503 Service Unavailable", "", ""), false),
        (respond("403 Forbidden", "", "invalid_token"), false),
        (respond("302 Found", &format!("Location: {target}\r\n"), ""), false),
        (respond("307 Temporary Redirect", "Location: /other\r\n", ""), false),
        (respond("400 Bad Request", "", "invalid_payload"), true),
        (respond("410 Gone", "", ""), true),
    ] {
        let (url, mut requests) = server(response.clone()).await;
        let operator = operator(&[("url", url.as_str())], Networks::allow_all()).await;
        let result = send_failure(&operator, &run(&json!({"secretName": "chat"}))).await;
        assert_eq!(is_settled(&result), settled, "{response}");
        assert!(settled || matches!(result, TaskResult::Retry), "{response}");
        assert!(requests.recv().await.is_some() && requests.try_recv().is_err(), "one request: {response}");
    }
    assert!(redirected.try_recv().is_err(), "other servers must not receive the token");
}

#[tokio::test]
async fn server_without_response_ends_attempt() {
    let (url, mut requests) = server(String::new()).await;
    let operator = operator(&[("url", url.as_str())], Networks::allow_all()).await;
    // A paused clock advances as soon as all tasks wait.
    let received = async { requests.recv().await.inspect(|_| tokio::time::pause()) };
    let run = run(&json!({"secretName": "chat"}));
    let (result, request) = tokio::join!(send_failure(&operator, &run), received);
    assert!(request.is_some() && matches!(result, TaskResult::Retry));
}

#[tokio::test]
async fn invalid_secret_is_found_before_run_starts() {
    let (url, mut requests) = server(respond("200 OK", "", "")).await;
    for (secret, networks, reason, problem) in [
        (("token", "x"), Networks::allow_all(), "SecretInvalid", "the key `url` is required"),
        (("url", "chat.example"), Networks::allow_all(), "SecretInvalid", "url: "),
        (("url", url.as_str()), Networks::default(), "AddressForbidden", "is in a denied network"),
        (("url", url.as_str()), Networks::allow_all(), "", ""),
    ] {
        let operator = operator(&[secret], networks).await;
        let run = run(&json!({"secretName": "chat"}));
        let failure = check(&operator.ctx, &run).await.err();
        let (found, message) = failure.map_or_else(Default::default, |failure| (failure.reason, failure.message));
        assert_eq!(found, reason, "{message}");
        assert!(message.contains(problem), "{message}");
        if reason == "AddressForbidden" {
            assert!(matches!(send_failure(&operator, &run).await, TaskResult::Retry));
        }
    }
    assert!(requests.try_recv().is_err(), "the validation sends no requests to the receiver");
}

#[tokio::test]
async fn server_sets_delay_of_next_attempt() {
    let (url, _requests) = server(respond("429 Too Many Requests", "Retry-After: 120\r\n", "")).await;
    let operator = operator(&[("url", url.as_str())], Networks::allow_all()).await;
    let result = send_failure(&operator, &run(&json!({"secretName": "chat"}))).await;
    assert!(matches!(result, TaskResult::RetryAfter(delay) if delay.as_secs() == 120));
    let now = notification(NotificationKind::CycleFailed).at;
    for (value, seconds) in
        [("Fri, 15 Jan 2027 08:00:30 GMT", Some(30)), ("99999999999", Some(3_600)), ("-1", None), ("soon", None)]
    {
        assert_eq!(parse_retry_after(value, now), seconds.map(Duration::from_secs), "{value}");
    }
}
