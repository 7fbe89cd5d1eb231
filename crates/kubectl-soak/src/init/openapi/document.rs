//! A parsed description, and the references within it.

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;
use serde_saphyr::DuplicateKeyPolicy;

use crate::input::text;
use soak_api::text::cut;

/// Maximum size of a document in bytes. That of Kubernetes has about 4 MiB.
pub(super) const MAX_BYTES: usize = 32 << 20;
/// Maximum nesting of a document.
const MAX_DEPTH: usize = 100;
/// Maximum number of values of a document in YAML, with those of its aliases.
const MAX_NODES: usize = 2_000_000;
/// Maximum number of references that lead only to another one.
const MAX_CHAIN: usize = 32;
/// Maximum length of a reference in a message.
const MAX_QUOTE: usize = 120;

/// Description of an API.
#[derive(Clone, Debug)]
pub(in crate::init) struct Document {
    pub(super) root: Value,
}

impl Document {
    /// Parses JSON or YAML.
    pub(in crate::init) fn parse(bytes: &[u8]) -> Result<Self, String> {
        if bytes.len() > MAX_BYTES {
            return Err(format!("the document must have at most {} MiB", MAX_BYTES >> 20));
        }
        let text = text::decode(bytes).map_err(|line| format!("line {line} must be UTF-8"))?;
        let document = Self { root: parse_text(&text)? };
        let version = document.root.get("openapi").or(document.root.get("swagger"));
        let version = version.map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned));
        match version {
            Some(version) if ["2.0", "3.0", "3.1", "3.2"].iter().any(|known| version.starts_with(known)) => {}
            Some(version) => {
                return Err(format!("the version must be 2.0, 3.0, 3.1 or 3.2, but is {}", cut(&version, 20)));
            }
            None => {
                return Err("the document has no field openapi or swagger, which each description of an API has".into());
            }
        }
        document.check(&document.root, 1)?;
        Ok(document)
    }

    /// Checks the nesting, and that each reference ends. A schema that contains itself, as a tree does, is valid.
    fn check(&self, value: &Value, depth: usize) -> Result<(), String> {
        if depth > MAX_DEPTH {
            return Err(too_deep());
        }
        match value {
            Value::Array(items) => items.iter().try_for_each(|item| self.check(item, depth + 1)),
            Value::Object(fields) => {
                if let Some(target) = reference(value)
                    && self.chain(value).nth(MAX_CHAIN).is_some()
                {
                    let target = cut(target, MAX_QUOTE);
                    return Err(format!(
                        "the reference {target} starts a cycle, or a chain of more than {MAX_CHAIN} references"
                    ));
                }
                fields.values().try_for_each(|field| self.check(field, depth + 1))
            }
            _ => Ok(()),
        }
    }

    /// Returns a value, and then the target of each reference within the document.
    fn chain<'a>(&'a self, start: &'a Value) -> impl Iterator<Item = &'a Value> {
        std::iter::successors(Some(start), |value| {
            let pointer = reference(value)?.strip_prefix('#')?;
            self.root.pointer(&percent_decode_str(pointer).decode_utf8_lossy())
        })
    }

    /// Returns a value, or the target of its reference.
    pub(super) fn resolve<'a>(&'a self, value: &'a Value) -> Result<&'a Value, String> {
        let last = self.chain(value).take(MAX_CHAIN).last().unwrap_or(value);
        match reference(last) {
            None => Ok(last),
            Some(target) if target.starts_with('#') => Err(format!("the document lacks {}", cut(target, MAX_QUOTE))),
            Some(_) => Err("a reference leads to another document, which init doesn't read".into()),
        }
    }

    /// Returns the fields of an object, or of the target of its reference.
    pub(super) fn read<'a, T: Deserialize<'a>>(&'a self, value: &'a Value) -> Result<T, String> {
        serde_path_to_error::deserialize(self.resolve(value)?)
            .map_err(|error| format!("the description is malformed: {}", cut(&error.to_string(), MAX_QUOTE)))
    }
}

fn reference(value: &Value) -> Option<&str> {
    value.get("$ref")?.as_str()
}

fn too_deep() -> String {
    format!("the document must have at most {MAX_DEPTH} levels")
}

fn parse_text(text: &str) -> Result<Value, String> {
    let json_error = match serde_json::from_str(text) {
        Ok(root) => return Ok(root),
        Err(error) => error,
    };
    if text.trim_start().trim_start_matches('{').trim_start().starts_with('"') && text.trim_start().starts_with('{') {
        return Err(format!("the document is no valid JSON with at most {MAX_DEPTH} levels: {json_error}"));
    }
    let budget = serde_saphyr::budget! {
        max_depth: MAX_DEPTH, max_nodes: MAX_NODES, max_events: 2 * MAX_NODES, enforce_alias_anchor_ratio: false
    };
    // OpenAPI uses YAML 1.2, in which `no` is a string.
    // Generators repeat keys, and as in JSON, the last value counts.
    let options = serde_saphyr::options! {
        with_snippet: false, strict_booleans: true, budget: budget, duplicate_keys: DuplicateKeyPolicy::LastWins
    };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| {
        let cause = cut(&error.to_string(), 2 * MAX_QUOTE);
        format!("the document is no valid YAML with at most {MAX_DEPTH} levels and {MAX_NODES} values: {cause}")
    })
}
