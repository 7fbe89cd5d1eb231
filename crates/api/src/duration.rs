//! Durations in the format of the Gateway API, extended by days, such as `1d12h` and `250ms`.

use std::{borrow::Cow, fmt, str::FromStr, time};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// Pattern of all strings that the schema and [`FromStr`] accept, which is that of GEP-2257 with days and fractions.
const PATTERN: &str = "^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$";
/// Description of [`PATTERN`].
pub(super) const ACCEPTED: &str =
    "must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms";

/// Length of time with a resolution of one millisecond, written as `1d12h`, `90s` or `250ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Duration(time::Duration);

impl Duration {
    /// Zero seconds.
    pub const ZERO: Self = Self(time::Duration::ZERO);

    /// Creates a duration of whole seconds.
    pub const fn from_secs(seconds: u64) -> Self {
        Self(time::Duration::from_secs(seconds))
    }

    /// Creates a duration of milliseconds.
    pub const fn from_millis(millis: u64) -> Self {
        Self(time::Duration::from_millis(millis))
    }

    /// Returns the duration as the type of the standard library.
    pub const fn as_std(self) -> time::Duration {
        self.0
    }

    /// Returns the duration as the type of chrono. The maximum of the pattern is less than 1,400 years, so it always fits.
    pub fn as_chrono(self) -> chrono::TimeDelta {
        chrono::TimeDelta::from_std(self.0).unwrap_or(chrono::TimeDelta::MAX)
    }

    /// Returns whether the duration is zero.
    pub const fn is_zero(self) -> bool {
        self.0.is_zero()
    }
}

/// Error for a string that is not a valid duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` {accepted}", accepted = ACCEPTED)]
pub struct DurationError(String);

impl FromStr for Duration {
    type Err = DurationError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let error = || DurationError(text.chars().take(40).collect());
        let mut rest = text;
        let mut total = time::Duration::ZERO;
        for _ in 0..5 {
            let unit_and_rest = rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
            let number = &rest[..rest.len() - unit_and_rest.len()];
            let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
            if !(1..=5).contains(&whole.len()) || !(1..=3).contains(&fraction.len()) {
                return Err(error());
            }
            let thousandths: u64 = format!("{whole}{fraction:0<3}").parse().map_err(|_| error())?;
            let (millis, unit) = match unit_and_rest.as_bytes() {
                [b'm', b's', ..] if number != whole => return Err(error()),
                [b'm', b's', ..] => (1, 2),
                [b'd', ..] => (86_400_000, 1),
                [b'h', ..] => (3_600_000, 1),
                [b'm', ..] => (60_000, 1),
                [b's', ..] => (1_000, 1),
                _ => return Err(error()),
            };
            total += time::Duration::from_millis(thousandths * millis / 1_000);
            rest = &unit_and_rest[unit..];
            if rest.is_empty() {
                return Ok(Self(total));
            }
        }
        Err(error())
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_zero() {
            return f.write_str("0s");
        }
        let millis = self.0.as_millis();
        for (value, unit) in
            [(millis / 3_600_000, "h"), (millis / 60_000 % 60, "m"), (millis / 1_000 % 60, "s"), (millis % 1_000, "ms")]
        {
            if value > 0 {
                write!(f, "{value}{unit}")?;
            }
        }
        Ok(())
    }
}

impl Serialize for Duration {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Duration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl JsonSchema for Duration {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Duration".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        // For a `pattern`, the API server would show the regular expression instead of a message.
        let rule = format!("self.matches('{PATTERN}')");
        json_schema!({
            "type": "string", "maxLength": 32, "x-kubernetes-validations": [{"rule": rule, "message": ACCEPTED}],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_duration_is_parsed_and_formatted() {
        for (text, millis, written) in [
            ("1h30m", 5_400_000, "1h30m"),
            ("1.5h", 5_400_000, "1h30m"),
            ("1m0.25s", 60_250, "1m250ms"),
            ("90s", 90_000, "1m30s"),
            ("250ms", 250, "250ms"),
            ("0s", 0, "0s"),
            ("168h", 604_800_000, "168h"),
            ("1d12h", 129_600_000, "36h"),
            ("1d1h1m1s1ms", 90_061_001, "25h1m1s1ms"),
            ("1m1s1ms", 61_001, "1m1s1ms"),
        ] {
            let parsed: Duration = text.parse().unwrap();
            assert_eq!(parsed, Duration::from_millis(millis), "{text}");
            assert_eq!(parsed.to_string(), written);
            assert_eq!(parsed.to_string().parse::<Duration>().unwrap(), parsed);
        }
    }

    #[test]
    fn invalid_duration_is_rejected() {
        for text in [
            "",
            "5",
            "s",
            "-1s",
            "1w",
            "1.5ms",
            ".5s",
            "1.s",
            "1.2.3s",
            "0.0001s",
            "1h 2m",
            "100000s",
            "1h1h1h1h1h1h",
            "５s",
        ] {
            assert!(text.parse::<Duration>().is_err(), "{text}");
        }
    }
}
