//! Traces, as the OpenTelemetry Collector receives them.

use std::{fs, path::PathBuf};

use serde_json::{Value, json};

use crate::support::{
    Namespace, Operator,
    process::{Server, free_port},
    script, wait_for,
};

/// Returns the names of the services in the collector's file, in the order in which they have sent spans.
fn service_names(file: &str) -> Vec<String> {
    let name = |line: &str| {
        let request: Value = serde_json::from_str(line).unwrap();
        let attributes = request["resourceSpans"][0]["resource"]["attributes"].as_array().unwrap();
        let name = attributes.iter().find(|it| it["key"] == "service.name").unwrap();
        name["value"]["stringValue"].as_str().unwrap().to_owned()
    };
    let mut names: Vec<String> = file.lines().map(name).collect();
    names.dedup();
    names
}

#[tokio::test]
#[ignore = "needs the OpenTelemetry Collector"]
async fn collector_receives_one_trace_across_restart_and_pods_know_their_span() {
    let namespace = Namespace::create("traces").await;
    let labels = json!({"soak.dev/injection": "allowed"});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace.name, "labels": labels}}))
        .await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "flags"}})).await;
    namespace
        .allow(
            "faults",
            json!([{"apiGroups": ["", "soak.dev"], "resources": ["configmaps", "failureinjections"], "verbs": ["*"]}]),
        )
        .await;
    let (port, file) = (free_port(), PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name));
    let config = json!({
        "receivers": {"otlp": {"protocols": {"http": {"endpoint": format!("127.0.0.1:{port}")}}}},
        "exporters": {"file": {"path": file}},
        "service": {"pipelines": {"traces": {"receivers": ["otlp"], "exporters": ["file"]}}},
    });
    fs::write(file.with_extension("yaml"), config.to_string()).unwrap();
    let _collector = Server::start("SOAK_TEST_OTELCOL", |it| it.arg("--config").arg(file.with_extension("yaml")));
    wait_for("the collector", || async { tokio::net::TcpStream::connect(("127.0.0.1", port)).await.ok() }).await;
    let endpoint = format!("http://127.0.0.1:{port}");
    let start = |service| {
        Operator::start_with_variables(&namespace, &[("SOAK_OTLP_ENDPOINT", &endpoint), ("OTEL_SERVICE_NAME", service)])
    };
    let operator = start("");

    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "flags"});
    let steps = json!([
        {"name": "tell", "pod": script("echo parent=$TRACEPARENT > /dev/termination-log; test $SOAK_CYCLE = 1")},
        {"name": "flip", "inject": {"template": {"target": target, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}}},
    ]);
    namespace
        .create_run("traced", json!({"cycles": 2, "cooldown": "5s", "phases": [{"name": "work", "steps": steps}]}))
        .await;
    namespace
        .wait_until("traced", "finished a cycle", |run| run.status.as_ref().is_some_and(|it| it.cycles.completed > 0))
        .await;
    operator.terminate();
    let _operator = start("soak-staging");
    let run = namespace.wait_until_finished("traced").await;

    let spans = wait_for("the span of the run", || async {
        let text = fs::read_to_string(&file).ok()?;
        let requests = text.lines().map(serde_json::from_str::<Value>).collect::<Result<Vec<_>, _>>().ok()?;
        let spans =
            requests.iter().flat_map(|it| it["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().unwrap().clone());
        Some(spans.collect::<Vec<_>>()).filter(|spans| spans.iter().any(|span| span["name"] == "run"))
    })
    .await;
    let text = |span: &Value, field: &str| span[field].as_str().unwrap_or_default().to_owned();
    let describe = |span: &Value| {
        let parent = spans.iter().find(|it| it["spanId"] == span["parentSpanId"]).map(|it| text(it, "name"));
        format!("{} > {} {}", parent.unwrap_or_default(), text(span, "name"), text(&span["status"], "message"))
            .trim()
            .to_owned()
    };
    let reason = &run.status.as_ref().unwrap().reason;
    let expected = [
        "run > cycle",
        "cycle > phase work",
        "phase work > step tell",
        "phase work > step flip",
        "step flip > fault patch",
        "run > cycle NonZeroExit",
        "cycle > phase work NonZeroExit",
        "phase work > step tell NonZeroExit",
        &format!("> run {reason}"),
    ];
    assert_eq!(spans.iter().map(describe).collect::<Vec<_>>(), expected);
    assert!(spans.iter().all(|span| span["traceId"] == spans[0]["traceId"]));
    assert_eq!(service_names(&fs::read_to_string(&file).unwrap()), ["soak-operator", "soak-staging"]);
    let parent = &namespace.records(&run, "cycle").await[0]["phases"][0]["steps"][0]["outputs"]["parent"];
    assert_eq!(*parent, format!("00-{}-{}-01", text(&spans[2], "traceId"), text(&spans[2], "spanId")));
    namespace.delete().await;
}
