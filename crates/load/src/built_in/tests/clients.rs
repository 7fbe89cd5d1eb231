//! Doses of clients that misbehave, as a server sees them.

use std::{
    collections::BTreeSet,
    io::{ErrorKind, Read},
    net::SocketAddr,
    sync::Barrier,
};

use super::*;
use crate::Delivery;
use soak_load_config::{Behavior, Dose};

/// Sends a dose to the server of a load, under a host name that doesn't resolve.
fn send(mut load: BuiltIn, behavior: Behavior, count: u32) -> Delivery {
    let address: SocketAddr = load.requests[0].url.trim_start_matches("http://").trim_end_matches('/').parse().unwrap();
    load.requests[0].url = "http://shop.invalid/report".into();
    load.requests[0].headers = vec![("x-token".into(), Text::Value("secret".into()))];
    crate::send_dose(&Dose { behavior, count, rate: 200, address, load }).unwrap()
}

fn wait_for_entries(log: &Log, count: usize) -> Vec<String> {
    for _ in 0..6_000 {
        if log.lock().unwrap().len() >= count {
            break;
        }
        thread::sleep(Duration::from_millis(10));
    }
    log.lock().unwrap().iter().map(|it| it.head.clone()).collect()
}

#[test]
fn aborting_clients_send_their_request_and_half_of_them_reset() {
    let (load, log) = listen(0, |mut stream, connection, log| {
        let mut bytes = Vec::new();
        let end = stream.read_to_end(&mut bytes).err().map(|error| error.kind());
        add(
            log,
            connection,
            format!("{} {}", end == Some(ErrorKind::ConnectionReset), String::from_utf8_lossy(&bytes)),
        );
    });
    assert_eq!(send(load, Behavior::Abort, 8).arrived, 8);
    let ends = wait_for_entries(&log, 8);
    assert_eq!(ends.iter().filter(|it| it.starts_with("true ")).count(), 4, "{ends:?}");
    let has_request =
        |end: &String| ["GET /report ", "host: shop.invalid", "x-token: secret"].iter().all(|it| end.contains(it));
    assert!(ends.iter().all(has_request), "{ends:?}");
}

#[test]
fn connecting_clients_send_no_byte() {
    let (load, log) = listen(0, |mut stream, connection, log| {
        add(log, connection, stream.read_to_end(&mut Vec::new()).unwrap().to_string());
    });
    assert_eq!(send(load, Behavior::ConnectAndClose, 5).arrived, 5);
    assert_eq!(wait_for_entries(&log, 5), ["0"; 5]);
}

#[test]
fn requests_of_burst_are_in_flight_together() {
    static ALL: Barrier = Barrier::new(20);
    let (load, log) = listen(0, |mut stream, connection, log| {
        let head = read_head(&stream).unwrap();
        ALL.wait();
        add(log, connection, head);
        stream.write_all(OK).unwrap();
    });
    assert_eq!(send(load, Behavior::Burst, 20).arrived, 20);
    assert_eq!(log.lock().unwrap().len(), 20);
}

#[test]
fn unknown_paths_differ_and_are_only_read() {
    let (mut load, log) = http1(0, |_| Some(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".into()));
    (load.requests[0].method, load.requests[0].body) = ("POST".into(), "order".into());
    assert_eq!(send(load, Behavior::UnknownPaths, 10).arrived, 10);
    let lines: BTreeSet<String> =
        wait_for_entries(&log, 10).iter().map(|it| it.lines().next().unwrap().into()).collect();
    assert!(lines.len() == 10 && lines.iter().all(|line| line.starts_with("GET /soak")), "{lines:?}");
}

#[test]
fn refused_dose_does_not_arrive() {
    // A socket that is bound without listening keeps the port from other tests.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let delivery = send(BuiltIn::get(format!("http://{}/", socket.local_addr().unwrap()), 0), Behavior::Abort, 3);
    assert!(delivery.arrived == 0 && delivery.error.as_ref().unwrap().contains("refused"), "{delivery:?}");
}

#[test]
fn only_response_of_application_shows_that_client_has_passed_proxy() {
    for behavior in [Behavior::Burst, Behavior::UnknownPaths] {
        let (application, _) = http1(0, |_| Some(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".into()));
        let (proxy, _) = http1(0, |_| Some(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n".into()));
        let deliveries = [application, proxy].map(|load| send(load, behavior, 4));
        assert_eq!(deliveries.map(|it| (it.arrived, it.responses)), [(4, 4), (4, 0)]);
    }
}
