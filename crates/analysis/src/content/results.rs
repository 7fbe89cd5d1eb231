//! Results that leave a worker. They have URLs, names of fields and times, but no value of a response.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Outcome;
use crate::load::{MAX_NAMES, Tick, is_default};

/// Checks of the responses of one tick.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Content {
    /// Whether the worker has taken a response as an example of a normal one.
    #[serde(skip_serializing_if = "is_default")]
    pub is_learning: bool,
    /// Number of the successful responses to `GET` after that time.
    pub responses: u64,
    /// Number of those that were compared with the facts of their URLs.
    pub compared: u64,
    /// Number of URLs that have facts.
    pub urls: u32,
    /// Number of those that could show a mix-up.
    pub distinct_urls: u32,
    /// Mix-ups that were proved in this tick. They can be 30 seconds older.
    pub mix_ups: Option<MixUps>,
    /// Empty responses by the name of their request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub empty: BTreeMap<String, Empty>,
    /// Names of the requests with a URL whose data has returned.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub returned: BTreeSet<String>,
}

/// Responses with the data of another URL. All fields but `count` describe the first one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct MixUps {
    /// Number of responses.
    pub count: u64,
    /// Time of the response in milliseconds since 1970.
    pub at: i64,
    /// Path and query of the request.
    pub url: String,
    /// Path and query to which the data belongs.
    pub other_url: String,
    /// Some fields with that data. A body without JSON has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
}

/// Responses that lack half of the facts of their URL, and have nothing in their place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Empty {
    pub count: u64,
    /// Path and query that has had such responses for the longest time.
    pub url: String,
    /// Start of that time in milliseconds since 1970.
    pub since: i64,
}

impl MixUps {
    pub(super) const MAX_FIELDS: usize = 3;

    /// Returns the sum of both, with the earlier example.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        let count = self.count.saturating_add(other.count);
        Self { count, ..if self.at <= other.at { self } else { other } }
    }

    /// Returns the sum of some mix-ups, if there are any.
    pub fn sum<'a>(all: impl IntoIterator<Item = &'a Self>) -> Option<Self> {
        all.into_iter().cloned().reduce(Self::join)
    }

    /// Returns whether the mix-ups are within the limits of a worker.
    pub fn is_valid(&self) -> bool {
        let mut names = [&self.url, &self.other_url].into_iter().chain(&self.fields);
        self.fields.len() <= Self::MAX_FIELDS
            && names.all(|it| it.len() <= Tick::MAX_NAME_BYTES)
            && Tick::is_time(self.at)
    }
}

impl Content {
    /// Adds the outcome of a response to a request with a name.
    pub fn add(&mut self, name: &str, url: &str, outcome: Outcome) {
        let Outcome { is_compared, empty_since, has_returned, mix_ups } = outcome;
        self.compared += u64::from(is_compared);
        self.mix_ups = self.mix_ups.take().into_iter().chain(mix_ups).reduce(MixUps::join);
        if has_returned {
            self.returned.insert(name.to_owned());
        }
        let Some(since) = empty_since else { return };
        let empty = self.empty.entry(name.to_owned()).or_default();
        if empty.count == 0 || since < empty.since {
            (empty.url, empty.since) = (url.to_owned(), since);
        }
        empty.count += 1;
    }

    /// Returns the URLs and the names of fields.
    pub fn names_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let of_mix_ups =
            self.mix_ups.iter_mut().flat_map(|it| [&mut it.url, &mut it.other_url].into_iter().chain(&mut it.fields));
        of_mix_ups.chain(self.empty.values_mut().map(|empty| &mut empty.url))
    }

    pub(crate) fn is_valid(&self) -> bool {
        let mut names = self.empty.iter().flat_map(|(name, empty)| [name, &empty.url]).chain(&self.returned);
        self.empty.len().max(self.returned.len()) <= MAX_NAMES
            && names.all(|name| name.len() <= Tick::MAX_NAME_BYTES)
            && self.empty.values().all(|empty| Tick::is_time(empty.since))
            && self.mix_ups.iter().all(MixUps::is_valid)
    }
}
