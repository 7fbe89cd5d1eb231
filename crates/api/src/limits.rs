//! Limits for input from tenants and servers. The input can be hostile, so the operator estimates the memory of a
//! document before it parses it.

use std::error::Error;

use serde::de::{DeserializeOwned, Error as _};

use crate::test_switches;

/// Maximum memory that a parsed document may take, in bytes.
pub const MAX_TREE: usize = 6 << 20;

/// Stack of the operator's threads, in bytes. A development build needs several times the stack of a release.
pub const STACK: usize = 8 << 20;
/// Stack for parsers, in bytes. Only the part that they use takes memory.
const PARSER_STACK: usize = 128 << 20;

/// Memory of an object with up to 11 fields: a node of a B-tree has room for that many.
pub const OBJECT: usize = 640;
/// Memory of a list with up to four items.
const LIST: usize = 128;
/// Memory of each further field or item.
pub const ITEM: usize = 112;

/// Error for a document that is too large to parse, or a response that is too large to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the limit is {limit} bytes, or {MAX_TREE} bytes of memory when parsed")]
pub struct TooLarge {
    /// Maximum length, in bytes.
    pub limit: usize,
}

/// Executes a recursive parser on its own stack, so that its deepest input fits in each build and on each thread.
pub fn with_parser_stack<T>(parse: impl FnOnce() -> T) -> T {
    stacker::grow(PARSER_STACK, parse)
}

/// Returns the limit, or no limit if a test disables it to prove that the operator needs it.
pub fn enforced(limit: usize) -> usize {
    if test_switches::is_disabled("size-limits") { usize::MAX } else { limit }
}

/// Returns an upper bound of the memory that a JSON document takes as a `serde_json::Value`, in bytes. A document such
/// as `[{"":0},{"":0}]` takes a hundred times the length of its text.
pub fn tree_bytes(json: &[u8]) -> usize {
    let mut bytes = json.len();
    let mut rest = json.iter();
    while let Some(byte) = rest.next() {
        bytes += match byte {
            b'{' => OBJECT,
            b'[' => LIST,
            b',' => ITEM,
            b'"' => {
                while let Some(byte) = rest.next() {
                    match byte {
                        b'"' => break,
                        b'\\' => drop(rest.next()),
                        _ => {}
                    }
                }
                0
            }
            _ => 0,
        };
    }
    bytes
}

/// Parses a JSON document that takes at most [`MAX_TREE`] bytes of memory.
///
/// # Errors
///
/// Returns an error if the document needs more, or if it is not valid.
pub fn parse<T: DeserializeOwned>(json: impl AsRef<[u8]>) -> serde_json::Result<T> {
    let json = json.as_ref();
    if tree_bytes(json) > enforced(MAX_TREE) {
        return Err(serde_json::Error::custom(format!("must take at most {MAX_TREE} bytes of memory")));
    }
    serde_json::from_slice(json)
}

/// Converts bytes to a string of the same length. Each byte that is not UTF-8 becomes a question mark: the usual replacement character
/// would triple the length of binary data.
pub fn text(mut bytes: Vec<u8>) -> String {
    let mut valid = 0;
    while let Err(error) = std::str::from_utf8(&bytes[valid..]) {
        let start = valid + error.valid_up_to();
        valid = error.error_len().map_or(bytes.len(), |length| start + length);
        bytes[start..valid].fill(b'?');
    }
    String::from_utf8(bytes).unwrap_or_default()
}

/// Returns whether a call failed because its response was too large.
pub fn is_too_large(error: &(dyn Error + 'static)) -> bool {
    error.is::<TooLarge>() || error.source().is_some_and(is_too_large)
}
