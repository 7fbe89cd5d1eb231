//! Jobs that wait in the queue of the service. The load keeps them few, so that a slow queue worker doesn't fall behind.

use std::{
    collections::{BTreeSet, VecDeque},
    time::{Duration, Instant},
};

/// Number of jobs that may always wait.
const MIN_WAITING: usize = 3;
/// Part of the age of a lost write in which a queue worker must be able to finish the waiting jobs.
const WORK_PART: u32 = 6;
/// Part of that age after which another job is sent in any case, because the waiting ones can be lost.
const SILENCE_PART: u32 = 3;

#[derive(Default)]
pub(super) struct Backlog {
    /// Numbers of the unfinished jobs that no later one has overtaken.
    waiting: BTreeSet<u32>,
    /// Times at which the latest jobs have finished, and at which the latest one was sent.
    finishes: VecDeque<Instant>,
    sent_at: Option<Instant>,
}

impl Backlog {
    /// Returns whether another job may be sent. `age` is that from which a write is lost.
    pub fn has_room(&mut self, now: Instant, age: Duration) -> bool {
        self.finishes.retain(|at| now - *at <= age / WORK_PART);
        self.waiting.len() < self.finishes.len().max(MIN_WAITING)
            || self.sent_at.is_none_or(|at| now - at >= age / SILENCE_PART)
    }

    pub fn add(&mut self, number: u32, now: Instant) {
        self.waiting.insert(number);
        self.sent_at = Some(now);
    }

    pub fn finish(&mut self, number: u32, now: Instant) {
        self.waiting.retain(|waiting| *waiting > number);
        self.finishes.push_back(now);
    }

    /// Removes an unfinished job. Returns whether a later one has finished, so that it doesn't just wait for its turn.
    pub fn give_up(&mut self, number: u32) -> bool {
        !self.waiting.remove(&number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many jobs are sent in ten minutes, and the longest queue, for a worker that needs some tenths of a second for each.
    fn simulate(tenths: u64) -> (u32, usize) {
        let (start, mut backlog, mut queue) = (Instant::now(), Backlog::default(), VecDeque::new());
        let (mut sent, mut longest) = (0, 0);
        for tick in 1..6_000 {
            let now = start + Duration::from_millis(100 * tick);
            if tick % 3 == 0 && backlog.has_room(now, Duration::from_mins(1)) {
                backlog.add(sent, now);
                queue.push_back(sent);
                sent += 1;
            }
            if tick % tenths == 0
                && let Some(number) = queue.pop_front()
            {
                backlog.finish(number, now);
            }
            longest = longest.max(queue.len());
        }
        (sent, longest)
    }

    #[test]
    fn rate_of_jobs_follows_worker() {
        assert_eq!(simulate(1), (1_999, 0));
        assert!(simulate(10).1 <= 11 && simulate(100).1 <= 3);
        assert_eq!(simulate(u64::MAX).0, 32);
    }

    #[test]
    fn job_is_lost_only_if_later_one_has_finished() {
        let (mut backlog, now) = (Backlog::default(), Instant::now());
        (0..3).for_each(|number| backlog.add(number, now));
        backlog.finish(1, now);
        assert!(backlog.give_up(0) && !backlog.give_up(2));
    }
}
