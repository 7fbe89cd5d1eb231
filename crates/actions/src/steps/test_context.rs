//! Context of a step for tests, with a simulated API server.

use std::sync::Arc;

use http::{Request, Response};
use kube::{Client, client::Body};
use serde_json::{Value, json};

use super::{RunIdentity, StepContext, StepSettings};
use soak_api::{SoakRunSpec, checkpoint::SectionKind};
use soak_expr::Scope;
use soak_limits::clock;
use soak_net::cluster::Cluster;
use soak_plan::{Plan, StepKey};

/// Calls `act` with the context of a step. `serve` returns the response for a method and a path, or `None` if there is no response.
pub(super) async fn with_step<T>(
    mut step: Value,
    serve: impl Fn(&str, &str) -> Option<Value> + Send + 'static,
    act: impl AsyncFnOnce(&StepContext<'_>) -> T,
) -> T {
    let serve = move |request: Request<Body>| {
        let answer = serve(request.method().as_str(), request.uri().path());
        async move {
            let Some(answer) = answer else { return std::future::pending().await };
            let code = u16::try_from(answer["code"].as_u64().unwrap_or(200)).unwrap();
            let response = Response::builder().status(code).body(Body::from(answer.to_string().into_bytes()));
            Ok::<_, tower::BoxError>(response.unwrap())
        }
    };
    let client = Client::new(tower::service_fn(serve), "n");
    let cluster = Cluster::start(&client, Some("n"), &(Arc::new(|_: &_| {}) as _), &(Arc::new(|_, _: &_| {}) as _));
    step["name"] = json!("s");
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "p", "steps": [step]}]});
    let plan = Plan::parse(&serde_json::from_value::<SoakRunSpec>(spec).unwrap()).unwrap();
    let text = String::from;
    let run = RunIdentity { name: text("r"), namespace: text("n"), uid: text("u"), service_account: text("soak") };
    let key = StepKey {
        run_attempt: 1,
        section: SectionKind::Cycle,
        cycle: 1,
        phase: text("p"),
        step: text("s"),
        attempt: 1,
    };
    let ctx = StepContext {
        run: &run,
        key: &key,
        step: plan.step(SectionKind::Cycle, "p", "s").unwrap(),
        scope: &Scope::new(),
        cluster: &cluster,
        kubeconfig: None,
        settings: &StepSettings::default(),
        has_external_writes: false,
        started_at: clock::now(),
        has_started: false,
        stop_requested_at: None,
    };
    act(&ctx).await
}

/// Returns a discovery document for `/api/v1` that lists only `ConfigMap`.
pub(super) fn config_map_discovery() -> Value {
    let kind = json!({"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": []});
    json!({"groupVersion": "v1", "resources": [kind]})
}
