//! Reads the body of a response, decompresses it and converts it to UTF-8.

use std::{io::Read, pin::pin};

use encoding_rs::Encoding;
use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use http_body_util::BodyExt;
use hyper::body::{Body, Bytes};
use serde_json::{Map, Value};

use super::RequestFailure;
use soak_api::text;
use soak_limits::memory::Input;

/// Maximum length of a response body in bytes, both before and after it is decoded. The rest is ignored.
pub(super) const MAX_BODY: usize = 1_048_576;
/// Number of bytes that are decompressed at a time.
const CHUNK_SIZE: usize = 16 << 10;
const UTF_8_BOM: &[u8] = "\u{feff}".as_bytes();

/// Body of at most [`MAX_BODY`] bytes, which count towards the memory of the namespace.
pub(super) struct ResponseBody {
    bytes: Input,
    pub(super) is_truncated: bool,
}

/// Body, or the reason why it can't be decoded.
type Decoded = Result<ResponseBody, String>;

impl ResponseBody {
    const fn new(is_truncated: bool) -> Self {
        Self { bytes: Input::new(MAX_BODY), is_truncated }
    }

    /// Appends a part of the body. Returns whether it fits.
    async fn push(&mut self, part: &[u8]) -> Result<bool, RequestFailure> {
        let room = MAX_BODY - self.bytes.len();
        self.bytes.push(&part[..part.len().min(room)]).await.map_err(|error| RequestFailure::out_of_memory(&error))?;
        self.is_truncated |= part.len() > room;
        Ok(part.len() <= room)
    }

    /// Releases the reserved memory that the complete body doesn't need.
    async fn finish(mut self) -> Result<Self, RequestFailure> {
        self.bytes.prepare().await.map_err(|error| RequestFailure::out_of_memory(&error))?;
        Ok(self)
    }

    /// Returns the content without a byte order mark.
    pub(super) fn into_vec(self) -> Vec<u8> {
        let mut bytes = self.bytes.into_vec();
        if bytes.starts_with(UTF_8_BOM) {
            bytes.drain(..UTF_8_BOM.len());
        }
        bytes
    }
}

/// Reads a body and decodes it as its headers describe.
///
/// # Errors
///
/// Returns an error if the connection fails or the namespace has no memory left.
pub(super) async fn read<B: Body<Data = Bytes>>(
    stream: B,
    headers: &Map<String, Value>,
    classify: impl Fn(B::Error) -> RequestFailure,
) -> Result<Decoded, RequestFailure> {
    let (mut stream, mut body) = (pin!(stream), ResponseBody::new(false));
    while !body.is_truncated
        && let Some(frame) = stream.frame().await
    {
        let Ok(chunk) = frame.map_err(&classify)?.into_data() else { continue };
        body.push(&chunk).await?;
    }
    let header = |name: &str| headers.get(name).and_then(Value::as_str).unwrap_or_default();
    match decompress(body.finish().await?, header("content-encoding")).await? {
        Ok(body) => convert_to_utf8(body, header("content-type")).await,
        Err(problem) => Ok(Err(problem)),
    }
}

async fn decompress(body: ResponseBody, encoding: &str) -> Result<Decoded, RequestFailure> {
    let bytes = body.bytes.as_ref();
    let encoding = encoding.trim().to_ascii_lowercase();
    // Some servers send `none` or a charset in this header.
    let is_plain = matches!(&*encoding, "" | "identity" | "none") || Encoding::for_label(encoding.as_bytes()).is_some();
    // The response to `HEAD` has the header without a body.
    if is_plain || bytes.is_empty() {
        return Ok(Ok(body));
    }
    let mut decoder: Box<dyn Read + Send> = match &*encoding {
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(bytes)),
        // Some servers omit the header of zlib, whose first four bits name the method 8.
        "deflate" if bytes[0] % 16 == 8 => Box::new(ZlibDecoder::new(bytes)),
        "deflate" => Box::new(DeflateDecoder::new(bytes)),
        other => {
            let other = text::cut(other, text::REASON);
            return Ok(Err(format!("Content-Encoding must be gzip or deflate, not `{other}`; set Accept-Encoding")));
        }
    };
    let (mut plain, mut chunk) = (ResponseBody::new(body.is_truncated), vec![0; CHUNK_SIZE]);
    loop {
        let count = match decoder.read(&mut chunk) {
            Ok(count) => count,
            Err(error) if body.is_truncated && error.kind() == std::io::ErrorKind::UnexpectedEof => 0,
            Err(error) => return Ok(Err(format!("invalid {encoding} data: {error}"))),
        };
        if count == 0 || !plain.push(&chunk[..count]).await? {
            return plain.finish().await.map(Ok);
        }
    }
}

async fn convert_to_utf8(body: ResponseBody, content_type: &str) -> Result<Decoded, RequestFailure> {
    let bytes = body.bytes.as_ref();
    let media_type = content_type.parse::<mime::Mime>().ok();
    let charset = media_type.as_ref().and_then(|it| it.get_param(mime::CHARSET)).filter(|name| *name != "binary");
    let declared = match charset.map(|name| (name, Encoding::for_label_no_replacement(name.as_str().as_bytes()))) {
        Some((name, None)) => {
            let name = text::cut(name.as_str(), text::REASON);
            return Ok(Err(format!("the charset `{name}` is not supported; request UTF-8")));
        }
        Some((_, encoding)) => encoding,
        None => None,
    };
    let encoding = Encoding::for_bom(bytes).map(|(encoding, _)| encoding).or(declared);
    let Some(encoding) = encoding.filter(|encoding| *encoding != encoding_rs::UTF_8) else { return Ok(Ok(body)) };
    let (mut decoder, mut converted) = (encoding.new_decoder(), ResponseBody::new(body.is_truncated));
    let (mut rest, mut chunk) = (bytes, vec![0; CHUNK_SIZE]);
    loop {
        let (state, read, written, _) = decoder.decode_to_utf8(rest, &mut chunk, true);
        rest = &rest[read..];
        if !converted.push(&chunk[..written]).await? || state == encoding_rs::CoderResult::InputEmpty {
            return converted.finish().await.map(Ok);
        }
    }
}

#[cfg(test)]
mod tests {
    use flate2::{
        Compression,
        read::{DeflateEncoder, GzEncoder, ZlibEncoder},
    };
    use http_body_util::Full;
    use serde_json::json;

    use super::{super::read_response, *};

    const JSON: &str = r#"{"name": "Müller"}"#;

    async fn respond(header: (&str, &str), body: &[u8]) -> Value {
        let response = http::Response::builder().header(header.0, header.1);
        let response = response.body(Full::new(Bytes::copy_from_slice(body))).unwrap();
        read_response(response, |never| match never {}).await.unwrap()
    }

    fn read_all(mut encoder: impl Read) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoder.read_to_end(&mut bytes).unwrap();
        bytes
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        read_all(GzEncoder::new(bytes, Compression::fast()))
    }

    #[tokio::test]
    async fn body_is_decompressed_and_converted() {
        let (plain, level) = (JSON.as_bytes(), Compression::fast());
        let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<u8>>();
        let latin1 = b"{\"name\": \"M\xfcller\"}".to_vec();
        for (header, body) in [
            (("Content-Encoding", "GZIP"), gzip(plain)),
            (("Content-Encoding", "gzip"), gzip(&[UTF_8_BOM, plain].concat())),
            (("Content-Encoding", "deflate"), read_all(ZlibEncoder::new(plain, level))),
            (("Content-Encoding", "deflate"), read_all(DeflateEncoder::new(plain, level))),
            (("Content-Encoding", "UTF-8"), plain.to_vec()),
            (("Content-Type", "application/json"), [UTF_8_BOM, plain].concat()),
            (("Content-Type", "application/json; charset=ISO-8859-1"), latin1),
            (("Content-Type", "text/plain; charset=\"utf-16be\""), utf16(JSON)),
            (("Content-Type", "text/plain"), utf16(&format!("\u{feff}{JSON}"))),
        ] {
            let response = respond(header, &body).await;
            assert_eq!((&response["body"], &response["json"]["name"]), (&json!(JSON), &json!("Müller")), "{header:?}");
        }
        assert_eq!(respond(("Content-Encoding", "br"), b"").await["body"], "");
    }

    #[tokio::test]
    async fn decoded_body_is_truncated() {
        for (header, body) in [
            (("Content-Encoding", "gzip"), gzip(&vec![b'x'; 8 * MAX_BODY])),
            (("Content-Type", "text/plain; charset=latin1"), vec![0xfc; MAX_BODY]),
        ] {
            let response = respond(header, &body).await;
            assert_eq!(response["body"].as_str().unwrap().len(), MAX_BODY, "{header:?}");
            assert_eq!(response["error"], "the body was truncated to 1 MiB");
        }
    }

    #[tokio::test]
    async fn undecodable_body_is_missing_and_error_names_cause() {
        let complete = gzip(JSON.as_bytes());
        for (header, body, cause) in [
            (("Content-Encoding", "br"), &b"\x1b\x03"[..], "not `br`"),
            (("Content-Encoding", "gzip"), JSON.as_bytes(), "invalid gzip data"),
            (("Content-Encoding", "gzip"), &complete[..complete.len() - 12], "invalid gzip data"),
            (("Content-Type", "text/plain; charset=utf-32"), b"E\0\0\0", "`utf-32` is not supported"),
        ] {
            let response = respond(header, body).await;
            assert!(response["error"].as_str().unwrap().contains(cause), "{response}");
            assert_eq!((&response["status"], response.get("body"), response.get("json")), (&json!(200), None, None));
        }
    }
}
