//! Tests with a local HTTP server.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

use super::{body::MAX_BODY, *};

/// Starts a server that sends the same response on each connection. Returns its URL and the number of connections.
async fn server(answer: String) -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let count = Arc::new(AtomicUsize::new(0));
    let counter = count.clone();
    tokio::spawn(async move {
        while let Ok((mut connection, _)) = listener.accept().await {
            counter.fetch_add(1, Ordering::Relaxed);
            let mut request = vec![0; 4_096];
            let _ = connection.read(&mut request).await;
            let _ = connection.write_all(answer.as_bytes()).await;
        }
    });
    (url, count)
}

fn parsed(url: &str, method: &str) -> Request {
    Request::new(url, Some(method), [("x-cycle", "3")], None, None).unwrap()
}

#[tokio::test]
async fn response_contains_status_headers_and_body() {
    let (url, _) =
        server("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 10\r\nX-A: 1\r\nX-A: 2\r\n\r\n{\"ok\": no}".into())
            .await;
    let response = send(&parsed(&url, "GET"), &Networks::allow_all()).await.unwrap();
    assert_eq!(
        (&response["status"], &response["headers"]["x-a"], &response["json"]),
        (&json!(503), &json!("1, 2"), &Value::Null)
    );
    assert_eq!(response["body"], "{\"ok\": no}");
}

#[tokio::test]
async fn own_host_is_denied_by_address_and_by_name() {
    let (url, count) = server("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".into()).await;
    for url in [url.clone(), url.replace("127.0.0.1", "localhost")] {
        let end = send(&parsed(&url, "GET"), &Networks::default()).await.unwrap_err();
        assert_eq!(end.reason, "AddressForbidden", "{url}");
    }
    assert_eq!(count.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn redirect_to_other_origin_is_not_followed() {
    let (target, count) = server("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".into()).await;
    for location in [target.replace("127.0.0.1", "localhost"), target] {
        let (url, _) = server(format!("HTTP/1.1 302 Found\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n")).await;
        let response = send(&parsed(&url, "GET"), &Networks::allow_all()).await.unwrap();
        assert_eq!((&response["status"], count.load(Ordering::Relaxed)), (&json!(302), 0), "{location}");
    }
}

#[test]
fn redirect_may_add_tls_but_not_remove_it() {
    for (from, to, is_followed) in [
        ("https://shop/a", "https://shop:443/b", true),
        ("http://shop/", "https://shop/", true),
        ("https://shop/", "http://shop/", false),
        ("https://shop:8443/", "http://shop:8443/", false),
        ("http://shop/", "https://shop:8443/", false),
        ("http://shop/", "https://login/", false),
    ] {
        assert_eq!(has_same_server(&from.parse().unwrap(), &to.parse().unwrap()), is_followed, "{from} to {to}");
    }
}

#[tokio::test]
async fn endless_redirects_fail_request() {
    let (url, _) =
        server("HTTP/1.1 302 Found\r\nLocation: /\r\nConnection: close\r\nContent-Length: 0\r\n\r\n".into()).await;
    let failure = send(&parsed(&url, "GET"), &Networks::allow_all()).await.unwrap_err();
    assert!(failure.message.ends_with("more than 5 redirects"), "{failure:?}");
}

#[tokio::test]
async fn post_without_response_is_not_repeated() {
    let (url, count) = server(String::new()).await;
    let failure = send(&parsed(&url, "POST"), &Networks::allow_all()).await.unwrap_err();
    assert!(failure.transient, "{failure:?}");
    assert_eq!(count.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn large_body_is_truncated() {
    let body = "x".repeat(3 * MAX_BODY);
    let (url, _) = server(format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len())).await;
    let response = send(&parsed(&url, "GET"), &Networks::allow_all()).await.unwrap();
    assert_eq!(response["body"].as_str().unwrap().len(), MAX_BODY);
    assert_eq!(response["error"], "the body was truncated to 1 MiB");
}

#[tokio::test]
async fn proxy_gets_https_requests_except_those_for_its_exceptions() {
    let (proxy, connections) = server("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n".into()).await;
    let (direct, _) = server("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".into()).await;
    let secure = direct.replace("http:", "https:");
    for (url, exceptions, expected) in [(&direct, "", 0), (&secure, "127.0.0.0/8", 0), (&secure, ".svc", 1)] {
        let _ = send(&parsed(url, "GET"), &Networks::allow_all().with_proxy(&proxy, exceptions).unwrap()).await;
        assert_eq!(connections.load(Ordering::Relaxed), expected, "{url} without {exceptions}");
    }
}
