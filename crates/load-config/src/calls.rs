//! Requests in their protocols. Parsing them finds each error that a worker would find.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, header};
use memchr::memmem::Finder;
use serde::de::IgnoredAny;

use crate::{
    config::{Protocol, Request, Text, Variable},
    error::RequestError,
    head::Head,
    origin::Origin,
    template::{Part, Template},
};

/// Parsed request in any protocol.
pub enum Parsed {
    Http(HttpRequest),
    Grpc(GrpcRequest),
    Tcp(TcpRequest),
}

impl Parsed {
    /// Parses a request without its headers, and returns its server too.
    pub fn new(
        request: &Request,
        variables: &BTreeMap<String, Variable>,
        protocol: &Protocol,
        has_tls: bool,
    ) -> Result<(Origin, Self), RequestError> {
        let address = || Origin::from_address(&request.url, has_tls).map_err(|it| RequestError::new("address", it));
        Ok(match protocol {
            Protocol::Http1 | Protocol::Http2 => {
                let (origin, call) = HttpRequest::parse(request, variables, protocol.is_http2())?;
                (origin, Self::Http(call))
            }
            Protocol::Grpc { .. } => (address()?, Self::Grpc(GrpcRequest::parse(request, &address()?, variables)?)),
            Protocol::Tcp { is_hex } => (address()?, Self::Tcp(TcpRequest::parse(request, variables, *is_hex)?)),
        })
    }
}

/// Checks a request before a worker gets it.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn check_request(
    request: &Request,
    variables: &BTreeMap<String, Variable>,
    protocol: &Protocol,
) -> Result<(), RequestError> {
    let known = |(name, value): &(String, Text)| match value {
        Text::Value(_) => (name.clone(), value.clone()),
        Text::Mounted { .. } => (name.clone(), Text::Value("value".into())),
    };
    let request = Request { headers: request.headers.iter().map(known).collect(), ..request.clone() };
    match Parsed::new(&request, variables, protocol, false)?.1 {
        Parsed::Http(HttpRequest { head, .. }) | Parsed::Grpc(GrpcRequest { head, .. }) => {
            head.read_headers(&request.headers, None)
        }
        Parsed::Tcp(_) => Ok(()),
    }
}

/// Parsed request of HTTP.
pub struct HttpRequest {
    pub head: Head,
    pub body: Part<Bytes>,
    pub expected_status: Vec<u16>,
    pub allows_client_errors: bool,
    pub body_contains: Option<Finder<'static>>,
}

impl HttpRequest {
    fn parse(
        request: &Request,
        variables: &BTreeMap<String, Variable>,
        is_http2: bool,
    ) -> Result<(Origin, Self), RequestError> {
        let Request { method, url, body, expected_status, body_contains, .. } = request;
        let (origin, path) = Origin::parse(url).map_err(|problem| RequestError::new("url", problem))?;
        let mut headers = HeaderMap::new();
        if body.trim_start().starts_with(['{', '[']) {
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        // Some servers answer 411 without it.
        if body.is_empty() && ["POST", "PUT", "PATCH"].contains(&method.as_str()) {
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        let method =
            method.parse().map_err(|_| RequestError::new("method", "must be an HTTP method such as GET or POST"))?;
        let head = Head::new(method, headers, is_http2).with_target(&origin, &path, request, variables)?;
        let template = Template::parse(body, variables).map_err(|problem| RequestError::new("body", problem))?;
        let call = Self {
            head,
            body: if template.is_constant() { Part::Constant(body.clone().into()) } else { Part::Varying(template) },
            expected_status: expected_status.clone(),
            allows_client_errors: request.allows_client_errors,
            body_contains: body_contains.as_ref().map(|text| Finder::new(text).into_owned()),
        };
        Ok((origin, call))
    }
}

/// Parsed call of gRPC.
pub struct GrpcRequest {
    pub head: Head,
    pub service: String,
    pub method: String,
    pub body: Template,
    pub expected_status: Vec<u16>,
    pub body_contains: Option<Finder<'static>>,
}

impl GrpcRequest {
    fn parse(request: &Request, origin: &Origin, variables: &BTreeMap<String, Variable>) -> Result<Self, RequestError> {
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._".contains(c));
        let name = request.method.trim_start_matches('/');
        let (service, method) = (name.split_once('/').or_else(|| name.rsplit_once('.')))
            .filter(|(service, method)| is_name(service) && is_name(method))
            .ok_or_else(|| RequestError::new("method", "must be PACKAGE.SERVICE/METHOD, such as shop.Orders/Get"))?;
        let json = if request.body.trim().is_empty() { "{}" } else { &request.body };
        let body = Template::parse(json, variables).map_err(|problem| RequestError::new("body", problem))?;
        serde_json::from_str::<IgnoredAny>(&body.render(0, 0, false))
            .map_err(|error| RequestError::new("body", format!("must be JSON: {error}")))?;
        let headers = [(header::CONTENT_TYPE, "application/grpc"), (header::TE, "trailers")];
        let headers = HeaderMap::from_iter(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        let head = Head::new(Method::POST, headers, true);
        Ok(Self {
            head: head.with_target(origin, &format!("/{service}/{method}"), request, variables)?,
            service: service.into(),
            method: method.into(),
            body,
            expected_status: Some(request.expected_status.clone()).filter(|it| !it.is_empty()).unwrap_or(vec![0]),
            body_contains: request.body_contains.as_ref().map(|text| Finder::new(text).into_owned()),
        })
    }
}

/// Parsed request of TCP.
pub struct TcpRequest {
    pub send: Part<Bytes>,
    pub expect: Option<Finder<'static>>,
}

impl TcpRequest {
    fn parse(request: &Request, variables: &BTreeMap<String, Variable>, is_hex: bool) -> Result<Self, RequestError> {
        let decode = |field, text: &str| {
            let problem = "must have two hexadecimal digits for each byte";
            if is_hex { decode_hex(text).ok_or_else(|| RequestError::new(field, problem)) } else { Ok(text.into()) }
        };
        // The server would wait for the end of the line until the timeout.
        if request.body.ends_with(r"\n") {
            return Err(RequestError::new("send", r"must be in double quotes, so that \n is a line break"));
        }
        let template = Template::parse(&request.body, variables).map_err(|it| RequestError::new("send", it))?;
        let constant: Vec<u8> = decode("send", &request.body)?;
        let expect = request.body_contains.as_deref().map(|text| decode("expect", text)).transpose()?;
        Ok(Self {
            send: if template.is_constant() { Part::Constant(constant.into()) } else { Part::Varying(template) },
            expect: expect.map(|bytes| Finder::new(&bytes).into_owned()),
        })
    }
}

fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |c: char| u8::try_from(c.to_digit(16)?).ok();
    let digits: Vec<u8> = text.chars().filter(|c| !c.is_whitespace()).map(digit).collect::<Option<_>>()?;
    let (pairs, []) = digits.as_chunks() else { return None };
    Some(pairs.iter().map(|[high, low]| high << 4 | low).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_url_error_names_fix() {
        let variables = [("n".to_owned(), Variable::Counter(0))].into();
        for (url, expected) in [
            ("shop/orders", "must start with http:// or https://"),
            ("http://shop:http/", "port"),
            ("http://shop/a b", "%20"),
            ("http://shop-$(n)/", "host"),
            ("http://user:password@shop/", "auth"),
        ] {
            let request = Request { url: url.into(), method: "GET".into(), ..Request::default() };
            let error = check_request(&request, &variables, &Protocol::Http1).unwrap_err().to_string();
            assert!(error.starts_with("url: ") && error.contains(expected), "{url}: {error}");
        }
    }
}
