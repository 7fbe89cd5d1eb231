//! Method, URI and headers of a request of HTTP or gRPC.

use std::{cell::RefCell, collections::BTreeMap};

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, header};
use http_body_util::Full;

use super::{
    error::RequestError,
    origin::Origin,
    template::{Part, Template},
};
use crate::config::{Auth, Request, Text, Variable};

pub struct Head {
    method: Method,
    uri: Part<Uri>,
    is_http2: bool,
    /// Headers that the spec can replace.
    defaults: HeaderMap,
    headers: RefCell<HeaderMap>,
}

impl Head {
    pub fn new(method: Method, mut defaults: HeaderMap, is_http2: bool) -> Self {
        defaults.insert(header::USER_AGENT, HeaderValue::from_static("soak-operator"));
        Self { method, uri: Part::Constant(Uri::default()), is_http2, defaults, headers: RefCell::default() }
    }

    /// Sets the server and the path. HTTP/2 has the server in the URI, and HTTP/1.1 in a header.
    pub fn with_target(
        mut self,
        origin: &Origin,
        path: &str,
        request: &Request,
        variables: &BTreeMap<String, Variable>,
    ) -> Result<Self, RequestError> {
        let target = if self.is_http2 {
            let host = request.headers.iter().rfind(|(name, _)| name.eq_ignore_ascii_case(header::HOST.as_str()));
            let host = host.map(|(_, value)| read(value)).transpose()?;
            format!(
                "{}{path}",
                Origin { authority: host.unwrap_or_else(|| origin.authority.clone()), ..origin.clone() }
            )
        } else {
            self.defaults.extend(HeaderValue::from_str(&origin.authority).map(|host| (header::HOST, host)));
            path.to_owned()
        };
        let uri = Template::parse(&target, variables).map_err(|problem| RequestError::new("url", problem))?;
        let example = uri.render(0, 0, true).parse();
        let example = example.map_err(|_| RequestError::new("url", "must have no spaces; write them as %20"))?;
        self.uri = if uri.is_constant() { Part::Constant(example) } else { Part::Varying(uri) };
        Ok(self)
    }

    /// Reads the current values of the headers and the credentials. After an error, the previous ones remain.
    pub fn read_headers(&self, own: &[(String, Text)], auth: Option<&Auth>) -> Result<(), RequestError> {
        let credentials = match auth {
            Some(Auth::Bearer(token)) => Some(format!("Bearer {}", read(token)?)),
            Some(Auth::Basic(user, password)) => Some(basic(&read(user)?, &read(password)?)),
            Some(Auth::OAuth2(_)) | None => None,
        };
        let mut headers = self.defaults.clone();
        credentials.iter().try_for_each(|value| set(&mut headers, header::AUTHORIZATION.as_str(), value))?;
        own.iter().try_for_each(|(name, value)| set(&mut headers, name, &read(value)?))?;
        if self.is_http2 {
            headers.remove(header::HOST);
        }
        self.headers.replace(headers);
        Ok(())
    }

    pub const fn method(&self) -> &Method {
        &self.method
    }

    /// Returns whether the URI varies, and the same `seed` always gives the same one.
    pub fn can_recur(&self) -> bool {
        matches!(&self.uri, Part::Varying(template) if template.can_recur())
    }

    /// Returns the URI of the request with a number.
    pub fn uri(&self, number: u64, seed: u64) -> Uri {
        match &self.uri {
            Part::Constant(uri) => uri.clone(),
            // The values of variables are escaped, so each URI is as valid as the first one.
            Part::Varying(template) => template.render(number, seed, true).parse().unwrap_or_default(),
        }
    }

    /// Returns the request with a number. `seed` determines its random values.
    pub fn build(&self, number: u64, seed: u64, body: Bytes) -> http::Request<Full<Bytes>> {
        let mut request = http::Request::new(Full::new(body));
        *request.uri_mut() = self.uri(number, seed);
        *request.method_mut() = self.method.clone();
        *request.headers_mut() = self.headers.borrow().clone();
        request
    }
}

/// Returns the value of the header `Authorization` for a user and a password.
pub fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

fn read(text: &Text) -> Result<String, RequestError> {
    text.read().map_err(|problem| RequestError::new("headers", problem))
}

fn set(headers: &mut HeaderMap, name: &str, value: &str) -> Result<(), RequestError> {
    let parsed = HeaderName::try_from(name)
        .map_err(|_| RequestError::new("headers", format!("`{name}` must be the name of a header")))?;
    let value = HeaderValue::from_str(value)
        .map_err(|_| RequestError::new("headers", format!("the value of {name} must be a single line")))?;
    headers.insert(parsed, value);
    Ok(())
}
