//! Life of one write: it is sent, read at once, read again when it is old or the load ends, and deleted.

use std::{
    collections::BTreeSet,
    rc::Rc,
    time::{Duration, Instant},
};

use http::StatusCode;
use tokio::time::{sleep, timeout};

use super::{
    Writer,
    api::{Reading, Sent},
};
use soak_analysis::writes::{Audit, Fate, IdSource};

/// Maximum number of items of one write that are counted and deleted.
pub(super) const MAX_COPIES: usize = 8;
/// Number of reads that must miss an item. Each can reach another pod.
const MISSES: u32 = 6;
/// Shortest and longest time between two tries.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// Share of the usual age from which a write that no read has found counts as missing.
const MISSING_PART: u32 = 4;
/// Multiple of that age at which such a write is given up before the load ends.
const MAX_AGES: u32 = 10;
/// Some of the first writes stay until the load ends. They show whether the service deletes old items by itself.
const CONTROL_INTERVAL: u32 = 7;
const MAX_CONTROL: u32 = 350;
/// Number of times that a deletion is tried.
const DELETIONS: u32 = 30;

impl Writer {
    /// Follows a write, which is sent first unless it was `sent` already.
    pub(super) async fn follow(self: Rc<Self>, number: u32, sent: Option<Sent>) {
        self.shared.open.update(|open| open + 1);
        self.listed.borrow_mut().insert(number, Vec::new());
        let sent = match sent {
            Some(sent) => sent,
            None => self.api.create(number, &self.shared.tokens).await,
        };
        let (token, reply) = (self.shared.tokens.get(number), sent.acknowledgment());
        let id = reply.and_then(|reply| self.ids.read(&token, reply.location.as_deref(), &reply.json()));
        let (is_acknowledged, is_promised) =
            (reply.is_some(), reply.is_some_and(|reply| reply.status != StatusCode::ACCEPTED));
        let sent = Sent { reply: None, ..sent };
        let fate = match &id {
            Some(id) if self.api.has_jobs() => self.await_job(&sent, id).await,
            Some(id) => self.audit(&sent, id, is_promised).await,
            None => {
                self.grow_old(&sent).await;
                None
            }
        };
        let items = self.listed.borrow_mut().remove(&number).unwrap_or_default();
        let listed = u8::try_from(items.len()).ok().filter(|count| *count > 0).map(Fate::Listed);
        fate.into_iter().chain(listed).for_each(|fate| self.report(&sent, fate));
        // A write that has failed can be stored too.
        let unacknowledged = (!is_acknowledged && self.ids == IdSource::Token).then_some(token);
        let others: BTreeSet<String> = items.into_iter().filter_map(|item| item.id).chain(unacknowledged).collect();
        for other in others.iter().filter(|other| Some(*other) != id.as_ref()) {
            self.delete(other, number).await;
        }
        let is_gone = match (&id, fate) {
            (_, Some(Fate::Lost) | None) if self.api.has_jobs() => false,
            (_, Some(Fate::Lost | Fate::Vanished)) => true,
            (Some(id), _) => self.delete(id, number).await,
            (None, _) => false,
        };
        self.api.report(|tick| tick.removed += u32::from(is_gone));
        self.shared.open.update(|open| open - 1);
    }

    fn report(&self, sent: &Sent, fate: Fate) {
        self.api.report(|tick| tick.audits.push(Audit { at: sent.at, fate }));
    }

    /// Returns what has become of an acknowledged write, or `None` if the load ends too early to tell.
    async fn audit(&self, sent: &Sent, id: &str, is_promised: bool) -> Option<Fate> {
        let first = self.read(id, sent.number).await;
        if !matches!(first, Reading::Found { .. }) {
            let was_found = self.await_item(sent, id).await;
            if !was_found? {
                return Some(Fate::Lost);
            }
            if first == Reading::Missing && is_promised {
                self.report(sent, Fate::Delayed);
            }
        }
        self.grow_old(sent).await;
        let (mut misses, mut pause) = (0, MIN_PAUSE);
        while misses < MISSES {
            match self.read(id, sent.number).await {
                Reading::Found { .. } if misses > 0 && sent.since.elapsed() >= self.shared.settings.audit_age => {
                    return Some(Fate::Alternating);
                }
                Reading::Found { .. } => return Some(Fate::Kept),
                Reading::Missing => misses += 1,
                Reading::Unknown => self.back_off(&mut pause).await,
            }
        }
        Some(Fate::Vanished)
    }

    /// Returns whether an acknowledged job finishes, or `None` if the load ends too early to tell.
    async fn await_job(&self, sent: &Sent, id: &str) -> Option<Fate> {
        self.backlog.borrow_mut().add(sent.number, Instant::now());
        if !self.await_item(sent, id).await? {
            return self.backlog.borrow_mut().give_up(sent.number).then_some(Fate::Lost);
        }
        self.backlog.borrow_mut().finish(sent.number, Instant::now());
        self.api.report(|tick| tick.finished_job = tick.finished_job.max(Some(sent.at)));
        Some(Fate::Kept)
    }

    /// Reads a write until it appears. Returns `false` if it is lost, and `None` if the load ends too early to tell.
    async fn await_item(&self, sent: &Sent, id: &str) -> Option<bool> {
        let age = self.shared.settings.audit_age;
        let (mut misses, mut pause, mut is_counted) = (0, MIN_PAUSE, false);
        let was_found = loop {
            self.back_off(&mut pause).await;
            let reading = self.read(id, sent.number).await;
            let (elapsed, is_missing) = (sent.since.elapsed(), reading == Reading::Missing);
            misses += u32::from(is_missing);
            let is_overdue = is_missing && misses >= MISSES && elapsed >= age / MISSING_PART;
            match reading {
                Reading::Found { .. } => break Some(true),
                _ if is_overdue && (self.finish.initialized() || elapsed >= age * MAX_AGES) => {
                    break (elapsed >= age).then_some(false);
                }
                Reading::Missing if elapsed >= age / MISSING_PART && !is_counted => {
                    is_counted = true;
                    self.count_missing(1);
                }
                Reading::Missing | Reading::Unknown => {}
            }
        };
        self.count_missing(-i32::from(is_counted));
        was_found
    }

    fn count_missing(&self, change: i32) {
        self.missing.update(|count| count.saturating_add_signed(change));
        self.api.report(|tick| tick.missing = Some(self.missing.get()));
    }

    /// Waits until a write is old enough for its last read, or the load has ended.
    async fn grow_old(&self, sent: &Sent) {
        let is_control = sent.number < MAX_CONTROL && sent.number.is_multiple_of(CONTROL_INTERVAL);
        let age = if is_control { Duration::MAX } else { self.shared.settings.audit_age };
        _ = timeout(age.saturating_sub(sent.since.elapsed()), self.finish.wait()).await;
    }

    /// Waits before the next try, each time twice as long. Little time is left after the end of the load.
    async fn back_off(&self, pause: &mut Duration) {
        if timeout(*pause, self.finish.wait()).await.is_ok() {
            sleep((*pause).min(MAX_PAUSE / 10)).await;
        }
        *pause = (2 * *pause).min(MAX_PAUSE);
    }

    async fn read(&self, id: &str, number: u32) -> Reading {
        let _permit = self.shared.requests.acquire().await;
        self.api.read(id, number, &self.shared.tokens).await
    }

    /// Deletes an item right after a read has shown the token of a write in it. Returns whether it is gone.
    async fn delete(&self, id: &str, number: u32) -> bool {
        let (mut misses, mut pause) = (0, MIN_PAUSE);
        for _ in (0..DELETIONS).take_while(|_| self.api.write.deletes) {
            let permit = self.shared.requests.acquire().await;
            match self.api.read(id, number, &self.shared.tokens).await {
                Reading::Found { is_alone: true } => match self.api.delete(id).await {
                    Some(status) if status.is_success() => return true,
                    Some(status) if !is_temporary(status) => return false,
                    _ => {}
                },
                Reading::Found { is_alone: false } => return false,
                Reading::Missing if misses == 1 => return true,
                Reading::Missing => misses += 1,
                Reading::Unknown => {}
            }
            drop(permit);
            self.back_off(&mut pause).await;
        }
        false
    }
}

fn is_temporary(status: StatusCode) -> bool {
    status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED
}
