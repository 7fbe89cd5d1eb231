//! Watches of objects with backoff, and with a new list at regular intervals.

use std::{
    fmt::Debug,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use backon::ExponentialBuilder;
use futures::StreamExt;
use kube::{
    Api, Resource,
    runtime::{
        utils::{Backoff, ResetTimerBackoff},
        watcher::{self, Event, ExponentialBackoff, InitialListStrategy, watcher},
    },
};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout_at};

use super::{
    confirm::{CONFIRMATION, Confirmation},
    error::{ApiFailure, Class, classify, classify_status},
};
use crate::cluster::pages::PAGE_SIZE;
use soak_api::limits;

/// Maximum duration of a watch request. If a connection is dead, the watch is restarted 5 s later.
pub const WATCH_TIMEOUT_SECONDS: u32 = 120;
/// Interval at which a watch lists all objects again, in case an event was lost.
const RELIST_INTERVAL: Duration = Duration::from_mins(10);

const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
pub(super) const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Maximum backoff while the API server is unreachable. A longer backoff would delay reverts after an outage (L2).
const MAX_OUTAGE_BACKOFF: Duration = Duration::from_secs(2);
/// Time without failures after which the backoff starts again.
const BACKOFF_RESET: Duration = Duration::from_mins(2);

/// Selects the watched objects.
#[derive(Clone, Debug, Default)]
pub(super) struct WatchSelector {
    pub(super) labels: Option<String>,
    pub(super) fields: Option<String>,
    /// Whether the API server sends each object of the initial list as an event. A large object then doesn't hide the
    /// others. If the API server refuses this, the watch lists pages.
    pub(super) streamed: bool,
    /// Number of objects in a page of a list. Defaults to [`PAGE_SIZE`]. Pages become smaller if they are too large to be read.
    pub(super) page_size: Option<u32>,
    /// Whether a new list follows each failure, so that the receiver learns when the failure has ended.
    pub(super) lists_after_outage: bool,
}

/// Returns the backoff for watches of the operator's own resources. The default of kube is up to a minute, which would delay reverts.
pub fn watch_backoff() -> impl Backoff + 'static {
    let growing = ExponentialBuilder::default()
        .with_min_delay(INITIAL_BACKOFF)
        .with_max_delay(MAX_OUTAGE_BACKOFF)
        .with_factor(2.0)
        .with_jitter()
        .without_max_times();
    ResetTimerBackoff::new(ExponentialBackoff::from(growing), BACKOFF_RESET)
}

/// Watches objects and passes all events and failures to `sink`. Never returns.
///
/// The backoff after failures grows to 30 s, or to 2 s while the API server is unreachable or lacks the kind. The backoff of kube is not
/// sufficient, because each list resets it. A forbidden watch would then send one request per second.
pub(super) async fn watch_objects<K>(
    api: Api<K>,
    selection: WatchSelector,
    mut sink: impl FnMut(Result<Event<K>, ApiFailure>),
) where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let WatchSelector { labels, fields, streamed, page_size, lists_after_outage } = selection;
    let config = watcher::Config { label_selector: labels, field_selector: fields, ..watcher::Config::default() };
    let mut config = config.timeout(WATCH_TIMEOUT_SECONDS).page_size(page_size.unwrap_or(PAGE_SIZE));
    if streamed {
        config = config.streaming_lists();
    }
    let mut failures = FailureStreak::default();
    loop {
        let mut confirmation = Confirmation::default();
        let regular_list_at = Instant::now() + RELIST_INTERVAL + jitter();
        let mut list_at = regular_list_at;
        let mut stream = std::pin::pin!(watcher(api.clone(), config.clone()));
        while let Ok(Some(event)) = timeout_at(list_at, stream.next()).await {
            if matches!(event, Ok(Event::Init)) {
                list_at = regular_list_at;
            }
            if event.as_ref().is_err_and(|error| adapt_list(&mut config, error)) {
                break;
            }
            let event = event.map_err(|error| classify_watch_error(&error));
            let pause = event.as_ref().err().map(|failure| failures.next_backoff(failure.class));
            // The start of a list is not a successful response.
            if event.as_ref().is_ok_and(|event| !matches!(event, Event::Init)) {
                failures = FailureStreak::default();
            }
            sink(event);
            if let Some(pause) = pause {
                let needs_list = failures.class.is_some_and(|class| match class {
                    Class::Transient => lists_after_outage,
                    _ => confirmation.add(class) && (lists_after_outage || !class.is_transient()),
                });
                tokio::time::sleep(pause).await;
                // A watch can resume without an event, so only a new list shows that the failure has ended.
                if needs_list {
                    break;
                }
                // If only `watch` is denied, an immediate list would succeed, and the operator would never confirm the denial.
                if lists_after_outage {
                    list_at = Instant::now() + CONFIRMATION;
                }
            }
        }
    }
}

/// Changes how a watch lists its objects if that avoids an error. Returns whether the watch must start again with the new configuration.
///
/// Streaming lists are off by default before Kubernetes 1.34, and need a recent etcd.
pub fn adapt_list(config: &mut watcher::Config, error: &watcher::Error) -> bool {
    let is_refused = || ["sendInitialEvents", "RequestWatchProgress"].iter().any(|it| error.to_string().contains(it));
    if config.initial_list_strategy == InitialListStrategy::StreamingList && is_refused() {
        config.initial_list_strategy = InitialListStrategy::ListWatch;
    } else if let Some(size @ 2..) = config.page_size.filter(|_| limits::is_too_large(error)) {
        config.page_size = Some((size / 4).max(1));
    } else {
        return false;
    }
    true
}

/// Consecutive failures of the same class.
#[derive(Default)]
struct FailureStreak {
    class: Option<Class>,
    count: u32,
}

impl FailureStreak {
    /// Adds a failure and returns the next backoff. It starts again when the class changes, because a different response shows that the
    /// server has returned after an outage.
    fn next_backoff(&mut self, class: Class) -> Duration {
        self.count = if self.class.replace(class) == Some(class) { self.count.saturating_add(1) } else { 1 };
        let longest =
            if matches!(class, Class::Transient | Class::NotFound) { MAX_OUTAGE_BACKOFF } else { MAX_BACKOFF };
        soak_api::Backoff { first: INITIAL_BACKOFF, longest }.after(self.count) + jitter() / 60
    }
}

fn classify_watch_error(error: &watcher::Error) -> ApiFailure {
    use watcher::Error::{InitialListFailed, NoResourceVersion, WatchError, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(error) | WatchStartFailed(error) | WatchFailed(error) => classify(error),
        WatchError(status) => classify_status(status),
        NoResourceVersion => ApiFailure::definite(super::error::Class::Invalid, error.to_string()),
    }
}

/// Returns a duration of up to one minute, so that watches don't list at the same time.
fn jitter() -> Duration {
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.subsec_nanos());
    Duration::from_millis(u64::from(nanos) % 60_000)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the backoff after the last of `count` failures.
    fn backoff_after(failures: &mut FailureStreak, count: u32, class: Class) -> Duration {
        (0..count).map(|_| failures.next_backoff(class)).last().unwrap()
    }

    #[test]
    fn backoff_grows_to_maximum() {
        let pause = |count| backoff_after(&mut FailureStreak::default(), count, Class::Forbidden);
        assert!(pause(1) >= INITIAL_BACKOFF && pause(1) <= INITIAL_BACKOFF + Duration::from_secs(1));
        assert!(pause(4) >= INITIAL_BACKOFF * 8);
        assert!(pause(1_000) <= MAX_BACKOFF + Duration::from_secs(1));
    }

    #[test]
    fn backoff_stays_short_during_outage() {
        let mut failures = FailureStreak::default();
        assert!(backoff_after(&mut failures, 1_000, Class::Transient) <= MAX_OUTAGE_BACKOFF + Duration::from_secs(1));
        let first = failures.next_backoff(Class::Forbidden);
        assert!(first <= INITIAL_BACKOFF + Duration::from_secs(1), "the first denial after an outage: {first:?}");
        let all: Vec<Duration> = watch_backoff().take(20).collect();
        assert!(
            all[0] < all[19] && all.iter().all(|it| (INITIAL_BACKOFF..=MAX_OUTAGE_BACKOFF * 2).contains(it)),
            "{all:?}"
        );
    }

    /// The watch can resume without an event, so its receiver would never learn that it has caught up.
    #[tokio::test(start_paused = true)]
    async fn watch_lists_again_after_single_failure() {
        for code in [503, 403, 404] {
            assert_eq!(count_lists_with_single_failure(code).await, 2, "{code}");
        }
    }

    async fn count_lists_with_single_failure(code: u16) -> usize {
        let mut has_failed = false;
        let serve = move |request: http::Request<kube::client::Body>| {
            let is_watch = request.uri().to_string().contains("watch=true");
            let fails = is_watch && !std::mem::replace(&mut has_failed, true);
            async move {
                let (code, body) = match (is_watch, fails) {
                    (false, _) => (200, json!({"metadata": {"resourceVersion": "1"}, "items": []})),
                    (true, true) => (
                        code,
                        json!({"kind": "Status", "status": "Failure", "code": code, "message": r#"User "a" cannot watch"#}),
                    ),
                    (true, false) => std::future::pending().await,
                };
                http::Response::builder().status(code).body(kube::client::Body::from(format!("{body}\n").into_bytes()))
            }
        };
        let api = Api::<k8s_openapi::api::core::v1::Pod>::all(kube::Client::new(tower::service_fn(serve), "n"));
        let (selection, mut lists) = (WatchSelector { lists_after_outage: true, ..WatchSelector::default() }, 0);
        let watch = watch_objects(api, selection, |event| lists += usize::from(matches!(event, Ok(Event::InitDone))));
        assert!(tokio::time::timeout(MAX_BACKOFF, watch).await.is_err());
        lists
    }

    #[tokio::test(start_paused = true)]
    async fn watch_lists_again_after_confirmed_denial() {
        let allowed_at = Instant::now() + MAX_BACKOFF;
        let serve = move |request: http::Request<kube::client::Body>| async move {
            let (code, body) = if !request.uri().to_string().contains("watch=true") {
                (200, r#"{"metadata": {"resourceVersion": "1"}, "items": []}"#)
            } else if Instant::now() < allowed_at {
                (403, r#"{"kind": "Status", "status": "Failure", "code": 403, "message": "User \"a\" cannot watch"}"#)
            } else {
                std::future::pending().await
            };
            http::Response::builder().status(code).body(kube::client::Body::from(format!("{body}\n").into_bytes()))
        };
        let api = Api::<k8s_openapi::api::core::v1::Pod>::all(kube::Client::new(tower::service_fn(serve), "n"));
        let mut lists = 0;
        let watch = watch_objects(api, WatchSelector::default(), |event| {
            lists += usize::from(matches!(event, Ok(Event::InitDone)));
        });
        assert!(tokio::time::timeout(2 * MAX_BACKOFF, watch).await.is_err());
        assert!(lists > 1, "{lists}");
    }
}
