//! Log of a script. It is passed on at a limited rate, and explains why the script has failed.

use std::{process::ExitStatus, time::Instant};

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

/// Meaning of a line.
pub(crate) enum LogLine {
    /// Only the worker has asked for the line.
    Debug,
    /// The script has started, which its buffered samples show only later.
    Started,
    Plain,
    /// Text that can belong to an error.
    Detail(String),
    Error(String),
    /// Error that has interrupted an iteration.
    Exception(String),
    /// Error after which the program exits with a failure, unless it is stopped.
    Failure(String),
}

/// Lines that explain an exit.
#[derive(Default)]
pub(super) struct Explanation {
    pub failure: Option<String>,
    error: Option<String>,
    detail: Option<String>,
}

impl Explanation {
    pub fn add(&mut self, line: LogLine) {
        match line {
            LogLine::Debug | LogLine::Started | LogLine::Plain => {}
            LogLine::Detail(text) => self.detail = Some(text),
            LogLine::Error(text) | LogLine::Exception(text) => (self.error, self.detail) = (Some(text), None),
            LogLine::Failure(text) => self.failure = self.failure.take().or(Some(text)),
        }
    }

    /// Describes the exit of a program in its own words.
    pub fn describe(self, name: &str, status: ExitStatus) -> String {
        let Some(code) = status.code() else {
            return format!("{name} was killed ({status}); it may need a higher memory limit in resources");
        };
        let words: Vec<String> = self.failure.or(self.error).into_iter().chain(self.detail).collect();
        format!("{name} exited with code {code}{}{}", if words.is_empty() { "" } else { ": " }, words.join("; "))
    }
}
