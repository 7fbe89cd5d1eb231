//! Attacks with steps, and with the responses to their requests.

use std::{sync::Arc, time::Duration};

use axum::body::Bytes;
use futures::{StreamExt, future::join_all, stream};
use http::{Request, Response};
use http_body_util::StreamBody;
use hyper::body::Frame;
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use tower::BoxError;

use crate::memory::bounded;
use soak_actions::steps::{self, RunIdentity, StepContext, StepSettings};
use soak_api::checkpoint::SectionKind;
use soak_expr::Scope;
use soak_limits::{clock, fair, memory::BUDGET};
use soak_net::cluster::Cluster;
use soak_plan::{Plan, StepKey, StepObservation};

/// Returns a cluster whose API server has `object` under all names and kinds. If it is null, the server only lists its kinds.
pub fn cluster(object: &Value) -> Cluster {
    let object = object.clone();
    let respond = move |request: Request<Body>| {
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        let is_discovery = path.rsplit('/').next().is_some_and(|last| last.starts_with("v1"));
        let is_open = query.contains("watch=true") || object.is_null() && !is_discovery;
        let body = if is_discovery {
            let kinds = [("pods", "Pod"), ("jobs", "Job"), ("injections", "FailureInjection"), ("pods", "PodMetrics"), ("pods/scale", "Scale")].map(
                |(name, kind)| json!({"name": name, "singularName": "", "namespaced": true, "kind": kind, "verbs": ["watch"]}),
            );
            json!({"groupVersion": "v1", "resources": kinds})
        } else if is_open {
            json!({"type": "ADDED", "object": object})
        } else if request.method() == "GET" && (path.ends_with("/pods") || path.ends_with("/jobs")) {
            json!({"metadata": {"resourceVersion": "1"}, "items": [object]})
        } else {
            object.clone()
        };
        let frames = stream::iter([Ok::<_, BoxError>(Frame::data(Bytes::from(format!("{body}\n"))))]);
        let frames = frames.chain(stream::pending().take(is_open.into()));
        std::future::ready(Ok::<_, BoxError>(Response::new(StreamBody::new(frames))))
    };
    let client = Client::new(tower::service_fn(respond), "n");
    Cluster::start(&client, Some("n"), &(Arc::new(|_: &_| {}) as _), &(Arc::new(|_, _: &_| {}) as _))
}

/// Returns the attempt that [`execute`] starts. Its run is `n/r` with the UID `u`.
pub fn key() -> StepKey {
    StepKey { run_attempt: 1, section: SectionKind::Cycle, cycle: 1, phase: "p".into(), step: "s".into(), attempt: 1 }
}

/// Starts copies of a step on a [`cluster`] at the same time. Returns the states of those that no longer wait for a response.
pub fn execute(step: &Value, copies: usize, object: &Value) -> Vec<StepObservation> {
    let parameters = json!([{"name": "long", "value": ""}]);
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "parameters": parameters,
        "results": {"objectStore": {"url": "file:///a"}}, "phases": [{"name": "p", "steps": [step]}]});
    let plan = serde_json::from_value(spec).ok().and_then(|spec| Plan::parse(&spec).ok());
    let Some(step) = plan.as_ref().and_then(|plan| plan.phases[0].steps.first()) else { return Vec::new() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let ctx = StepContext {
            run: &RunIdentity {
                name: "r".into(),
                namespace: "n".into(),
                uid: "u".into(),
                service_account: "soak".into(),
            },
            key: &key(),
            step,
            scope: &Scope::new().with("params", json!({"long": "a".repeat(250_000)})),
            cluster: &cluster(object),
            kubeconfig: None,
            settings: &StepSettings { helper_image: Some("helper".into()), ..StepSettings::default() },
            has_external_writes: false,
            has_started: false,
            started_at: clock::now(),
            stop_requested_at: None,
        };
        let attempt = async || {
            let started = timeout(Duration::from_secs(3), Box::pin(steps::begin(&ctx))).await.ok()?;
            let Some(handle) = started.handle else { return Some(started.observation) };
            // The paused clock advances when the watches have received their events.
            sleep(Duration::from_millis(1)).await;
            Some(steps::observe(&ctx, &handle, clock::now()))
        };
        // Tests run at the same time, so each one has another share of the memory.
        let share = format!("{:?}", std::thread::current().id());
        let attempts = (0..copies).map(|_| fair::run_for_namespace(share.clone(), attempt()));
        join_all(attempts).await.into_iter().flatten().collect()
    })
}

/// Returns the message of the first step, which must have failed.
fn failure(observations: &[StepObservation]) -> &str {
    let Some(StepObservation::Finished(result)) = observations.first() else { panic!("the step has not finished") };
    &result.failure.as_ref().expect("the step has succeeded").message
}

#[test]
fn rare_manifests_that_wait_for_server_count_towards_memory_of_namespace() {
    let _budget = crate::memory::WHOLE_BUDGET.blocking_lock();
    let manifest =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": "${params.long}".repeat(4)});
    let copies = *BUDGET / 2 / 1_000_000;
    let rejected = execute(&json!({"name": "s", "apply": {"manifest": manifest}}), copies, &Value::Null);
    assert!((copies / 2..copies).contains(&rejected.len()), "{} of {copies} were rejected", rejected.len());
    assert!(failure(&rejected).contains("share of the operator's memory"));
}

/// The operator adds seven environment variables to each container.
#[test]
fn thousands_of_containers_are_rejected() {
    let template = json!({"spec": {"containers": vec![json!({}); 7_000]}});
    for (kind, body) in [("pod", json!({"template": template})), ("job", json!({"spec": {"template": template}}))] {
        let step = json!({"name": "s", kind: body});
        let observations = bounded("thousands of containers", || execute(&step, 1, &Value::Null));
        assert!(failure(&observations).contains("containers: must have at most"), "{kind}");
    }
}

#[test]
fn container_that_is_not_an_object_is_rejected() {
    let step = json!({"name": "s", "pod": {"template": {"spec": {"containers": [1]}}}});
    assert!(failure(&execute(&step, 1, &Value::Null)).contains("containers"));
}

#[test]
fn patch_of_proxy_subresource_is_rejected() {
    let patch =
        json!({"objectRef": {"apiVersion": "v1", "kind": "Pod", "name": "a"}, "subresource": "proxy", "patch": {}});
    let forged = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "resourceVersion": "99999"}});
    assert!(failure(&execute(&json!({"name": "s", "patch": patch}), 1, &forged)).contains("can't be patched"));
}

/// A reconcile has the results of all steps in its memory before the engine checks their size.
#[test]
fn long_outputs_are_not_collected() {
    let outputs: Value = (0..16).map(|number| json!({"name": format!("o{number}"), "value": "params.long"})).collect();
    let step = json!({"name": "s", "http": {"service": {"name": "a", "port": 80}}, "outputs": outputs});
    let observations = bounded("long outputs", || execute(&step, 16, &json!({})));
    assert!(failure(&observations).contains("at most 4096"));
}
