//! The request that the load of a generated soak sends to a port.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::Serialize;
use serde_json::json;

use super::ports::{Port, Protocol};

/// Characters that the path of a probe can have, but a URL can't.
const UNSAFE_IN_URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');
/// Highest limit of the latency, in seconds. A request ends after twice that time.
const MAX_SECONDS: i32 = 5;

/// Requests to a Service.
#[derive(Debug, Serialize)]
pub(super) struct Traffic {
    pub address: String,
    /// URL without a path, for scripts.
    pub base_url: String,
    pub request: Request,
    /// Number of the port in the pods.
    pod_port: i32,
    has_tls: bool,
    /// Whether a probe or the user has named the request. Otherwise, any answer of the application counts.
    is_known: bool,
    /// Whether clients find the pods through DNS, whose answers are cached.
    pub is_headless: bool,
    /// Time after which the workload itself considers a response too late.
    timeout_seconds: i32,
}

#[derive(Debug, Serialize)]
#[serde(tag = "protocol", rename_all = "lowercase")]
pub(super) enum Request {
    Http { url: String, path: String, is_http2: bool, headers: Vec<(String, String)> },
    Grpc { body: Option<String> },
    Tcp,
}

impl Traffic {
    /// Returns the request of the port's probe. A `path` replaces it, and means that the port speaks HTTP.
    pub(super) fn new(port: &Port<'_>, path: Option<&str>) -> Self {
        let (address, protocol, probe) = (port.address(), port.protocol(), port.probe());
        let (http, grpc) = (probe.and_then(|it| it.http_get.as_ref()), probe.and_then(|it| it.grpc.as_ref()));
        let base_url = format!("{}://{address}", if protocol == Protocol::Https { "https" } else { "http" });
        let request = match (protocol, path) {
            (Protocol::Tcp, None) => Request::Tcp,
            (Protocol::Grpc, None) => {
                let service = grpc.and_then(|probe| probe.service.as_deref()).filter(|name| !name.is_empty());
                Request::Grpc { body: service.map(|name| json!({"service": name}).to_string()) }
            }
            _ => {
                let path = path.or(http.and_then(|probe| probe.path.as_deref())).unwrap_or_default();
                let headers = http.into_iter().flat_map(|probe| probe.http_headers.iter().flatten());
                let path = format!("/{}", utf8_percent_encode(path.trim_start_matches('/'), UNSAFE_IN_URL));
                Request::Http {
                    url: format!("{base_url}{path}"),
                    path,
                    is_http2: protocol == Protocol::Http2,
                    headers: headers.map(|header| (header.name.clone(), header.value.clone())).collect(),
                }
            }
        };
        Self {
            has_tls: protocol == Protocol::Https || matches!(request, Request::Grpc { .. }) && port.seems_encrypted(),
            is_known: path.is_some() || http.is_some() || grpc.is_some(),
            is_headless: port.is_headless(),
            pod_port: port.target,
            timeout_seconds: probe.and_then(|probe| probe.timeout_seconds).unwrap_or(1).clamp(1, MAX_SECONDS),
            address,
            base_url,
            request,
        }
    }

    pub(super) const fn is_tcp(&self) -> bool {
        matches!(self.request, Request::Tcp)
    }

    /// Returns a sentence that lets the user check the choice.
    pub(super) fn describe(&self) -> String {
        let address = &self.address;
        match &self.request {
            Request::Http { url, .. } => format!("The load gets {url}. To change that, use --port and --path."),
            Request::Grpc { .. } => {
                format!("The load calls the gRPC health check of {address}. To change that, use --port.")
            }
            Request::Tcp => format!(
                "The load only connects to {address}. If that port speaks HTTP, use --path; otherwise, add send and expect to the load."
            ),
        }
    }
}
