//! Text of files as editors, shells and other programs save it.

/// Decodes UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
///
/// Returns the number of the first line that can't be decoded.
pub fn decode(bytes: &[u8]) -> Result<String, u64> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    match (1..).zip(text.lines()).find(|(_, line)| has_errors && line.contains(char::REPLACEMENT_CHARACTER)) {
        Some((number, _)) => Err(number),
        // Each file that was joined with others keeps its mark.
        None => Ok(text.replace("\n\u{feff}", "\n")),
    }
}
