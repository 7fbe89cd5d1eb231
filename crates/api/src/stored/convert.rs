//! Values of format 1 that have another form today.

use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::{Conversion, expressions};

/// Largest seed that the schema accepts.
const MAX_SEED: u64 = (1 << 53) - 1;

/// Returns today's form of a value, or `None` if it is only known after the expressions of a template are evaluated.
pub(super) fn convert(conversion: Conversion, value: &Value, is_template: bool) -> Option<Value> {
    match (conversion, value) {
        (Conversion::Labels, _) => Some(json!({"matchLabels": value})),
        (Conversion::Selector, Value::String(text)) => selector(text, is_template),
        (Conversion::Megabytes, Value::Number(number)) => Some(format!("{number}M").into()),
        (Conversion::Megabytes, Value::String(text)) => Some(format!("{text}M").into()),
        (Conversion::Seed, Value::String(text)) if is_template && text.contains("${") => None,
        (Conversion::Seed, Value::String(text)) => {
            let hash = || Sha256::digest(text).iter().take(6).fold(0, |number, byte| number << 8 | u64::from(*byte));
            Some(text.parse().ok().filter(|it| *it <= MAX_SEED).unwrap_or_else(hash).into())
        }
        _ => Some(value.clone()),
    }
}

/// Converts a selector in the syntax of `kubectl --selector`. A term that is invalid stays invalid, so that it never selects more.
fn selector(text: &str, is_template: bool) -> Option<Value> {
    // Commas and operators in expressions are not those of the selector.
    let mut mask = text.to_owned();
    for range in expressions::ranges(text).filter(|_| is_template) {
        mask.replace_range(range.start - 2..=range.end, &"$".repeat(range.len() + 3));
    }
    let (mut labels, mut requirements) = (Map::new(), Vec::new());
    for term in Part(text, &mask).split_at_commas() {
        let (key, operator, values) = if let Some((key, value)) = term.split_once("!=") {
            (key, "NotIn", vec![value])
        } else if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once("=")) {
            if !labels.contains_key(key.0) {
                labels.insert(key.0.into(), value.to_label().into());
                continue;
            }
            (key, "In", vec![value])
        } else if let Some((head, list)) = term.split_once("(") {
            let (key, word) = head.split_once(" ").unwrap_or((head, head));
            let values = list.split_once(")").filter(|(_, rest)| rest.0.is_empty());
            match (word.0, values) {
                ("in", Some((values, _))) => (key, "In", values.split_at_commas()),
                ("notin", Some((values, _))) => (key, "NotIn", values.split_at_commas()),
                _ => (term, term.0, Vec::new()),
            }
        } else if is_template && term.1.contains('$') {
            return None;
        } else if let Some((_, key)) = term.split_once("!").filter(|(before, _)| before.0.is_empty()) {
            (key, "DoesNotExist", Vec::new())
        } else {
            (term, "Exists", Vec::new())
        };
        let mut requirement = json!({"key": key.0, "operator": operator});
        if !values.is_empty() {
            requirement["values"] = values.iter().map(|it| it.to_label()).collect();
        }
        requirements.push(requirement);
    }
    let mut selector = Map::new();
    selector.extend((!labels.is_empty()).then(|| ("matchLabels".into(), labels.into())));
    selector.extend((!requirements.is_empty()).then(|| ("matchExpressions".into(), requirements.into())));
    Some(selector.into())
}

/// Part of a selector, and the same part with `$` in place of each byte of an expression.
#[derive(Clone, Copy)]
struct Part<'a>(&'a str, &'a str);

impl Part<'_> {
    /// Returns a range of bytes without the white space around it.
    fn cut(self, start: usize, end: usize) -> Self {
        Self(self.0[start..end].trim(), self.1[start..end].trim())
    }

    fn split_once(self, separator: &str) -> Option<(Self, Self)> {
        self.1.find(separator).map(|at| (self.cut(0, at), self.cut(at + separator.len(), self.0.len())))
    }

    /// Splits at the commas that are not in parentheses.
    fn split_at_commas(self) -> Vec<Self> {
        let (mut parts, mut start, mut is_nested) = (Vec::new(), 0, false);
        for (at, found) in self.1.match_indices(['(', ')', ',']) {
            if found != "," {
                is_nested = found == "(";
            } else if !is_nested {
                parts.push(self.cut(start, at));
                start = at + 1;
            }
        }
        parts.extend((!self.0.trim().is_empty()).then(|| self.cut(start, self.0.len())));
        parts
    }

    /// Returns the value of a label. A string that is one expression would otherwise get the type of its result.
    fn to_label(self) -> String {
        let is_expression = self.0 != self.1 && self.1.bytes().all(|it| it == b'$');
        match expressions::ranges(self.0).collect::<Vec<_>>().as_slice() {
            [range] if is_expression && !self.0.starts_with("${params.") => {
                format!("${{string({})}}", &self.0[range.clone()])
            }
            _ => self.0.to_owned(),
        }
    }
}
