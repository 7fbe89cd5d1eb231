//! Requests of each second of an examined fault, and what they say about a part of that time.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::health::{EXTRA_FAILURES, latency_limit, most_frequent_cause};
use soak_analysis::load::{Tally, Tick, cause};
use soak_api::{
    checkpoint::{LoadHealth, SecondCounts},
    findings::RequestEffect,
};

/// Number of seconds that are kept from the start of a fault, in which the probes react, and the same from its end.
const KEPT_SECONDS: usize = 64;
/// Number of requests from which a time says something.
const MIN_REQUESTS: u64 = 20;
/// Share of the due requests that must end. The others are still in flight.
const MIN_ENDED: f64 = 0.8;
/// Number of failures that a load can have by chance in a short time, if it usually has some.
const CHANCE_FAILURES: f64 = 3.0;

/// Adds a tick, whose requests are in `tally`.
pub(super) fn add(health: &mut LoadHealth, tick: &Tick, tally: &Tally, due: u64) {
    let number = tick.until.div_euclid(1_000);
    let second = health.course.entry(number).or_default();
    second.due = second.due.saturating_add(due);
    second.ended = second.ended.saturating_add(tally.requests);
    second.failed = second.failed.saturating_add(tally.failures);
    second.timed_out = second.timed_out.saturating_add(tally.causes.get(cause::TIMEOUT).copied().unwrap_or(0));
    second.cause = most_frequent_cause(tally).or(second.cause.take());
    second.was_unanswered |= tick.unanswered > 0;
    second.has_finished_job |= tick.writes.values().any(|writes| writes.finished_job.is_some());
    let majority = if tally.failures > tally.successes() { &tally.failed } else { &tally.succeeded };
    let median = majority.quantile(0.5).and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let median = median.and_then(|median| u64::try_from(median.as_micros()).ok()).unwrap_or(0);
    second.median_microseconds = second.median_microseconds.max(median);
    if health.course.len() > 2 * KEPT_SECONDS
        && let Some(middle) = health.course.keys().nth(KEPT_SECONDS).copied()
    {
        health.course.remove(&middle);
    }
}

/// Returns the seconds that lie completely within a time.
fn within(health: &LoadHealth, from: DateTime<Utc>, until: DateTime<Utc>) -> Vec<&SecondCounts> {
    let is_inside = |number: i64| from.timestamp() + 1 < number && number < until.timestamp();
    health.course.iter().filter(|(number, _)| is_inside(**number)).map(|(_, counts)| counts).collect()
}

/// Returns whether a request has timed out since a time.
pub(crate) fn has_timeout(health: &LoadHealth, since: DateTime<Utc>) -> bool {
    health.course.range(since.timestamp()..).any(|(_, second)| second.timed_out > 0 || second.was_unanswered)
}

/// Returns the end of the first second after a time in which requests were sent.
pub(crate) fn find_first_request(health: &LoadHealth, since: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let (number, _) = health.course.range(since.timestamp()..).find(|(_, second)| second.due.max(second.ended) > 0)?;
    DateTime::from_timestamp(*number, 0)
}

/// Returns the number of requests that have failed since a time, if that is clearly more than usual. A script's open requests count as one.
pub(crate) fn count_unusual_failures(health: &LoadHealth, since: DateTime<Utc>) -> Option<u64> {
    let seconds = || health.course.range(since.timestamp()..).map(|(_, second)| second);
    let (failed, ended) = (seconds().map(|it| it.failed).sum::<u64>(), seconds().map(|it| it.ended).sum::<u64>());
    let failed = failed.max(seconds().any(|it| it.was_unanswered).into());
    let expected = health.normal.failure_rate().unwrap_or(0.0) * ended as f64;
    let chance = if expected > 0.0 { 2.0 * expected + CHANCE_FAILURES } else { 0.0 };
    (failed as f64 > chance).then_some(failed)
}

/// Returns what has happened to the requests of a time, compared with the time before the first fault.
pub(crate) fn find_effect(health: &LoadHealth, from: DateTime<Utc>, until: DateTime<Utc>) -> RequestEffect {
    let seconds = within(health, from, until);
    let sum = |count: fn(&SecondCounts) -> u64| seconds.iter().copied().map(count).fold(0, u64::saturating_add);
    let (due, ended, failed) = (sum(|it| it.due), sum(|it| it.ended), sum(|it| it.failed));
    let mut medians: Vec<u64> = seconds.iter().filter(|it| it.ended > 0).map(|it| it.median_microseconds).collect();
    medians.sort_unstable();
    let median = Duration::from_micros(medians.get(medians.len() / 2).copied().unwrap_or(0)).as_secs_f64();
    let share = failed as f64 / ended.max(1) as f64;
    if seconds.iter().any(|it| it.was_unanswered) {
        return RequestEffect::Hang;
    }
    if due.max(ended) < MIN_REQUESTS {
        return RequestEffect::Unknown;
    }
    if share > health.normal.failure_rate().unwrap_or(0.0) + EXTRA_FAILURES {
        let are_timeouts = sum(|it| it.timed_out) > failed / 2;
        return if are_timeouts { RequestEffect::Hang } else { RequestEffect::Fail { share, seconds: median } };
    }
    if (ended as f64) < MIN_ENDED * due as f64 {
        return RequestEffect::Hang;
    }
    if median > latency_limit(health) { RequestEffect::Slow { seconds: median } } else { RequestEffect::Succeed }
}

/// Returns whether a job has finished in a time.
pub(crate) fn has_finished_job(health: &LoadHealth, from: DateTime<Utc>, until: DateTime<Utc>) -> bool {
    within(health, from, until).iter().any(|second| second.has_finished_job)
}

/// Returns whether more than a few requests of a time have timed out.
pub(crate) fn has_many_timeouts(health: &LoadHealth, from: DateTime<Utc>, until: DateTime<Utc>) -> bool {
    let seconds = within(health, from, until);
    let sum = |count: fn(&SecondCounts) -> u64| seconds.iter().map(|second| count(second) as f64).sum::<f64>();
    sum(|it| it.timed_out)
        > (health.normal.failure_rate().unwrap_or(0.0) + EXTRA_FAILURES) * sum(|it| it.due.max(it.ended))
}

/// Returns the cause of most failures in the second of a time that had most of them.
pub(crate) fn find_error(health: &LoadHealth, from: DateTime<Utc>, until: DateTime<Utc>) -> Option<String> {
    within(health, from, until).into_iter().max_by_key(|second| second.failed)?.cause.clone()
}
