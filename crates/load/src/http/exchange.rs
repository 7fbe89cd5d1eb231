//! Sends one request and judges its response.
//!
//! A request is only sent again if the server can't have read it. Otherwise, a server that aborts requests would look healthy.

use std::{
    cell::Cell,
    io::{self, Write},
    rc::Rc,
    time::{Duration, Instant},
};

use flate2::write::{MultiGzDecoder, ZlibDecoder};
use http::{Response, header};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use memchr::memmem::Finder;

use super::{
    connection::{Fate, SendError, failure_from},
    request::Prepared,
    server::{Lease, Server},
};
use crate::recorder::{Failure, Recorder};
use soak_analysis::load::cause;

/// Maximum number of times that one request is sent.
const MAX_ATTEMPTS: u32 = 5;
/// Number of requests after which one more can be sent again without a proof that it wasn't read.
const REQUESTS_PER_GUESS: u32 = 100;
/// Number of such requests that can follow each other.
const MAX_GUESSES: u32 = 5;

/// Response with which a request has succeeded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Success {
    Expected,
    /// A redirect that `expectedStatus` doesn't list.
    Redirect,
}

/// Client of one server.
pub(super) struct Client {
    pub server: Rc<Server>,
    recorder: Recorder,
    /// Shortest time from a request to the start of its response.
    fastest: Cell<Option<Duration>>,
    /// Number of requests that can pay for guesses.
    credit: Cell<u32>,
}

impl Client {
    pub fn new(server: Rc<Server>, recorder: &Recorder) -> Self {
        let credit = Cell::new(MAX_GUESSES * REQUESTS_PER_GUESS);
        Self { server, recorder: recorder.clone(), fastest: Cell::new(None), credit }
    }

    /// Sends the request with a number.
    pub async fn send(&self, request: &Prepared, number: u64) -> Result<Success, Failure> {
        self.credit.update(|credit| (credit + 1).min(MAX_GUESSES * REQUESTS_PER_GUESS));
        let (lease, response) = self.get_response(request, number).await?;
        let status = response.status();
        let problem =
            read_body(response, request.body_contains.as_ref()).await.map_err(|error| failure_from(&error))?;
        self.server.release(lease);
        match problem {
            _ if !request.expects(status) => {
                Err(Failure::new(cause::status(status.as_u16()), format!("unexpected status {status}")))
            }
            Some(problem) => Err(Failure::new(cause::UNEXPECTED_RESPONSE, problem)),
            None if request.is_unlisted_redirect(status) => Ok(Success::Redirect),
            None => Ok(Success::Expected),
        }
    }

    async fn get_response(&self, request: &Prepared, number: u64) -> Result<(Lease, Response<Incoming>), Failure> {
        let (seed, mut attempts) = (fastrand::u64(..), 1);
        loop {
            let now = Instant::now();
            let (mut lease, sent_at) = match self.server.reuse(now) {
                Some(lease) => (lease, now),
                None => (Box::pin(self.server.connect()).await?, Instant::now()),
            };
            let result = lease.connection.send(request.build(number, seed)).await;
            let elapsed = sent_at.elapsed();
            let SendError { fate, failure } = match result {
                Ok(response) => {
                    self.fastest.update(|fastest| Some(fastest.map_or(elapsed, |it| it.min(elapsed))));
                    return Ok((lease, response));
                }
                Err(error) => error,
            };
            self.server.forget(&lease);
            let can_guess = lease.connection.was_idle && request.method.is_idempotent();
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

/// Reads a body without keeping it. Returns a problem if it lacks the text.
async fn read_body(response: Response<Incoming>, text: Option<&Finder<'static>>) -> hyper::Result<Option<String>> {
    let (head, mut body) = response.into_parts();
    let Some(text) = text else {
        while body.frame().await.transpose()?.is_some() {}
        return Ok(None);
    };
    let (is_found, mut problem) = (Cell::new(false), "the body lacks the string in bodyContains".to_owned());
    let search = Search { text, window: Vec::new(), is_found: &is_found };
    let encoding = head.headers.get(header::CONTENT_ENCODING).and_then(|it| it.to_str().ok()).unwrap_or("identity");
    let mut decoder: Box<dyn Write> = match encoding.to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(search)),
        "deflate" => Box::new(ZlibDecoder::new(search)),
        "identity" => Box::new(search),
        other => {
            problem =
                format!("bodyContains can't read the encoding {other}; remove it from the header Accept-Encoding");
            Box::new(search)
        }
    };
    let mut result = Ok(());
    while let Some(frame) = body.frame().await.transpose()? {
        if let Some(data) = frame.data_ref().filter(|_| result.is_ok() && !is_found.get()) {
            result = decoder.write_all(data).and_then(|()| decoder.flush());
        }
    }
    let problem = result.map_or_else(|error| format!("the body is not valid {encoding}: {error}"), |()| problem);
    Ok((!is_found.get()).then_some(problem))
}

/// Search for a text in data that arrives in parts.
struct Search<'a> {
    text: &'a Finder<'static>,
    window: Vec<u8>,
    is_found: &'a Cell<bool>,
}

impl Write for Search<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.window.drain(..self.window.len().saturating_sub(self.text.needle().len()));
        self.window.extend_from_slice(data);
        self.is_found.update(|is_found| is_found || self.text.find(&self.window).is_some());
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
