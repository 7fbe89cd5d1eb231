//! Service to which an HTTP request goes through the API server.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Header, schema};

/// Headers that the API server, or a proxy in front of it, interprets itself.
const RESERVED_HEADERS: [&str; 11] = [
    "authorization",
    "connection",
    "content-length",
    "expect",
    "forwarded",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
/// Beginnings of the names of such headers.
const RESERVED_PREFIXES: [&str; 5] = ["impersonate-", "proxy-", "sec-websocket-", "x-forwarded-", "x-remote-"];

/// Protocol of a Service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Scheme {
    /// HTTP without TLS.
    #[default]
    #[serde(rename = "HTTP")]
    Http,
    /// HTTP with TLS. The API server does not verify the certificate.
    #[serde(rename = "HTTPS")]
    Https,
}

/// Service to which an API server forwards a request.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct HttpService {
    /// Name of the Service.
    #[schemars(length(min = 1, max = 1024))]
    pub name: String,
    /// Namespace of the Service. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Number or name of the Service's port.
    #[schemars(schema_with = "schema::int_or_string")]
    pub port: Value,
    /// Protocol of the port: `HTTP` (default) or `HTTPS`. The API server does not verify the certificate of the Service.
    #[serde(default, skip_serializing_if = "is_http")]
    pub scheme: Scheme,
    /// Path of the request, such as `/orders?state=open`. Defaults to `/`.
    #[schemars(length(max = 2048))]
    pub path: Option<String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
const fn is_http(scheme: &Scheme) -> bool {
    matches!(scheme, Scheme::Http)
}

impl HttpService {
    /// Checks a service whose expressions are evaluated, and the headers of the request.
    ///
    /// # Errors
    ///
    /// Returns the path of an invalid field, and what it accepts.
    pub fn check(&self, headers: &[Header]) -> Result<(), (&'static str, &'static str)> {
        self.check_fields(headers, |_| false)
    }

    /// Checks the fields without expressions, and the headers of the request.
    ///
    /// # Errors
    ///
    /// Returns the path of an invalid field, and what it accepts.
    pub fn check_constants(&self, headers: &[Header]) -> Result<(), (&'static str, &'static str)> {
        self.check_fields(headers, |text| text.contains("${"))
    }

    fn check_fields(
        &self,
        headers: &[Header],
        is_unknown: impl Fn(&str) -> bool,
    ) -> Result<(), (&'static str, &'static str)> {
        let port = self.port_text();
        let namespace = self.namespace.as_deref().filter(|namespace| !namespace.is_empty());
        let fields = [
            (is_label(&self.name) || is_unknown(&self.name), "service.name", "must be the name of a Service"),
            (
                namespace.is_none_or(|text| is_label(text) || is_unknown(text)),
                "service.namespace",
                "must be the name of a namespace",
            ),
            (is_port(&port) || is_unknown(&port), "service.port", "must be a number from 1 to 65535, or a port name"),
            (
                is_service_path(self.path()) || is_unknown(self.path()),
                "service.path",
                "must start with / and must not contain //, .., spaces, #, or encoded dots, slashes or percent signs",
            ),
            (
                !headers.iter().any(|header| is_reserved(&header.name)),
                "headers",
                "headers for the connection or the authentication, such as Host, Connection and Authorization, can't be \
                 sent to a service; use url",
            ),
        ];
        fields.into_iter().find(|(is_valid, ..)| !is_valid).map_or(Ok(()), |(_, field, problem)| Err((field, problem)))
    }

    fn port_text(&self) -> String {
        self.port.as_str().map_or_else(|| self.port.to_string(), str::to_owned)
    }

    /// Returns the path and the query of the request to the Service.
    pub fn path(&self) -> &str {
        self.path.as_deref().filter(|path| !path.is_empty()).unwrap_or("/")
    }

    /// Returns the namespace of the Service. `default` is the namespace of the run.
    pub fn namespace_or<'a>(&'a self, default: &'a str) -> &'a str {
        self.namespace.as_deref().filter(|namespace| !namespace.is_empty()).unwrap_or(default)
    }

    /// Returns the name of the Service with scheme and port. Roles that grant access to this Service only must contain it as the resource
    /// name.
    pub fn resource_name(&self) -> String {
        let scheme = if self.scheme == Scheme::Https { "https:" } else { "" };
        format!("{scheme}{}:{}", self.name, self.port_text())
    }
}

/// Returns the RBAC verb for requests with an HTTP method to a Service.
pub fn proxy_verb(method: Option<&str>) -> &'static str {
    match method {
        Some("POST") => "create",
        Some("PUT") => "update",
        Some("PATCH") => "patch",
        Some("DELETE") => "delete",
        _ => "get",
    }
}

fn is_label(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    (1..=63).contains(&text.len())
        && text.chars().all(|c| is_alphanumeric(c) || c == '-')
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
}

fn is_port(text: &str) -> bool {
    let is_number = text.chars().all(|c| c.is_ascii_digit());
    is_label(text) && (!is_number || text.parse::<u16>().is_ok_and(|port| port > 0))
}

/// Returns whether a path with an optional query stays below the path of a Service on each server that forwards it. Some servers decode a
/// path before they resolve `..`, and some remove repeated slashes.
pub fn is_service_path(text: &str) -> bool {
    let path = text.split('?').next().unwrap_or_default();
    let is_harmless = |escape: &str| {
        let byte = escape.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
        byte.is_some_and(|byte| !byte.is_ascii_control() && !b"./\\%".contains(&byte))
    };
    path.starts_with('/')
        && !path.contains("//")
        && text.chars().all(|c| c.is_ascii_graphic() && !"\"#<>\\^`{|}".contains(c))
        && path.split('%').skip(1).all(is_harmless)
        // Some servers ignore parameters after a semicolon.
        && !path.split('/').any(|segment| matches!(segment.split(';').next(), Some("." | "..")))
}

fn is_reserved(header: &str) -> bool {
    // Some proxies treat both characters alike.
    let name = header.trim().to_ascii_lowercase().replace('_', "-");
    RESERVED_HEADERS.contains(&name.as_str()) || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn service(fields: &Value) -> HttpService {
        let mut service = json!({"name": "shop", "port": 8080});
        service.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(service).unwrap()
    }

    #[test]
    fn path_stays_below_service() {
        for good in ["/", "/a/b/", "/a.b/..c", "/a%20b", "/a:b@c", "/find?q=a/../b&r=%2e%2e?", "/a;v=1"] {
            assert!(is_service_path(good), "{good}");
        }
        for bad in [
            "",
            "a",
            "?a",
            "..",
            "/..",
            "/../b",
            "/a/..",
            "/a/../../b",
            "/./a",
            "/%2e%2e/b",
            "/%2E./b",
            "/a%2f..%2fb",
            "/a%5c..",
            "/%252e%252e/b",
            "/%%32e",
            "/%",
            "/%2",
            "/%+2",
            "/a%0d%0aHost:b",
            "/a%00",
            "/..;/b",
            "//evil.example/",
            "/a//b",
            "http://evil.example/",
            "https:shop",
            "@evil.example/",
            "/a#b",
            "/a?b#c",
            "/a\\..\\b",
            "/a b",
            "/a\r\nHost: b",
            "/ä",
        ] {
            assert!(!is_service_path(bad), "{bad}");
        }
    }

    #[test]
    fn invalid_field_is_named() {
        for (fields, expected) in [
            (json!({}), None),
            (json!({"port": "http", "namespace": "", "scheme": "HTTPS"}), None),
            (json!({"name": "https:shop"}), Some("service.name")),
            (json!({"name": "shop/proxy"}), Some("service.name")),
            (json!({"name": "${params.name}"}), Some("service.name")),
            (json!({"namespace": ".."}), Some("service.namespace")),
            (json!({"port": 0}), Some("service.port")),
            (json!({"port": 65_536}), Some("service.port")),
            (json!({"port": "80/proxy"}), Some("service.port")),
            (json!({"path": "/../x"}), Some("service.path")),
        ] {
            let result = service(&fields).check(&[]);
            assert_eq!(result.err().map(|(field, _)| field), expected, "{fields}");
        }
        assert_eq!(service(&json!({"name": "${params.name}", "port": "${params.port}"})).check_constants(&[]), Ok(()));
    }

    #[test]
    fn header_can_not_change_identity_or_connection() {
        let check = |name: &str| service(&json!({})).check(&[Header { name: name.into(), value: "a".into() }]);
        for good in ["Content-Type", "X-Scope-OrgID", "Accept", "Cookie"] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for bad in [
            "Authorization",
            "Impersonate-User",
            "impersonate-group",
            "Impersonate_Group",
            "Impersonate-Extra-scopes",
            "Connection",
            "Upgrade",
            "Host",
            "Transfer-Encoding",
            "X-Remote-User",
        ] {
            assert_eq!(check(bad).unwrap_err().0, "headers", "{bad}");
        }
    }

    #[test]
    fn resource_name_has_scheme_and_port() {
        assert_eq!(service(&json!({})).resource_name(), "shop:8080");
        assert_eq!(service(&json!({"port": "web", "scheme": "HTTPS"})).resource_name(), "https:shop:web");
    }
}
