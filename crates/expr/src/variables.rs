//! Variables that expressions can use, and references to them.

use std::collections::BTreeMap;

use crate::types::Type;

/// Names of the variables that an expression can use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VariableNames(BTreeMap<String, Type>);

impl VariableNames {
    pub fn new<I>(names: I) -> Self
    where
        I: IntoIterator,
        I::Item: AsRef<str>,
    {
        Self(names.into_iter().map(|name| (name.as_ref().to_owned(), Type::Dyn)).collect())
    }

    #[must_use]
    pub fn with(mut self, name: impl AsRef<str>) -> Self {
        self.0.insert(name.as_ref().to_owned(), Type::Dyn);
        self
    }

    /// Adds a variable that is a double or null.
    #[must_use]
    pub fn with_double(mut self, name: &str) -> Self {
        self.0.insert(name.to_owned(), Type::Double);
        self
    }

    pub(super) fn type_of(&self, name: &str) -> Option<Type> {
        self.0.get(name).map(|type_| if name == "item" { Type::String } else { *type_ })
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Returns the names in alphabetical order.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

/// Variable or field that an expression reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference<'a> {
    /// Name of the variable, such as `steps`.
    pub variable: &'a str,
    /// Field or literal key after the variable, such as `load` in `steps.load.outputs` and `steps["load"]`. Unset if the expression uses
    /// the whole variable or a computed key.
    pub field: Option<&'a str>,
    /// Whether the expression only checks if the field exists, as in `has(params.image)` and `params.?image`.
    pub optional: bool,
}

/// Owned form of [`Reference`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OwnedReference {
    pub(super) variable: String,
    pub(super) field: Option<String>,
    pub(super) optional: bool,
}

impl OwnedReference {
    pub(super) fn borrow(&self) -> Reference<'_> {
        Reference { variable: &self.variable, field: self.field.as_deref(), optional: self.optional }
    }
}

pub(super) fn join_names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// Returns the known name that is closest to the written one, if it is close enough for a typo.
pub fn closest_match<'a>(written: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // The time of a comparison is the product of both lengths.
    let comparable = |name: &str| name.to_lowercase().chars().take(64).collect::<String>();
    let allowed = (written.chars().count() / 3).clamp(1, 3);
    known
        .map(|name| (strsim::osa_distance(&comparable(written), &comparable(name)), name))
        .filter(|(distance, _)| *distance <= allowed)
        .min()
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_match_accepts_typos_only() {
        let known = ["cycle", "params", "run", "steps"];
        for (written, meant, why) in [
            ("parms", Some("params"), "missing letter"),
            ("Params", Some("params"), "wrong case"),
            ("step", Some("steps"), "missing last letter"),
            ("cylce", Some("cycle"), "swapped letters"),
            ("tseps", Some("steps"), "swapped first letters"),
            ("paarmss", Some("params"), "two typos in a long name"),
            ("rn", Some("run"), "typo in a short name"),
            ("stopp", None, "two typos in a short name"),
            ("object", None, "no similar name"),
        ] {
            assert_eq!(closest_match(written, known.into_iter()), meant, "{written}: {why}");
        }
    }
}
