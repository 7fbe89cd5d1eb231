//! Application of the table to JSON.

use std::fmt::{self, Write};

use jsonptr::Token;
use serde_json::{Map, Value};

use super::{Conversion, Field, Names, Rule, Segment, Shape, convert, expressions, segments, table};

/// Old name in a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    /// JSON pointer of the field in the document as it was written.
    pub pointer: String,
    /// Sentence that gives today's name.
    pub message: String,
}

impl Rename {
    /// Returns the path of the field for messages, such as `spec.phases[0].name`.
    pub fn path(&self) -> String {
        let mut path = String::new();
        for part in self.parts() {
            let _ = match part.parse::<usize>() {
                Ok(index) => write!(path, "[{index}]"),
                Err(_) => write!(path, "{}{part}", if path.is_empty() { "" } else { "." }),
            };
        }
        path
    }

    /// Returns the names and indexes in the pointer.
    pub fn parts(&self) -> impl Iterator<Item = String> {
        self.pointer
            .split('/')
            .skip(1)
            .map(|part| Token::from_encoded(part).map_or_default(|token| token.decoded().into_owned()))
    }
}

impl fmt::Display for Rename {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.path(), self.message)
    }
}

/// Translates a document of format 1, and returns its old names. A document with today's names stays as it is.
pub fn upgrade(shape: &Shape, document: &mut Value) -> Vec<Rename> {
    let mut walk = Walk::default();
    walk.apply(shape, document);
    walk.renames
}

/// Returns whether a field in the template of an injection has kept its old name, because its value is an expression. The object that
/// is created from it is translated.
pub fn is_left_for_later(name: &str, value: &Value) -> bool {
    let mut fields = table::WRITTEN.iter().flat_map(|shape| shape.fields());
    value.as_str().is_some_and(|it| it.contains("${"))
        && fields.any(|it| it.conversion == Conversion::Selector && it.split().1 == name)
}

/// Position in a document, and the renames so far.
#[derive(Default)]
struct Walk {
    pointer: String,
    is_template: bool,
    renames: Vec<Rename>,
}

impl Walk {
    fn apply(&mut self, shape: &Shape, object: &mut Value) {
        for rule in shape.rules {
            match rule {
                Rule::Field(field @ Field { conversion: Conversion::Lifted(values), .. }) => {
                    self.lift(field, values, object);
                }
                Rule::Field(field) => self.each(field.split().0, object, &mut |walk, parent| {
                    if let Value::Object(fields) = parent {
                        walk.rename(field, !shape.is_spec, fields);
                    }
                }),
                Rule::Values(path, names) => {
                    self.each(path, object, &mut |walk, value| walk.rewrite(value, |it| replace_value(names, it)));
                }
                Rule::Expressions(path) => {
                    self.each(path, object, &mut |walk, value| walk.rewrite(value, expressions::in_expression));
                }
                Rule::Strings(path) => self.each(path, object, &mut Self::rewrite_all),
                Rule::Contains(path, shape) => self.each(path, object, &mut |walk, value| walk.apply(shape, value)),
                Rule::Template(path, shape) => {
                    self.is_template = true;
                    self.each(path, object, &mut |walk, value| walk.apply(shape, value));
                    self.is_template = false;
                }
                Rule::Defaults { marker, values } => self.remove_defaults(marker, values, object),
                Rule::Checkpointed(_) => {}
            }
        }
    }

    /// Calls a function for each value at a path.
    fn each(&mut self, path: &'static str, value: &mut Value, call: &mut dyn FnMut(&mut Self, &mut Value)) {
        self.descend(segments(path), value, call);
    }

    fn descend(
        &mut self,
        mut path: impl Iterator<Item = Segment> + Clone,
        value: &mut Value,
        call: &mut dyn FnMut(&mut Self, &mut Value),
    ) {
        let Some(segment) = path.next() else { return call(self, value) };
        for name in segment.names() {
            let Some(field) = value.get_mut(name) else { continue };
            self.within(name, |walk| match field {
                Value::Array(items) if segment.is_list => {
                    for (index, item) in items.iter_mut().enumerate() {
                        walk.within(index, |walk| walk.descend(path.clone(), item, call));
                    }
                }
                _ => walk.descend(path.clone(), field, call),
            });
        }
    }

    fn within(&mut self, part: impl fmt::Display, call: impl FnOnce(&mut Self)) {
        let length = self.pointer.len();
        let _ = write!(self.pointer, "/{part}");
        call(self);
        self.pointer.truncate(length);
    }

    /// Records a rename of a field of the current value, or of the value itself if `field` is empty.
    fn record(&mut self, field: &str, message: String) {
        let pointer = if field.is_empty() { self.pointer.clone() } else { format!("{}/{field}", self.pointer) };
        self.renames.push(Rename { pointer, message });
    }

    fn rename(&mut self, field: &Field, is_stored: bool, fields: &mut Map<String, Value>) {
        let (old, new) = (field.split().1, field.new);
        let Some(value) = fields.get(old).filter(|it| old != new || it.is_string()) else { return };
        if field.conversion == Conversion::Dropped || value.is_null() {
            fields.remove(old);
            return self.record(old, format!("`{old}` was removed; remove it"));
        }
        let is_default = |it: &Value| field.default.is_some_and(|default| default.parse().ok().as_ref() == Some(it));
        let other = fields.get(new).filter(|it| old != new && !is_stored && !it.is_null() && !is_default(it));
        let converted = match (other, field.conversion) {
            (Some(Value::String(token)), Conversion::Token) => {
                Some(format!("{}/{token}", value.as_str().unwrap_or_default()).into())
            }
            (Some(_), _) => {
                fields.remove(old);
                let message = format!("`{old}` was removed, and `{new}` is set; remove it");
                return self.record(old, message);
            }
            (None, Conversion::Same | Conversion::Token) => None,
            (None, conversion) => match convert::convert(conversion, value, self.is_template) {
                None if old == new => return,
                None => return self.record(old, format!("`{old}` was renamed; use `{new}`")),
                converted => converted,
            },
        };
        if fields.contains_key(new) && old != new {
            self.record(new, format!("`{new}` gets its value from `{old}`"));
        }
        let value = fields.remove(old).unwrap_or_default();
        let message = match &converted {
            Some(it) if old == new => format!("must be a number; use `{it}`"),
            Some(it) => format!("`{old}` was renamed; use `{new}: {it}`"),
            None => format!("`{old}` was renamed; use `{new}`"),
        };
        fields.insert(new.into(), converted.unwrap_or(value));
        self.record(old, message);
    }

    fn lift(&mut self, field: &Field, values: &[&str], object: &mut Value) {
        let ((parent, old), new) = (field.split(), field.new);
        let Some(entries) = object.get_mut(parent).and_then(Value::as_object_mut) else { return };
        if !entries.get(old).and_then(Value::as_str).is_some_and(|it| values.contains(&it)) {
            return;
        }
        let value = entries.remove(old).unwrap_or_default();
        if object[new].is_null() {
            object[new] = value;
        }
        self.record(&format!("{parent}/{old}"), format!("`{parent}.{old}` was renamed; use `{new}`"));
    }

    fn remove_defaults(&mut self, marker: &str, defaults: &str, spec: &mut Value) {
        let Some(fields) = spec.as_object_mut().filter(|it| it.contains_key(marker) && it.contains_key("templateRef"))
        else {
            return;
        };
        for (name, default) in serde_json::from_str::<Map<String, Value>>(defaults).unwrap_or_default() {
            if fields.get(&name).is_some_and(|value| is_part_of(value, &default)) {
                fields.remove(&name);
                let message = format!("`{name}` has its default, so the template's value applies; remove it");
                self.record(&name, message);
            }
        }
    }

    /// Replaces words in a string. `replace` returns the new string, and the last old and new word.
    fn rewrite(&mut self, value: &mut Value, replace: impl Fn(&str) -> Option<(String, [&'static str; 2])>) {
        if let Some((text, [old, new])) = value.as_str().and_then(replace) {
            *value = text.into();
            self.record("", format!("`{old}` was renamed; use `{new}`"));
        }
    }

    fn rewrite_all(&mut self, value: &mut Value) {
        match value {
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.within(Token::new(name).encoded(), |walk| walk.rewrite_all(field));
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.within(index, |walk| walk.rewrite_all(item));
                }
            }
            _ => self.rewrite(value, expressions::in_string),
        }
    }
}

fn replace_value(names: Names, text: &str) -> Option<(String, [&'static str; 2])> {
    let (word, rest) = text.split_at(text.find(": ").unwrap_or(text.len()));
    names.iter().find(|(old, _)| *old == word).map(|&(old, new)| (format!("{new}{rest}"), [old, new]))
}

/// Returns whether each field of a value is the same in `whole`.
fn is_part_of(value: &Value, whole: &Value) -> bool {
    match value {
        Value::Object(fields) => whole.is_object() && fields.iter().all(|(name, it)| is_part_of(it, &whole[name])),
        _ => value == whole,
    }
}
