//! Forms in which a password or a token travels: in a Basic header, a URL, a form or JSON.

use std::collections::BTreeSet;

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

/// Maximum length of such a value in bytes. Longer values are files.
const MAX_LENGTH: usize = 4 << 10;
/// Characters that are escaped in the value of a query.
const COMPONENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Characters that clients escape in a URL which is written as a whole.
const URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'{').add(b'}');

/// Returns the encodings of a value.
pub(super) fn of(value: &str) -> BTreeSet<String> {
    if value.len() > MAX_LENGTH {
        return BTreeSet::new();
    }
    let [component, url] = [COMPONENT, URL].map(|set| utf8_percent_encode(value, set).to_string());
    let quoted = json!(value).to_string();
    let escaped = [component.replace("%20", "+"), component, url, quoted[1..quoted.len() - 1].to_owned()];
    (0..3).map(|offset| within_base64(value, offset)).chain(escaped).collect()
}

/// Returns an upper bound of the total length of the encodings.
pub(super) const fn max_bytes(length: usize) -> usize {
    if length > MAX_LENGTH { 0 } else { 19 * length }
}

/// Returns the characters that only a value determines, in the base64 of a text in which it starts `offset` bytes after a multiple of 3.
fn within_base64(value: &str, offset: usize) -> String {
    let encoded = STANDARD_NO_PAD.encode(" ".repeat(offset) + value);
    encoded[(8 * offset).div_ceil(6)..8 * (offset + value.len()) / 6].to_owned()
}
