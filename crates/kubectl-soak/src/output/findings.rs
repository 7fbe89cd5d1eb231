//! Findings, warnings and gaps as text for the terminal.

use anstyle::{AnsiColor, Style};

use soak_api::{findings::Finding, text::printable};
use soak_findings::words::{explain_command, sentence};

pub(crate) const GOOD: Style = AnsiColor::Green.on_default();
pub(crate) const BAD: Style = AnsiColor::Red.on_default().bold();
pub(crate) const DOUBTFUL: Style = AnsiColor::Yellow.on_default();
/// Maximum length of a line. Terminals wrap it further, but the logs of CI systems don't.
pub(crate) const WIDTH: usize = 180;

/// Returns the word with which a finding or a gap starts, and its style.
const fn level(finding: &Finding) -> (&'static str, Style) {
    match finding.kind {
        kind if kind.prevents_success() => ("inconclusive", DOUBTFUL),
        kind if kind.is_gap() => ("note", DOUBTFUL),
        _ => ("error", BAD),
    }
}

/// Returns the lines of a finding or a gap, with escaped text and with colors.
pub(crate) fn styled_block(finding: &Finding) -> Vec<String> {
    block(finding, level(finding))
}

/// Returns the same for a warning.
pub(crate) fn styled_warning(warning: &Finding) -> Vec<String> {
    block(warning, ("warning", DOUBTFUL))
}

fn block(finding: &Finding, (word, style): (&str, Style)) -> Vec<String> {
    let Finding { id, message, details, fix, skip, repeat, .. } = finding;
    let wrap = |start: &str, indent: &str, text: &str| {
        let options = textwrap::Options::new(WIDTH).initial_indent(start).subsequent_indent(indent);
        let options = options.word_splitter(textwrap::WordSplitter::NoHyphenation);
        textwrap::wrap(&printable(text), options).into_iter().map(String::from).collect::<Vec<_>>()
    };
    let mut lines = wrap("", "  ", &format!("{word}[{id}]: {}", sentence(message)));
    lines[0] = lines[0].replacen(word, &format!("{style}{word}{style:#}"), 1);
    let labeled = details.iter().map(|detail| ("  Note:  ", sentence(detail)));
    let labeled = labeled.chain([("  Fix:   ", sentence(fix))]).chain(skip.iter().map(|it| ("  Allow: ", it.clone())));
    lines.extend(labeled.flat_map(|(label, text)| wrap(label, "         ", &text)));
    // A command must stay on one line, so that it can be copied.
    let commands = [("  Repeat: ", repeat.clone()), ("  More:  ", explain_command(finding.kind))];
    lines.extend(commands.into_iter().filter_map(|(label, command)| Some(format!("{label}{}", printable(&command?)))));
    lines
}

/// Returns the lines of each finding and gap without colors, each after an empty line.
pub(crate) fn lines(all: &[Finding]) -> Vec<String> {
    plain(all.iter().map(styled_block))
}

/// Returns the same for warnings.
pub(crate) fn warning_lines(all: &[Finding]) -> Vec<String> {
    plain(all.iter().map(styled_warning))
}

fn plain(blocks: impl Iterator<Item = Vec<String>>) -> Vec<String> {
    let lines = blocks.flat_map(|block| [String::new()].into_iter().chain(block));
    lines.map(|line| anstream::adapter::strip_str(&line).to_string()).collect()
}
