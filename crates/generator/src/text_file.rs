//! Text of files as editors, shells and other programs save it.

/// Decodes UTF-8, or UTF-16 with a byte order mark. Other encodings are accepted in comments, where they change no value.
///
/// # Errors
///
/// Returns the number of the first line that can't be decoded.
pub fn decode(bytes: &[u8]) -> Result<String, u64> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let is_in_value = |line: &str| {
        let before = line.split_once(char::REPLACEMENT_CHARACTER).map(|(before, _)| before.trim_start());
        before.is_some_and(|it| !it.starts_with('#') && (!it.contains(" #") || it.contains(['"', '\''])))
    };
    let is_utf8 = encoding == encoding_rs::UTF_8;
    match (1..).zip(text.lines()).find(|(_, line)| has_errors && (is_in_value(line) || !is_utf8)) {
        Some((number, _)) => Err(number),
        // Each file that was joined with others keeps its mark.
        None => Ok(text.replace("\n\u{feff}", "\n")),
    }
}
