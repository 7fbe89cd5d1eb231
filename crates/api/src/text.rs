//! Shortens strings for the status and for records, and escapes them for terminals.

use std::fmt::Write;

/// Maximum length of a reason in bytes.
pub const REASON: usize = 64;
/// Maximum length of a step's message in bytes.
pub const MESSAGE: usize = 256;

/// Shortens a string to `limit` bytes. Keeps characters whole, and marks the omitted end with an ellipsis.
pub fn cut(text: &str, limit: usize) -> String {
    if text.len() <= limit {
        return text.to_owned();
    }
    format!("{}…", head(text, limit.saturating_sub('…'.len_utf8())))
}

/// Does the same as [`cut`] for a limit in characters, such as the room for a label.
pub fn cut_chars(text: &str, limit: usize) -> String {
    if text.chars().count() <= limit {
        return text.to_owned();
    }
    text.chars().take(limit.saturating_sub(1)).chain(['…']).collect()
}

/// Returns the start of a string, with at most `bytes` bytes in whole characters.
pub fn head(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

/// Returns the end of a string, with at most `bytes` bytes. It starts with a whole line if possible, otherwise with a whole character.
pub fn tail(text: &str, bytes: usize) -> &str {
    if text.len() <= bytes {
        return text;
    }
    let tail = &text[text.ceil_char_boundary(text.len() - bytes)..];
    match tail.split_once('\n') {
        Some((_, lines)) if !lines.is_empty() => lines,
        _ => tail,
    }
}

/// Returns whether a string has a character that JSON must escape.
pub fn needs_escapes_in_json(text: &str) -> bool {
    text.bytes().any(|byte| matches!(byte, ..0x20 | b'"' | b'\\'))
}

/// Removes the codes that set the colors of a terminal, which many logs have.
pub fn without_colors(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\x1b[", part]),
        }
    }
    plain
}

/// Replaces each word that contains a digit, so that `took 12s` and `took 13s` have the same pattern.
pub fn pattern(text: &str) -> String {
    let mut pattern = String::with_capacity(text.len());
    for part in text.split_inclusive(|c: char| !c.is_alphanumeric()) {
        let (word, separator) = part.split_at(part.trim_end_matches(|c: char| !c.is_alphanumeric()).len());
        pattern.extend([if word.contains(|c: char| c.is_ascii_digit()) { "#" } else { word }, separator]);
    }
    pattern
}

/// Escapes characters that control a terminal or reorder its text, in the form that JSON uses. Keeps line breaks, and removes colors.
pub fn printable(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in without_colors(text).chars() {
        // The characters of the last two ranges change the direction of the text that follows.
        if (c.is_control() && c != '\n') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            // Writing to a string does not fail.
            let _ = write!(safe, "\\u{:04x}", u32::from(c));
        } else {
            safe.push(c);
        }
    }
    safe
}

/// Returns the first sentence of a message. The further ones of the scheduler are about claims and preemption.
pub fn first_sentence(message: &str) -> &str {
    message.split_once(". ").map_or(message, |(first, _)| first)
}

/// Returns a word that a shell reads as one argument.
pub fn quote_for_shell(word: &str) -> String {
    shlex::Quoter::new().allow_nul(true).quote(word).unwrap_or_default().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_string_fits_limit() {
        assert_eq!(cut("short", 64), "short");
        assert_eq!(cut("abcdefgh", 6), "abc…");
        assert_eq!(cut("ääääää", 8).len(), 7);
    }

    #[test]
    fn colors_are_removed_and_other_sequences_are_escaped() {
        assert_eq!(printable("\x1b[1;32mok\x1b[m \x1b[2J \x1b\x1b[0m[2J"), r"ok \u001b[2J \u001b[2J");
    }

    #[test]
    fn characters_and_lines_remain_whole() {
        assert_eq!(cut("abc", 3), "abc");
        assert_eq!(cut("äöüß", 6), "ä…");
        assert_eq!(tail("äöü", 3), "ü");
        assert_eq!(tail("first\nsecond\nthird\n", 10), "third\n");
        assert_eq!(tail("one line", 4), "line");
    }
}
