//! Requests from the description of an API, in the versions 2.0, 3.0 and 3.1 of OpenAPI.
//!
//! The crates for OpenAPI each read one version, and reject a document for a flaw in any part. A load needs only a few fields, which
//! are nearly the same in all versions. Only [`source`] uses files and the cluster.

mod document;
mod harm;
mod operation;
pub(super) mod source;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;

use super::requests::{MAX_REQUESTS, Requests};
use operation::Draft;

pub(super) use document::Document;
pub use operation::Method;

/// Operations that the load leaves out, such as `POST /items`, by their reason.
pub(super) type Omissions = BTreeMap<String, Vec<String>>;

/// Choices of the user.
#[derive(Clone, Copy)]
pub(super) struct Wishes<'a> {
    pub(super) methods: &'a [Method],
    /// Names of the headers that come from Secrets.
    pub(super) headers: &'a [&'a str],
}

/// Adds a request for each operation that can be sent, and returns the others.
pub(super) fn add_requests(document: &Document, wishes: Wishes<'_>, requests: &mut Requests) -> Omissions {
    let mut omissions = Omissions::new();
    let mut drafts: Vec<(String, Draft)> = Vec::new();
    for (title, draft) in operation::read_all(document, wishes) {
        match draft {
            Ok(draft) => drafts.push((title, draft)),
            Err(reason) => omissions.entry(reason).or_default().push(title),
        }
    }
    // A request with an invented value reaches less of the application.
    drafts.sort_by_key(|(_, draft)| draft.invented_values);
    for (title, draft) in drafts {
        let result = if requests.all.len() < MAX_REQUESTS {
            draft.add_to(&title, requests)
        } else {
            Err(format!("a load has at most {MAX_REQUESTS} requests"))
        };
        if let Err(reason) = result {
            omissions.entry(reason).or_default().push(title);
        }
    }
    omissions
}
