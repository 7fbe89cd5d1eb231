//! Memory that an attack allocates.

use std::{collections::HashSet, time::Duration};

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use http::{Request, Response};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tower::BoxError;

use soak_actions::faults::FaultSettings;
use soak_limits::memory::BUDGET;
use soak_net::networks::Networks;
use soak_operator::{
    controller::{Operator, OperatorSettings},
    telemetry::{Health, Metrics},
};
use soak_store::StoreSettings;

/// Maximum number of bytes that the operator can allocate for one input from a tenant or a server.
pub const LIMIT: u64 = 16 << 20;

/// Lock for tests that use the whole share of a namespace. All tests of this process have one [`BUDGET`].
pub static WHOLE_BUDGET: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Runs work on hostile input, prints its peak memory, and panics if it exceeds [`LIMIT`].
///
/// Only allocations of the current thread count, so asynchronous work has to run on a runtime of this thread.
pub fn bounded<T>(attack: &str, work: impl FnOnce() -> T) -> T {
    let mut result = None;
    let peak = measure(attack, || result = Some(work()));
    assert!(peak <= LIMIT, "{attack}: allocated {peak} bytes; the limit is {LIMIT}");
    result.expect("the work returned")
}

/// Runs work on hostile input. Prints and returns its peak memory.
fn measure(attack: &str, work: impl FnOnce()) -> u64 {
    let peak = allocation_counter::measure(work).bytes_max;
    println!("{}", json!({"attack": attack, "peakBytes": peak}));
    peak
}

/// Number of objects that the attacker creates of each kind.
const OBJECTS: usize = 100;

/// Returns an object of 1 MiB that doesn't match its schema, so that the operator reports it with an event.
fn large_object(number: usize) -> String {
    let metadata = json!({"name": format!("o{number}"), "namespace": "attacker", "uid": format!("u{number}"), "resourceVersion": "1"});
    format!(r#"{{"metadata":{metadata},"spec":{{"phases":"{}"}}}}"#, "a".repeat(1 << 20))
}

/// Responds like an API server with [`OBJECTS`] large objects of each kind of the operator. Sends the objects of all events to `reported`.
async fn respond(request: Request<Body>, reported: mpsc::UnboundedSender<Value>) -> BoxStream<'static, String> {
    let (path, query) = (request.uri().path().to_owned(), request.uri().query().unwrap_or_default().to_owned());
    let event = |kind: &str, object: &str| format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n");
    let mut response = "{}".to_owned();
    if path == "/version" {
        let fields = "major minor gitVersion gitCommit gitTreeState buildDate goVersion compiler platform";
        response = fields.split(' ').map(|field| (field, "1")).collect::<Value>().to_string();
    } else if query.contains("watch=true") {
        let count = if path.starts_with("/apis/soak.dev/") { OBJECTS } else { 0 };
        let metadata = json!({"resourceVersion": "1", "annotations": {"k8s.io/initial-events-end": "true"}});
        let end = event("BOOKMARK", &json!({"apiVersion": "v1", "kind": "List", "metadata": metadata}).to_string());
        let objects = (0..count).map(move |number| event("ADDED", &large_object(number)));
        return stream::iter(objects.chain([end])).chain(stream::pending()).boxed();
    } else if let Some((_, number)) = query.split_once("metadata.name%3Do") {
        let number = number.split('&').next().unwrap().parse().unwrap();
        response = format!(r#"{{"metadata":{{}},"items":[{}]}}"#, large_object(number));
    } else if path.ends_with("/events") {
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let event: Value = serde_json::from_slice(&body).unwrap();
        let _ = reported.send(event["regarding"].clone());
    }
    stream::iter([response]).boxed()
}

/// Each object fits the limits, but the operator watches all of them.
#[test]
fn rare_large_objects_of_one_tenant_do_not_fill_caches() {
    let _budget = WHOLE_BUDGET.blocking_lock();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let kinds = soak_api::crds().len();
    // Not printed, because this is the memory of many inputs together.
    let peak = allocation_counter::measure(|| {
        runtime.block_on(async {
            let (sender, mut reported) = mpsc::unbounded_channel();
            let server = tower::service_fn(move |request| {
                let sender = sender.clone();
                async move {
                    let parts = respond(request, sender).await;
                    let frames = parts.map(|part| Ok::<_, BoxError>(Frame::data(Bytes::from(part))));
                    Ok::<_, BoxError>(Response::new(StreamBody::new(frames)))
                }
            });
            let settings = OperatorSettings {
                max_workers: 64,
                traces: None,
                instance: "test".into(),
                concurrency: 8,
                namespace: None,
                own_namespace: "soak-system".into(),
                networks: Networks::default(),
                stores: StoreSettings::default(),
                faults: FaultSettings::default(),
            };
            let (metrics, health) = (Metrics::new("test"), Health::new(Duration::from_mins(1)));
            let operator = Operator::start(Client::new(server, "default"), settings, metrics, health).await.unwrap();
            let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
            let shutdown = async move { drop(stopped.await) };
            let all_reported = async {
                let mut objects = HashSet::new();
                while objects.len() < kinds * OBJECTS {
                    let object = reported.recv().await.unwrap();
                    objects.insert((object["kind"].to_string(), object["name"].to_string()));
                }
                drop(stop);
            };
            tokio::join!(operator.run(shutdown), all_reported);
        });
        drop(runtime);
    })
    .bytes_max;
    assert!(usize::try_from(peak).unwrap() < *BUDGET * 3 / 4, "{peak} bytes");
}
