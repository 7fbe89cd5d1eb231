//! Planned start times of requests, for a rate that changes linearly in stages.

#![expect(clippy::cast_precision_loss, reason = "numbers of requests are far below 2^53")]

use std::time::Duration;

/// Period in which the rate changes evenly. Times are in seconds.
struct Segment {
    start: f64,
    /// Number of requests before the segment.
    requests: f64,
    rate: f64,
    /// Change of the rate per second.
    slope: f64,
}

impl Segment {
    fn requests_at(&self, time: f64) -> f64 {
        let elapsed = time - self.start;
        self.requests + (self.rate + self.slope * elapsed / 2.0) * elapsed
    }
}

/// Start times of the requests of all workers. The last segment never ends.
pub(super) struct Schedule(Vec<Segment>);

impl Schedule {
    pub fn new(rate: u32, stages: &[(u32, Duration)]) -> Self {
        let mut segments = Vec::new();
        let mut next = Segment { start: 0.0, requests: 0.0, rate: rate.into(), slope: 0.0 };
        for (target, duration) in stages.iter().map(|(rate, duration)| (f64::from(*rate), duration.as_secs_f64())) {
            let (end, requests) = (next.start + duration, next.requests + f64::midpoint(next.rate, target) * duration);
            if duration > 0.0 {
                segments.push(Segment { slope: (target - next.rate) / duration, ..next });
            }
            next = Segment { start: end, requests, rate: target, slope: 0.0 };
        }
        segments.push(next);
        Self(segments)
    }

    /// Returns the number of requests that start before a time.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the result is a number of requests")]
    pub fn count_at(&self, time: Duration) -> u64 {
        let time = time.as_secs_f64();
        self.0
            .iter()
            .rfind(|segment| segment.start <= time)
            .map_or(0, |segment| segment.requests_at(time).ceil() as u64)
    }

    /// Returns the start time of a request, whose numbers start at 0. Returns `None` if the rate stays at zero before that.
    pub fn time_of(&self, number: u64) -> Option<Duration> {
        let Segment { start, requests, rate, slope } = self.0.iter().rfind(|it| it.requests <= number as f64)?;
        let missing = number as f64 - requests;
        // This form of the quadratic formula also holds for a constant rate.
        let elapsed = 2.0 * missing / (rate + (rate * rate + 2.0 * slope * missing).max(0.0).sqrt());
        let starts_ramp = missing == 0.0 && *slope > 0.0;
        Duration::try_from_secs_f64(start + if starts_ramp { 0.0 } else { elapsed }).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stages_ramp_pause_and_jump() {
        let stages = [(100, 10), (0, 10), (0, 5), (50, 0), (50, 2), (0, 0)];
        let schedule = Schedule::new(0, &stages.map(|(rate, seconds)| (rate, Duration::from_secs(seconds))));
        let times: Vec<Duration> = (0..).map_while(|number| schedule.time_of(number)).collect();
        assert!(times.is_sorted());
        for (seconds, count) in
            [(5, 125), (10, 500), (15, 875), (20, 1_000), (25, 1_000), (26, 50 + 1_000), (99, 1_100)]
        {
            let time = Duration::from_secs(seconds);
            assert_eq!(
                (times.partition_point(|it| *it < time) as u64, schedule.count_at(time)),
                (count, count),
                "{seconds}"
            );
        }
    }

    #[test]
    fn constant_rate_does_not_drift_in_month() {
        let month = Duration::from_hours(720);
        assert_eq!(Schedule::new(7_001, &[]).time_of(7_001 * month.as_secs()), Some(month));
    }
}
