//! Requests to Services, which an API server forwards.

use http::{HeaderMap, Method, StatusCode, Uri, header::LOCATION, response::Parts};
use kube::{Client, client::Body, core::Status};
use reqwest::Url;
use serde_json::Value;

use super::{MAX_REDIRECTS, RequestFailure, parse_headers, parse_method, read_response, reserve_memory, within_share};
use crate::cluster::{
    client::PROXY_REQUEST,
    confirm::retry_until_confirmed,
    error::{ApiFailure, Class, classify_status},
};
use soak_api::{
    Reason,
    spec::step::{Header, HttpService, Scheme, is_service_path},
};

/// Validated request to a Service.
#[derive(Clone, Debug)]
pub struct ServiceRequest {
    /// Namespace and name of the Service, for messages.
    title: String,
    /// Path under which the API server forwards requests to the Service.
    prefix: String,
    /// Origin at which pods reach the Service: scheme, host (`NAME.NAMESPACE.svc`) and port number, if known.
    origin: (&'static str, String, Option<u16>),
    path: String,
    method: Method,
    headers: HeaderMap,
    body: Option<String>,
}

impl ServiceRequest {
    /// Validates a request. `namespace` is the default namespace of the Service.
    ///
    /// # Errors
    ///
    /// Returns a message that starts with the name of the invalid field.
    pub fn new(
        service: &HttpService,
        namespace: &str,
        method: Option<&str>,
        headers: &[Header],
        body: Option<String>,
    ) -> Result<Self, String> {
        service.check(headers).map_err(|(field, problem)| format!("{field}: {problem}"))?;
        let namespace = service.namespace_or(namespace);
        Ok(Self {
            title: format!("{namespace}/{}", service.name),
            prefix: format!("/api/v1/namespaces/{namespace}/services/{}/proxy", service.resource_name()),
            origin: (
                if service.scheme == Scheme::Http { "http" } else { "https" },
                format!("{}.{namespace}.svc", service.name),
                service.resource_name().rsplit(':').next().and_then(|port| port.parse().ok()),
            ),
            path: service.path().to_owned(),
            method: parse_method(method)?,
            headers: parse_headers(headers.iter().map(|Header { name, value }| (name.as_str(), value.as_str())))?,
            body,
        })
    }

    /// Sends the request with the permissions of `client`. Returns the response of the Service as [`send`](super::send) does, or the reason
    /// why the API server did not get one. Follows redirects of `GET` and `HEAD` requests within the Service.
    ///
    /// The caller must limit the time.
    ///
    /// # Errors
    ///
    /// Returns an error if the API server does not respond or rejects the request.
    pub async fn send(&self, client: &Client) -> Result<Result<Value, RequestFailure>, ApiFailure> {
        let _memory = match reserve_memory(&self.headers, &[self.body.as_deref()], 0) {
            Ok(memory) => memory,
            Err(failure) => return Ok(Err(failure)),
        };
        within_share(self.send_and_confirm(client)).await
    }

    async fn send_and_confirm(&self, client: &Client) -> Result<Result<Value, RequestFailure>, ApiFailure> {
        let send = |method| retry_until_confirmed(Class::Forbidden, move || self.send_once(client, method));
        let result = send(&self.method).await?;
        // Only the body shows whether an error is from the Service or from the API server, and a response to `HEAD` has no body.
        if self.method == Method::HEAD
            && result.as_ref().is_ok_and(|response| response["status"].as_u64() >= Some(400))
            && let Err(failure) = send(&Method::GET).await?
        {
            return Ok(Err(failure));
        }
        Ok(result)
    }

    async fn send_once(&self, client: &Client, method: &Method) -> Result<Result<Value, RequestFailure>, ApiFailure> {
        let mut path = self.path.clone();
        let mut redirects = 0;
        let response = loop {
            let mut request = http::Request::new(Body::from(self.body.clone().unwrap_or_default().into_bytes()));
            let uri: Result<Uri, _> = format!("{}{path}", self.prefix).parse();
            *request.uri_mut() = uri.map_err(|_| ApiFailure::definite(Class::Invalid, "service.path: invalid path"))?;
            *request.method_mut() = method.clone();
            *request.headers_mut() = self.headers.clone();
            request.extensions_mut().insert(PROXY_REQUEST);
            let (parts, body) = client.send(request).await?.into_parts();
            match self.redirected_path(&path, &parts) {
                Some(next) if redirects < MAX_REDIRECTS => (path, redirects) = (next, redirects + 1),
                Some(_) => {
                    let message = format!("Service {}: more than {MAX_REDIRECTS} redirects", self.title);
                    return Ok(Err(RequestFailure { reason: Reason::RequestFailed, message, transient: true }));
                }
                None => break http::Response::from_parts(parts, body),
            }
        };
        let interrupted = |error: kube::Error| RequestFailure {
            reason: Reason::RequestFailed,
            message: format!("Service {}: {}", self.title, ApiFailure::from(error).message),
            transient: true,
        };
        match read_response(response, interrupted).await {
            Ok(response) => match api_server_error(&response) {
                Some(failure) if failure.class == Class::Transient || failure.is_not_found() => {
                    Ok(Err(RequestFailure {
                        reason: Reason::ConnectionFailed,
                        message: format!("the API server can't reach Service {}: {}", self.title, failure.message),
                        transient: true,
                    }))
                }
                Some(failure) => Err(failure),
                None => Ok(Ok(response)),
            },
            Err(failure) => Ok(Err(failure)),
        }
    }

    /// Returns the path to which a response redirects, if it belongs to the same Service.
    ///
    /// The API server adds the prefix to absolute paths. The host doesn't matter, because each request goes to the same API server.
    fn redirected_path(&self, path: &str, response: &Parts) -> Option<String> {
        let is_redirect = matches!(
            response.status,
            StatusCode::MOVED_PERMANENTLY
                | StatusCode::FOUND
                | StatusCode::SEE_OTHER
                | StatusCode::TEMPORARY_REDIRECT
                | StatusCode::PERMANENT_REDIRECT
        );
        if !is_redirect || !matches!(self.method, Method::GET | Method::HEAD) {
            return None;
        }
        let current = Url::parse(&format!("http://api-server.invalid{}{path}", self.prefix)).ok()?;
        let target = current.join(response.headers.get(LOCATION)?.to_str().ok()?).ok()?;
        let path = target.path().strip_prefix(&self.prefix).or(self.has_origin(&target).then(|| target.path()))?;
        let path = target.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
        is_service_path(&path).then_some(path)
    }

    /// Returns whether a URL has one of the DNS names of the Service, and its scheme and port.
    fn has_origin(&self, url: &Url) -> bool {
        let (scheme, host, port) = &self.origin;
        url.scheme() == *scheme
            && port.is_none_or(|port| url.port_or_known_default() == Some(port))
            && url.host_str().is_some_and(|name| name.split('.').zip(host.split('.')).all(|(one, other)| one == other))
    }
}

/// Returns the error of an API server that did not forward a request. Errors of a Service that is an API server itself have other details.
fn api_server_error(response: &Value) -> Option<ApiFailure> {
    let body = &response["json"];
    let is_error = body["kind"] == "Status" && body["apiVersion"] == "v1" && body["code"] == response["status"];
    if !is_error || !(body["details"]["kind"] == "services" || response["status"].as_u64() >= Some(500)) {
        return None;
    }
    serde_json::from_value::<Status>(body.clone()).ok().map(|status| classify_status(&status))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use http::{Request, Response};
    use serde_json::json;
    use tower::BoxError;

    use super::*;

    /// Sends a request to a simulated API server. `respond` returns the status, the `Location` and the body for a path. Returns the result
    /// and the requests.
    async fn send(
        method: &str,
        service: Value,
        respond: impl Fn(&str) -> (u16, &'static str, Value) + Send + 'static,
    ) -> (Result<Result<Value, RequestFailure>, ApiFailure>, Vec<String>) {
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let received = requests.clone();
        let serve = move |request: Request<Body>| {
            let path = request.uri().path_and_query().unwrap().to_string();
            let (status, location, body) = respond(&path);
            received.lock().unwrap().push(format!("{} {path}", request.method()));
            let response = Response::builder().status(status).header("Location", location);
            std::future::ready(response.body(Body::from(body.to_string().into_bytes())).map_err(BoxError::from))
        };
        let client = Client::new(tower::service_fn(serve), "n");
        let service: HttpService = serde_json::from_value(service).unwrap();
        let request = ServiceRequest::new(&service, "team", Some(method), &[], None).unwrap();
        let result = request.send(&client).await;
        let requests = requests.lock().unwrap().clone();
        (result, requests)
    }

    fn status(code: u16, message: &str, details: &Value) -> Value {
        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "reason": "", "code": code, "details": details})
    }

    #[tokio::test]
    async fn request_uses_service_proxy() {
        let service = json!({"name": "shop", "namespace": "web", "port": 443, "scheme": "HTTPS", "path": "/a?b=c"});
        let (result, requests) = send("POST", service, |_| (201, "", json!({"id": 7}))).await;
        let response = result.unwrap().unwrap();
        assert_eq!((&response["status"], &response["json"]["id"]), (&json!(201), &json!(7)));
        assert_eq!(requests, ["POST /api/v1/namespaces/web/services/https:shop:443/proxy/a?b=c"]);
        let (_, requests) = send("GET", json!({"name": "shop", "port": "http"}), |_| (200, "", Value::Null)).await;
        assert_eq!(requests, ["GET /api/v1/namespaces/team/services/shop:http/proxy/"]);
    }

    #[tokio::test]
    async fn redirect_is_followed_only_within_service() {
        const PREFIX: &str = "/api/v1/namespaces/team/services/shop:80/proxy";
        for (location, expected) in [
            ("/api/v1/namespaces/team/services/shop:80/proxy/b?c", Some("/b?c")),
            ("https://10.0.0.1/api/v1/namespaces/team/services/shop:80/proxy/b", Some("/b")),
            ("http://shop/b", Some("/b")),
            ("http://shop.team.svc.cluster.local:80/b?c", Some("/b?c")),
            ("http://shop.other.svc/b", None),
            ("http://shop:81/b", None),
            ("https://shop:80/b", None),
            ("http://shop/..%2f..%2fadmin:80/proxy/", None),
            ("b", Some("/a/b")),
            ("../b", Some("/b")),
            ("../../../../secrets", None),
            ("/api/v1/namespaces/team/secrets", None),
            ("/api/v1/namespaces/team/services/shop:80/proxy/../../../../secrets", None),
            ("/api/v1/namespaces/team/services/shop:80/proxy/%2e%2e/%2e%2e/admin:80/proxy/", None),
            ("/api/v1/namespaces/team/services/shop:80/proxy/..%2f..%2fadmin:80/proxy/", None),
            ("/api/v1/namespaces/team/services/shop:80/proxy-2/", None),
            ("https://evil.example/", None),
            ("//evil.example/", None),
        ] {
            let respond = move |path: &str| {
                if path.ends_with("/a/") { (302, location, Value::Null) } else { (200, "", Value::Null) }
            };
            let service = json!({"name": "shop", "port": 80, "path": "/a/"});
            let (result, requests) = send("GET", service.clone(), respond).await;
            let next = expected.map(|path| format!("GET {PREFIX}{path}"));
            assert_eq!(requests.get(1), next.as_ref(), "{location}");
            let status = if expected.is_some() { 200 } else { 302 };
            assert_eq!(result.unwrap().unwrap()["status"], status, "{location}");
            let (_, requests) = send("POST", service, respond).await;
            assert_eq!(requests.len(), 1, "a POST request is not repeated");
        }
        let (result, requests) = send("GET", json!({"name": "shop", "port": 80}), |_| (302, "", Value::Null)).await;
        assert_eq!(
            (result.unwrap().unwrap_err().reason.as_str(), requests.len()),
            ("RequestFailed", MAX_REDIRECTS + 1)
        );
    }

    #[tokio::test]
    async fn error_of_head_request_is_confirmed_with_get() {
        for (body, is_from_service) in [(status(503, "no endpoints", &Value::Null), false), (json!("busy"), true)] {
            let bodies = Mutex::new(vec![body, Value::Null]);
            let respond = move |_: &str| (503, "", bodies.lock().unwrap().pop().unwrap());
            let (result, _) = send("HEAD", json!({"name": "shop", "port": 80}), respond).await;
            assert_eq!(result.unwrap().is_ok(), is_from_service);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn error_of_api_server_differs_from_response_of_service() {
        let get = async |code: u16, body: Value| {
            send("GET", json!({"name": "shop", "port": 80}), move |_| (code, "", body.clone())).await.0
        };
        let endpoints = status(503, "no endpoints available for service \"shop\"", &Value::Null);
        let failure = get(503, endpoints).await.unwrap().unwrap_err();
        assert_eq!((failure.reason.as_str(), failure.transient), ("ConnectionFailed", true));
        assert_eq!(
            failure.message,
            "the API server can't reach Service team/shop: no endpoints available for service \"shop\""
        );
        let missing = status(404, "services \"shop\" not found", &json!({"name": "shop", "kind": "services"}));
        assert_eq!(get(404, missing).await.unwrap().unwrap_err().reason, "ConnectionFailed");
        let text = r#"services "shop:80" is forbidden: User "system:serviceaccount:team:soak" cannot get resource "services/proxy" in API group "" in the namespace "team""#;
        let denied = status(403, text, &json!({"name": "shop:80", "kind": "services"}));
        let failure = get(403, denied).await.unwrap_err();
        assert_eq!(failure.class, Class::Forbidden);
        assert!(failure.message.contains("team/soak cannot get services/proxy in namespace team"), "{failure}");
        for (code, body) in [(503, json!("overloaded")), (404, status(404, "not found", &json!({"kind": "pods"})))] {
            assert_eq!(get(code, body).await.unwrap().unwrap()["status"], code);
        }
    }
}
