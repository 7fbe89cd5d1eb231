//! Decides with each tick whether the last seconds of a load were normal, compared with the time before the first fault.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use soak_analysis::load::{Tally, Tick, cause};
use soak_api::{checkpoint::LoadHealth, format};

/// Time for which a load must be healthy, in seconds.
pub(crate) const HEALTHY_SECONDS: u8 = 5;
/// Share of the requests that can fail in addition to the normal one.
pub(super) const EXTRA_FAILURES: f64 = 0.01;
/// A P95 is healthy up to this multiple of the normal one, and up to this many seconds above it.
const LATENCY_FACTOR: f64 = 3.0;
const LATENCY_SECONDS: f64 = 0.1;

/// Way in which the last seconds differ from normal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Symptom {
    /// Too many requests fail, with the most frequent cause.
    Failures { share: f64, cause: String },
    /// Requests get no response, but have not timed out yet.
    Hanging,
    /// The P95 is too high, in seconds.
    Slow { p95: f64, normal: f64 },
    /// No job that the load has enqueued since the fault has finished.
    NoJob,
    /// A queue worker lacks its usual traffic.
    NoTraffic { dependency: String },
}

/// State of the work that a queue worker does, which no response shows.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Work {
    Normal,
    Missing(Symptom),
    /// Nothing has measured it yet.
    Unknown,
}

impl Symptom {
    /// [Kind](Self::kind) of all symptoms in which requests are slow or time out.
    pub(crate) const DELAY: &str = "Delay";

    /// Kind of all symptoms of a queue worker.
    pub(crate) const NO_WORK: &str = "NoWork";

    /// Returns whether requests are slow or time out.
    pub(crate) fn is_delay(&self) -> bool {
        match self {
            Self::Failures { cause, .. } => cause == cause::TIMEOUT,
            Self::Hanging | Self::Slow { .. } => true,
            Self::NoJob | Self::NoTraffic { .. } => false,
        }
    }

    pub(crate) const fn is_of_queue_worker(&self) -> bool {
        matches!(self, Self::NoJob | Self::NoTraffic { .. })
    }

    /// Returns the time for which requests wait, in seconds.
    pub(crate) const fn delay(&self) -> f64 {
        if let Self::Slow { p95, .. } = self { *p95 } else { f64::INFINITY }
    }

    /// Returns a clause about the symptom. After a fault, it says that the symptom persists.
    pub(crate) fn describe(&self, persists: bool) -> String {
        let still = if persists { " still" } else { "" };
        match self {
            Self::Failures { share, cause } => {
                let part = if *share >= 1.0 { "all".into() } else { format!("{} of the", format::value(*share, "%")) };
                if *cause == cause::status(429) {
                    format!("a rate limit{still} refuses {part} requests ({cause})")
                } else if *cause == cause::status(403) {
                    format!("a ban or a missing permission{still} refuses {part} requests ({cause})")
                } else {
                    format!("{part} requests{still} fail ({})", cause::describe(cause))
                }
            }
            Self::NoJob => "no new job has finished".into(),
            Self::NoTraffic { dependency } => format!("a pod{still} lacks its usual connections to {dependency}"),
            Self::Hanging => format!("requests{still} get no response"),
            Self::Slow { p95, normal } => {
                format!("the P95 is{still} {} instead of {}", format::duration(*p95), format::duration(*normal))
            }
        }
    }

    /// Returns the name that symptoms with a common cause share. A delay shows as slow, hanging or failed requests, depending on its length.
    pub(crate) fn kind(&self) -> &str {
        match self {
            Self::Failures { cause, .. } if !self.is_delay() => cause,
            Self::NoJob | Self::NoTraffic { .. } => Self::NO_WORK,
            _ => Self::DELAY,
        }
    }
}

/// Adds a tick, whose requests are in `tally`. Only the built-in generator has the number of requests that were `due`.
pub(super) fn add(health: &mut LoadHealth, tick: &Tick, tally: &Tally, due: u64) {
    if !health.is_disturbed {
        health.normal.merge(&tally.coarse());
    }
    // A good client loses one request for each dead connection, which is too little for a symptom.
    if tally.failures > 0 && health.normal.failures == 0 {
        health.unhealthy_at = health.unhealthy_at.max(Some(tick.until));
    }
    let second = health.seconds.entry(tick.until.div_euclid(1_000)).or_default();
    second.ended.merge(&Tally { causes: tally.causes.clone(), ..tally.coarse() });
    second.due = second.due.saturating_add(due);
    second.was_unanswered |= tick.unanswered > 0;
    let Some(last) = health.seconds.keys().next_back().copied() else { return };
    let first = last - i64::from(HEALTHY_SECONDS) + 1;
    health.seconds = health.seconds.split_off(&first);
    // A load that sends nothing proves nothing.
    let has_sent = health.seconds.values().any(|it| it.ended.requests > 0 || it.due > 0 || it.was_unanswered);
    if !has_sent || health.seconds.len() + 1 < HEALTHY_SECONDS.into() {
        (health.healthy_since, health.unhealthy_since) = (None, None);
        return;
    }
    health.judged_until = health.judged_until.max(tick.until);
    if find_symptom(health).is_some() {
        (health.healthy_since, health.unhealthy_at) = (None, Some(health.judged_until));
        health.unhealthy_since.get_or_insert(health.judged_until);
    } else {
        health.unhealthy_since = None;
        health.healthy_since.get_or_insert(health.judged_until - 1_000 * i64::from(HEALTHY_SECONDS));
    }
}

/// Returns the latency in seconds up to which requests are healthy.
pub(super) fn latency_limit(health: &LoadHealth) -> f64 {
    let normal = health.normal.latency().quantile(0.95);
    normal.map_or(1.0, |normal| (LATENCY_FACTOR * normal).max(normal + LATENCY_SECONDS))
}

/// Returns why a load isn't normal. Failures of most requests never are, even if the load has had them from its start.
pub(crate) fn find_abnormality(health: &LoadHealth) -> Option<Symptom> {
    find_symptom(health).or_else(|| find_failures(&Tally::sum(health.seconds.values().map(|it| &it.ended)), 0.5))
}

fn find_failures(ended: &Tally, max_share: f64) -> Option<Symptom> {
    let share = ended.failure_rate().filter(|share| *share > max_share)?;
    Some(Symptom::Failures { share, cause: most_frequent_cause(ended).unwrap_or_default() })
}

pub(super) fn most_frequent_cause(tally: &Tally) -> Option<String> {
    tally.causes.iter().max_by_key(|(_, count)| **count).map(|(cause, _)| cause.clone())
}

/// Returns how the last seconds differ from normal, or `None` if they are healthy.
pub(crate) fn find_symptom(health: &LoadHealth) -> Option<Symptom> {
    let ended = Tally::sum(health.seconds.values().map(|it| &it.ended));
    if let Some(failures) = find_failures(&ended, health.normal.failure_rate().unwrap_or(0.0) + EXTRA_FAILURES) {
        return Some(failures);
    }
    let normal = health.normal.latency().quantile(0.95);
    let limit = latency_limit(health);
    // A request that hangs counts nowhere until its timeout. Healthy ones are in flight for at most the limit.
    let due: f64 = health.seconds.values().map(|it| it.due as f64).sum();
    let in_flight = (due * limit / f64::from(HEALTHY_SECONDS)).ceil();
    let is_behind = due - ended.requests as f64 > in_flight + due * EXTRA_FAILURES;
    if is_behind || health.seconds.values().any(|it| it.was_unanswered) {
        return Some(Symptom::Hanging);
    }
    let (p95, normal) = ended.latency().quantile(0.95).zip(normal)?;
    (p95 > limit).then_some(Symptom::Slow { p95, normal })
}

/// Returns whether a job has finished that was enqueued after a time. A load without jobs is normal.
pub(crate) fn judge_jobs(health: &LoadHealth, from: i64) -> Work {
    match health.jobs {
        Some(jobs) if jobs.acknowledged <= from => Work::Unknown,
        Some(jobs) if jobs.finished <= from => Work::Missing(Symptom::NoJob),
        _ => Work::Normal,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Requests of one second: those that succeed with their milliseconds, those that fail, and those that hang.
    #[derive(Clone, Copy)]
    struct Second(u64, u64, u64, u64);

    const CALM: Second = Second(100, 10, 0, 0);

    /// Returns the health after 20 normal seconds and 5 others.
    fn health_after(normal: Second, later: Second) -> LoadHealth {
        let mut health = LoadHealth::default();
        for number in 0..25 {
            let Second(succeeded, milliseconds, failed, hanging) = if number < 20 { normal } else { later };
            let mut tally = Tally::default();
            for request in 0..succeeded + failed {
                tally.record(Duration::from_millis(milliseconds), (request < failed).then_some("HTTP429"));
            }
            let tick = Tick { from: 1_000 * number, until: 1_000 * (number + 1), ..Tick::default() };
            health.is_disturbed = number >= 20;
            add(&mut health, &tick, &tally, tally.requests + hanging);
        }
        health
    }

    fn symptom(normal: Second, later: Second) -> Option<Symptom> {
        let health = health_after(normal, later);
        let symptom = find_symptom(&health);
        assert_eq!(health.healthy_since.is_some(), symptom.is_none() && later.0 > 0);
        symptom
    }

    #[test]
    fn load_is_compared_with_its_own_normal_state() {
        for (normal, later) in [
            (CALM, CALM),
            (CALM, Second(100, 80, 0, 0)),
            (Second(100, 400, 0, 0), Second(100, 900, 0, 0)),
            (Second(90, 10, 10, 0), Second(90, 10, 10, 0)),
            (CALM, Second(0, 0, 0, 0)),
        ] {
            assert_eq!(symptom(normal, later), None);
        }
        assert_eq!(
            symptom(CALM, Second(98, 10, 2, 0)),
            Some(Symptom::Failures { share: 0.02, cause: "HTTP429".into() })
        );
        assert!(matches!(symptom(CALM, Second(100, 200, 0, 0)), Some(Symptom::Slow { .. })));
    }

    #[test]
    fn few_failures_are_noticed_only_if_there_are_normally_none() {
        let (flawless, flawed) = (Second(1_000, 10, 0, 0), Second(999, 10, 1, 0));
        assert_eq!(symptom(flawless, flawed), None);
        assert_eq!(health_after(flawless, flawed).unhealthy_at, Some(25_000));
        assert_eq!(health_after(flawed, flawed).unhealthy_at, None);
        assert_eq!(health_after(flawless, flawless).unhealthy_at, None);
    }

    #[test]
    fn fast_responses_of_one_pod_do_not_hide_hanging_pod() {
        assert_eq!(symptom(CALM, Second(90, 10, 0, 10)), Some(Symptom::Hanging));
    }
}
