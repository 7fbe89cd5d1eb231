//! Requests that open a connection, send bytes and expect a reply.
//!
//! The end of a reply is unknown. On a shared connection, its rest could be taken for the next reply, so each request has its own.

use std::{cell::Cell, collections::BTreeMap, io::Write, time::Instant};

use hyper::body::Bytes;
use memchr::memmem::Finder;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::timeout_at,
};

use super::{
    connection::failure_from,
    exchange::Success,
    request::RequestError,
    search::Search,
    server::{Server, Stream},
    template::{Part, Template},
};
use crate::{
    config::{Request, Variable},
    recorder::Failure,
};
use soak_analysis::load::cause;

/// Number of bytes of a wrong reply that its failure quotes.
const QUOTED_BYTES: usize = 80;

/// Parsed request.
pub(super) struct Call {
    send: Part<Bytes>,
    expect: Option<Finder<'static>>,
}

impl Call {
    pub fn parse(
        request: &Request,
        variables: &BTreeMap<String, Variable>,
        is_hex: bool,
    ) -> Result<Self, RequestError> {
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

    /// Sends the request with a number. `seed` determines its random values.
    pub async fn send(&self, server: &Server, number: u64, seed: u64, deadline: Instant) -> Result<Success, Failure> {
        let bytes = self.send.render(number, seed);
        match server.open_stream().await? {
            Stream::Plain(stream) => self.exchange(stream, &bytes, deadline).await,
            Stream::Tls(stream) => self.exchange(stream, &bytes, deadline).await,
        }
    }

    async fn exchange(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin,
        bytes: &[u8],
        deadline: Instant,
    ) -> Result<Success, Failure> {
        stream.write_all(bytes).await.and(stream.flush().await).map_err(|error| failure_from(&error))?;
        if let Some(expected) = &self.expect {
            read_until(&mut stream, expected, deadline).await?;
        }
        // The reply is complete, whatever happens to the connection.
        _ = stream.shutdown().await;
        Ok(Success::Expected)
    }
}

async fn read_until(
    stream: &mut (impl AsyncRead + Unpin),
    expected: &Finder<'static>,
    deadline: Instant,
) -> Result<(), Failure> {
    let (mut buffer, is_found) = (vec![0; 4 << 10], Cell::new(false));
    let mut length = stream.read(&mut buffer).await.map_err(|error| failure_from(&error))?;
    if length == 0 {
        return Err(Failure::new(cause::CONNECTION_CLOSED, "the server closed the connection without a reply"));
    }
    let (start, mut search) = (buffer[..length.min(QUOTED_BYTES)].to_vec(), Search::new(expected, &is_found));
    while length > 0 {
        if search.write_all(&buffer[..length]).is_ok() && is_found.get() {
            return Ok(());
        }
        // A server that has sent a wrong reply usually keeps the connection open.
        length = timeout_at(deadline.into(), stream.read(&mut buffer)).await.map_or(0, Result::unwrap_or_default);
    }
    let message = format!("the reply lacks the bytes in expect, and starts with \"{}\"", start.escape_ascii());
    Err(Failure::new(cause::UNEXPECTED_RESPONSE, message))
}

fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |c: char| u8::try_from(c.to_digit(16)?).ok();
    let digits: Vec<u8> = text.chars().filter(|c| !c.is_whitespace()).map(digit).collect::<Option<_>>()?;
    let (pairs, []) = digits.as_chunks() else { return None };
    Some(pairs.iter().map(|[high, low]| high << 4 | low).collect())
}
