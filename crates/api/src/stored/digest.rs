//! Digests of specs as format 1 computed them. They depend on the order of the fields, which only the stored text has.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::{As, Map, Same};

use super::table::FIELDS_WITHOUT_DIGEST;
use crate::{limits, records};

/// Length of the digest of a spec, with its prefix.
const LENGTH: usize = "sha256:".len() + 32;

/// Returns whether format 1 has stored `text` for a spec with this digest.
pub fn is_earlier_digest(text: &str, digest: &str) -> bool {
    let Ok(Ordered::Object(mut fields)) = limits::parse(text) else { return false };
    fields.retain(|(name, _)| !FIELDS_WITHOUT_DIGEST.contains(&name.as_str()));
    let mut spec = Ordered::Object(fields);
    spec.sort_steps();
    records::digest(&serde_json::to_string(&spec).unwrap_or_default()).get(..LENGTH) == Some(digest)
}

/// JSON with the fields in the order of the text.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Ordered {
    List(Vec<Self>),
    Object(#[serde(with = "As::<Map<Same, Same>>")] Vec<(String, Self)>),
    Scalar(Value),
}

impl Ordered {
    /// Sorts the outputs and the headers of each step in a spec by their names.
    fn sort_steps(&mut self) {
        match self {
            Self::List(items) => items.iter_mut().for_each(Self::sort_steps),
            Self::Object(fields) => {
                for (name, field) in fields {
                    match (name.as_str(), field) {
                        ("setup" | "phases" | "steps" | "parallel" | "cleanup" | "http", field) => field.sort_steps(),
                        ("outputs" | "headers", Self::List(items)) => items.sort_by(|a, b| a.name().cmp(&b.name())),
                        _ => {}
                    }
                }
            }
            Self::Scalar(_) => {}
        }
    }

    fn name(&self) -> Option<&str> {
        let Self::Object(fields) = self else { return None };
        fields.iter().find_map(|field| match field {
            (name, Self::Scalar(value)) if name == "name" => value.as_str(),
            _ => None,
        })
    }
}
