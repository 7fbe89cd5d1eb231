//! Terminal whose content is replaced with each update.

use std::io::{self, IsTerminal};

use terminal_size::terminal_size;

use crate::{
    error::CliError,
    output::print::{print_raw, print_styled},
};

/// Clears the terminal. Many terminals add its content to the scrollback.
const CLEAR: &str = "\x1b[2J";
/// Erases the previous view without adding it to the scrollback: from line 2 to the end, and then line 1.
const ERASE: &str = "\x1b[2H\x1b[J\x1b[H\x1b[K";
/// Makes the terminal cut off long lines.
const CUT_LINES: &str = "\x1b[?7l";
/// Makes the terminal wrap long lines again.
const WRAP_LINES: &str = "\x1b[?7h";

/// Terminal on standard output.
pub struct Screen(());

impl Screen {
    /// Clears the terminal. Returns `None` if the output is not a terminal.
    pub fn open() -> Result<Option<Self>, CliError> {
        io::stdout().is_terminal().then(|| print_raw(CLEAR).map(Self)).transpose()
    }

    /// Replaces the content with escaped text. Truncates the text to the size of the terminal unless `is_last` is true, because lines in
    /// the scrollback can't be erased.
    #[expect(clippy::unused_self, reason = "the value shows that the output is a terminal")]
    pub fn show(&self, text: &str, is_last: bool) -> Result<(), CliError> {
        // Without colors, `print_styled` would remove the control sequences.
        print_raw(ERASE)?;
        let Some((_, height)) = terminal_size().filter(|_| !is_last) else { return print_styled(text) };
        print_raw(CUT_LINES)?;
        // The cursor needs the last line.
        let printed = print_styled(&first_lines(text, usize::from(height.0).saturating_sub(1)));
        print_raw(WRAP_LINES).and(printed)
    }
}

/// Returns the number of columns of the terminal, or `None` if the output is not a terminal.
pub fn width() -> Option<usize> {
    terminal_size().filter(|_| io::stdout().is_terminal()).map(|(width, _)| width.0.into())
}

/// Breaks a text that starts in the column `start` into lines that fit into `width` columns. A narrow rest of the line is not used.
pub fn wrap(text: &str, start: usize, width: Option<usize>) -> String {
    const MIN_COLUMNS: usize = 40;
    let Some(width) = width else { return text.to_owned() };
    let indent = if start + MIN_COLUMNS <= width { start } else { 6 };
    let (before, indent) = (" ".repeat(start), " ".repeat(indent));
    let options = textwrap::Options::new(width).initial_indent(&before).subsequent_indent(&indent);
    let wrapped = textwrap::fill(text, options.word_splitter(textwrap::WordSplitter::NoHyphenation).break_words(false));
    wrapped.strip_prefix(&before).unwrap_or(&wrapped).to_owned()
}

/// Returns at most `limit` lines. If the text has more, the last line says how many are missing.
fn first_lines(text: &str, limit: usize) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    if lines.len() <= limit {
        return text.to_owned();
    }
    let shown = limit.saturating_sub(1);
    format!("{}… {} more lines\n", lines[..shown].concat(), lines.len() - shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_view_keeps_its_first_lines() {
        assert_eq!(first_lines("a\nb\nc\n", 3), "a\nb\nc\n");
        assert_eq!(first_lines("a\nb\nc\nd\n", 3), "a\nb\n… 2 more lines\n");
    }

    #[test]
    fn long_details_wrap_below_their_start_or_use_whole_width() {
        let text = "Failure rate of loads.shop is 0.8 % (0.6 % to 1 %, 9922 samples); must be at most 0.5 %";
        assert_eq!(wrap(text, 40, None), text);
        for (start, width, indent) in [(40, 120, 40), (60, 80, 6)] {
            let wrapped = " ".repeat(start) + &wrap(text, start, Some(width));
            assert!(wrapped.lines().all(|line| line.chars().count() <= width), "{wrapped}");
            assert_eq!(wrapped.split_whitespace().collect::<Vec<_>>().join(" "), text);
            assert_eq!(wrapped.lines().nth(1).unwrap().find(|c| c != ' '), Some(indent));
        }
    }
}
