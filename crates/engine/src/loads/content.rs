//! Assigns the wrong responses that workers report to faults. Times are milliseconds since 1970.

use chrono::{DateTime, TimeDelta};

use super::impact::Fault;
use soak_analysis::{
    content::{Empty, MixUps},
    load::{MAX_NAMES, Tick},
};
use soak_api::{
    checkpoint::PhaseStatus,
    findings::{ContentResults, EmptyResponses, ExperimentKind, LastingEmptiness},
};

/// Time after a fault in which wrong responses belong to it.
const AFTERMATH: i64 = 10_000;
/// Time for which responses must be empty during a fault. The operator learns of its end later than the service, whose first responses
/// can then show a change by someone else.
const MIN_TIME: i64 = 5_000;
const MAX_FAULTS: usize = 16;

impl Fault {
    /// Returns whether the fault, or some time after it, overlaps with a period.
    fn reaches(&self, from: i64, until: i64, aftermath: i64) -> bool {
        self.first_from <= until && self.reverted_at.is_none_or(|end| from <= end + aftermath)
    }

    fn is_of_network(&self) -> bool {
        self.kind.is_some_and(ExperimentKind::is_of_network)
    }

    fn cuts_dependency_off(&self) -> bool {
        self.kind.is_some_and(ExperimentKind::cuts_dependency_off)
    }
}

/// Adds a tick.
pub(super) fn add(results: &mut ContentResults, tick: &Tick, faults: &[Fault], phases: &[PhaseStatus]) {
    let Some(content) = &tick.content else { return };
    let is_disturbed = faults.iter().any(|it| it.is_of_network() && it.reaches(tick.from, tick.until, AFTERMATH));
    results.has_learned_fault |= content.is_learning && is_disturbed;
    results.responses = results.responses.saturating_add(content.responses);
    if results.has_learned_fault {
        return;
    }
    results.compared = results.compared.saturating_add(content.compared);
    results.urls = results.urls.max(content.urls);
    results.distinct_urls = results.distinct_urls.max(content.distinct_urls);
    if let Some(new) = &content.mix_ups {
        if results.mix_ups.as_ref().is_none_or(|known| new.at < known.at) {
            let fault = faults.iter().filter(|it| it.reaches(new.at, new.at, AFTERMATH)).max_by_key(|it| it.from);
            let phase = phases.iter().rfind(|phase| phase.first_started_at.timestamp_millis() <= new.at);
            results.mix_ups_during = fault.map(Fault::path).or_else(|| Some(phase?.name.clone()));
        }
        results.mix_ups = MixUps::sum(results.mix_ups.iter().chain([new]));
    }
    for (name, empty) in &content.empty {
        if results.empty.len().max(results.empty_since.len()) <= MAX_NAMES {
            add_empty(results, name, empty, tick, faults, is_disturbed);
        }
    }
    for name in &content.returned {
        if let Some(lasting) = results.empty.get_mut(name).and_then(|known| known.lasting.as_mut()) {
            lasting.has_returned = true;
        }
    }
}

fn add_empty(
    results: &mut ContentResults,
    name: &str,
    empty: &Empty,
    tick: &Tick,
    faults: &[Fault],
    is_disturbed: bool,
) {
    let Empty { count, ref url, since } = *empty;
    if !faults.iter().any(|fault| fault.reaches(since, since, AFTERMATH)) {
        results.empty.entry(name.to_owned()).or_default();
    }
    let is_active = |fault: &&Fault| {
        fault.cuts_dependency_off()
            && fault.injected_at.is_some_and(|start| start <= tick.from)
            && fault.reverted_at.is_none_or(|end| tick.until <= end)
    };
    let has_begun_in_fault = faults.iter().any(|it| it.cuts_dependency_off() && it.reaches(since, since, 0));
    if let Some(fault) = faults.iter().find(is_active).filter(|_| has_begun_in_fault) {
        let now = DateTime::from_timestamp_millis(tick.until).unwrap_or_default();
        let first_in_fault = results.empty_since.entry(name.to_owned()).or_insert(now);
        if Some(first_in_fault.timestamp_millis()) < fault.injected_at {
            *first_in_fault = now;
        }
        if tick.until - first_in_fault.timestamp_millis() < MIN_TIME {
            return;
        }
        let first_at = DateTime::from_timestamp_millis(since);
        let new = || EmptyResponses { url: url.clone(), first_at, ..EmptyResponses::default() };
        let known = results.empty.entry(name.to_owned()).or_insert_with(new);
        if known.first_at.is_some() {
            known.last_at = Some(now);
            known.faults.retain(|path| *path != fault.path());
            known.faults.truncate(MAX_FAULTS - 1);
            known.faults.push(fault.path());
        }
    } else if !is_disturbed
        && let Some(known) = results.empty.get_mut(name)
        && known.last_at.is_some_and(|at| since <= at.timestamp_millis())
        && let Some(fault) = faults.iter().find(|fault| Some(&fault.path()) == known.faults.last())
    {
        let lasting = known.lasting.get_or_insert_with(LastingEmptiness::default);
        let seconds = TimeDelta::milliseconds(tick.until - fault.reverted_at.unwrap_or(tick.until)).as_seconds_f64();
        lasting.count = lasting.count.saturating_add(count);
        if seconds > lasting.seconds {
            (lasting.fault, lasting.seconds) = (fault.path(), seconds);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use soak_analysis::content::Content;

    /// Returns what the results say about a request whose responses are empty at some seconds, with faults from 100 to 115 and from 128 to 143.
    fn judge(kind: ExperimentKind, empty: &[Range<i64>], has_errors: bool) -> Option<EmptyResponses> {
        let (mut results, mut episode) = (ContentResults::default(), None);
        for second in 0..300 {
            let started = [("first", 100), ("second", 128)].into_iter().filter(|(_, start)| start - 3 <= second);
            let faults: Vec<Fault> = started.map(|(step, start)| Fault::example(step, kind, start, second)).collect();
            let mut content = Content::default();
            let fails = has_errors && [100..113, 128..141].iter().any(|time| time.contains(&second));
            if empty.iter().any(|time| time.contains(&second)) && !fails {
                let (since, _) = *episode.insert((episode.map_or(second, |(first, _)| first), second));
                content.empty.insert("list".into(), Empty { count: 1, url: "/list".into(), since: 1_000 * since });
            } else if !fails && episode.take_if(|(_, last)| second - *last >= 10).is_some() {
                content.returned.insert("list".into());
            }
            let tick = Tick {
                from: 1_000 * second,
                until: 1_000 * (second + 1),
                content: Some(content.into()),
                ..Tick::default()
            };
            add(&mut results, &tick, &faults, &[]);
        }
        results.empty.remove("list").filter(|empty| !empty.faults.is_empty())
    }

    #[test]
    fn fallback_ends_with_its_faults() {
        let found = judge(ExperimentKind::Stall, &[99..120, 127..150], false).unwrap();
        assert_eq!((found.faults, found.lasting), (vec!["network/first".into(), "network/second".into()], None));
    }

    #[test]
    fn cached_result_lasts_and_may_return() {
        for (end, has_returned) in [(165, true), (300, false)] {
            let lasting = judge(ExperimentKind::Reset, &[105..end, 0..0], false).unwrap().lasting.unwrap();
            assert_eq!((&*lasting.fault, lasting.has_returned), ("network/second", has_returned));
            assert!(lasting.seconds >= 22.0 && lasting.count >= 11, "{lasting:?}");
        }
    }

    #[test]
    fn data_that_others_delete_is_no_finding_at_any_time() {
        for start in 50..200 {
            assert_eq!(judge(ExperimentKind::Stall, &[start..start + 70, 0..0], true), None, "{start}");
        }
    }

    #[test]
    fn request_that_was_empty_without_fault_is_not_judged() {
        assert_eq!(judge(ExperimentKind::Stall, &[50..60, 105..200], false), None);
    }

    #[test]
    fn new_connections_can_bring_new_data() {
        assert_eq!(judge(ExperimentKind::DeadConnections, &[105..200, 0..0], false), None);
    }

    #[test]
    fn worker_that_has_learned_during_fault_proves_nothing() {
        let (mut results, faults) = (ContentResults::default(), [Fault::example("stall", ExperimentKind::Stall, 0, 5)]);
        let mix_ups = Some(MixUps { count: 1, ..MixUps::default() });
        for content in [
            Content { is_learning: true, ..Content::default() },
            Content { compared: 9, mix_ups, ..Content::default() },
        ] {
            add(
                &mut results,
                &Tick { from: 4_000, until: 5_000, content: Some(content.into()), ..Tick::default() },
                &faults,
                &[],
            );
        }
        assert_eq!(results, ContentResults { has_learned_fault: true, ..ContentResults::default() });
    }

    impl Fault {
        /// Returns a fault of 15 seconds, as the status shows it at a second.
        fn example(step: &str, kind: ExperimentKind, start: i64, now: i64) -> Self {
            let known = |second: i64| (second <= now).then_some(1_000 * second);
            let from = 1_000 * (start - 3);
            Self {
                phase: "network".into(),
                step: step.into(),
                from,
                until: known(start + 24),
                kind: Some(kind),
                first_from: from,
                injected_at: known(start),
                reverted_at: known(start + 15),
                is_examined: false,
            }
        }
    }
}
