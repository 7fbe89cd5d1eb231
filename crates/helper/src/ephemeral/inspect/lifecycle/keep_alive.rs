//! Leaves two connections idle after a request, and sees when the server closes them.

use std::time::Duration;

use http::{Version, header};
use http_body_util::BodyExt;
use tokio::time::{Instant, sleep, timeout};

use crate::ephemeral::inspect::{connection::Connection, protocol::Endpoint};
use soak_api::findings::KeepAlive;

/// Number of attempts. The server may be starting, or be in the middle of a fault.
const ATTEMPTS: u32 = 6;
const RESPONSE_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(super) struct Times {
    /// Time for which a connection must stay open. Most load balancers keep theirs for 60 seconds.
    idle: Duration,
    /// Time between the two connections. A timeout closes them that far apart, and a restart of the server together.
    offset: Duration,
}

pub(super) const TIMES: Times = Times { idle: Duration::from_secs(55), offset: Duration::from_secs(6) };

/// Returns `None` if the server has not given two similar results.
pub(super) async fn measure(endpoint: &Endpoint, times: Times) -> Option<KeepAlive> {
    for _ in 0..ATTEMPTS {
        let later = async {
            sleep(times.offset).await;
            stay_idle(endpoint, times.idle).await
        };
        let (Some(first), Some(second)) = tokio::join!(stay_idle(endpoint, times.idle), later) else { continue };
        match first.closed_after_seconds.zip(second.closed_after_seconds) {
            None => return Some(KeepAlive { closed_after_seconds: None, ..first }),
            Some((one, other)) if (one - other).abs() < times.offset.as_secs_f64() / 2.0 => {
                return Some(KeepAlive { closed_after_seconds: Some(one.min(other)), ..first });
            }
            Some(_) => {}
        }
    }
    None
}

async fn stay_idle(endpoint: &Endpoint, time: Duration) -> Option<KeepAlive> {
    let exchange = async {
        let mut connection = Connection::open(endpoint).await.ok()?;
        let (head, mut body) = connection.get(endpoint).await.ok()?.into_parts();
        while let Some(frame) = body.frame().await {
            frame.ok()?;
        }
        Some((connection, head))
    };
    let (connection, head) = timeout(RESPONSE_TIME, exchange).await.ok()??;
    let text = |name| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let has_length = [header::CONTENT_LENGTH, header::TRANSFER_ENCODING].iter().any(|it| head.headers.contains_key(it));
    let mut result = KeepAlive { server: text(header::SERVER).to_owned(), ..KeepAlive::default() };
    // A load balancer doesn't use such a connection again.
    let is_last = text(header::CONNECTION).to_ascii_lowercase().contains("close")
        || head.version != Version::HTTP_11
        || !has_length && ![204, 304].contains(&head.status.as_u16());
    let since = Instant::now();
    if !is_last && timeout(time, connection.closed()).await.is_ok() {
        result.closed_after_seconds = Some((10.0 * since.elapsed().as_secs_f64()).round() / 10.0);
    }
    Some(result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ephemeral::inspect::connection::serve;

    const KEPT: &str = "HTTP/1.1 200 OK\r\nserver: uvicorn\r\ncontent-length: 2\r\n\r\nok";
    const LONG: Duration = Duration::from_mins(10);

    async fn is_closed(response: &'static str, idle: fn(usize) -> Duration, wait: Duration) -> bool {
        let times = Times { idle: wait, offset: Duration::from_secs(1) };
        measure(&serve(response, idle).await, times).await.unwrap().closed_after_seconds.is_some()
    }

    #[tokio::test]
    async fn only_silent_end_of_both_connections_is_timeout() {
        let short = Duration::from_millis(300);
        let results = tokio::join!(
            is_closed(KEPT, |_| Duration::ZERO, LONG),
            is_closed(KEPT, |_| LONG, short),
            is_closed(KEPT, |number| if number == 0 { Duration::ZERO } else { LONG }, short),
            is_closed("HTTP/1.1 200 OK\r\nConnection: Close\r\ncontent-length: 0\r\n\r\n", |_| Duration::ZERO, LONG),
            is_closed("HTTP/1.0 200 OK\r\ncontent-length: 0\r\n\r\n", |_| Duration::ZERO, LONG),
            is_closed("HTTP/1.1 200 OK\r\n\r\nuntil the end", |_| Duration::ZERO, LONG),
        );
        assert_eq!(results, (true, false, false, false, false, false));
    }
}
