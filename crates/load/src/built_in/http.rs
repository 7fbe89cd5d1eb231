//! Requests of HTTP, and the judgment of their responses.

use std::{cell::Cell, io::Write, rc::Rc};

use flate2::write::{MultiGzDecoder, ZlibDecoder};
use http::{Response, StatusCode, header};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use memchr::memmem::Finder;

use super::{
    connection::failure_from,
    content::{self, Checks, Reading},
    exchange::{Client, Success},
    observer::{Observer, Sample},
    search::Search,
};
use crate::recorder::Failure;
use soak_analysis::load::cause;
use soak_load_config::HttpRequest;

/// Request that can be sent.
pub(super) struct Call(pub HttpRequest);

impl Call {
    /// Sends the request with a number. `seed` determines its random values.
    pub async fn send(
        &self,
        client: &Client,
        number: u64,
        seed: u64,
        observer: Option<&Rc<Observer>>,
        checks: Option<&Rc<Checks>>,
    ) -> Result<Success, Failure> {
        let body = self.0.body.render(number, seed);
        let (lease, response) = client.send(|| self.0.head.build(number, seed, body.clone())).await?;
        let status = response.status();
        let location = if status.is_redirection() {
            response.headers().get(header::LOCATION).cloned().map(Box::new)
        } else {
            None
        };
        let mut sample = observer.filter(|_| status.is_success()).and_then(|it| it.start_body(response.headers()));
        let mut reading = checks
            .filter(|_| status.is_success())
            .and_then(|it| it.start_body(&content::find_url(&self.0, number, seed), seed, response.headers()));
        let read = read_body(response, self.0.body_contains.as_ref(), |data| {
            let bodies = sample.iter_mut().map(|it| &mut it.body).chain(reading.iter_mut().map(|it| &mut it.body));
            bodies.for_each(|body| body.add(data));
        });
        let problem = read.await.map_err(|error| failure_from(&error))?;
        client.server.release(lease);
        let success = self.judge(client, status, location, problem)?;
        if let Some(observer) = observer {
            observer.count(&cause::status(status.as_u16()));
            sample.into_iter().for_each(Sample::finish);
        }
        reading.into_iter().for_each(Reading::finish);
        Ok(success)
    }

    /// Judges a response. `problem` is that of its body.
    fn judge(
        &self,
        client: &Client,
        status: StatusCode,
        location: Option<Box<header::HeaderValue>>,
        problem: Option<String>,
    ) -> Result<Success, Failure> {
        match problem {
            _ if !self.expects(status) => {
                if status == StatusCode::UNAUTHORIZED {
                    client.report_rejection();
                }
                // A rate limit rejects any request, so the load would test nothing.
                let is_allowed =
                    self.0.allows_client_errors && status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS;
                if is_allowed { Ok(Success::ClientError(status)) } else { Err(unexpected_status(status)) }
            }
            Some(problem) => Err(Failure::new(cause::UNEXPECTED_RESPONSE, problem)),
            None if self.is_unlisted_redirect(status) => Ok(Success::Redirect(status, location)),
            None => Ok(Success::Expected),
        }
    }

    fn is_unlisted_redirect(&self, status: StatusCode) -> bool {
        self.0.expected_status.is_empty() && status.is_redirection() && status != StatusCode::NOT_MODIFIED
    }

    fn expects(&self, status: StatusCode) -> bool {
        let status = status.as_u16();
        if self.0.expected_status.is_empty() { status < 400 } else { self.0.expected_status.contains(&status) }
    }
}

pub(super) fn unexpected_status(status: StatusCode) -> Failure {
    Failure::new(cause::status(status.as_u16()), format!("unexpected status {status}"))
}

/// Reads a body, and passes its parts to `keep`. Returns a problem if it lacks the text.
async fn read_body(
    response: Response<Incoming>,
    text: Option<&Finder<'static>>,
    mut keep: impl FnMut(&[u8]),
) -> hyper::Result<Option<String>> {
    let (head, body) = response.into_parts();
    let mut body = body.map_frame(|frame| {
        if let Some(data) = frame.data_ref() {
            keep(data);
        }
        frame
    });
    let Some(text) = text else {
        while body.frame().await.transpose()?.is_some() {}
        return Ok(None);
    };
    let (is_found, mut problem) = (Cell::new(false), "the body lacks the string in bodyContains".to_owned());
    let search = Search::new(text, &is_found);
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
        if let Some(data) = frame.data_ref()
            && result.is_ok()
            && !is_found.get()
        {
            result = decoder.write_all(data).and_then(|()| decoder.flush());
        }
    }
    let problem = result.map_or_else(|error| format!("the body is not valid {encoding}: {error}"), |()| problem);
    Ok((!is_found.get()).then_some(problem))
}
