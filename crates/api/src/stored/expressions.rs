//! Old names in CEL expressions. They are replaced in the text, so that everything else stays as the user wrote it.

use std::{iter, ops::Range};

use super::table::{REASON_VARIABLES, REASONS, VARIABLES};

/// Maximum number of tokens of an expression. A longer one is invalid, and the time to search it would be quadratic.
const MAX_TOKENS: usize = 4_096;

/// Old and new word.
type Words = [&'static str; 2];

/// Returns an expression with today's names, and the last names that were replaced. Returns `None` if it has no old name.
pub(super) fn in_expression(source: &str) -> Option<(String, Words)> {
    may_have_old_name(source).then(|| replace(source, find(source, 0..source.len()))).flatten()
}

/// Does the same as [`in_expression`] for each `${...}` in a string.
pub(super) fn in_string(text: &str) -> Option<(String, Words)> {
    let expressions = ranges(text).filter(|range| may_have_old_name(&text[range.clone()]));
    replace(text, expressions.flat_map(|range| find(text, range)).collect())
}

/// Returns the range of the expression in each `${...}`.
pub(super) fn ranges(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut from = 0;
    iter::from_fn(move || {
        let found = text[from..].match_indices("${").map(|(at, _)| from + at).find(|at| !text[..*at].ends_with('$'));
        let (start, mut depth) = (found? + 2, 1);
        let end = tokens(text, start..text.len()).find(|token| {
            depth += i32::from(token.text == "{") - i32::from(token.text == "}");
            depth == 0
        });
        from = end?.at;
        Some(start..from)
    })
}

fn may_have_old_name(source: &str) -> bool {
    let patterns = VARIABLES.iter().map(|(old, _)| *old).chain(REASON_VARIABLES);
    patterns.map(last_part).any(|word| source.contains(word))
}

fn last_part(pattern: &'static str) -> &'static str {
    pattern.rsplit('.').next().unwrap_or(pattern)
}

/// Returns the position of each old name in an expression.
fn find(text: &str, range: Range<usize>) -> Vec<(usize, Words)> {
    let tokens: Vec<Token<'_>> = tokens(text, range).take(MAX_TOKENS + 1).collect();
    // A single name is a variable of a shell script rather than a map that the user wants as JSON.
    if !(2..=MAX_TOKENS).contains(&tokens.len()) {
        return Vec::new();
    }
    // Macros such as `list.all(NAME, ...)` declare variables.
    let is_declared = |name| tokens.windows(3).any(|it| [it[0].text, it[1].text, it[2].text] == ["(", name, ","]);
    let variables: Vec<_> = VARIABLES.iter().filter(|(pattern, _)| !is_declared(*pattern)).collect();
    let mut found = Vec::new();
    for start in 0..tokens.len() {
        let (before, rest) = tokens.split_at(start);
        if matches!(before, [.., Token { text: ".", .. }] | [.., Token { text: ".", .. }, Token { text: "?", .. }]) {
            continue;
        }
        for &&(pattern, new) in &variables {
            found.extend(select(pattern, rest).map(|(name, _)| (name.name_at(), [last_part(pattern), new])));
        }
        for (_, after) in REASON_VARIABLES.iter().filter_map(|pattern| select(pattern, rest)) {
            for string in compared_strings(after) {
                let reason = REASONS.iter().find(|(old, _)| *old == string.name());
                found.extend(reason.map(|&(old, new)| (string.name_at(), [old, new])));
            }
        }
    }
    found
}

fn replace(text: &str, mut found: Vec<(usize, Words)>) -> Option<(String, Words)> {
    found.sort_unstable();
    let last = found.last()?.1;
    let (mut replaced, mut from) = (String::new(), 0);
    for (at, [old, new]) in found {
        replaced.extend([&text[from..at], new]);
        from = at + old.len();
    }
    Some((replaced + &text[from..], last))
}

/// Matches a pattern such as `phases.*.name` at the start of the tokens. Returns its last name and the tokens after it.
fn select<'t, 's>(pattern: &str, tokens: &'t [Token<'s>]) -> Option<(Token<'s>, &'t [Token<'s>])> {
    let mut parts = pattern.split('.');
    let (mut name, mut rest) = tokens.split_first().filter(|(root, _)| parts.next() == Some(root.text))?;
    for part in parts {
        let (opening, inside) = rest.split_first()?;
        let inside = if inside.first()?.text == "?" { &inside[1..] } else { inside };
        let mut depth = 1;
        let length = match opening.text {
            "." => 0,
            "[" => inside.iter().position(|token| {
                depth += i32::from(token.text == "[") - i32::from(token.text == "]");
                depth == 0
            })?,
            _ => return None,
        };
        (name, rest) = (inside.first()?, inside.get(length + 1..)?);
        let is_constant = length == 0 || length == 1 && name.is_quoted();
        if part != "*" && !(is_constant && name.name() == part) {
            return None;
        }
    }
    Some((*name, rest))
}

/// Returns the strings in `== "a"`, `!= "a"` or `in ["a", "b"]` at the start of the tokens.
fn compared_strings<'t, 's>(tokens: &'t [Token<'s>]) -> impl Iterator<Item = &'t Token<'s>> {
    let operands = match tokens {
        [Token { text: "=" | "!", .. }, Token { text: "=", .. }, _, ..] => &tokens[2..3],
        [Token { text: "in", .. }, Token { text: "[", .. }, rest @ ..] => rest,
        _ => &[],
    };
    operands.iter().filter(|it| it.text != ",").take_while(|it| it.is_quoted())
}

/// Name, number, string or other character of an expression.
#[derive(Clone, Copy)]
struct Token<'s> {
    at: usize,
    text: &'s str,
}

impl<'s> Token<'s> {
    const QUOTES: [char; 3] = ['"', '\'', '`'];

    fn is_quoted(self) -> bool {
        self.text.starts_with(Self::QUOTES)
    }

    fn name(self) -> &'s str {
        self.text.trim_matches(Self::QUOTES)
    }

    fn name_at(self) -> usize {
        self.at + self.text.len() - self.text.trim_start_matches(Self::QUOTES).len()
    }
}

fn tokens(text: &str, Range { start: mut at, end }: Range<usize>) -> impl Iterator<Item = Token<'_>> {
    let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let all = iter::from_fn(move || {
        let rest = &text[at..end];
        let length = match rest.chars().next()? {
            '"' | '\'' | '`' => string_length(rest, text[..at].ends_with(['r', 'R'])),
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            first if is_word(first) => rest.find(|it| !is_word(it)).unwrap_or(rest.len()),
            first => first.len_utf8(),
        };
        at += length;
        Some(Token { at: at - length, text: &rest[..length] })
    });
    all.filter(|token| !token.text.starts_with("//") && !token.text.trim().is_empty())
}

/// Returns the length of the string at the start of a text, with its quotes.
fn string_length(text: &str, is_raw: bool) -> usize {
    let bytes = text.as_bytes();
    let closing = if bytes.starts_with(&[bytes[0]; 3]) { &bytes[..3] } else { &bytes[..1] };
    let mut at = closing.len();
    while at < bytes.len() && !bytes[at..].starts_with(closing) {
        at += if bytes[at] == b'\\' && !is_raw { 2 } else { 1 };
    }
    (at + closing.len()).min(bytes.len())
}
