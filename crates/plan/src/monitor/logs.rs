//! Patterns of `podLogs` monitors, and the lines that they keep.

use chrono::{DateTime, Utc};
use regex::{RegexSet, RegexSetBuilder};

use soak_api::{records::MatchedLine, spec::monitor::PodLogsMonitor};

/// Maximum number of lines in a record.
pub const MAX_MATCHED_LINES: usize = 5;
/// Maximum memory of a list of compiled patterns, and of its cache.
const MAX_COMPILED_BYTES: usize = 1 << 20;

/// Compiled patterns of a monitor.
#[derive(Debug)]
pub struct LogPatterns {
    patterns: RegexSet,
    ignore: RegexSet,
}

impl LogPatterns {
    /// Upper bound of the memory that the patterns take, in bytes.
    pub const MEMORY: usize = 4 * MAX_COMPILED_BYTES;

    /// Compiles the patterns. Returns the invalid field with its problem.
    pub fn new(monitor: &PodLogsMonitor) -> Result<Self, (&'static str, String)> {
        let compile = |field, patterns: &[String]| {
            let set = RegexSetBuilder::new(patterns)
                .size_limit(MAX_COMPILED_BYTES)
                .dfa_size_limit(MAX_COMPILED_BYTES)
                .build();
            set.map_err(|error| {
                let cause = error.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
                (field, format!("must be regular expressions; put a backslash before ( [ * + ? to match them: {cause}"))
            })
        };
        Ok(Self { patterns: compile("patterns", &monitor.patterns)?, ignore: compile("ignore", &monitor.ignore)? })
    }

    /// Checks the patterns that contain no expressions.
    pub(super) fn check(monitor: &PodLogsMonitor) -> Result<(), (&'static str, String)> {
        let constant = |patterns: &[String]| patterns.iter().filter(|it| !it.contains("${")).cloned().collect();
        let (patterns, ignore) = (constant(&monitor.patterns), constant(&monitor.ignore));
        Self::new(&PodLogsMonitor { patterns, ignore, ..PodLogsMonitor::default() }).map(drop)
    }

    /// Returns the first pattern that a line matches.
    pub fn find(&self, line: &str) -> Option<&str> {
        if !self.patterns.is_match(line) || self.ignore.is_match(line) {
            return None;
        }
        self.patterns.matches(line).iter().next().map(|index| self.patterns.patterns()[index].as_str())
    }
}

/// Matched lines that records still need. They are not redacted, so they never become part of the status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MatchedLines {
    /// First lines since the monitor started.
    pub first: Vec<MatchedLine>,
    /// First lines that are not in a record yet, each with the time of its evaluation.
    fresh: Vec<(DateTime<Utc>, MatchedLine)>,
}

impl MatchedLines {
    /// Adds the lines of an evaluation.
    pub fn add(&mut self, now: DateTime<Utc>, lines: &[MatchedLine]) {
        self.first.extend(lines.iter().take(MAX_MATCHED_LINES - self.first.len()).cloned());
        self.fresh.extend(lines.iter().take(MAX_MATCHED_LINES - self.fresh.len()).map(|line| (now, line.clone())));
    }

    /// Returns the lines for the record of a section that ends at `millis` milliseconds after 1970.
    pub fn until(&self, millis: i64) -> Vec<MatchedLine> {
        self.fresh.iter().filter(|(at, _)| at.timestamp_millis() <= millis).map(|(_, line)| line.clone()).collect()
    }

    /// Removes the lines that [`until`](Self::until) returns.
    pub(super) fn discard_until(&mut self, millis: i64) {
        self.fresh.retain(|(at, _)| at.timestamp_millis() > millis);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn monitor(patterns: &[&str], ignore: &[&str]) -> PodLogsMonitor {
        let list = |all: &[&str]| all.iter().map(ToString::to_string).collect();
        PodLogsMonitor { patterns: list(patterns), ignore: list(ignore), ..PodLogsMonitor::default() }
    }

    #[test]
    fn line_matches_unless_it_is_ignored() {
        let patterns = LogPatterns::new(&monitor(&["^panic", "(?i)data race"], &["recovered"])).unwrap();
        assert_eq!(patterns.find("WARNING: DATA RACE"), Some("(?i)data race"));
        assert_eq!(patterns.find("panic: recovered"), None);
        assert_eq!(patterns.find("don't panic"), None);
    }

    #[test]
    fn invalid_pattern_names_field_and_cure() {
        let (field, problem) = LogPatterns::check(&monitor(&["${params.x}"], &["Traceback (most"])).unwrap_err();
        assert!(field == "ignore", "{problem}");
        assert!(problem.contains("backslash"), "{problem}");
        assert!(problem.contains("unclosed group"), "{problem}");
    }
}
