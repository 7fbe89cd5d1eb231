//! Recognizes operations whose response never ends. Each of their requests would time out.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::{
    Document,
    harm::{MAX_TEXT, words},
};
use soak_api::text;

/// Types of responses that never end.
const TYPES: [&str; 5] = [
    "text/event-stream",
    "application/x-ndjson",
    "application/stream+json",
    "application/jsonl",
    "application/json-seq",
];
/// Segments of paths that say so.
const SEGMENTS: [&str; 6] = ["watch", "stream", "streaming", "sse", "ws", "websocket"];
/// Parameters that turn a response into a stream.
pub(super) const SWITCHES: [&str; 3] = ["watch", "stream", "follow"];

/// Pattern for a first sentence in lowercase words. A stream can also be a resource, or a list in Java.
static SENTENCE: LazyLock<Regex> = LazyLock::new(|| {
    let patterns = [
        r"^(watch|watches|stream|streams) \w",
        r"\b((continuous|endless|live|real time) stream|stream of (\w+ )?events|streaming (responses?|endpoint)|server sent events?|long poll(ing)?)\b",
        r"\b(via|over|to|opens?) (a )?web ?socket\b",
    ];
    Regex::new(&patterns.join("|")).expect("the pattern is constant")
});

/// Returns whether the types, the path, the ID or the sentences of an operation say that it is a stream or a watch.
pub(super) fn is_stream(document: &Document, path: &str, fields: &Value) -> bool {
    let responses = fields["responses"].as_object().into_iter().flatten();
    let successes = responses.filter(|(status, _)| status.starts_with('2') || *status == "101");
    let successes: Vec<(&String, &Value)> =
        successes.filter_map(|(status, it)| Some((status, document.resolve(it).ok()?))).collect();
    let contents = successes.iter().flat_map(|(_, response)| response["content"].as_object().into_iter().flatten());
    let contents = contents.map(|(name, content)| has_stream_type(name) || content.get("itemSchema").is_some());
    let produced = fields["produces"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let are_all_types = contents.chain(produced.map(has_stream_type)).reduce(|one, other| one && other);

    let read = |text: &Value| text::head(text.as_str().unwrap_or_default(), MAX_TEXT).to_owned();
    let first_sentence = |field: &str| read(&fields[field]).split(['.', '\n']).next().unwrap_or_default().to_owned();
    let of_responses = successes.iter().map(|(_, response)| read(&response["description"]));
    // Generators write the name of a type there, such as `WatchInfo`.
    let of_responses = of_responses.filter(|text| text.contains(' '));
    let mut sentences = ["summary", "description"].map(first_sentence).into_iter().chain(of_responses);
    let id = words(&read(&fields["operationId"]));
    are_all_types == Some(true)
        || successes.iter().any(|(status, _)| *status == "101")
        || path.split(['/', ':']).any(|segment| SEGMENTS.iter().any(|name| name.eq_ignore_ascii_case(segment)))
        || id.first().is_some_and(|verb| ["watch", "stream"].contains(&verb.as_str()))
        || sentences.any(|text| SENTENCE.is_match(&words(&text).join(" ")))
}

fn has_stream_type(name: &str) -> bool {
    TYPES.iter().any(|known| name.starts_with(known)) || name.ends_with("stream=watch")
}
