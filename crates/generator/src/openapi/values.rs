//! Values of parameters and bodies: those that a description names, or else invented ones.

#![expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]

use std::cell::Cell;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{Document, harm::words};
use crate::requests::Varying;
use soak_analysis::writes::{TOKEN, Tokens};

/// Number of different invented IDs. Small ones exist most often, and fill no cache for long.
const IDS: i64 = 100;
/// Maximum number of values of an enum that a load chooses from.
const MAX_CHOICES: usize = 100;
/// Maximum number of schemas that are read for one value, and their maximum nesting.
const MAX_SCHEMAS: usize = 500;
const MAX_DEPTH: usize = 16;
/// Start of each invented string.
const INVENTED: &str = "soak";
const EMAIL: &str = "soak@example.com";
/// Names of free strings, the most likely one first, and the last words of names of other strings.
const TEXTS: [&str; 11] =
    ["name", "title", "username", "message", "text", "content", "body", "value", "label", "comment", "description"];
const NO_TEXTS: [&str; 7] = ["email", "id", "password", "secret", "uri", "url", "uuid"];
/// Valid strings of the formats that servers check.
const FORMATS: [(&str, &str); 7] = [
    ("date", "2024-01-31"),
    ("date-time", "2024-01-31T12:00:00Z"),
    ("time", "12:00:00Z"),
    ("email", EMAIL),
    ("uri", "https://example.com/"),
    ("ipv4", "192.0.2.1"),
    ("uuid", "00000000-0000-4000-8000-000000000001"),
];

/// Value of a parameter.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Chosen {
    /// Values from the description, of which each request gets one.
    Stated(Vec<Value>),
    Invented(Varying),
    /// Invented value that must not vary.
    Guessed(Value),
}

/// Type of a schema, which version 3.1 allows to be a list.
#[derive(Default, Deserialize)]
#[serde(untagged)]
enum Types {
    #[default]
    Unknown,
    One(String),
    Several(Vec<String>),
}

/// Constraints of a schema. Version 2.0 has them in the parameter itself.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Constraints {
    #[serde(rename = "type")]
    types: Types,
    format: String,
    minimum: Option<f64>,
    maximum: Option<f64>,
    /// A number in version 3.1, and a boolean before.
    exclusive_minimum: Value,
    exclusive_maximum: Value,
    min_length: usize,
    max_length: Option<usize>,
    pattern: Option<String>,
    /// Names of properties. A parameter has a boolean here.
    required: Value,
}

impl Constraints {
    fn kind(&self) -> &str {
        match &self.types {
            Types::Unknown => "",
            Types::One(kind) => kind,
            Types::Several(kinds) => kinds.iter().find(|kind| *kind != "null").map_or("null", String::as_str),
        }
    }

    /// Returns the smallest and the largest invented number.
    fn range(&self) -> (i64, i64) {
        let bound = |inclusive: Option<f64>, exclusive: &Value, step: f64| match exclusive {
            Value::Number(number) => number.as_f64().map(|number| number + step),
            Value::Bool(true) => inclusive.map(|number| number + step),
            _ => inclusive,
        };
        let max = bound(self.maximum, &self.exclusive_maximum, -1.0).map_or(i64::MAX, |max| max.floor() as i64);
        let min = bound(self.minimum, &self.exclusive_minimum, 1.0).map_or(1, |min| min.ceil() as i64).max(1).min(max);
        (min, max.min(min.saturating_add(IDS - 1)))
    }
}

/// Search for one value.
pub(super) struct Search<'a> {
    document: &'a Document,
    /// Number of schemas that were read.
    schemas: Cell<usize>,
}

impl<'a> Search<'a> {
    pub(super) const fn new(document: &'a Document) -> Self {
        Self { document, schemas: Cell::new(0) }
    }

    /// Returns a schema with those that it combines. Of alternatives, the first one counts that is not null.
    fn flatten(&self, schema: &'a Value, depth: usize) -> Result<Vec<&'a Value>, String> {
        self.schemas.set(self.schemas.get() + 1);
        if depth > MAX_DEPTH || self.schemas.get() > MAX_SCHEMAS {
            return Err("a required value has no example, and its schema is too large or requires itself".into());
        }
        // Version 3.1 allows other fields next to a reference.
        let resolved = self.document.resolve(schema)?;
        let mut all = if std::ptr::eq(schema, resolved) { vec![schema] } else { vec![schema, resolved] };
        let list = |field: &str| resolved.get(field).and_then(Value::as_array).into_iter().flatten();
        let alternative = list("oneOf").chain(list("anyOf")).find(|it| it["type"] != "null");
        for part in list("allOf").chain(alternative).chain(resolved.get("schema")) {
            all.extend(self.flatten(part, depth + 1)?);
        }
        Ok(all)
    }

    /// Returns the examples of a value, or else its default, or else its enum.
    fn find_stated(&self, schemas: &[&'a Value]) -> Vec<Value> {
        let examples = |schema: &'a Value| -> Vec<&'a Value> {
            match schema.get("examples") {
                Some(Value::Array(values)) => values.iter().collect(),
                Some(Value::Object(named)) => {
                    named.values().filter_map(|it| self.document.resolve(it).ok()?.get("value")).collect()
                }
                _ => schema.get("example").or(schema.get("x-example")).into_iter().collect(),
            }
        };
        let default = |schema: &'a Value| schema.get("const").or(schema.get("default")).into_iter().collect();
        let choices = |schema: &'a Value| schema.get("enum").and_then(Value::as_array).into_iter().flatten().collect();
        let sources: [&dyn Fn(&'a Value) -> Vec<&'a Value>; 3] = [&examples, &default, &choices];
        let mut lists = sources.into_iter().flat_map(|source| schemas.iter().map(move |schema| source(schema)));
        let usable = |list: Vec<&Value>| {
            let values: Vec<Value> = list.into_iter().filter(|it| !it.is_null()).take(MAX_CHOICES).cloned().collect();
            (!values.is_empty()).then_some(values)
        };
        lists.find_map(usable).unwrap_or_default()
    }

    /// Returns the constraints of the first schema with a type.
    fn constraints(schemas: &[&Value]) -> Constraints {
        let mut all = schemas.iter().filter_map(|schema| Constraints::deserialize(*schema).ok());
        all.find(|it| !it.kind().is_empty()).unwrap_or_default()
    }

    /// Returns the value of a parameter.
    pub(super) fn choose(&self, parameter: &'a Value) -> Result<Chosen, String> {
        let mut schemas = self.flatten(parameter, 0)?;
        let mut stated = self.find_stated(&schemas);
        if stated.is_empty()
            && let Some(items) = schemas.iter().find_map(|schema| schema.get("items"))
        {
            schemas = self.flatten(items, 0)?;
            stated = self.find_stated(&schemas);
        }
        if !stated.is_empty() {
            return Ok(Chosen::Stated(stated));
        }
        let constraints = Self::constraints(&schemas);
        let (min, max) = constraints.range();
        Ok(match (constraints.kind(), constraints.format.as_str()) {
            ("integer" | "number", _) => Chosen::Invented(Varying::Range(min, max)),
            (_, "uuid") => Chosen::Invented(Varying::Uuid),
            ("string" | "", "") if constraints.min_length <= 1 => Chosen::Invented(Varying::Range(1, IDS)),
            _ => Chosen::Guessed(self.invent(&schemas, 0)?),
        })
    }

    /// Returns the first example of a body, or the smallest value that its schema allows.
    pub(super) fn build(&self, schema: &'a Value, depth: usize) -> Result<Value, String> {
        let schemas = self.flatten(schema, depth)?;
        self.find_stated(&schemas).into_iter().next().map_or_else(|| self.invent(&schemas, depth), Ok)
    }

    /// Puts the placeholder of the token into the free strings of a body. Returns whether it has one.
    ///
    /// A value that the description states may be the only valid one, so it is replaced only if its name says that it is a free text.
    pub(super) fn add_tokens(&self, schema: &'a Value, body: &mut Value, depth: usize) -> bool {
        let (Ok(schemas), Value::Object(fields)) = (self.flatten(schema, depth), body) else { return false };
        let properties = schemas.iter().filter_map(|schema| schema.get("properties")?.as_object()).flatten();
        let (mut has_token, mut candidates) = (false, Vec::new());
        for (name, property) in properties.filter(|(_, property)| property["readOnly"] != true) {
            let is_free = self.is_free_string(name, property, depth);
            match fields.get_mut(name) {
                Some(value @ Value::Object(_)) => has_token |= self.add_tokens(property, value, depth + 1),
                Some(value) if is_free && value.as_str().is_some_and(|it| it.starts_with(INVENTED)) => {
                    (*value, has_token) = (TOKEN.into(), true);
                }
                Some(value) if *value == EMAIL => *value = EMAIL.replace(INVENTED, TOKEN).into(),
                _ if is_free => {
                    candidates
                        .extend(TEXTS.iter().position(|text| name.eq_ignore_ascii_case(text)).map(|rank| (rank, name)));
                }
                _ => {}
            }
        }
        let text = candidates.into_iter().min().filter(|_| !has_token);
        text.inspect(|(_, name)| _ = fields.insert((*name).clone(), TOKEN.into())).is_some() || has_token
    }

    /// Returns whether a token is a valid value, which refers to nothing and which a read can return.
    pub(super) fn is_free_string(&self, name: &str, schema: &'a Value, depth: usize) -> bool {
        let Ok(schemas) = self.flatten(schema, depth + 1) else { return false };
        let constraints = Self::constraints(&schemas);
        constraints.kind() == "string"
            && constraints.format.is_empty()
            && constraints.pattern.is_none()
            && (constraints.min_length..=constraints.max_length.unwrap_or(usize::MAX)).contains(&Tokens::LENGTH)
            && schemas
                .iter()
                .all(|schema| schema.get("enum").or(schema.get("const")).is_none() && schema["writeOnly"] != true)
            && words(name).last().is_none_or(|word| !NO_TEXTS.contains(&word.as_str()))
    }

    fn invent(&self, schemas: &[&'a Value], depth: usize) -> Result<Value, String> {
        let constraints = Self::constraints(schemas);
        Ok(match constraints.kind() {
            "integer" | "number" => json!(constraints.range().0),
            "boolean" => json!(false),
            "string" => match FORMATS.iter().find(|(format, _)| *format == constraints.format) {
                Some((_, text)) => json!(text),
                None => json!(format!("{INVENTED:x<width$}", width = constraints.min_length.min(256))),
            },
            "array" => {
                let items = schemas.iter().find_map(|schema| schema.get("items"));
                // The items of a tree have no end.
                Value::Array(items.and_then(|items| self.build(items, depth + 4).ok()).into_iter().collect())
            }
            _ => {
                let mut object = Map::new();
                let required =
                    schemas.iter().filter_map(|schema| Constraints::deserialize(*schema).ok()).map(|it| it.required);
                for name in required.flat_map(|names| Vec::<String>::deserialize(names).unwrap_or_default()) {
                    let property = schemas.iter().find_map(|schema| schema.get("properties")?.get(&name));
                    if let Some(property) = property.filter(|property| property["readOnly"] != true) {
                        object.insert(name, self.build(property, depth + 1)?);
                    }
                }
                Value::Object(object)
            }
        })
    }
}
