//! Searches: crashes, control, limits and refusals. The runs have no pods, so each takes a fraction of a second.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Router, routing::post};
use futures::StreamExt;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams},
    runtime::{WatchStreamExt, watcher},
};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, phase, plugin, wait_for};
use soak_api::{
    SoakSearch,
    checkpoint::RunPhase,
    status::search::{RunOutcome, SearchPhase, SoakSearchStatus},
};

/// Returns a template whose runs fail from version 6 on. They wait while the ConfigMap `gate` exists.
fn template(cycles: u32) -> Value {
    let gate = json!({"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"}, "successCondition": "object == null"});
    let steps = json!([
        {"name": "gate", "wait": gate},
        {"name": "works", "assert": {"conditions": [{"expression": "int(params.version) < 6"}]}},
    ]);
    json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "shop"},
        "spec": {"parameters": [{"name": "version"}], "runSpec": {"cycles": cycles, "phases": [{"name": "p", "steps": steps}]}},
    })
}

async fn namespace() -> Namespace {
    let namespace = Namespace::create("searches").await;
    namespace
        .allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}]))
        .await;
    let rules = json!([
        {"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["create", "patch", "delete"]},
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["chat"], "verbs": ["get"]},
    ]);
    namespace.create_account("searcher", rules).await;
    namespace.apply(template(2)).await;
    namespace
}

fn searches(namespace: &Namespace) -> Api<SoakSearch> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

/// Creates or changes a search for the first bad one of eight versions.
async fn apply(namespace: &Namespace, name: &str, fields: Value) -> kube::Result<SoakSearch> {
    let mut spec = json!({
        "serviceAccountName": "searcher", "firstBad": {"parameter": "version", "values": ["1", "2", "3", "4", "5", "6", "7", "8"]},
        "runTemplate": {"spec": {"serviceAccountName": "soak", "templateRef": {"name": "shop"}}},
    });
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let search =
        json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSearch", "metadata": {"name": name}, "spec": spec});
    searches(namespace).patch(name, &PatchParams::apply("test").force(), &Patch::Apply(search)).await
}

async fn wait_until(
    namespace: &Namespace,
    name: &str,
    expected: &str,
    is_met: impl Fn(&SoakSearchStatus) -> bool,
) -> SoakSearchStatus {
    let status =
        || async { searches(namespace).get(name).await.ok()?.status.filter(|it| is_met(it) || it.phase.is_final()) };
    let status = wait_for(&format!("search {name}: {expected}"), status).await;
    assert!(is_met(&status), "search {name} is not {expected}: {status:#?}");
    status
}

/// Waits until the run with this index waits at the gate, and returns its name.
async fn wait_for_run(namespace: &Namespace, name: &str, index: usize) -> String {
    let status = wait_until(namespace, name, "running", |it| it.runs.get(index).is_some_and(|run| run.created)).await;
    namespace.wait_until(&status.runs[index].name, "started", |run| phase(run) == RunPhase::Running).await.name_any()
}

async fn set_gate(namespace: &Namespace, is_closed: bool) {
    if is_closed {
        namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gate"}})).await;
    } else {
        let maps = Api::<k8s_openapi::api::core::v1::ConfigMap>::namespaced(namespace.client.clone(), &namespace.name);
        maps.delete("gate", &DeleteParams::default()).await.unwrap();
    }
}

async fn wait_for_runs(namespace: &Namespace, count: usize) {
    wait_for(&format!("{count} remaining runs"), || async {
        (namespace.runs().list_metadata(&ListParams::default()).await.ok()?.items.len() == count).then_some(())
    })
    .await;
}

#[tokio::test]
async fn rare_search_survives_crashes_keeps_few_runs_and_notifies() {
    let namespace = namespace().await;
    let (received, names) = (Arc::<Mutex<Vec<Value>>>::default(), Arc::<Mutex<BTreeMap<String, String>>>::default());
    let (bodies, recorded) = (received.clone(), names.clone());
    let receive = move |body: String| async move { bodies.lock().push(serde_json::from_str(&body).unwrap()) };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().route("/", post(receive))).into_future());
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "chat"}, "stringData": {"url": url}}))
        .await;
    let runs = watcher(namespace.runs(), watcher::Config::default()).default_backoff().touched_objects();
    tokio::spawn(runs.for_each(move |run| {
        recorded.lock().extend(run.ok().map(|run| (run.uid().unwrap(), run.name_any())));
        std::future::ready(())
    }));

    apply(&namespace, "bug", json!({"runsHistoryLimit": 1, "notifications": {"secretName": "chat"}})).await.unwrap();
    for count in [1, 3, 4] {
        let operator = Operator::start(&namespace);
        wait_until(&namespace, "bug", "starting runs", |status| status.runs.len() >= count).await;
        operator.kill();
    }
    let _operator = Operator::start(&namespace);
    let status = wait_until(&namespace, "bug", "finished", |it| it.phase.is_final()).await;
    assert!(status.message.starts_with("6 is the first bad version (9"), "{status:#?}");
    assert_eq!(status.answer.unwrap().failure.unwrap(), "AssertionFailed in step works");
    assert!(status.runs.iter().all(|run| run.outcome != Some(RunOutcome::Skipped)), "{:#?}", status.runs);
    wait_for_runs(&namespace, 2).await;
    let event = wait_for("the notification", || async { received.lock().first().cloned() }).await;
    assert_eq!(event["data"]["answer"]["firstBad"], "6");
    wait_for("the watch", || async { (names.lock().len() >= status.runs.len()).then_some(()) }).await;
    assert_eq!(names.lock().len(), status.runs.len(), "a run was repeated: {:?}", names.lock());

    let report = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let output = plugin(&namespace, &["wait", "soaksearch/bug", "--report", report.to_str().unwrap()]);
    assert!(output.status.success(), "{output:?}");
    assert!(std::fs::read_to_string(report.join("report.html")).unwrap().contains("6 is the first bad version"));
    namespace.delete().await;
}

#[tokio::test]
async fn search_can_be_suspended_aborted_and_deleted() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let control =
        |command: &str| assert!(plugin(&namespace, &[command, "soaksearch/bug"]).status.success(), "{command}");
    set_gate(&namespace, true).await;
    apply(&namespace, "bug", json!({})).await.unwrap();
    wait_for_run(&namespace, "bug", 0).await;
    control("suspend");
    set_gate(&namespace, false).await;
    let status = wait_until(&namespace, "bug", "suspended", |status| status.reason == "Suspended").await;
    assert_eq!(status.runs.iter().map(|run| run.outcome).collect::<Vec<_>>(), [Some(RunOutcome::Failed)]);

    set_gate(&namespace, true).await;
    control("resume");
    let second = wait_for_run(&namespace, "bug", 1).await;
    control("abort");
    wait_until(&namespace, "bug", "aborted", |status| status.phase == SearchPhase::Aborted).await;
    assert_eq!(phase(&namespace.runs().get(&second).await.unwrap()), RunPhase::Aborted);
    assert_eq!(plugin(&namespace, &["wait", "soaksearch/bug"]).status.code(), Some(4));

    apply(&namespace, "active", json!({})).await.unwrap();
    wait_for_run(&namespace, "active", 0).await;
    for name in ["bug", "active"] {
        searches(&namespace).delete(name, &DeleteParams::background()).await.unwrap();
    }
    wait_for_runs(&namespace, 0).await;
    namespace.delete().await;
}

#[tokio::test]
async fn invalid_search_and_changed_template_are_refused() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let error = apply(&namespace, "two", json!({"minimalFaults": {}})).await.unwrap_err().to_string();
    assert!(error.contains("exactly one of firstBad"), "{error}");
    let output = plugin(&namespace, &["search", "shop", "--first-bad=tag=1,2", "--service-account=searcher"]);
    let expected =
        "spec.firstBad.parameter: must be a parameter that the run or its template declares (available: version)";
    assert!(
        output.status.code() == Some(4) && String::from_utf8_lossy(&output.stdout).contains(expected),
        "{output:?}"
    );
    apply(&namespace, "denied", json!({"serviceAccountName": "soak"})).await.unwrap();
    let status = wait_until(&namespace, "denied", "denied", |status| status.reason == "PermissionDenied").await;
    assert!(status.message.contains("soakruns"), "{}", status.message);
    wait_for_runs(&namespace, 0).await;

    set_gate(&namespace, true).await;
    apply(&namespace, "bug", json!({})).await.unwrap();
    wait_for_run(&namespace, "bug", 0).await;
    let other_run = json!({"runTemplate": {"spec": {"serviceAccountName": "soak", "templateRef": {"name": "other"}}}});
    for change in [other_run, json!({"firstBad": {"parameter": "version", "values": ["1", "8"]}})] {
        let error = apply(&namespace, "bug", change).await.unwrap_err().to_string();
        assert!(error.contains("can't be changed; create a new search"), "{error}");
    }
    namespace.apply(template(3)).await;
    set_gate(&namespace, false).await;
    wait_until(&namespace, "bug", "failed", |it| it.phase == SearchPhase::Failed && it.reason == "SpecChanged").await;
    wait_for_runs(&namespace, 1).await;
    namespace.delete().await;
}

#[tokio::test]
async fn plugin_applies_template_in_file_of_search() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let mut template = template(1);
    template["metadata"]["name"] = "own".into();
    let spec = json!({
        "serviceAccountName": "searcher", "firstBad": {"parameter": "version", "values": ["5", "6"]},
        "runTemplate": {"spec": {"serviceAccountName": "soak", "templateRef": {"name": "own"}}},
    });
    let search =
        json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSearch", "metadata": {"name": "own"}, "spec": spec});
    let path = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.yaml", namespace.name));
    std::fs::write(&path, format!("{template}\n---\n{search}\n")).unwrap();
    let output = plugin(&namespace, &["search", "-f", path.to_str().unwrap()]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("6 is the first bad version"), "{output:?}");
    namespace.delete().await;
}
