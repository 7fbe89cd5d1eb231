//! Requests over time, with a limited size.

use serde::{Deserialize, Serialize};

use super::{Tally, Tick, is_default};

/// Maximum number of points. A timeline of a long run has at least half as many.
const MAX_POINTS: usize = 200;

/// Requests of all workers in a period. Times are milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Point {
    pub from: i64,
    pub until: i64,
    pub tally: Tally,
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: u64,
}

impl Point {
    /// Adds a period that can overlap with this one.
    pub fn merge(&mut self, other: &Self) {
        (self.from, self.until) = (self.from.min(other.from), self.until.max(other.until));
        self.tally.merge(&other.tally);
        self.dropped = self.dropped.saturating_add(other.dropped);
    }

    /// Returns the number of requests per second. A period counts as at least a second, because a shorter one has too few requests.
    pub fn rate(&self) -> f64 {
        self.tally.requests as f64 * 1e3 / self.until.saturating_sub(self.from).max(1_000) as f64
    }
}

impl From<&Tick> for Point {
    fn from(tick: &Tick) -> Self {
        Self { from: tick.from, until: tick.until, tally: tick.total(), dropped: tick.dropped }
    }
}

/// Points with [coarse](Tally::coarse) latencies, oldest first. Each starts with a second, and they double their width when there are
/// too many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Timeline {
    /// Number of times that the width has doubled.
    level: u8,
    points: Vec<Point>,
}

impl Timeline {
    pub fn points(&self) -> &[Point] {
        &self.points
    }

    /// Adds the requests of a period of about a second.
    pub fn add(&mut self, point: &Point) {
        self.insert(Point { tally: point.tally.coarse(), ..*point });
        while self.points.len() > MAX_POINTS {
            self.level += 1;
            for point in std::mem::take(&mut self.points) {
                self.insert(point);
            }
        }
    }

    /// Removes the points that have ended at a time.
    pub fn discard_until(&mut self, time: i64) {
        self.points.retain(|point| point.until > time);
    }

    /// Returns the sum of all points, or `None` if there is no point.
    pub fn total(&self) -> Option<Point> {
        let (first, rest) = self.points.split_first()?;
        let mut total = first.clone();
        for point in rest {
            total.merge(point);
        }
        Some(total)
    }

    fn insert(&mut self, point: Point) {
        let index = |point: &Point| (point.from / 1_000) >> self.level.min(62);
        match self.points.binary_search_by_key(&index(&point), index) {
            Ok(position) => self.points[position].merge(&point),
            Err(position) => self.points.insert(position, point),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn long_timeline_keeps_all_requests_and_time_of_spike() {
        let mut timeline = Timeline::default();
        for second in 0..20_000 {
            let mut tally = Tally::default();
            tally.record(Duration::from_millis(5), (second == 15_000).then_some("Timeout"));
            timeline.add(&Point { from: second * 1_000, until: (second + 1) * 1_000, tally, dropped: 0 });
        }
        assert!((MAX_POINTS / 2..=MAX_POINTS).contains(&timeline.points().len()));
        assert_eq!(timeline.total().unwrap().tally.requests, 20_000);
        let failed = timeline.points().iter().find(|point| point.tally.failures > 0).unwrap();
        assert!((failed.from..failed.until).contains(&15_000_000) && (failed.rate() - 1.0).abs() < 1e-9);
    }
}
