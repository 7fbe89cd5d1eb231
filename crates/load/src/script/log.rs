//! Log of a script, with a limited rate.

use std::time::Instant;

/// Number of lines that are printed at any rate. After them, one line is printed per second.
const BURST: u64 = 200;
/// Maximum length of a printed line in bytes.
const MAX_LINE: usize = 1_000;

#[derive(Default)]
pub(super) struct Log {
    started: Option<Instant>,
    printed: u64,
    skipped: u64,
}

impl Log {
    /// Prints a line unless the script has printed too many.
    pub fn write(&mut self, line: &str) {
        if self.printed >= BURST + self.started.get_or_insert_with(Instant::now).elapsed().as_secs() {
            self.skipped += 1;
            return;
        }
        self.printed += 1;
        let line = line[..line.floor_char_boundary(MAX_LINE)].trim_end();
        // The prefix keeps a line of the script from looking like a tick.
        match std::mem::take(&mut self.skipped) {
            0 => eprintln!("script: {line}"),
            skipped => eprintln!("script, after {skipped} omitted lines: {line}"),
        }
    }
}
