//! Adds a toxic to a proxy of Toxiproxy, or disables the proxy ([`RevertAction::Toxic`](soak_api::status::injection::RevertAction::Toxic)).
//!
//! The name of a toxic is unique to the injection, so toxics of other clients are never removed.

use std::time::Duration;

use reqwest::Url;
use serde_json::{Value, json};

use crate::faults::{FaultContext, InjectionError, TOO_SLOW, injected, reverted_if_injected};
use soak_api::{
    Reason,
    status::injection::{JournalEntry, ToxicRef},
};
use soak_net::request::{self, Request};
use soak_plan::protocol::injection::EntryObservation;

/// Maximum duration of one request.
const TIMEOUT: Duration = Duration::from_secs(3);

struct Response {
    status: u64,
    json: Value,
}

impl Response {
    fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Returns the error that the server reports.
    fn error_message(&self) -> String {
        let text = self.json["error"].as_str().or(self.json["title"].as_str()).unwrap_or("no reason given");
        format!("Toxiproxy returned status {}: {text}", self.status)
    }
}

async fn send(
    ctx: &FaultContext<'_>,
    url: &str,
    method: &str,
    path: &str,
    body: Option<&Value>,
) -> Result<Response, (bool, String)> {
    let url = format!("{}{path}", url.trim_end_matches('/'));
    let headers = [("content-type", "application/json")];
    let request = Request::new(&url, Some(method), headers, body.map(Value::to_string), None);
    let request = request.map_err(|error| (false, error))?;
    match tokio::time::timeout(TIMEOUT, request::send(&request, &ctx.settings.networks)).await {
        Ok(Ok(response)) => {
            Ok(Response { status: response["status"].as_u64().unwrap_or_default(), json: response["json"].clone() })
        }
        Ok(Err(failure)) => Err((failure.transient, failure.to_string())),
        Err(_) => Err((true, format!("Toxiproxy did not respond within {} s", TIMEOUT.as_secs()))),
    }
}

/// Enables or disables a proxy. Current servers deprecate `POST`, but old ones don't know `PATCH`.
async fn set_enabled(
    ctx: &FaultContext<'_>,
    url: &str,
    proxy: &str,
    enabled: bool,
) -> Result<Response, (bool, String)> {
    let body = json!({"enabled": enabled});
    match send(ctx, url, "PATCH", proxy, Some(&body)).await? {
        Response { status: 404 | 405, .. } => send(ctx, url, "POST", proxy, Some(&body)).await,
        response => Ok(response),
    }
}

/// Returns all proxies of a server by name.
pub(crate) async fn list_proxies(ctx: &FaultContext<'_>, url: &str) -> Result<Value, InjectionError> {
    match send(ctx, url, "GET", "/proxies", None).await {
        Ok(response) if response.is_success() && response.json.is_object() => Ok(response.json),
        Ok(response) => Err(InjectionError::Temporary {
            reason: Reason::InfrastructureError,
            message: format!("the response of {url} is not from Toxiproxy: status {}", response.status),
        }),
        Err((true, message)) => Err(InjectionError::Temporary { reason: Reason::InfrastructureError, message }),
        Err((false, message)) => Err(InjectionError::permanent(Reason::DeniedByPolicy, message)),
    }
}

enum ToxicState {
    Active {
        /// Whether another client has changed the values of the toxic.
        is_modified: bool,
    },
    Inactive,
    ProxyMissing,
}

fn toxic_name(toxic: &Value) -> &str {
    toxic["name"].as_str().unwrap_or_default()
}

/// Returns whether a proxy has the toxic, or is disabled if there is no toxic.
fn is_active(proxy: &Value, toxic: Option<&Value>) -> bool {
    match toxic {
        None => proxy["enabled"] == json!(false),
        Some(toxic) => proxy["toxics"].as_array().into_iter().flatten().any(|it| toxic_name(it) == toxic_name(toxic)),
    }
}

/// Returns whether the toxic of a proxy differs from `toxic` in a numeric value. The server ignores unknown attributes, and rounds the toxicity.
fn is_modified(proxy: &Value, toxic: &Value) -> bool {
    let differs =
        |one: &Value, other: &Value| one.as_f64().zip(other.as_f64()).is_some_and(|(a, b)| (a - b).abs() > 1e-6);
    let mut attributes = toxic["attributes"].as_object().into_iter().flatten();
    let found = proxy["toxics"].as_array().into_iter().flatten().find(|it| toxic_name(it) == toxic_name(toxic));
    found.is_some_and(|found| {
        differs(&found["toxicity"], &toxic["toxicity"])
            || attributes.any(|(name, value)| differs(&found["attributes"][name], value))
    })
}

async fn read_state(ctx: &FaultContext<'_>, toxic_ref: &ToxicRef) -> Result<ToxicState, String> {
    let response = send(ctx, &toxic_ref.url, "GET", &format!("/proxies/{}", toxic_ref.proxy), None).await;
    let toxic = toxic_ref.toxic.as_ref();
    match response.map_err(|(_, message)| message)? {
        response if response.status == 404 => Ok(ToxicState::ProxyMissing),
        response if !response.is_success() => Err(response.error_message()),
        response if is_active(&response.json, toxic) => {
            Ok(ToxicState::Active { is_modified: toxic.is_some_and(|toxic| is_modified(&response.json, toxic)) })
        }
        _ => Ok(ToxicState::Inactive),
    }
}

pub(crate) async fn inject(ctx: &FaultContext<'_>, toxic_ref: &ToxicRef) -> EntryObservation {
    let retry = |message: String| EntryObservation::Retrying { message };
    match read_state(ctx, toxic_ref).await {
        Ok(ToxicState::Active { .. }) => return injected(String::new()),
        Ok(ToxicState::ProxyMissing) => {
            let message = format!("proxy {} no longer exists", toxic_ref.proxy);
            return EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message };
        }
        Ok(ToxicState::Inactive) if ctx.is_stale() => return retry(TOO_SLOW.into()),
        Ok(ToxicState::Inactive) => {}
        Err(message) => return retry(message),
    }
    let proxy = format!("/proxies/{}", toxic_ref.proxy);
    let response = match &toxic_ref.toxic {
        Some(toxic) => send(ctx, &toxic_ref.url, "POST", &format!("{proxy}/toxics"), Some(toxic)).await,
        None => set_enabled(ctx, &toxic_ref.url, &proxy, false).await,
    };
    match response {
        Ok(response) if response.status == 400 => {
            EntryObservation::NotInjected { reason: Reason::InvalidSpec, message: response.error_message() }
        }
        Ok(response) if !response.is_success() => retry(response.error_message()),
        Err((_, message)) => retry(message),
        Ok(_) => match read_state(ctx, toxic_ref).await {
            Ok(ToxicState::Active { .. }) => injected(String::new()),
            Ok(_) => retry("Toxiproxy accepted the request, but the fault is not active".into()),
            Err(message) => retry(message),
        },
    }
}

/// Returns how the fault ended, or `None` while it exists or Toxiproxy does not respond.
pub(crate) async fn check(ctx: &FaultContext<'_>, toxic_ref: &ToxicRef) -> Option<EntryObservation> {
    let message = describe_end(&read_state(ctx, toxic_ref).await, &toxic_ref.proxy)?;
    Some(EntryObservation::Ended { by_client: true, message })
}

fn describe_end(state: &Result<ToxicState, String>, proxy: &str) -> Option<String> {
    match state {
        Ok(ToxicState::Active { is_modified: true }) => {
            Some(format!("another client has changed the toxic of proxy {proxy}"))
        }
        Ok(ToxicState::Inactive | ToxicState::ProxyMissing) => {
            Some(format!("proxy {proxy} was reset by another client, or Toxiproxy was restarted"))
        }
        // Toxics exist only in the memory of the server.
        Err(error) if error.contains("Connection refused") => Some(format!("Toxiproxy has stopped: {error}")),
        Ok(ToxicState::Active { is_modified: false }) | Err(_) => None,
    }
}

pub(crate) async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry, toxic_ref: &ToxicRef) -> EntryObservation {
    let retry = |message: String| EntryObservation::Retrying { message };
    let proxy_missing =
        || EntryObservation::TargetDeleted { message: format!("proxy {} no longer exists", toxic_ref.proxy) };
    match read_state(ctx, toxic_ref).await {
        Ok(ToxicState::Inactive) if ctx.has_pending_request() => {
            return retry("an earlier request may still inject the fault".into());
        }
        Ok(ToxicState::Inactive) => return reverted_if_injected(entry, ""),
        Ok(ToxicState::ProxyMissing) => return proxy_missing(),
        Ok(ToxicState::Active { .. }) => {}
        Err(message) => return handle_unreachable(ctx, toxic_ref, message).await,
    }
    let proxy = format!("/proxies/{}", toxic_ref.proxy);
    let response = match &toxic_ref.toxic {
        Some(toxic) => {
            send(ctx, &toxic_ref.url, "DELETE", &format!("{proxy}/toxics/{}", toxic_name(toxic)), None).await
        }
        None => set_enabled(ctx, &toxic_ref.url, &proxy, true).await,
    };
    match response {
        Err((_, message)) => return handle_unreachable(ctx, toxic_ref, message).await,
        Ok(response) if !response.is_success() && response.status != 404 => return retry(response.error_message()),
        Ok(_) => {}
    }
    match read_state(ctx, toxic_ref).await {
        Ok(ToxicState::Inactive) => EntryObservation::Reverted { message: String::new() },
        Ok(ToxicState::ProxyMissing) => proxy_missing(),
        Ok(ToxicState::Active { .. }) => retry("Toxiproxy accepted the request, but the fault is still active".into()),
        Err(message) => handle_unreachable(ctx, toxic_ref, message).await,
    }
}

/// Returns what a missing response means for a revert. Toxics exist only in the memory of the server, so nothing of the fault is left
/// when the server is deleted with its namespace.
async fn handle_unreachable(ctx: &FaultContext<'_>, toxic_ref: &ToxicRef, message: String) -> EntryObservation {
    match service_namespace(&toxic_ref.url) {
        Some(namespace) if ctx.cluster.is_namespace_terminating(&namespace).await => EntryObservation::TargetDeleted {
            message: format!("Toxiproxy is deleted with namespace {namespace}: {message}"),
        },
        _ => EntryObservation::Retrying { message },
    }
}

/// Returns the namespace of a URL such as `http://toxiproxy.team-a.svc:8474`, or `None` if its host is not a Service. Without `svc`, the host
/// could also be an external one. To distinguish them, the operator would have to reveal whether the namespace exists.
pub(crate) fn service_namespace(url: &str) -> Option<String> {
    let url: Url = url.parse().ok()?;
    let mut labels = url.host_str()?.split('.').skip(1);
    let namespace = labels.next()?;
    labels.next()?.eq_ignore_ascii_case("svc").then(|| namespace.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::tests::with_fault;

    #[test]
    fn toxiproxy_namespace_is_read_from_service_name() {
        for (url, namespace) in [
            ("http://toxiproxy.team-a.svc.cluster.local:8474", Some("team-a")),
            ("http://toxiproxy.team-a.svc:8474/", Some("team-a")),
            ("http://u@x.TEAM-A.SVC.:8474", Some("team-a")),
            ("http://toxiproxy.team%2Da.svc", Some("team-a")),
            ("http://[a.team-a%2fconfigmaps%2fb.svc.]", None),
            ("http://toxiproxy.example:8474", None),
            ("http://toxiproxy:8474", None),
            ("http://toxiproxy.example.com", None),
            ("http://10.0.0.7:8474", None),
        ] {
            assert_eq!(service_namespace(url).as_deref(), namespace, "{url}");
        }
    }

    #[test]
    fn toxic_with_changed_values_counts_as_modified() {
        let toxic = json!({"name": "a", "toxicity": 0.123_456_789, "attributes": {"latency": 100, "unknown": 1}});
        for (toxicity, latency, expected) in [(0.123_456_79, 100, false), (0.0, 100, true), (0.123_456_79, 0, true)] {
            let found = json!({"name": "a", "toxicity": toxicity, "attributes": {"latency": latency, "jitter": 0}});
            assert_eq!(is_modified(&json!({"toxics": [found]}), &toxic), expected, "{toxicity} {latency}");
        }
    }

    #[tokio::test]
    async fn fault_ends_if_server_has_stopped_but_not_if_it_is_slow() {
        // No server can listen on port 0.
        let request = Request::new("http://127.0.0.1:0", None, [], None, None).unwrap();
        let refused =
            request::send(&request, &soak_net::networks::Networks::allow_all()).await.unwrap_err().to_string();
        assert!(describe_end(&Err(refused.clone()), "db").is_some(), "{refused}");
        assert_eq!(describe_end(&Err("Toxiproxy did not respond within 3 s".into()), "db"), None);
    }

    #[test]
    fn toxic_is_found_by_name_and_disabled_proxy_by_field() {
        let proxy = json!({"name": "db", "enabled": true, "toxics": [{"name": "theirs"}, {"name": "soak-1"}]});
        assert!(is_active(&proxy, Some(&json!({"name": "soak-1"}))));
        assert!(!is_active(&proxy, Some(&json!({"name": "soak-2"}))));
        assert!(!is_active(&proxy, None));
        assert!(is_active(&json!({"enabled": false}), None));
    }

    #[tokio::test]
    async fn unreachable_toxiproxy_counts_as_deleted_only_with_its_namespace() {
        let toxic_ref = ToxicRef { url: "http://toxiproxy.n.svc:8474".into(), proxy: "db".into(), toxic: None };
        for deleted_at in [None, Some("2026-01-01T00:00:00Z")] {
            let spec = json!({"target": {"name": "a"}, "podKill": {}});
            let namespace = json!({"metadata": {"name": "n", "deletionTimestamp": deleted_at}});
            let handle = async |ctx: &FaultContext<'_>| handle_unreachable(ctx, &toxic_ref, String::new()).await;
            let observation = with_fault(spec, move |_| namespace.clone(), handle).await;
            assert_eq!(matches!(observation, EntryObservation::TargetDeleted { .. }), deleted_at.is_some());
        }
    }
}
