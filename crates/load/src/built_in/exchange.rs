//! Sends one request of HTTP or gRPC, up to the start of its response.
//!
//! A request is only sent again if the server can't have read it. Otherwise, a server that aborts requests would look healthy.

use std::{
    cell::Cell,
    rc::Rc,
    time::{Duration, Instant},
};

use http::{Request, Response, header};
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};

use super::{
    connection::{Fate, SendError},
    server::{Lease, Server},
    token::Token,
};
use crate::recorder::{Failure, Recorder};

/// Maximum number of times that one request is sent.
const MAX_ATTEMPTS: u32 = 5;
/// Number of requests after which one more can be sent again without a proof that it wasn't read.
const REQUESTS_PER_GUESS: u32 = 100;
/// Number of such requests that can follow each other.
const MAX_GUESSES: u32 = 5;

/// Response with which a request has succeeded.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Success {
    Expected,
    /// A redirect that `expectedStatus` doesn't list, with its location.
    Redirect(http::StatusCode, Option<Box<header::HeaderValue>>),
    /// A status that only `allowClientErrors` allows.
    ClientError(http::StatusCode),
}

/// Client of one server.
pub(super) struct Client {
    pub server: Rc<Server>,
    token: Option<Rc<Token>>,
    recorder: Recorder,
    /// Shortest time from a request to the start of its response.
    fastest: Cell<Option<Duration>>,
    /// Number of requests that can pay for guesses.
    credit: Cell<u32>,
}

impl Client {
    pub fn new(server: Rc<Server>, token: Option<Rc<Token>>, recorder: &Recorder) -> Self {
        let credit = Cell::new(MAX_GUESSES * REQUESTS_PER_GUESS);
        Self { server, token, recorder: recorder.clone(), fastest: Cell::new(None), credit }
    }

    /// Notes that the server has refused the credentials.
    pub fn report_rejection(&self) {
        self.token.iter().for_each(|token| token.report_rejection());
    }

    /// Adds the token of OAuth 2, unless the request has its own credentials.
    pub fn authorize(&self, mut request: Request<Full<Bytes>>) -> Result<Request<Full<Bytes>>, Failure> {
        if let Some(token) = &self.token {
            request.headers_mut().entry(header::AUTHORIZATION).or_insert(token.header()?);
        }
        Ok(request)
    }

    /// Sends the request that `build` returns for each attempt. The caller releases the connection after it has read the response.
    pub async fn send(&self, build: impl Fn() -> Request<Full<Bytes>>) -> Result<(Lease, Response<Incoming>), Failure> {
        self.credit.update(|credit| (credit + 1).min(MAX_GUESSES * REQUESTS_PER_GUESS));
        let mut attempts = 1;
        loop {
            let request = self.authorize(build())?;
            let is_idempotent = request.method().is_idempotent();
            let now = Instant::now();
            let (mut lease, sent_at) = match self.server.reuse(now) {
                Some(lease) => (lease, now),
                None => (Box::pin(self.server.connect()).await?, Instant::now()),
            };
            let result = lease.connection.send(request).await;
            let elapsed = sent_at.elapsed();
            let SendError { fate, failure } = match result {
                Ok(response) => {
                    self.fastest.update(|fastest| Some(fastest.map_or(elapsed, |it| it.min(elapsed))));
                    return Ok((lease, response));
                }
                Err(error) => error,
            };
            self.server.forget(&lease);
            let can_guess = lease.connection.was_idle && is_idempotent;
            if attempts == MAX_ATTEMPTS || fate != Fate::Unprocessed && !(can_guess && self.guess_unread(fate, elapsed))
            {
                return Err(failure);
            }
            attempts += 1;
            self.recorder.update(|tick| tick.resent += 1);
        }
    }

    /// Returns whether a request seems to have crossed the closing of an idle connection (RFC 9112, 9.5). That ends in a reset, or sooner
    /// than any response. An abort can look the same, but this race is rare.
    fn guess_unread(&self, fate: Fate, elapsed: Duration) -> bool {
        let has_crossed = fate == Fate::Reset || fate == Fate::Closed && Some(elapsed) < self.fastest.get();
        let credit = self.credit.get().checked_sub(REQUESTS_PER_GUESS).filter(|_| has_crossed);
        credit.inspect(|credit| self.credit.set(*credit)).is_some()
    }
}
