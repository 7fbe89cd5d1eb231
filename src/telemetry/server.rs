//! HTTP servers for `/metrics` and for the probes `/healthz` and `/readyz`.
//!
//! The ports can be open to the whole cluster network, so the number of connections, the time to read a request, the
//! lifetime of a connection and the number of concurrent renderings are limited. If a client opens too many
//! connections, the server closes the oldest ones, so that the client can't lock out the kubelet.

use std::{collections::VecDeque, future::Future, sync::Arc, time::Duration};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
    task::{AbortHandle, JoinSet},
    time::timeout,
};

use super::{
    health::{Health, Report},
    metrics::{CONTENT_TYPE, Metrics},
};
use soak_net::networks::TENANT_HEADER;

const MAX_CONNECTIONS: usize = 64;
const HEADER_READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum lifetime of a connection. Prometheus reconnects between two requests.
const CONNECTION_LIFETIME: Duration = Duration::from_mins(1);
/// Time for a running request to finish after the end of the connection's lifetime or the start of the shutdown.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
/// Delay after a failed accept, for example because too many files are open.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Serves requests until `shutdown` completes. Running requests then have five seconds to finish.
pub async fn serve(listener: TcpListener, router: Router, shutdown: impl Future<Output = ()> + Send) {
    let (stop, stopped) = watch::channel(());
    let mut connections = JoinSet::new();
    let mut open: VecDeque<AbortHandle> = VecDeque::new();
    let mut shutdown = std::pin::pin!(shutdown);
    loop {
        while connections.try_join_next().is_some() {}
        let accepted = tokio::select! {
            () = &mut shutdown => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, _)) => {
                open.retain(|connection| !connection.is_finished());
                if open.len() >= MAX_CONNECTIONS
                    && let Some(oldest) = open.pop_front()
                {
                    oldest.abort();
                }
                open.push_back(connections.spawn(serve_connection(stream, router.clone(), stopped.clone())));
                // Responds to a probe before further connections can close this one.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                tracing::warn!(%error, "failed to accept a connection");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
    drop(listener);
    drop(stop);
    // Connections that exceed their grace period are aborted with the `JoinSet`.
    let _ = timeout(GRACE_PERIOD * 2, async { while connections.join_next().await.is_some() {} }).await;
}

async fn serve_connection(stream: TcpStream, router: Router, mut stopped: watch::Receiver<()>) {
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEADER_READ_TIMEOUT).max_buf_size(16 * 1024);
    let served = builder.serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
    let mut served = std::pin::pin!(served);
    // Errors such as a reset or a malformed request are caused by the client.
    tokio::select! {
        _ = served.as_mut() => return,
        _ = stopped.changed() => {}
        () = tokio::time::sleep(CONNECTION_LIFETIME) => {}
    }
    served.as_mut().graceful_shutdown();
    let _ = timeout(GRACE_PERIOD, served).await;
}

/// Returns the routes of the listener for metrics.
pub fn metrics_router(metrics: Metrics) -> Router {
    Router::new().route("/metrics", get(render)).with_state((metrics, Arc::new(Semaphore::new(1))))
}

/// Returns the routes of the listener for probes.
pub fn probe_router(health: Health) -> Router {
    Router::new()
        .route("/healthz", get(async |State(health): State<Health>| probe(health.liveness())))
        .route("/readyz", get(async |State(health): State<Health>| probe(health.readiness())))
        .with_state(health)
}

fn probe(report: Report) -> Response {
    let status = if report.passed { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, [(header::CACHE_CONTROL, "no-store")], report.body).into_response()
}

async fn render(State((metrics, rendering)): State<(Metrics, Arc<Semaphore>)>, headers: HeaderMap) -> Response {
    // The operator's own requests pass NetworkPolicies, so they must not reach this server for any address or name that
    // a user chooses.
    if headers.contains_key(TENANT_HEADER) {
        return StatusCode::FORBIDDEN.into_response();
    }
    let Ok(one) = rendering.acquire_owned().await else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    // A response can have several megabytes, which would block a thread that also runs reconciles.
    let rendered = tokio::task::spawn_blocking(move || {
        // A client that disconnects doesn't end the rendering, so the permit must not depend on the connection.
        let _one = one;
        metrics.render()
    });
    match rendered.await {
        Ok(Ok(text)) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Ok(Err(error)) => render_error(&error),
        Err(error) => render_error(&error),
    }
}

fn render_error(error: &dyn std::error::Error) -> Response {
    tracing::error!(%error, "failed to render the metrics");
    StatusCode::INTERNAL_SERVER_ERROR.into_response()
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, time::Instant};

    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        sync::oneshot,
        task::JoinHandle,
    };

    use super::*;

    struct Server {
        address: SocketAddr,
        health: Health,
        stop: oneshot::Sender<()>,
        task: JoinHandle<()>,
    }

    async fn start(health: Health) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("binds");
        let address = listener.local_addr().expect("address");
        let (stop, stopped) = oneshot::channel::<()>();
        let shutdown = async {
            let _ = stopped.await;
        };
        let router = metrics_router(Metrics::new("9")).merge(probe_router(health.clone()));
        let task = tokio::spawn(serve(listener, router, shutdown));
        Server { address, health, stop, task }
    }

    async fn send_request(server: &Server, method: &str, path: &str) -> (u16, String, String) {
        let mut stream = TcpStream::connect(server.address).await.expect("connects");
        let request = format!("{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("writes");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("reads");
        let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
        let status = head.split(' ').nth(1).expect("a status").parse().expect("a number");
        (status, head.to_lowercase(), body.to_owned())
    }

    #[tokio::test]
    async fn metrics_response_has_content_type() {
        let server = start(Health::new(Duration::from_mins(1))).await;
        let (status, head, body) = send_request(&server, "GET", "/metrics").await;
        assert_eq!(status, 200);
        assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
        assert!(body.contains("soak_build_info{version=\"9\"} 1"), "{body}");
        let (status, _, body) = send_request(&server, "HEAD", "/metrics").await;
        assert_eq!((status, body.as_str()), (200, ""));
    }

    #[tokio::test]
    async fn writes_and_unknown_paths_are_rejected() {
        let server = start(Health::new(Duration::from_mins(1))).await;
        for method in ["POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE"] {
            assert_eq!(send_request(&server, method, "/metrics").await.0, 405, "{method}");
        }
        assert_eq!(send_request(&server, "GET", "/debug/pprof").await.0, 404);
    }

    #[tokio::test]
    async fn probes_follow_health() {
        let server = start(Health::new(Duration::from_millis(0))).await;
        tokio::time::sleep(Duration::from_millis(5)).await;
        assert_eq!(send_request(&server, "GET", "/healthz").await.0, 503);
        server.health.register("watches");
        let (status, _, body) = send_request(&server, "GET", "/readyz?verbose").await;
        assert_eq!(status, 503);
        assert!(body.contains("[-]watches failed"), "{body}");
        server.health.set_ready("watches", true);
        assert_eq!(send_request(&server, "GET", "/readyz").await.0, 200);
    }

    #[tokio::test(start_paused = true)]
    async fn client_with_incomplete_header_is_disconnected() {
        let server = start(Health::new(Duration::from_mins(1))).await;
        let mut stream = TcpStream::connect(server.address).await.expect("connects");
        stream.write_all(b"GET /metrics HTTP/1.1\r\nHost:").await.expect("writes");
        let mut rest = Vec::new();
        let ended = timeout(HEADER_READ_TIMEOUT * 2, stream.read_to_end(&mut rest)).await;
        assert!(ended.is_ok(), "the connection is open after twice the timeout");
    }

    #[tokio::test]
    async fn shutdown_closes_idle_connections_and_port() {
        let server = start(Health::new(Duration::from_mins(1))).await;
        let mut idle = TcpStream::connect(server.address).await.expect("connects");
        idle.write_all(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n").await.expect("writes");
        let mut first = [0; 12];
        idle.read_exact(&mut first).await.expect("an answer");
        let begun = Instant::now();
        server.stop.send(()).expect("the server runs");
        server.task.await.expect("ends");
        assert!(begun.elapsed() < GRACE_PERIOD, "an idle connection delays the shutdown");
        assert!(TcpStream::connect(server.address).await.is_err());
    }
}
