//! Start of the body of a response, which a worker keeps in order to read it after the request has ended.

use std::{borrow::Cow, io::Read};

use flate2::read::{MultiGzDecoder, ZlibDecoder};
use http::{HeaderMap, header};

#[derive(Clone, Copy)]
enum Encoding {
    Identity,
    Gzip,
    Deflate,
}

pub(super) struct Body {
    encoding: Encoding,
    /// Number of bytes that are kept, before and after the decompression.
    limit: usize,
    bytes: Vec<u8>,
}

impl Body {
    /// Returns an empty body, or `None` if the worker can't read its encoding.
    pub fn new(headers: &HeaderMap, limit: usize) -> Option<Self> {
        let encoding =
            match headers.get(header::CONTENT_ENCODING).map(|it| it.as_bytes().to_ascii_lowercase()).as_deref() {
                None | Some(b"identity") => Encoding::Identity,
                Some(b"gzip" | b"x-gzip") => Encoding::Gzip,
                Some(b"deflate") => Encoding::Deflate,
                Some(_) => return None,
            };
        Some(Self { encoding, limit, bytes: Vec::new() })
    }

    pub fn add(&mut self, data: &[u8]) {
        self.bytes.extend_from_slice(&data[..data.len().min(self.limit - self.bytes.len())]);
    }

    /// Returns the number of bytes that were kept.
    pub const fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the text. After an error of its compression, that is the part before it.
    pub fn decode(&self) -> Cow<'_, [u8]> {
        let read = |decoder: &mut dyn Read| {
            let mut text = Vec::new();
            _ = decoder.take(self.limit as u64).read_to_end(&mut text);
            Cow::Owned(text)
        };
        match self.encoding {
            Encoding::Identity => Cow::Borrowed(&self.bytes),
            Encoding::Gzip => read(&mut MultiGzDecoder::new(&*self.bytes)),
            Encoding::Deflate => read(&mut ZlibDecoder::new(&*self.bytes)),
        }
    }
}
