//! Facts that the responses of one URL have had, and the difference of a later response from them.

use std::collections::BTreeSet;

use super::facts::{Fact, MAX_FACTS};

/// Number of different facts that are counted for a URL. Each response can have some new ones, such as its time.
const MAX_COUNTED: usize = 2 * MAX_FACTS;
/// Number of responses after which only one in each second is counted, so that the time of the day doesn't look stable.
const DENSE_SAMPLES: u32 = 10;
const SPARSE_INTERVAL: i64 = 1_000;

/// Responses of a URL while its facts are learned.
#[derive(Default)]
pub(super) struct Samples {
    pub count: u32,
    /// Time of the latest one, in milliseconds.
    pub latest_at: i64,
    /// Number of responses with each fact, in the order of the facts.
    facts: Vec<(Fact, u32)>,
}

impl Samples {
    pub const fn wants(&self, now: i64) -> bool {
        self.count < DENSE_SAMPLES || now - self.latest_at >= SPARSE_INTERVAL
    }

    pub fn add(&mut self, facts: &[Fact], now: i64) {
        (self.count, self.latest_at) = (self.count + 1, now);
        let mut new = Vec::new();
        for fact in facts {
            match self.facts.binary_search_by_key(fact, |(known, _)| *known) {
                Ok(index) => self.facts[index].1 += 1,
                Err(_) => new.push((*fact, 1)),
            }
        }
        new.truncate(MAX_COUNTED - self.facts.len());
        self.facts.reserve_exact(new.len());
        self.facts.extend(new);
        self.facts.sort();
    }

    /// Returns the facts of at least 80 % of the responses.
    pub fn stable(&self) -> impl Iterator<Item = Fact> {
        self.facts.iter().filter(|(_, count)| 5 * count >= 4 * self.count).map(|(fact, _)| *fact)
    }

    /// Returns the facts of more than 10 % of the responses. A rarer one can come from a mix-up.
    pub fn usual(&self) -> impl Iterator<Item = Fact> {
        self.facts.iter().filter(|(_, count)| 10 * count > self.count).map(|(fact, _)| *fact)
    }
}

/// Way in which a response differs from the stable facts of its URL.
pub(super) struct Difference {
    pub missing: Vec<Fact>,
    /// Whether the response has more than half of the facts.
    pub is_similar: bool,
    /// Whether the others are gone with next to nothing in their places.
    pub is_empty: bool,
}

impl Difference {
    /// Compares two lists that are in the order of their facts.
    pub fn new(stable: &[Fact], found: &[Fact]) -> Self {
        let missing: Vec<Fact> = stable.iter().filter(|fact| found.binary_search(fact).is_err()).copied().collect();
        let is_similar = 2 * missing.len() < stable.len();
        let count_replacements = || {
            let places: BTreeSet<_> = missing.iter().map(|fact| fact.place).collect();
            let new = found.iter().filter(|fact| !fact.is_blank && stable.binary_search(fact).is_err());
            new.filter(|fact| places.contains(&fact.place)).count()
        };
        let is_empty = !is_similar && 4 * count_replacements() <= missing.len();
        Self { missing, is_similar, is_empty }
    }
}
