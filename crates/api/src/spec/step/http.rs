//! `http`: sends an HTTP request from the operator.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Behavior, Conditions, HttpService, MAX_EXPRESSION_BYTES, Runner, StartBehavior, StepSpec};
use crate::spec::connection::{Auth, Connection, RequestHeader, Tls};

/// Default success condition.
const DEFAULT_EXPECT: &str = "response.status < 400";

/// HTTP header with its value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Header {
    /// Name of the header.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Value of the header.
    #[schemars(length(max = 4096))]
    pub value: String,
}

/// HTTP request that the operator sends.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("has(self.url) != has(self.service)", "exactly one of url and service is required"))]
#[x_kube(validation = ("!has(self.cluster) || has(self.service)", "cluster requires service"))]
pub struct HttpStep {
    /// Role or cluster of `service`. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// URL of the request, with the scheme `http` or `https`. The operator sends the request, so the host name of a Service must include
    /// its namespace, as in `http://shop.shop.svc`. Use `service` for Services that the operator can't reach.
    #[schemars(length(min = 1, max = 2048))]
    pub url: Option<String>,
    /// Service to which the API server of its cluster forwards the request. This also works on other clusters.
    pub service: Option<HttpService>,
    /// HTTP method: `GET` (default), `HEAD`, `POST`, `PUT`, `PATCH` or `DELETE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(GET|HEAD|POST|PUT|PATCH|DELETE)$"))]
    pub method: Option<String>,
    /// HTTP headers of the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub headers: Vec<RequestHeader>,
    /// Credentials from a Secret, which the service account must be able to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auth: Option<Box<Auth>>,
    /// Certificates for a URL with the scheme `https`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Box<Tls>>,
    /// Body of the request.
    #[schemars(length(max = 65536))]
    pub body: Option<String>,
    /// CEL condition on `response` under which the step succeeds. `response` has `status`, `headers`, `body`, `json` and
    /// `durationMilliseconds`. Defaults to `response.status < 400`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: Option<String>,
    /// PEM certificates of the certificate authorities that are trusted in addition to the public ones.
    #[schemars(length(max = 65536))]
    pub ca_bundle: Option<String>,
}

impl HttpStep {
    /// Returns the fields that say how the request connects.
    pub fn connection(&self) -> Connection<'_> {
        Connection {
            headers: &self.headers,
            auth: self.auth.as_deref(),
            tls: self.tls.as_deref(),
            ca_bundle: self.ca_bundle.as_deref(),
        }
    }
}

impl StepSpec for HttpStep {
    const BEHAVIOR: Behavior = Behavior { start: StartBehavior::AtMostOnce, runner: Runner::Server, ..Behavior::READ };

    /// Returns the start behavior, which depends on the method. RFC 9110 defines which methods are idempotent.
    fn behavior(&self) -> Behavior {
        let start = match self.method.as_deref() {
            None | Some("GET" | "HEAD" | "PUT" | "DELETE") => StartBehavior::Repeatable,
            Some(_) => StartBehavior::AtMostOnce,
        };
        Behavior { start, ..Self::BEHAVIOR }
    }

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn templates(&self) -> Value {
        let Self { cluster: _, url, service, method: _, headers, auth, tls, body, success_condition: _, ca_bundle } =
            self;
        json!({ "url": url, "service": service, "headers": headers, "auth": auth, "tls": tls, "body": body, "caBundle": ca_bundle })
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions {
            success: Some(("successCondition", self.success_condition.as_deref().unwrap_or(DEFAULT_EXPECT))),
            failure: None,
            subject: Some("response"),
        }
    }

    fn check_constants(&self) -> Result<(), (&'static str, &'static str)> {
        let Self { cluster, url, service, .. } = self;
        if cluster.is_some() && service.is_none() {
            return Err(("cluster", "requires service, because a URL belongs to no cluster"));
        }
        check_target(url.as_deref(), service.as_ref(), self.connection())?;
        let is_valid = |url: &String| url.starts_with("http://") || url.starts_with("https://") || url.contains("${");
        if url.as_ref().is_none_or(is_valid) { Ok(()) } else { Err(("url", "must start with http:// or https://")) }
    }

    fn sort_lists(&mut self) {
        self.headers.sort_by(|a, b| a.name.cmp(&b.name));
    }
}

/// Checks the URL or Service of a request, and the fields that depend on it.
///
/// # Errors
///
/// Returns the path of an invalid field, and what it accepts.
pub fn check_target(
    url: Option<&str>,
    service: Option<&HttpService>,
    connection: Connection<'_>,
) -> Result<(), (&'static str, &'static str)> {
    const NEEDS_URL: &str = "requires url, because the API server connects to the service";
    connection.check()?;
    match (url, service) {
        (Some(_), None) => Ok(()),
        (None, Some(_)) if connection.ca_bundle.is_some() => Err(("caBundle", NEEDS_URL)),
        (None, Some(_)) if connection.auth.is_some() => Err(("auth", NEEDS_URL)),
        (None, Some(_)) if connection.tls.is_some() => Err(("tls", NEEDS_URL)),
        (None, Some(service)) => {
            let names = connection.headers.iter().map(|it| Header { name: it.name.clone(), value: String::new() });
            service.check_constants(&names.collect::<Vec<_>>())
        }
        _ => Err(("url", "exactly one of url and service is required")),
    }
}
