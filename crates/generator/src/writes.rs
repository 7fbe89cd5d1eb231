//! Writes that a generated load reads back, and the one that the user names.

use crate::{
    Refusal, TestOptions,
    requests::{Expectation, HttpRequest, Requests, encode_path, find_placeholders},
};
use soak_analysis::writes::{ID, TOKEN};
use soak_api::{advice, advice::TestOption, spec::load::Writes};

/// Maximum length of the body that the user names, in bytes.
const MAX_BODY: usize = 4_096;

/// Request that creates an item, with the paths of that item.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Write {
    pub(crate) name: String,
    /// Method and path as the user knows them.
    pub(crate) title: String,
    pub(crate) path: String,
    pub(crate) body: String,
    pub(crate) read_path: String,
    pub(crate) list_path: Option<String>,
    pub(crate) deletion: Deletion,
}

/// Way in which the items of a write can be deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Deletion {
    /// The OpenAPI spec has the operation.
    Offered,
    /// No spec says whether the service has it.
    Tried,
    #[default]
    Impossible,
}

/// Request that the user has named.
pub(crate) enum Named {
    Checked(Write),
    /// The body has no token, so the load sends it as any other request.
    Unchecked(HttpRequest),
}

/// Reads the request that the user has named, if there is one.
pub(crate) fn parse(options: &TestOptions) -> Result<Option<Named>, Refusal> {
    let Some(text) = &options.write else { return Ok(None) };
    let invalid = |problem: &str| Refusal::invalid(TestOption::Write, format!("`{text}` {problem}"));
    let (method, path) = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [method, path] if path.starts_with('/') => (method.to_ascii_uppercase(), path),
        _ => return Err(invalid("must be a method and a path, such as 'POST /items'")),
    };
    let (title, body) = (format!("{method} {path}"), options.body.clone().unwrap_or_default());
    let (own, _) = path.split_once('?').unwrap_or((path, ""));
    let placeholders: Vec<&str> = find_placeholders(path).map(|(whole, _)| whole).collect();
    let parent = match (&*method, &placeholders[..]) {
        ("POST", []) => own,
        ("POST", _) => return Err(invalid("must have no placeholder; write the value of the parent into the path")),
        ("PUT", [last]) if let Some(parent) = own.trim_end_matches('/').strip_suffix(last) => {
            parent.trim_end_matches('/')
        }
        ("PUT", _) => {
            return Err(invalid("must end in /{token}, because a test replaces no item that it hasn't created"));
        }
        _ => return Err(invalid("must have POST or PUT, because a test changes and deletes only what it has created")),
    };
    if body.len() > MAX_BODY {
        return Err(Refusal::invalid(TestOption::Body, format!("must have at most {MAX_BODY} bytes")));
    }
    if body.trim_start().trim_start_matches(TOKEN).starts_with(['{', '['])
        && let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&body)
    {
        return Err(Refusal::invalid(
            TestOption::Body,
            format!(r#"must be JSON, such as '{{"name": "{TOKEN}"}}': {error}"#),
        ));
    }
    // The read of a job needn't show its input.
    if !body.contains(TOKEN) && (options.until.is_none() || method == "PUT") {
        if method == "PUT" {
            return Err(Refusal::invalid(
                TestOption::Body,
                advice![format!("must contain {TOKEN} for "), TestOption::Write, " with PUT"],
            ));
        }
        let (name, method, expectation) = (title.clone(), Some(method), Expectation::NoServerError);
        let request = HttpRequest {
            name,
            title,
            method,
            path: encode_path(path),
            body: options.body.clone(),
            expectation,
            headers: Vec::new(),
        };
        return Ok(Some(Named::Unchecked(request)));
    }
    let end = if own.ends_with('/') { "/" } else { "" };
    Ok(Some(Named::Checked(Write {
        name: title.clone(),
        title,
        path: encode_path(
            &placeholders.iter().fold(path.to_owned(), |path, placeholder| path.replace(placeholder, TOKEN)),
        ),
        body,
        read_path: format!("{}/{ID}{end}", encode_path(parent).trim_end_matches('/')),
        list_path: Some(encode_path(parent)),
        deletion: Deletion::Tried,
    })))
}

/// Returns the writes per minute and their limit for a soak of some seconds. A long soak spreads the default limit over its time.
pub(crate) fn pace(seconds: u64) -> (u32, u32) {
    // Repeated faults and repairs make a soak longer than planned.
    let minutes = u32::try_from((2 * seconds).div_ceil(60)).unwrap_or(u32::MAX).max(1);
    let per_minute = (Writes::DEFAULT_LIMIT / minutes).clamp(1, Writes::DEFAULT_PER_MINUTE);
    (per_minute, (per_minute * minutes).min(Writes::DEFAULT_LIMIT).next_multiple_of(200))
}

/// Says how many items a soak of some seconds creates, and whether it can delete them.
pub(crate) fn describe(requests: &Requests, seconds: u64) -> Vec<String> {
    let titles = |is_wanted: fn(Deletion) -> bool| {
        let all: Vec<&str> = requests.writes.iter().filter(|it| is_wanted(it.deletion)).map(|it| &*it.title).collect();
        (!all.is_empty()).then(|| all.join(", "))
    };
    let (_, limit) = pace(seconds);
    let (usual, most) = (soak_findings::words::count(limit / 2), soak_findings::words::count(limit));
    let lines = [
        titles(|_| true).map(|all| format!("creates about {usual} items, at most {most}, and reads them back: {all}")),
        titles(|it| it == Deletion::Offered).map(|all| format!("deletes the items of {all}")),
        titles(|it| it == Deletion::Tried)
            .map(|all| format!("deletes the items of {all}, if the service has DELETE for them")),
        titles(|it| it == Deletion::Impossible)
            .map(|all| format!("leaves the items of {all} behind, because the API can't delete them")),
    ];
    lines.into_iter().flatten().collect()
}
