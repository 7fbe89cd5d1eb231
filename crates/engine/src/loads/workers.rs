//! Starts, replaces and stops the workers of a load.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Decision, Demand, ticks::fresh};
use crate::backoff;
use soak_analysis::load::Totals;
use soak_api::{
    Reason,
    checkpoint::{Failure, Worker},
    names::event,
    text,
};
use soak_plan::{Effect, ObjectEventType, WorkerState, protocol::observations::CATCH_UP_TIME};

/// Time without a tick after which a worker is lost. Kubernetes takes minutes to notice a lost node.
const SILENCE_TIMEOUT: TimeDelta = TimeDelta::seconds(30);
/// Time that a worker has to stop. It is twice the grace period of its pod.
const STOP_TIMEOUT: TimeDelta = TimeDelta::minutes(1);
/// Number of ticks after which the loss of a worker is not a crash loop.
const STABLE_TICKS: u64 = 60;

impl Decision<'_, '_> {
    /// Returns whether a deadline has passed, and the operator has had time to catch up after a restart or an outage.
    pub(super) fn is_overdue(&mut self, deadline: DateTime<Utc>) -> bool {
        let resumed_at = self.context.resumed_at().filter(|at| *at > self.activation.requested_at);
        self.context.has_reached(resumed_at.map_or(deadline, |at| deadline.max(at + CATCH_UP_TIME * 3)))
    }

    /// Removes the workers that have ended without a last tick, or that no longer report.
    pub(super) fn check_workers(&mut self) {
        let observations = self.context.observations;
        self.activation.message.clear();
        for index in 0..self.activation.slots.len() {
            let Some(worker) = self.activation.slots[index].worker.clone() else { continue };
            let state = observations.workers.get(&worker.number).map_or(&WorkerState::Unknown, |it| &it.state);
            let has_ticks = !fresh(&worker, observations).is_empty();
            if let WorkerState::Pending(Failure { message, .. }) | WorkerState::Unreadable(Failure { message, .. }) =
                state
                && !message.is_empty()
            {
                self.activation.message = text::cut(&format!("worker {index}: {message}"), text::MESSAGE);
            }
            match (state, worker.stop_requested_at) {
                (WorkerState::Ended(failure), None) if !self.load.has_worked && self.activation.failure.is_none() => {
                    let message = text::cut(&format!("worker {index}: {}", failure.message), text::MESSAGE);
                    self.activation.failure = Some(Failure { message, ..failure.clone() });
                    self.finish_slot(index);
                }
                (WorkerState::Ended(failure), _) => self.remove_worker(index, &failure.message),
                // A pod that has not started has no results.
                (WorkerState::Pending(_), Some(_)) => self.remove_worker(index, ""),
                (_, Some(at)) if self.is_overdue(at + STOP_TIMEOUT) => self.remove_worker(index, ""),
                (_, None)
                    if !has_ticks && worker.last_tick > 0 && self.is_overdue(worker.heard_at + SILENCE_TIMEOUT) =>
                {
                    self.remove_worker(index, "it has not reported for 30s; its node may be lost");
                }
                // The scheduler can give the replacement to the lost node, which still counts as ready.
                (WorkerState::Pending(failure), None)
                    if failure.reason == Reason::NodeLost && self.is_overdue(worker.heard_at + SILENCE_TIMEOUT) =>
                {
                    self.remove_worker(index, &failure.message);
                }
                // Before the load is ready, the same timeout fails it.
                (_, None)
                    if !has_ticks
                        && worker.last_tick == 0
                        && self.activation.is_ready
                        && self.is_overdue(worker.heard_at + self.step.pending_timeout.as_chrono()) =>
                {
                    self.remove_worker(index, &format!("it has not started within {}", self.step.pending_timeout));
                }
                _ => {}
            }
        }
    }

    /// Removes a worker that has done its work.
    pub(super) fn finish_slot(&mut self, index: usize) {
        let slot = &mut self.activation.slots[index];
        (slot.worker, slot.reported_until, slot.is_done) = (None, None, true);
    }

    /// Removes a worker. Unless the operator has stopped it, it is lost for this cause, and is replaced.
    pub(super) fn remove_worker(&mut self, index: usize, cause: &str) {
        let (slot, now) = (&mut self.activation.slots[index], self.context.now);
        let Some(worker) = slot.worker.take() else { return };
        if let Some(stopped_at) = worker.stop_requested_at {
            let until = slot.reported_until.take();
            return self.add_missing(until.map_or(0, |until| stopped_at.timestamp_millis() - until));
        }
        slot.losses = if worker.last_tick < STABLE_TICKS { slot.losses + 1 } else { 1 };
        slot.retry_at = (slot.losses > 1).then(|| now + backoff(TimeDelta::seconds(1), slot.losses - 1));
        self.added.lost_workers += 1;
        let cause = text::cut(cause, text::MESSAGE);
        let message = format!("Replacing worker {index} of load {}: {cause}", self.plan.name);
        self.context.emit_event(ObjectEventType::Warning, event::WORKER_LOST, message);
        self.load.last_loss = Some(cause);
    }

    /// Ends the load as failed.
    pub(super) fn fail(&mut self, message: &str) {
        let failure = Failure { reason: Reason::LoadFailed, message: message.into(), ..Failure::default() };
        self.activation.failure.get_or_insert(failure);
    }

    /// Continues a load after a suspension, where its stages and its duration were.
    pub(super) fn resume(&mut self) {
        let Some(paused_at) = self.activation.paused_at.take() else { return };
        self.activation
            .origin
            .iter_mut()
            .for_each(|origin| *origin += (self.context.now - paused_at).num_milliseconds());
        (self.activation.requested_at, self.activation.was_paused) = (self.context.now, true);
        self.activation.warm_until = None;
    }

    /// Starts or stops workers. `started` is the number of workers that the run has started.
    pub(super) fn meet(&mut self, demand: Demand, started: &mut u32) {
        let (now, sends) = (self.context.now, demand == Demand::Send && self.activation.failure.is_none());
        if demand == Demand::Pause {
            self.activation.paused_at.get_or_insert(now);
            self.activation.is_ready = false;
        }
        for index in 0..self.activation.slots.len() {
            let slot = &mut self.activation.slots[index];
            if sends
                && slot.worker.is_none()
                && !slot.is_done
                && slot.retry_at.is_none_or(|at| self.context.has_reached(at))
            {
                *started += 1;
                let worker = Worker {
                    number: *started,
                    heard_at: now,
                    last_tick: 0,
                    totals: Totals::default(),
                    stop_requested_at: None,
                };
                (slot.worker, slot.retry_at) = (Some(worker), None);
            }
            let Some(worker) = &mut slot.worker else {
                let until = slot.reported_until.take_if(|_| !sends);
                self.add_missing(until.map_or(0, |until| now.timestamp_millis() - until));
                continue;
            };
            if !sends {
                worker.stop_requested_at.get_or_insert(now);
            }
            let observation = self.context.observations.workers.get(&worker.number);
            if observation.is_none() {
                self.context.request(Effect::RunWorker(worker.number));
            }
            if worker.stop_requested_at.is_some() && !observation.is_some_and(|it| it.is_stopping) {
                self.context.request(Effect::StopWorker(worker.number));
            }
        }
    }
}
