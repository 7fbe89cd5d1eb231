//! Rules for the responses of one operation. Times are milliseconds since 1970.

use std::collections::{BTreeMap, HashMap};

use super::{
    MixUps,
    facts::{self, Fact},
    known::{Difference, Samples},
};
use crate::{
    load::{Tick, TimeSpan},
    writes::Tokens,
};

/// Number of responses from which a URL has facts.
pub const MIN_SAMPLES: u32 = 5;
/// Longest time between the normal responses of both URLs before a mix-up and those after it. Data that has moved stays at its new place.
const WINDOW: i64 = 30_000;
/// Time without an empty response after which the data of a URL has returned. Only one of its pods may have lost it.
const RETURN_TIME: i64 = 10_000;
/// Maximum number of responses that wait for the normal ones after them.
const MAX_SUSPECTS: usize = 256;

/// URL that a checker knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UrlId(usize);

/// Number of URLs whose responses can be compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Learned {
    /// Number of URLs that have facts.
    pub urls: u32,
    /// Number of those that could show a mix-up with another one.
    pub distinct_urls: u32,
}

/// Result of the check of one response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// Whether the facts still say something about the URL. They don't if most of its data has changed.
    pub is_compared: bool,
    /// Time since which the URL has empty responses, if this is one.
    pub empty_since: Option<i64>,
    /// Whether the data is back after such a time.
    pub has_returned: bool,
    /// Earlier responses that this one has proved to be mix-ups.
    pub mix_ups: Option<MixUps>,
}

/// Learns the facts of the URLs of one operation, and then compares its responses with them.
pub struct Checker {
    max_urls: usize,
    is_learning: bool,
    ids: HashMap<String, UrlId>,
    urls: Vec<Url>,
    /// URL of each fact that only one has, by the hash of the fact.
    owners: HashMap<u64, UrlId>,
    suspects: Vec<Suspect>,
}

#[derive(Default)]
struct Url {
    name: String,
    samples: Samples,
    /// Whether a response has had one of the load's own writes, which change it all the time.
    has_writes: bool,
    facts: Vec<Fact>,
    /// Number of the facts that no other URL has.
    own_facts: usize,
    /// Time of the latest response with all of those, and without the data of another URL.
    normal_at: Option<i64>,
    /// Time of the first response after that one.
    changed_at: Option<i64>,
    empty: Option<TimeSpan>,
}

/// Response with the data of another URL.
struct Suspect {
    urls: [UrlId; 2],
    /// Time of the earlier one of their last normal responses.
    normal_at: i64,
    /// Those that haven't responded normally since.
    awaited: Vec<UrlId>,
    mix_up: MixUps,
}

impl Checker {
    pub fn new(max_urls: usize) -> Self {
        let (ids, owners) = (HashMap::new(), HashMap::new());
        Self { max_urls, is_learning: true, ids, urls: Vec::new(), owners, suspects: Vec::new() }
    }

    pub const fn is_learning(&self) -> bool {
        self.is_learning
    }

    /// Returns the ID of a URL if the checker needs its response. One that `recurs` on purpose is learned beyond the limit.
    pub fn select(&mut self, url: &str, recurs: bool, now: i64) -> Option<UrlId> {
        if let Some(&id) = self.ids.get(url) {
            let known = &self.urls[id.0];
            return if self.is_learning { known.samples.wants(now) } else { !known.facts.is_empty() }.then_some(id);
        }
        if !self.is_learning || !recurs && self.urls.len() >= self.max_urls {
            return None;
        }
        let id = UrlId(self.urls.len());
        self.urls.push(Url { name: Tick::cut_name(url).to_owned(), ..Url::default() });
        self.ids.insert(url.to_owned(), id);
        Some(id)
    }

    /// Returns the start of a URL.
    pub fn name(&self, id: UrlId) -> &str {
        &self.urls[id.0].name
    }

    /// Adds a successful response from a time without faults.
    pub fn learn(&mut self, id: UrlId, body: &[u8], now: i64) {
        self.urls[id.0].has_writes |= Tokens::is_in(body);
        self.urls[id.0].samples.add(&facts::read(body), now);
    }

    /// Decides which facts each URL has, and which of them no other one has.
    pub fn finish_learning(&mut self) -> Learned {
        self.is_learning = false;
        let mut usual: Vec<u64> = self.urls.iter().flat_map(|url| url.samples.usual()).map(|fact| fact.hash).collect();
        usual.sort_unstable();
        let is_unique = |hash: u64| usual.get(usual.partition_point(|it| *it < hash) + 1) != Some(&hash);
        for (index, url) in self.urls.iter_mut().enumerate() {
            let samples = std::mem::take(&mut url.samples);
            if samples.count < MIN_SAMPLES || url.has_writes {
                continue;
            }
            (url.facts, url.normal_at) = (samples.stable().collect(), Some(samples.latest_at));
            for fact in url.facts.iter().filter(|fact| is_unique(fact.hash)) {
                self.owners.insert(fact.hash, UrlId(index));
                url.own_facts += 1;
            }
        }
        let count = |is_counted: fn(&&Url) -> bool| self.urls.iter().filter(is_counted).count().try_into().unwrap_or(0);
        let distinct_urls = count(|url| url.own_facts > 0);
        Learned {
            urls: count(|url| !url.facts.is_empty()),
            distinct_urls: if distinct_urls > 1 { distinct_urls } else { 0 },
        }
    }

    /// Compares a successful response with the facts of its URL.
    pub fn check(&mut self, id: UrlId, body: &[u8], now: i64) -> Outcome {
        if self.urls[id.0].facts.is_empty() {
            return Outcome::default();
        }
        self.suspects.retain(|suspect| now - suspect.normal_at <= WINDOW);
        let found = facts::read(body);
        let Difference { missing, is_similar, is_empty } = Difference::new(&self.urls[id.0].facts, &found);
        let lacks_own_fact = missing.iter().any(|fact| self.owners.contains_key(&fact.hash));
        let other = self.find_other_owner(id, &found);
        let mut outcome = Outcome { is_compared: is_similar || is_empty || other.is_some(), ..Outcome::default() };
        let url = &mut self.urls[id.0];
        if is_empty && other.is_none() {
            let first = url.empty.map_or(now, |span| span.first);
            (url.empty, outcome.empty_since) = (Some(TimeSpan { first, last: now }), Some(first));
        } else if is_similar {
            outcome.has_returned = url.empty.take_if(|span| now - span.last >= RETURN_TIME).is_some();
        }
        if !lacks_own_fact && other.is_none() {
            (url.normal_at, url.changed_at) = (Some(now), None);
            outcome.mix_ups = self.confirm(id);
            return outcome;
        }
        let has_changed_for_good = now - *url.changed_at.get_or_insert(now) > WINDOW;
        match other {
            Some(other) if lacks_own_fact => self.suspect([id, other], body, now),
            None if is_similar && has_changed_for_good => self.forget(id, &missing),
            _ => {}
        }
        outcome
    }

    /// Returns another URL of whose own facts a response has at least half.
    fn find_other_owner(&self, id: UrlId, found: &[Fact]) -> Option<UrlId> {
        let mut counts: BTreeMap<UrlId, usize> = BTreeMap::new();
        for owner in found.iter().filter_map(|fact| self.owners.get(&fact.hash)).filter(|owner| **owner != id) {
            *counts.entry(*owner).or_default() += 1;
        }
        let candidates = counts.into_iter().filter(|(owner, count)| 2 * count >= self.urls[owner.0].own_facts);
        candidates.max_by_key(|(_, count)| *count).map(|(owner, _)| owner)
    }

    fn suspect(&mut self, urls: [UrlId; 2], body: &[u8], now: i64) {
        let normal_at = urls.iter().map(|id| self.urls[id.0].normal_at).min().flatten();
        let Some(normal_at) = normal_at.filter(|at| now - at <= WINDOW && self.suspects.len() < MAX_SUSPECTS) else {
            return;
        };
        let fields = facts::name_fields(body, |fact| self.owners.get(&fact.hash) == Some(&urls[1]));
        let fields = fields.iter().take(MixUps::MAX_FIELDS).map(|field| Tick::cut_name(field).to_owned()).collect();
        let [url, other_url] = urls.map(|id| self.name(id).to_owned());
        let mix_up = MixUps { count: 1, at: now, url, other_url, fields };
        self.suspects.push(Suspect { urls, normal_at, awaited: urls.into(), mix_up });
    }

    /// Returns the suspects that have only waited for a normal response of a URL.
    fn confirm(&mut self, id: UrlId) -> Option<MixUps> {
        let confirmed = self.suspects.extract_if(.., |suspect| {
            suspect.awaited.retain(|awaited| *awaited != id);
            suspect.awaited.is_empty()
        });
        confirmed.map(|suspect| suspect.mix_up).reduce(MixUps::join)
    }

    /// Drops facts that a URL has lost for good, such as the time of a cache entry. Its other facts can then show a mix-up again.
    fn forget(&mut self, id: UrlId, missing: &[Fact]) {
        let url = &mut self.urls[id.0];
        url.facts.retain(|fact| missing.binary_search(fact).is_err());
        url.own_facts -= missing.iter().filter_map(|fact| self.owners.remove(&fact.hash)).count();
        (url.normal_at, url.changed_at) = (None, None);
        self.suspects.retain(|suspect| !suspect.urls.contains(&id));
    }
}
