//! Log of outages: the periods in which the operator was down or a cluster didn't answer (docs/explanation/outages.md).
//!
//! The clock, the heartbeats and failed requests write such logs. The engine asks them two questions: how much of a period was an outage
//! ([`Outages::within`]), and since when its view is current ([`Outages::ended_at`]).

use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

/// Time between two instants.
pub type Period = Range<DateTime<Utc>>;

/// Maximum number of periods. Beyond it, the two that are closest become one.
const MAX_PERIODS: usize = 32;
/// Time within which a failure continues the previous outage. The operator repeats failed requests sooner.
const MAX_FAILURE_GAP: TimeDelta = TimeDelta::seconds(10);

/// Returns whether outages of this length make a duration unknown. That is the case if they cover more than a tenth of it.
pub fn hides(outages: f64, duration: f64) -> bool {
    outages > duration / 10.0
}

/// Outages of one cluster, or of the requests for one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outages {
    /// Periods in ascending order. They don't overlap.
    periods: Vec<Period>,
    /// Outage or slow answer that ended last.
    latest: Option<Period>,
}

impl Outages {
    /// Creates an empty log.
    pub const fn new() -> Self {
        Self { periods: Vec::new(), latest: None }
    }

    /// Adds an outage.
    pub fn add(&mut self, period: Period) {
        let mut joined = period.start.min(period.end)..period.end;
        self.periods.retain(|other| {
            let is_separate = other.end < joined.start || joined.end < other.start;
            if !is_separate {
                joined = joined.start.min(other.start)..joined.end.max(other.end);
            }
            is_separate
        });
        self.add_slow_answer(joined.clone());
        self.periods.insert(self.periods.partition_point(|other| other.start < joined.start), joined);
        let closest =
            (1..self.periods.len()).min_by_key(|index| self.periods[*index].start - self.periods[index - 1].end);
        if let Some(index) = closest
            && self.periods.len() > MAX_PERIODS
        {
            self.periods[index - 1].end = self.periods.remove(index).end;
        }
    }

    /// Adds a failed request. The time since a recent failure counts too.
    pub fn add_failure(&mut self, request: Period) {
        let recent = self.last_end().filter(|end| request.start - *end <= MAX_FAILURE_GAP);
        self.add(recent.map_or(request.start, |end| end.min(request.start))..request.end);
    }

    /// Adds a slow answer. It is no outage, but the operator's view can be older than it.
    pub fn add_slow_answer(&mut self, period: Period) {
        if self.ended_at() <= Some(period.end) {
            self.latest = Some(period);
        }
    }

    /// Returns this log together with another one.
    #[must_use]
    pub fn and(mut self, other: &Self) -> Self {
        other.periods.iter().for_each(|period| self.add(period.clone()));
        other.latest.iter().for_each(|period| self.add_slow_answer(period.clone()));
        self
    }

    /// Removes the entries that start after `now`. They were written before the clock was set back.
    pub fn remove_future(&mut self, now: DateTime<Utc>) {
        self.periods.retain(|period| period.start <= now);
        self.latest.take_if(|period| now < period.start);
    }

    /// Returns how much of a period was an outage.
    pub fn within(&self, period: &Period) -> TimeDelta {
        let overlap = |outage: &Period| outage.end.min(period.end) - outage.start.max(period.start);
        self.periods.iter().map(|outage| overlap(outage).max(TimeDelta::zero())).sum()
    }

    /// Returns the end of the last outage, without slow answers.
    pub fn last_end(&self) -> Option<DateTime<Utc>> {
        self.periods.last().map(|period| period.end)
    }

    /// Returns the outage or slow answer that ended last.
    pub const fn latest(&self) -> Option<&Period> {
        self.latest.as_ref()
    }

    /// Returns the time since which the operator has received all changes in time. It can be in the future while watches back off.
    pub fn ended_at(&self) -> Option<DateTime<Utc>> {
        self.latest().map(|period| period.end)
    }
}

impl FromIterator<Period> for Outages {
    fn from_iter<I: IntoIterator<Item = Period>>(periods: I) -> Self {
        let mut outages = Self::new();
        periods.into_iter().for_each(|period| outages.add(period));
        outages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period(start: i64, end: i64) -> Period {
        DateTime::from_timestamp(start, 0).unwrap()..DateTime::from_timestamp(end, 0).unwrap()
    }

    #[test]
    fn overlapping_outages_count_once() {
        let outages = Outages::from_iter([period(50, 60), period(10, 20), period(15, 30)]);
        let both = outages.and(&Outages::from_iter([period(25, 35)]));
        assert_eq!(both.within(&period(0, 100)).num_seconds(), 35);
        assert_eq!(both.within(&period(30, 55)).num_seconds(), 10);
        assert_eq!(both.latest(), Some(&period(50, 60)));
    }

    #[test]
    fn repeated_failures_are_one_outage() {
        let mut outages = Outages::new();
        for at in [0, 4, 12, 60] {
            outages.add_failure(period(at, at + 1));
        }
        assert_eq!(outages.within(&period(0, 100)).num_seconds(), 14);
    }

    #[test]
    fn slow_answer_outdates_view_but_is_no_outage() {
        let mut outages = Outages::new();
        outages.add_slow_answer(period(0, 9));
        assert_eq!((outages.within(&period(0, 10)).num_seconds(), outages.ended_at()), (0, Some(period(0, 9).end)));
    }

    #[test]
    fn full_log_loses_no_outage() {
        let outages: Outages = (0..100).map(|number| period(100 * number, 100 * number + 1)).collect();
        assert_eq!(outages.periods.len(), MAX_PERIODS);
        assert!((0..100).all(|number| outages.within(&period(100 * number, 100 * number + 1)).num_seconds() == 1));
    }
}
