//! Requests of the built-in generator: which one is next, and what it contains.

use std::{collections::BTreeMap, time::Instant};

use super::{
    exchange::{Client, Success},
    grpc,
    head::Head,
    http,
    origin::Origin,
    tcp,
};
use crate::{
    config::{BuiltIn, Protocol, Request, Text, Variable},
    recorder::Failure,
};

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
    pub(super) fn new(field: &'static str, problem: impl Into<String>) -> Self {
        Self { field, problem: problem.into() }
    }
}

impl From<RequestError> for String {
    fn from(error: RequestError) -> Self {
        error.to_string()
    }
}

/// Request in its protocol.
pub(super) enum Call {
    Http(http::Call),
    Grpc(grpc::Call),
    Tcp(tcp::Call),
}

/// Parsed request.
pub(super) struct Prepared {
    pub name: String,
    pub origin: Origin,
    pub call: Call,
}

impl Prepared {
    pub fn new(request: &Request, load: &BuiltIn) -> Result<Self, String> {
        let prepared = Self::parse(request, &load.variables, &load.protocol, load.tls.is_some())?;
        prepared.read_headers(request, load)?;
        Ok(prepared)
    }

    /// Parses a request without its headers.
    fn parse(
        request: &Request,
        variables: &BTreeMap<String, Variable>,
        protocol: &Protocol,
        has_tls: bool,
    ) -> Result<Self, RequestError> {
        let address = || Origin::from_address(&request.url, has_tls).map_err(|it| RequestError::new("address", it));
        let (origin, call) = match protocol {
            Protocol::Http1 | Protocol::Http2 => {
                let (origin, call) = http::Call::parse(request, variables, protocol.is_http2())?;
                (origin, Call::Http(call))
            }
            Protocol::Grpc { descriptor_set } => {
                (address()?, Call::Grpc(grpc::Call::parse(request, &address()?, variables, descriptor_set.clone())?))
            }
            Protocol::Tcp { is_hex } => (address()?, Call::Tcp(tcp::Call::parse(request, variables, *is_hex)?)),
        };
        Ok(Self { name: request.name.clone(), origin, call })
    }

    const fn head(&self) -> Option<&Head> {
        match &self.call {
            Call::Http(http::Call { head, .. }) | Call::Grpc(grpc::Call { head, .. }) => Some(head),
            Call::Tcp(_) => None,
        }
    }

    /// Reads the current values of the headers and the credentials.
    pub fn read_headers(&self, request: &Request, load: &BuiltIn) -> Result<(), RequestError> {
        self.head().map_or(Ok(()), |head| head.read_headers(&request.headers, load.auth.as_ref()))
    }

    /// Sends the request with a number. The caller cancels it at the deadline.
    pub async fn send(&self, client: &Client, number: u64, deadline: Instant) -> Result<Success, Failure> {
        let seed = fastrand::u64(..);
        // Each task has room for the largest of these futures.
        match &self.call {
            Call::Http(call) => call.send(client, number, seed).await,
            Call::Grpc(call) => Box::pin(call.send(client, number, seed)).await,
            Call::Tcp(call) => Box::pin(call.send(&client.server, number, seed, deadline)).await,
        }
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
    let prepared = Prepared::parse(&request, variables, protocol, false)?;
    prepared.head().map_or(Ok(()), |head| head.read_headers(&request.headers, None))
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
            let error = check_request(&request, &variables, &Protocol::Http1).unwrap_err().to_string();
            assert!(error.starts_with("url: ") && error.contains(expected), "{url}: {error}");
        }
    }
}
