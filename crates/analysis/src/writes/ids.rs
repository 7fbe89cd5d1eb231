//! Places at which the response to a write can have the ID of its new item.

use std::collections::VecDeque;

use serde_json::Value;

/// Number of fields that are tried, and the number of objects around the deepest one.
const MAX_FIELDS: usize = 5;
const MAX_DEPTH: usize = 3;
/// Maximum length of an ID in bytes.
const MAX_BYTES: usize = 200;
/// Names of IDs in lowercase, the most likely one first. Any other name that ends in `id` follows them.
const NAMES: [&str; 8] = ["id", "_id", "uuid", "uid", "key", "slug", "number", "name"];

/// Origin of an ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IdSource {
    /// Last segment of the header `Location`.
    Location,
    /// Keys that lead to a field of the body. Without any, the body is the ID.
    Field(Vec<String>),
    /// The token of the write.
    Token,
}

impl IdSource {
    /// Returns the sources that are worth a try for the body of a response.
    pub fn find_all(body: &Value) -> Vec<Self> {
        let (mut fields, mut queue) = (Vec::new(), VecDeque::from([(Vec::new(), body)]));
        while let Some((path, value)) = queue.pop_front() {
            match value {
                Value::Object(children) if path.len() < MAX_DEPTH => {
                    queue.extend(
                        children.iter().map(|(key, child)| ([&path[..], std::slice::from_ref(key)].concat(), child)),
                    );
                }
                _ if to_id(value).is_some() => fields.extend(rank(&path).map(|rank| (rank, path))),
                _ => {}
            }
        }
        fields.sort_by_key(|(rank, path)| (path.len(), *rank));
        let fields = fields.into_iter().take(MAX_FIELDS).map(|(_, path)| Self::Field(path));
        [Self::Location].into_iter().chain(fields).chain([Self::Token]).collect()
    }

    /// Returns the ID of a write as a segment of a path, before its escaping.
    pub fn read(&self, token: &str, location: Option<&str>, body: &Value) -> Option<String> {
        match self {
            Self::Location => {
                let path = location?.split(['?', '#']).next()?.trim_end_matches('/');
                to_id(&path.rsplit('/').next()?.into())
            }
            Self::Field(path) => to_id(path.iter().try_fold(body, |parent, key| parent.get(key))?),
            Self::Token => Some(token.to_owned()),
        }
    }

    /// Returns the ID of an item of a list, which lacks the envelope of a single one.
    pub fn read_item(&self, item: &Value) -> Option<String> {
        let own = if let Self::Field(path) = self { path.last().map(String::as_str) } else { None };
        own.into_iter().chain(NAMES).find_map(|name| to_id(item.get(name)?))
    }
}

fn rank(path: &[String]) -> Option<usize> {
    let Some(name) = path.last().map(|name| name.to_ascii_lowercase()) else { return Some(0) };
    NAMES.iter().position(|known| *known == name).or_else(|| name.ends_with("id").then_some(NAMES.len()))
}

/// Returns a value as an ID, unless a server could take it for another place, such as the whole collection.
fn to_id(value: &Value) -> Option<String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => return None,
    };
    (text.len() <= MAX_BYTES && !text.trim_matches(['.', '/', ' ']).is_empty()).then_some(text)
}
