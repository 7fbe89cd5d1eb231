//! Paths and types of JSON bodies, without any value.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Change;
use crate::{Failures, fisher_exact, load::is_default};

/// Name of the place of all items of a list.
pub(super) const ITEMS: &str = "[]";
/// Name of the place of all values whose keys look like data, such as IDs.
pub(super) const ENTRIES: &str = "*";
/// Maximum length of the name of a field in bytes.
pub(super) const MAX_NAME_BYTES: usize = 48;
/// Maximum number of levels below the root.
pub(super) const MAX_DEPTH: usize = 8;
/// Maximum number of places in the shape of one body, and in that of a period.
pub(super) const MAX_PLACES: usize = 200;
const MAX_MERGED_PLACES: usize = 256;
/// Probability with which equal versions show a change of one field. An API can have thousands.
const SIGNIFICANCE: f64 = 1e-6;

/// Type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Null,
    Boolean,
    /// Any number, because 12 and 12.5 can be values of one field.
    Number,
    String,
    List,
    Object,
    /// A body that is neither a list nor an object of JSON.
    Other,
}

impl Kind {
    /// All kinds that say something about the type of a field.
    const TYPES: [Self; 6] = [Self::Boolean, Self::Number, Self::String, Self::List, Self::Object, Self::Other];

    /// Returns the name with its article.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "a boolean",
            Self::Number => "a number",
            Self::String => "a string",
            Self::List => "a list",
            Self::Object => "an object",
            Self::Other => "other content",
        }
    }
}

/// One place in some bodies, with the places below it. Each count is a number of bodies, because the items of one list are alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Shape {
    /// Bodies with a value of each [`Kind`] at this place.
    pub(super) kinds: [u32; 7],
    /// Bodies with an object at this place whose fields are all known.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) whole: u32,
    /// Bodies in which any such object has this field.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) any: u32,
    /// Bodies in which each one has it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) each: u32,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) fields: BTreeMap<String, Self>,
}

impl Shape {
    /// Returns the number of bodies of a root.
    pub fn bodies(&self) -> u64 {
        self.count(&Kind::TYPES)
    }

    pub fn is_empty(&self) -> bool {
        self.bodies() == 0
    }

    /// Returns the number of places, including this one.
    pub fn places(&self) -> usize {
        1 + self.fields.values().map(Self::places).sum::<usize>()
    }

    /// Returns whether this is within the limits of the shape of one body.
    pub fn is_valid(&self) -> bool {
        self.places() <= MAX_PLACES && self.fits(MAX_DEPTH)
    }

    fn fits(&self, levels: usize) -> bool {
        let fits =
            |(name, field): (&String, &Self)| name.len() <= MAX_NAME_BYTES && levels > 0 && field.fits(levels - 1);
        self.kinds.iter().chain([&self.whole, &self.any, &self.each]).all(|count| *count <= 1)
            && self.fields.iter().all(fits)
    }

    /// Removes the fields whose names must not be stored.
    pub fn remove_fields(&mut self, is_secret: &impl Fn(&str) -> bool) {
        self.fields.retain(|name, _| !is_secret(name));
        self.fields.values_mut().for_each(|field| field.remove_fields(is_secret));
    }

    /// Adds other bodies. Places beyond the maximum are left out. The first body has all that can count, because they occur in each.
    pub fn merge(&mut self, other: &Self) {
        let mut room = MAX_MERGED_PLACES.saturating_sub(self.places());
        self.merge_within(other, &mut room);
    }

    fn merge_within(&mut self, other: &Self, room: &mut usize) {
        self.add_counts(other, other.whole);
        for (name, field) in &other.fields {
            if !self.fields.contains_key(name) {
                let Some(left) = room.checked_sub(1) else { continue };
                *room = left;
            }
            self.fields.entry(name.clone()).or_default().merge_within(field, room);
        }
    }

    /// Adds other bodies at the places that `first` has. So a limit never makes one of its fields look missing.
    pub fn merge_like(&mut self, other: &Self, first: &Self) {
        self.add_counts(other, if first.whole > 0 { other.whole } else { 0 });
        for (name, field) in &other.fields {
            if let Some(known) = first.fields.get(name) {
                self.fields.entry(name.clone()).or_default().merge_like(field, known);
            }
        }
    }

    fn add_counts(&mut self, other: &Self, whole: u32) {
        let others = [(&mut self.whole, whole), (&mut self.any, other.any), (&mut self.each, other.each)];
        for (count, added) in self.kinds.iter_mut().zip(other.kinds).chain(others) {
            *count = count.saturating_add(added);
        }
    }

    fn count(&self, kinds: &[Kind]) -> u64 {
        kinds.iter().map(|kind| u64::from(self.kinds[*kind as usize])).sum()
    }

    /// Returns whether some of these bodies are JSON.
    pub(super) fn has_json(&self) -> bool {
        self.count(&[Kind::List, Kind::Object]) > 0
    }

    /// Returns whether there are enough bodies to notice a change of each new one.
    pub(super) fn is_comparable_with(&self, new: &Self) -> bool {
        is_proven(Failures { failed: new.bodies(), trials: new.bodies() }, self.bodies())
    }

    /// Returns the fields that each of these bodies has, and that most of the new ones lack or have with another type.
    pub(super) fn find_changes(&self, new: &Self) -> Vec<Change> {
        let mut changes = Vec::new();
        match self.find_new_type(new, "") {
            Some(change) => changes.push(change),
            None => self.compare_fields(new, "", &mut changes),
        }
        changes
    }

    fn compare_fields(&self, new: &Self, parent: &str, changes: &mut Vec<Change>) {
        for (name, field) in &self.fields {
            let path =
                if parent.is_empty() || name == ITEMS { format!("{parent}{name}") } else { format!("{parent}.{name}") };
            let new_field = new.fields.get(name);
            let is_collection = name == ITEMS || name == ENTRIES;
            let is_required = !is_collection && self.whole > 0 && field.each >= self.whole;
            let lacking = new.whole.saturating_sub(new_field.map_or(0, |it| it.any));
            if is_required
                && is_proven(Failures { failed: lacking.into(), trials: new.whole.into() }, self.whole.into())
            {
                changes.push(Change::Missing { path });
                continue;
            }
            let Some(new_field) = new_field else { continue };
            match field.find_new_type(new_field, &path) {
                Some(change) if is_required || is_collection => changes.push(change),
                _ => field.compare_fields(new_field, &path, changes),
            }
        }
    }

    fn find_new_type(&self, new: &Self, path: &str) -> Option<Change> {
        let (known, unknown): (Vec<Kind>, Vec<Kind>) = Kind::TYPES.iter().partition(|kind| self.count(&[**kind]) > 0);
        let most_frequent =
            |shape: &Self, kinds: &[Kind]| kinds.iter().copied().max_by_key(|kind| shape.count(&[*kind]));
        let (old, now) = (most_frequent(self, &known)?, most_frequent(new, &unknown)?);
        let changed = Failures { failed: new.count(&unknown), trials: new.bodies() };
        is_proven(changed, self.bodies()).then(|| Change::Type { path: path.to_owned(), old, new: now })
    }
}

/// Returns whether most new bodies have a change, and chance doesn't explain that none of the old ones has it.
fn is_proven(changed: Failures, old_bodies: u64) -> bool {
    changed.failed > changed.trials / 2
        && fisher_exact(changed, Failures { failed: 0, trials: old_bodies })
            .is_some_and(|chance| chance <= SIGNIFICANCE)
}
