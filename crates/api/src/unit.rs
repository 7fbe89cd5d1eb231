//! Units of metrics, and their spellings in the names of outputs and monitors.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{MetricName, RequestFigure};

/// Unit of the samples of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Unit {
    /// Billionths of a second.
    Nanoseconds,
    /// Millionths of a second.
    Microseconds,
    /// Thousandths of a second.
    Milliseconds,
    /// Seconds.
    Seconds,
    /// Minutes.
    Minutes,
    /// Hours.
    Hours,
    /// Bytes.
    Bytes,
    /// 1,000 bytes.
    Kilobytes,
    /// 1,000 kilobytes.
    Megabytes,
    /// 1,000 megabytes.
    Gigabytes,
    /// 1,024 bytes.
    Kibibytes,
    /// 1,024 kibibytes.
    Mebibytes,
    /// 1,024 mebibytes.
    Gibibytes,
    /// Share from 0 to 100.
    Percent,
    /// Share from 0 to 1.
    Fraction,
    /// Plain number.
    Number,
}

/// Kind of quantity that a unit measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dimension {
    /// The base unit is the second.
    Time,
    /// The base unit is the byte.
    Size,
    /// The base unit is the whole.
    Share,
    /// There is no base unit.
    Number,
}

/// Each unit with its symbol in reports, and the endings of names that have it.
const UNITS: [(Unit, &str, &[&str]); 16] = [
    (Unit::Nanoseconds, "ns", &["nanoseconds", "nanosecs", "nanos", "nsec", "ns"]),
    (Unit::Microseconds, "us", &["microseconds", "microsecs", "micros", "usec", "us"]),
    (Unit::Milliseconds, "ms", &["milliseconds", "millisecs", "millis", "msecs", "msec", "ms"]),
    (Unit::Seconds, "s", &["seconds", "secs", "sec"]),
    (Unit::Minutes, "min", &["minutes"]),
    (Unit::Hours, "h", &["hours"]),
    (Unit::Bytes, "B", &["bytes"]),
    (Unit::Kilobytes, "kB", &["kilobytes", "kbytes", "kb"]),
    (Unit::Megabytes, "MB", &["megabytes", "mbytes", "mb"]),
    (Unit::Gigabytes, "GB", &["gigabytes", "gbytes", "gb"]),
    (Unit::Kibibytes, "KiB", &["kibibytes", "kib", "ki"]),
    (Unit::Mebibytes, "MiB", &["mebibytes", "mib", "mi"]),
    (Unit::Gibibytes, "GiB", &["gibibytes", "gib", "gi"]),
    (Unit::Percent, "percent", &["percentage", "percent", "pct"]),
    (Unit::Fraction, "%", &[]),
    (Unit::Number, "", &[]),
];

impl Unit {
    /// Returns the unit in which the name of an output or a monitor ends, such as `activeSeconds`, `lag-ms` or `heapKiloBytes`. A rate such
    /// as `requestsPerSec` has none.
    pub fn from_name(name: &str) -> Self {
        let metric = MetricName::parse(name);
        if matches!(metric, MetricName::Monitor { resource: Some(crate::checkpoint::CpuCost::RESOURCE), .. }) {
            return Self::Seconds;
        }
        match metric.figure() {
            Some(RequestFigure::Latency) => return Self::Seconds,
            Some(RequestFigure::FailureRate) => return Self::Fraction,
            _ => {}
        }
        let endings = UNITS.iter().flat_map(|(unit, _, endings)| endings.iter().map(move |it| (*unit, it)));
        let found = endings.filter_map(|(unit, ending)| Some((unit, strip_word(name, ending)?)));
        let longest = found.min_by_key(|(_, rest)| rest.len());
        let is_rate =
            |unit, rest| strip_word(rest, "per").is_some() && !(unit == Self::Seconds && name.ends_with("econds"));
        longest.filter(|(unit, rest)| !is_rate(*unit, rest)).map_or(Self::Number, |(unit, _)| unit)
    }

    /// Returns the unit that has a [`symbol`](Self::symbol).
    pub fn from_symbol(symbol: &str) -> Self {
        UNITS.iter().find(|it| it.1 == symbol).map_or(Self::Number, |it| it.0)
    }

    /// Returns the short name in reports, such as `ms`.
    pub fn symbol(self) -> &'static str {
        UNITS.iter().find(|it| it.0 == self).map_or("", |it| it.1)
    }

    /// Returns the kind of quantity.
    pub const fn dimension(self) -> Dimension {
        self.definition().0
    }

    /// Converts a value in this unit to the base unit of its dimension.
    pub fn to_base(self, value: f64) -> f64 {
        let (_, times, per) = self.definition();
        value * times / per
    }

    /// Converts a value in the base unit of the dimension to this unit.
    pub fn express(self, base_value: f64) -> f64 {
        let (_, times, per) = self.definition();
        base_value * per / times
    }

    /// Returns the dimension, and the size as a fraction of the base unit. Whole numbers avoid rounding errors.
    const fn definition(self) -> (Dimension, f64, f64) {
        use Dimension::{Number, Share, Size, Time};
        match self {
            Self::Nanoseconds => (Time, 1.0, 1e9),
            Self::Microseconds => (Time, 1.0, 1e6),
            Self::Milliseconds => (Time, 1.0, 1e3),
            Self::Seconds => (Time, 1.0, 1.0),
            Self::Minutes => (Time, 60.0, 1.0),
            Self::Hours => (Time, 3_600.0, 1.0),
            Self::Bytes => (Size, 1.0, 1.0),
            Self::Kilobytes => (Size, 1e3, 1.0),
            Self::Megabytes => (Size, 1e6, 1.0),
            Self::Gigabytes => (Size, 1e9, 1.0),
            Self::Kibibytes => (Size, 1_024.0, 1.0),
            Self::Mebibytes => (Size, 1_048_576.0, 1.0),
            Self::Gibibytes => (Size, 1_073_741_824.0, 1.0),
            Self::Percent => (Share, 1.0, 100.0),
            Self::Fraction => (Share, 1.0, 1.0),
            Self::Number => (Number, 1.0, 1.0),
        }
    }
}

/// Returns a name without its last words, if they spell a lowercase `word` in any case and with any separators.
pub fn strip_word<'a>(name: &'a str, word: &str) -> Option<&'a str> {
    let mut rest = name;
    for letter in word.chars().rev() {
        rest = rest.trim_end_matches(['-', '_']).strip_suffix([letter, letter.to_ascii_uppercase()])?;
    }
    let ending = &name[rest.len()..];
    let is_capital = ending.starts_with(char::is_uppercase);
    let starts_word = match rest.chars().next_back() {
        Some(before) if before.is_lowercase() => is_capital,
        // `RSSBytes` ends in a word, but `activeVMs` doesn't.
        Some(before) if before.is_uppercase() => is_capital && word.len() > 3 && ending.ends_with(char::is_lowercase),
        _ => true,
    };
    starts_word.then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_spellings_are_understood() {
        for (unit, names) in [
            (Unit::Seconds, &["activeSeconds", "lag-seconds", "steps.a.outputs.seconds", "LAG_SECS"][..]),
            (Unit::Milliseconds, &["latencyMilliSeconds", "latencyMs", "p95ms", "lag_milli_seconds", "lagMillis"]),
            (Unit::Microseconds, &["latencyMicroSeconds", "lag_us"]),
            (Unit::Bytes, &["RSSBytes", "heap_bytes"]),
            (Unit::Kilobytes, &["heapKiloBytes", "rss_kb"]),
            (Unit::Megabytes, &["heapMegabytes", "heapMB"]),
            (Unit::Mebibytes, &["heapMiB", "heap-mib"]),
            (Unit::Percent, &["successPercent", "cpu_pct"]),
            (
                Unit::Number,
                &["items", "ITEMS", "activeVMs", "status", "requestsPerSec", "rows_per_mb", "lagMin", "größe"],
            ),
        ] {
            for name in names {
                assert_eq!(Unit::from_name(name), unit, "{name}");
            }
        }
    }

    #[test]
    fn symbols_identify_units() {
        assert!(UNITS.iter().all(|(unit, ..)| Unit::from_symbol(unit.symbol()) == *unit));
    }
}
