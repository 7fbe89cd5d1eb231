//! Formats numbers, shares and counts as text.

use crate::report::document::Estimate;

pub use soak_api::format::{duration, number, percent, value};
pub(crate) use soak_findings::words::{count, counted};

/// Cell without a value.
pub(crate) const NONE: &str = "–";

/// Formats a relative change as a percentage with its sign.
pub fn signed_percent(share: f64) -> String {
    format!("{}{}", if share > 0.0 { "+" } else { "" }, percent(share))
}

/// Formats a change with its sign and its unit.
pub fn signed(change: f64, unit: &str) -> String {
    format!("{}{}", if change > 0.0 { "+" } else { "" }, value(change, unit))
}

/// Formats a confidence interval: `3 s to 5 s`, `at least 3 s`.
pub fn interval(estimate: &Estimate, unit: &str) -> String {
    soak_api::format::interval(estimate.low, estimate.high, unit)
}

pub fn p_value(p: f64) -> String {
    if p < 0.001 { "< 0.001".to_owned() } else { format!("{p:.3}") }
}

pub(crate) fn latency(seconds: Option<f64>) -> String {
    seconds.map_or_else(|| "–".to_owned(), duration)
}

pub(crate) fn share(share: f64) -> String {
    value(share, "%")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_durations_and_shares_are_formatted() {
        for (given, expected) in [
            (0.0, "0"),
            (-0.001, "−0.001"),
            (0.25, "0.25"),
            (3.0, "3"),
            (3.456, "3.46"),
            (12.34, "12.3"),
            (123.4, "123"),
            (1_234.5, "1234"),
            (1_234_567.0, "1\u{202f}234\u{202f}567"),
            (-45_678.0, "−45\u{202f}678"),
            (0.000_000_5, "5.00e-7"),
            (f64::NAN, "–"),
        ] {
            assert_eq!(number(given), expected);
        }
        for (given, expected) in [
            (0.0, "0 s"),
            (0.85, "850 ms"),
            (12.34, "12.3 s"),
            (245.2, "4 min 05 s"),
            (12_000.0, "3 h 20 min"),
            (7_200.0, "2 h"),
            (300.0, "5 min"),
            (400_000.0, "4 d 15 h"),
            (-2.0, "−2 s"),
        ] {
            assert_eq!(duration(given), expected);
        }
        for (given, expected) in [
            (1.0, "100 %"),
            (0.95, "95 %"),
            (0.987, "98.7 %"),
            (0.999_99, "100 %"),
            (0.97, "97 %"),
            (0.5, "50 %"),
            (0.001, "0.1 %"),
            (-0.2, "−20 %"),
            (-0.0001, "0 %"),
        ] {
            assert_eq!(percent(given), expected);
        }
        for (given, expected) in
            [(0.0, "0 B"), (1_536.0, "1.5 KiB"), (1_073_741_824.0, "1 GiB"), (-3_145_728.0, "−3 MiB")]
        {
            assert_eq!(value(given, "B"), expected);
        }
    }
}
