//! Requests that open a connection, send bytes and expect a reply.
//!
//! The end of a reply is unknown. On a shared connection, its rest could be taken for the next reply, so each request has its own.

use std::{cell::Cell, io::Write, time::Instant};

use memchr::memmem::Finder;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::timeout_at,
};

use super::{
    connection::failure_from,
    exchange::Success,
    search::Search,
    server::{Server, Stream},
};
use crate::recorder::Failure;
use soak_analysis::load::cause;
use soak_load_config::TcpRequest;

/// Number of bytes of a wrong reply that its failure quotes.
const QUOTED_BYTES: usize = 80;

/// Request that can be sent.
pub(super) struct Call(pub TcpRequest);

impl Call {
    /// Sends the request with a number. `seed` determines its random values.
    pub async fn send(&self, server: &Server, number: u64, seed: u64, deadline: Instant) -> Result<Success, Failure> {
        let bytes = self.0.send.render(number, seed);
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
        if let Some(expected) = &self.0.expect {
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
