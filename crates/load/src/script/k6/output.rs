//! Lines of k6's JSON output, and what they say about a request.

use std::{borrow::Cow, collections::BTreeMap};

use serde::Deserialize;

use crate::recorder::Failure;
use soak_analysis::load::cause;

/// System tags that tell whether a request has failed. None of them has many values.
pub(super) const NEEDED_TAGS: [&str; 4] = ["status", "expected_response", "error_code", "error"];

/// Metric with a threshold, such as `http_req_duration{name:home}`.
pub(super) struct Selector {
    pub text: String,
    pub metric: String,
    pub tags: Vec<(String, String)>,
}

impl Selector {
    pub fn parse(text: &str) -> Self {
        let (metric, tags) = text.split_once('{').unwrap_or((text, ""));
        let clean = |part: &str| part.trim().trim_matches(['"', '\'']).to_owned();
        let tags = tags.strip_suffix('}').unwrap_or(tags).split(',').filter_map(|tag| tag.split_once(':'));
        let tags = tags.map(|(name, value)| (clean(name), clean(value))).collect();
        Self { text: text.to_owned(), metric: metric.trim().to_owned(), tags }
    }
}

/// Line of the output. It declares a metric, or has one sample.
#[derive(Deserialize)]
pub(super) struct Line<'a> {
    #[serde(borrow)]
    pub metric: Cow<'a, str>,
    #[serde(borrow)]
    pub data: Data<'a>,
}

#[derive(Deserialize)]
pub(super) struct Data<'a> {
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub value: Option<f64>,
    #[serde(borrow)]
    tags: Option<BTreeMap<Text<'a>, Text<'a>>>,
}

/// String that is only copied if it contains escapes.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

impl std::borrow::Borrow<str> for Text<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Data<'_> {
    pub fn tag(&self, name: &str) -> Option<&str> {
        Some(&self.tags.as_ref()?.get(name)?.0)
    }
}

/// Returns the failure of the request whose duration a sample has. A sample that shows no success is a failure.
pub(super) fn find_failure(metric: &str, data: &Data<'_>) -> Option<Failure> {
    let status = data.tag("status").and_then(|status| status.parse::<u16>().ok());
    let cause = match (metric, status) {
        ("grpc_req_duration", Some(0)) | ("ws_connecting", Some(101)) => return None,
        ("grpc_req_duration", Some(code)) => cause::grpc(code),
        ("ws_connecting", Some(code @ 1..)) => cause::status(code),
        // k6 has no tag for the error.
        ("ws_connecting", _) => {
            return Some(Failure::new(cause::CONNECTION_REFUSED, "the WebSocket could not connect"));
        }
        ("http_req_duration", _) => {
            // After `setResponseCallback(null)`, k6 doesn't judge responses.
            let is_usual = || status.is_some_and(|status| (100..400).contains(&status));
            if data.tag("expected_response").map_or_else(is_usual, |it| it == "true") {
                return None;
            }
            http_cause(data.tag("error_code").and_then(|code| code.parse().ok()), status)
        }
        _ => cause::OTHER.into(),
    };
    let message = match (data.tag("error"), metric) {
        (Some(error), _) => error.to_owned(),
        (None, "grpc_req_duration") => format!("unexpected status {}", cause::describe(&cause)),
        (None, _) => format!("unexpected status {}", status.unwrap_or(0)),
    };
    Some(Failure { cause, message })
}

fn http_cause(error_code: Option<u16>, status: Option<u16>) -> String {
    match error_code {
        Some(1_050 | 1_211) => cause::TIMEOUT.into(),
        Some(1_100..=1_199) => cause::DNS.into(),
        Some(1_212) => cause::CONNECTION_REFUSED.into(),
        Some(1_201 | 1_220) => cause::CONNECTION_CLOSED.into(),
        Some(1_300..=1_399) => cause::TLS.into(),
        _ => status.filter(|status| *status > 0).map_or(cause::OTHER.into(), cause::status),
    }
}
