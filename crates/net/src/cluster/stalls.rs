//! Detects stalled watches, which are waiting for a slow response. The `kube` watcher reports nothing while it reconnects.

use std::time::Duration;

use kube::{Client, client::Body};
use tokio::{sync::watch, time::timeout};

/// Time without a response after which a watch is stalled.
const SLOW_RESPONSE: Duration = Duration::from_secs(2);
/// Time for which a watch stays stalled after a slow response, so that the server can send the missed events.
const REPLAY_TIME: Duration = Duration::from_secs(1);

/// Returns a client for one watch, and a future that calls `set_stalled` when a stall starts or ends. The future ends when the client is
/// dropped.
pub(super) fn detect_stalls(client: Client, set_stalled: impl Fn(bool)) -> (Client, impl Future<Output = ()>) {
    let (sender, mut pending) = watch::channel(false);
    let send = move |request: http::Request<Body>| {
        let (client, sender) = (client.clone(), sender.clone());
        async move {
            sender.send_replace(true);
            let response = client.send(request).await;
            sender.send_replace(false);
            response
        }
    };
    let detect = async move {
        let mut is_stalled = false;
        loop {
            let is_pending = *pending.borrow_and_update();
            let limit = match (is_pending, is_stalled) {
                (true, false) => SLOW_RESPONSE,
                (false, true) => REPLAY_TIME,
                _ => Duration::MAX,
            };
            match timeout(limit, pending.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return,
                Err(_) => {
                    is_stalled = is_pending;
                    set_stalled(is_stalled);
                }
            }
        }
    };
    (Client::new(tower::service_fn(send), "default"), detect)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn slow_request_stalls_watch_until_events_are_replayed() {
        for (seconds, expected) in [(1, &[][..]), (14, &[(2, true), (15, false)])] {
            let respond = move |_: http::Request<Body>| async move {
                sleep(Duration::from_secs(seconds)).await;
                http::Response::builder().body(Body::empty())
            };
            let (start, changes) = (Instant::now(), RefCell::new(Vec::new()));
            let record = |is_stalled| changes.borrow_mut().push((start.elapsed().as_secs(), is_stalled));
            let (client, detect) = detect_stalls(Client::new(tower::service_fn(respond), "n"), record);
            let _ =
                tokio::join!(client.send(http::Request::new(Body::empty())), timeout(Duration::from_mins(1), detect));
            assert_eq!(*changes.borrow(), expected);
        }
    }
}
