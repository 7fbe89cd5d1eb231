//! Pairs an operation that creates an item with the one that reads it.

use serde_json::Value;

use super::{Document, harm::words};
use crate::writes::{Deletion, Write};
use soak_analysis::writes::{ID, TOKEN};
use soak_api::spec::test::Method;

/// Words in the path or the ID of an operation whose items make the service call other hosts.
const CALLS_OUT: [&str; 12] = [
    "callback",
    "callbacks",
    "hook",
    "hooks",
    "import",
    "imports",
    "migrate",
    "mirror",
    "mirrors",
    "subscriptions",
    "webhook",
    "webhooks",
];

/// Paths of the description that belong to a write.
pub(super) struct Family<'a> {
    /// Path of one item, which ends in a parameter.
    item: &'a str,
    /// Path of all items, if it has `GET`.
    list: Option<&'a str>,
    can_delete: bool,
}

/// Returns the path of the collection, if a path is that of one of its items.
pub(super) fn find_parent(path: &str) -> Option<&str> {
    let (parent, last) = path.trim_end_matches('/').rsplit_once('/')?;
    (last.starts_with('{') && last.ends_with('}') && last.matches('{').count() == 1).then_some(parent)
}

impl<'a> Family<'a> {
    /// Returns the family of `POST /things` or `PUT /things/{x}`, if the description has `GET /things/{x}`.
    pub(super) fn find(document: &'a Document, method: Method, path: &str) -> Option<Self> {
        let parent = match method {
            Method::Post => path.trim_end_matches('/'),
            Method::Put => find_parent(path)?,
            _ => return None,
        };
        let with_get = |is_wanted: &dyn Fn(&str) -> bool| {
            let mut paths = document.root["paths"].as_object()?.iter().filter(|(path, _)| is_wanted(path));
            paths.find_map(|(path, item)| {
                Some((path.as_str(), document.resolve(item).ok().filter(|it| it["get"].is_object())?))
            })
        };
        let (item, operations) = with_get(&|other| find_parent(other) == Some(parent))?;
        let list = with_get(&|other| other.trim_end_matches('/') == parent).map(|(path, _)| path);
        Some(Self { item, list, can_delete: operations["delete"].is_object() })
    }

    /// Returns the paths and the methods of the operations that read and delete the items.
    pub(super) fn operations(&self) -> impl Iterator<Item = (&'a str, &'static str)> {
        [
            Some((self.item, "get")),
            self.list.map(|list| (list, "get")),
            self.can_delete.then_some((self.item, "delete")),
        ]
        .into_iter()
        .flatten()
    }

    /// Returns the write. `parent` is the path of the collection with its values, and `query` that of the write.
    pub(super) fn to_write(&self, method: Method, path: &str, parent: &str, query: &str, body: String) -> Write {
        let end = |path: &str| if path.ends_with('/') { "/" } else { "" };
        let own = if method == Method::Put { format!("/{TOKEN}") } else { String::new() };
        Write {
            path: format!("{parent}{own}{}{query}", end(path)),
            body,
            read_path: format!("{parent}/{ID}{}", end(self.item)),
            list_path: self.list.map(|list| format!("{parent}{}", end(list))),
            deletion: if self.can_delete { Deletion::Offered } else { Deletion::Impossible },
            ..Write::default()
        }
    }
}

/// Returns whether the service may call another host for each item of an operation.
pub(super) fn calls_other_hosts(path: &str, fields: &Value, body: &str) -> bool {
    let names = path.split('/').filter(|it| !it.starts_with('{')).chain(fields["operationId"].as_str());
    fields["callbacks"].is_object()
        || body.contains("://")
        || names.flat_map(words).any(|word| CALLS_OUT.contains(&word.as_str()))
}
