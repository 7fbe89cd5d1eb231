//! Follows the signals of inspectors until their effect is known.

use std::sync::Arc;

use chrono::{DateTime, SubsecRound, Utc};
use parking_lot::Mutex;

use crate::ephemeral::Target;
use soak_api::{
    checkpoint::{Inspection, SentSignal, SignalOutcome},
    text,
};
use soak_helper::ephemeral::inspect::SignalState;

/// Maximum number of signals of a run. The target can write to the log of its inspector too.
const MAX_SIGNALS: usize = 32;
/// Maximum length of the name of a signal in bytes.
const MAX_NAME_BYTES: usize = 16;

/// Signals that have opened nothing so far. All monitors of a run share them.
#[derive(Clone, Default)]
pub struct Signals(Arc<Mutex<Vec<SentSignal>>>);

impl Signals {
    /// Continues with the signals in the status of a run.
    pub fn new(stored: &[SentSignal]) -> Self {
        Self(Arc::new(Mutex::new(stored.to_vec())))
    }

    /// Returns all signals, oldest first.
    pub fn all(&self) -> Vec<SentSignal> {
        self.0.lock().clone()
    }

    /// Returns a signal to a container with an image. A failed one comes before a pending one.
    pub(super) fn find(&self, image: &str) -> Option<SentSignal> {
        let all = self.0.lock();
        all.iter().filter(|it| it.image == image).min_by_key(|it| it.outcome == SignalOutcome::Pending).cloned()
    }

    /// Adds a line of an inspector. Its log can be read more than once.
    pub(super) fn report(&self, inspection: &Inspection, name: &str, sent_at: DateTime<Utc>, state: SignalState) {
        let mut all = self.0.lock();
        let known = all.iter().position(|it| it.inspection == inspection.id && it.sent_at == sent_at);
        let outcome = match state {
            SignalState::Announced => SignalOutcome::Pending,
            SignalState::Unanswered => SignalOutcome::Unanswered,
            SignalState::Harmless => {
                known.map(|index| all.remove(index));
                return;
            }
        };
        match known {
            Some(index) if all[index].outcome == SignalOutcome::Pending => all[index].outcome = outcome,
            None if all.len() < MAX_SIGNALS => all.push(SentSignal {
                name: text::cut(&text::printable(name), MAX_NAME_BYTES),
                pod: inspection.pod.clone(),
                inspection: inspection.id.clone(),
                image: inspection.image.clone(),
                restarts: inspection.restarts,
                sent_at,
                outcome,
            }),
            _ => {}
        }
    }

    /// Replaces the outcome of each signal, or drops it if `decide` returns `None`. Returns whether one has changed.
    pub(super) fn update(&self, decide: impl Fn(&SentSignal) -> Option<SignalOutcome>) -> bool {
        let mut has_changed = false;
        self.0.lock().retain_mut(|signal| {
            let outcome = decide(signal);
            has_changed |= outcome != Some(signal.outcome);
            signal.outcome = outcome.unwrap_or(signal.outcome);
            outcome.is_some()
        });
        has_changed
    }
}

/// Returns the outcome of a signal from the state of its container, which is `None` after the deletion of the pod.
///
/// Returns `None` if the container has ended for another reason before the signal had an effect.
pub(super) fn outcome(signal: &SentSignal, target: Option<&Target<'_>>, now: DateTime<Utc>) -> Option<SignalOutcome> {
    let back = SignalOutcome::Exited { back_at: Some(now.trunc_subsecs(3)) };
    let Some(target) = target else {
        return match signal.outcome {
            SignalOutcome::Pending => None,
            SignalOutcome::Exited { back_at: None } => Some(back),
            settled => Some(settled),
        };
    };
    let deadline = signal.sent_at + SentSignal::EXIT_TIME;
    match (signal.outcome, target.end_after(signal.restarts)) {
        (SignalOutcome::Exited { back_at: None }, _) if target.restarts() > signal.restarts && target.is_ready() => {
            Some(back)
        }
        (SignalOutcome::Exited { .. }, _) => Some(signal.outcome),
        (SignalOutcome::Pending, Some(end)) if end.is_out_of_memory => None,
        (SignalOutcome::Pending, Some(_)) => Some(SignalOutcome::Exited { back_at: None }),
        (SignalOutcome::Pending, None) if now < deadline => Some(SignalOutcome::Pending),
        (_, Some(end)) if !end.is_out_of_memory && end.at.is_some_and(|at| at <= deadline) => {
            Some(SignalOutcome::Exited { back_at: None })
        }
        _ => Some(SignalOutcome::Unanswered),
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use serde_json::{Value, json};

    use super::*;
    use SignalOutcome::{Exited, Pending, Unanswered};

    fn at(seconds: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    fn next(before: SignalOutcome, status: Option<Value>, seconds: i64) -> Option<SignalOutcome> {
        let signals = Signals::default();
        signals.report(&Inspection::default(), "SIGUSR1", at(0), SignalState::Announced);
        let signal = SentSignal { outcome: before, ..signals.all().remove(0) };
        let pod = status.map(|mut status| {
            status["name"] = "shop".into();
            let spec = json!({"containers": [{"name": "shop"}]});
            serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": {"containerStatuses": [status]}}))
                .unwrap()
        });
        outcome(&signal, pod.as_ref().and_then(|pod| Target::find(pod, None)).as_ref(), at(seconds))
    }

    fn restarted(reason: &str, seconds: i64, is_ready: bool) -> Value {
        let last = json!({"terminated": {"reason": reason, "finishedAt": at(seconds)}});
        json!({"restartCount": 1, "ready": is_ready, "state": {"running": {}}, "lastState": last})
    }

    #[test]
    fn only_exit_soon_after_signal_is_its_effect() {
        let exited = Some(Exited { back_at: None });
        assert_eq!(next(Pending, Some(json!({"state": {"running": {}}})), 5), Some(Pending));
        assert_eq!(next(Pending, Some(restarted("Completed", 1, false)), 5), exited);
        assert_eq!(next(Unanswered, Some(restarted("Completed", 30, false)), 35), exited);
        assert_eq!(next(Unanswered, Some(restarted("Error", 300, false)), 305), Some(Unanswered));
        assert_eq!(next(Pending, Some(restarted("OOMKilled", 1, false)), 5), None);
        assert_eq!(next(Pending, None, 5), None);
    }

    #[test]
    fn effect_ends_when_container_is_ready_again() {
        let exited = Exited { back_at: None };
        assert_eq!(next(exited, Some(restarted("Completed", 1, false)), 5), Some(exited));
        assert_eq!(next(exited, Some(restarted("Completed", 1, true)), 9), Some(Exited { back_at: Some(at(9)) }));
    }

    #[test]
    fn log_that_is_read_again_changes_nothing() {
        let signals = Signals::default();
        let report = |seconds, state| signals.report(&Inspection::default(), "SIGUSR1", at(seconds), state);
        for _ in 0..2 {
            report(0, SignalState::Announced);
            report(0, SignalState::Harmless);
            report(9, SignalState::Announced);
            report(9, SignalState::Unanswered);
        }
        report(9, SignalState::Announced);
        assert_eq!(signals.all().iter().map(|it| (it.sent_at, it.outcome)).collect::<Vec<_>>(), [(at(9), Unanswered)]);
    }
}
