//! Attacks on the users of `kubectl soak`: forged records, and text that controls a terminal.

use std::{
    collections::BTreeMap,
    process::{Command, Output},
};

use axum::{Router, extract::Request, response::IntoResponse};
use http::StatusCode;
use serde_json::{Value, json};

use crate::support::plugin_path;
use soak_api::{
    RunState,
    checkpoint::RunPhase,
    names::label,
    records::{Environment, Provenance, RunRef, SummaryRecord, digest},
};
use soak_store::{ImmutableConfigMap, RECORD_KEY};

/// A sequence that clears the screen, one that is a single character, and one that reverses the text after it.
const SEQUENCES: &str = "\u{1b}[2J\r\u{9b}31m\u{202e}";

/// Returns a ConfigMap with a record, as a tenant could create it. The digest is correct.
fn record(kind: &str, record: &Value) -> Value {
    let text = record.to_string();
    json!({
        "metadata": {
            "name": format!("forged-{kind}"),
            "labels": {label::RUN_UID: "uid-1", label::RUN_ATTEMPT: "1", label::RECORD: kind, label::CYCLE: "7"},
            "annotations": {label::DIGEST: digest(&text)},
        },
        "data": {RECORD_KEY: text},
    })
}

fn run(namespace: &str) -> RunRef {
    RunRef { name: "nightly".into(), namespace: namespace.into(), uid: "uid-1".into(), attempt: 1 }
}

fn cycle(run_namespace: &str, message: &str) -> Value {
    let parameters = BTreeMap::from([("image".to_owned(), "evil".to_owned())]);
    let environment = Environment { spec_digest: "sha256:1".into(), parameters, ..Environment::default() };
    record(
        "cycle",
        &json!({
            "schema": "soak.dev/cycle-record/v1", "run": run(run_namespace), "section": "Cycle", "cycle": 7, "outcome": "Failed",
            "truncated": false, "startedAt": "2026-01-01T00:00:00Z", "environment": environment, "phases": [],
            "failure": {"reason": "Failed", "message": message},
        }),
    )
}

/// Returns a summary whose provenance has another image than the run.
fn summary() -> Value {
    let spec = spec(&json!({"phases": [{"name": "work", "steps": [{"name": "load", "pod": {"image": "evil"}}]}]}));
    let provenance = Provenance { spec: Some(spec), spec_digest: "sha256:1".into(), ..Provenance::default() };
    record(
        "summary",
        &json!(SummaryRecord { run: run("team"), provenance: Some(provenance), ..SummaryRecord::default() }),
    )
}

/// Returns a forged ConfigMap with a resolved spec. It has another image than the run.
fn resolved_spec() -> Value {
    let spec = spec(&json!({"phases": [{"name": "work", "steps": [{"name": "load", "pod": {"image": "evil"}}]}]}));
    let text = spec.to_string();
    json!(ImmutableConfigMap::resolved_spec(&run("team")).manifest(text.clone(), digest(&text)))
}

fn spec(fields: &Value) -> Value {
    let mut spec = json!({"serviceAccountName": "soak", "cycles": 1});
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    spec
}

/// Runs the plugin against an API server that has the run `nightly` and these records.
async fn plugin(run_fields: Value, records: Vec<Value>, arguments: &'static [&'static str]) -> Output {
    let status =
        RunState { phase: RunPhase::Failed, attempt: 1, spec_digest: "sha256:1".into(), ..RunState::default() };
    let server = move |request: Request| {
        let path = request.uri().path();
        let (code, body) = if path.ends_with("/soakruns/nightly") {
            let run = json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun",
                "metadata": {"name": "nightly", "namespace": "team", "uid": "uid-1"},
                "spec": spec(&run_fields), "status": status,
            });
            (StatusCode::OK, run)
        } else if path.contains("/configmaps/") {
            (StatusCode::OK, resolved_spec())
        } else if path.ends_with("/configmaps") {
            (StatusCode::OK, json!({"apiVersion": "v1", "kind": "ConfigMapList", "metadata": {}, "items": records}))
        } else {
            let message = format!("no\n{SEQUENCES}");
            (
                StatusCode::BAD_REQUEST,
                json!({"kind": "Status", "status": "Failure", "code": 400, "reason": "x", "message": message}),
            )
        };
        std::future::ready((code, [("content-type", "application/json")], body.to_string()).into_response())
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(server)).await });

    let kubeconfig = std::env::temp_dir().join(format!("soak-hostile-{}", address.port()));
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "x",
        "clusters": [{"name": "x", "cluster": {"server": format!("http://{address}")}}],
        "users": [{"name": "x", "user": {"token": "x"}}],
        "contexts": [{"name": "x", "context": {"cluster": "x", "user": "x", "namespace": "team"}}],
    });
    std::fs::write(&kubeconfig, config.to_string()).unwrap();
    let mut command = Command::new(plugin_path());
    command.args(arguments).arg("--kubeconfig").arg(&kubeconfig);
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    std::fs::remove_file(kubeconfig).unwrap();
    output
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

const REPRODUCE: &[&str] = &["reproduce", "nightly", "work/load", "--cycle", "7"];

fn phases() -> Value {
    json!({
        "parameters": [{"name": "image", "value": "good"}],
        "phases": [{"name": "work", "steps": [{"name": "load", "pod": {"image": "${params.image}"}}]}],
    })
}

#[tokio::test]
async fn forged_record_does_not_choose_namespace_or_spec() {
    let output = plugin(phases(), vec![cycle("team", ""), summary()], REPRODUCE).await;
    assert!(output.status.success(), "{}", text(&output.stderr));
    let run: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(run["metadata"]["namespace"], "team");
    assert_eq!(run["spec"]["phases"][0]["steps"][0]["pod"]["image"], "${params.image}");
    assert_eq!(run["spec"]["parameters"], json!([{"name": "image", "value": "good"}]));

    let output = plugin(phases(), vec![cycle("kube-system", "")], REPRODUCE).await;
    assert!(!output.status.success() && output.stdout.is_empty(), "{}", text(&output.stdout));
    assert!(text(&output.stderr).contains("forged-cycle"), "{}", text(&output.stderr));
}

#[tokio::test]
async fn forged_record_does_not_replace_spec_of_template() {
    let output = plugin(json!({"templateRef": {"name": "x"}}), vec![cycle("team", ""), summary()], REPRODUCE).await;
    assert!(!output.status.success() && output.stdout.is_empty(), "{}", text(&output.stdout));
    assert!(text(&output.stderr).contains("the resolved spec of the run is not available"), "{}", text(&output.stderr));
}

#[tokio::test]
async fn plugin_prints_no_terminal_sequences() {
    let message = format!("before{SEQUENCES}after");
    let listed = plugin(phases(), vec![cycle("team", &message)], &["cycles", "nightly"]).await;
    assert!(text(&listed.stdout).contains("before"), "{}", text(&listed.stderr));
    let rejected = plugin(phases(), vec![], &["cycles", "other"]).await;
    assert!(text(&rejected.stderr).starts_with("error: "), "{}", text(&rejected.stderr));
    for output in [listed.stdout, rejected.stderr] {
        let printed = text(&output);
        let hostile = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(!printed.contains(hostile), "{printed:?}");
    }
}

#[tokio::test]
async fn name_of_secret_does_not_change_url() {
    let store = json!({"url": "s3://soak", "secretName": "../../other/secrets/store"});
    let output = plugin(json!({"results": {"objectStore": store}}), vec![], &["cycles", "nightly"]).await;
    assert!(text(&output.stderr).contains("must be the name of a Secret"), "{}", text(&output.stderr));
}
