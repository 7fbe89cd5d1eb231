//! Formats numbers with their units. Statuses and reports use the same functions, so that they show the same text.

use crate::checkpoint::TimeRange;
use crate::unit::{Dimension, Unit};

/// Formats a number with about three significant digits.
pub fn number(value: f64) -> String {
    let magnitude = value.abs();
    if !value.is_finite() {
        return "–".to_owned();
    }
    if magnitude >= 1e15 || (magnitude > 0.0 && magnitude < 1e-4) {
        return format!("{value:.2e}");
    }
    let digits = match magnitude {
        _ if magnitude >= 100.0 || magnitude == 0.0 => 0,
        _ if magnitude >= 10.0 => 1,
        _ if magnitude >= 1.0 => 2,
        _ if magnitude >= 0.1 => 3,
        _ if magnitude >= 0.01 => 4,
        _ => 5,
    };
    let text = format!("{value:.digits$}");
    let text = if digits > 0 { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    if text == "-0" { "0".to_owned() } else { group_thousands(text) }
}

/// Inserts narrow spaces between groups of three digits.
fn group_thousands(text: &str) -> String {
    let (sign, digits) = text.strip_prefix('-').map_or(("", text), |rest| ("−", rest));
    let (whole, fraction) = digits.split_once('.').map_or((digits, None), |(whole, rest)| (whole, Some(rest)));
    let mut result = sign.to_owned();
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && whole.len() > 4 && (whole.len() - index).is_multiple_of(3) {
            result.push('\u{202f}');
        }
        result.push(digit);
    }
    if let Some(fraction) = fraction {
        result.push('.');
        result.push_str(fraction);
    }
    result
}

/// Formats a duration in seconds: `850 ms`, `12.3 s`, `4 min 05 s`, `3 h 20 min`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "larger durations are formatted as numbers"
)]
pub fn duration(seconds: f64) -> String {
    if seconds < 0.0 {
        return format!("−{}", duration(-seconds));
    }
    if !seconds.is_finite() || seconds >= 1e9 {
        return format!("{} s", number(seconds));
    }
    if seconds == 0.0 {
        return "0 s".to_owned();
    }
    if seconds < 1.0 {
        return format!("{} ms", number(seconds * 1_000.0));
    }
    if seconds < 99.95 {
        return format!("{} s", number(seconds));
    }
    let whole = seconds.round() as u64;
    let (hours, minutes, rest) = (whole / 3_600, whole / 60 % 60, whole % 60);
    match (hours, minutes, rest) {
        (0, _, 0) => format!("{minutes} min"),
        (0, ..) => format!("{minutes} min {rest:02} s"),
        (1..=47, 0, _) => format!("{hours} h"),
        (1..=47, ..) => format!("{hours} h {minutes:02} min"),
        _ => format!("{} d {:02} h", hours / 24, hours % 24),
    }
}

/// Formats a value whose unit has the [`symbol`](Unit::symbol) `unit`.
pub fn value(value: f64, unit: &str) -> String {
    let unit = Unit::from_symbol(unit);
    let value = unit.to_base(value);
    match unit.dimension() {
        Dimension::Time => duration(value),
        Dimension::Share => format!("{} %", number(value * 100.0)),
        Dimension::Size => bytes(value),
        Dimension::Number => number(value),
    }
}

/// Formats a fraction as a percentage. Values near 0 % and 100 % have one more digit, unless it is zero.
pub fn percent(share: f64) -> String {
    let percent = share * 100.0;
    let distance = percent.abs().min((100.0 - percent).abs());
    let digits = usize::from(distance > 0.0 && distance < 5.0);
    let text = format!("{percent:.digits$}").replace('-', "−");
    let text = text.strip_suffix(".0").unwrap_or(&text);
    if text == "−0" { "0 %".to_owned() } else { format!("{text} %") }
}

/// Formats a number of bytes: `512 B`, `48 MiB`, `1.5 GiB`.
pub fn bytes(value: f64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let unit = units.into_iter().map(|(power, name)| (2_f64.powi(power), name)).find(|(size, _)| value.abs() >= *size);
    let (size, name) = unit.unwrap_or((1.0, "B"));
    format!("{} {name}", number(value / size))
}

/// Formats a forecast in hours. It is too uncertain for minutes, unless there is little time left.
pub fn forecast(hours: f64) -> String {
    duration(if hours < 3.0 { (hours * 60.0).round().max(1.0) * 60.0 } else { hours.round() * 3_600.0 })
}

/// Formats an interval: `3 s to 5 s`, `at least 3 s`.
pub fn interval(low: Option<f64>, high: Option<f64>, unit: &str) -> String {
    match (low, high) {
        (Some(low), Some(high)) => format!("{} to {}", value(low, unit), value(high, unit)),
        (Some(low), None) => format!("at least {}", value(low, unit)),
        (None, Some(high)) => format!("at most {}", value(high, unit)),
        (None, None) => "too few values".to_owned(),
    }
}

/// Formats a time as in `from 2027-01-31 23:58:10 to 23:59:40 UTC`.
pub fn time_range(TimeRange { from, until }: TimeRange) -> String {
    let end = until.format(if from.date_naive() == until.date_naive() { "%T" } else { "%F %T" });
    format!("from {} to {end} UTC", from.format("%F %T"))
}
