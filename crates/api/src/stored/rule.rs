//! Types of the entries in the table of renames.

/// Pairs of an old name and today's name.
pub type Names = &'static [(&'static str, &'static str)];

/// Kind of JSON object, such as a step, with the rules that translate it.
#[derive(Debug)]
pub struct Shape {
    /// Whether users write it. The operator has written the others.
    pub is_spec: bool,
    /// Rules in the order of their application. Those for the content of a field come before its rename, so that their paths are the ones
    /// that the user wrote.
    pub rules: &'static [Rule],
}

/// Translation of the values at a path. In a path, `a|b` stands for both fields, and `a[]` for each item of a list.
#[derive(Debug)]
pub enum Rule {
    /// A field has another name.
    Field(Field),
    /// Strings have other names. In `Reason: message`, the rule applies to the first word.
    Values(&'static str, Names),
    /// Strings are CEL expressions.
    Expressions(&'static str),
    /// All strings in the values can have expressions in `${...}`.
    Strings(&'static str),
    /// The values have a shape.
    Contains(&'static str, &'static Shape),
    /// The values have a shape once their expressions are evaluated.
    Template(&'static str, &'static Shape),
    /// Fields of a status have kept their names, but today they are only in the checkpoint.
    Checkpointed(&'static str),
    /// Format 1 has stored defaults in each run, and a run with a template did not count them as set. `marker` is one of these fields that no
    /// later run has.
    Defaults {
        /// Field that shows that the run has these defaults.
        marker: &'static str,
        /// JSON object with the defaults, and with those that the API server adds to them today.
        values: &'static str,
    },
}

/// Field with another name.
#[derive(Debug)]
pub struct Field {
    /// Path of the old field.
    pub path: &'static str,
    /// Today's name in the same object.
    pub new: &'static str,
    /// Change of the value.
    pub conversion: Conversion,
    /// JSON that the API server sets if the new field is absent. If both fields are set, the new one applies unless it has this value.
    pub default: Option<&'static str>,
}

/// Change of the value of a renamed field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// The value stays.
    Same,
    /// A string such as `app=web,tier!=canary` becomes a label selector.
    Selector,
    /// A map of labels becomes a label selector.
    Labels,
    /// A number of megabytes becomes a quantity.
    Megabytes,
    /// A string becomes an integer.
    Seed,
    /// If both fields are set, their values are joined, so that a change of either one is a change.
    Token,
    /// An entry of a map becomes a field next to the map, if it has one of these values.
    Lifted(&'static [&'static str]),
    /// The field has no effect.
    Dropped,
}

impl Shape {
    /// Returns the renamed fields, without those of the shapes that it contains.
    pub fn fields(&self) -> impl Iterator<Item = &'static Field> + use<> {
        self.rules.iter().filter_map(|rule| if let Rule::Field(field) = rule { Some(field) } else { None })
    }
}

impl Field {
    /// Returns the path of the object that contains the field, and the old name.
    pub fn split(&self) -> (&'static str, &'static str) {
        self.path.rsplit_once('.').unwrap_or(("", self.path))
    }
}

/// Part of a path.
#[derive(Clone, Copy, Debug)]
pub struct Segment {
    names: &'static str,
    /// Whether the segment stands for the items of the fields.
    pub is_list: bool,
}

impl Segment {
    /// Returns the names of the fields.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        self.names.split('|')
    }
}

/// Returns the parts of a path.
pub fn segments(path: &'static str) -> impl Iterator<Item = Segment> + Clone {
    path.split_terminator('.').map(|part| Segment { names: part.trim_end_matches("[]"), is_list: part.ends_with("[]") })
}

pub(super) const fn field(path: &'static str, new: &'static str) -> Rule {
    converted(path, new, Conversion::Same)
}

pub(super) const fn converted(path: &'static str, new: &'static str, conversion: Conversion) -> Rule {
    Rule::Field(Field { path, new, conversion, default: None })
}

pub(super) const fn defaulted(path: &'static str, new: &'static str, default: &'static str) -> Rule {
    Rule::Field(Field { path, new, conversion: Conversion::Same, default: Some(default) })
}
