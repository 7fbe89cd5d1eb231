//! Actions of the node helper. Each one is a type that injects, checks and reverts its fault.
//!
//! This folder may use the other files of the node helper, except its lifecycle.

mod blocking;
mod processes;
mod threads;

use std::{cell::RefCell, io, path::Path};

use chrono::{DateTime, Utc};
use clap::Subcommand;

use super::{
    background::Background,
    pressure::{Pressure, is_stressor},
    process_scope::{ProcessScope, list_processes, process_state, start_time, strip_runtime},
    shape::Shape,
    signals,
};
use blocking::{Cut, Dns};
use processes::{Pause, Signal};
use soak_api::status::injection::FaultFigures;

/// An action. The journal of an injection stores its command-line arguments.
#[derive(Clone, Debug, PartialEq, Subcommand)]
pub enum HelperAction {
    /// Pause all processes of the container.
    Pause,
    /// Send a signal to all processes of the container.
    Signal(Signal),
    /// Block the traffic of the pod to some addresses.
    Cut(Cut),
    /// Block the traffic of the pod to its DNS servers.
    Dns(Dns),
    /// Delay and drop the packets of the pod's peers, or break its connections.
    Shape(Shape),
    /// Use CPU and memory within the limits of the container.
    Pressure(Pressure),
}

impl HelperAction {
    pub(super) const fn kind(&self) -> &dyn Action {
        match self {
            Self::Pause => &Pause,
            Self::Signal(action) => action,
            Self::Cut(action) => action,
            Self::Dns(action) => action,
            Self::Shape(action) => action,
            Self::Pressure(action) => action,
        }
    }
}

/// Fault that the node helper can inject.
pub(super) trait Action {
    /// Injects the fault. Idempotent, except for signals. After an error, the fault may exist in part.
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState>;

    /// Returns an error with the cause if the injected fault has no effect. Most faults check that when they are injected.
    fn verify(&self, _task: &NodeTask<'_>) -> io::Result<()> {
        Ok(())
    }

    /// Returns whether the fault is active.
    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool>;

    /// Reverts the fault and confirms the result. Succeeds also if the fault was never injected. After an error, parts may be left.
    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState>;

    /// Returns the processes with which the fault ends.
    fn scope<'a>(&self, task: &'a NodeTask<'_>) -> ProcessScope<'a> {
        task.container()
    }
}

/// An action and its target.
pub(super) struct NodeTask<'a> {
    pub(super) proc: &'a Path,
    pub(super) pod: &'a str,
    pub(super) container: &'a str,
    pub(super) key: &'a str,
    pub(super) action: &'a HelperAction,
    /// Time at which the fault must end, even if the helper is frozen.
    pub(super) until: DateTime<Utc>,
    /// Thread of an action that needs one. Only the helper that has injected the fault has it.
    pub(super) background: RefCell<Option<Background>>,
}

/// Result of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ActionState {
    /// Completed, with a message.
    Done(String),
    /// The target has no processes.
    TargetMissing,
}

impl NodeTask<'_> {
    fn container(&self) -> ProcessScope<'_> {
        ProcessScope::Container(self.pod, strip_runtime(self.container))
    }

    /// Returns whether there is nothing to revert.
    pub(super) const fn is_one_shot(&self) -> bool {
        matches!(self.action, HelperAction::Signal(_))
    }

    pub(super) fn inject(&self) -> io::Result<ActionState> {
        self.action.kind().inject(self)
    }

    pub(super) fn verify(&self) -> io::Result<()> {
        self.action.kind().verify(self)
    }

    pub(super) fn is_active(&self) -> io::Result<bool> {
        self.action.kind().is_active(self)
    }

    pub(super) fn revert(&self) -> io::Result<ActionState> {
        self.action.kind().revert(self)
    }

    /// Ends the thread of the action, and returns its figures.
    pub(super) fn stop_background(&self) -> io::Result<Option<FaultFigures>> {
        self.background.take().map(Background::stop).transpose()
    }

    /// Returns the process that the container runtime has started. The others are its descendants, or were started by `kubectl exec`.
    fn first_process(&self) -> io::Result<Option<u32>> {
        let mut pids = list_processes(self.proc, self.container())?;
        pids.retain(|pid| !is_stressor(self.proc, *pid));
        Ok(pids.into_iter().min_by_key(|pid| start_time(self.proc, *pid).unwrap_or(u64::MAX)))
    }

    /// Returns a process whose files say how the pod resolves names. If the container doesn't run, any other one will do.
    fn process_in_pod(&self) -> io::Result<Option<u32>> {
        if let Some(pid) = self.first_process()? {
            return Ok(Some(pid));
        }
        let pids = list_processes(self.proc, ProcessScope::Pod(self.pod))?;
        Ok(pids.into_iter().max_by_key(|pid| start_time(self.proc, *pid)))
    }

    /// Returns the live processes of the container, or of the pod if the fault changes its network.
    pub(super) fn processes(&self) -> io::Result<Vec<u32>> {
        let mut pids = list_processes(self.proc, self.action.kind().scope(self))?;
        pids.retain(|pid| process_state(self.proc, *pid).is_some_and(|state| !signals::has_ended(state)));
        Ok(pids)
    }

    /// Returns whether a process runs although the fault pauses its container.
    pub(super) fn escapes_pause(&self, pid: u32) -> bool {
        *self.action == HelperAction::Pause && process_state(self.proc, pid).is_some_and(|it| !signals::is_stopped(it))
    }
}
