//! Requests of the built-in generator: which one is next, and what it contains.

use std::{rc::Rc, time::Instant};

use http_body_util::Full;
use hyper::body::Bytes;

use super::{
    content::Checks,
    exchange::{Client, Success},
    grpc, http,
    observer::Observer,
    tcp,
};
use crate::recorder::Failure;
use soak_analysis::load::cause;
use soak_load_config::{BuiltIn, Head, HttpRequest, Origin, Parsed, Request, RequestError};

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
    pub observer: Option<Rc<Observer>>,
    pub checks: Option<Rc<Checks>>,
}

impl Prepared {
    pub fn new(request: &Request, load: &BuiltIn) -> Result<Self, String> {
        let (origin, parsed) = Parsed::new(request, &load.variables, &load.protocol, load.tls.is_some())?;
        let call = match parsed {
            Parsed::Http(parsed) => Call::Http(http::Call(parsed)),
            Parsed::Grpc(parsed) => Call::Grpc(grpc::Call::new(parsed, &load.protocol)),
            Parsed::Tcp(parsed) => Call::Tcp(tcp::Call(parsed)),
        };
        let prepared = Self { name: request.name.clone(), origin, call, observer: None, checks: None };
        prepared.read_headers(request, load)?;
        Ok(prepared)
    }

    pub const fn http(&self) -> Option<&HttpRequest> {
        if let Call::Http(http::Call(request)) = &self.call { Some(request) } else { None }
    }

    const fn head(&self) -> Option<&Head> {
        match &self.call {
            Call::Http(http::Call(request)) => Some(&request.head),
            Call::Grpc(call) => Some(&call.request.head),
            Call::Tcp(_) => None,
        }
    }

    /// Reads the current values of the headers and the credentials.
    pub fn read_headers(&self, request: &Request, load: &BuiltIn) -> Result<(), RequestError> {
        self.head().map_or(Ok(()), |head| head.read_headers(&request.headers, load.auth.as_ref()))
    }

    /// Returns the request with a number and the credentials, for a caller that sends it itself.
    pub async fn build(
        &self,
        client: &Client,
        number: u64,
        seed: u64,
    ) -> Result<::http::Request<Full<Bytes>>, Failure> {
        let body = match &self.call {
            Call::Http(http::Call(request)) => request.body.render(number, seed),
            Call::Grpc(call) => call.body(client, number, seed).await?,
            Call::Tcp(_) => Bytes::new(),
        };
        client.authorize(self.require_head()?.build(number, seed, body))
    }

    /// Returns a request that has the headers of this one, but changes nothing: a `GET`, or a call of gRPC with an empty message.
    pub fn build_empty(&self, number: u64) -> Result<::http::Request<Full<Bytes>>, Failure> {
        if matches!(self.call, Call::Grpc(_)) {
            return Ok(self.require_head()?.build(number, 0, Bytes::from_static(&[0; 5])));
        }
        let mut request = self.require_head()?.build(number, 0, Bytes::new());
        *request.method_mut() = ::http::Method::GET;
        Ok(request)
    }

    fn require_head(&self) -> Result<&Head, Failure> {
        self.head()
            .ok_or_else(|| Failure::new(cause::OTHER, "a load with TCP has no requests that a client could change"))
    }

    /// Sends the request with a number. The caller cancels it at the deadline.
    pub async fn send(&self, client: &Client, number: u64, deadline: Instant) -> Result<Success, Failure> {
        let seed = self.checks.as_ref().and_then(|it| it.recurring_seed(number)).unwrap_or_else(|| fastrand::u64(..));
        // Each task has room for the largest of these futures.
        match &self.call {
            Call::Http(call) => call.send(client, number, seed, self.observer.as_ref(), self.checks.as_ref()).await,
            Call::Grpc(call) => Box::pin(call.send(client, number, seed, self.observer.as_deref())).await,
            Call::Tcp(call) => Box::pin(call.send(&client.server, number, seed, deadline)).await,
        }
    }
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
}
