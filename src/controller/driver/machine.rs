//! The loop of a reconcile: observe, decide, write the status, perform the effects. It repeats while effects have immediate results.
//!
//! The status is stored before each effect that changes something, so that a crash loses no intent. Decisions without such an effect share
//! one write.

use std::time::{Duration, Instant};

use chrono::{DateTime, SubsecRound, Utc};
use kube::{Resource, api::ObjectMeta, core::object::HasStatus};

use super::{ControllerContext, ReconcileError, ReconcileFailures, api_error, is_conflict, queue::Action, write};
use crate::{controller::watched::Watched, telemetry::StatusWrite};
use soak_engine::Decision;
use soak_limits::clock;
use soak_plan::ObjectEvent;

/// Maximum number of decisions in one reconcile, so that other objects are reconciled as well.
const MAX_ROUNDS: usize = 64;
/// Maximum age of a stored intent when the operator acts on it. Another replica that becomes the leader gives up an intent without objects
/// after five seconds. A process that was suspended in the meantime must not act after that.
const INTENT_TTL: Duration = Duration::from_secs(3);

/// Status of the objects of a [`Machine`].
pub(crate) type Status<M> = <<M as Machine>::Kind as HasStatus>::Status;

/// An effect, by who performs it. The loop writes events and finalizers itself.
pub(crate) enum Sorted<E> {
    Event(ObjectEvent),
    /// Whether the object must have the finalizer.
    Finalizer(bool),
    Own(E),
}

/// The parts of one reconcile that depend on the kind of its object.
pub(crate) trait Machine: Send + Sync + Sized {
    type Kind: Watched;
    type Effect: Send;
    /// Interval of reconciles without an event. Lost watch events delay an object only for this time.
    const RESYNC_INTERVAL: Duration = Duration::from_mins(5);

    /// Returns the shared state, and the failures of the object.
    fn context(&self) -> (&ControllerContext, &ReconcileFailures);

    /// Returns the object with the status of the last decision.
    fn object(&self) -> &Self::Kind;

    fn object_mut(&mut self) -> &mut Self::Kind;

    /// Observes the cluster and asks the engine. Returns `None` if the object needs a new reconcile first.
    fn decide(&mut self) -> Option<Decision<Status<Self>, Self::Effect>>;

    fn sort(effect: Self::Effect) -> Sorted<Self::Effect>;

    /// Returns whether an effect only reads, so that it needs no stored intent. After a crash, the engine requests it again.
    fn is_read_only(&self, _effect: &Self::Effect) -> bool {
        false
    }

    /// Performs or starts the effects of a decision. Returns whether there are new observations.
    fn perform(
        &mut self,
        effects: Vec<Self::Effect>,
        decided_at: Instant,
    ) -> impl Future<Output = Result<bool, ReconcileError>> + Send;

    /// Replaces the stored status, unless the stored object has changed.
    fn replace_status(&self) -> impl Future<Output = kube::Result<ObjectMeta>> + Send {
        write::replace_status(&self.context().0.client, self.object(), self.object())
    }

    /// Records a successful write. The object was up to date at `sent_at`.
    fn record_write(&mut self, _sent_at: Instant) {}

    /// Records that the status of the object has replaced `before` on the API server.
    fn record_transition(&self, _before: &Status<Self>) {}

    /// Returns the time for which the first status can wait, because it is about to change again.
    fn first_write_delay(&self) -> Option<Duration> {
        None
    }

    /// Ends the reconcile. Returns the time until a task or a check is due, and whether the object has finished.
    fn finish(&self, decided_at: Instant) -> (Option<Duration>, bool);

    /// Removes the state of an object that no longer exists.
    fn forget(&self) {}
}

/// Returns the time for a decision. The status has times in milliseconds, and more precise ones would look like a change.
pub(crate) fn now() -> DateTime<Utc> {
    clock::now().trunc_subsecs(3)
}

/// Returns whether a write is so recent that no other replica can have given up its intents.
pub(crate) fn is_recent(written_at: Option<Instant>) -> bool {
    written_at.is_some_and(|at| at.elapsed() < INTENT_TTL)
}

/// Reconciles an object. Returns the time of its next reconcile.
pub(crate) async fn reconcile<M: Machine>(mut machine: M) -> Result<Action, ReconcileError> {
    // Status on the API server while it differs from that of the last decision, and the events that follow its write.
    let (mut stored, mut events) = (None::<Status<M>>, Vec::new());
    for _ in 0..MAX_ROUNDS {
        let decided_at = Instant::now();
        let Some(Decision { status, effects, wake_at }) = machine.decide() else { break };
        if machine.object().status() != Some(&status) && status != Status::<M>::default() {
            let before = machine.object_mut().status_mut().replace(status);
            stored.get_or_insert_with(|| before.unwrap_or_default());
        }
        let (mut finalizer, mut own) = (None, Vec::new());
        for effect in effects {
            match M::sort(effect) {
                Sorted::Event(event) => events.push(event),
                Sorted::Finalizer(present) => finalizer = finalizer.or(Some(present)),
                Sorted::Own(effect) => own.push(effect),
            }
        }
        if finalizer.is_some() || !own.iter().all(|effect| machine.is_read_only(effect)) {
            store(&mut machine, stored.take(), &mut events).await?;
        }
        if let Some(present) = finalizer
            && !set_finalizer(&mut machine, present).await?
        {
            machine.forget();
            return Ok(Action::AwaitChange);
        }
        if machine.perform(own, decided_at).await? || finalizer.is_some() {
            continue;
        }
        if let Some(delay) = machine.first_write_delay().filter(|_| stored == Some(Status::<M>::default())) {
            return Ok(Action::Requeue(delay));
        }
        store(&mut machine, stored, &mut events).await?;
        let (retry, has_finished) = machine.finish(decided_at);
        let next = wake_at.map(clock::until).into_iter().chain(retry).min();
        return Ok(match next {
            None if has_finished => Action::AwaitChange,
            next => Action::Requeue(next.map_or(M::RESYNC_INTERVAL, |next| next.min(M::RESYNC_INTERVAL))),
        });
    }
    store(&mut machine, stored, &mut events).await?;
    Ok(Action::Requeue(Duration::ZERO))
}

/// Writes the status if it has replaced `before`, and then records the events.
async fn store<M: Machine>(
    machine: &mut M,
    before: Option<Status<M>>,
    events: &mut Vec<ObjectEvent>,
) -> Result<(), ReconcileError> {
    if let Some(before) = before {
        write_status(machine).await?;
        machine.record_transition(&before);
    }
    for event in events.drain(..) {
        machine.context().0.events.record(machine.object().object_ref(&()), event);
    }
    Ok(())
}

/// Writes the status. If it is unchanged, the write makes sure that no other replica has changed the object.
pub(crate) async fn write_status<M: Machine>(machine: &mut M) -> Result<(), ReconcileError> {
    let sent_at = Instant::now();
    machine.context().1.start_write(sent_at);
    let written = machine.replace_status().await;
    machine.context().0.metrics.record_status_write(match &written {
        Ok(_) => StatusWrite::Ok,
        Err(error) if is_conflict(error) => StatusWrite::Conflict,
        Err(_) => StatusWrite::Error,
    });
    record_write(machine, written.map_err(api_error)?, sent_at);
    Ok(())
}

/// Adds or removes the finalizer. Returns whether the operator still has to handle the object.
async fn set_finalizer<M: Machine>(machine: &mut M, present: bool) -> Result<bool, ReconcileError> {
    let (sent_at, (ctx, failures)) = (Instant::now(), machine.context());
    failures.start_write(sent_at);
    match write::set_finalizer(&ctx.client, machine.object(), present).await {
        Ok(metadata) => record_write(machine, metadata, sent_at),
        // A deleted object has no finalizer left to remove.
        Err(kube::Error::Api(status)) if status.code == 404 && !present => return Ok(false),
        Err(error) => return Err(api_error(error)),
    }
    Ok(present || machine.object().meta().deletion_timestamp.is_none())
}

/// Stores the new metadata. The rest of the object is up to date, because any other change would have caused a conflict.
fn record_write<M: Machine>(machine: &mut M, metadata: ObjectMeta, sent_at: Instant) {
    *machine.object_mut().meta_mut() = metadata;
    machine.record_write(sent_at);
    machine.context().1.clear();
}
