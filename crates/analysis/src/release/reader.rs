//! Reads the shape of one body. The memory that this takes doesn't depend on the body.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
};

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::shape::{ENTRIES, ITEMS, Kind, MAX_DEPTH, MAX_NAME_BYTES, MAX_PLACES, Shape};

/// Number of items of a list, and of entries of a map, that are read.
const MAX_ITEMS: usize = 8;
/// Number of places that are collected. Those nearest to the root are kept.
const MAX_READ_PLACES: usize = 10 * MAX_PLACES;
/// Number of digits that the name of a field can have, as in `sha256`.
const MAX_DIGITS: usize = 3;

impl Shape {
    /// Returns the shape of a body without JSON.
    pub fn other() -> Self {
        let mut shape = Self::default();
        shape.kinds[Kind::Other as usize] = 1;
        shape
    }

    /// Reads a body. After an error, the shape has the part before it.
    pub fn read<'de, D: Deserializer<'de>>(body: D) -> (Self, Result<(), D::Error>) {
        let (mut root, mut places) = (Node::default(), MAX_READ_PLACES);
        let result = Place { node: &mut root, depth: 0, room: &mut places }.deserialize(body);
        root.prune();
        let shape = root.into_shape(0);
        // A text such as `1.42` is JSON only by accident.
        (if shape.has_json() { shape } else { Self::other() }, result)
    }
}

/// All values at one place of a body.
#[derive(Default)]
struct Node {
    kinds: [bool; 7],
    /// Number of objects that were read to their end.
    objects: u32,
    /// Number of the parent's objects that have this field.
    occurrences: u32,
    /// Whether a field is unknown because of a limit.
    is_cut: bool,
    fields: BTreeMap<String, Self>,
}

impl Node {
    /// Keeps the places nearest to the root. An object keeps all its fields or none.
    fn prune(&mut self) {
        let (mut queue, mut room) = (VecDeque::from([self]), MAX_PLACES - 1);
        while let Some(node) = queue.pop_front() {
            if node.is_cut || node.fields.len() > room {
                (node.objects, node.fields) = (0, BTreeMap::new());
            }
            room -= node.fields.len();
            queue.extend(node.fields.values_mut());
        }
    }

    fn into_shape(self, parents: u32) -> Shape {
        let Self { kinds, objects, occurrences, fields, is_cut: _ } = self;
        Shape {
            kinds: kinds.map(u32::from),
            whole: (objects > 0).into(),
            any: (occurrences > 0).into(),
            each: (occurrences > 0 && occurrences == parents).into(),
            fields: fields.into_iter().map(|(name, field)| (name, field.into_shape(objects))).collect(),
        }
    }
}

/// Reader of the next value.
struct Place<'a> {
    node: &'a mut Node,
    depth: usize,
    /// Number of places that can still be added.
    room: &'a mut usize,
}

impl Place<'_> {
    /// Returns the reader of a value below this one, or `None` at a limit.
    fn enter(&mut self, name: &str) -> Option<Place<'_>> {
        let is_new = !self.node.fields.contains_key(name);
        if self.depth == MAX_DEPTH || is_new && *self.room == 0 {
            self.node.is_cut = true;
            return None;
        }
        *self.room -= usize::from(is_new);
        Some(Place {
            node: self.node.fields.entry(name.to_owned()).or_default(),
            depth: self.depth + 1,
            room: self.room,
        })
    }

    const fn note(&mut self, kind: Kind) {
        self.node.kinds[kind as usize] = true;
    }
}

impl<'de> DeserializeSeed<'de> for Place<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Place<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any value")
    }

    fn visit_unit<E>(mut self) -> Result<(), E> {
        self.note(Kind::Null);
        Ok(())
    }

    fn visit_bool<E>(mut self, _: bool) -> Result<(), E> {
        self.note(Kind::Boolean);
        Ok(())
    }

    fn visit_i64<E>(mut self, _: i64) -> Result<(), E> {
        self.note(Kind::Number);
        Ok(())
    }

    fn visit_u64<E>(mut self, _: u64) -> Result<(), E> {
        self.note(Kind::Number);
        Ok(())
    }

    fn visit_f64<E>(mut self, _: f64) -> Result<(), E> {
        self.note(Kind::Number);
        Ok(())
    }

    fn visit_str<E>(mut self, _: &str) -> Result<(), E> {
        self.note(Kind::String);
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        self.note(Kind::List);
        for _ in 0..MAX_ITEMS {
            let Some(place) = self.enter(ITEMS) else { break };
            if items.next_element_seed(place)?.is_none() {
                return Ok(());
            }
        }
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<(), A::Error> {
        self.note(Kind::Object);
        let (mut names, mut entries) = (BTreeSet::new(), 0);
        while let Some(key) = fields.next_key::<String>()? {
            let place = if is_name(&key) {
                self.enter(&key).inspect(|_| _ = names.insert(key))
            } else {
                entries += 1;
                if entries <= MAX_ITEMS { self.enter(ENTRIES) } else { None }
            };
            match place {
                Some(place) => fields.next_value_seed(place)?,
                None => _ = fields.next_value::<IgnoredAny>()?,
            }
        }
        self.node.objects += 1;
        for name in names {
            self.node.fields.entry(name).or_default().occurrences += 1;
        }
        Ok(())
    }
}

/// Returns whether a key looks like the name of a field, and not like data such as an ID, a date, a host or the address of an email.
pub(crate) fn is_name(key: &str) -> bool {
    const TOP_LEVEL_DOMAINS: [&str; 12] =
        ["com", "de", "dev", "edu", "example", "gov", "internal", "io", "local", "net", "org", "uk"];
    let is_host = key.rsplit_once('.').is_some_and(|(_, end)| TOP_LEVEL_DOMAINS.contains(&end));
    // OData appends an annotation to the name of its field.
    let mut words = key.splitn(2, "@odata.").filter(|part| !part.is_empty()).flat_map(|part| part.split(['.', ':']));
    key.len() <= MAX_NAME_BYTES
        && !key.is_empty()
        && !is_host
        && words.all(is_word)
        && key.chars().filter(|c| c.is_numeric()).count() <= MAX_DIGITS
}

fn is_word(text: &str) -> bool {
    let word = text.trim_start_matches(['_', '$', '@']);
    word.starts_with(char::is_alphabetic) && word.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-')
}
