//! Containers that wait for a processor, as the report marks them. The engine decides whether a busy node changes the verdict.

use chrono::{DateTime, TimeDelta};

use soak_api::checkpoint::{CpuSample, Starvation};

/// Maximum number of starvations in a record.
const MAX_STARVATIONS: usize = 64;
/// Share of the time for which a container must be throttled.
const MIN_THROTTLED: f64 = 0.25;
/// Share of the time for which its threads must wait otherwise. They must also wait longer than they run.
const MIN_WAITED: f64 = 0.5;

/// Returns whether the CPU limit of a container has slowed it down.
pub fn is_throttled(sample: &CpuSample) -> bool {
    sample.throttled >= MIN_THROTTLED * sample.seconds
}

/// Returns the starvation that a sample shows.
pub fn find(pod: &str, sample: &CpuSample) -> Option<Starvation> {
    let CpuSample { from, until, seconds, used, waited, throttled, .. } = *sample;
    let is_throttled = is_throttled(sample);
    if !is_throttled && (waited < MIN_WAITED * seconds || waited < used) {
        return None;
    }
    let lost = waited.max(throttled);
    Some(Starvation {
        pod: pod.to_owned(),
        from: DateTime::from_timestamp_millis(from)?,
        until: DateTime::from_timestamp_millis(until)?,
        share: lost / (lost + used),
        is_throttled,
    })
}

/// Adds a starvation to a list, or extends the one that it continues.
pub fn add(all: &mut Vec<Starvation>, new: Starvation) {
    let is_continued = |known: &&mut Starvation| {
        known.pod == new.pod
            && known.is_throttled == new.is_throttled
            && new.from - known.until <= TimeDelta::seconds(1)
    };
    if let Some(known) = all.iter_mut().rfind(is_continued) {
        known.until = known.until.max(new.until);
        known.share = known.share.max(new.share);
        return;
    }
    all.push(new);
    all.drain(..all.len().saturating_sub(MAX_STARVATIONS));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(second: i64, used: f64, waited: f64, throttled: f64) -> CpuSample {
        CpuSample {
            from: second * 1_000,
            until: (second + 5) * 1_000,
            seconds: 5.0,
            used,
            waited,
            throttled,
            ..CpuSample::default()
        }
    }

    #[test]
    fn only_container_that_mostly_waits_is_starved() {
        let cause = |used, waited, throttled| find("a", &sample(0, used, waited, throttled)).map(|it| it.is_throttled);
        assert_eq!(cause(0.5, 4.0, 0.0), Some(false));
        assert_eq!(cause(0.5, 4.5, 4.4), Some(true));
        assert_eq!(cause(0.01, 0.1, 0.0), None, "an idle container waits for each of its few tasks");
        assert_eq!(cause(20.0, 3.0, 0.1), None, "many busy threads wait a little");
    }

    #[test]
    fn consecutive_samples_are_one_starvation() {
        let mut all = Vec::new();
        for second in [0, 5, 10, 60] {
            add(&mut all, find("a", &sample(second, 0.5, 4.0, 0.0)).unwrap());
        }
        assert_eq!(all.iter().map(|it| (it.until - it.from).num_seconds()).collect::<Vec<_>>(), [15, 5]);
    }
}
