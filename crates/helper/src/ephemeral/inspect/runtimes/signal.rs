//! Sends the signal with which a runtime opens its debugger or its socket.
//!
//! The program can have its own handler, which often ends it, and this container with it. So the log announces each signal.

use std::time::Duration;

use chrono::{SubsecRound, Utc};
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use super::{
    super::{
        print,
        protocol::{Line, SignalState},
    },
    Obstacle,
};
use crate::ephemeral::target::Process;

/// Time in which the operator reads the announcement.
const NOTICE: Duration = Duration::from_secs(1);
/// Time in which a runtime reacts, even on a busy node.
const REACTION_TIME: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Signal of one runtime. After a signal without a reaction, the process gets no other one.
pub(super) struct Opener {
    signal: Signal,
    name: &'static str,
    /// Problem and fix if the runtime doesn't react.
    problem: &'static str,
    has_failed: bool,
}

impl Opener {
    pub(super) const fn new(signal: Signal, name: &'static str, problem: &'static str) -> Self {
        Self { signal, name, problem, has_failed: false }
    }

    pub(super) fn failed_signal(&self) -> Option<&'static str> {
        self.has_failed.then_some(self.name)
    }

    /// Sends the signal, and waits until `find` returns what the runtime has opened.
    pub(super) async fn open<T>(
        &mut self,
        process: &Process,
        find: impl AsyncFn() -> Option<T>,
    ) -> Result<T, Obstacle> {
        if self.has_failed || !process.handles(self.signal) {
            return Err(Obstacle::impossible(self.problem));
        }
        let at = Utc::now().trunc_subsecs(3) + NOTICE;
        let report = |state| print(Line::Signal { name: self.name.into(), at, state });
        report(SignalState::Announced);
        sleep(NOTICE).await;
        if let Err(error) = process.signal(self.signal) {
            report(SignalState::Harmless);
            return Err(error.into());
        }
        let wait = async {
            loop {
                sleep(POLL_INTERVAL).await;
                if let Some(opened) = find().await {
                    return opened;
                }
            }
        };
        let opened = timeout(REACTION_TIME, wait).await;
        self.has_failed = opened.is_err();
        report(if self.has_failed { SignalState::Unanswered } else { SignalState::Harmless });
        opened.map_err(|_| Obstacle::impossible(self.problem))
    }
}
