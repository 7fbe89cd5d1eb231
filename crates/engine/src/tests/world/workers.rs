//! Simulated workers of loads. Each one sends requests with the name `home`, and reports them every second.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};

use super::World;
use soak_analysis::load::{End, Tally, Tick, cause};
use soak_api::checkpoint::{Activation, LoadStatus};
use soak_plan::{WorkerObservation, WorkerState};

/// Number of requests that a worker sends per second.
pub const RATE: u64 = 10;
/// Maximum number of ticks that the operator reads ahead.
const BUFFER: u64 = 60;

/// Pod of a worker.
#[derive(Clone, Debug)]
pub struct Worker {
    started_at: DateTime<Utc>,
    /// Time of the last tick, and what it says. A worker on a lost node says nothing.
    pub end: Option<(DateTime<Utc>, Option<End>)>,
    /// Message with which the script fails when it is stopped.
    pub failure_at_stop: Option<&'static str>,
    /// State of the pod, as the operator observes it.
    pub state: WorkerState,
    /// Whether the operator reads the log.
    pub(super) is_followed: bool,
    is_stopping: bool,
}

impl Worker {
    fn ticks_until(&self, now: DateTime<Utc>) -> u64 {
        let until = self.end.as_ref().map_or(now, |(end, _)| now.min(*end));
        (until - self.started_at).num_seconds().unsigned_abs()
    }

    /// Returns the time of the first or the last tick. The others cause no reconcile.
    pub(super) fn next_event_time(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let times = [self.started_at + TimeDelta::seconds(1)].into_iter().chain(self.end.as_ref().map(|(at, _)| *at));
        times.filter(|at| *at > now).min()
    }
}

impl World {
    /// Returns the number of requests that the system under test has received.
    pub fn sent_requests(&self) -> u64 {
        self.workers.values().map(|worker| RATE * worker.ticks_until(self.now)).sum()
    }

    /// Returns the number of workers that send requests.
    pub fn sending_workers(&self) -> usize {
        self.workers.values().filter(|worker| worker.end.as_ref().is_none_or(|(at, _)| *at > self.now)).count()
    }

    pub(super) fn run_worker(&mut self, number: u32) {
        let status = self.status();
        let has_worker = |load: &&LoadStatus| {
            load.activation.iter().flat_map(Activation::workers).any(|worker| worker.number == number)
        };
        let load = status.loads.iter().find(has_worker).expect("the status is stored before a worker starts");
        let duration = self.plan().loads.iter().find(|plan| plan.name == load.name).unwrap().duration;
        let end = duration.map(|duration| (self.now + duration.as_chrono(), Some(End::Finished)));
        let new = Worker {
            started_at: self.now,
            end,
            failure_at_stop: None,
            state: WorkerState::Running,
            is_followed: true,
            is_stopping: false,
        };
        self.workers.entry(number).or_insert(new).is_followed = true;
    }

    pub(super) fn stop_worker(&mut self, number: u32) -> bool {
        let (now, worker) = (self.now, self.workers.get_mut(&number).unwrap());
        if worker.end.as_ref().is_none_or(|(at, _)| *at > now) {
            let last_tick = i64::try_from(worker.ticks_until(now) + self.ticks_after_stop).unwrap();
            let end = worker.failure_at_stop.map_or(End::Stopped, |message| End::Failed(message.into()));
            worker.end = Some((worker.started_at + TimeDelta::seconds(last_tick), Some(end)));
        }
        !std::mem::replace(&mut worker.is_stopping, true)
    }

    pub(super) fn observe_workers(&self) -> BTreeMap<u32, WorkerObservation> {
        let observe = |stored: &soak_api::checkpoint::Worker| {
            let worker = self.workers.get(&stored.number).filter(|worker| worker.is_followed)?;
            let (printed, limit) = (worker.ticks_until(self.now), stored.last_tick + BUFFER);
            let ticks = (stored.last_tick + 1..=printed.min(limit)).map(|it| Arc::new(self.tick(worker, it))).collect();
            let (is_full, is_stopping) = (printed >= limit, worker.is_stopping);
            Some((stored.number, WorkerObservation { state: worker.state.clone(), ticks, is_full, is_stopping }))
        };
        self.run.status.iter().flat_map(soak_api::RunState::workers).filter_map(observe).collect()
    }

    fn tick(&self, worker: &Worker, number: u64) -> Tick {
        let until = worker.started_at + TimeDelta::seconds(number.try_into().unwrap());
        let from = until - TimeDelta::seconds(1);
        let fails = self.downtime.as_ref().is_some_and(|downtime| downtime.contains(&from));
        let mut tally = Tally::default();
        for request in 1..=RATE {
            tally.record(
                Duration::from_millis((self.latency)(number, request)),
                fails.then_some(cause::CONNECTION_REFUSED),
            );
        }
        let end = worker.end.clone().filter(|(at, _)| *at <= until).and_then(|(_, end)| end);
        let (from, until) = (from.timestamp_millis(), until.timestamp_millis());
        let mut tick = Tick {
            number,
            from,
            until,
            requests: [("home".to_owned(), tally)].into(),
            totals: [RATE * number, 0].into(),
            started: RATE,
            failing: fails.then_some([from, until].into()),
            error: fails.then(|| "connection refused".into()),
            end,
            ..Tick::default()
        };
        (self.edit_tick)(&mut tick);
        tick
    }
}
