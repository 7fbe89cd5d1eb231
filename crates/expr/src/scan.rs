//! Scanner for the literals, comments and brackets of CEL. It finds the end of an expression in a string, and measures the nesting before
//! the parser runs.

/// End of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScanEnd {
    /// A closing brace that was not opened in the expression, with its byte index.
    Brace(usize),
    Text,
}

/// Result of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Scan {
    pub(super) end: ScanEnd,
    /// Maximum nesting of brackets.
    pub(super) depth: usize,
    /// Maximum number of consecutive operators, selections and calls on one level. The parser turns them into a tree of this depth.
    pub(super) chain: usize,
}

/// Scans `text`, which starts inside an expression.
pub(super) fn scan(text: &str) -> Scan {
    let bytes = text.as_bytes();
    let mut open: Vec<(u8, usize)> = vec![(0, 0)];
    let (mut depth, mut chain) = (0, 0);
    let mut at = 0;
    while at < bytes.len() {
        match bytes[at] {
            b'"' | b'\'' => {
                at = find_string_end(bytes, at);
                continue;
            }
            b'`' => {
                at =
                    bytes[at + 1..].iter().position(|byte| *byte == b'`').map_or(bytes.len(), |length| at + length + 2);
                continue;
            }
            b'/' if bytes.get(at + 1) == Some(&b'/') => {
                at = bytes[at..].iter().position(|byte| *byte == b'\n').map_or(bytes.len(), |length| at + length);
                continue;
            }
            opening @ (b'(' | b'[' | b'{') => {
                extend_chain(&mut open, &mut chain);
                open.push((opening, 0));
                depth = depth.max(open.len() - 1);
            }
            b')' | b']' if open.len() > 1 => {
                open.pop();
            }
            b'}' => {
                // A search from the end reads only the brackets that are removed next, so the scan takes linear time.
                if !open.iter().rev().any(|(opening, _)| *opening == b'{') {
                    return Scan { end: ScanEnd::Brace(at), depth, chain };
                }
                // The parser reports brackets that are still open inside the braces.
                while open.pop().is_some_and(|(opening, _)| opening != b'{') {}
            }
            // A comma starts a new chain, and so do the logical operators, because the parser balances them.
            b',' | b'&' | b'|' => {
                if let Some((_, length)) = open.last_mut() {
                    *length = 0;
                }
            }
            b'.' | b'+' | b'-' | b'*' | b'/' | b'%' | b'!' | b'<' | b'>' | b'=' | b'?' => {
                extend_chain(&mut open, &mut chain);
            }
            b'i' if bytes[at..].starts_with(b"in") && is_word_edge(bytes, at) && is_word_edge(bytes, at + 2) => {
                extend_chain(&mut open, &mut chain);
            }
            _ => {}
        }
        at += 1;
    }
    Scan { end: ScanEnd::Text, depth, chain }
}

fn extend_chain(open: &mut [(u8, usize)], chain: &mut usize) {
    if let Some((_, length)) = open.last_mut() {
        *length += 1;
        *chain = (*chain).max(*length);
    }
}

fn is_word_edge(bytes: &[u8], at: usize) -> bool {
    let is_word = |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
    !(is_word(at.checked_sub(1).and_then(|before| bytes.get(before))) && is_word(bytes.get(at)))
}

/// Returns the index after the string literal that starts at `start`, or the end of the text if the literal isn't closed.
fn find_string_end(bytes: &[u8], start: usize) -> usize {
    let quote = bytes[start];
    let raw = is_raw(bytes, start);
    let triple = bytes[start..].starts_with(&[quote; 3]);
    let closing: &[u8] = if triple { &[quote; 3] } else { &[quote] };
    let mut at = start + closing.len();
    while at < bytes.len() {
        if bytes[at] == b'\\' && !raw {
            at += 2;
        } else if bytes[at..].starts_with(closing) {
            return at + closing.len();
        } else {
            at += 1;
        }
    }
    bytes.len()
}

/// Returns whether the prefix of the literal (`r`, `br` or `rb` in any case) makes it raw.
fn is_raw(bytes: &[u8], start: usize) -> bool {
    let mut from = start;
    while from > 0 && start - from < 2 && matches!(bytes[from - 1], b'r' | b'R' | b'b' | b'B') {
        from -= 1;
    }
    let prefix = &bytes[from..start];
    prefix.iter().any(|byte| matches!(byte, b'r' | b'R')) && is_word_edge(bytes, from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_finds_closing_brace() {
        for (text, rest, why) in [
            ("a} b", Some("} b"), "first closing brace"),
            ("{'a': 1}['a']} b", Some("} b"), "braces of a map"),
            ("'}' + \"}\"} b", Some("} b"), "braces in strings"),
            ("'\\'}'} b", Some("} b"), "escaped quote"),
            ("r'\\'} b", Some("} b"), "backslash in a raw string"),
            ("bar'\\'}'} b", Some("} b"), "string after a name that ends with r"),
            ("a + brr'\\'}'} b", Some("} b"), "string after a name that ends with the letters of a prefix"),
            ("'''it's }'''} b", Some("} b"), "single quote in a triple-quoted string"),
            ("a // }\n} b", Some("} b"), "brace in a comment"),
            ("a / b} c", Some("} c"), "division"),
            ("steps.`a}b`} c", Some("} c"), "brace in an escaped name"),
            ("a[(} b", Some("} b"), "open brackets"),
            ("a", None, "no brace"),
            ("'a}", None, "string that isn't closed"),
        ] {
            let found = match scan(text).end {
                ScanEnd::Brace(at) => Some(&text[at..]),
                ScanEnd::Text => None,
            };
            assert_eq!(found, rest, "{text}: {why}");
        }
    }

    #[test]
    fn scan_measures_nesting() {
        for (text, depth, chain, why) in [
            ("a", 0, 0, "name"),
            ("((a))", 2, 1, "nested brackets"),
            ("f(a, b, c)", 1, 1, "arguments"),
            ("a.b.c.d", 0, 3, "selections"),
            ("[a.b, c.d]", 1, 1, "selections in different elements"),
            ("a.b && c.d && e.f", 0, 1, "conjunction"),
            ("'((((' + a", 0, 1, "brackets in a string"),
            ("x in y", 0, 1, "operator in"),
            ("index", 0, 0, "name that starts with in"),
            ("begin", 0, 0, "name that ends with in"),
            ("id", 0, 0, "name that starts with i"),
            ("(a) + (b)", 1, 3, "consecutive brackets"),
            ("a[0] + b[0]", 1, 3, "consecutive indexes"),
            ("a) + (b)", 1, 2, "closing bracket without an opening one"),
        ] {
            let scan = scan(text);
            assert_eq!((scan.depth, scan.chain), (depth, chain), "{text}: {why}");
        }
    }
}
