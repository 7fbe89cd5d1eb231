//! Assigns the fates of writes to faults and to replacements of pods. Times are milliseconds since 1970.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta};

use super::Decision;
use soak_analysis::{
    load::{Tick, TimeSpan},
    writes::{Audit, Fate, TOKEN, WriteTick},
};
use soak_api::{
    checkpoint::{JobProgress, LoadDisturbance, Replaced},
    findings::{AffectedWrites, ExperimentKind, WriteResults},
    spec::load::WriteRequest,
    status::test_plan::PartKind,
    text,
};

/// Time before a fault in which a write can still be on its way, and after it in which the service can still suffer.
const REACH: i64 = 10_000;
/// Time for which a job can wait in a queue worker before a fault loses it.
const JOB_REACH: i64 = 60_000;
/// Number of disturbances that are kept. They cover the ten minutes for which a worker looks for a write.
const MAX_DISTURBANCES: usize = 40;
/// Maximum length of a title in bytes.
const MAX_TITLE: usize = 120;

/// Returns the results before the first write.
pub(super) fn new(requests: &[WriteRequest]) -> BTreeMap<String, WriteResults> {
    let new = |WriteRequest { name, url, until, .. }: &WriteRequest| {
        let path = url.splitn(4, '/').nth(3).unwrap_or_default().split('?').next().unwrap_or_default();
        let title = format!("{} /{path}", if url.contains(TOKEN) { "PUT" } else { "POST" });
        (
            name.clone(),
            WriteResults { title: text::cut(&title, MAX_TITLE), is_job: until.is_some(), ..WriteResults::default() },
        )
    };
    requests.iter().map(new).collect()
}

impl Decision<'_, '_> {
    pub(super) fn add_writes(&mut self, tick: &Tick) {
        if self.load.writes.is_empty() {
            return;
        }
        for new in self.find_disturbances(tick.until) {
            let all = &mut self.load.disturbances;
            match all.iter_mut().find(|known| known.name == new.name && known.time.first == new.time.first) {
                Some(known) => *known = new,
                None => all.push(new),
            }
        }
        let all = &mut self.load.disturbances;
        all.sort_by_key(|disturbance| disturbance.time.first);
        all.drain(..all.len().saturating_sub(MAX_DISTURBANCES));
        for (name, writes) in &tick.writes {
            if let Some(results) = self.load.writes.get_mut(name) {
                add(results, writes, tick.until, all);
            }
            if let Some(health) = &mut self.load.health {
                add_jobs(&mut health.jobs, writes, tick.from);
            }
        }
    }

    /// Returns the disturbances of the current section.
    fn find_disturbances(&self, now: i64) -> Vec<LoadDisturbance> {
        let faults = self.faults.iter().map(|fault| LoadDisturbance {
            name: fault.path(),
            time: [fault.first_from, fault.until.unwrap_or(now)].into(),
            replaces: match fault.kind {
                Some(
                    ExperimentKind::Kill
                    | ExperimentKind::Restart
                    | ExperimentKind::Crash
                    | ExperimentKind::ReplaceDependency,
                ) => Replaced::SomePods,
                _ => Replaced::NoPod,
            },
        });
        let phases = self.phases.iter().filter_map(|phase| {
            let part = self.context.test_plan()?.part_of_phase(&phase.name);
            let time =
                [phase.first_started_at.timestamp_millis(), phase.finished_at.map_or(now, |at| at.timestamp_millis())];
            let replaces_all = part.replaces_pods() && part != PartKind::Experiment(ExperimentKind::Kill);
            replaces_all.then(|| LoadDisturbance {
                name: phase.name.clone(),
                time: time.into(),
                replaces: Replaced::AllPods,
            })
        });
        faults.chain(phases).collect()
    }
}

fn add(results: &mut WriteResults, tick: &WriteTick, now: i64, disturbances: &[LoadDisturbance]) {
    results.acknowledged = results.acknowledged.saturating_add(tick.acknowledged.into());
    results.removed = results.removed.saturating_add(tick.removed.into());
    results.missing = tick.missing.unwrap_or(results.missing);
    results.untested = results.untested.or(tick.untested);
    for audit in &tick.audits {
        add_audit(results, *audit, now, disturbances);
    }
}

fn add_jobs(progress: &mut Option<JobProgress>, tick: &WriteTick, from: i64) {
    if let Some(at) = tick.finished_job {
        let jobs = progress.get_or_insert_default();
        (jobs.acknowledged, jobs.finished) = (jobs.acknowledged.max(at), jobs.finished.max(at));
    }
    if let Some(jobs) = progress
        && tick.acknowledged > 0
    {
        jobs.acknowledged = jobs.acknowledged.max(from);
    }
}

fn add_audit(results: &mut WriteResults, Audit { at, fate }: Audit, now: i64, disturbances: &[LoadDisturbance]) {
    let is_near = |it: &&LoadDisturbance| it.time.first - REACH <= at && at <= it.time.last + REACH;
    let distance = |it: &&LoadDisturbance| (it.time.first - at).max(at - it.time.last).max(0);
    let nearest = disturbances.iter().filter(is_near).min_by_key(distance);
    let mut replacements =
        disturbances.iter().filter(|it| it.replaces != Replaced::NoPod && at <= it.time.last && it.time.first <= now);
    let (first_at, seconds) =
        (DateTime::from_timestamp_millis(at).unwrap_or_default(), TimeDelta::milliseconds(now - at).as_seconds_f64());
    let one = |cause: Option<&LoadDisturbance>| AffectedWrites {
        count: 1,
        first_at,
        during: cause.map(|it| it.name.clone()),
    };
    let count = |all: &mut Option<AffectedWrites>, cause| {
        *all = all.take().into_iter().chain([one(cause)]).reduce(AffectedWrites::join);
    };
    match fate {
        Fate::Kept => {
            (results.kept, results.kept_seconds) = (results.kept + 1, results.kept_seconds.max(seconds));
            let has_outlived = |it: &LoadDisturbance| it.replaces == Replaced::AllPods && within(it.time, at, now);
            results.kept_by_new_pods += u64::from(replacements.any(has_outlived));
            let is_newer = |it: &LoadDisturbance| it.replaces != Replaced::NoPod && it.time.first < at;
            results.has_newer |= disturbances.iter().any(is_newer);
        }
        Fate::Vanished if let Some(replacement) = replacements.next() => {
            count(&mut results.wiped, Some(replacement));
            results.wiped_seconds = Some(results.wiped_seconds.map_or(seconds, |known| known.min(seconds)));
        }
        Fate::Lost if results.is_job => {
            let next = disturbances.iter().find(|it| at <= it.time.last && it.time.first - at <= JOB_REACH);
            count(&mut results.lost, nearest.or(next));
        }
        Fate::Lost if nearest.is_some() => count(&mut results.lost, nearest),
        Fate::Vanished | Fate::Lost => results.expired += 1,
        Fate::Alternating => count(&mut results.alternating, None),
        Fate::Delayed => count(&mut results.delayed, nearest),
        Fate::Listed(items) if nearest.is_none() => {
            (results.listed, results.usual_items) = (results.listed + 1, results.usual_items.max(items));
        }
        Fate::Listed(..=1) => {}
        Fate::Listed(items) => match results.copies.iter_mut().find(|(known, _)| *known == items) {
            Some((_, known)) => *known = known.clone().join(one(nearest)),
            None => results.copies.push((items, one(nearest))),
        },
    }
}

/// Returns whether a time that has ended lies between two others.
const fn within(time: TimeSpan, from: i64, until: i64) -> bool {
    from < time.first && time.last < until
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the results of one write in each second, with a stall from 100 to 120 and a restart from 200 to 230. The load ends at 260.
    fn judge(fates: impl Fn(i64, i64) -> Vec<Fate>) -> WriteResults {
        let all = [("faults/stall", 100, 120, Replaced::NoPod), ("restart", 200, 230, Replaced::AllPods)];
        let all = all.map(|(name, from, until, replaces)| LoadDisturbance {
            name: name.into(),
            time: [1_000 * from, 1_000 * until].into(),
            replaces,
        });
        let mut results = WriteResults::default();
        for written in 0..260 {
            let read = if written % 7 == 0 { 260 } else { (written + 60).min(260) };
            let audits = fates(written, read).into_iter().map(|fate| Audit { at: 1_000 * written, fate }).collect();
            add(&mut results, &WriteTick { acknowledged: 1, audits, ..WriteTick::default() }, 1_000 * read, &all);
        }
        results
    }

    fn name(writes: Option<&AffectedWrites>) -> Option<(u64, &str)> {
        Some((writes?.count, writes?.during.as_deref()?))
    }

    fn has_error(results: &WriteResults) -> bool {
        results.certain_losses().or(results.certain_wipe()).or(results.certain_alternation()).is_some()
            || results.duplicates().is_some()
    }

    #[test]
    fn writes_of_stall_are_lost_with_it() {
        let results = judge(|written, _| vec![if (99..115).contains(&written) { Fate::Lost } else { Fate::Kept }]);
        assert_eq!(name(results.certain_losses()), Some((16, "faults/stall")));
    }

    #[test]
    fn writes_in_memory_are_lost_with_their_pods() {
        let results =
            judge(|written, read| vec![if written < 215 && read > 215 { Fate::Vanished } else { Fate::Kept }]);
        assert_eq!(name(results.certain_wipe()).map(|(_, during)| during), Some("restart"));
    }

    #[test]
    fn expiry_of_any_length_is_no_loss() {
        for lifetime in 1..260 {
            let results =
                judge(|written, read| vec![if read - written > lifetime { Fate::Vanished } else { Fate::Kept }]);
            assert!(!has_error(&results), "{lifetime}: {results:?}");
        }
    }

    #[test]
    fn deletions_by_others_and_filtered_writes_are_no_loss() {
        let deleted =
            judge(|written, _| vec![if written > 170 && written % 10 == 0 { Fate::Vanished } else { Fate::Kept }]);
        let filtered = judge(|written, _| vec![if written % 10 == 0 { Fate::Lost } else { Fate::Kept }]);
        assert!(!has_error(&deleted) && !has_error(&filtered));
    }

    #[test]
    fn only_more_items_than_without_fault_are_duplicates() {
        let with_items = |usual: u8, in_stall: u8| {
            judge(|written, _| vec![Fate::Listed(if written == 105 { in_stall } else { usual })])
        };
        assert_eq!(name(with_items(1, 2).duplicates().as_ref()), Some((1, "faults/stall")));
        assert_eq!(name(with_items(2, 4).duplicates().as_ref()), Some((1, "faults/stall")));
        assert_eq!(with_items(2, 2).duplicates(), None);
    }
}
