//! Streamed responses: logs, and watches with faults of their events.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use http::{Method, Response, header};
use http_body_util::combinators::BoxBody;
use hyper::body::{Bytes, Frame};
use serde_json::{Value, json};
use tokio::{
    sync::mpsc::{self, Sender},
    time::Instant,
};

use crate::{
    api::{ApiClient, LineBuffer},
    names,
    script::EventFault,
    state::SessionState,
};

/// Body of a response.
pub type Body = BoxBody<Bytes, io::Error>;

type FrameResult = Result<Frame<Bytes>, io::Error>;

/// Body whose frames come from a channel.
struct Channel(mpsc::Receiver<FrameResult>);

impl hyper::body::Body for Channel {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<FrameResult>> {
        self.0.poll_recv(context)
    }
}

/// How long watches send no events after a stale list.
pub const STALE_TIME: Duration = Duration::from_secs(3);

/// Maximum duration of a watch after the proxy has dropped an event.
const INCOMPLETE_WATCH_LIMIT: Duration = Duration::from_secs(5);
const FOREVER: Duration = Duration::from_hours(1);

/// Forwards a response of the API server in chunks.
pub fn forward(upstream: reqwest::Response, state: Arc<SessionState>, is_watch: bool) -> Body {
    let (sender, receiver) = mpsc::channel(16);
    tokio::spawn(async move {
        copy(upstream, &sender, &state, is_watch).await;
    });
    BoxBody::new(Channel(receiver))
}

async fn copy(mut upstream: reqwest::Response, sender: &Sender<FrameResult>, state: &SessionState, is_watch: bool) {
    let mut lines = LineBuffer::default();
    let mut dropped = 0;
    // An incomplete watch ends at this time, even without further events.
    let mut end = Instant::now() + FOREVER;
    loop {
        let chunk = tokio::select! {
            chunk = upstream.chunk() => chunk.ok(),
            () = tokio::time::sleep_until(end) => {
                let _ = send(sender, expired()).await;
                return;
            }
            () = state.wait_until_cut() => None,
            () = sender.closed() => return,
        };
        let chunk = match chunk {
            Some(Some(chunk)) => chunk,
            Some(None) => return,
            None => {
                let _ = sender.send(Err(io::ErrorKind::ConnectionReset.into())).await;
                return;
            }
        };
        if !is_watch {
            if send(sender, chunk).await.is_err() {
                return;
            }
            continue;
        }
        for line in lines.push(&chunk) {
            let fault = if dropped > 0 {
                dropped -= 1;
                (dropped == 0).then_some(EventFault::Expire)
            } else if is_event(&line) {
                state.next_event_fault()
            } else {
                None
            };
            let line = Bytes::from(line);
            tokio::time::sleep(state.event_delay()).await;
            let result = match fault {
                None => send(sender, line).await,
                Some(EventFault::Drop) => {
                    // End the incomplete watch after a few events, so that the operator lists the objects again.
                    (dropped, end) = (4, Instant::now() + INCOMPLETE_WATCH_LIMIT);
                    Ok(())
                }
                Some(EventFault::Duplicate) => match send(sender, line.clone()).await {
                    Ok(()) => send(sender, line).await,
                    error => error,
                },
                Some(EventFault::Hold(milliseconds)) => {
                    tokio::time::sleep(Duration::from_millis(milliseconds)).await;
                    send(sender, line).await
                }
                Some(EventFault::Expire) => {
                    let _ = send(sender, expired()).await;
                    return;
                }
                Some(EventFault::Silence) => {
                    // Keep the connection open, as a firewall does after it has dropped the state of the connection.
                    sender.closed().await;
                    return;
                }
            };
            if result.is_err() {
                return;
            }
        }
    }
}

async fn send(sender: &Sender<FrameResult>, bytes: impl Into<Bytes>) -> Result<(), ()> {
    sender.send(Ok(Frame::data(bytes.into()))).await.map_err(|_| ())
}

fn is_event(line: &[u8]) -> bool {
    let head = String::from_utf8_lossy(&line[..line.len().min(40)]).into_owned();
    ["ADDED", "MODIFIED", "DELETED"].iter().any(|type_| head.contains(type_))
}

fn expired() -> String {
    let status = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": "too old resource version", "reason": "Expired", "code": 410});
    event("ERROR", &status)
}

/// Returns a line of a watch. Like API servers, it sends the type first.
fn event(type_name: &str, object: &Value) -> String {
    format!("{{\"type\":\"{type_name}\",\"object\":{object}}}\n")
}

/// Returns the response of a server with a stale cache to a list, or to a watch that starts with a list.
pub async fn stale_response(
    server: &ApiClient,
    state: &Arc<SessionState>,
    path: &str,
    query: &str,
    version: u64,
) -> Option<Response<Body>> {
    let streaming = query.contains("sendInitialEvents=true");
    if !streaming && query.contains("watch=") {
        return None;
    }
    let selectors: Vec<&str> = query.split('&').filter(|part| part.contains("Selector=")).collect();
    let exact = format!("resourceVersion={version}&resourceVersionMatch=Exact");
    let list = format!("{path}?{}", [selectors.as_slice(), &[&exact]].concat().join("&"));
    let (code, list) = server.call(Method::GET, &list, None).await.ok()?;
    if code != 200 {
        return None;
    }
    let kind = (header::CONTENT_TYPE, "application/json");
    if !streaming {
        let (sender, receiver) = mpsc::channel(1);
        let _ = sender.try_send(Ok(Frame::data(list.to_string().into())));
        return Response::builder().header(kind.0, kind.1).body(BoxBody::new(Channel(receiver))).ok();
    }
    let at = names::text(&list["metadata"]["resourceVersion"]).to_owned();
    let item_kind = names::text(&list["kind"]).trim_end_matches("List").to_owned();
    let mut initial_events = String::new();
    for item in list["items"].as_array().into_iter().flatten() {
        initial_events += &event("ADDED", item);
    }
    let bookmark = json!({"kind": item_kind, "apiVersion": list["apiVersion"], "metadata": {
        "resourceVersion": at, "annotations": {"k8s.io/initial-events-end": "true"}}});
    initial_events += &event("BOOKMARK", &bookmark);
    let (sender, receiver) = mpsc::channel(16);
    let (server, state, path) = (server.clone(), state.clone(), path.to_owned());
    tokio::spawn(async move {
        if send(&sender, initial_events).await.is_err() {
            return;
        }
        tokio::time::sleep(STALE_TIME).await;
        if let Ok(upstream) = server.watch(&path, &at).await {
            copy(upstream, &sender, &state, true).await;
        }
    });
    Response::builder().header(kind.0, kind.1).body(BoxBody::new(Channel(receiver))).ok()
}

/// Parses a watch event. Returns `None` for other lines, such as the Status of a rejected watch.
pub fn parse_event(line: &[u8]) -> Option<(String, Value)> {
    let mut event: Value = serde_json::from_slice(line).ok()?;
    let type_ = event["type"].as_str()?.to_owned();
    Some((type_, event["object"].take()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_of_rejected_watch_is_not_an_event() {
        let bookmark = br#"{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"7"}}}"#;
        assert_eq!(parse_event(bookmark).unwrap().0, "BOOKMARK");
        assert_eq!(parse_event(br#"{"kind":"Status","apiVersion":"v1","status":"Failure","code":503}"#), None);
    }
}
