//! A parsed description, and the references within it.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;
use serde_saphyr::DuplicateKeyPolicy;

use crate::text_file;
use soak_api::{limits::with_parser_stack, text::cut};

/// Maximum nesting of a document.
const MAX_DEPTH: usize = 100;
/// Maximum number of references that lead only to another one.
const MAX_CHAIN: usize = 32;
/// Maximum length of a reference in a message.
const MAX_QUOTE: usize = 120;

/// Limits for a document.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub bytes: usize,
    /// Number of values of YAML, after its aliases are expanded.
    values: usize,
    /// Number of times that a part is read. References can make a small document describe very much.
    reads: usize,
}

impl Limits {
    pub const PLUGIN: Self = Self { bytes: 32 << 20, values: 2_000_000, reads: usize::MAX };
    /// The operator shares its time and its memory among all tenants.
    pub const OPERATOR: Self = Self { bytes: 1 << 20, values: 200_000, reads: 300_000 };
}

/// OpenAPI spec.
#[derive(Clone, Debug)]
pub struct Document {
    pub(super) root: Value,
    remaining_reads: Arc<AtomicUsize>,
}

impl Document {
    /// Returns an error if the document has taken too long to read.
    pub(super) fn check_reads(&self) -> Result<(), String> {
        if self.remaining_reads.load(Ordering::Relaxed) == 0 {
            return Err(
                "the document has too many operations and parameters; reduce it to those that the test needs".into()
            );
        }
        Ok(())
    }

    /// Parses JSON or YAML.
    pub fn parse(bytes: &[u8], limits: Limits) -> Result<Self, String> {
        if bytes.len() > limits.bytes {
            return Err(format!("the document must have at most {} MiB", limits.bytes >> 20));
        }
        let text = text_file::decode(bytes).map_err(|line| format!("line {line} must be UTF-8"))?;
        let root = with_parser_stack(|| parse_text(&text, limits.values))?;
        let document = Self { root, remaining_reads: Arc::new(limits.reads.into()) };
        let version = document.root.get("openapi").or(document.root.get("swagger"));
        let version = version.map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned));
        match version {
            Some(version) if ["2.0", "3.0", "3.1", "3.2"].iter().any(|known| version.starts_with(known)) => {}
            Some(version) => {
                return Err(format!("the version must be 2.0, 3.0, 3.1 or 3.2, but is {}", cut(&version, 20)));
            }
            None => {
                return Err("the document has no field openapi or swagger, which each OpenAPI spec has".into());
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
        _ = self.remaining_reads.try_update(Ordering::Relaxed, Ordering::Relaxed, |reads| reads.checked_sub(1));
        self.check_reads()?;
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
            .map_err(|error| format!("the OpenAPI spec is malformed: {}", cut(&error.to_string(), MAX_QUOTE)))
    }
}

fn reference(value: &Value) -> Option<&str> {
    value.get("$ref")?.as_str()
}

fn too_deep() -> String {
    format!("the document must have at most {MAX_DEPTH} levels")
}

/// The parser of YAML alone would refuse valid JSON, such as a description with the character DEL.
fn parse_text(text: &str, max_values: usize) -> Result<Value, String> {
    let json_error = match serde_json::from_str(text) {
        Ok(root) => return Ok(root),
        Err(error) => error,
    };
    if text.trim_start().trim_start_matches('{').trim_start().starts_with('"') && text.trim_start().starts_with('{') {
        return Err(format!("the document is no valid JSON with at most {MAX_DEPTH} levels: {json_error}"));
    }
    let budget = serde_saphyr::budget! {
        max_depth: MAX_DEPTH, max_nodes: max_values, max_events: 2 * max_values, enforce_alias_anchor_ratio: false
    };
    // OpenAPI uses YAML 1.2, in which `no` is a string.
    // Generators repeat keys, and as in JSON, the last value counts.
    let options = serde_saphyr::options! {
        with_snippet: false, strict_booleans: true, budget: budget, duplicate_keys: DuplicateKeyPolicy::LastWins
    };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| {
        let cause = cut(&error.to_string(), 2 * MAX_QUOTE);
        format!("the document is no valid YAML with at most {MAX_DEPTH} levels and {max_values} values: {cause}")
    })
}
