//! Finds memory that still rises steadily at the end of an outage. A queue with a limit has stopped growing by then.

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, faults};
use soak_api::{
    checkpoint::{Reading, Resource, Runtime},
    findings::OutageGrowth,
};
use soak_plan::monitor::ContainerReadings;

/// Number of the last readings that must rise. With the default interval, they are the second half of the shortest outage.
const READINGS: usize = 4;
/// Smallest rise over these readings in bytes. The buffers of tracers and loggers hold less.
const MIN_RISE: f64 = 2_097_152.0;
/// Share of the average rate that the rise between any two of them must have.
const STEADY: f64 = 0.25;

/// Rise over these readings in bytes for which an outage continues. Freed memory of earlier faults can hide the start of a growth.
const SUSPICIOUS_RISE: f64 = 1_048_576.0;
/// Rise since the start of the outage in bytes that no usual queue holds, and the share of the memory limit at which it ends in any case.
const CERTAIN_RISE: f64 = 67_108_864.0;
const MAX_USED: f64 = 0.5;
/// Rise in bytes at which an outage ends at once, if the container has no memory limit.
const MAX_UNLIMITED_RISE: f64 = 536_870_912.0;

/// Returns whether a longer outage is safe, and can still tell a queue with a limit from one without. Its targets aren't known yet.
pub(super) fn is_open(from: DateTime<Utc>, context: &Context<'_>) -> bool {
    let all = context.observations.monitors.values().flat_map(|monitor| &monitor.inspections.readings);
    let containers = all.filter(|container| !container.have_ended);
    let is_near_limit = |ContainerReadings { inspection, readings, .. }: &ContainerReadings| {
        let limit = inspection.series(&Resource::Memory).and_then(|memory| memory.limit);
        limit
            .zip(readings.of(&Resource::Memory).next_back())
            .is_some_and(|(limit, used)| used.total >= MAX_USED * limit)
    };
    let is_rising = |container: &ContainerReadings| {
        let during = find_readings(container, from, context.now);
        let [first, .., last] = during[during.len().saturating_sub(READINGS)..] else { return false };
        // An inspector on a busy node reads less often, and no rise counts before it has enough readings.
        let is_certain = during.len() >= READINGS && last.total - during[0].total >= CERTAIN_RISE;
        last.total - first.total >= SUSPICIOUS_RISE && !is_certain
    };
    !containers.clone().any(is_near_limit) && containers.into_iter().any(is_rising)
}

/// Returns whether a container without a memory limit has taken too much of its node since a time.
pub(super) fn endangers_node(from: DateTime<Utc>, context: &Context<'_>) -> bool {
    let all = context.observations.monitors.values().flat_map(|monitor| &monitor.inspections.readings);
    all.filter(|container| !container.have_ended).any(|ContainerReadings { inspection, readings, .. }| {
        let mut during = readings.of(&Resource::Memory).filter(|reading| reading.at >= readings.node_time(from));
        let rise = during.next().zip(during.next_back()).map_or(0.0, |(first, last)| last.total - first.total);
        rise >= MAX_UNLIMITED_RISE && inspection.series(&Resource::Memory).is_some_and(|memory| memory.limit.is_none())
    })
}

/// Returns the readings of the live heap in a time, or else those of the memory.
fn find_readings(
    ContainerReadings { inspection, readings, .. }: &ContainerReadings,
    from: DateTime<Utc>,
    until: DateTime<Utc>,
) -> Vec<&Reading> {
    // The memory of a runtime with a lazy garbage collector also grows with garbage.
    let has_heap =
        readings.of(&Resource::Heap).next().is_some() || !matches!(inspection.runtime, Runtime::Go | Runtime::Other);
    let resource = if has_heap { Resource::Heap } else { Resource::Memory };
    let time = readings.node_time(from)..=readings.node_time(until);
    readings.of(&resource).filter(|reading| time.contains(&reading.at)).collect()
}

/// Returns the growth if each inspected target has one.
pub(super) fn find(
    targets: &[&str],
    from: DateTime<Utc>,
    until: DateTime<Utc>,
    context: &Context<'_>,
) -> Option<OutageGrowth> {
    let containers = context.observations.monitors.values().flat_map(|monitor| &monitor.inspections.readings);
    let inspected = containers.filter(|it| !it.have_ended && faults::is_target(targets, &it.inspection.pod));
    let all: Vec<OutageGrowth> = inspected.map(|it| find_in(it, from, until)).collect::<Option<_>>()?;
    all.into_iter().min_by(|one, other| one.bytes_per_second.total_cmp(&other.bytes_per_second))
}

fn find_in(container: &ContainerReadings, from: DateTime<Utc>, until: DateTime<Utc>) -> Option<OutageGrowth> {
    let (ContainerReadings { inspection, readings, .. }, during) = (container, find_readings(container, from, until));
    let bytes_per_second = steady_rate(during.last_chunk::<READINGS>()?)?;
    let limit = inspection.series(&Resource::Memory).and_then(|memory| memory.limit);
    let used = readings.of(&Resource::Memory).rfind(|reading| reading.at <= readings.node_time(until));
    let remaining = limit.zip(used).map(|(limit, used)| (limit - used.total).max(0.0) / bytes_per_second);
    let seconds_to_limit = remaining.map(|seconds| seconds + (until - from).as_seconds_f64());
    Some(OutageGrowth { bytes_per_second, limit, seconds_to_limit })
}

/// Returns the rate in bytes per second, if the readings rise by enough and without a pause.
fn steady_rate(readings: &[&Reading; READINGS]) -> Option<f64> {
    let rate = |earlier: &Reading, later: &Reading| {
        (later.total - earlier.total) / TimeDelta::milliseconds(later.at - earlier.at).as_seconds_f64()
    };
    let [first, .., last] = readings;
    let average = rate(first, last);
    let is_steady = readings.windows(2).all(|pair| rate(pair[0], pair[1]) >= STEADY * average);
    (is_steady && last.total - first.total >= MIN_RISE).then_some(average)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate_of(mebibytes: [f64; READINGS]) -> Option<f64> {
        let mut times = (0..).step_by(5_000);
        let readings = mebibytes.map(|size| Reading {
            resource: Resource::Heap,
            at: times.next().unwrap(),
            total: size * 1_048_576.0,
            changes: Vec::new(),
        });
        steady_rate(&readings.each_ref()).map(|rate| (rate / 1_048_576.0).round())
    }

    #[test]
    fn only_large_rise_that_lasts_until_end_counts() {
        assert_eq!(rate_of([10.0, 19.0, 31.0, 40.0]), Some(2.0));
        for (name, mebibytes) in [
            ("full queue", [10.0, 20.0, 30.0, 30.1]),
            ("one step", [10.0, 10.0, 30.0, 30.0]),
            ("garbage", [10.0, 30.0, 12.0, 28.0]),
            ("small buffer", [10.0, 10.3, 10.6, 10.9]),
        ] {
            assert_eq!(rate_of(mebibytes), None, "{name}");
        }
    }
}
