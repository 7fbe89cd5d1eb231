//! Weekly times in which no fault starts.

use chrono::{DateTime, Datelike, NaiveTime, Utc, Weekday};
use chrono_tz::Tz;

use crate::PlanError;
use soak_api::spec::failureinjection::WeeklyTime;

/// Parsed entry of `forbiddenTimes`.
#[derive(Clone, Debug)]
pub struct ForbiddenTime {
    /// Empty for all days.
    days: Vec<Weekday>,
    from: NaiveTime,
    until: NaiveTime,
    zone: Tz,
}

impl ForbiddenTime {
    pub(super) fn parse((index, time): (usize, &WeeklyTime)) -> Result<Self, PlanError> {
        let invalid = |field: &str, accepted: &str| {
            PlanError::new(format!("spec.forbiddenTimes[{index}].{field}"), format!("must be {accepted}"))
        };
        let parse_time = |text: &Option<String>, field: &str| match text.as_deref() {
            None | Some("24:00") => Ok(NaiveTime::MIN),
            Some(text) => NaiveTime::parse_from_str(text, "%H:%M")
                .map_err(|_| invalid(field, "a time such as \"09:00\" or \"17:30\"")),
        };
        let days: Result<_, _> = time.days.iter().map(|day| day.parse()).collect();
        let zone = time.time_zone.as_deref().map_or(Ok(Tz::UTC), str::parse);
        Ok(Self {
            days: days.map_err(|_| invalid("days", "days such as Fri or Saturday"))?,
            from: parse_time(&time.from, "from")?,
            until: parse_time(&time.until, "until")?,
            zone: zone.map_err(|_| invalid("timeZone", "an IANA time zone such as Europe/Berlin"))?,
        })
    }

    /// Returns whether the local clock shows a forbidden time at this moment.
    pub fn contains(&self, at: DateTime<Utc>) -> bool {
        let local = at.with_timezone(&self.zone);
        let (time, starts_on) = (local.time(), |day| self.days.is_empty() || self.days.contains(&day));
        let has_started_today = starts_on(local.weekday()) && time >= self.from;
        if self.from < self.until {
            has_started_today && time < self.until
        } else {
            has_started_today || starts_on(local.weekday().pred()) && time < self.until
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn parse(time: &Value) -> Result<ForbiddenTime, PlanError> {
        ForbiddenTime::parse((0, &serde_json::from_value(time.clone()).unwrap()))
    }

    #[test]
    fn times_follow_local_clock_and_can_span_midnight() {
        let office = json!({"days": ["Mon", "friday"], "from": "9:00", "until": "17:00", "timeZone": "Europe/Berlin"});
        let (night, weekend) =
            (json!({"days": ["Fri"], "from": "22:00", "until": "06:00"}), json!({"days": ["Sat", "Sun"]}));
        // January 1 and July 2 are Fridays.
        for (time, at, expected) in [
            (&office, "01-01T07:59", false),
            (&office, "01-01T08:00", true),
            (&office, "01-01T16:00", false),
            (&office, "07-02T07:00", true),
            (&office, "01-02T12:00", false),
            (&night, "01-01T05:00", false),
            (&night, "01-02T05:59", true),
            (&night, "01-02T22:00", false),
            (&weekend, "01-03T23:59", true),
            (&weekend, "01-04T00:00", false),
        ] {
            assert_eq!(
                parse(time).unwrap().contains(format!("2027-{at}:00Z").parse().unwrap()),
                expected,
                "{time} {at}"
            );
        }
    }

    #[test]
    fn invalid_field_is_named() {
        for (field, value) in [("days", json!(["Mo"])), ("from", json!("5pm")), ("timeZone", json!("Berlin"))] {
            assert_eq!(parse(&json!({field: value})).unwrap_err().path, format!("spec.forbiddenTimes[0].{field}"));
        }
    }
}
