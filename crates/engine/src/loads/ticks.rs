//! Adds the ticks of workers to the results of their load.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};

use super::{Decision, content, course, health, impact};
use crate::signals;
use soak_analysis::load::{End, OTHER, Point, Tally, Tick, Totals, cause, path_of};
use soak_api::checkpoint::{PhaseStatus, Worker};
use soak_plan::{Observations, WorkerState};

/// Interval in which ticks are counted. Each time costs a status write.
const UPDATE_INTERVAL: TimeDelta = TimeDelta::seconds(5);
/// The same while the run waits for the load to become ready.
const START_INTERVAL: TimeDelta = TimeDelta::seconds(1);
/// Interval in which the engine looks for a tick that it needs. Single ticks cause no reconcile, so that their cost stays low.
const POLL_INTERVAL: TimeDelta = TimeDelta::milliseconds(200);
/// Maximum time for which a record or a condition waits for a worker. Later ticks count for the next cycle.
const WAIT_TIMEOUT: TimeDelta = TimeDelta::seconds(10);
/// Time that the current figures of a load cover, in milliseconds.
pub(super) const RECENT: i64 = 10_000;

/// Returns the ticks of a worker that the status has not counted.
pub(super) fn fresh<'a>(worker: &Worker, observations: &'a Observations) -> &'a [Arc<Tick>] {
    let ticks = observations.workers.get(&worker.number).map_or(&[][..], |it| &it.ticks);
    &ticks[ticks.partition_point(|tick| tick.number <= worker.last_tick)..]
}

impl Decision<'_, '_> {
    /// Counts the fresh ticks if they are due, or if they complete the results until `awaited`. Returns the end of the last one.
    pub(super) fn count_ticks(&mut self, awaited: Option<DateTime<Utc>>) -> Option<i64> {
        if signals::are_pending(self.context) {
            return None;
        }
        let awaited = awaited.filter(|at| Some(*at) > self.activation.complete_until);
        let is_complete = awaited.is_some_and(|at| self.has_reported(at));
        if is_complete {
            self.activation.complete_until = awaited;
        }
        let observations = self.context.observations;
        let slots = self.activation.slots.iter().enumerate();
        let workers = slots.filter_map(|(index, slot)| Some((index, slot.worker.as_ref()?)));
        let mut ticks: Vec<(usize, &Arc<Tick>)> = workers
            .flat_map(|(index, worker)| fresh(worker, observations).iter().map(move |tick| (index, tick)))
            .collect();
        let is_due = is_complete || self.has_urgent_ticks() || self.next_update() <= self.context.now;
        if !is_due {
            ticks.clear();
        }
        ticks.sort_by_key(|(_, tick)| tick.until);
        for (index, tick) in &ticks {
            self.activation.updated_at = self.context.now;
            self.add_tick(*index, tick);
        }
        if self.activation.workers().any(|worker| worker.last_tick > 0) {
            self.context.wake(self.next_update().max(self.context.now + START_INTERVAL));
        }
        ticks.last().map(|(_, tick)| tick.until)
    }

    fn next_update(&self) -> DateTime<Utc> {
        let soon = (self.context.now + UPDATE_INTERVAL).timestamp_millis();
        let is_starting = !self.activation.is_ready && self.activation.warm_until < Some(soon);
        self.activation.updated_at.min(self.context.now) + if is_starting { START_INTERVAL } else { UPDATE_INTERVAL }
    }

    /// Returns whether a worker has started or ended, or has many ticks.
    fn has_urgent_ticks(&self) -> bool {
        self.activation.workers().any(|worker| {
            let Some(last) = fresh(worker, self.context.observations).last() else { return false };
            let observation = &self.context.observations.workers[&worker.number];
            let has_ended = last.end.is_some() || matches!(observation.state, WorkerState::Ended(_));
            worker.last_tick == 0 || has_ended || observation.is_full
        })
    }

    /// Returns whether all workers have reported a time, or have had long enough to do so.
    fn has_reported(&mut self, at: DateTime<Utc>) -> bool {
        let observations = self.context.observations;
        let is_behind = self.activation.slots.iter().any(|slot| {
            let Some(worker) = slot.worker.as_ref().filter(|worker| worker.last_tick > 0) else { return false };
            let until = fresh(worker, observations).last().map(|tick| tick.until).or(slot.reported_until);
            until < Some(at.timestamp_millis())
        });
        // After a long downtime of the operator, the ticks come in several parts.
        let is_catching_up =
            self.activation.workers().any(|it| observations.workers.get(&it.number).is_some_and(|it| it.is_full));
        let deadline = self.context.resumed_at().map_or(at, |resumed| resumed.max(at)) + WAIT_TIMEOUT;
        let must_wait = is_behind && (self.context.now < deadline || is_catching_up);
        if must_wait {
            self.context.wake(self.context.now + POLL_INTERVAL);
        }
        !must_wait
    }

    fn add_tick(&mut self, index: usize, tick: &Arc<Tick>) {
        if let Some(user) = tick.needs_user {
            return self.change_user(index, user.get());
        }
        let tick = &self.judge_responses(tick);
        let slot = &mut self.activation.slots[index];
        let Some(worker) = &mut slot.worker else { return };
        let point = Point::from(&**tick);
        // The worker's totals include the ticks that its node has rotated away.
        let missed = |total: u64, counted: u64, current: u64| total.saturating_sub(counted).saturating_sub(current);
        let requests = missed(tick.totals.requests, worker.totals.requests, point.tally.requests);
        let failures = missed(tick.totals.failures, worker.totals.failures, point.tally.failures).min(requests);
        worker.last_tick = tick.number;
        worker.totals = tick.totals;
        worker.heard_at = self.context.now;
        let gap = slot.reported_until.replace(tick.until).map_or(0, |until| tick.from - until);
        self.activation.origin.get_or_insert(tick.from);
        let warm_up = self.plan.warm_up.as_chrono().num_milliseconds();
        let warm_until = *self.activation.warm_until.get_or_insert(tick.from + warm_up);

        self.load.timeline.add(&point);
        let is_excused = point.tally.failures > 0 && self.follows_signal(tick);
        if !is_excused {
            self.note_first_requests(tick);
            self.load.recent.add(&point);
            self.added.last_error = tick.error.clone().or(self.added.last_error.take());
            self.added.last_exception = tick.exception.clone().or(self.added.last_exception.take());
        }
        self.add_warnings(tick);
        self.add_writes(tick);
        if let Some(results) = &mut self.load.content {
            content::add(results, tick, self.faults, self.phases);
        }
        if warm_up > 0 && tick.from < warm_until {
            self.added.warm_up = self.added.warm_up.saturating_add(point.tally.requests).saturating_add(requests);
        } else if is_excused {
            self.added.excused.merge(Totals { requests: point.tally.requests, failures: point.tally.failures });
        } else {
            self.add_missing(gap);
            if requests > 0 {
                let causes = (failures > 0).then(|| (cause::OTHER.to_owned(), failures)).into_iter().collect();
                self.add_requests(OTHER, &Tally { requests, failures, causes, ..Tally::default() });
            }
            self.add_thresholds(tick);
            let is_in_fault = impact::overlap(self.faults, tick.from, tick.until) > 0;
            if let Some(health) = &mut self.load.health {
                let due = if self.plan.spec.script().is_some() { 0 } else { tick.started.saturating_add(tick.dropped) };
                let tally = Tally::sum(tick.requests.values());
                health::add(health, tick, &tally, due);
                if let Some(since) = impact::examined_since(self.faults) {
                    health.course = health.course.split_off(&since.div_euclid(1_000));
                    course::add(health, tick, &tally, due);
                } else {
                    health.course.clear();
                }
            }
            self.add_operations(tick, is_in_fault);
            match self.excuse_known_errors(tick) {
                Some(rest) => self.count(&rest, &Point::from(&*rest).tally, is_in_fault),
                None => self.count(tick, &point.tally, is_in_fault),
            }
        }
        self.load.recent.discard_until(tick.until - RECENT);
        match &tick.end {
            None => {}
            Some(End::Finished) => self.finish_slot(index),
            Some(End::Stopped) => self.remove_worker(index, "the pod was deleted or evicted"),
            Some(End::Failed(message)) => {
                self.finish_slot(index);
                self.fail(message);
            }
        }
    }

    /// Adds the requests that checks judge. `total` is their sum.
    fn count(&mut self, tick: &Arc<Tick>, total: &Tally, is_in_fault: bool) {
        self.add_results(tick);
        self.ticks.push(tick.clone());
        if is_in_fault {
            self.added.in_faults.merge(Totals { requests: total.requests, failures: total.failures });
        }
        self.add_failures_to_phase(tick, total.failures);
        impact::add(self.load, self.faults, tick, total);
    }

    /// Returns whether the signal of an inspector can have failed the requests of a tick.
    fn follows_signal(&self, tick: &Tick) -> bool {
        let time = |millis| DateTime::from_timestamp_millis(millis).unwrap_or_default();
        signals::find(self.signals, time(tick.from), time(tick.until)).is_some()
    }

    fn add_results(&mut self, tick: &Tick) {
        tick.requests.iter().for_each(|(name, tally)| self.add_requests(name, tally));
        self.added.failure_messages.merge(&tick.messages.map(|text| Tick::cut_name(text).to_owned()));
        let silent_from = tick.until.saturating_sub_unsigned(tick.unanswered);
        let unanswered = tick.unanswered.saturating_sub(impact::overlap(self.faults, silent_from, tick.until));
        let time =
            if tick.is_down { &mut self.added.missing_milliseconds } else { &mut self.added.reported_milliseconds };
        for (total, added) in [
            (time, tick.until.abs_diff(tick.from)),
            (&mut self.added.started, tick.started),
            (&mut self.added.dropped, tick.dropped),
            (&mut self.added.late, tick.late),
            (&mut self.added.resent, tick.resent),
            (&mut self.added.unanswered_milliseconds, unanswered),
        ] {
            *total = total.saturating_add(added);
        }
    }

    fn add_failures_to_phase(&mut self, tick: &Tick, failures: u64) {
        if failures > 0
            && let Some(phase) = find_failing_phase(self.phases, tick)
        {
            self.added.add_failures(phase, failures);
        }
    }

    fn add_requests(&mut self, name: &str, tally: &Tally) {
        let has_name = |name: &str| {
            name == OTHER || self.load.totals.requests.contains_key(name) || self.added.requests.contains_key(name)
        };
        let is_known = has_name(name);
        let without_method = path_of(name).filter(|path| has_name(path));
        let name = if is_known || self.free_names > 0 { name } else { without_method.unwrap_or(OTHER) };
        self.free_names = self.free_names.saturating_sub(usize::from(!is_known));
        self.added.requests.entry(name.to_owned()).or_default().merge(tally);
    }

    /// Counts a time in which a worker should have sent requests. A negative time comes from clocks that differ.
    pub(super) fn add_missing(&mut self, milliseconds: i64) {
        self.added.missing_milliseconds += milliseconds.max(0).unsigned_abs();
    }
}

/// Returns the name of the phase in which the first request of a tick has failed.
pub(crate) fn find_failing_phase<'a>(phases: &'a [PhaseStatus], tick: &Tick) -> Option<&'a str> {
    let at = tick.failing.map_or(tick.until, |span| span.first);
    Some(&phases.iter().rfind(|phase| phase.first_started_at.timestamp_millis() <= at)?.name)
}
