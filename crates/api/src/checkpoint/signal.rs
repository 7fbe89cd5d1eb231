//! Signals with which inspectors open the debugger of Node.js or the socket of a JVM. A program can handle such a signal itself, and exit.

use std::ops::RangeInclusive;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};

/// Difference between the clocks of two nodes that is tolerated.
const CLOCK_TOLERANCE: TimeDelta = TimeDelta::seconds(2);
/// Time in which a Service starts to use a ready pod.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);
/// Time after a signal from which a container that isn't ready has its own problem.
const MAX_RESTART_TIME: TimeDelta = TimeDelta::minutes(5);

/// Signal that has not opened a debugger or a socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SentSignal {
    /// Name of the signal, such as `SIGUSR1`.
    pub name: String,
    /// Name of the pod. If the monitor has a `cluster`, it starts with the name of the cluster.
    pub pod: String,
    /// ID of the inspection.
    pub inspection: String,
    /// Image of the container, which gets no more signals.
    pub image: String,
    /// Number of restarts of the container before the signal.
    pub restarts: u64,
    /// Time of the signal, by the clock of the node.
    pub sent_at: DateTime<Utc>,
    /// Reaction of the program.
    pub outcome: SignalOutcome,
}

/// Reaction of a program to a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all_fields = "camelCase")]
pub enum SignalOutcome {
    /// The inspector still waits.
    Pending,
    /// The program has opened nothing. It can still be shutting down.
    Unanswered,
    /// The container has exited.
    Exited {
        /// Time at which its successor was ready, or at which its pod was deleted.
        back_at: Option<DateTime<Utc>>,
    },
}

impl SentSignal {
    /// Time after a signal in which an exit counts as its effect. A server first finishes its requests.
    pub const EXIT_TIME: TimeDelta = TimeDelta::minutes(1);

    /// Returns whether the container has exited because of the signal.
    pub const fn has_exited(&self) -> bool {
        matches!(self.outcome, SignalOutcome::Exited { .. })
    }

    /// Returns the time in which the signal can cause failures.
    pub fn period(&self) -> RangeInclusive<DateTime<Utc>> {
        let latest = self.sent_at + MAX_RESTART_TIME;
        let end = match self.outcome {
            SignalOutcome::Pending | SignalOutcome::Unanswered => self.sent_at + Self::EXIT_TIME,
            SignalOutcome::Exited { back_at } => back_at.map_or(latest, |at| latest.min(at + AFTERMATH)),
        };
        self.sent_at - CLOCK_TOLERANCE..=end
    }
}
