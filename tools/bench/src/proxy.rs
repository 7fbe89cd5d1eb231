//! Proxy between the operator and the API server that counts requests. The operator uses HTTP without credentials, and the proxy adds those
//! of the administrator.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Instant,
};

use anyhow::Result;
use axum::{Router, extract::Request, response::Response};
use futures::StreamExt;
use http::{Method, StatusCode};
use http_body_util::BodyExt;
use kube::Client;

use soak_api::names::label;

/// Number of requests and bytes up to a time.
#[derive(Clone, Debug)]
pub struct Count {
    /// Time of the count.
    pub at: Instant,
    /// Requests by `verb resource`, such as `update soakruns/status`.
    pub requests: BTreeMap<String, u64>,
    /// Number of bytes in the bodies of requests and responses, including watches.
    pub bytes: u64,
}

impl Count {
    /// Returns the number of requests.
    pub fn total(&self) -> u64 {
        self.requests.values().sum()
    }

    /// Returns the number of requests since an earlier count.
    pub fn since(&self, earlier: &Self) -> BTreeMap<String, u64> {
        let difference = |(key, count): (&String, &u64)| {
            let more = count - earlier.requests.get(key).unwrap_or(&0);
            (more > 0).then(|| (key.clone(), more))
        };
        self.requests.iter().filter_map(difference).collect()
    }
}

struct Counters {
    current: Count,
    /// Counts at the time when each record was stored, which is the end of a cycle.
    records: Vec<Count>,
    largest_status: usize,
}

/// Proxy that runs until the process exits.
#[derive(Clone)]
pub struct Proxy {
    counters: Arc<Mutex<Counters>>,
    /// Kubeconfig that connects to the proxy.
    pub kubeconfig: PathBuf,
}

impl Proxy {
    /// Starts a proxy for the server of a client.
    pub async fn start(client: Client) -> Result<Self> {
        let current = Count { at: Instant::now(), requests: BTreeMap::new(), bytes: 0 };
        let counters = Arc::new(Mutex::new(Counters { current, records: Vec::new(), largest_status: 0 }));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let kubeconfig = std::env::temp_dir().join(format!("soak-bench-{}.kubeconfig", std::process::id()));
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\nclusters: [{{name: c, cluster: {{server: \"http://{address}\"}}}}]\n\
             users: [{{name: c, user: {{}}}}]\ncontexts: [{{name: c, context: {{cluster: c, user: c}}}}]\n"
        );
        std::fs::write(&kubeconfig, text)?;
        let sink = counters.clone();
        let app = Router::new().fallback(move |request| forward(client.clone(), sink.clone(), request));
        tokio::spawn(async move { axum::serve(listener, app).await });
        Ok(Self { counters, kubeconfig })
    }

    /// Returns the counts at the time when each record was stored, in order.
    pub fn records(&self) -> Vec<Count> {
        self.counters.lock().expect("a thread panicked").records.clone()
    }

    /// Returns the size of the largest status write in bytes.
    pub fn largest_status(&self) -> usize {
        self.counters.lock().expect("a thread panicked").largest_status
    }
}

async fn forward(client: Client, counters: Arc<Mutex<Counters>>, request: Request) -> Response {
    let key = request_key(request.method(), request.uri().path(), request.uri().query().unwrap_or_default());
    let (parts, body) = request.into_parts();
    let Ok(body) = body.collect().await else { return error_response("the request body is incomplete") };
    let body = body.to_bytes();
    {
        let mut counters = counters.lock().expect("a thread panicked");
        if key == "update soakruns/status" {
            counters.largest_status = counters.largest_status.max(body.len());
        }
        counters.current.bytes += body.len() as u64;
        *counters.current.requests.entry(key.clone()).or_default() += 1;
        if key == "create configmaps" && is_record(&body) {
            let count = Count { at: Instant::now(), ..counters.current.clone() };
            counters.records.push(count);
        }
    }
    let request = http::Request::from_parts(parts, kube::client::Body::from(body.to_vec()));
    match client.send(request).await {
        Ok(response) => response.map(|body| {
            let stream = body.into_data_stream().inspect(move |chunk| {
                if let Ok(chunk) = chunk {
                    counters.lock().expect("a thread panicked").current.bytes += chunk.len() as u64;
                }
            });
            axum::body::Body::from_stream(stream)
        }),
        Err(error) => error_response(&error.to_string()),
    }
}

/// Returns whether a ConfigMap is the record of a cycle or the summary.
fn is_record(body: &[u8]) -> bool {
    let object: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
    matches!(object["metadata"]["labels"][label::RECORD].as_str(), Some("cycle" | "summary"))
}

fn error_response(message: &str) -> Response {
    let mut response = Response::new(axum::body::Body::from(message.to_owned()));
    *response.status_mut() = StatusCode::BAD_GATEWAY;
    response
}

/// Returns the verb and the resource of a request, as in RBAC rules.
fn request_key(method: &Method, path: &str, query: &str) -> String {
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let (["api", _, rest @ ..] | ["apis", _, _, rest @ ..]) = segments.as_slice() else {
        return format!("get {path}");
    };
    let rest = match rest {
        ["namespaces", _, rest @ ..] if !rest.is_empty() => rest,
        rest => rest,
    };
    let (resource, named) = match rest {
        [] => return "discover".into(),
        [resource] => ((*resource).to_owned(), false),
        [resource, _] => ((*resource).to_owned(), true),
        [resource, _, more @ ..] => (format!("{resource}/{}", more.join("/")), true),
    };
    let watch = query.split('&').any(|pair| pair == "watch=true");
    let verb = match *method {
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        _ if watch => "watch",
        _ if named => "get",
        _ => "list",
    };
    format!("{verb} {resource}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_key_has_verb_and_resource_of_rbac() {
        let key = |method, path| request_key(&method, path, "");
        assert_eq!(
            key(Method::PUT, "/apis/soak.dev/v1alpha1/namespaces/n/soakruns/r/status"),
            "update soakruns/status"
        );
        assert_eq!(key(Method::GET, "/api/v1/namespaces/n/configmaps"), "list configmaps");
        assert_eq!(key(Method::GET, "/api/v1/namespaces/n"), "get namespaces");
        assert_eq!(key(Method::GET, "/api/v1/namespaces/n/pods/p/log"), "get pods/log");
        assert_eq!(key(Method::GET, "/apis/apps/v1"), "discover");
        assert_eq!(request_key(&Method::GET, "/api/v1/pods", "a=b&watch=true"), "watch pods");
    }
}
