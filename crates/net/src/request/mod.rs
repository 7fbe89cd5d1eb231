//! HTTP requests of steps, probes and monitors.
//!
//! This folder may use the clients of clusters, for requests to Services.

mod body;
mod replicas;
mod service;

use std::{net::SocketAddr, time::Duration};

use hyper::body::{Body, Bytes};
use reqwest::{
    Client, ClientBuilder, Method, Url,
    header::{HeaderMap, HeaderName, HeaderValue},
    redirect,
};
use serde_json::{Map, Value, json};

use soak_api::{Reason, limits};
use soak_limits::{
    LIMITS,
    fair::{self, NAMESPACE},
    memory::{CacheMemory, OutOfMemory},
};

use crate::networks::{HostError, Networks, TENANT_HEADER, TENANT_HEADER_VALUE};
pub use replicas::send_to_each_address;
pub use service::ServiceRequest;

/// Maximum length of a URL in bytes. Errors quote parts of it.
const MAX_URL: usize = 32 << 10;
const MAX_REDIRECTS: usize = 5;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Validated HTTP request.
#[derive(Clone, Debug)]
pub struct Request {
    url: Url,
    method: Method,
    headers: HeaderMap,
    body: Option<String>,
    tls: soak_tls::Settings,
    follows_redirects: bool,
    /// Allowed address of the host, which replaces the lookup of its name.
    address: Option<SocketAddr>,
}

impl Request {
    /// Validates a request. `authority` contains PEM certificates that are trusted in addition to the public ones.
    ///
    /// # Errors
    ///
    /// Returns a message that starts with the name of the invalid field.
    pub fn new<'a>(
        url: &str,
        method: Option<&str>,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
        body: Option<String>,
        authority: Option<String>,
    ) -> Result<Self, String> {
        if url.len() > MAX_URL {
            return Err(format!("url: must have at most {MAX_URL} bytes"));
        }
        let url: Url = url.parse().map_err(|error| format!("url: {error}"))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(format!("url: the scheme must be http or https, not {}", url.scheme()));
        }
        let (method, headers) = (parse_method(method)?, parse_headers(headers)?);
        let tls = soak_tls::Settings { authorities: authority, ..soak_tls::Settings::default() };
        Ok(Self { url, method, headers, body, tls, follows_redirects: true, address: None })
    }

    /// Returns the request with these certificates.
    #[must_use]
    pub fn with_tls(self, tls: soak_tls::Settings) -> Self {
        Self { tls, ..self }
    }

    /// Returns the request with the redirect of the server as its response. Clients follow most redirects of a `POST` request with `GET`,
    /// which drops the body.
    #[must_use]
    pub fn without_redirects(self) -> Self {
        Self { follows_redirects: false, ..self }
    }

    /// Checks the host of the URL if it is an address, see [`Networks::check_host`].
    ///
    /// # Errors
    ///
    /// Returns an error if the address is in a denied network.
    pub async fn check_host(&self, networks: &Networks) -> Result<(), RequestFailure> {
        let host = self.url.host_str().unwrap_or_default();
        networks.check_host(host).await.map_err(|refused| RequestFailure::forbidden_host(&refused))
    }
}

fn parse_method(method: Option<&str>) -> Result<Method, String> {
    method.unwrap_or("GET").parse().map_err(|_| "method: must be an HTTP method".to_owned())
}

fn parse_headers<'a>(headers: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<HeaderMap, String> {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        let name: HeaderName = name.parse().map_err(|_| format!("headers: `{name}` is not a valid header name"))?;
        let value = HeaderValue::from_str(value)
            .map_err(|_| format!("headers: the value of {name} contains invalid characters"))?;
        map.append(name, value);
    }
    map.insert(TENANT_HEADER, TENANT_HEADER_VALUE);
    Ok(map)
}

/// HTTP request without a response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RequestFailure {
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable cause with the address of the server.
    pub message: String,
    /// Whether a retry may succeed.
    pub transient: bool,
}

impl RequestFailure {
    fn permanent(reason: Reason, message: String) -> Self {
        Self { reason, message, transient: false }
    }

    fn out_of_memory(error: &OutOfMemory) -> Self {
        Self { reason: Reason::OutOfMemory, message: error.to_string(), transient: true }
    }

    fn forbidden_host(refused: &HostError) -> Self {
        let transient = matches!(refused, HostError::Unchecked(_));
        let reason = if transient { Reason::InfrastructureError } else { Reason::AddressForbidden };
        Self { reason, message: refused.to_string(), transient }
    }
}

fn http_client(request: &Request, networks: &Networks) -> Result<Client, RequestFailure> {
    let Request { ref url, ref tls, follows_redirects, address, .. } = *request;
    let slot = networks.shared_client();
    let is_shared = tls.is_default() && follows_redirects && address.is_none();
    if let (true, Some(client)) = (is_shared, slot.get()) {
        return Ok(client.clone());
    }
    soak_tls::install_provider();
    let builder = Client::builder()
        .user_agent(concat!("soak-operator/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        // Each request must connect in the same way as a new client.
        .pool_max_idle_per_host(0)
        .retry(reqwest::retry::never())
        // With HTTP/2, a server can send 2 MB before the operator reads anything.
        .http1_only()
        .no_proxy()
        .dns_resolver(networks.clone())
        .redirect(if follows_redirects { redirect::Policy::custom(check_redirect) } else { redirect::Policy::none() });
    let builder = url.domain().zip(address).into_iter().fold(builder, |it, (host, address)| it.resolve(host, address));
    let builder =
        with_access(builder, tls, networks).map_err(|problem| RequestFailure::permanent(Reason::Invalid, problem))?;
    let client = builder.build().map_err(|error| {
        RequestFailure::permanent(
            Reason::InfrastructureError,
            format!("failed to create the HTTP client: {}", root_cause(&error)),
        )
    })?;
    Ok(if is_shared { slot.get_or_init(|| client).clone() } else { client })
}

/// Adds the certificates of a spec and the proxy of the administrator.
fn with_access(builder: ClientBuilder, tls: &soak_tls::Settings, networks: &Networks) -> Result<ClientBuilder, String> {
    let builder = networks.proxy().into_iter().fold(builder, ClientBuilder::proxy);
    Ok(if tls.is_default() { builder } else { builder.tls_backend_preconfigured(tls.client_config("http/1.1")?) })
}

/// Returns a client for servers other than API servers. Each call ends within `timeout`. The client follows no
/// redirects, and connects to a host name only if the name resolves to an allowed address. The caller must check hosts
/// that are addresses with [`Networks::check_host`].
///
/// # Errors
///
/// Returns an error if TLS can't be set up.
pub fn bounded_client(timeout: Duration, networks: &Networks) -> Result<Client, String> {
    bounded_client_with(&soak_tls::Settings::default(), timeout, networks)
}

/// Like [`bounded_client`], with other certificates than the public ones.
///
/// # Errors
///
/// Returns an error if TLS can't be set up.
pub fn bounded_client_with(tls: &soak_tls::Settings, timeout: Duration, networks: &Networks) -> Result<Client, String> {
    soak_tls::install_provider();
    let builder = Client::builder()
        .user_agent(concat!("soak-operator/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT.min(timeout))
        .timeout(timeout)
        // Tenants choose the hosts, so the number of idle connections would have no limit.
        .pool_max_idle_per_host(0)
        .http1_only()
        .default_headers(HeaderMap::from_iter([(TENANT_HEADER, TENANT_HEADER_VALUE)]))
        .no_proxy()
        .dns_resolver(networks.clone())
        .redirect(redirect::Policy::none());
    with_access(builder, tls, networks)?.build().map_err(|error| root_cause(&error))
}

/// Follows redirects only within the origin, because other servers must not receive the headers.
fn check_redirect(attempt: redirect::Attempt<'_>) -> redirect::Action {
    if !attempt.previous().last().is_some_and(|from| has_same_server(from, attempt.url())) {
        attempt.stop()
    } else if attempt.previous().len() <= MAX_REDIRECTS {
        attempt.follow()
    } else {
        attempt.error(format!("more than {MAX_REDIRECTS} redirects"))
    }
}

/// Returns whether two URLs have the same origin, or the second one only adds TLS on the usual ports.
fn has_same_server(from: &Url, to: &Url) -> bool {
    let is_upgrade = (from.scheme(), from.port(), to.scheme(), to.port()) == ("http", None, "https", None);
    from.origin() == to.origin() || is_upgrade && from.host() == to.host()
}

/// Sends a request once and returns the response with `status`, `headers`, `body` and `json`. `json` is null if the
/// body is not JSON, or if the JSON takes too much memory. In the second case, `error` gives the reason. If the body can't be
/// decoded, the response has `error` instead of `body` and `json`.
///
/// Only the connection has a timeout, so callers must limit the total time. The current task keeps the memory of the response until it
/// ends, see [`memory::reserve`](soak_limits::memory::reserve).
pub async fn send(request: &Request, networks: &Networks) -> Result<Value, RequestFailure> {
    request.check_host(networks).await?;
    let Request { url, method, headers, body, tls, .. } = request;
    let _memory = reserve_memory(headers, &[Some(url.as_str()), body.as_deref()], tls.bytes())?;
    // A new client has a copy of all public certificate authorities, so it is created after the wait.
    within_share(async {
        let client = http_client(request, networks)?;
        let mut request = client.request(method.clone(), url.clone()).headers(headers.clone());
        if let Some(body) = body {
            request = request.body(body.clone());
        }
        let response = request.send().await.map_err(|error| classify_error(url, &error))?;
        read_response::<reqwest::Body>(response.into(), |error| classify_error(url, &error)).await
    })
    .await
}

/// Counts both copies of a request towards the memory of its namespace, because a server can keep the request open for hours. Doesn't wait,
/// so that the request is not delayed.
fn reserve_memory(headers: &HeaderMap, parts: &[Option<&str>], more: usize) -> Result<CacheMemory, RequestFailure> {
    let bytes = more
        + parts.iter().flatten().map(|part| part.len()).sum::<usize>()
        + headers.values().map(HeaderValue::len).sum::<usize>();
    let mut memory = CacheMemory::for_current_task();
    memory.resize(2 * bytes).map_err(|error| RequestFailure::out_of_memory(&error))?;
    Ok(memory)
}

/// Executes a request with its response within the share of the current namespace. A revert doesn't wait.
async fn within_share<T>(exchange: impl Future<Output = T>) -> T {
    match NAMESPACE.try_with(Clone::clone) {
        Ok(namespace) if !fair::is_reverting() => LIMITS.http_requests.run(&namespace, exchange).await,
        _ => exchange.await,
    }
}

/// Reads a response up to [`body::MAX_BODY`].
async fn read_response<B: Body<Data = Bytes>>(
    response: http::Response<B>,
    classify: impl Fn(B::Error) -> RequestFailure,
) -> Result<Value, RequestFailure> {
    let (parts, stream) = response.into_parts();
    let status = parts.status.as_u16();
    let mut named = Map::new();
    for (name, value) in &parts.headers {
        let value = limits::text(value.as_bytes().to_vec());
        let joined = named
            .get(name.as_str())
            .and_then(Value::as_str)
            .map_or_else(|| value.clone(), |earlier| format!("{earlier}, {value}"));
        named.insert(name.to_string(), json!(joined));
    }
    drop(parts);
    let body = match body::read(stream, &named, classify).await? {
        Ok(body) => body,
        Err(problem) => {
            let error = format!("failed to decode the body: {problem}");
            return Ok(json!({"status": status, "headers": named, "error": error}));
        }
    };
    let is_truncated = body.is_truncated;
    let mut response = response_value(status, named, body.into_vec());
    if is_truncated {
        response["error"] = "the body was truncated to 1 MiB".into();
    }
    Ok(response)
}

/// Returns the response for expressions. Moves the parts into it, because `json!` would copy them.
fn response_value(status: u16, headers: Map<String, Value>, body: Vec<u8>) -> Value {
    let parsed = limits::parse(&body);
    let mut response = Map::new();
    if let Err(error) = &parsed
        && error.is_data()
    {
        response.insert("error".into(), format!("failed to parse the body: {error}").into());
    }
    response.insert("status".into(), status.into());
    response.insert("headers".into(), headers.into());
    response.insert("json".into(), parsed.unwrap_or_default());
    response.insert("body".into(), limits::text(body).into());
    response.into()
}

fn classify_error(url: &Url, error: &reqwest::Error) -> RequestFailure {
    let mut source: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(current) = source {
        if let Some(refused) = current.downcast_ref::<HostError>() {
            return RequestFailure::forbidden_host(refused);
        }
        source = current.source();
    }
    let reason = if error.is_connect() { Reason::ConnectionFailed } else { Reason::RequestFailed };
    // The path and the query of the URL can contain secrets.
    RequestFailure {
        reason,
        message: format!("{}: {}", url.origin().ascii_serialization(), root_cause(error)),
        transient: true,
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

#[cfg(test)]
mod tests;
