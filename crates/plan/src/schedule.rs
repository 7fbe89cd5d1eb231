//! Cron expressions with a time zone.

use chrono::{DateTime, Utc};
use chrono_tz::Tz;
use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};

use crate::PlanError;
use soak_api::text;

/// Alias that the parser does not support, with its expression.
const MIDNIGHT: (&str, &str) = ("@midnight", "0 0 * * *");
/// All supported aliases.
const ALIASES: [&str; 7] = ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"];

/// Parsed cron expression with its time zone.
///
/// Daylight saving time is handled as in Vixie cron. If minute and hour are fixed, a time in the skipped hour moves to the end of that
/// hour, and a time in the repeated hour occurs only in the first one. Other expressions follow the local time.
#[derive(Clone, Debug)]
pub struct CronSchedule {
    cron: Cron,
    time_zone: Tz,
    source: String,
}

impl CronSchedule {
    /// Parses a cron expression and an IANA time zone, which defaults to UTC.
    ///
    /// # Errors
    ///
    /// Returns an error that names the invalid field.
    pub fn parse(schedule: &str, zone: Option<&str>) -> Result<Self, PlanError> {
        let excerpt = text::cut(schedule, 64);
        let invalid = |problem: &str| PlanError::new("spec.schedule", format!("`{excerpt}` {problem}"));
        let source = schedule.trim();
        if source.contains("TZ=") {
            return Err(invalid("contains a time zone; use spec.timeZone instead"));
        }
        let pattern = if let Some(name) = source.strip_prefix('@') {
            let known = ALIASES.iter().find(|it| it[1..].eq_ignore_ascii_case(name));
            let known =
                known.ok_or_else(|| invalid(&format!("is not supported; use one of {}", ALIASES.join(", "))))?;
            if *known == MIDNIGHT.0 { MIDNIGHT.1 } else { known }
        } else {
            let fields = source.split_whitespace().count();
            if fields != 5 {
                return Err(invalid(&format!(
                    "has {fields} fields; use five fields: minute, hour, day of month, month and day of week"
                )));
            }
            source
        };
        // CronJobs also accept `5/15` for `5-59/15`.
        let parser =
            CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).sloppy_ranges(true).build();
        let cron =
            parser.parse(&end_weeks_on_saturday(pattern)).map_err(|error| invalid(&format!("is invalid: {error}")))?;
        let name = zone.unwrap_or("Etc/UTC");
        let zone = name.parse().map_err(|_| {
            let name = text::cut(name, 64);
            let problem =
                format!("`{name}` is not a valid IANA time zone; use a name such as Europe/Berlin or Etc/UTC");
            PlanError::new("spec.timeZone", problem)
        })?;
        Ok(Self { cron, time_zone: zone, source: format!("{source} {name}") })
    }

    /// Returns the expression and the time zone as a string.
    pub fn as_str(&self) -> &str {
        &self.source
    }

    /// Returns the latest scheduled time up to and including `now`.
    pub fn previous(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let time = self.cron.find_previous_occurrence(&now.with_timezone(&self.time_zone), true).ok()?;
        Some(time.with_timezone(&Utc)).filter(|time| *time <= now)
    }

    /// Returns the first scheduled time after `now`.
    pub fn next(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let time = self.cron.find_next_occurrence(&now.with_timezone(&self.time_zone), false).ok()?;
        Some(time.with_timezone(&Utc)).filter(|time| *time > now)
    }
}

/// Rewrites the weekday `1/2` to `1-6/2`, as Kubernetes reads it. The parser would continue to 7, which is Sunday.
fn end_weeks_on_saturday(pattern: &str) -> String {
    let Some((others, weekdays)) = pattern.rsplit_once(char::is_whitespace) else { return pattern.to_owned() };
    let rewrite = |part: &str| match part.split_once('/') {
        Some((first, step)) if first.parse::<u8>().is_ok_and(|day| day < 7) => format!("{first}-6/{step}"),
        _ => part.to_owned(),
    };
    format!("{others} {}", weekdays.split(',').map(rewrite).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use proptest::prelude::*;

    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().unwrap()
    }

    fn calendar(schedule: &str, zone: &str) -> CronSchedule {
        CronSchedule::parse(schedule, Some(zone)).unwrap()
    }

    /// Returns all scheduled times after `from`, up to `to`.
    fn scheduled_times(calendar: &CronSchedule, from: &str, to: &str) -> Vec<String> {
        let mut now = at(from);
        let mut times = Vec::new();
        while let Some(time) = calendar.next(now).filter(|time| *time <= at(to)) {
            times.push(time.format("%dT%H:%M").to_string());
            now = time;
        }
        times
    }

    #[test]
    fn cronjob_schedules_are_accepted() {
        let now = at("2026-11-26T09:42:26Z");
        for (schedule, next) in [
            ("@hourly", "2026-11-26T10:00:00Z"),
            ("@midnight", "2026-11-27T00:00:00Z"),
            ("@Daily", "2026-11-27T00:00:00Z"),
            ("@weekly", "2026-11-29T00:00:00Z"),
            ("@yearly", "2027-01-01T00:00:00Z"),
            ("*/15 * * * *", "2026-11-26T09:45:00Z"),
            ("5/15 * * * *", "2026-11-26T09:50:00Z"),
            ("0 22 * * 1-5", "2026-11-26T22:00:00Z"),
            ("0 22 * DEC sun", "2026-12-06T22:00:00Z"),
            ("0 0 13 * 5", "2026-11-27T00:00:00Z"),
            ("0 0 ? * 7", "2026-11-29T00:00:00Z"),
            ("0 0 29 2 *", "2028-02-29T00:00:00Z"),
        ] {
            let calendar = CronSchedule::parse(schedule, None).unwrap_or_else(|error| panic!("{schedule}: {error}"));
            assert_eq!(calendar.next(now), Some(at(next)), "{schedule}");
        }
    }

    #[test]
    fn invalid_schedule_error_names_accepted_values() {
        for (schedule, zone, expected) in [
            ("0 2 * *", None, "has 4 fields; use five"),
            ("0 0 2 * * *", None, "has 6 fields"),
            ("", None, "has 0 fields"),
            ("61 * * * *", None, "is invalid"),
            ("a b c d e", None, "is invalid"),
            ("@every 1h", None, "use one of @yearly"),
            ("@often", None, "use one of @yearly"),
            ("TZ=Europe/Berlin 0 2 * * *", None, "use spec.timeZone"),
            ("0 2 * * *", Some("Local"), "`Local` is not a valid IANA time zone"),
            ("0 2 * * *", Some("Europe/Berln"), "such as Europe/Berlin"),
        ] {
            let error = CronSchedule::parse(schedule, zone).unwrap_err().to_string();
            assert!(error.contains(expected), "{schedule}: {error}");
        }
    }

    #[test]
    fn schedule_follows_time_zone() {
        let berlin = calendar("0 2 * * *", "Europe/Berlin");
        assert_eq!(berlin.next(at("2026-11-26T09:00:00Z")), Some(at("2026-11-27T01:00:00Z")));
        assert_eq!(berlin.next(at("2026-07-01T09:00:00Z")), Some(at("2026-07-02T00:00:00Z")));
        assert_eq!(
            berlin.previous(at("2026-11-26T01:00:00Z")),
            Some(at("2026-11-26T01:00:00Z")),
            "the given time is included"
        );
        assert_eq!(berlin.previous(at("2026-11-26T00:59:59Z")), Some(at("2026-11-25T01:00:00Z")));
    }

    #[test]
    fn fixed_time_occurs_once_per_day_at_clock_changes() {
        let half_past_two = calendar("30 2 * * *", "Europe/Berlin");
        // On 29 March 2026, the hour from 02:00 to 03:00 is skipped. The time moves to 03:00, which is 01:00 in UTC.
        let spring = scheduled_times(&half_past_two, "2026-03-27T12:00:00Z", "2026-03-30T12:00:00Z");
        assert_eq!(spring, ["28T01:30", "29T01:00", "30T00:30"]);
        // On 25 October 2026, the hour from 02:00 to 03:00 occurs twice.
        let autumn = scheduled_times(&half_past_two, "2026-10-23T12:00:00Z", "2026-10-26T12:00:00Z");
        assert_eq!(autumn, ["24T00:30", "25T00:30", "26T01:30"]);
        // In the second of these hours, the previous time is in the first one, and the next time is on the next day.
        let second = at("2026-10-25T01:10:00Z");
        assert_eq!(half_past_two.next(second), Some(at("2026-10-26T01:30:00Z")));
        assert_eq!(half_past_two.previous(second), Some(at("2026-10-25T00:30:00Z")));
        let hourly =
            scheduled_times(&calendar("@hourly", "Europe/Berlin"), "2026-10-24T23:30:00Z", "2026-10-25T02:30:00Z");
        assert_eq!(hourly, ["25T00:00", "25T01:00", "25T02:00"], "the repeated hour occurs twice");
    }

    proptest! {
        /// `previous` and `next` return the same times, also at clock changes.
        #[test]
        fn previous_and_next_return_same_times(
            schedule in prop::sample::select(vec!["30 2 * * *", "0 * * * *", "*/20 1-3 * * *", "0 0 * * *", "15 3 * * 0"]),
            zone in prop::sample::select(vec!["Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Etc/UTC", "Asia/Kolkata"]),
            start in 1_773_000_000_i64..1_805_000_000,
        ) {
            let calendar = calendar(schedule, zone);
            let start = DateTime::from_timestamp(start, 0).unwrap();
            let time = calendar.next(start).unwrap();
            let following = calendar.next(time).unwrap();
            prop_assert!(following > time);
            prop_assert_eq!(calendar.previous(time), Some(time));
            prop_assert_eq!(calendar.previous(following - TimeDelta::seconds(1)), Some(time));
        }
    }

    #[test]
    fn step_of_weekdays_ends_on_saturday() {
        let friday = "2027-01-01T12:00:00Z".parse().unwrap();
        let next = CronSchedule::parse("0 2 * * 1/2", None).unwrap().next(friday).unwrap();
        assert_eq!(next.to_rfc3339(), "2027-01-04T02:00:00+00:00");
    }
}
