//! Items of a list, and the way from one of its pages to the next.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
};

use serde_json::Value;

use super::{IdSource, Tokens};

/// Number of pages that one scan reads.
const MAX_PAGES: u32 = 50;
/// Maximum length of a cursor or a link in bytes.
const MAX_LINK_BYTES: usize = 2_000;

/// Item of a list that has a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// Number of the token.
    pub write: u32,
    pub id: Option<String>,
}

/// Parameter that may select a page, if the responses name no next one.
#[derive(Clone, Copy)]
enum Guess {
    Page(u32),
    Offset(&'static str),
}

/// One scan through the pages of a list.
pub struct Pager {
    path: String,
    /// Query of the next page. Unset at the end.
    next: Option<String>,
    pages: u32,
    /// Guess that gave that query, and whether it has brought new items before.
    guess: Option<(Guess, bool)>,
    /// Hashes of the items so far. A page can repeat one if the list has changed in between.
    seen: BTreeSet<u64>,
    hasher: RandomState,
}

impl Pager {
    pub fn new(path_and_query: &str) -> Self {
        let (path, query) = path_and_query.split_once('?').unwrap_or((path_and_query, ""));
        let (seen, hasher) = (BTreeSet::new(), RandomState::new());
        Self { path: path.to_owned(), next: Some(query.to_owned()), pages: 0, guess: None, seen, hasher }
    }

    /// Returns the next page. It always has the path of the list, whatever a response says.
    pub fn next_page(&self) -> Option<String> {
        let query = self.next.as_ref().filter(|_| self.pages < MAX_PAGES)?;
        Some(if query.is_empty() { self.path.clone() } else { format!("{}?{query}", self.path) })
    }

    /// Reads a page with its header `Link`, and returns its new items that have a token. `escape` encodes a value for a query.
    pub fn add(
        &mut self,
        body: &Value,
        link: Option<&str>,
        tokens: &Tokens,
        ids: &IdSource,
        escape: fn(&str) -> String,
    ) -> Vec<Item> {
        let (known, mut found) = (self.seen.len(), Vec::new());
        for item in find_items(body, 0) {
            let (text, id) = (item.to_string(), ids.read_item(item));
            if self.seen.insert(self.hasher.hash_one(id.as_ref().unwrap_or(&text))) {
                found.extend(tokens.find(&text).into_iter().map(|write| Item { write, id: id.clone() }));
            }
        }
        let (has_new, current) = (self.seen.len() > known, self.next.take().unwrap_or_default());
        self.pages += 1;
        self.next = match link.and_then(find_link).or_else(|| find_cursor(body, &current, 0, escape)) {
            _ if self.seen.is_empty() => None,
            Some(query) if self.guess.is_none() => Some(query).filter(|query| has_new && query.len() <= MAX_LINK_BYTES),
            // The last page of a list with links has none.
            _ if self.pages > 1 && self.guess.is_none() => None,
            _ => self.guess(&current, has_new),
        };
        found
    }

    /// Returns the next query with the usual parameters. The first page can have the number 0 or 1.
    fn guess(&mut self, current: &str, has_new: bool) -> Option<String> {
        self.guess = Some(match (self.guess, has_new) {
            (None, _) => (Guess::Page(1), false),
            (Some((Guess::Page(number), _)), true) => (Guess::Page(number + 1), true),
            (Some((offset, _)), true) => (offset, true),
            (Some((Guess::Page(1), _)), false) => (Guess::Page(2), false),
            (Some((Guess::Page(_), false)), false) => (Guess::Offset("offset"), false),
            (Some((Guess::Offset("offset"), false)), false) => (Guess::Offset("skip"), false),
            (Some(_), false) => return None,
        });
        let rest = ["page", "offset", "skip"].into_iter().fold(current.to_owned(), |query, name| without(&query, name));
        Some(match self.guess? {
            (Guess::Page(number), _) => with(&rest, "page", &number.to_string()),
            (Guess::Offset(name), _) => with(&rest, name, &self.seen.len().to_string()),
        })
    }
}

/// Returns a list itself, or the longest one in its envelope.
fn find_items(body: &Value, depth: usize) -> &[Value] {
    match body {
        Value::Array(items) => items,
        Value::Object(fields) if depth < 2 => fields
            .values()
            .map(|field| find_items(field, depth + 1))
            .max_by_key(|items| items.len())
            .unwrap_or_default(),
        _ => &[],
    }
}

/// Returns the query of the link with the relation `next` (RFC 8288).
fn find_link(header: &str) -> Option<String> {
    let mut links = header.split('<').filter_map(|link| link.split_once('>'));
    let (url, _) = links.find(|(_, parameters)| parameters.replace('"', "").contains("rel=next"))?;
    Some(url.split_once('?')?.1.to_owned())
}

/// Returns the query for a field such as `next`, `next_cursor` or `nextPageToken`.
fn find_cursor(body: &Value, current: &str, depth: usize, escape: fn(&str) -> String) -> Option<String> {
    body.as_object().filter(|_| depth < 3)?.iter().find_map(|(key, value)| {
        let Some(rest) = key.strip_prefix("next") else { return find_cursor(value, current, depth + 1, escape) };
        let text = value.as_str().or_else(|| value["href"].as_str()).filter(|text| !text.is_empty())?;
        if let Some((_, query)) = text.split_once('?') {
            return Some(query.to_owned());
        }
        let mut name =
            Some(rest.trim_start_matches('_')).filter(|name| !name.is_empty()).unwrap_or("cursor").to_owned();
        name.get_mut(..1)?.make_ascii_lowercase();
        Some(with(&without(current, &name), &escape(&name), &escape(text)))
    })
}

fn without(query: &str, name: &str) -> String {
    query.split('&').filter(|part| part.split('=').next() != Some(name)).collect::<Vec<_>>().join("&")
}

fn with(query: &str, name: &str, value: &str) -> String {
    format!("{query}{}{name}={value}", if query.is_empty() { "" } else { "&" })
}
