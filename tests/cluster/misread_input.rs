//! Input that is easy to misread never leads to success.

use std::{fs, io::Read, path::Path};

use axum::{Router, routing::get};
use flate2::{Compression, read::GzEncoder};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::{
    sidecar_webhook,
    support::{Namespace, Operator, is_running, plugin, script, step, wait_for},
};
use soak_api::checkpoint::RunPhase;

#[expect(clippy::needless_pass_by_value, reason = "callers pass literals")]
fn spec(steps: Value) -> Value {
    json!({"phases": [{"name": "work", "steps": steps}]})
}

/// Returns a Job that runs a script. `fields` has further fields of its spec.
fn job(text: &str, mut fields: Value) -> Value {
    let container = json!({"name": "load", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", text]});
    fields["template"] = json!({"spec": {"terminationGracePeriodSeconds": 5, "containers": [container]}});
    json!({"spec": fields})
}

fn job_rule() -> Value {
    json!({"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["*"]})
}

async fn allow_jobs(namespace: &Namespace) {
    namespace.allow("jobs", json!([job_rule(), {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}])).await;
}

/// Waits until a run has finished in the expected phase, and returns the steps in the record of its first cycle.
async fn finished_steps(namespace: &Namespace, name: &str, expected: RunPhase) -> Value {
    let run = namespace.wait_until_finished(name).await;
    let steps = namespace.records(&run, "cycle").await.first().map(|record| record["phases"][0]["steps"].clone());
    let status = run.status.unwrap();
    assert_eq!(status.phase, expected, "{name}: {}: {:#}", status.message, json!(steps));
    steps.unwrap()
}

#[track_caller]
fn assert_contains(text: &Value, part: &str) {
    assert!(text.as_str().is_some_and(|text| text.contains(part)), "{text} lacks {part}");
}

/// Waits until the container `name` of a pod with these labels has terminated, and returns the pod.
async fn wait_until_terminated(namespace: &Namespace, labels: &str, name: &str) -> Pod {
    wait_for("the end of a container", || async {
        let pod = namespace.pods().list(&ListParams::default().labels(labels)).await.ok()?.items.pop()?;
        let status = pod.status.clone()?.container_statuses?.into_iter().find(|status| status.name == name)?;
        status.state?.terminated.map(|_| pod)
    })
    .await
}

#[tokio::test]
async fn outputs_and_script_arguments_are_read_as_written() {
    let namespace = Namespace::create("misread").await;
    let _operator = Operator::start(&namespace);
    let forms = [("bom", r#"\357\273\277{"v": 900}"#), ("log", r#"WARN slow\n{"v": 900}"#), ("pairs", r"v=900\n")];
    let writers = forms
        .map(|(name, text)| json!({"name": name, "pod": script(&format!("printf '{text}' > /dev/termination-log"))}));
    let mut outputs = spec(json!([{"name": "all", "parallel": writers}]));
    let check =
        |name| json!({"name": name, "metric": format!("steps.all/{name}.outputs.v"), "statistic": "Max", "max": 100});
    outputs["criteria"] = json!({"checks": forms.map(|(name, _)| check(name))});
    namespace.create_run("outputs", outputs).await;
    let mut compare = script("");
    compare["command"] = json!(["/soak/files/at-most.sh", "900", "500"]);
    compare["files"] = json!({"at-most.sh": "#!/bin/sh\necho measured ${1}, limit ${2}\n[ ${1} -le ${2} ]\n"});
    namespace.create_run("arguments", spec(json!([{"name": "compare", "pod": compare}]))).await;

    let steps = finished_steps(&namespace, "outputs", RunPhase::Failed).await;
    for index in 0..forms.len() {
        assert_eq!((&steps[index]["state"], &steps[index]["outputs"]), (&json!("Succeeded"), &json!({"v": 900})));
    }
    let steps = finished_steps(&namespace, "arguments", RunPhase::Failed).await;
    assert_eq!(steps[0]["message"], "exit code 1: measured 900, limit 500");
    namespace.delete().await;
}

#[tokio::test]
async fn injected_sidecar_does_not_decide_step() {
    let namespace = Namespace::create("misread").await;
    allow_jobs(&namespace).await;
    namespace.allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}])).await;
    sidecar_webhook::install(&namespace).await;
    let _operator = Operator::start(&namespace);
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "continue"});
    let hold = json!({"name": "hold", "wait": {"objectRef": object, "successCondition": "object != null"}});
    let load = json!({"name": "load", "background": true, "pod": script("echo an order is lost; exit 1")});
    namespace.create_run("load", spec(json!([load, {"name": "rest", "sleep": {"duration": "1h"}}]))).await;
    let check = json!({"name": "check", "pod": script("echo all found; echo orders=7 > /dev/termination-log")});
    let server = script("trap 'exit 0' TERM; echo serving; sleep 3600 & wait");
    let server = json!({"name": "server", "background": true, "pod": server});
    namespace.create_run("check", spec(json!([check, server, hold]))).await;
    let workers = job("echo an order is lost; exit 3", json!({}));
    let workers = json!({"name": "workers", "background": true, "readyCondition": "true", "job": workers});
    namespace.create_run("job", spec(json!([workers, hold]))).await;

    // The sidecar stops while the cycle still runs.
    wait_until_terminated(&namespace, "soak.dev/step=check", "a-proxy").await;
    assert_eq!(step(&namespace.runs().get("check").await.unwrap(), "check").unwrap().exit_code, Some(0));
    namespace.wait_until("check", "started its server", |run| is_running(run, "hold")).await;
    let log = wait_for("a line in the server's log", || async {
        Some(plugin(&namespace, &["logs", "check"]).stdout).filter(|log| !log.is_empty())
    });
    assert_contains(&json!(String::from_utf8_lossy(&log.await)), "serving");
    wait_until_terminated(&namespace, "soak.dev/run=job", "load").await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "continue"}})).await;

    let check = &finished_steps(&namespace, "check", RunPhase::Succeeded).await[0];
    assert_eq!((&check["outputs"], &check["log"]["text"]), (&json!({"orders": 7}), &json!("all found\n")));
    let load = &finished_steps(&namespace, "load", RunPhase::Failed).await[0];
    assert_eq!((&load["exitCode"], &load["log"]["text"]), (&json!(1), &json!("an order is lost\n")));
    assert_contains(&load["container"]["command"][2], "exit 1");
    assert_contains(&finished_steps(&namespace, "job", RunPhase::Failed).await[0]["message"], "exit code 3");
    namespace.delete().await;
}

#[tokio::test]
async fn failed_pods_of_job_are_recorded() {
    let namespace = Namespace::create("misread").await;
    allow_jobs(&namespace).await;
    namespace.create_account("jobs-only", json!([job_rule()])).await;
    let _operator = Operator::start(&namespace);
    // The first pod fails, and its replacement succeeds. Only the pods of an indexed Job can read the number of earlier failures.
    let text = "[ \"$FAILURES\" = 1 ] || { echo an order is lost; exit 99; }";
    let mut workers = job(text, json!({"completionMode": "Indexed", "completions": 1, "backoffLimitPerIndex": 1}));
    let field = json!({"fieldPath": "metadata.annotations['batch.kubernetes.io/job-index-failure-count']"});
    workers["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "FAILURES", "valueFrom": {"fieldRef": field}}]);
    let mut tolerant = spec(json!([{"name": "workers", "job": workers}]));
    namespace.create_run("tolerant", tolerant.clone()).await;
    tolerant["serviceAccountName"] = json!("jobs-only");
    namespace.create_run("restricted", tolerant).await;
    namespace
        .create_run("strict", spec(json!([{"name": "workers", "job": job(text, json!({"backoffLimit": 0}))}])))
        .await;

    let strict = finished_steps(&namespace, "strict", RunPhase::Failed).await;
    assert_contains(&strict[0]["message"], "exit code 99: an order is lost");
    let restricted = finished_steps(&namespace, "restricted", RunPhase::Succeeded).await;
    assert_contains(&restricted[0]["previousAttempts"][0]["message"], "1 of the Job's pods failed");
    let workers = &finished_steps(&namespace, "tolerant", RunPhase::Succeeded).await[0];
    assert_eq!(
        (&workers["previousAttempts"][0]["exitCode"], &workers["log"]["text"]),
        (&json!(99), &json!("an order is lost\n"))
    );
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let written = plugin(&namespace, &["report", "tolerant", "--output", directory.to_str().unwrap()]);
    assert!(written.status.success(), "{written:?}");
    let report: Value = serde_json::from_slice(&fs::read(directory.join("summary.json")).unwrap()).unwrap();
    let tolerated = &report["toleratedFailures"][0];
    assert_eq!((&tolerated["exitCode"], &tolerated["log"]), (&json!(99), &json!("an order is lost")), "{tolerated}");
    namespace.delete().await;
}

#[tokio::test]
async fn conditions_read_decoded_bodies() {
    let namespace = Namespace::create("misread").await;
    let _operator = Operator::start(&namespace);
    let gzip = |text: &str| {
        let mut bytes = Vec::new();
        GzEncoder::new(text.as_bytes(), Compression::best()).read_to_end(&mut bytes).unwrap();
        bytes
    };
    let (no_error, has_name) = ("!response.body.contains('ERROR')", "response.json.name == 'Müller'");
    let (encoding, type_) = ("content-encoding", "content-type");
    // Name, header, body, condition, and a part of the message if the step fails.
    let cases = [
        ("gzip-error", (encoding, "gzip"), gzip(&"ERROR\n".repeat(20)), no_error, Some("is false; body: ERROR")),
        ("gzip", (encoding, "gzip"), gzip(r#"{"name": "Müller"}"#), has_name, None),
        ("bom", (type_, "application/json"), "\u{feff}{\"name\": \"Müller\"}".into(), has_name, None),
        ("latin1", (type_, "application/json; charset=latin1"), b"{\"name\": \"M\xfcller\"}".into(), has_name, None),
        ("brotli", (encoding, "br"), vec![27, 3], no_error, Some("must be gzip or deflate")),
        ("brotli-status", (encoding, "br"), vec![27, 3], "response.status == 200", None),
    ];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (mut router, mut steps) = (Router::new(), Vec::new());
    for (name, header, body, condition, _) in cases.clone() {
        router = router.route(&format!("/{name}"), get(move || std::future::ready(([header], body))));
        let url = format!("http://{}/{name}", listener.local_addr().unwrap());
        steps.push(
            json!({"name": name, "continueOnFailure": true, "http": {"url": url, "successCondition": condition}}),
        );
    }
    tokio::spawn(axum::serve(listener, router).into_future());
    namespace.create_run("bodies", spec(json!(steps))).await;

    let steps = finished_steps(&namespace, "bodies", RunPhase::Succeeded).await;
    for (index, (.., failure)) in cases.into_iter().enumerate() {
        assert_eq!(steps[index]["state"], if failure.is_some() { "Failed" } else { "Succeeded" }, "{}", steps[index]);
        failure.inspect(|part| assert_contains(&steps[index]["message"], part));
    }
    namespace.delete().await;
}

#[tokio::test]
async fn misspelled_parameter_creates_no_run() {
    let namespace = Namespace::create("misread").await;
    let mut spec = spec(json!([{"name": "check", "assert": {"conditions": [{"expression": "params.users != ''"}]}}]));
    (spec["serviceAccountName"], spec["cycles"]) = (json!("soak"), json!(1));
    spec["parameters"] = json!([{"name": "users", "value": "10"}]);
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "a"}, "spec": spec});
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.json", namespace.name));
    fs::write(&file, run.to_string()).unwrap();
    let output = plugin(&namespace, &["run", "-f", file.to_str().unwrap(), "--set", "user=500"]);
    assert!(!output.status.success());
    assert_contains(
        &json!(String::from_utf8_lossy(&output.stderr)),
        "the run has no parameter user (available: users)",
    );
    assert!(namespace.runs().get_opt("a").await.unwrap().is_none());
    namespace.delete().await;
}
