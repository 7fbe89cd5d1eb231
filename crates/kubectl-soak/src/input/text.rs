//! Text of files as editors, shells and other programs save it.

use std::borrow::Cow;

use serde::de::IgnoredAny;

pub(crate) use soak_generator::text_file::decode;

/// Turns consecutive JSON objects, as jq prints them, into YAML documents. No line changes its number.
pub(super) fn separate_json(text: &str) -> Vec<Cow<'_, str>> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut documents, mut start) = (Vec::new(), 0);
    while text.trim_start().starts_with('{') {
        match values.next() {
            Some(Ok(_)) => {
                let end = values.byte_offset();
                documents.push(("\n".repeat(text[..start].matches('\n').count()) + &text[start..end]).into());
                start = end;
            }
            Some(Err(_)) => break,
            None => return documents,
        }
    }
    vec![text.into()]
}
