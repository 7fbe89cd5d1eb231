//! Reads the facts of a body: the values of JSON with their paths but without their positions in lists, or else its lines and tags.

use std::{
    collections::BTreeMap,
    fmt,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
};

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::release::is_name;

/// Length of the start of a body that is read.
pub const MAX_BYTES: usize = 64 << 10;
/// Number of facts after which the rest of a body isn't read.
pub(super) const MAX_FACTS: usize = 1_024;

/// Value at a place of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fact {
    /// Hash of the place and the value.
    pub hash: u64,
    pub place: Place,
    /// Whether the value is what a program has if it has nothing: null, zero or an empty string.
    pub is_blank: bool,
}

/// Hash of a path. All parts of a text have the root as their place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Place(u32);

impl Place {
    #[expect(clippy::cast_possible_truncation, reason = "any part of a hash is a hash")]
    fn enter(self, key: Option<&str>) -> Self {
        Self(hash((self, key)) as u32)
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

/// Returns the different facts of a body, in their order.
pub(super) fn read(body: &[u8]) -> Vec<Fact> {
    let mut facts = Reader::default().read(body).facts;
    facts.sort_unstable();
    facts.dedup();
    facts
}

/// Returns the paths of some facts of a body, such as `items[].price`. A key that looks like data is written as `*`.
pub(super) fn name_fields(body: &[u8], is_wanted: impl Fn(&Fact) -> bool) -> Vec<String> {
    let Reader { facts, paths } = Reader { paths: Some(Paths::default()), ..Reader::default() }.read(body);
    let mut paths = paths.unwrap_or_default().by_place;
    facts.iter().filter(|fact| is_wanted(fact)).filter_map(|fact| paths.remove(&fact.place)).collect()
}

#[derive(Default)]
struct Reader {
    facts: Vec<Fact>,
    /// Unset unless the caller needs them.
    paths: Option<Paths>,
}

#[derive(Default)]
struct Paths {
    current: String,
    by_place: BTreeMap<Place, String>,
}

impl Reader {
    fn read(mut self, body: &[u8]) -> Self {
        let body = &body[..body.len().min(MAX_BYTES)];
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii();
        if !(body.starts_with(b"{") || body.starts_with(b"[")) || !self.read_json(body) {
            self = Self::default();
            self.read_text(body);
        }
        self
    }

    /// Returns whether the body is JSON, or the start of it.
    fn read_json(&mut self, body: &[u8]) -> bool {
        let mut json = serde_json::Deserializer::from_slice(body);
        match (Value { reader: self, place: Place::default() }).deserialize(&mut json).and_then(|()| json.end()) {
            Ok(()) => true,
            Err(error) => error.is_eof() || self.facts.len() == MAX_FACTS,
        }
    }

    fn read_text(&mut self, body: &[u8]) {
        let parts = body.split(|byte| b"\n<".contains(byte)).map(<[u8]>::trim_ascii);
        // The end of an element says nothing that its start doesn't.
        let is_end_tag = |part: &[u8]| part.starts_with(b"/") && part.ends_with(b">");
        for part in parts.filter(|part| !part.is_empty() && !is_end_tag(part)).take(MAX_FACTS) {
            self.facts.push(Fact { hash: hash(part), place: Place::default(), is_blank: false });
        }
    }
}

/// Reader of the next value of JSON.
struct Value<'a> {
    reader: &'a mut Reader,
    place: Place,
}

impl Value<'_> {
    fn add<E: Error>(self, value: impl Hash, is_blank: bool) -> Result<(), E> {
        let Self { reader, place } = self;
        if reader.facts.len() == MAX_FACTS {
            return Err(E::custom("too many facts"));
        }
        reader.facts.push(Fact { hash: hash((place, value)), place, is_blank });
        if let Some(Paths { current, by_place }) = &mut reader.paths {
            by_place.entry(place).or_insert_with(|| current.trim_start_matches('.').to_owned());
        }
        Ok(())
    }

    /// Reads the value of a key, or an item of a list.
    fn enter<T>(&mut self, key: Option<&str>, read: impl FnOnce(Value<'_>) -> T) -> T {
        let length = self.reader.paths.as_ref().map_or(0, |paths| paths.current.len());
        if let Some(paths) = &mut self.reader.paths {
            match key {
                Some(key) => paths.current.extend([".", if is_name(key) { key } else { "*" }]),
                None => paths.current.push_str("[]"),
            }
        }
        let result = read(Value { reader: self.reader, place: self.place.enter(key) });
        if let Some(paths) = &mut self.reader.paths {
            paths.current.truncate(length);
        }
        result
    }
}

impl<'de> DeserializeSeed<'de> for Value<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Value<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.add((), true)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.add(value, false)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.add(value, value == 0)
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.add(value, value == 0)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        self.add(value.to_bits(), value == 0.0)
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        self.add(value, value.is_empty())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        while self.enter(None, |item| items.next_element_seed(item))?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<(), A::Error> {
        while let Some(key) = fields.next_key::<String>()? {
            self.enter(Some(&key), |value| fields.next_value_seed(value))?;
        }
        Ok(())
    }
}
