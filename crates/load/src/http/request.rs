//! Requests of the built-in generator: which one is next, and what it contains.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use http_body_util::Full;
use hyper::body::Bytes;
use memchr::memmem::Finder;

use super::{origin::Origin, template::Template};
use crate::config::{Auth, Http, Request, Text, Variable};

/// Order of the requests by smooth weighted round-robin, so that even a short load has the requested mix.
pub(super) struct Mix {
    /// Weight and current credit of each request.
    entries: Vec<(i64, i64)>,
    /// Number of requests that were chosen at least once. Each is sent at the start, so that a wrong URL shows at once.
    introduced: usize,
}

impl Mix {
    pub fn new(weights: impl Iterator<Item = u32>) -> Self {
        Self { entries: weights.map(|weight| (weight.into(), 0)).collect(), introduced: 0 }
    }

    /// Returns the index of the next request.
    pub fn next(&mut self) -> usize {
        self.entries.iter_mut().for_each(|(weight, credit)| *credit += *weight);
        let best = (0..self.entries.len()).max_by_key(|index| self.entries[*index].1).unwrap_or(0);
        let chosen = if self.introduced < self.entries.len() { self.introduced } else { best };
        self.introduced = self.introduced.saturating_add(1);
        self.entries[chosen].1 -= self.entries.iter().map(|(weight, _)| weight).sum::<i64>();
        chosen
    }
}

/// Invalid field of a request.
#[derive(Debug, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct RequestError {
    pub field: &'static str,
    pub problem: String,
}

impl RequestError {
    fn new(field: &'static str, problem: impl Into<String>) -> Self {
        Self { field, problem: problem.into() }
    }
}

impl From<RequestError> for String {
    fn from(error: RequestError) -> Self {
        error.to_string()
    }
}

/// Part of a request that can contain variables.
enum Part<T> {
    Constant(T),
    Varying(Template),
}

/// Parsed request.
pub(super) struct Prepared {
    pub name: String,
    pub origin: Origin,
    pub method: Method,
    /// Condition on the body of the response.
    pub body_contains: Option<Finder<'static>>,
    uri: Part<Uri>,
    headers: HeaderMap,
    body: Part<Bytes>,
    expected_status: Vec<u16>,
}

impl Prepared {
    pub fn new(request: &Request, http: &Http) -> Result<Self, String> {
        let host = request.headers.iter().rfind(|(name, _)| name.eq_ignore_ascii_case(header::HOST.as_str()));
        let host = host.map(|(_, value)| value.read()).transpose()?;
        let mut prepared = Self::parse(request, &http.variables, http.is_http2, host)?;
        if let Some(auth) = &http.auth {
            let value = match auth {
                Auth::Bearer(token) => format!("Bearer {}", token.read()?),
                Auth::Basic(user, password) => {
                    format!("Basic {}", STANDARD.encode(format!("{}:{}", user.read()?, password.read()?)))
                }
            };
            prepared.set_header(header::AUTHORIZATION.as_str(), &value)?;
        }
        for (name, value) in &request.headers {
            prepared.set_header(name, &value.read()?)?;
        }
        if http.is_http2 {
            prepared.headers.remove(header::HOST);
        }
        Ok(prepared)
    }

    /// Parses a request without its headers. `host` is the value of the header `Host`.
    fn parse(
        request: &Request,
        variables: &BTreeMap<String, Variable>,
        is_http2: bool,
        host: Option<String>,
    ) -> Result<Self, RequestError> {
        let Request { name, weight: _, method, url, headers: _, body, expected_status, body_contains } = request;
        let (origin, path) = Origin::parse(url).map_err(|problem| RequestError::new("url", problem))?;
        let mut headers = HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static("soak-operator"))]);
        // HTTP/2 has the server in the URI of the request, and HTTP/1.1 in a header.
        let named = Origin { authority: host.unwrap_or_else(|| origin.authority.clone()), ..origin.clone() };
        let target = if is_http2 { format!("{named}{path}") } else { path };
        if !is_http2 {
            headers.extend(HeaderValue::from_str(&origin.authority).map(|host| (header::HOST, host)));
        }
        let uri = Template::parse(&target, variables).map_err(|problem| RequestError::new("url", problem))?;
        let example = uri
            .render(0, 0, true)
            .parse()
            .map_err(|_| RequestError::new("url", "must have no spaces; write them as %20"))?;
        if body.trim_start().starts_with(['{', '[']) {
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        // Some servers answer 411 without it.
        if body.is_empty() && ["POST", "PUT", "PATCH"].contains(&method.as_str()) {
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        let template = Template::parse(body, variables).map_err(|problem| RequestError::new("body", problem))?;
        Ok(Self {
            name: name.clone(),
            origin,
            method: method
                .parse()
                .map_err(|_| RequestError::new("method", "must be an HTTP method such as GET or POST"))?,
            body_contains: body_contains.as_ref().map(|text| Finder::new(text).into_owned()),
            uri: if uri.is_constant() { Part::Constant(example) } else { Part::Varying(uri) },
            headers,
            body: if template.is_constant() { Part::Constant(body.clone().into()) } else { Part::Varying(template) },
            expected_status: expected_status.clone(),
        })
    }

    fn set_header(&mut self, name: &str, value: &str) -> Result<(), RequestError> {
        let parsed = HeaderName::try_from(name)
            .map_err(|_| RequestError::new("headers", format!("`{name}` must be the name of a header")))?;
        let value = HeaderValue::from_str(value)
            .map_err(|_| RequestError::new("headers", format!("the value of {name} must be a single line")))?;
        self.headers.insert(parsed, value);
        Ok(())
    }

    /// Returns the request with a number. `seed` determines its random values.
    pub fn build(&self, number: u64, seed: u64) -> http::Request<Full<Bytes>> {
        let mut request = http::Request::new(Full::new(match &self.body {
            Part::Constant(body) => body.clone(),
            Part::Varying(template) => template.render(number, seed, false).into(),
        }));
        *request.uri_mut() = match &self.uri {
            Part::Constant(uri) => uri.clone(),
            // The values of variables are escaped, so each URI is as valid as the first one.
            Part::Varying(template) => template.render(number, seed, true).parse().unwrap_or_default(),
        };
        *request.method_mut() = self.method.clone();
        *request.headers_mut() = self.headers.clone();
        request
    }

    pub fn is_unlisted_redirect(&self, status: StatusCode) -> bool {
        self.expected_status.is_empty() && status.is_redirection() && status != StatusCode::NOT_MODIFIED
    }

    pub fn expects(&self, status: StatusCode) -> bool {
        let status = status.as_u16();
        if self.expected_status.is_empty() { status < 400 } else { self.expected_status.contains(&status) }
    }
}

/// Checks a request before a worker gets it.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn check_request(request: &Request, variables: &BTreeMap<String, Variable>) -> Result<(), RequestError> {
    let mut prepared = Prepared::parse(request, variables, false, None)?;
    request.headers.iter().try_for_each(|(name, value)| match value {
        Text::Value(value) => prepared.set_header(name, value),
        Text::Env(_) => prepared.set_header(name, ""),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mix_starts_with_each_request_and_follows_weights() {
        let mut mix = Mix::new([90, 9, 1].into_iter());
        let order: Vec<usize> = (0..1_000).map(|_| mix.next()).collect();
        assert_eq!(order[..3], [0, 1, 2]);
        assert_eq!([0, 1, 2].map(|index| order.iter().filter(|it| **it == index).count()), [900, 90, 10]);
    }

    #[test]
    fn invalid_url_error_names_cure() {
        let variables = [("n".to_owned(), Variable::Counter(0))].into();
        for (url, expected) in [
            ("shop/orders", "must start with http:// or https://"),
            ("http://shop:http/", "port"),
            ("http://shop/a b", "%20"),
            ("http://shop-$(n)/", "host"),
            ("http://user:password@shop/", "auth"),
        ] {
            let request = Request { url: url.into(), method: "GET".into(), ..Request::default() };
            let error = check_request(&request, &variables).unwrap_err().to_string();
            assert!(error.starts_with("url: ") && error.contains(expected), "{url}: {error}");
        }
    }
}
