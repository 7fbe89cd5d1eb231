//! Proxy between the operator and the API server. It terminates TLS, injects the faults of the script, and records all requests.

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc, time::Duration};

use anyhow::Result;
use http::{HeaderMap, Method, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, combinators::BoxBody};
use hyper::{
    body::{Bytes, Incoming},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
};

use crate::{
    api::ApiClient,
    history::Request,
    names,
    process::Process,
    script::WriteFault,
    state::SessionState,
    stream::{self, Body},
    tls::Identity,
};

/// Time limit for requests to the API server, except for watches.
const UPSTREAM_LIMIT: Duration = Duration::from_mins(1);

/// Proxy of one operator.
pub struct Proxy {
    /// Server to which the proxy forwards requests.
    pub server: ApiClient,
    /// Operator that uses the proxy.
    pub process: Arc<Process>,
    /// State of the session.
    pub state: Arc<SessionState>,
}

/// Error that makes hyper close the connection without a response.
#[derive(Debug)]
struct CloseConnection;

impl std::fmt::Display for CloseConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the script closes the connection")
    }
}

impl std::error::Error for CloseConnection {}

/// Request with its complete body.
struct ReceivedRequest {
    method: Method,
    path: String,
    query: String,
    headers: HeaderMap,
    body: Bytes,
    process_id: String,
}

/// Opens a port on the loopback interface.
pub async fn listen() -> Result<(TcpListener, SocketAddr)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}

impl Proxy {
    /// Accepts connections until the task is aborted. Uses TLS if there is an identity.
    pub async fn serve(self: Arc<Self>, listener: TcpListener, identity: Option<Identity>) {
        let mut connections = tokio::task::JoinSet::new();
        while let Ok((connection, _)) = listener.accept().await {
            let (this, identity) = (self.clone(), identity.clone());
            // Remove finished tasks.
            while connections.try_join_next().is_some() {}
            connections.spawn(async move {
                match identity {
                    Some(identity) => {
                        let Ok(connection) = identity.acceptor.accept(connection).await else { return };
                        this.connection(connection).await;
                    }
                    None => this.connection(connection).await,
                }
            });
        }
    }

    async fn connection(self: Arc<Self>, connection: impl AsyncRead + AsyncWrite + Unpin) {
        // Requests can arrive after the operator was restarted, so remember which process opened the connection.
        let process_id = self.process.id();
        let service = service_fn(|request| self.clone().handle(request, process_id.clone()));
        let _ = http1::Builder::new().serve_connection(TokioIo::new(connection), service).await;
    }

    async fn handle(
        self: Arc<Self>,
        request: hyper::Request<Incoming>,
        process_id: String,
    ) -> Result<Response<Body>, CloseConnection> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await.map_err(|_| CloseConnection)?.to_bytes();
        let received = ReceivedRequest {
            method: parts.method,
            path: parts.uri.path().to_owned(),
            query: parts.uri.query().unwrap_or_default().to_owned(),
            headers: parts.headers,
            body,
            process_id,
        };
        if self.state.is_cut() {
            return Err(CloseConnection);
        }
        if names::is_write(received.method.as_str(), &received.path, &received.query) {
            // In a separate task, the write is recorded even if the operator closes the connection.
            return tokio::spawn(self.write(received)).await.unwrap_or(Err(CloseConnection));
        }
        self.read(received).await
    }

    async fn read(self: Arc<Self>, received: ReceivedRequest) -> Result<Response<Body>, CloseConnection> {
        let mut record = self.record(&received, Value::Null, None);
        let is_watch = received.query.contains("watch=true") || received.query.contains("watch=1");
        if let Some(version) = self.state.stale_version(self.process.starts(), &received.path, received.method.as_str())
            && let Some(response) =
                stream::stale_response(&self.server, &self.state, &received.path, &received.query, version).await
        {
            self.state.count("stale");
            record.fault = Some("stale".into());
            (record.code, record.received_code) = (200, 200);
            self.state.recorder.request(record);
            return Ok(response);
        }
        let Ok(upstream) = self.forward(&received, is_watch).await else {
            self.state.recorder.request(record);
            return Err(CloseConnection);
        };
        let code = upstream.status();
        (record.code, record.received_code) = (code.as_u16(), code.as_u16());
        self.state.recorder.request(record);
        let kind = upstream.headers().get(header::CONTENT_TYPE).cloned();
        let mut response = Response::builder().status(code);
        if let Some(kind) = kind {
            response = response.header(header::CONTENT_TYPE, kind);
        }
        let body = stream::forward(upstream, self.state.clone(), is_watch && code.is_success());
        response.body(body).map_err(|_| CloseConnection)
    }

    async fn write(self: Arc<Self>, received: ReceivedRequest) -> Result<Response<Body>, CloseConnection> {
        let body: Value = serde_json::from_slice(&received.body)
            .or_else(|_| serde_yaml_ng::from_slice(&received.body))
            .unwrap_or_default();
        let key = names::write_key(received.method.as_str(), &received.path, &body);
        if self.state.is_revert_denied(&received.path, &body) {
            self.state.count("Denied");
            let denied =
                Request { fault: Some("Denied".into()), received_code: 403, ..self.record(&received, body, Some(key)) };
            self.state.recorder.request(denied);
            return Ok(error_response(403));
        }
        let fault = self.state.next_write_fault(&key, &received.method, &received.path);
        let mut record = self.record(&received, body, Some(key));
        record.fault = fault.as_ref().map(|fault| format!("{fault:?}"));
        match &fault {
            Some(WriteFault::KillBefore) => {
                self.process.kill();
                self.state.recorder.request(record);
                return Err(CloseConnection);
            }
            Some(WriteFault::Reset) => {
                self.state.recorder.request(record);
                return Err(CloseConnection);
            }
            Some(WriteFault::Refuse(code)) => {
                record.received_code = *code;
                self.state.recorder.request(record);
                return Ok(error_response(*code));
            }
            Some(WriteFault::Delay(milliseconds)) => tokio::time::sleep(Duration::from_millis(*milliseconds)).await,
            Some(WriteFault::Squat) => self.squat(&received, &record.body).await,
            _ => {}
        }
        let Ok(upstream) = self.forward(&received, false).await else {
            self.state.recorder.request(record);
            return Err(CloseConnection);
        };
        let code = upstream.status();
        record.code = code.as_u16();
        let Ok(bytes) = upstream.bytes().await else {
            self.state.recorder.request(record);
            return Err(CloseConnection);
        };
        record.response = serde_json::from_slice(&bytes).unwrap_or_default();
        record.received_code = record.code;
        if record.is_injection_status() && record.is_committed() {
            self.state.track_injection(&record.body["status"]);
        }
        let response = match fault {
            Some(WriteFault::Down(milliseconds)) => {
                self.state.stay_down(Duration::from_millis(milliseconds));
                self.process.kill();
                record.received_code = 0;
                Err(CloseConnection)
            }
            Some(WriteFault::KillAfter) => {
                self.process.kill();
                record.received_code = 0;
                Err(CloseConnection)
            }
            Some(WriteFault::CommitAndReset) => {
                record.received_code = 0;
                Err(CloseConnection)
            }
            Some(WriteFault::CommitAndRefuse(code)) => {
                record.received_code = code;
                Ok(error_response(code))
            }
            Some(WriteFault::Pause(seconds)) => {
                self.state.outage(Duration::from_secs(seconds));
                self.process.signal("-STOP");
                let process = self.process.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_secs(seconds)).await;
                    process.signal("-CONT");
                });
                Ok(json_response(code, bytes))
            }
            _ => Ok(json_response(code, bytes)),
        };
        self.state.recorder.request(record);
        response
    }

    fn record(&self, received: &ReceivedRequest, body: Value, key: Option<String>) -> Request {
        Request {
            at: self.state.recorder.now(),
            process: received.process_id.clone(),
            method: received.method.to_string(),
            path: received.path.clone(),
            query: received.query.clone(),
            user: received.headers.get("impersonate-user").and_then(|user| user.to_str().ok()).map(str::to_owned),
            body,
            key,
            fault: None,
            code: 0,
            response: Value::Null,
            received_code: 0,
        }
    }

    async fn forward(&self, received: &ReceivedRequest, is_watch: bool) -> reqwest::Result<reqwest::Response> {
        let query = if received.query.is_empty() { String::new() } else { format!("?{}", received.query) };
        let mut request = self.server.request(received.method.clone(), &format!("{}{query}", received.path));
        if !is_watch && !received.query.contains("follow=true") {
            request = request.timeout(UPSTREAM_LIMIT);
        }
        for (name, value) in &received.headers {
            let passes = name == header::CONTENT_TYPE || name == header::ACCEPT || name == header::USER_AGENT;
            if passes || name.as_str().starts_with("impersonate-") {
                request = request.header(name, value);
            }
        }
        request.body(received.body.clone()).send().await
    }

    /// Creates the same object as the operator is about to create, but with another owner.
    async fn squat(&self, received: &ReceivedRequest, body: &Value) {
        let mut foreign = body.clone();
        let metadata = &mut foreign["metadata"];
        metadata["ownerReferences"] = json!([]);
        metadata["labels"]["faults.soak.dev/squatter"] = json!("true");
        for label in ["soak.dev/run-uid", "soak.dev/injection-uid"] {
            if metadata["labels"][label].is_string() {
                metadata["labels"][label] = json!("00000000-0000-0000-0000-000000000000");
            }
        }
        // No other client would remove the finalizer.
        metadata["finalizers"] = json!([]);
        metadata["annotations"]["soak.dev/created-by-run"] = json!("00000000-0000-0000-0000-000000000000");
        let _ = self.server.call(Method::POST, &received.path, Some(&foreign)).await;
    }
}

fn json_response(code: StatusCode, bytes: Bytes) -> Response<Body> {
    let mut response = Response::new(full(bytes));
    *response.status_mut() = code;
    response.headers_mut().insert(header::CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
    response
}

/// Returns an error response like those of the API server.
fn error_response(code: u16) -> Response<Body> {
    let reason = match code {
        403 => "Forbidden",
        409 => "Conflict",
        429 => "TooManyRequests",
        503 => "ServiceUnavailable",
        504 => "Timeout",
        _ => "InternalError",
    };
    let message = if code == 403 {
        "admission webhook \"faults.soak.dev\" denied the request: not now"
    } else {
        "error from the fault proxy"
    };
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": message, "reason": reason, "code": code,
    });
    let mut response = json_response(StatusCode::from_u16(code).unwrap_or_default(), status.to_string().into());
    if code == 429 {
        response.headers_mut().insert(header::RETRY_AFTER, http::HeaderValue::from_static("1"));
    }
    response
}

fn full(bytes: impl Into<Bytes>) -> Body {
    BoxBody::new(Full::new(bytes.into()).map_err(|never: Infallible| -> io::Error { match never {} }))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
        time::timeout,
    };

    use super::*;
    use crate::{process::LaunchOptions, script::Script};

    #[tokio::test]
    async fn write_is_recorded_if_operator_exits_before_response() {
        let (upstream, address) = listen().await.unwrap();
        let empty = PathBuf::new;
        let launch = LaunchOptions {
            program: empty(),
            kubeconfig: empty(),
            arguments: Vec::new(),
            disabled_guard: None,
            directory: empty(),
        };
        let state = Arc::new(SessionState::new(Script::default()).0);
        let proxy = Proxy {
            server: ApiClient::plain(&format!("http://{address}")).unwrap(),
            process: Arc::new(Process::new(0, launch)),
            state: state.clone(),
        };
        let (listener, address) = listen().await.unwrap();
        let serving = tokio::spawn(Arc::new(proxy).serve(listener, None));

        let mut operator = TcpStream::connect(address).await.unwrap();
        operator.write_all(b"POST /proxies/db HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\n{}").await.unwrap();
        let (mut sent, _) = upstream.accept().await.unwrap();
        assert!(sent.read(&mut [0; 1_024]).await.unwrap() > 0);
        drop(operator);
        // Let the proxy notice the closed connection before the response arrives.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        let _ = sent.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}").await;

        let recorded = async {
            while state.recorder.with(|history| history.requests.is_empty()) {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_secs(5), recorded).await.expect("the write is not in the history");
        assert_eq!(state.recorder.with(|history| history.requests[0].code), 200);
        serving.abort();
    }
}
