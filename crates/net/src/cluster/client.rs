//! Clients for API servers: the operator's own client, and clients that impersonate service accounts.

use std::{
    fmt, io,
    num::NonZeroUsize,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use futures::{
    TryStreamExt,
    future::{BoxFuture, ready},
};
use http::{HeaderName, HeaderValue, Request, Response};
use http_body_util::{BodyExt, Full, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Bytes, Frame};
use hyper_util::{
    client::legacy::{self, connect::HttpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use kube::{
    Client, Config,
    client::{Body, ConfigExt},
};
use lru::LruCache;
use serde::Deserialize;
use tower::{BoxError, Service, ServiceBuilder};

use super::{error::DeadlineExceeded, heartbeat, object::MAX_UID};
use crate::{
    cluster::pages::PAGE_SIZE,
    networks::{Networks, TENANT_HEADER, TENANT_HEADER_VALUE},
};
use soak_api::{
    limits::{MAX_TREE, TooLarge, enforced, tree_bytes},
    names::GROUP,
};
use soak_limits::{
    LIMITS,
    fair::{self, FairPermit, NAMESPACE},
    log_limit::LogLimit,
    memory::{CacheMemory, Input, OutOfMemory},
};

/// Maximum time to establish a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time until a response is complete. For watches and logs, maximum time until the response starts.
pub const CALL_DEADLINE: Duration = Duration::from_secs(30);
/// Maximum length of a response, in bytes. An object has at most 1.5 MiB in etcd, and lists are read in pages.
const MAX_RESPONSE: usize = 4 << 20;
/// Maximum length of an event of a watch, in bytes.
const MAX_EVENT: usize = 2 << 20;
/// Number of copies of an event for which the buffers of a watch have room.
const EVENT_COPIES: usize = 4;
/// Maximum length of a name, a namespace or a resourceVersion from another cluster, in bytes.
const MAX_IDENTIFIER: usize = 1 << 10;
/// Maximum length of a continue token from another cluster, in bytes. Those of Kubernetes have less than 1 KiB.
const MAX_CONTINUE_TOKEN: usize = 16 << 10;
/// Maximum length of the headers of a response from another cluster, in bytes.
const MAX_HEADERS: usize = 64 << 10;
/// Maximum number of unused connections to another cluster.
const MAX_IDLE_CONNECTIONS: usize = 4;
/// Maximum number of cached clients.
const MAX_CLIENTS: NonZeroUsize = NonZeroUsize::new(512).expect("not zero");

/// Extension of a request that the API server forwards to a Service.
pub const PROXY_REQUEST: &str = "service_proxy";

const IMPERSONATE_USER: HeaderName = HeaderName::from_static("impersonate-user");

/// Creates a client with the operator's own permissions.
///
/// The client never retries requests, because a repeated POST could create a second object (kube 2082). Requests end within
/// [`CALL_DEADLINE`], except for watches and logs.
pub fn connect(mut config: Config) -> kube::Result<Client> {
    config.default_retry = soak_api::test_switches::is_disabled("post-retry-off");
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = None;
    config.proxy_url =
        super::proxy::choose(&config.cluster_url, config.proxy_url.take(), |name| std::env::var(name).ok());
    config.write_timeout = Some(CALL_DEADLINE);
    let namespace = config.default_namespace.clone();
    let raw = Client::try_from(config)?;
    Ok(Client::new(LimitedService { inner: raw, deadline: CALL_DEADLINE, remote: false }, namespace))
}

/// Creates a client for an API server that a tenant has chosen. The client connects only to addresses that `networks` allows. It checks
/// the addresses of host names. `kubeconfig::read` has already checked hosts that are addresses. Timeouts and retries are the same as for
/// [`connect`].
pub fn connect_restricted(config: &Config, networks: &Networks) -> kube::Result<Client> {
    let mut config = config.clone();
    config.headers.push((TENANT_HEADER, TENANT_HEADER_VALUE));
    let mut connector = HttpConnector::new_with_resolver(networks.clone());
    connector.enforce_http(false);
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let connector = config.rustls_https_connector_with_connector(connector)?;
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(
            legacy::Client::builder(TokioExecutor::new())
                .http1_max_buf_size(MAX_HEADERS)
                // Without a timer, unused connections stay open.
                .pool_timer(TokioTimer::new())
                .pool_max_idle_per_host(MAX_IDLE_CONNECTIONS)
                .build(connector),
        );
    // All requests name their namespace. The kubeconfig's namespace can be long, and each clone of the client would copy it.
    let raw = Client::new(service, "default");
    Ok(Client::new(LimitedService { inner: raw, deadline: CALL_DEADLINE, remote: true }, "default"))
}

/// Service account that a client impersonates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Account {
    pub namespace: String,
    pub name: String,
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// The namespace or the name of a service account is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a valid service account name")]
pub struct InvalidAccount(String);

/// Clients that impersonate service accounts. They share the connections of one client.
#[derive(Clone)]
pub struct ImpersonatingClients {
    base: Client,
    impersonate: bool,
    clients: Arc<Mutex<LruCache<Account, Client>>>,
}

impl ImpersonatingClients {
    /// Creates impersonating clients for the cluster of `base`.
    pub fn new(base: Client) -> Self {
        Self { base, impersonate: true, clients: Arc::new(Mutex::new(LruCache::new(MAX_CLIENTS))) }
    }

    /// Returns the same client for all service accounts. This is for clusters to which a run connects with its own credentials. Namespaces
    /// share `LIMITS.remote_requests`. Must be called within a Tokio runtime.
    pub fn without_impersonation(base: &Client) -> Self {
        let client = base.clone();
        let send = move |request: Request<Body>| {
            let client = client.clone();
            async move {
                let _permit = acquire_remote_request()?;
                client.send(request).await.map_err(BoxError::from)
            }
        };
        let limited = Client::new(tower::service_fn(send), base.default_namespace());
        Self { impersonate: false, ..Self::new(limited) }
    }

    /// Returns whether the clients impersonate service accounts, which they do only on the operator's cluster.
    pub(super) const fn impersonates(&self) -> bool {
        self.impersonate
    }

    /// Returns the client without impersonation.
    pub fn operator(&self) -> &Client {
        &self.base
    }

    /// Returns a client that impersonates a service account. Must be called within a Tokio runtime.
    ///
    /// # Errors
    ///
    /// Returns an error if a name is not a DNS name. Other characters could change the impersonated user: `a:b` contains a separator.
    pub fn client(&self, account: &Account) -> Result<Client, InvalidAccount> {
        if ![&account.namespace, &account.name].into_iter().all(|name| is_dns_name(name)) {
            return Err(InvalidAccount(account.to_string()));
        }
        if !self.impersonate {
            return Ok(self.base.clone());
        }
        let user = format!("system:serviceaccount:{}:{}", account.namespace, account.name);
        let user = HeaderValue::try_from(user).map_err(|_| InvalidAccount(account.to_string()))?;
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let client = clients.get_or_insert(account.clone(), || {
            // The API server adds the groups of the service account.
            Client::new(Impersonate { inner: self.base.clone(), user }, account.namespace.clone())
        });
        Ok(client.clone())
    }
}

/// Returns a permit for a request to another cluster, which must be held until the response is complete. Reverts and the operator itself
/// need none.
///
/// # Errors
///
/// Returns an error if the namespace has used up its share, as if the server had refused the connection. Waiting for a permit would delay
/// the request, but callers assume that a write can't take effect long after their call.
fn acquire_remote_request() -> io::Result<Option<FairPermit>> {
    let Ok(namespace) = NAMESPACE.try_with(Clone::clone) else { return Ok(None) };
    if fair::is_reverting() {
        return Ok(None);
    }
    LIMITS.remote_requests.try_acquire(&namespace).map(Some).ok_or_else(|| {
        let message = format!("namespace {namespace} already waits for too many responses of other clusters");
        io::Error::new(io::ErrorKind::ConnectionRefused, message)
    })
}

/// Returns whether a string is a DNS name that Kubernetes accepts.
pub(super) fn is_dns_name(text: &str) -> bool {
    let edge = |c: Option<char>| c.is_some_and(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    text.len() <= 253
        && edge(text.chars().next())
        && edge(text.chars().next_back())
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '.'))
}

/// Service that adds the impersonation header to each request.
struct Impersonate {
    inner: Client,
    user: HeaderValue,
}

impl Service<Request<Body>> for Impersonate {
    type Response = Response<Body>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<Body>, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        // `send` waits until the shared client is ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.headers_mut().insert(IMPERSONATE_USER, self.user.clone());
        let inner = self.inner.clone();
        Box::pin(async move { inner.send(request).await.map_err(BoxError::from) })
    }
}

/// Body with a limited length.
type LimitedBody = UnsyncBoxBody<Bytes, BoxError>;

/// Service that limits the duration of requests and the size of responses.
struct LimitedService {
    inner: Client,
    deadline: Duration,
    remote: bool,
}

impl Service<Request<Body>> for LimitedService {
    type Response = Response<LimitedBody>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<LimitedBody>, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let inner = self.inner.clone();
        let kind = ResponseKind::from_request(&request);
        let deadline = if kind == ResponseKind::Proxy { Duration::MAX } else { self.deadline };
        let remote = self.remote;
        let is_remote_list =
            remote && matches!(request.extensions().get::<&'static str>(), Some(&("list" | "list_metadata")));
        let max_tree = if !self.remote && requests_own_resources(&request) { usize::MAX } else { enforced(MAX_TREE) };
        Box::pin(async move {
            let answer = async {
                let (parts, body) = inner.send(request).await.map_err(BoxError::from)?.into_parts();
                // kube treats only 4xx and 5xx as errors. It parses other responses, such as 300, as objects.
                let is_error = parts.status.is_client_error() || parts.status.is_server_error();
                let body = match kind {
                    ResponseKind::Log if parts.status.is_success() => body.map_err(BoxError::from).boxed_unsync(),
                    ResponseKind::Proxy => body.map_err(BoxError::from).boxed_unsync(),
                    ResponseKind::Watch if !is_error => {
                        let memory = CacheMemory::for_current_task();
                        let mut events = EventBuffer { max_tree, remote, memory, ..EventBuffer::default() };
                        let chunks = body.into_data_stream().map_err(BoxError::from);
                        let complete = chunks.and_then(move |chunk| ready(events.push(&chunk).map_err(BoxError::from)));
                        StreamBody::new(complete.map_ok(|chunk| Frame::data(chunk.into()))).boxed_unsync()
                    }
                    _ => {
                        let mut input = read_body(body).await?;
                        let is_too_large = input.prepare().await? > max_tree
                            || is_remote_list
                                && !is_error
                                && !serde_json::from_slice::<Page>(input.as_ref())?.is_within_limits();
                        if is_too_large {
                            return Err(TooLarge { limit: MAX_RESPONSE }.into());
                        }
                        if !remote {
                            heartbeat::inspect_response(parts.status, input.as_ref());
                        }
                        Full::new(Bytes::from_owner(input)).map_err(BoxError::from).boxed_unsync()
                    }
                };
                Ok(Response::from_parts(parts, body))
            };
            tokio::time::timeout(deadline, answer)
                .await
                .unwrap_or_else(|_| Err(DeadlineExceeded(deadline.as_secs()).into()))
        })
    }
}

/// Reads a response that is not streamed.
async fn read_body(body: Body) -> Result<Input, BoxError> {
    let (mut body, mut input) = (pin!(body), Input::new(enforced(MAX_RESPONSE)));
    while let Some(frame) = body.frame().await {
        let Ok(part) = frame?.into_data() else { continue };
        if input.len() + part.len() > enforced(MAX_RESPONSE) {
            return Err(TooLarge { limit: MAX_RESPONSE }.into());
        }
        input.push(&part).await?;
    }
    Ok(input)
}

/// Page of a list from another cluster.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Page {
    metadata: Identifiers,
    items: Option<Vec<Identified>>,
}

impl Page {
    /// Returns whether the identifiers are short, and kube can keep the page while it waits for the next one. The last page can have any
    /// number of items, because some APIs ignore the page size.
    fn is_within_limits(&self) -> bool {
        let items = self.items.as_deref().unwrap_or_default();
        let is_last = self.metadata.continue_.0 == 0;
        self.metadata.are_short()
            && items.iter().all(|item| item.metadata.are_short())
            && (is_last || items.len() <= PAGE_SIZE as usize)
    }
}

/// Event of a watch from another cluster.
#[derive(Default, Deserialize)]
#[serde(default)]
struct IdentifiedEvent {
    object: Identified,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Identified {
    metadata: Identifiers,
}

/// Fields that identify an object or a list. kube and the operator copy them, for example into the keys of maps.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Identifiers {
    name: Length,
    namespace: Length,
    uid: Length,
    resource_version: Length,
    #[serde(rename = "continue")]
    continue_: Length,
}

impl Identifiers {
    fn are_short(&self) -> bool {
        self.uid.0 <= MAX_UID
            && [&self.name, &self.namespace, &self.resource_version].iter().all(|length| length.0 <= MAX_IDENTIFIER)
            && self.continue_.0 <= MAX_CONTINUE_TOKEN
    }
}

/// Length of a string in bytes.
#[derive(Default, Deserialize)]
#[serde(from = "Option<String>")]
struct Length(usize);

impl From<Option<String>> for Length {
    fn from(text: Option<String>) -> Self {
        Self(text.map_or(0, |text| text.len()))
    }
}

/// How a response is read. For watches and logs, only the start of the response has a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResponseKind {
    Whole,
    Watch,
    Log,
    /// The response of a Service. Its reader limits the duration and the size.
    Proxy,
}

impl ResponseKind {
    fn from_request(request: &Request<Body>) -> Self {
        // kube sets this extension. The URL must not determine the kind, because it contains names that tenants choose.
        match request.extensions().get::<&'static str>() {
            Some(&("watch" | "watch_metadata")) => Self::Watch,
            Some(&"log_stream") => Self::Log,
            Some(&PROXY_REQUEST) => Self::Proxy,
            _ => Self::Whole,
        }
    }
}

/// Returns whether a request watches or lists the operator's own resources. Their responses have no memory limit, because a large object
/// of one tenant must not hide the objects of others. The objects are parsed later, one by one.
fn requests_own_resources(request: &Request<Body>) -> bool {
    let is_list = request.extensions().get::<&'static str>() == Some(&"list");
    let is_own = request.uri().path().strip_prefix("/apis/").is_some_and(|path| path.starts_with(GROUP));
    let is_operator = !request.headers().contains_key(&IMPERSONATE_USER);
    is_own && is_operator && (is_list || ResponseKind::from_request(request) == ResponseKind::Watch)
}

/// Events of a watch, with one event per line. Events that are too large are dropped, because an error would end the
/// watch for all objects.
#[derive(Default)]
struct EventBuffer {
    max_tree: usize,
    /// Whether the events are from another cluster.
    remote: bool,
    line: Vec<u8>,
    too_long: bool,
    /// Length of the longest line so far. The buffers of kube keep this size until the watch ends.
    longest_line: usize,
    /// Memory of the line and of these buffers. A server could send a long line in each of many watches.
    memory: CacheMemory,
}

impl EventBuffer {
    /// Adds a part of the response and returns the events that are now complete. Without memory for them, the watch ends.
    fn push(&mut self, chunk: &[u8]) -> Result<Vec<u8>, OutOfMemory> {
        let mut complete = Vec::new();
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.too_long |= self.line.len() + part.len() > enforced(MAX_EVENT);
            if self.too_long {
                self.line = Vec::new();
            } else {
                self.line.extend_from_slice(part);
            }
            self.longest_line = self.longest_line.max(self.line.len());
            self.memory.resize(EVENT_COPIES * self.longest_line)?;
            if !part.ends_with(b"\n") {
                continue;
            }
            let is_valid = |event: IdentifiedEvent| event.object.metadata.are_short();
            if std::mem::take(&mut self.too_long)
                || tree_bytes(&self.line) > self.max_tree
                || self.remote && !serde_json::from_slice(&self.line).is_ok_and(is_valid)
            {
                static DROPPED: LogLimit = LogLimit::new();
                if let Some(events) = DROPPED.count() {
                    tracing::warn!(
                        events,
                        limit = MAX_EVENT,
                        max_tree = self.max_tree,
                        "dropped a watch event because its object is too large"
                    );
                }
                self.line = Vec::new();
            } else if complete.is_empty() {
                complete = std::mem::take(&mut self.line);
            } else {
                complete.append(&mut self.line);
            }
        }
        Ok(complete)
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;
    use kube::{
        Api,
        api::{ListParams, WatchParams},
    };
    use serde_json::json;
    use soak_api::limits;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        task::JoinSet,
        time::timeout,
    };

    use super::{
        super::error::{Class, classify},
        *,
    };

    #[test]
    fn account_requires_dns_names() {
        for good in ["default", "soak-1", "a.b"] {
            assert!(is_dns_name(good), "{good}");
        }
        for bad in ["", "a:b", "kube-system:x", "A", "a\nb", "-a", "a_b", &"a".repeat(254)] {
            assert!(!is_dns_name(bad), "{bad}");
        }
    }

    /// Returns a client that calls `answer` for each request.
    fn client<F>(answer: impl Fn(Request<Body>) -> F + Send + 'static) -> Client
    where
        F: Future<Output = Result<Response<Body>, BoxError>> + Send + 'static,
    {
        Client::new(tower::service_fn(answer), "default")
    }

    #[tokio::test(start_paused = true)]
    async fn hanging_call_times_out_but_watch_does_not() {
        let hanging =
            LimitedService { inner: client(|_| std::future::pending()), deadline: CALL_DEADLINE, remote: false };
        let request = Request::get("/api/v1/pods").body(Body::empty()).unwrap();
        let error = Client::new(hanging, "default").send(request).await.unwrap_err();
        assert!(error.to_string().contains("did not respond within 30 s"), "{error}");
        assert!(classify(&error).ambiguous, "the server may have executed the request");
        let request = |path: &str| Request::get(path).body(Body::empty()).unwrap();
        // The kind of the request must not depend on the path, because a tenant can name an object `log`.
        let mut log = request("/api/v1/namespaces/n/pods/p/log?tailLines=5");
        assert_eq!(ResponseKind::from_request(&log), ResponseKind::Whole);
        log.extensions_mut().insert("log_stream");
        assert_eq!(ResponseKind::from_request(&log), ResponseKind::Log);
    }

    #[tokio::test]
    async fn object_name_does_not_turn_request_into_watch() {
        let inner = client(|_| async { Ok(Response::new(Body::from(vec![b'\n'; MAX_RESPONSE + 1]))) });
        let limited = LimitedService { inner, deadline: CALL_DEADLINE, remote: false };
        let client = Client::new(limited, "default");
        let request = Request::get("/api/v1/namespaces/team/pods/noisy/log?follow=true&watch=true").body(Vec::new());
        let error = client.request::<Pod>(request.unwrap()).await.unwrap_err();
        let pods: Api<Pod> = Api::namespaced(client, "team");
        assert!(limits::is_too_large(&error), "{error:?}");
        assert!(pods.watch(&WatchParams::default(), "0").await.is_ok(), "watches have no limit");
    }

    /// kube keeps the last version as long as a watch is open.
    #[tokio::test]
    async fn long_version_from_other_cluster_is_rejected() {
        let long = "1".repeat(MAX_CONTINUE_TOKEN + 1);
        let bookmark = |field: &str, version: &str| {
            let object = format!(r#"{{"apiVersion":"v1","kind":"Pod","metadata":{{"{field}":"{version}"}}}}"#);
            format!("{{\"type\":\"BOOKMARK\",\"object\":{object}}}\n")
        };
        let events = ["resourceVersion", r"resource\u0056ersion"].map(|field| bookmark(field, &long)).concat()
            + &bookmark("resourceVersion", "7");
        let list = format!(r#"{{"metadata":{{"resourceVersion":"7","continue":"{long}"}},"items":[]}}"#);
        let inner = client(move |request| {
            let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
            let text = if is_watch { &events } else { &list };
            ready(Ok(Response::new(Body::from(text.clone().into_bytes()))))
        });
        let remote = LimitedService { inner, deadline: CALL_DEADLINE, remote: true };
        let pods: Api<Pod> = Api::all(Client::new(remote, "default"));
        let events = pods.watch(&WatchParams::default(), "0").await.unwrap();
        assert_eq!(events.try_collect::<Vec<_>>().await.unwrap().len(), 1);
        assert!(limits::is_too_large(&pods.list(&ListParams::default()).await.unwrap_err()));
    }

    #[tokio::test]
    async fn page_from_other_cluster_is_rejected_if_it_would_keep_much_memory() {
        let long = "a".repeat(MAX_IDENTIFIER + 1);
        for (count, metadata, next, is_accepted) in [
            (PAGE_SIZE, json!({"name": "a", "uid": "1"}), "x", true),
            (PAGE_SIZE + 1, json!({}), "x", false),
            (1_000, json!({}), "", true),
            (1, json!({"uid": long}), "", false),
            (1, json!({"name": long}), "", false),
        ] {
            for status in [200, 300, 600] {
                let items = vec![json!({"metadata": metadata}); count as usize];
                let page = json!({"metadata": {"continue": next}, "items": items}).to_string().into_bytes();
                let inner =
                    client(move |_| ready(Ok(Response::builder().status(status).body(page.clone().into()).unwrap())));
                let remote = LimitedService { inner, deadline: CALL_DEADLINE, remote: true };
                let list = Api::<Pod>::all(Client::new(remote, "default")).list(&ListParams::default()).await;
                assert_eq!(list.is_ok(), is_accepted, "{status}, {count}, {metadata}");
            }
        }
    }

    #[tokio::test]
    async fn client_for_other_cluster_does_not_copy_namespace_of_kubeconfig() {
        soak_tls::install_provider();
        let mut config = Config::new(http::Uri::from_static("http://192.0.2.7"));
        config.default_namespace = "a".repeat(100_000);
        assert_eq!(connect_restricted(&config, &Networks::default()).unwrap().default_namespace(), "default");
    }

    /// The server of a tenant can send a part of each response and then nothing.
    #[tokio::test]
    async fn tenant_does_not_use_up_requests_to_other_clusters() {
        let (sender, mut requests) = tokio::sync::mpsc::unbounded_channel();
        let silent = client(move |request| {
            sender.send(request.uri().path().to_owned()).unwrap();
            std::future::pending()
        });
        let clients = ImpersonatingClients::without_impersonation(&silent);
        let send = |namespace: &str| {
            let request = Request::get(format!("/{namespace}")).body(Body::empty()).unwrap();
            let client = clients.operator().clone();
            NAMESPACE.scope(namespace.to_owned(), async move { client.send(request).await.unwrap_err() })
        };
        let mut attack: JoinSet<_> = (0..LIMITS.remote_requests.capacity()).map(|_| send("attacker")).collect();
        let rejected = timeout(Duration::from_secs(5), attack.join_next()).await.expect("all requests were sent");
        let failure = classify(&rejected.unwrap().unwrap());
        assert_eq!((failure.class, failure.ambiguous), (Class::Transient, false), "{failure}");
        for namespace in ["victim", "attacker/reverts"] {
            attack.spawn(send(namespace));
            let is_sent = async { while requests.recv().await.unwrap() != format!("/{namespace}") {} };
            assert!(timeout(Duration::from_secs(5), is_sent).await.is_ok(), "{namespace}");
        }
    }

    #[tokio::test]
    async fn long_headers_from_other_cluster_are_rejected() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let (mut connection, _) = listener.accept().await.unwrap();
            let _ = connection.read(&mut [0; 4_096]).await;
            let header = "a".repeat(4 * MAX_HEADERS);
            let response = format!("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nX: {header}\r\n\r\n");
            let _ = connection.write_all(response.as_bytes()).await;
            // An early end of the connection would also be an error.
            let _ = connection.read(&mut [0]).await;
        });
        soak_tls::install_provider();
        let client = connect_restricted(&Config::new(url), &Networks::allow_all()).unwrap();
        assert!(client.send(Request::get("/").body(Body::empty()).unwrap()).await.is_err());
    }

    #[tokio::test]
    async fn client_impersonates_account() {
        let base = client(|request| async move {
            let user = request.headers()["impersonate-user"].to_str().unwrap().to_owned();
            Ok(Response::builder().header("was", user).body(Body::empty()).unwrap())
        });
        let clients = ImpersonatingClients::new(base);
        let client = clients.client(&Account { namespace: "team".into(), name: "soak".into() }).unwrap();
        let request = Request::get("/").header("Impersonate-User", "admin").body(Body::empty()).unwrap();
        assert_eq!(client.send(request).await.unwrap().headers()["was"], "system:serviceaccount:team:soak");
        assert!(clients.client(&Account { namespace: "team".into(), name: "a:b".into() }).is_err());
    }

    /// By default, the kube client repeats a POST after these responses (kube 2082).
    #[tokio::test]
    async fn failed_post_is_not_repeated() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: http::Uri = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let answers = ["429 Too Many Requests", "503 Service Unavailable", "504 Gateway Timeout", ""];
        let server = tokio::spawn(async move {
            let mut posts = 0;
            while let Ok(Ok((mut connection, _))) = timeout(Duration::from_secs(2), listener.accept()).await {
                let mut request = vec![0; 4_096];
                let _ = connection.read(&mut request).await;
                let answer = answers.get(posts).copied().unwrap_or_default();
                posts += 1;
                if !answer.is_empty() {
                    let _ = connection
                        .write_all(
                            format!(
                                "HTTP/1.1 {answer}\r\nContent-Length: 0\r\nRetry-After: 0\r\nConnection: close\r\n\r\n"
                            )
                            .as_bytes(),
                        )
                        .await;
                }
            }
            posts
        });
        soak_tls::install_provider();
        let clients = ImpersonatingClients::new(connect(Config::new(url)).unwrap());
        let client = clients.client(&Account { namespace: "team".into(), name: "soak".into() }).unwrap();
        for answer in answers {
            let error = client
                .request_text(Request::post("/api/v1/namespaces/team/pods").body(b"{}".to_vec()).unwrap())
                .await
                .unwrap_err();
            let failure = classify(&error);
            assert_eq!(failure.class, Class::Transient, "{answer}: {error}");
            assert_eq!(failure.ambiguous, !answer.starts_with("429"), "{answer}: {error}");
        }
        assert_eq!(server.await.unwrap(), answers.len());
    }

    #[test]
    fn buffers_of_watches_stay_counted_after_long_event() {
        let event = format!("{}\n", " ".repeat(1 << 20));
        let open = |_| {
            let memory = CacheMemory::for_namespace("long-events");
            let mut events = EventBuffer { max_tree: MAX_TREE, memory, ..EventBuffer::default() };
            events.push(event.as_bytes()).ok().map(|_| events)
        };
        let watches: Vec<_> = (0..64).map_while(open).collect();
        assert!((1..32).contains(&watches.len()));
    }
}
