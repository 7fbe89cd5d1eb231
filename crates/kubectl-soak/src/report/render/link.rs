//! Links to the files of a report.

/// Returns the name of a file in the directory of the report, and its relative URL.
pub(super) fn link(path: &str) -> [String; 2] {
    const ESCAPED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');
    [
        path.rsplit('/').next().unwrap_or(path).to_owned(),
        percent_encoding::utf8_percent_encode(path, ESCAPED).to_string(),
    ]
}
