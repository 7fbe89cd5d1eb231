//! URLs and bodies with variables, as in `/items/$(id)`.

use std::{
    collections::BTreeMap,
    fmt::{Display, Write},
};

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::config::Variable;

/// Characters that could change the meaning of a URL (RFC 3986).
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns a string in the form that it has in a URL or a form.
pub fn escape(text: &str) -> impl Display {
    utf8_percent_encode(text, RESERVED)
}

enum Piece {
    Text(String),
    /// Variable with its position among all variables.
    Variable(usize, Variable),
}

/// Part of a request that can contain variables.
pub enum Part<T> {
    Constant(T),
    Varying(Template),
}

impl Part<Bytes> {
    /// Returns the body of a request.
    pub fn render(&self, number: u64, seed: u64) -> Bytes {
        match self {
            Self::Constant(body) => body.clone(),
            Self::Varying(template) => template.render(number, seed, false).into(),
        }
    }
}

/// String with variables.
pub struct Template(Vec<Piece>);

impl Template {
    /// Parses a string. Without any variables, `$(` has no special meaning.
    pub fn parse(mut text: &str, variables: &BTreeMap<String, Variable>) -> Result<Self, String> {
        let (mut parts, mut searched) = (Vec::new(), 0);
        while let Some(start) = text[searched..].find("$(").map(|at| searched + at).filter(|_| !variables.is_empty()) {
            let is_name = |name: &&str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
            let Some(name) = text[start + 2..].split_once(')').map(|(name, _)| name).filter(is_name) else {
                searched = start + 2;
                continue;
            };
            let Some((position, (_, variable))) = variables.iter().enumerate().find(|(_, (known, _))| *known == name)
            else {
                let known: Vec<&str> = variables.keys().map(String::as_str).collect();
                return Err(format!("$({name}): no such variable (available: {})", known.join(", ")));
            };
            parts.extend([Piece::Text(text[..start].to_owned()), Piece::Variable(position, variable.clone())]);
            (text, searched) = (&text[start + name.len() + 3..], 0);
        }
        parts.push(Piece::Text(text.to_owned()));
        Ok(Self(parts))
    }

    pub fn is_constant(&self) -> bool {
        self.0.len() == 1
    }

    /// Returns whether values are only chosen from ranges and lists, so that they may repeat.
    pub fn can_recur(&self) -> bool {
        !self.0.iter().any(|piece| matches!(piece, Piece::Variable(_, Variable::Counter(_) | Variable::Uuid)))
    }

    /// Returns the string for a request. With the same `seed`, a variable has the same value in the URL and the body.
    pub fn render(&self, number: u64, seed: u64, is_url: bool) -> String {
        let mut text = String::new();
        for part in &self.0 {
            let (mut random, variable) = match part {
                Piece::Text(part) => {
                    text.push_str(part);
                    continue;
                }
                Piece::Variable(position, variable) => {
                    (fastrand::Rng::with_seed(seed.wrapping_add(*position as u64)).fork(), variable)
                }
            };
            // Writing to a string can't fail.
            let _ = match variable {
                Variable::Counter(start) => write!(text, "{}", start.saturating_add_unsigned(number)),
                Variable::Random(min, max) => write!(text, "{}", random.i64(*min..=*max.max(min))),
                Variable::Values(values) => match random.choice(values) {
                    Some(value) if is_url => write!(text, "{}", escape(value)),
                    value => text.write_str(value.map_or("", String::as_str)),
                },
                Variable::Uuid => {
                    let (start, middle, version) = (random.u32(..), random.u16(..), random.u16(0x4000..0x5000));
                    let (variant, end) = (random.u16(0x8000..0xc000), random.u64(..1 << 48));
                    write!(text, "{start:08x}-{middle:04x}-{version:04x}-{variant:04x}-{end:012x}")
                }
            };
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Template, String> {
        let variables =
            [("n", Variable::Counter(10)), ("word", Variable::Values(vec!["a&b ü".into()])), ("id", Variable::Uuid)];
        Template::parse(text, &variables.map(|(name, variable)| (name.to_owned(), variable)).into())
    }

    #[test]
    fn values_stay_text_in_url() {
        let template = parse("/$(n)?q=$(word)&$('x')").unwrap();
        assert_eq!(template.render(5, 0, true), "/15?q=a%26b%20%C3%BC&$('x')");
        assert_eq!(template.render(5, 0, false), "/15?q=a&b ü&$('x')");
    }

    #[test]
    fn variable_has_one_value_in_each_request() {
        let [first, again, second] = [1, 1, 2].map(|seed| parse("$(id)").unwrap().render(0, seed, false));
        assert!(first == again, "{first}");
        assert!(first != second, "{first}");
        assert!(first.len() == 36, "{first}");
    }

    #[test]
    fn misspelled_variable_is_named() {
        assert_eq!(parse("/$(ids)").err().unwrap(), "$(ids): no such variable (available: id, n, word)");
    }
}
