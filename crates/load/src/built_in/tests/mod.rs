//! Tests of the built-in generator against servers on loopback.

mod clients;
mod content;
mod credentials;
mod grpc;
mod grpc_libraries;
mod observer;
mod tcp;
mod writes;

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    rc::Rc,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use flate2::{Compression, write::GzEncoder};

use soak_analysis::load::{Tally, cause};
use soak_load_config::{BuiltIn, Config, Generator, Protocol, Text};

const OK: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

/// Request that a server has read.
#[derive(Clone)]
struct Received {
    /// Number of the connection, starting at 0.
    connection: usize,
    /// Number among all requests, starting at 1.
    number: usize,
    head: String,
}

type Log = Arc<Mutex<Vec<Received>>>;

fn add(log: &Log, connection: usize, head: String) -> Received {
    let mut log = log.lock().unwrap();
    let number = log.len() + 1;
    log.push_mut(Received { connection, number, head }).clone()
}

/// Starts a server that handles each connection in a thread. Returns a load for it.
fn listen(rate: u32, handle: impl Fn(TcpStream, usize, &Log) + Copy + Send + 'static) -> (BuiltIn, Log) {
    let (listener, log) = (TcpListener::bind("127.0.0.1:0").unwrap(), Log::default());
    let (url, shared) = (format!("http://{}/", listener.local_addr().unwrap()), log.clone());
    thread::spawn(move || {
        for (connection, stream) in listener.incoming().flatten().enumerate() {
            let log = shared.clone();
            thread::spawn(move || handle(stream, connection, &log));
        }
    });
    (BuiltIn::get(url, rate), log)
}

fn read_head(stream: &TcpStream) -> Option<String> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    lines.reduce(|head, line| format!("{head}\n{line}"))
}

/// Starts a server for HTTP/1.1. Without a response, it closes the connection.
fn http1(rate: u32, respond: fn(&Received) -> Option<Vec<u8>>) -> (BuiltIn, Log) {
    listen(rate, move |mut stream, connection, log| {
        while let Some(response) = read_head(&stream).and_then(|head| respond(&add(log, connection, head))) {
            let _ = stream.write_all(&response);
        }
    })
}

#[derive(Clone, Copy)]
enum Http2Server {
    /// Sends a graceful GOAWAY after three requests of a connection.
    GoesAway,
    ResetsEachFifth,
    /// Allows two streams, and takes 200 ms for each.
    TwoStreams,
}

fn http2(rate: u32, kind: Http2Server) -> (BuiltIn, Log) {
    let (http, log) = listen(rate, move |stream, connection, log| {
        stream.set_nonblocking(true).unwrap();
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let limit = if matches!(kind, Http2Server::TwoStreams) { 2 } else { 100 };
            let stream = tokio::net::TcpStream::from_std(stream).unwrap();
            let handshake = h2::server::Builder::new().max_concurrent_streams(limit).handshake::<_, &[u8]>(stream);
            let (Ok(mut server), mut answered) = (handshake.await, 0) else { return };
            while let Some(Ok((request, mut response))) = server.accept().await {
                let Received { number, .. } = add(log, connection, request.uri().to_string());
                answered += 1;
                match kind {
                    Http2Server::GoesAway if answered == 3 => server.graceful_shutdown(),
                    Http2Server::ResetsEachFifth if number % 5 == 0 => response.send_reset(h2::Reason::INTERNAL_ERROR),
                    _ => {}
                }
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_millis(if limit == 2 { 200 } else { 0 })).await;
                    let _ = response.send_response(http::Response::new(()), true);
                });
            }
        });
    });
    (BuiltIn { protocol: Protocol::Http2, ..http }, log)
}

#[derive(Debug, Default)]
struct Sent {
    tally: Tally,
    dropped: u64,
    resent: u64,
    error: Option<String>,
}

fn run(config: &Config) -> Sent {
    let sent = Rc::new(RefCell::new(Sent::default()));
    let sum = sent.clone();
    crate::run(config, move |tick| {
        let sum = &mut *sum.borrow_mut();
        sum.tally.merge(&tick.total());
        (sum.dropped, sum.resent) = (sum.dropped + tick.dropped, sum.resent + tick.resent);
        sum.error = sum.error.take().or_else(|| tick.error.clone());
    });
    sent.take()
}

fn send(http: BuiltIn, seconds: u64) -> Sent {
    run(&Config::new(Generator::BuiltIn(Box::new(http)), Some(Duration::from_secs(seconds))))
}

fn keeping_connections(http: BuiltIn) -> BuiltIn {
    BuiltIn { connection_lifetime: Duration::from_hours(1), ..http }
}

#[test]
fn aborted_requests_fail() {
    let (http, log) = http1(100, |request| (request.number % 5 != 0).then(|| OK.into()));
    let Sent { tally, resent, .. } = send(http, 2);
    let received = log.lock().unwrap().len() as u64;
    assert_eq!((tally.requests, tally.requests + resent), (200, received));
    assert!(tally.causes[cause::CONNECTION_CLOSED] + resent == received / 5 && resent <= 7, "{resent} {tally:?}");
}

#[test]
fn request_that_idle_connection_has_not_read_is_sent_again_only_if_idempotent() {
    for (method, failures) in [("GET", 0), ("POST", 1)] {
        let (mut http, _) = listen(5, |mut stream, connection, _| {
            while read_head(&stream).is_some() {
                stream.write_all(OK).unwrap();
                if connection == 0 {
                    // The next request crosses the closing of the connection.
                    return drop(stream.peek(&mut [0]));
                }
            }
        });
        http.requests[0].method = method.into();
        let Sent { tally, resent, .. } = send(keeping_connections(http), 2);
        assert_eq!((tally.requests, tally.failures, resent), (10, failures, 1 - failures), "{method}");
    }
}

#[test]
fn no_connection_carries_most_requests_unless_lifetime_is_long() {
    let busiest = |(http, log): (BuiltIn, Log)| {
        assert_eq!(send(http, 3).tally.successes(), 300);
        let mut counts = BTreeMap::<usize, u32>::new();
        log.lock().unwrap().iter().for_each(|request| *counts.entry(request.connection).or_default() += 1);
        counts.into_values().max().unwrap()
    };
    let server = || http1(100, |_| Some(OK.into()));
    assert!(busiest(server()) < 100);
    assert!(busiest(http2(100, Http2Server::TwoStreams)) < 100);
    let (http, log) = server();
    assert_eq!(busiest((BuiltIn { max_in_flight: 1, ..keeping_connections(http) }, log)), 300);
}

#[test]
fn server_without_keep_alive_gets_no_unused_connection() {
    let (http, log) = listen(20, |mut stream, connection, log| {
        add(log, connection, String::new());
        read_head(&stream);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    });
    assert_eq!((send(http, 1).tally.successes(), log.lock().unwrap().len()), (20, 20));
}

#[test]
fn http2_fails_only_requests_that_server_has_failed() {
    for (kind, failures) in
        [(Http2Server::GoesAway, 0), (Http2Server::ResetsEachFifth, 20), (Http2Server::TwoStreams, 0)]
    {
        let (mut http, log) = http2(50, kind);
        http.requests[0].method = "POST".into();
        http.requests[0].headers.push(("Host".into(), Text::Value("shop.test".into())));
        let sent = send(BuiltIn { timeout: Duration::from_secs(5), ..keeping_connections(http) }, 2);
        assert_eq!((sent.tally.requests, sent.tally.failures), (100, failures), "{sent:?}");
        let log = log.lock().unwrap();
        assert_eq!((log.len(), log[0].head.as_str()), (100, "http://shop.test/"));
    }
}

#[test]
fn requests_that_hang_until_stop_are_timeouts() {
    let (http, _) = listen(10, |stream, _, _| while read_head(&stream).is_some() {});
    let http = BuiltIn { timeout: Duration::from_mins(5), ..http };
    let deadline_file = std::env::temp_dir().join(format!("soak-deadline-{}", std::process::id()));
    // The worker reads the deadline at its start, and after five seconds.
    std::fs::write(&deadline_file, (crate::recorder::milliseconds_since_1970() / 1_000 + 4).to_string()).unwrap();
    let config = Config::new(Generator::BuiltIn(Box::new(http)), None);
    let Sent { tally, dropped, .. } = run(&Config { deadline_file: Some(deadline_file.clone()), ..config });
    std::fs::remove_file(deadline_file).unwrap();
    assert!(tally.requests > 0 && dropped == 0, "{dropped} {tally:?}");
    assert_eq!(tally.causes[cause::TIMEOUT], tally.requests);
}

#[test]
fn body_is_decoded_or_its_encoding_is_named() {
    fn respond(request: &Received) -> Option<Vec<u8>> {
        let mut body = GzEncoder::new(Vec::new(), Compression::best());
        body.write_all("hello items ".repeat(100).as_bytes()).ok()?;
        let (body, encoding) = (body.finish().ok()?, if request.head.contains("/br") { "br" } else { "gzip" });
        let head = format!("HTTP/1.1 200 OK\r\nContent-Encoding: {encoding}\r\nContent-Length: {}\r\n\r\n", body.len());
        Some([head.into_bytes(), body].concat())
    }
    for (path, text, error) in
        [("", "items hello items", ""), ("", "absent", "lacks"), ("br", "items hello items", "encoding br")]
    {
        let (mut http, _) = http1(2, respond);
        http.requests[0].url.push_str(path);
        http.requests[0].body_contains = Some(text.into());
        let sent = send(http, 1);
        assert_eq!(sent.tally.failures, if error.is_empty() { 0 } else { 2 });
        assert!(sent.error.unwrap_or_default().contains(error));
    }
}

#[test]
fn empty_post_has_length_and_unlisted_redirect_is_counted() {
    for (expected_status, redirects) in [(vec![], 2), (vec![302], 0)] {
        let (mut http, log) = http1(2, |_| Some(b"HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n".into()));
        (http.requests[0].method, http.requests[0].expected_status) = ("POST".into(), expected_status);
        let Sent { tally, .. } = send(http, 1);
        assert_eq!((tally.successes(), tally.redirects), (2, redirects));
        assert!(log.lock().unwrap()[0].head.contains("content-length: 0"));
    }
}

#[test]
fn allowed_client_error_is_counted_but_rate_limit_and_server_error_fail() {
    let send_all = |(mut http, _): (BuiltIn, _)| {
        http.requests[0].allows_client_errors = true;
        let Sent { tally, .. } = send(http, 1);
        (tally.client_errors, tally.denied, tally.failures)
    };
    assert_eq!(send_all(http1(2, |_| Some(b"HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n".into()))), (2, 0, 0));
    assert_eq!(send_all(http1(2, |_| Some(b"HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n".into()))), (2, 2, 0));
    assert_eq!(send_all(http1(2, |_| Some(b"HTTP/1.1 429 No\r\nContent-Length: 0\r\n\r\n".into()))), (0, 0, 2));
    assert_eq!(send_all(http1(2, |_| Some(b"HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n".into()))), (0, 0, 2));
}

#[test]
fn requests_start_when_proxy_listens() {
    // A socket that is bound but doesn't listen refuses connections, and keeps its port.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let http = BuiltIn::get(format!("http://{}/", socket.local_addr().unwrap()), 10);
    thread::spawn(move || {
        thread::sleep(Duration::from_secs(2));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
        let listener = runtime.block_on(async { socket.listen(64).unwrap().into_std().unwrap() });
        listener.set_nonblocking(false).unwrap();
        for mut stream in listener.incoming().flatten() {
            read_head(&stream);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        }
    });
    let config = Config::new(Generator::BuiltIn(Box::new(http)), Some(Duration::from_secs(1)));
    assert_eq!(run(&Config { waits_for_connection: true, ..config }).tally.successes(), 10);
}
