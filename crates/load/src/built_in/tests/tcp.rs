//! Requests over plain connections.

use std::io::Read;

use super::*;
use soak_load_config::Request;

/// Sends five requests to a server.
fn exchange(handle: fn(TcpStream), bytes: &str, expect: Option<&str>, is_hex: bool) -> Sent {
    let (load, _) = listen(5, move |stream, _, _| handle(stream));
    let url = load.requests[0].url.replace("http://", "").replace('/', "");
    let request =
        Request { url, body: bytes.into(), body_contains: expect.map(Into::into), ..load.requests[0].clone() };
    let protocol = Protocol::Tcp { is_hex };
    send(BuiltIn { requests: vec![request], protocol, timeout: Duration::from_secs(5), ..load }, 1)
}

/// Greets, and returns each byte in a separate packet.
fn echo(mut stream: TcpStream) {
    stream.set_nodelay(true).unwrap();
    _ = stream.write_all(b"HELLO\r\n");
    let mut byte = [0];
    while stream.read_exact(&mut byte).and_then(|()| stream.write_all(&byte)).is_ok() {
        thread::sleep(Duration::from_millis(2));
    }
}

#[test]
fn reply_can_follow_greeting_and_arrive_in_parts() {
    for (bytes, expect, is_hex) in [("PING\r\n", "PING", false), ("", "HELLO", false), ("00 ff 80", "0a00FF80", true)] {
        let sent = exchange(echo, bytes, Some(expect), is_hex);
        assert_eq!(sent.tally.successes(), 5, "{sent:?}");
    }
}

#[test]
fn wrong_missing_and_closed_replies_fail() {
    let hang: fn(TcpStream) = |mut stream| drop(stream.read_to_end(&mut Vec::new()));
    let cases = [
        (echo as fn(TcpStream), cause::UNEXPECTED_RESPONSE, r#"starts with "HELLO\r\n"#),
        (hang, cause::TIMEOUT, "no response"),
        (drop, cause::CONNECTION_CLOSED, ""),
    ];
    for (handle, cause, message) in cases {
        let sent = exchange(handle, "PING\r\n", Some("+PONG"), false);
        assert_eq!(sent.tally.causes.get(cause), Some(&5), "{sent:?}");
        assert!(sent.error.unwrap().contains(message));
    }
}
