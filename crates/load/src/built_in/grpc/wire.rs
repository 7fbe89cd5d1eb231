//! Messages of gRPC in the bodies of HTTP/2: their prefix, their compression and the status after them.

use std::{borrow::Cow, io::Read};

use flate2::bufread::{MultiGzDecoder, ZlibDecoder};
use http::{HeaderValue, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use prost::Message;
use tonic::{Code, Status};

use crate::{
    built_in::{connection::failure_from, exchange::Client, http::unexpected_status},
    recorder::Failure,
};
use soak_analysis::load::cause;

/// Length of the flag and the length before each message.
const PREFIX_BYTES: usize = 5;
/// Maximum size of a response that is decoded, before and after decompression. Most clients have the same limit.
const MAX_MESSAGE_BYTES: usize = 4 << 20;
const TOO_LARGE: &str = "the response must have at most 4 MiB to be read";

/// End of a call.
pub(super) struct Reply {
    pub status: Status,
    /// Compression that the server has announced.
    encoding: Option<HeaderValue>,
    /// Start of the body.
    data: Vec<u8>,
    /// Size of the whole body.
    size: u64,
}

impl Reply {
    /// Checks that the body is exactly one message. Unlike [`Self::message`], this works for any size.
    pub fn check_framing(&self) -> Result<(), String> {
        let Some(([flag, length @ ..], _)) = self.data.split_first_chunk::<PREFIX_BYTES>() else {
            return Err("the response has no message".into());
        };
        let expected = PREFIX_BYTES as u64 + u64::from(u32::from_be_bytes(*length));
        if *flag > 1 {
            return Err("the response is not a message of gRPC".into());
        }
        if self.size < expected {
            return Err("the response ends within its message".into());
        }
        if self.size > expected {
            return Err("the response has more than one message".into());
        }
        if *flag == 1 && self.encoding.as_ref().is_none_or(|encoding| encoding == "identity") {
            return Err("the response is compressed, but has no grpc-encoding".into());
        }
        Ok(())
    }

    /// Returns the only message, without compression.
    pub fn message(&self) -> Result<Cow<'_, [u8]>, String> {
        self.check_framing()?;
        let (is_compressed, message) = (self.data[0] == 1, &self.data[PREFIX_BYTES..]);
        if self.size > (PREFIX_BYTES + MAX_MESSAGE_BYTES) as u64 {
            return Err(TOO_LARGE.into());
        }
        match &self.encoding {
            Some(encoding) if is_compressed => {
                decompress(&String::from_utf8_lossy(encoding.as_bytes()), message).map(Cow::Owned)
            }
            _ => Ok(Cow::Borrowed(message)),
        }
    }
}

fn decompress(encoding: &str, compressed: &[u8]) -> Result<Vec<u8>, String> {
    let decoder: Box<dyn Read> = match encoding {
        "gzip" => Box::new(MultiGzDecoder::new(compressed)),
        "deflate" => Box::new(ZlibDecoder::new(compressed)),
        _ => return Err(format!("the compression of the response must be gzip or deflate, but is {encoding}")),
    };
    let mut message = Vec::new();
    let result = decoder.take(MAX_MESSAGE_BYTES as u64 + 1).read_to_end(&mut message);
    result.map_err(|error| format!("the response is not valid {encoding}: {error}"))?;
    if message.len() > MAX_MESSAGE_BYTES {
        return Err(TOO_LARGE.into());
    }
    Ok(message)
}

/// Returns the failure for an unexpected status. If the server has refused the credentials, the client renews them.
pub(super) fn report_status(client: &Client, status: &Status) -> Failure {
    if status.code() == Code::Unauthenticated {
        client.report_rejection();
    }
    let cause = cause::grpc(status.code() as u16);
    let message = format!("unexpected status {}: {}", cause::describe(&cause), status.message());
    Failure::new(cause, message.trim_end_matches([':', ' ']))
}

/// Returns the body with one message.
pub(super) fn frame(message: &impl Message) -> Bytes {
    let length = u32::try_from(message.encoded_len()).unwrap_or(u32::MAX).to_be_bytes();
    [&[0], &length[..], &message.encode_to_vec()].concat().into()
}

/// Sends a request, and reads its response to the end.
pub(super) async fn exchange(
    client: &Client,
    build: impl Fn() -> http::Request<Full<Bytes>>,
) -> Result<Reply, Failure> {
    let (_lease, response) = client.send(build).await?;
    let (head, mut body) = response.into_parts();
    let (mut data, mut size) = (Vec::new(), 0);
    let encoding = head.headers.get("grpc-encoding").cloned();
    // A response without a message has its status in the headers.
    let mut trailers = head.headers;
    while let Some(frame) = body.frame().await.transpose().map_err(|error| failure_from(&error))? {
        match frame.into_data() {
            Ok(part) => {
                size += part.len() as u64;
                if data.len() < PREFIX_BYTES + MAX_MESSAGE_BYTES {
                    data.extend_from_slice(&part);
                }
            }
            Err(frame) => trailers.extend(frame.into_trailers().unwrap_or_default()),
        }
    }
    // Tonic panics if the details are not base64.
    trailers.remove("grpc-status-details-bin");
    match Status::from_header_map(&trailers) {
        Some(status) => Ok(Reply { status, encoding, data, size }),
        None if head.status == StatusCode::OK => {
            Err(Failure::new(cause::UNEXPECTED_RESPONSE, "the response has no status of gRPC"))
        }
        None => Err(unexpected_status(head.status)),
    }
}
