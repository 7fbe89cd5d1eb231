//! Operator with a simulated API server, for unit tests.

use std::time::Duration;

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use http::{Request, Response};
use http_body_util::StreamBody;
use hyper::body::{Bytes, Frame};
use kube::{Client, client::Body};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tower::BoxError;

use crate::{
    controller::{Operator, OperatorSettings},
    telemetry::{Health, Metrics},
};
use soak_actions::faults::FaultSettings;
use soak_net::networks::Networks;
use soak_store::StoreSettings;

/// Lock for tests that use most of the memory of [`soak_limits::memory`], which all tests of this process share. Asynchronous tests need
/// [`run_with_all_memory`].
pub static MEMORY: Mutex<()> = Mutex::new(());

/// Executes a test that uses most of the memory. Tasks keep memory until the runtime drops them, so the lock is released after that.
pub fn run_with_all_memory(test: impl Future<Output = ()>) {
    let _lock = MEMORY.lock();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(test);
    drop(runtime);
}

/// Parts of the body of a response.
pub type Parts = BoxStream<'static, String>;

/// Connects an operator to an API server that responds to each request with the result of `respond`.
pub async fn start<F: Future<Output = Parts> + Send>(
    respond: impl Fn(Request<Body>) -> F + Clone + Send + 'static,
) -> Operator {
    start_with_networks(Networks::default(), respond).await
}

/// Connects an operator like [`start`]. Tenants can reach `networks`.
pub async fn start_with_networks<F: Future<Output = Parts> + Send>(
    networks: Networks,
    respond: impl Fn(Request<Body>) -> F + Clone + Send + 'static,
) -> Operator {
    let server = tower::service_fn(move |request: Request<Body>| {
        let respond = respond.clone();
        async move {
            let parts = if request.uri().path() == "/version" { version() } else { respond(request).await };
            let body = StreamBody::new(parts.map(|part| Ok::<_, BoxError>(Frame::data(Bytes::from(part)))));
            Ok::<_, BoxError>(Response::new(body))
        }
    });
    let settings = OperatorSettings {
        max_workers: 64,
        traces: None,
        instance: "test".into(),
        concurrency: 1,
        namespace: None,
        own_namespace: "soak-system".into(),
        networks,
        stores: StoreSettings { volume_path: Some(std::env::temp_dir()), ..StoreSettings::default() },
        faults: FaultSettings::default(),
    };
    let (metrics, health) = (Metrics::new("test"), Health::new(Duration::from_mins(1)));
    Operator::start(Client::new(server, "default"), settings, metrics, health).await.unwrap()
}

fn version() -> Parts {
    let fields = "major minor gitVersion gitCommit gitTreeState buildDate goVersion compiler platform";
    let version: Value = fields.split(' ').map(|field| (field, "1")).collect();
    stream::iter([version.to_string()]).boxed()
}

/// Returns an event of a watch.
pub fn event(kind: &str, object: &Value) -> String {
    format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n")
}

/// Returns a watch with these existing objects and later events.
pub fn watch(existing: Vec<Value>, later: impl futures::Stream<Item = String> + Send + 'static) -> Parts {
    let metadata = json!({"resourceVersion": "1", "annotations": {"k8s.io/initial-events-end": "true"}});
    let end = event("BOOKMARK", &json!({"apiVersion": "v1", "kind": "List", "metadata": metadata}));
    let existing = existing.into_iter().map(|object| event("ADDED", &object)).chain([end]);
    stream::iter(existing).chain(later).chain(stream::pending()).boxed()
}
