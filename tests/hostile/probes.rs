//! Attacks on the listeners for metrics and probes.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kube::Config;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::timeout,
};

use soak_net::{
    cluster::client::connect_restricted,
    networks::Networks,
    request::{Request, bounded_client, send},
};
use soak_operator::telemetry::{Health, Metrics, server};

/// Time in which the kubelet of the chart's deployment expects an response.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the addresses for metrics and for probes.
async fn start() -> [SocketAddr; 2] {
    let listeners = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
    let addresses = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
    let [metrics, probes] = listeners;
    tokio::spawn(server::serve(metrics, server::metrics_router(Metrics::new("test")), std::future::pending()));
    let health = Health::new(Duration::from_hours(1));
    tokio::spawn(server::serve(probes, server::probe_router(health), std::future::pending()));
    addresses
}

async fn is_alive(address: SocketAddr) -> bool {
    let probe = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(b"GET /healthz HTTP/1.1\r\nHost: operator\r\nConnection: close\r\n\r\n").await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        std::io::Result::Ok(response.starts_with("HTTP/1.1 200"))
    };
    matches!(timeout(PROBE_TIMEOUT, probe).await, Ok(Ok(true)))
}

#[tokio::test]
async fn tenant_does_not_read_metrics_through_operator() {
    let [metrics, _] = start().await;
    let (server, networks) = (format!("http://{metrics}"), Networks::allow_all());
    let url = format!("{server}/metrics");
    let request = Request::new(&url, None, [("Soak-Tenant-Request", "")], None, None).unwrap();
    assert_eq!(send(&request, &networks).await.unwrap()["status"], 403);
    let store = bounded_client(PROBE_TIMEOUT, &networks).unwrap();
    assert_eq!(store.get(&url).send().await.unwrap().status(), 403);
    let api_server = connect_restricted(&Config::new(server.parse().unwrap()), &networks).unwrap();
    let response = api_server.request_text(http::Request::get("/metrics").body(Vec::new()).unwrap()).await;
    assert!(matches!(&response, Err(kube::Error::Api(status)) if status.code == 403), "{response:?}");
    assert_eq!(reqwest::get(&url).await.unwrap().status(), 200, "Prometheus reads them");
}

#[tokio::test]
async fn idle_connections_do_not_block_probes() {
    let [metrics, probes] = start().await;
    let mut idle = Vec::new();
    for address in [metrics, probes] {
        for _ in 0..200 {
            idle.push(TcpStream::connect(address).await.unwrap());
        }
    }
    for _ in 0..5 {
        assert!(is_alive(probes).await, "the kubelet would restart the operator");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flood_of_connections_does_not_block_probes() {
    let [_, probes] = start().await;
    let opened = Arc::new(AtomicUsize::new(0));
    let count = opened.clone();
    let flood = tokio::spawn(async move {
        let mut open = VecDeque::new();
        loop {
            open.push_back(TcpStream::connect(probes).await);
            count.fetch_add(1, Ordering::Relaxed);
            if open.len() > 500 {
                open.pop_front();
            }
        }
    });
    let (mut probes_sent, mut failed) = (0, 0);
    while opened.load(Ordering::Relaxed) < 2_000 || probes_sent < 20 {
        probes_sent += 1;
        failed += usize::from(!is_alive(probes).await);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    flood.abort();
    // The kubelet restarts a container after three failures in a row.
    assert!(failed * 10 <= probes_sent, "{failed} of {probes_sent} probes failed");
}
